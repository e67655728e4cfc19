//! Sends a target's HTTP requests, and turns their results into the failures of a driver.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::driver::{Failure, detail};
use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use biplane_net::identity::webhook_tls;
use biplane_net::outbound::{ConnectError, Outbound, Request, RequestError, ResponseLimits};
use hyper::header::RETRY_AFTER;
use hyper::{Method, StatusCode};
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
    /// Without the request's secrets, unless the status is one of success.
    pub(super) body: String,
    /// Pass every quote from a successful response through its `hide`.
    pub(super) sent: RequestHeaders,
}

/// The parts of a request other than its URL.
pub(super) struct Call<'a> {
    pub(super) method: Method,
    /// The path and query.
    pub(super) target: &'a str,
    pub(super) headers: &'a [(&'a str, String)],
    pub(super) body: String,
    /// A secret in the body. The client finds those in the URL and in headers by itself.
    pub(super) secret: Option<&'a str>,
}

impl Response {
    /// Maps an unsuccessful status to its usual failure. `who` names the server, and `explanation` is the
    /// server's explanation.
    pub(super) fn failure(&self, who: &str, explanation: &str) -> Failure {
        let colon = if explanation.trim().is_empty() { "" } else { ": " };
        let text = format!("{who} answered {}{colon}{}", self.status, detail(explanation));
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

impl Http {
    pub(super) const fn new(outbound: Outbound, ca: Option<PathBuf>, timeout: Duration) -> Self {
        Self { outbound, ca, timeout }
    }

    /// Sends a request to the host of `url`.
    pub(super) async fn send(&self, url: &Url, call: Call<'_>) -> Result<Response, Failure> {
        let host = url.authority();
        let invalid = |error| Failure::Invalid(format!("cannot make a request to {host}: {error}"));
        let unanswered = |error| Failure::Unknown(format!("no answer from {host}: {error}"));
        let mut headers = RequestHeaders::default();
        for (name, value) in call.headers {
            headers.put(name, value).map_err(|error| invalid(error.to_string()))?;
        }
        if let Some(secret) = call.secret {
            headers.add_secret(secret);
        }
        let request = Request {
            method: call.method,
            url,
            target: call.target,
            user_agent: "biplane-driver",
            headers,
            body: call.body.into(),
            tls: url.tls.then(|| self.tls()).transpose()?.flatten(),
            connect_by: Instant::now() + self.timeout,
            limits: ResponseLimits::body(limits::ANSWER_BYTES),
        };
        let response = self.outbound.send(request).await.map_err(|error| match error {
            RequestError::Invalid(error) => invalid(error.to_string()),
            RequestError::Connect(ConnectError::Name(_) | ConnectError::NoAuthorities) => {
                Failure::Invalid(error.to_string())
            }
            RequestError::Connect(ConnectError::Tls(error))
                if error.kind() == std::io::ErrorKind::InvalidData =>
            {
                Failure::Denied(format!("TLS with {host} failed: {error}; check `ca`"))
            }
            error => unanswered(error.to_string()),
        })?;
        let response = response.whole().map_err(|cut| unanswered(cut.to_string()))?;
        let status = response.status();
        let seconds = response.head.headers.get(RETRY_AFTER);
        let seconds = seconds.and_then(|it| it.to_str().ok()?.parse().ok());
        // Only errors are quoted. A successful response is data, which must not change.
        let body = if status.is_success() {
            String::from_utf8_lossy(&response.body).into_owned()
        } else {
            response.redacted()
        };
        let retry_after = seconds.map(Duration::from_secs);
        Ok(Response { status, retry_after, body, sent: response.sent })
    }

    fn tls(&self) -> Result<Option<Arc<ClientConfig>>, Failure> {
        block_in_place(|| match &self.ca {
            Some(ca) => webhook_tls(Some(ca)).map_err(|_| {
                Failure::Invalid(format!("{} (`ca`) is not a readable certificate", ca.display()))
            }),
            None => webhook_tls(None).map_err(|error| Failure::Invalid(error.to_string())),
        })
    }
}
