//! Sends one POST to a webhook.

use std::sync::Arc;

use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use biplane_net::outbound::{ConnectError, Outbound, Request, RequestError, ResponseLimits};
use hyper::Method;
use rustls::ClientConfig;
use tokio::time::Instant;

use super::answer::{DeliveryError, judge, judge_chat};
use super::format::WebhookRequest;
use super::limits;

/// Only an error has a body that matters.
const WEBHOOK_RESPONSE: ResponseLimits = ResponseLimits {
    head_bytes: limits::HEAD_BYTES,
    head_fields: limits::HEAD_FIELDS,
    body_bytes: limits::ANSWER_BYTES,
    body_wait: limits::ANSWER_WAITS,
    reads_success: false,
};

/// A chat service may refuse a message in the body of a successful response.
const CHAT_RESPONSE: ResponseLimits = ResponseLimits {
    body_bytes: limits::CHAT_ANSWER_BYTES,
    body_wait: limits::CHAT_ANSWER_WAITS,
    reads_success: true,
    ..WEBHOOK_RESPONSE
};

pub(super) async fn post(
    url: &Url,
    tls: Option<Arc<ClientConfig>>,
    message: &WebhookRequest,
    configured: &RequestHeaders,
    outbound: &Outbound,
) -> Result<(), DeliveryError> {
    let invalid = |error: &dyn std::fmt::Display| format!("cannot be asked: {error}");
    let mut headers = RequestHeaders::default();
    headers.put("content-type", message.content_type).map_err(|error| invalid(&error))?;
    for (name, value) in &message.fields {
        headers.put(name, value).map_err(|error| invalid(&error))?;
    }
    headers.extend(configured);
    let mut target = url.path.clone();
    if let Some(signature) = &message.signature {
        headers.add_secret(&signature.sign);
        target = signature.target(&target);
    }
    let request = Request {
        method: Method::POST,
        url,
        target: &target,
        user_agent: "biplane-notify",
        headers,
        body: message.body.clone().into(),
        tls,
        connect_by: Instant::now() + limits::CONNECT,
        limits: if message.expected.is_some() { CHAT_RESPONSE } else { WEBHOOK_RESPONSE },
    };
    let response = outbound.send(request).await.map_err(|error| match error {
        RequestError::Invalid(error) => invalid(&error),
        RequestError::Connect(error) => unconnected(url, &error),
        RequestError::Broken(error) => {
            format!("the connection to {} broke: {error}", url.authority())
        }
    })?;
    let (head, sent) = (&response.head, &response.sent);
    let body = String::from_utf8_lossy(&response.body);
    match message.expected {
        Some(expected) => judge_chat(expected, head, &body, response.cut.is_none(), url, sent),
        None => judge(head, &body, url, sent),
    }
}

/// Describes a failure to connect to a webhook.
pub(super) fn unconnected(url: &Url, error: &ConnectError) -> String {
    match error {
        ConnectError::NoAuthorities => {
            "this controller trusts no certificate authority: install ca-certificates, set SSL_CERT_FILE \
             to a readable file of certificates, or write `ca` in its [notify] table"
                .to_owned()
        }
        ConnectError::Name(_) => error.to_string(),
        ConnectError::Tls(_) => format!("TLS with {}: {error}", url.authority()),
        ConnectError::Direct { .. } | ConnectError::Proxy { .. } => {
            format!("no connection to {}: {error}", url.authority())
        }
    }
}
