//! Sends one request to one plane, and counts its outcome.
//!
//! A *login* is NTLM or Negotiate authentication, which applies to a whole connection to a plane. A
//! *hedge* sends a slow request to the other plane too.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use biplane_kernel::served::Answer;
use biplane_model::{PlaneName, RouteEntry};
use hyper::body::Incoming;
use hyper::{Response, StatusCode};
use tokio::time::{Instant, timeout};

use super::body::ReadAhead;
use super::failure::Failure;
use super::front::Backend;
use super::pool::Checkout;
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::visit::Visit;
use crate::destination::Destination;
use crate::in_flight::Priority;
use crate::lane::{Lane, RequestOutcome};
use crate::limits;
use crate::servers::{ServerFault, Tried};

/// The head of a plane's response, and the connection on which its body arrives.
pub(super) struct PlaneResponse {
    pub(super) response: Response<Incoming>,
    pub(super) connection: Checkout,
    /// The start of the body, if it has been read already.
    pub(super) ahead: Option<Box<ReadAhead>>,
}

/// The result of an attempt.
pub(super) type Outcome = Result<PlaneResponse, Failure>;

/// A request together with the route entry under which it is sent.
pub(super) struct Exchange<'a> {
    pub(super) session: &'a Session,
    pub(super) backend: &'a Backend,
    pub(super) entry: &'a Arc<RouteEntry>,
    pub(super) request: &'a Outgoing,
    /// Whether the request depends on a login, which is valid on one plane only.
    pub(super) has_login: bool,
    /// The outcome to record for the attempt that loses a hedge.
    pub(super) loser: OnceLock<RequestOutcome>,
    /// Absent for a probe.
    pub(super) visit: Option<Box<Visit>>,
}

/// Counts an attempt exactly once, even if it is dropped.
struct AttemptCounter<'a> {
    exchange: &'a Exchange<'a>,
    lane: Arc<Lane>,
    began: Instant,
    counted: bool,
}

impl AttemptCounter<'_> {
    /// Records the outcome. `None` means that the attempt reveals nothing about the plane.
    fn finish(&mut self, served: Option<RequestOutcome>, now: Instant) {
        self.counted = true;
        let Some(served) = served.filter(|_| !self.exchange.request.is_probe) else { return };
        self.lane.served(served, now);
        if let Some(visit) = &self.exchange.visit {
            visit.note(self.exchange, &self.lane.plane, served);
        }
        self.exchange.mirror(&self.lane.plane, served);
    }
}

impl Drop for AttemptCounter<'_> {
    fn drop(&mut self) {
        if self.counted {
            return;
        }
        let now = Instant::now();
        self.finish(Some(self.exchange.outcome_if_dropped(self.began)), now);
    }
}

/// Counts a request against its server if it is dropped because that server is too slow.
struct Unanswered<'a> {
    exchange: &'a Exchange<'a>,
    by: Option<&'a Destination>,
    began: Instant,
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        let Some(server) = self.by else { return };
        let Exchange { request, backend, .. } = self.exchange;
        // A gRPC client cancels at its deadline, which is often below a second.
        let has_deadline =
            request.kind == Kind::Grpc && request.headers.contains_key("grpc-timeout");
        if (has_deadline && !backend.has_own_timeout)
            || self.exchange.outcome_if_dropped(self.began) == RequestOutcome::Timeout
        {
            server.failed(ServerFault::Request);
        }
    }
}

impl Exchange<'_> {
    /// Sends the request to a plane, and counts the result.
    pub(super) async fn attempt(&self, plane: &PlaneName) -> Outcome {
        let lane = self.backend.route.lane(plane);
        // A check of the way in must not fail because users wait.
        let priority = if self.request.is_probe { Priority::High } else { self.backend.priority };
        let slot = self.backend.route.slot(plane, priority).await;
        let began = Instant::now();
        let mut count = AttemptCounter { exchange: self, lane, began, counted: false };
        let Ok(_slot) = slot else {
            let status = StatusCode::SERVICE_UNAVAILABLE.as_u16();
            count.finish(Some(RequestOutcome::Status(status, Duration::ZERO)), began);
            return Err(Failure::Shed);
        };
        let injected = match &self.entry.fault {
            Some(fault) => Box::pin(self.inject(fault, plane)).await.map(|()| Instant::now()),
            None => Ok(began),
        };
        let sent = injected.unwrap_or(began);
        let outcome = match injected {
            Ok(now) => self.on_servers(&count.lane, now).await,
            Err(failure) => Err(failure),
        };
        let outcome = match outcome {
            Ok(answer) if self.is_sample_on(plane) => Box::pin(ReadAhead::fill(answer)).await,
            outcome => outcome,
        };
        let now = outcome.as_ref().map_or_else(|_| Instant::now(), |it| it.connection.used);
        let served = match &outcome {
            Ok(answer) => {
                let status = self.status_of(&answer.response).as_u16();
                // The delay of a drill precedes the upload, and counts although the upload does not.
                Some(RequestOutcome::Status(status, now - self.waits_since(sent) + (sent - began)))
            }
            Err(Failure::Drill) if self.is_delayed() => Some(RequestOutcome::Timeout),
            Err(Failure::Unreachable | Failure::Broken | Failure::Drill) => {
                Some(RequestOutcome::Error)
            }
            Err(Failure::Timeout) => Some(RequestOutcome::Timeout),
            Err(Failure::Moved | Failure::BodyBroken | Failure::BodyStalled) => {
                Some(RequestOutcome::Cancelled)
            }
            Err(_) => None,
        };
        count.finish(served, now);
        if matches!(outcome, Err(Failure::Broken | Failure::Timeout)) {
            self.session.shared().hints.send(&self.backend.route.name, plane);
        }
        outcome
    }

    /// Returns how an attempt counts whose client has left, or which has lost a hedge.
    fn outcome_if_dropped(&self, began: Instant) -> RequestOutcome {
        let uploading = self.request.upload.as_ref().is_some_and(|it| it.progress().waits);
        let unnoticed =
            if self.session.flags.gone.get() { limits::HALF_CLOSED } else { Duration::ZERO };
        // Clients leave a long poll at any time, and a rule with its own timeout may be for one.
        let gave_up = !uploading
            && !self.backend.has_own_timeout
            && self.waits_since(began).elapsed() >= limits::ABANDONED_AFTER + unnoticed;
        let outcome = if gave_up { RequestOutcome::Timeout } else { RequestOutcome::Cancelled };
        self.loser.get().copied().unwrap_or(outcome)
    }

    /// Returns the status to count for a response. A gRPC server that fails at once responds 200,
    /// with the failure in `grpc-status`.
    fn status_of(&self, response: &Response<Incoming>) -> StatusCode {
        let grpc = self.request.kind == Kind::Grpc;
        let code = grpc.then(|| response.headers().get("grpc-status")).flatten();
        match code.map(|code| code.as_bytes()) {
            // The gRPC codes UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS.
            Some(b"2" | b"4" | b"13" | b"14" | b"15") => StatusCode::INTERNAL_SERVER_ERROR,
            _ => response.status(),
        }
    }

    /// Returns when the wait for the plane began. Time spent uploading does not count against the
    /// plane.
    pub(super) fn waits_since(&self, began: Instant) -> Instant {
        self.request.upload.as_ref().map_or(began, |upload| upload.progress().at.max(began))
    }

    /// Returns whether to retry elsewhere after this outcome.
    pub(super) fn deserves_retry(&self, outcome: &Outcome) -> bool {
        let Self { backend: Backend { settings, .. }, request, has_login, .. } = self;
        match outcome {
            Ok(answer) => {
                self.is_error(answer) && settings.retry && request.is_safe() && !has_login
            }
            Err(Failure::Unreachable | Failure::Overloaded | Failure::Shed) => {
                request.may_be_sent()
            }
            Err(Failure::Broken | Failure::Timeout) => settings.retry && request.may_be_sent(),
            Err(Failure::Drill) => settings.retry && request.is_safe() && !has_login,
            Err(_) => false,
        }
    }

    /// Returns whether a response has one of `retry_statuses`, or is a sample without a success. The
    /// user's own plane may have a better one.
    pub(super) fn is_error(&self, answer: &PlaneResponse) -> bool {
        let (status, listed) =
            (answer.response.status().as_u16(), &self.backend.settings.retry_statuses);
        listed.contains(&status)
            || (Answer::of_status(status, listed) != Answer::Success
                && self.is_sample_on(answer.connection.to.plane()))
    }

    pub(super) fn is_sample_on(&self, plane: &PlaneName) -> bool {
        self.visit.as_ref().is_some_and(|visit| visit.is_sample_on(self.entry, plane))
    }

    /// Sends the request to a server of a plane. If that one fails it, one other server gets it.
    async fn on_servers(&self, lane: &Arc<Lane>, began: Instant) -> Outcome {
        if self.has_login
            && let Some(outcome) = Box::pin(self.send_with_login(&lane.plane)).await
        {
            return outcome;
        }
        let mut tried = Tried::default();
        let first = self.on_reachable_server(lane, &mut tried, began).await;
        if !self.entry.more_servers.contains_key(&lane.plane) || !self.deserves_retry(&first) {
            return first;
        }
        let time_limit = if first.is_ok() { limits::RETRY_WAIT } else { Duration::MAX };
        let second = self.on_reachable_server(lane, &mut tried, Instant::now());
        match Box::pin(timeout(time_limit, second)).await {
            Ok(second @ Err(Failure::Moved)) => second,
            Ok(Ok(second)) if first.is_err() || !self.is_error(&second) => Ok(second),
            _ => first,
        }
    }

    /// Sends the request to the first of the remaining servers that accepts a connection.
    async fn on_reachable_server(
        &self,
        lane: &Arc<Lane>,
        tried: &mut Tried,
        mut now: Instant,
    ) -> Outcome {
        let mut failure = Failure::Unreachable;
        while let Some(to) = Destination::next(self.entry, lane, tried) {
            let mut unanswered = Unanswered { exchange: self, by: Some(&to), began: now };
            let outcome = self.send(&to, now).await;
            unanswered.by.take();
            match outcome {
                Err(unsent @ (Failure::Unreachable | Failure::Overloaded)) => failure = unsent,
                outcome => return outcome,
            }
            now = Instant::now();
        }
        Err(failure)
    }
}
