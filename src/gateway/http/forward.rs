//! Decides which planes get a request.
//!
//! A request that a plane may have seen is resent only if it is safe. A request of an exclusive
//! group goes only to the active plane. A retry does not change the route; only the controllers do
//! that.

use std::pin::pin;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;

use biplane_kernel::domain::PlaneName;
use bytes::Bytes;
use futures_util::future::{Either, select};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderValue};
use hyper::rt::Executor as _;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use tokio::io::copy_bidirectional;
use tokio::time::timeout;

use super::attempt::{Exchange, Outcome, PlaneResponse};
use super::body::{ResponseBody, Source};
use super::failure::Failure;
use super::front::Backend;
use super::headers;
use super::request::Outgoing;
use super::session::{RequestGuard, Session};
use crate::lane::RequestOutcome;
use crate::{limits, link};

/// Handles a request, and returns a plane's response or an error response.
pub(super) async fn handle(
    busy: RequestGuard,
    request: Request<Incoming>,
) -> Response<ResponseBody> {
    let session = &busy.0;
    let version = request.version();
    let with_text = request.method() != Method::HEAD;
    let mut response = match Outgoing::new(request, session) {
        Err(failure) => refuse(session, &session.front.default, failure, with_text),
        Ok((request, upgrade)) => {
            let (host, path) = request.target();
            let backend = session.front.backend(host, path);
            match forward(session, backend, &request).await {
                Ok(mut answer) => {
                    let switches = answer.response.status() == StatusCode::SWITCHING_PROTOCOLS;
                    if let Some(client) = upgrade.filter(|_| switches) {
                        tunnel(client, &mut answer, session.begin());
                    }
                    let PlaneResponse { response, connection } = answer;
                    let version = response.version();
                    response.map(|body| Source::Plane { body, version, _connection: connection })
                }
                Err(failure) => refuse(session, backend, failure, with_text),
            }
        }
    };
    *response.version_mut() = Version::HTTP_11;
    if version != Version::HTTP_2 && session.closing.load(Ordering::Relaxed) {
        response.headers_mut().entry(CONNECTION).or_insert(HeaderValue::from_static("close"));
    }
    response.map(|source| ResponseBody { source, _busy: busy })
}

fn refuse(
    session: &Session,
    backend: &Backend,
    failure: Failure,
    with_text: bool,
) -> Response<Source> {
    let (status, text) = failure.response();
    let labels =
        [("route", backend.route.name.to_string()), ("status", status.as_str().to_owned())];
    metrics::counter!("biplane_gateway_error_responses_total", &labels).increment(1);
    if status >= StatusCode::BAD_GATEWAY {
        session.shared().count_failed(&backend.route);
    }
    let text = Bytes::from_static(if with_text { text.as_bytes() } else { b"" });
    let mut response = Response::new(Source::Gateway(text.into()));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

/// Copies between the client and the plane once both have switched to WebSocket. The tunnel is cut
/// like any other connection to that plane.
fn tunnel(client: OnUpgrade, answer: &mut PlaneResponse, busy: RequestGuard) {
    headers::add_websocket(answer.response.headers_mut());
    let plane = hyper::upgrade::on(&mut answer.response);
    answer.connection.connection().tasks.execute(async move {
        if let Ok((client, plane)) = tokio::try_join!(client, plane) {
            // On error both sides are closed. The WebSocket protocol can tell that from an orderly
            // close.
            let _ = copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(plane)).await;
        }
        drop(busy);
    });
}

/// Sends a request according to its route. If a switchover interrupts it, starts over if resending
/// is allowed.
async fn forward(session: &Session, backend: &Backend, request: &Outgoing) -> Outcome {
    for _ in 0..=limits::ROUTE_CHANGES {
        let entry = &link::current(&backend.route).await.ok_or(Failure::NoRoute)?;
        let has_login = request.logs_in || session.logins.has(&backend.route);
        let exchange =
            Exchange { session, backend, entry, request, has_login, loser: OnceLock::new() };
        match on_planes(&exchange).await {
            Err(Failure::Moved) if request.may_be_sent() => {}
            outcome => return outcome,
        }
    }
    Err(Failure::Moved)
}

async fn on_planes(exchange: &Exchange<'_>) -> Outcome {
    let Exchange { session, backend, entry, request, .. } = *exchange;
    let (first, other) = link::planes(&backend.route, entry, &session.client);
    let mut attempt = pin!(exchange.attempt(first));
    let Some(other) = other else { return attempt.await };
    // Do not hedge a logged-in request: the other plane would win with a quick 401.
    let may_hedge = request.is_safe() && !exchange.has_login;
    let outcome = match backend.settings.hedge_after.filter(|_| may_hedge) {
        None => attempt.await,
        Some(patience) => match timeout(patience, &mut attempt).await {
            Ok(outcome) => outcome,
            Err(_) => return Box::pin(hedge(exchange, attempt, (first, other))).await,
        },
    };
    if !deserves_retry(exchange, &outcome) {
        return outcome;
    }
    backend.route.lane(first).retried();
    Box::pin(or_else(exchange, (first, outcome), exchange.attempt(other))).await
}

/// Returns whether to retry on the other plane after this outcome.
fn deserves_retry(exchange: &Exchange<'_>, outcome: &Outcome) -> bool {
    let settings = &exchange.backend.settings;
    let request = exchange.request;
    match outcome {
        Ok(answer) => {
            let failed = settings.retry_statuses.contains(&answer.response.status().as_u16());
            failed && settings.retry && request.is_safe() && !exchange.has_login
        }
        Err(Failure::Unreachable | Failure::Overloaded) => request.may_be_sent(),
        Err(Failure::Broken | Failure::Timeout) => settings.retry && request.may_be_sent(),
        Err(_) => false,
    }
}

/// Returns the outcome of the second attempt if it is better than that of the failed first one.
async fn or_else(
    exchange: &Exchange<'_>,
    (plane, failed): (&PlaneName, Outcome),
    second: impl Future<Output = Outcome>,
) -> Outcome {
    let Ok(failed) = failed else { return second.await };
    match timeout(limits::RETRY_WAIT, second).await {
        Ok(outcome) if outcome.is_ok() && !deserves_retry(exchange, &outcome) => {
            // The other plane succeeded, so the first plane was at fault, not the request.
            exchange.session.shared().hints.send(&exchange.backend.route.name, plane);
            outcome
        }
        _ => Ok(failed),
    }
}

/// Sends the request to the other plane while the first attempt continues. The first good response
/// wins.
async fn hedge(
    exchange: &Exchange<'_>,
    slow: impl Future<Output = Outcome> + Unpin,
    (first, other): (&PlaneName, &PlaneName),
) -> Outcome {
    let route = &exchange.backend.route;
    route.lane(first).retried();
    let second = pin!(exchange.attempt(other));
    let is_good = |outcome: &Outcome| outcome.is_ok() && !deserves_retry(exchange, outcome);
    match select(slow, second).await {
        Either::Left((outcome, second)) if deserves_retry(exchange, &outcome) => {
            or_else(exchange, (first, outcome), second).await
        }
        Either::Left((outcome, _)) => {
            // The other plane had less time, so do not count it as failed.
            exchange.loser.get_or_init(|| RequestOutcome::Cancelled);
            outcome
        }
        Either::Right((outcome, _)) if is_good(&outcome) => {
            exchange.loser.get_or_init(|| RequestOutcome::Timeout);
            exchange.session.shared().hints.send(&route.name, first);
            outcome
        }
        Either::Right((outcome, slow)) => match slow.await {
            Err(failure) if failure != Failure::Moved => outcome.map_err(|_| failure),
            own => own,
        },
    }
}
