//! Sends one request to one plane, and counts its outcome.
//!
//! A *login* is NTLM or Negotiate authentication, which applies to a whole connection to a plane. A
//! *hedge* sends a slow request to the other plane too.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use biplane_model::{PlaneName, RouteEntry, lot};
use hyper::body::Incoming;
use hyper::{Response, StatusCode};
use tokio::time::{Instant, sleep, timeout};

use super::body::ReadAhead;
use super::failure::Failure;
use super::front::Backend;
use super::grpc;
use super::pool::Checkout;
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::upload::Upload;
use super::visit::Visit;
use crate::destination::Destination;
use crate::in_flight::{Claim, Priority, Slot};
use crate::lane::{Lane, RequestOutcome};
use crate::limits;
use crate::servers::{ServerFault, Tried};

/// The head of a plane's response, and the connection on which its body arrives.
pub(super) struct PlaneResponse {
    pub(super) response: Response<Incoming>,
    pub(super) connection: Checkout,
    /// The start of the body, if it has been read already.
    pub(super) ahead: Option<Box<ReadAhead>>,
    pub(super) slot: Slot,
    /// Whether a rate limiter has sent it. A retry would take the client around that.
    pub(super) is_rate_limited: bool,
    /// Whether it has one of `retry_statuses`, or is a sample without a success. The user's own plane
    /// may have a better one.
    pub(super) is_error: bool,
}

/// How an attempt has ended.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ending {
    Plain(RequestOutcome),
    RateLimited(RequestOutcome),
    /// The client had left after waiting this long.
    GaveUp(Duration),
    /// The plane was at its limit in flight, and did not get the request.
    Shed,
}

impl Ending {
    /// Returns how the metrics and mirroring count it.
    pub(super) const fn outcome(self) -> RequestOutcome {
        match self {
            Self::Plain(outcome) | Self::RateLimited(outcome) => outcome,
            Self::GaveUp(_) => RequestOutcome::Timeout,
            Self::Shed => RequestOutcome::Status(503, Duration::ZERO),
        }
    }
}

/// The result of an attempt. Several futures pass it on, and a box costs less than those moves.
pub(super) type Outcome = Result<Box<PlaneResponse>, Failure>;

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
    lane: &'a Lane,
    began: Instant,
    counted: bool,
}

impl AttemptCounter<'_> {
    /// Records the outcome. `None` means that the attempt reveals nothing about the plane.
    fn finish(&mut self, ending: Option<Ending>, now: Instant) {
        self.counted = true;
        let Some(ending) = ending.filter(|_| !self.exchange.request.is_probe) else { return };
        self.lane.served(ending.outcome(), now);
        if let Some(visit) = &self.exchange.visit {
            visit.note(self.exchange, &self.lane.plane, ending);
        }
        self.exchange.mirror(&self.lane.plane, ending.outcome());
    }
}

impl Drop for AttemptCounter<'_> {
    fn drop(&mut self) {
        if self.counted {
            return;
        }
        let now = Instant::now();
        self.finish(Some(self.exchange.ending_if_dropped(self.began)), now);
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
            || self.exchange.ending_if_dropped(self.began).outcome() == RequestOutcome::Timeout
        {
            server.failed(ServerFault::Request);
        }
    }
}

impl Exchange<'_> {
    /// Sends the request to a plane, and counts the result.
    pub(super) async fn attempt(&self, plane: &PlaneName) -> Outcome {
        let lane = self.backend.route.lane(plane);
        let slot = self.backend.route.slot(plane, || self.claim()).await;
        let began = Instant::now();
        let mut count = AttemptCounter { exchange: self, lane, began, counted: false };
        let Ok(slot) = slot else {
            count.finish(Some(Ending::Shed), began);
            return Err(Failure::Shed);
        };
        let injected = match &self.entry.fault {
            Some(fault) => Box::pin(self.inject(fault, plane)).await.map(|()| Instant::now()),
            None => Ok(began),
        };
        let sent = injected.unwrap_or(began);
        let outcome = match (injected, self.request.upload.as_ref().filter(|_| slot.is_limited())) {
            (Ok(now), None) => self.on_servers(lane, &slot, now).await,
            (Ok(now), Some(upload)) => {
                Box::pin(lend_slot(&slot, upload, self.on_servers(lane, &slot, now))).await
            }
            (Err(failure), _) => Err(failure),
        };
        let mut outcome = match outcome {
            Ok(answer) if self.is_sample_on(plane) => {
                Box::pin(ReadAhead::fill(
                    answer,
                    limits::SAMPLE_READ_AHEAD,
                    limits::SAMPLE_READ_FOR,
                ))
                .await
            }
            outcome => outcome,
        };
        let now = outcome.as_ref().map_or_else(|_| Instant::now(), |it| it.connection.used);
        let ending = match &outcome {
            Ok(answer) => {
                // The delay of a drill precedes the upload, and counts although the upload does not.
                let wait = now - self.waits_since(sent) + (sent - began);
                let status =
                    RequestOutcome::Status(self.status_of(&answer.response).as_u16(), wait);
                let left = self.session.closed_at.get().and_then(|at| self.patience(began, *at));
                Some(match left {
                    _ if answer.is_rate_limited => Ending::RateLimited(status),
                    Some(waited) if !answer.is_error => Ending::GaveUp(waited),
                    _ => Ending::Plain(status),
                })
            }
            Err(failure) => self.outcome_of(*failure).map(Ending::Plain),
        };
        count.finish(ending, now);
        // An error may wait for seconds while another plane is tried.
        if let Some(answer) = outcome.as_mut().ok().filter(|it| !it.is_error) {
            answer.slot = slot;
        }
        if matches!(outcome, Err(Failure::Broken | Failure::Timeout)) {
            self.session.shared().hints.send(&self.backend.route.name, plane);
        }
        outcome
    }

    fn claim(&self) -> Claim {
        let Self { session, backend, request, .. } = *self;
        // A check of the way in must not fail because users wait. Any visitor can send its header, and
        // gets nothing but the health page for that.
        let is_check = request.is_probe
            && request.is_safe()
            && backend.route.check_paths.load().iter().any(|it| it == request.path.as_str());
        let is_shared = request.user.is_known_proxy(session);
        Claim {
            priority: if is_check { Priority::High } else { backend.priority },
            client: (!is_shared).then(|| lot(request.user.address, b"")),
        }
    }

    /// Returns how a failure counts, or `None` if it reveals nothing about the plane.
    fn outcome_of(&self, failure: Failure) -> Option<RequestOutcome> {
        match failure {
            Failure::Drill if self.is_delayed() => Some(RequestOutcome::Timeout),
            Failure::Unreachable | Failure::Broken | Failure::Drill => Some(RequestOutcome::Error),
            Failure::Timeout => Some(RequestOutcome::Timeout),
            Failure::Moved | Failure::BodyBroken | Failure::BodyStalled => {
                Some(RequestOutcome::Cancelled)
            }
            _ => None,
        }
    }

    /// Returns how long a client that left at `left` had waited for the plane, if that counts.
    fn patience(&self, began: Instant, left: Instant) -> Option<Duration> {
        let is_uploading = self.request.upload.as_ref().is_some_and(|it| it.progress().waits);
        let waited = left.saturating_duration_since(self.waits_since(began));
        // A client that only closes its sending side does so at once. A rule with its own timeout may be
        // for a long poll.
        (waited >= limits::ABANDONED_AFTER && !is_uploading && !self.backend.has_own_timeout)
            .then_some(waited)
    }

    /// Returns how an attempt counts whose client has left, or which has lost a hedge.
    fn ending_if_dropped(&self, began: Instant) -> Ending {
        if let Some(outcome) = self.loser.get() {
            return Ending::Plain(*outcome);
        }
        let left = self.session.closed_at.get().copied().unwrap_or_else(Instant::now);
        self.patience(began, left).map_or(Ending::Plain(RequestOutcome::Cancelled), Ending::GaveUp)
    }

    /// Returns the status to count for a response. A gRPC server that fails at once responds 200,
    /// with the failure in `grpc-status`.
    fn status_of(&self, response: &Response<Incoming>) -> StatusCode {
        if self.request.kind == Kind::Grpc && grpc::is_server_error(response.headers()) {
            StatusCode::INTERNAL_SERVER_ERROR
        } else {
            response.status()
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
            Ok(answer) => answer.is_error && settings.retry && request.is_safe() && !has_login,
            Err(Failure::Unreachable | Failure::Overloaded | Failure::Shed) => {
                request.may_be_sent()
            }
            Err(Failure::Broken | Failure::Timeout) => settings.retry && request.may_be_sent(),
            Err(Failure::Drill) => settings.retry && request.is_safe() && !has_login,
            Err(_) => false,
        }
    }

    pub(super) fn is_sample_on(&self, plane: &PlaneName) -> bool {
        self.visit.as_ref().is_some_and(|visit| visit.is_sample_on(self.entry, plane))
    }

    /// Sends the request to a server of a plane. If that one fails it, one other server gets it.
    async fn on_servers(&self, lane: &Arc<Lane>, slot: &Slot, began: Instant) -> Outcome {
        if self.has_login
            && let Some(outcome) = Box::pin(self.send_with_login(&lane.plane, slot)).await
        {
            return outcome;
        }
        let mut tried = Tried::default();
        let first = self.on_reachable_server(lane, slot, &mut tried, began).await;
        if !self.entry.more_servers.contains_key(&lane.plane) || !self.deserves_retry(&first) {
            return first;
        }
        let time_limit = if first.is_ok() { limits::RETRY_WAIT } else { Duration::MAX };
        let second = self.on_reachable_server(lane, slot, &mut tried, Instant::now());
        match Box::pin(timeout(time_limit, second)).await {
            Ok(second @ Err(Failure::Moved)) => second,
            Ok(Ok(second)) if first.is_err() || !second.is_error => Ok(second),
            _ => first,
        }
    }

    /// Sends the request to the first of the remaining servers that accepts a connection.
    async fn on_reachable_server(
        &self,
        lane: &Arc<Lane>,
        slot: &Slot,
        tried: &mut Tried,
        mut now: Instant,
    ) -> Outcome {
        let mut failure = Failure::Unreachable;
        while let Some(to) = Destination::next(self.entry, lane, tried) {
            let mut unanswered = Unanswered { exchange: self, by: Some(&to), began: now };
            let outcome = self.send(&to, slot, now).await;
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

/// Awaits a response, and frees the request's slot while its upload waits for the client.
async fn lend_slot(
    slot: &Slot,
    upload: &Upload,
    response: impl Future<Output = Outcome>,
) -> Outcome {
    let lend = async {
        sleep(limits::UPLOAD_CHECK).await;
        while !upload.has_ended() {
            if upload.progress().waits {
                slot.pause();
            }
            sleep(limits::UPLOAD_CHECK).await;
        }
        slot.resume();
        std::future::pending().await
    };
    let outcome = tokio::select! {
        outcome = response => outcome,
        never = lend => never,
    };
    slot.resume();
    outcome
}
