//! The HTTP client for the identity provider. It uses the outgoing proxy, and follows no redirects.

use std::sync::Arc;

use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use biplane_net::outbound::{Request, ResponseLimits};
use futures_util::future::BoxFuture;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::settings::is_protected;
use super::{CurrentOutbound, OidcSettings};
use crate::limits::{PROVIDER_ANSWER_BYTES, PROVIDER_REQUESTS, PROVIDER_TIMEOUT};

pub(super) struct Http {
    settings: Arc<OidcSettings>,
    outbound: CurrentOutbound,
    /// Anybody can start a login, so the connections that this causes need their own limit.
    permits: Semaphore,
}

/// The reason why a request got no response.
#[derive(Debug, thiserror::Error)]
#[error("cannot reach the identity provider at {host}: {why}")]
pub(super) struct HttpError {
    host: String,
    why: String,
}

impl Http {
    pub(super) fn new(settings: Arc<OidcSettings>, outbound: CurrentOutbound) -> Self {
        Self { settings, outbound, permits: Semaphore::new(PROVIDER_REQUESTS) }
    }

    pub(super) async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let host = request.uri().host().unwrap_or_default().to_owned();
        let deadline = Instant::now() + PROVIDER_TIMEOUT;
        let answer = tokio::time::timeout_at(deadline, self.exchange(request, deadline)).await;
        let late = |_| Err(format!("no answer within {} s", PROVIDER_TIMEOUT.as_secs()));
        answer.unwrap_or_else(late).map_err(|why| HttpError { host, why })
    }

    async fn exchange(
        &self,
        request: HttpRequest,
        deadline: Instant,
    ) -> Result<HttpResponse, String> {
        let _permit = self.permits.acquire().await.map_err(text)?;
        let (head, body) = request.into_parts();
        let uri = head.uri.to_string();
        if !is_protected(&uri.parse().map_err(text)?) {
            return Err("its discovery document names a URL without https://".to_owned());
        }
        let url = Url::parse(&uri).map_err(|_| "its discovery document names an invalid URL")?;
        let mut headers = RequestHeaders::default();
        for (name, value) in &head.headers {
            headers.put(name.as_str(), value.to_str().map_err(text)?).map_err(text)?;
        }

        let (settings, has_tls) = (Arc::clone(&self.settings), url.tls);
        let read = move || (has_tls.then(|| settings.tls()).transpose(), settings.secret());
        let (tls, secret) = tokio::task::spawn_blocking(read).await.map_err(text)?;
        // The secret may be in the body. If it cannot be read, the request does not have it.
        if let Ok(Some(secret)) = secret {
            headers.add_secret(&secret);
        }
        let request = Request {
            method: head.method,
            url: &url,
            target: &url.path,
            user_agent: "biplane",
            headers,
            body: body.into(),
            tls: tls?,
            connect_by: deadline,
            limits: ResponseLimits::body(PROVIDER_ANSWER_BYTES),
        };
        let response = (self.outbound)().send(request).await.map_err(text)?;
        let mut response = response.whole().map_err(text)?;
        if !response.status().is_success() {
            response.body = response.redacted().into_bytes();
        }
        Ok(HttpResponse::from_parts(response.head, response.body))
    }
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = HttpError;
    type Future = BoxFuture<'c, Result<HttpResponse, HttpError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.send(request))
    }
}
