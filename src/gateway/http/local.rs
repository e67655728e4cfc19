//! The responses that the gateway makes itself: errors, redirects and ACME challenges.

use std::io;
use std::path::Path;

use bytes::Bytes;
use hyper::header::{
    CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, HeaderValue, LOCATION, RETRY_AFTER,
};
use hyper::{Method, Response, StatusCode};

use super::body::Source;
use super::failure::Failure;
use super::front::Backend;
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::{files, grpc};
use crate::Challenges;

/// The path below which a certificate authority asks for its challenges (RFC 8555, section 8.3).
pub(super) const ACME_PATH: &str = "/.well-known/acme-challenge/";
const TEXT: &str = "text/plain; charset=utf-8";

/// Counts and logs an error response.
pub(super) fn report(session: &Session, backend: &Backend, failure: Failure) {
    let (status, text) = failure.response();
    let route = &backend.route.name;
    let labels = [("route", route.to_string()), ("status", status.as_str().to_owned())];
    metrics::counter!("biplane_gateway_error_responses_total", &labels).increment(1);
    if failure.is_outage() {
        session.shared().count_failed(&backend.route);
    }
    if backend.should_log(failure) {
        let (status, from) = (status.as_u16(), session.client.address());
        match failure.advice() {
            Some(advice) => {
                tracing::warn!(%route, status, %from, "a client got an error: \"{text}\" {advice}")
            }
            None => tracing::info!(%route, status, %from, "refused a request: \"{text}\""),
        }
    }
}

pub(super) fn error(session: &Session, request: &Outgoing, failure: Failure) -> Response<Source> {
    let (status, text) = failure.response();
    if request.kind == Kind::Grpc && failure.is_outage() {
        let mut response = Response::new(Source::Gateway(Bytes::new().into()));
        *response.headers_mut() = grpc::unavailable(text);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        return response;
    }
    let mut response = match session.front.error_page.as_ref().filter(|_| failure.is_outage()) {
        Some(page) => {
            let body = page.render(status, text, request.id_text().unwrap_or_default());
            respond(request, status, page.content_type, body.into())
        }
        None => respond(request, status, TEXT, format!("{text}\n").into()),
    };
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if matches!(failure, Failure::Shed | Failure::HoldFull | Failure::Crowded) {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    }
    response
}

/// Redirects to the same URL with HTTPS at `port`.
pub(super) fn redirect(request: &Outgoing, port: u16) -> Result<Response<Source>, Failure> {
    let host = request.host.as_ref().ok_or(Failure::Host)?.host();
    let port = if port == 443 { String::new() } else { format!(":{port}") };
    let target = if request.path == "*" { "/".to_owned() } else { request.path.to_string() };
    let location = format!("https://{host}{port}{target}");
    // After a 301, clients repeat any request as a GET.
    let status = match request.method {
        Method::GET | Method::HEAD => StatusCode::MOVED_PERMANENTLY,
        _ => StatusCode::PERMANENT_REDIRECT,
    };
    let mut response = respond(request, status, TEXT, "This site uses HTTPS.\n".into());
    // A client may send a path as UTF-8, which a header takes only as bytes.
    let location = location.into_bytes().try_into().map_err(|_| Failure::Host)?;
    response.headers_mut().insert(LOCATION, location);
    Ok(response)
}

/// Tokens are base64url, so they can neither name a file outside a directory nor hold markup.
fn is_token(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-' || it == b'_')
}

/// Answers any challenge for a name in `acme`, because another gateway may have placed the order.
/// The answer is of use only to whoever has the account's key.
pub(super) fn own_challenge(
    session: &Session,
    request: &Outgoing,
    token: &str,
) -> Option<Response<Source>> {
    let settings = session.shared().settings.load();
    let Challenges { names, account } = settings.challenges.as_ref()?;
    let is_own =
        names.contains(&request.host.as_ref()?.host().to_ascii_lowercase()) && is_token(token);
    is_own.then(|| respond(request, StatusCode::OK, TEXT, account.authorization(token).into()))
}

/// Serves the file that an ACME client has written for this token.
pub(super) async fn acme_challenge(
    request: &Outgoing,
    webroot: &Path,
    token: &str,
) -> Result<Response<Source>, Failure> {
    if !is_token(token) {
        return Err(Failure::NoChallenge);
    }
    let path = webroot.join(ACME_PATH.trim_start_matches('/')).join(token);
    match tokio::task::spawn_blocking(move || files::read_page(&path)).await {
        Ok(Ok(content)) => Ok(respond(request, StatusCode::OK, TEXT, content.into())),
        Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => {
            Err(Failure::ChallengeUnreadable)
        }
        _ => Err(Failure::NoChallenge),
    }
}

fn respond(
    request: &Outgoing,
    status: StatusCode,
    content_type: &'static str,
    body: Bytes,
) -> Response<Source> {
    let length = body.len();
    let body = if request.method == Method::HEAD { Bytes::new() } else { body };
    let mut response = Response::new(Source::Gateway(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(CONTENT_LENGTH, length.into());
    response
}
