//! Sends one POST to a webhook, on its own connection (RFC 9112). Redirects are not followed.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use biplane_net::outbound::{ConnectError, Outbound};
use biplane_net::stream::{Stream, request_once};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::body::Body;
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, USER_AGENT};
use rustls::ClientConfig;
use tokio::time::Instant;

use super::answer::{DeliveryError, judge, judge_chat, secrets_in};
use super::format::WebhookRequest;
use super::limits;

/// The `User-Agent` header.
const AGENT: &str = concat!("biplane-notify/", env!("CARGO_PKG_VERSION"));

pub(super) async fn post(
    address: &Url,
    tls: Option<Arc<ClientConfig>>,
    letter: &WebhookRequest,
    headers: &RequestHeaders,
    outbound: &Outbound,
) -> Result<(), DeliveryError> {
    exchange(connect(address, tls, outbound).await?, address, letter, headers).await
}

/// Connects, and completes the TLS handshake for an `https` address.
pub(super) async fn connect(
    address: &Url,
    tls: Option<Arc<ClientConfig>>,
    outbound: &Outbound,
) -> Result<Stream, String> {
    if address.tls && tls.is_none() {
        return Err(
            "this node trusts no certificate authority: install ca-certificates, set SSL_CERT_FILE \
             to a readable file of certificates, or write `ca` in its [notify] table"
                .to_owned(),
        );
    }
    let tls = tls.filter(|_| address.tls);
    let stream = outbound.connect(&address.endpoint(), tls, Instant::now() + limits::CONNECT).await;
    stream.map_err(|error| match error {
        ConnectError::Name(_) => error.to_string(),
        ConnectError::Tls(_) => format!("TLS with {}: {error}", address.host_field()),
        ConnectError::Direct { .. } | ConnectError::Proxy { .. } => {
            format!("no connection to {}: {error}", address.host_field())
        }
    })
}

async fn exchange(
    stream: Stream,
    address: &Url,
    letter: &WebhookRequest,
    headers: &RequestHeaders,
) -> Result<(), DeliveryError> {
    let signature = letter.signature.as_ref();
    let target = signature.map_or_else(|| address.path.clone(), |it| it.target(&address.path));
    let mut headers = headers.clone();
    for secret in secrets_in(&target).iter().chain(signature.map(|it| &it.sign)) {
        headers.add_secret(secret);
    }
    let mut request = Request::post(target)
        .header(HOST, address.host_field())
        .header(USER_AGENT, AGENT)
        .header(CONTENT_TYPE, letter.content_type)
        .header(CONNECTION, "close");
    for (name, value) in &letter.fields {
        request = request.header(*name, value);
    }
    let mut request = request
        .body(Full::new(Bytes::from(letter.body.clone())))
        .map_err(|error| format!("cannot be asked: {error}"))?;
    request.headers_mut().extend(headers.to_map());
    let broke =
        |error: hyper::Error| format!("the connection to {} broke: {error}", address.host_field());
    let mut options = http1::Builder::new();
    options.max_headers(limits::HEAD_FIELDS).max_buf_size(limits::HEAD_BYTES);
    let delivery = request_once(&options, stream, request, |response| async {
        let (head, body) = response.into_parts();
        if let Some(expected) = letter.expected {
            let (most, wait) = (limits::CHAT_ANSWER_BYTES, limits::CHAT_ANSWER_WAITS);
            let BodyPrefix { said, whole } = body_prefix(body, most, wait).await;
            return judge_chat(expected, &head, &said, whole, address, &headers);
        }
        if head.status.is_success() {
            return Ok(());
        }
        let said = body_prefix(body, limits::ANSWER_BYTES, limits::ANSWER_WAITS).await.said;
        judge(&head, &said, address, &headers)
    });
    delivery.await.map_err(broke)?
}

/// The start of a response body.
struct BodyPrefix {
    said: String,
    /// Whether the body ended there.
    whole: bool,
}

/// Reads up to `most` bytes of a response body, as far as they arrive within `wait`.
async fn body_prefix(
    mut body: impl Body<Data = Bytes> + Unpin,
    most: usize,
    wait: Duration,
) -> BodyPrefix {
    let mut said = Vec::new();
    let read = async {
        while said.len() < most {
            match body.frame().await {
                Some(Ok(frame)) => said.extend(frame.into_data().unwrap_or_default()),
                Some(Err(_)) => return false,
                None => return true,
            }
        }
        false
    };
    // On a timeout, use the part that has arrived.
    let whole = tokio::time::timeout(wait, read).await.unwrap_or(false);
    said.truncate(most);
    BodyPrefix { said: String::from_utf8_lossy(&said).into_owned(), whole }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn error_body_is_read_up_to_limit() {
        for bytes in [limits::ANSWER_BYTES - 1, limits::ANSWER_BYTES, limits::ANSWER_BYTES + 1] {
            let body = Full::new(Bytes::from(vec![b'x'; bytes]));
            let said = body_prefix(body, limits::ANSWER_BYTES, limits::ANSWER_WAITS).await.said;
            assert_eq!(said.len(), bytes.min(limits::ANSWER_BYTES));
        }
    }
}
