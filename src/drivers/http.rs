//! HTTP client for targets. Each request has its own connection, and redirects are not followed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::driver::{Failure, detail};
use biplane_model::Url;
use biplane_net::identity::webhook_tls;
use biplane_net::outbound::{ConnectError, Outbound};
use biplane_net::stream::{Stream, request_once};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONNECTION, HOST, RETRY_AFTER, USER_AGENT};
use hyper::{Request, StatusCode};
use rustls::ClientConfig;
use tokio::task::block_in_place;
use tokio::time::Instant;

use super::limits;

/// The client of one target.
#[derive(Debug)]
pub(super) struct Http {
    outbound: Outbound,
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
    url.endpoint().authority(url.tls)
}

impl Http {
    pub(super) const fn new(outbound: Outbound, ca: Option<PathBuf>, timeout: Duration) -> Self {
        Self { outbound, ca, timeout }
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
        let tls = url.tls.then(|| self.tls()).transpose()?;
        match self.outbound.connect(&url.endpoint(), tls, Instant::now() + self.timeout).await {
            Ok(stream) => exchange(stream, request).await.map_err(away),
            Err(error @ ConnectError::Name(_)) => Err(Failure::Invalid(error.to_string())),
            Err(ConnectError::Tls(error)) if error.kind() == std::io::ErrorKind::InvalidData => {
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
