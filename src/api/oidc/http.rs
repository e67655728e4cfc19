//! The HTTP client for the identity provider. It uses the outgoing proxy, and follows no redirects.

use std::sync::Arc;

use axum::http::{HeaderValue, Uri, header};
use biplane_model::Endpoint;
use biplane_net::stream::request_once;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Full, Limited};
use openidconnect::url::Url;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::settings::is_protected;
use super::{CurrentOutbound, OidcSettings};
use crate::limits::{PROVIDER_ANSWER_BYTES, PROVIDER_REQUESTS, PROVIDER_TIMEOUT};

const USER_AGENT: &str = concat!("biplane/", env!("CARGO_PKG_VERSION"));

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
        let (mut head, body) = request.into_parts();
        let url = Url::parse(&head.uri.to_string()).map_err(text)?;
        if !is_protected(&url) {
            return Err("its discovery document names a URL without https://".to_owned());
        }
        let has_tls = url.scheme() == "https";
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let endpoint = Endpoint { host, port: url.port_or_known_default().unwrap_or_default() };
        head.uri = head.uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
        head.headers.insert(header::HOST, endpoint.authority(has_tls).parse().map_err(text)?);
        head.headers.insert(header::USER_AGENT, HeaderValue::from_static(USER_AGENT));
        head.headers.insert(header::CONNECTION, HeaderValue::from_static("close"));

        let settings = Arc::clone(&self.settings);
        let tls = tokio::task::spawn_blocking(move || has_tls.then(|| settings.tls()).transpose());
        let tls = tls.await.map_err(text)??;
        let stream = (self.outbound)().connect(&endpoint, tls, deadline).await.map_err(text)?;
        let request = hyper::Request::from_parts(head, Full::from(body));
        let options = hyper::client::conn::http1::Builder::new();
        let answer = request_once(&options, stream, request, |response| async {
            let (head, body) = response.into_parts();
            let body = Limited::new(body, PROVIDER_ANSWER_BYTES).collect().await.map_err(text)?;
            Ok(HttpResponse::from_parts(head, body.to_bytes().into()))
        });
        answer.await.map_err(text)?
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
