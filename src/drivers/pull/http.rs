//! The HTTP listener of the pull interfaces. It serves one request per connection and dispatches it
//! by path.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;

use super::limits::{BODY_BYTES, HEADER_BYTES, REQUEST_WAIT};
use super::server::{Interfaces, NO_ROUTES, Outcome, STALE, ServedRoutes};
use super::{envoy, health, traefik};

pub(super) type PullResponse = Response<Full<Bytes>>;

/// The status and message for a request that gets no routes. Envoy and Traefik keep their routes
/// after any status except 200.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal(pub(super) StatusCode, pub(super) String);

impl Refusal {
    pub(super) fn withheld(why: impl Into<String>) -> Self {
        Self(StatusCode::SERVICE_UNAVAILABLE, why.into())
    }

    pub(super) const fn unknown(why: String) -> Self {
        Self(StatusCode::NOT_FOUND, why)
    }

    pub(super) fn malformed(why: impl Into<String>) -> Self {
        Self(StatusCode::BAD_REQUEST, why.into())
    }
}

const ENVOY: &str = "/v3/discovery:endpoints";
const PATHS: &str =
    "not found: use /groups/GROUP/PLANE, /traefik, /v3/discovery:endpoints or /readyz";

/// Serves one request on a connection.
pub(super) async fn converse(interfaces: Arc<Interfaces>, stream: TcpStream) {
    let service = service_fn(|request| {
        let interfaces = Arc::clone(&interfaces);
        async move { Ok::<_, Infallible>(answer(&interfaces, request).await) }
    });
    // Protocol errors are visible to the client, so they are not logged.
    let _ = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(REQUEST_WAIT)
        .max_buf_size(HEADER_BYTES)
        .max_header_size(HEADER_BYTES)
        // Simple checkers close their sending side after the request.
        .half_close(true)
        // Without keep-alive, a load balancer in front of the controllers can choose one for each
        // poll.
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

async fn answer(interfaces: &Interfaces, request: Request<Incoming>) -> PullResponse {
    let (head, body) = request.into_parts();
    let path = head.uri.path().trim_end_matches('/');
    // HAProxy checks with OPTIONS by default.
    let reads = [Method::GET, Method::HEAD, Method::OPTIONS].contains(&head.method);
    let (interface, answered) = match (path, path.strip_prefix("/groups/")) {
        (ENVOY, _) if head.method == Method::POST => ("envoy", endpoints(interfaces, body).await),
        (ENVOY, _) => return wrong_method("POST"),
        _ if !reads => return wrong_method("GET, HEAD, OPTIONS"),
        ("/readyz", _) => return ready(interfaces).await,
        ("/traefik", _) => {
            ("traefik", services(interfaces, head.uri.query().unwrap_or_default()).await)
        }
        (_, Some(path)) => {
            let answer = |known| Ok((Outcome::of(&known), health::answer(&known, path)?));
            ("health", known(interfaces).await.and_then(answer))
        }
        (_, None) => return text(StatusCode::NOT_FOUND, PATHS),
    };
    let (outcome, mut answer) = answered.unwrap_or_else(|Refusal(status, why)| {
        let outcome = if status.is_client_error() { Outcome::Invalid } else { Outcome::Withheld };
        (outcome, text(status, &why))
    });
    if outcome == Outcome::Stale {
        answer.headers_mut().insert("biplane-stale", HeaderValue::from_static("true"));
    }
    outcome.count(interface);
    answer
}

async fn known(interfaces: &Interfaces) -> Result<ServedRoutes, Refusal> {
    interfaces.known().await.ok_or_else(|| Refusal::withheld(NO_ROUTES))
}

async fn ready(interfaces: &Interfaces) -> PullResponse {
    match interfaces.known().await {
        Some(ServedRoutes { stale: None, .. }) => text(StatusCode::OK, "ok"),
        Some(_) => text(StatusCode::SERVICE_UNAVAILABLE, STALE),
        None => text(StatusCode::SERVICE_UNAVAILABLE, NO_ROUTES),
    }
}

async fn large_message_permit(interfaces: &Interfaces) -> OwnedSemaphorePermit {
    Arc::clone(&interfaces.large).acquire_owned().await.expect("the semaphore is never closed")
}

async fn endpoints(
    interfaces: &Interfaces,
    body: Incoming,
) -> Result<(Outcome, PullResponse), Refusal> {
    let too_large = || {
        let why = format!("the request is incomplete, or has more than {BODY_BYTES} bytes");
        Refusal(StatusCode::PAYLOAD_TOO_LARGE, why)
    };
    if body.size_hint().lower() > BODY_BYTES as u64 {
        return Err(too_large());
    }
    let request = {
        let _room = large_message_permit(interfaces).await;
        let body = Limited::new(body, BODY_BYTES).collect().await.map_err(|_| too_large())?;
        envoy::Request::parse(&body.to_bytes())?
    };
    let known = known(interfaces).await?;
    let answer = envoy::answer(&known.table, &request, &interfaces.names).await?;
    Ok((Outcome::of(&known), json(answer.to_string().into())))
}

/// A response body that counts towards the limit on large messages in memory until it is sent.
struct LargeBody {
    json: String,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for LargeBody {
    fn as_ref(&self) -> &[u8] {
        self.json.as_bytes()
    }
}

async fn services(
    interfaces: &Interfaces,
    query: &str,
) -> Result<(Outcome, PullResponse), Refusal> {
    let options = traefik::Options::parse(query)?;
    let _room = large_message_permit(interfaces).await;
    let known = known(interfaces).await?;
    let outcome = Outcome::of(&known);
    // Rendering thousands of routes is slow, and must not delay health checks.
    let render =
        move || Ok(LargeBody { json: traefik::answer(&known, &options)?.to_string(), _room });
    let rendered = tokio::task::spawn_blocking(render).await;
    let large = rendered.unwrap_or_else(|error| Err(Refusal::withheld(error.to_string())))?;
    Ok((outcome, json(Bytes::from_owner(large))))
}

fn wrong_method(allowed: &'static str) -> PullResponse {
    let mut answer = text(StatusCode::METHOD_NOT_ALLOWED, &format!("use {allowed} here"));
    answer.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    answer
}

/// Builds a plain-text response of one line.
pub(super) fn text(status: StatusCode, line: &str) -> PullResponse {
    typed(status, "text/plain; charset=utf-8", format!("{line}\n").into())
}

fn json(body: Bytes) -> PullResponse {
    typed(StatusCode::OK, "application/json", body)
}

fn typed(status: StatusCode, kind: &'static str, body: Bytes) -> PullResponse {
    let mut answer = Response::new(Full::new(body));
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    answer.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer
}
