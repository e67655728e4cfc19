//! One HTTP/1.1 connection to a controller.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{Request, Response};
use biplane_model::Address;
use biplane_net::names::Names;
use biplane_net::stream::Stream;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

/// Maximum size of a response's status line and headers together, in bytes. A response with more is
/// refused.
pub(super) const HEADER_BYTES: usize = 32 * 1024;

/// An open connection. Dropping it aborts its task.
pub(super) struct Connection {
    sender: http1::SendRequest<Full<Bytes>>,
    /// Drives the connection. Yields a message if the server rejected the client's certificate.
    task: Option<AbortOnDropHandle<Option<String>>>,
}

/// Time that a failed request waits for a TLS alert that explains the failure.
const TLS_ALERT_WAIT: Duration = Duration::from_millis(200);

/// The reason why a request got no response.
#[derive(Debug)]
pub(super) enum SendFault {
    /// The controller cannot have seen the request.
    NotSent(String),
    /// The connection broke. The controller may have seen the request.
    Sent(String),
    /// No response arrived in time. The controller may have seen the request.
    Silent(String),
}

/// Describes a failed TLS handshake and its most likely cause.
fn tls_fault(error: &std::io::Error) -> String {
    use rustls::{CertificateError as Certificate, Error};
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
    let means = match cause {
        Some(Error::InvalidCertificate(why)) => match why {
            Certificate::UnknownIssuer | Certificate::BadSignature => {
                "its certificate is not signed by the CA in ca.crt: another cluster answers there, or ca.crt is from another `biplane init`"
            }
            Certificate::NotValidForName | Certificate::NotValidForNameContext { .. } => {
                "its certificate is not for this address: connect to the `api` address in the cluster file"
            }
            Certificate::Expired
            | Certificate::ExpiredContext { .. }
            | Certificate::NotValidYet
            | Certificate::NotValidYetContext { .. } => {
                "its certificate is not valid today: check the clocks and the certificate's dates; `biplane certificate renew` replaces an expired one"
            }
            _ => "its certificate cannot be trusted",
        },
        Some(Error::InvalidMessage(_)) => {
            "the server there does not speak TLS: is it the `api` address in the cluster file?"
        }
        Some(Error::AlertReceived(_)) => {
            "the server there wants another kind of TLS: is it the `api` address in the cluster file, not the `peer` one?"
        }
        _ => return format!("TLS: {error}"),
    };
    format!("TLS: {error}: {means}")
}

/// Returns advice if the connection broke because the server rejected this client's certificate.
fn refused_certificate(error: &hyper::Error) -> Option<String> {
    use rustls::AlertDescription as Alert;
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        let inner = error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref);
        let tls = inner.and_then(|inner| inner.downcast_ref::<rustls::Error>());
        if let Some(rustls::Error::AlertReceived(alert)) = tls {
            let about_it = matches!(
                alert,
                Alert::UnknownCA
                    | Alert::BadCertificate
                    | Alert::UnsupportedCertificate
                    | Alert::CertificateRevoked
                    | Alert::CertificateExpired
                    | Alert::CertificateUnknown
                    | Alert::DecryptError
                    | Alert::AccessDenied
            );
            return about_it.then(|| {
                format!(
                    "it rejects this client's certificate ({alert:?}): check that `certificate` in client.toml is from this cluster's CA and has not expired; `biplane certificate` makes another"
                )
            });
        }
        cause = error.source();
    }
    None
}

impl Connection {
    /// Connects, with TLS if it is configured. The server's certificate must be valid for the
    /// address.
    pub(super) async fn open(
        address: &Address,
        names: &Names,
        tls: Option<&Arc<rustls::ClientConfig>>,
        within: Duration,
    ) -> Result<Self, String> {
        let opened = async {
            let stream = names.reach(address, Instant::now() + within).await;
            let stream = stream.map_err(|error| error.to_string())?;
            // Best effort: the connection works without this option.
            let _ = stream.set_nodelay(true);
            let Some(tls) = tls else { return Self::handshake(Box::new(stream)).await };
            let name = match address {
                Address::Socket(address) => ServerName::IpAddress(address.ip().into()),
                Address::Named(name) => {
                    let host = name.host.trim_end_matches('.').to_owned();
                    ServerName::try_from(host).map_err(|error| format!("{name}: {error}"))?
                }
            };
            let stream = TlsConnector::from(Arc::clone(tls))
                .connect(name, stream)
                .await
                .map_err(|error| tls_fault(&error))?;
            Self::handshake(Box::new(stream)).await
        };
        tokio::time::timeout(within, opened)
            .await
            .unwrap_or_else(|_| Err(format!("no connection within {} s", within.as_secs_f32())))
    }

    async fn handshake(stream: Stream) -> Result<Self, String> {
        let (sender, connection) = http1::Builder::new()
            .max_buf_size(HEADER_BYTES)
            // `max_buf_size` is not exact, because a buffer may grow beyond the requested size.
            .max_header_size(HEADER_BYTES)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(|error| error.to_string())?;
        let task = tokio::spawn(async move {
            let error = connection.await.err()?;
            tracing::debug!(%error, "a connection to a controller broke");
            refused_certificate(&error)
        });
        Ok(Self { sender, task: Some(AbortOnDropHandle::new(task)) })
    }

    /// Returns whether the connection appears usable for another request.
    pub(super) fn usable(&self) -> bool {
        !self.sender.is_closed()
    }

    /// Sends a request and waits for the head of the response.
    pub(super) async fn send(
        &mut self,
        request: Request<Full<Bytes>>,
        within: Duration,
    ) -> Result<Response<Incoming>, SendFault> {
        let sent = async {
            if let Err(error) = self.sender.ready().await {
                return Err(SendFault::NotSent(error.to_string()));
            }
            self.sender.try_send_request(request).await.map_err(|mut error| {
                let unsent = error.take_message().is_some();
                let error = error.into_error();
                match refused_certificate(&error) {
                    Some(why) => SendFault::NotSent(why),
                    None if unsent => SendFault::NotSent(error.to_string()),
                    None => SendFault::Sent(error.to_string()),
                }
            })
        };
        let sent = tokio::time::timeout(within, sent).await.unwrap_or_else(|_| {
            Err(SendFault::Silent(format!("no answer within {} s", within.as_secs_f32())))
        });
        // With TLS 1.3 the server checks the client's certificate after the client has finished its
        // handshake. hyper hands the alert to a request that is already waiting (above), or else to
        // the connection's task.
        if matches!(&sent, Err(SendFault::NotSent(_) | SendFault::Sent(_)))
            && let Some(task) = self.task.take()
            && let Ok(Ok(Some(why))) = tokio::time::timeout(TLS_ALERT_WAIT, task).await
        {
            return Err(SendFault::NotSent(why));
        }
        sent
    }
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::{Context, Poll};

    use super::*;

    /// A TLS stream that yields the server's alert once the flag is set.
    struct Late(Arc<AtomicBool>);

    impl tokio::io::AsyncRead for Late {
        fn poll_read(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &mut tokio::io::ReadBuf<'_>,
        ) -> Poll<std::io::Result<()>> {
            if self.0.load(Ordering::SeqCst) {
                let alert = rustls::Error::AlertReceived(rustls::AlertDescription::UnknownCA);
                return Poll::Ready(Err(std::io::Error::other(alert)));
            }
            Poll::Pending
        }
    }

    #[tokio::test]
    async fn rejected_certificate_is_reported_before_and_after_request_is_queued() {
        for early in [true, false] {
            let arrived = Arc::new(AtomicBool::new(early));
            let stream = tokio::io::join(Late(Arc::clone(&arrived)), tokio::io::sink());
            let mut connection = Connection::handshake(Box::new(stream)).await.expect("no I/O yet");
            tokio::task::yield_now().await;
            assert_eq!(connection.sender.ready().await.is_err(), early);
            arrived.store(true, Ordering::SeqCst);
            let sent = connection.send(Request::default(), Duration::from_secs(30)).await;
            let named = matches!(&sent, Err(SendFault::NotSent(why)) if why.contains("UnknownCA"));
            assert!(named, "early: {early}, {sent:?}");
        }
    }
}
