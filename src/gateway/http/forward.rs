//! Decides which planes get a request.
//!
//! A request that a plane may have seen is resent only if it is safe. A request of an exclusive
//! group goes only to the active plane. A retry does not change the route; only the controllers do
//! that.

use std::pin::pin;
use std::sync::OnceLock;

use biplane_kernel::served::{FailureKind, plane_index};
use biplane_model::PlaneName;
use futures_util::future::{Either, select};
use tokio::time::timeout;

use super::attempt::{Exchange, Outcome, PlaneResponse};
use super::failure::Failure;
use super::front::Backend;
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::visit::Visit;
use crate::hold::Running;
use crate::lane::RequestOutcome;
use crate::link::Access;
use crate::{limits, link};

/// Sends a request according to its route. If a switchover interrupts it, starts over if resending
/// is allowed. A response comes with the visit that its body must complete.
pub(super) async fn forward(
    session: &Session,
    backend: &Backend,
    request: &Outgoing,
    mut running: Option<&mut Running>,
) -> Result<(Box<PlaneResponse>, Option<Box<Visit>>), Failure> {
    let mut changes = 0;
    while changes <= limits::ROUTE_CHANGES {
        let entry = &link::current(&backend.route).await.ok_or(Failure::NoRoute)?;
        let has_login = request.logs_in || session.logins.has(&backend.route);
        let (loser, visit) = (OnceLock::new(), None);
        let mut exchange = Exchange { session, backend, entry, request, has_login, loser, visit };
        let outcome = on_planes(&mut exchange).await;
        let is_moved = matches!(outcome, Err(Failure::Moved));
        changes += usize::from(is_moved);
        // A health check must not wait, and so does not run under the hold.
        let has_waited = matches!(outcome, Err(Failure::Unreachable))
            && request.may_be_sent()
            && backend.route.awaits_failover(entry)
            && match running.as_deref_mut() {
                Some(running) => Box::pin(backend.route.hold.pause(&request.share, running)).await,
                None => false,
            };
        let starts_over = has_waited || (is_moved && request.may_be_sent());
        if let Some(counted) = exchange.visit.as_mut().map(|visit| visit.counted()) {
            match &outcome {
                Ok(answer) => {
                    counted.served_by = Some(plane_index(entry, answer.connection.to.plane()))
                }
                Err(_) if starts_over => counted.attempts = [None; 3],
                Err(Failure::Moved | Failure::NoLease | Failure::Overloaded) => {
                    counted.dropped = Some(FailureKind::NoResponse)
                }
                Err(Failure::Shed) if counted.attempts[0].is_none() => {
                    counted.dropped = Some(FailureKind::Limit)
                }
                Err(_) => {}
            }
        }
        if !starts_over {
            return outcome.map(|answer| (answer, exchange.visit));
        }
    }
    Err(Failure::Moved)
}

async fn on_planes(exchange: &mut Exchange<'_>) -> Outcome {
    let Exchange { backend, entry, request, .. } = *exchange;
    // An upgraded connection may carry anything.
    let access = if request.kind == Kind::Upgrade { Access::MayWrite } else { request.access() };
    let (first, other) =
        link::planes(&backend.route, entry, request.user.address, Some(&request.headers), access);
    exchange.visit = Visit::begin(exchange, first, other);
    let exchange = &*exchange;
    let visit = exchange.visit.as_deref();
    // A user in the sample must not wait long for an untested plane.
    let (first, other, hedge_after) = match (other, backend.settings.hedge_after) {
        (Some(other), usual) if visit.is_some_and(Visit::is_diverted) => {
            (other, Some(first), usual.or(Some(limits::SAMPLE_HEDGE)))
        }
        (other, usual) => (first, other, usual),
    };
    let mut attempt = pin!(exchange.attempt(first));
    let Some(other) = other else { return attempt.await };
    // Do not hedge a logged-in request: the other plane would win with a quick 401.
    let may_hedge = request.is_safe() && !exchange.has_login;
    let mut outcome = match hedge_after.filter(|_| may_hedge) {
        None => attempt.await,
        Some(time_limit) => match Box::pin(timeout(time_limit, &mut attempt)).await {
            Ok(outcome) => outcome,
            Err(_) => return Box::pin(hedge(exchange, attempt, (first, other))).await,
        },
    };
    let is_error = outcome.as_ref().is_ok_and(|answer| answer.is_error);
    if is_error
        && visit.is_some_and(|visit| visit.plan.control)
        && let Ok(again @ Ok(_)) =
            Box::pin(timeout(limits::SAMPLE_HEDGE, exchange.attempt(first))).await
    {
        outcome = again;
    }
    let is_shed = matches!(outcome, Err(Failure::Shed));
    if !exchange.deserves_retry(&outcome) || (is_shed && !link::is_available(entry, other)) {
        return outcome;
    }
    backend.route.lane(first).retried();
    Box::pin(or_else(exchange, (first, outcome), exchange.attempt(other))).await
}

/// Returns the outcome of the second attempt if it is better than that of the failed first one.
async fn or_else(
    exchange: &Exchange<'_>,
    (plane, failed): (&PlaneName, Outcome),
    second: impl Future<Output = Outcome>,
) -> Outcome {
    let Ok(failed) = failed else { return second.await };
    if exchange.is_sample_on(plane) {
        // The user gets what the own plane answers, however long that takes.
        return match second.await {
            Err(failure) if failure != Failure::Moved => Ok(failed),
            own => own,
        };
    }
    match timeout(limits::RETRY_WAIT, second).await {
        Ok(outcome) if outcome.is_ok() && !exchange.deserves_retry(&outcome) => {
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
    let is_good = |outcome: &Outcome| outcome.is_ok() && !exchange.deserves_retry(outcome);
    match select(slow, second).await {
        Either::Left((outcome, second)) if exchange.deserves_retry(&outcome) => {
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
