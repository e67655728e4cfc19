//! The state machine that keeps one target on its route. It reads no clock and does no I/O.
//!
//! ```text
//! observe ──differs──▶ apply ──▶ observe (read back) ──matches──▶ check permissions, wait
//! ```
//!
//! A write always names the last observation as its precondition, and each observation allows one
//! write. So a write is never repeated blindly: after any failure, the next call is an observation.

mod repairs;

use std::sync::Arc;
use std::time::Duration;

use crate::driver::limits;
use biplane_model::{Epoch, Moment, span_words};

use super::{Failure, Observed, Wanted};
use super::{Inspection, compare};
use repairs::Repairs;

/// The timers of one target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The timeout of one call.
    pub timeout: Duration,
    /// The interval between observations, which detect changes by other writers.
    pub interval: Duration,
    /// The interval of permission checks.
    pub permission_interval: Duration,
}

/// Identifies a call, so that late and duplicate results are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallId(u64);

/// One method of `biplane_drivers::Target`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Reads the target.
    Observe,
    /// Writes the route, with this observation as the precondition.
    Apply(Observed),
    /// Checks permissions.
    Check,
}

/// A call to make. It replaces the previous call: cancel that one if it still runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The ID to pass back with the result.
    pub id: CallId,
    pub request: Request,
    /// The route to pass to the method.
    pub wanted: Arc<Wanted>,
    /// Whether this is a periodic call, which no write or confirmation waits for.
    pub at_rest: bool,
}

/// The result of a call: an observation for [`Request::Observe`], and `None` for the others.
pub type CallResult = Result<Option<Observed>, Failure>;

/// The synchronisation state of a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// No route has been received from a controller.
    #[default]
    NoRoute,
    /// The cluster has no usable route of this name, so the target is left alone.
    RouteMissing(Failure),
    /// The route is being written or read back.
    Converging,
    /// The last observation showed the route.
    InSync,
    /// The servers that answer show the route, but others of the target cannot be read.
    Partial(Failure),
    /// The target serves the last route, but the driver reaches no controller.
    CutOff,
    /// Another writer keeps changing the target, and the driver keeps repairing it.
    Contested,
    /// The target has this newer epoch, and is left alone.
    Ahead(Epoch),
    /// The last call failed.
    Failed(Failure),
}

impl State {
    /// Returns why the target cannot be relied on to follow a switchover.
    pub fn fault(&self) -> Option<String> {
        match self {
            Self::NoRoute | Self::Converging | Self::InSync => None,
            Self::RouteMissing(failure) | Self::Partial(failure) | Self::Failed(failure) => {
                Some(failure.to_string())
            }
            Self::CutOff => Some("the driver reaches no controller: see its log".to_owned()),
            Self::Contested => Some(CONTESTED.to_owned()),
            Self::Ahead(epoch) => Some(format!("it has the newer epoch {epoch}")),
        }
    }
}

pub const CONTESTED: &str = "the target keeps losing the route after repairs: look for \
    another tool that writes to it, or for a driver with other settings";

/// The status of a target, as reported to operators and controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The newest route from the controllers.
    pub wanted: Option<Arc<Wanted>>,
    /// The target's state, or the failure of its permission check.
    pub state: State,
    /// The epoch that the target was last seen to serve, on the servers that answer. `None` after a
    /// failure, including a refused permission check.
    pub confirmed: Option<Epoch>,
}

/// A state change to log. A persistent failure is reported once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReconcileEvent {
    /// The target serves the route.
    InSync,
    /// Another writer changed the target, and it is being repaired.
    Drift,
    /// The repairs keep repeating.
    Contested,
    /// The target has a newer epoch.
    Ahead(Epoch),
    /// An observation or a write failed.
    Failed(Failure),
    /// The permission check failed.
    CheckFailed(Failure),
    /// The permission check passes again.
    CheckPassed,
}

/// The state machine. After each input, call [`Self::poll`]; without an input, call it at
/// [`Self::wake_at`].
#[derive(Debug)]
pub struct Reconciler {
    timing: Timing,
    wanted: Option<Arc<Wanted>>,
    state: State,
    confirmed: Option<Epoch>,
    /// The newest epoch read from the target, even if its stamp has since been removed.
    highest: Option<Epoch>,
    /// The precondition of the next write.
    seen: Option<Observed>,
    /// The call in flight, and its deadline.
    running: Option<(Call, Moment)>,
    calls: u64,
    /// Whether the next call is a write.
    differs: bool,
    /// The route of the write that the next observation reads back.
    written: Option<Arc<Wanted>>,
    /// The number of observations that did not show that write.
    early_reads: u32,
    due: Moment,
    /// The earliest time to call a busy target again, even for a new route.
    busy_until: Moment,
    /// Failures since the target was last in sync, or since the route changed.
    failures: u32,
    check_due: Moment,
    /// Why the permission check does not pass. Only a lasting failure counts as a refusal, which
    /// hides `confirmed` from the status.
    check_failure: Option<Failure>,
    /// Consecutive permission checks that neither passed nor were refused.
    inconclusive_checks: u32,
    repairs: Repairs,
    news: Vec<ReconcileEvent>,
}

impl Reconciler {
    /// Creates a reconciler with no route and no knowledge of the target.
    pub const fn new(timing: Timing) -> Self {
        Self {
            timing,
            wanted: None,
            state: State::NoRoute,
            confirmed: None,
            highest: None,
            seen: None,
            running: None,
            calls: 0,
            differs: false,
            written: None,
            early_reads: 0,
            due: Moment::NEVER,
            busy_until: Moment::ZERO,
            failures: 0,
            check_due: Moment::ZERO,
            check_failure: None,
            inconclusive_checks: 0,
            repairs: Repairs::new(),
            news: Vec::new(),
        }
    }

    /// Sets the route received from a controller. Ignores an older epoch, and a different plane or
    /// weights at the same epoch.
    pub fn want(&mut self, now: Moment, new: Arc<Wanted>) {
        match &self.wanted {
            Some(old) if old.group == new.group => {
                let contradicts = old.epoch == new.epoch
                    && (&old.plane, &old.weights) != (&new.plane, &new.weights);
                if new.epoch < old.epoch || contradicts {
                    return;
                }
                // An unchanged route still counts as new if it was missing, or if the target was
                // written from a newer configuration: a higher revision may allow the write.
                let is_blocked =
                    matches!(self.state, State::RouteMissing(_) | State::Failed(Failure::Stale(_)));
                if is_same_route(old, &new) && !is_blocked {
                    return self.note_revision(new.revision);
                }
            }
            _ => (self.highest, self.seen, self.confirmed) = (None, None, None),
        }
        // A new route cancels a read. A write must finish, because its result decides the next
        // precondition.
        self.running.take_if(|(call, _)| !matches!(call.request, Request::Apply(_)));
        // The precondition makes a fresh read unnecessary, so a switchover takes one call.
        self.differs = self.highest < Some(new.epoch)
            && self.seen.as_ref().is_some_and(|seen| compare(&new, seen).is_ok());
        self.repairs.restart();
        (self.wanted, self.state) = (Some(new), State::Converging);
        (self.failures, self.due) = (0, now.max(self.busy_until));
    }

    /// Stops all calls until the next [`Self::want`], because the cluster has no usable route.
    pub fn withdraw(&mut self, why: Failure) {
        (self.running, self.seen, self.written, self.confirmed) = (None, None, None, None);
        (self.state, self.due) = (State::RouteMissing(why), Moment::NEVER);
    }

    /// Returns the next call, if one is due.
    pub fn poll(&mut self, now: Moment) -> Option<Call> {
        if let Some((call, deadline)) = &self.running {
            if now < *deadline {
                return None;
            }
            let text = format!("the target did not answer in {}", span_words(self.timing.timeout));
            self.answer(now, call.id, Err(Failure::Unknown(text)));
        }
        let wanted = Arc::clone(self.wanted.as_ref()?);
        let request = if now >= self.due {
            let differs = std::mem::take(&mut self.differs);
            self.seen.take_if(|_| differs).map_or(Request::Observe, Request::Apply)
        } else if self.is_served() && now >= self.check_due.max(self.busy_until) {
            Request::Check
        } else {
            return None;
        };
        self.calls += 1;
        let at_rest = self.written.is_none()
            && !matches!(request, Request::Apply(_))
            && match &self.state {
                State::InSync | State::Ahead(_) => true,
                State::Failed(failure) => failure.is_lasting(),
                _ => false,
            };
        let call = Call { id: CallId(self.calls), request, wanted, at_rest };
        self.running = Some((call.clone(), now + self.timing.timeout));
        Some(call)
    }

    /// Handles the result of a call.
    pub fn answer(&mut self, now: Moment, id: CallId, answer: CallResult) {
        let Some((call, _)) = self.running.take_if(|(call, _)| call.id == id) else { return };
        match (call.request, answer) {
            (Request::Check, result) => self.checked(now, result.err()),
            // A throttled read does not invalidate the last observation. Keep it, so that a
            // switchover can write to the busy target without reading it first.
            (Request::Observe, Err(failure @ Failure::Busy(..))) => {
                let seen = self.seen.take();
                self.failed(now, failure);
                self.seen = seen;
            }
            (_, Err(failure)) => self.failed(now, failure),
            (Request::Observe, Ok(seen)) => {
                self.observed(now, &call.wanted, seen.expect("an observation answers a read"));
            }
            (Request::Apply(_), Ok(_)) => {
                (self.written, self.early_reads, self.due) = (Some(call.wanted), 0, now);
                if self.check_failure.is_some() {
                    self.check_due = now;
                }
            }
        }
    }

    /// Returns the time at which [`Self::poll`] next has work.
    pub fn wake_at(&self) -> Moment {
        match &self.running {
            Some((_, deadline)) => *deadline,
            None if self.is_served() => self.due.min(self.check_due.max(self.busy_until)),
            None => self.due,
        }
    }

    /// Returns the call whose result is awaited. Any other call should be cancelled.
    pub fn running(&self) -> Option<CallId> {
        self.running.as_ref().map(|(call, _)| call.id)
    }

    pub fn status(&self) -> Status {
        let state = match (&self.state, &self.check_failure) {
            (State::InSync, Some(failure)) => State::Failed(failure.clone()),
            (State::Partial(_), Some(failure)) if failure.is_lasting() => {
                State::Failed(failure.clone())
            }
            (State::InSync | State::Converging, _) if self.repairs.is_contested() => {
                State::Contested
            }
            (state, _) => state.clone(),
        };
        let confirmed = self.confirmed.filter(|_| !self.is_refused());
        Status { wanted: self.wanted.clone(), state, confirmed }
    }

    /// Returns and clears the events recorded since the last call.
    pub fn news(&mut self) -> Vec<ReconcileEvent> {
        std::mem::take(&mut self.news)
    }

    /// Returns whether nothing is left to write, so that permissions can be checked.
    const fn is_served(&self) -> bool {
        matches!(self.state, State::InSync | State::Partial(_))
    }

    fn is_refused(&self) -> bool {
        self.check_failure.as_ref().is_some_and(Failure::is_lasting)
    }

    /// Records that the route had its present settings at `revision` too.
    fn note_revision(&mut self, revision: u64) {
        if let Some(wanted) = self.wanted.as_mut().filter(|it| it.revision < revision) {
            Arc::make_mut(wanted).revision = revision;
        }
    }

    fn observed(&mut self, now: Moment, wanted: &Wanted, seen: Observed) {
        let standing = match compare(wanted, &seen) {
            Ok(standing) => standing,
            Err(failure) => return self.failed(now, failure),
        };
        let stamp = seen.stamp.as_ref().filter(|stamp| stamp.group == wanted.group.as_str());
        let epoch = stamp.map(|stamp| stamp.epoch);
        // A repair must not lower the stamp's revision, or an outdated driver could write again.
        if let Some(config) = stamp.and_then(|stamp| stamp.config)
            && epoch == Some(wanted.epoch)
            && config.values == wanted.config().values
        {
            self.note_revision(config.revision);
        }
        let written = self.written.take().filter(|written| is_same_route(written, wanted));
        // A server that returns with its old route is no sign of another writer.
        let has_returned = matches!(self.state, State::Partial(_)) && seen.unread.is_none();
        let unread = seen.unread.clone().filter(|_| standing == Inspection::InSync);
        (self.highest, self.seen) = (self.highest.max(epoch), Some(seen));
        self.due = now + self.timing.interval;
        if let Some(highest) = self.highest.filter(|highest| *highest > wanted.epoch) {
            (self.confirmed, self.failures) = (Some(highest), 0);
            self.enter(State::Ahead(highest), ReconcileEvent::Ahead(highest));
        } else if let Some(failure) = unread {
            self.partly_served(now, wanted.epoch, failure);
        } else if standing == Inspection::InSync {
            (self.confirmed, self.failures) = (Some(wanted.epoch), 0);
            self.repairs.held(now);
            self.enter(State::InSync, ReconcileEvent::InSync);
        } else if written.is_some() && self.early_reads < limits::READ_BACKS {
            // Some servers show a write a moment after they accept it, as BIND does while it signs.
            self.due = now + limits::READ_BACK_PAUSE * (1 << self.early_reads);
            (self.written, self.early_reads) = (written, self.early_reads + 1);
        } else if written.is_some() {
            let text = "the target accepted the write, but does not show the route: \
                        look for another tool that writes to it";
            self.failed(now, Failure::Unknown(text.to_owned()));
        } else {
            if self.is_served() && !has_returned {
                self.drifted(now);
            }
            (self.differs, self.due) = (true, now);
        }
    }

    /// Handles a read that found the route on some servers, and failed on the others.
    fn partly_served(&mut self, now: Moment, epoch: Epoch, failure: Failure) {
        let news = ReconcileEvent::Failed(failure.clone());
        if failure.is_lasting() {
            self.confirmed = None;
            return self.enter(State::Failed(failure), news);
        }
        // The epoch counts, or the loss of a site with one server would leave its failover stuck.
        (self.confirmed, self.failures) = (Some(epoch), 0);
        self.repairs.held(now);
        // A server that returns gives users its old route until the next read.
        self.due = self.due.min(now + limits::BACKOFF_MAX);
        self.enter(State::Partial(failure), news);
    }

    fn drifted(&mut self, now: Moment) {
        self.confirmed = None;
        self.enter(State::Converging, ReconcileEvent::Drift);
        let was_contested = self.repairs.is_contested();
        self.repairs.record(now, self.timing.interval);
        if self.repairs.is_contested() && !was_contested {
            self.news.push(ReconcileEvent::Contested);
        }
    }

    fn failed(&mut self, now: Moment, failure: Failure) {
        let doublings = self.failures.checked_sub(1).map(|doublings| 1 << doublings.min(16));
        let backoff = limits::BACKOFF_FIRST * doublings.unwrap_or(0);
        let pause = match &failure {
            Failure::Busy(_, Some(after)) => {
                let pause = (*after).clamp(limits::BACKOFF_FIRST, limits::BUSY_MAX);
                self.busy_until = now + pause;
                pause
            }
            // Without a stated delay, back off up to `interval`. A new route waits at most
            // `BACKOFF_MAX`.
            Failure::Busy(_, None) => {
                let pause = backoff.min(self.timing.interval).max(limits::BACKOFF_FIRST);
                self.busy_until = now + pause.min(limits::BACKOFF_MAX);
                pause.min(limits::BUSY_MAX)
            }
            _ if failure.is_lasting() => self.timing.interval,
            _ => backoff.min(limits::BACKOFF_MAX),
        };
        (self.seen, self.written, self.differs) = (None, None, false);
        (self.failures, self.due) = (self.failures.saturating_add(1), now + pause);
        // Drivers race for each write and share a provider's rate limit, so one lost race or one
        // throttled call is not reported as a failure.
        if !matches!(failure, Failure::Newer | Failure::Busy(..)) || self.failures > 1 {
            self.confirmed = None;
            self.enter(State::Failed(failure.clone()), ReconcileEvent::Failed(failure));
        }
    }

    fn checked(&mut self, now: Moment, failure: Option<Failure>) {
        let Timing { interval, permission_interval, .. } = self.timing;
        let pause = if failure.is_some() { interval } else { permission_interval };
        self.check_due = now + pause.min(permission_interval);
        // One timeout or lost race says nothing about permissions, but several in a row are
        // reported as a failure of the check.
        if failure.as_ref().is_some_and(|it| !it.is_lasting()) {
            // The state already names the server that does not answer, and each check that waits
            // for it delays the reads.
            if matches!(self.state, State::Partial(_)) && !self.is_refused() {
                self.check_due = now + permission_interval;
                return;
            }
            self.inconclusive_checks = self.inconclusive_checks.saturating_add(1);
            if self.inconclusive_checks < limits::INCONCLUSIVE_CHECKS || self.is_refused() {
                return;
            }
        } else {
            self.inconclusive_checks = 0;
        }
        if failure != self.check_failure {
            let news = failure.clone().map(ReconcileEvent::CheckFailed);
            self.news.push(news.unwrap_or(ReconcileEvent::CheckPassed));
            self.check_failure = failure;
        }
    }

    fn enter(&mut self, state: State, news: ReconcileEvent) {
        if self.state != state {
            self.state = state;
            self.news.push(news);
        }
    }
}

/// Returns whether two routes differ at most in their revision.
fn is_same_route(a: &Wanted, b: &Wanted) -> bool {
    Wanted { revision: b.revision, ..a.clone() } == *b
}

#[cfg(test)]
mod tests;
