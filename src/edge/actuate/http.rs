//! HTTP client for targets. Each request has its own connection, and redirects are not followed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::domain::Endpoint;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONNECTION, HOST, RETRY_AFTER, USER_AGENT};
use hyper::{Request, StatusCode};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::task::block_in_place;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

use super::interface::{Failure, detail};
use super::limits;
use crate::identity::webhook_tls;
use crate::names::Names;
use crate::notify::Address as Url;
use crate::stream::{Stream, request_once};

/// The client of one target.
#[derive(Debug)]
pub(super) struct Http {
    names: Names,
    /// The CA file. It is read for each request, so that it can be replaced.
    ca: Option<PathBuf>,
    timeout: Duration,
}

/// A response with any status.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) retry_after: Option<Duration>,
    pub(super) body: String,
}

impl Response {
    /// Maps an unsuccessful status to its usual failure. `who` names the server, and `said` is the
    /// server's explanation.
    pub(super) fn failure(&self, who: &str, said: &str) -> Failure {
        let colon = if said.trim().is_empty() { "" } else { ": " };
        let text = format!("{who} answered {}{colon}{}", self.status, detail(said));
        match self.status.as_u16() {
            409 | 412 => Failure::Newer,
            401 | 403 => Failure::Denied(text),
            429 | 503 => Failure::Busy(text, self.retry_after),
            408 => Failure::Unknown(text),
            300..500 => Failure::Invalid(text),
            _ => Failure::Unknown(text),
        }
    }
}

/// Returns the value of the `Host` header.
pub(super) fn host_of(url: &Url) -> String {
    Endpoint { host: url.host.clone(), port: url.port }.authority(url.tls)
}

impl Http {
    pub(super) const fn new(names: Names, ca: Option<PathBuf>, timeout: Duration) -> Self {
        Self { names, ca, timeout }
    }

    /// Sends a request for `path` to the host of `url`.
    pub(super) async fn send(
        &self,
        url: &Url,
        (method, path): (&str, &str),
        headers: &[(&str, String)],
        body: String,
    ) -> Result<Response, Failure> {
        let host = host_of(url);
        let request = Request::builder().method(method).uri(path).header(HOST, &host);
        let request = request
            .header(USER_AGENT, concat!("biplane-driver/", env!("CARGO_PKG_VERSION")))
            .header(CONNECTION, "close");
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, value));
        let request = request.body(Full::new(Bytes::from(body))).map_err(|error| {
            Failure::Invalid(format!("cannot make a request to {host}: {error}"))
        })?;
        let away = |error: String| Failure::Unknown(format!("no answer from {host}: {error}"));
        let endpoint = Endpoint { host: url.host.clone(), port: url.port };
        let stream = self.names.connect(&endpoint, Instant::now() + self.timeout).await;
        let stream = stream.map_err(|error| away(error.to_string()))?;
        // If this fails, the request only takes a little longer.
        let _ = stream.set_nodelay(true);
        if !url.tls {
            return exchange(Box::new(stream), request).await.map_err(away);
        }
        let name =
            ServerName::try_from(url.host.trim_end_matches('.').to_owned()).map_err(|_| {
                Failure::Invalid(format!("`{host}` cannot be the name in a certificate"))
            })?;
        match TlsConnector::from(self.tls()?).connect(name, stream).await {
            Ok(stream) => exchange(Box::new(stream), request).await.map_err(away),
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
                Err(Failure::Denied(format!("TLS with {host} failed: {error}; check `ca`")))
            }
            Err(error) => Err(away(error.to_string())),
        }
    }

    fn tls(&self) -> Result<Arc<ClientConfig>, Failure> {
        let tls = block_in_place(|| match &self.ca {
            Some(ca) => webhook_tls(Some(ca)).map_err(|_| {
                Failure::Invalid(format!("{} (`ca`) is not a readable certificate", ca.display()))
            }),
            None => webhook_tls(None).map_err(|error| Failure::Invalid(error.to_string())),
        });
        let none = "this host trusts no certificate authority: install ca-certificates";
        tls?.ok_or_else(|| Failure::Invalid(none.to_owned()))
    }
}

async fn exchange(stream: Stream, request: Request<Full<Bytes>>) -> Result<Response, String> {
    let options = hyper::client::conn::http1::Builder::new();
    let answer = request_once(&options, stream, request, |response| async {
        let (head, body) = response.into_parts();
        let body = Limited::new(body, limits::ANSWER_BYTES).collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        let seconds = head.headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok()?.parse().ok());
        let body = String::from_utf8_lossy(&body).into_owned();
        Ok(Response { status: head.status, retry_after: seconds.map(Duration::from_secs), body })
    });
    answer.await.map_err(|error| error.to_string())?
}
