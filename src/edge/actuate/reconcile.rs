//! The state machine that keeps one target on its route. It reads no clock and does no I/O.
//!
//! ```text
//! observe ──differs──▶ apply ──▶ observe (read back) ──matches──▶ check permissions, wait
//! ```
//!
//! A write always names the last observation as its precondition, and each observation allows one
//! write. So a write is never repeated blindly: after any failure, the next call is an observation.

use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::domain::{Epoch, Moment, span_words};

use super::interface::{Failure, Observed, Wanted};
use super::limits;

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

/// One method of [`Target`](super::Target).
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
}

/// The result of a call: an observation for [`Request::Observe`], and `None` for the others.
pub type CallResult = Result<Option<Observed>, Failure>;

/// The synchronisation state of a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// No route has been received from a controller.
    #[default]
    NoRoute,
    /// The route is being written or read back.
    Converging,
    /// The last observation showed the route.
    InSync,
    /// The target has this newer epoch, and is left alone.
    Ahead(Epoch),
    /// The last call failed.
    Failed(Failure),
}

/// The status of a target, as reported to operators and controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The newest route from the controllers.
    pub wanted: Option<Arc<Wanted>>,
    /// The target's state, or the failure of its permission check.
    pub state: State,
    /// The epoch that the target was last seen to serve. `None` after a failure, including a failed
    /// permission check.
    pub confirmed: Option<Epoch>,
}

/// A state change to log. A persistent failure is reported once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReconcileEvent {
    /// The target serves the route.
    InSync,
    /// Another writer changed the target, and it is being repaired.
    Drift,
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
    due: Moment,
    /// The earliest time to call a busy target again, even for a new route.
    busy_until: Moment,
    /// Failures since the target was last in sync, or since the route changed.
    failures: u32,
    check_due: Moment,
    /// The failure of the last permission check.
    refusal: Option<Failure>,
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
            due: Moment::NEVER,
            busy_until: Moment::ZERO,
            failures: 0,
            check_due: Moment::ZERO,
            refusal: None,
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
                if *old == new || new.epoch < old.epoch || contradicts {
                    return;
                }
            }
            _ => (self.highest, self.seen, self.confirmed) = (None, None, None),
        }
        // A new route cancels a read. A write must finish, because its result decides the next
        // precondition.
        self.running.take_if(|(call, _)| !matches!(call.request, Request::Apply(_)));
        // The precondition makes a fresh read unnecessary, so a switchover takes one call.
        self.differs = self.seen.is_some() && self.highest < Some(new.epoch);
        (self.wanted, self.state) = (Some(new), State::Converging);
        (self.failures, self.due) = (0, now.max(self.busy_until));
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
        } else if self.state == State::InSync && now >= self.check_due {
            Request::Check
        } else {
            return None;
        };
        self.calls += 1;
        let call = Call { id: CallId(self.calls), request, wanted };
        self.running = Some((call.clone(), now + self.timing.timeout));
        Some(call)
    }

    /// Handles the result of a call.
    pub fn answer(&mut self, now: Moment, id: CallId, answer: CallResult) {
        let Some((call, _)) = self.running.take_if(|(call, _)| call.id == id) else { return };
        match (call.request, answer) {
            (Request::Check, result) => self.checked(now, result.err()),
            (_, Err(failure)) => self.failed(now, failure),
            (Request::Observe, Ok(seen)) => {
                self.observed(now, &call.wanted, seen.expect("an observation answers a read"));
            }
            (Request::Apply(_), Ok(_)) => {
                (self.written, self.due) = (Some(call.wanted), now);
                if self.refusal.is_some() {
                    self.check_due = now;
                }
            }
        }
    }

    /// Returns the time at which [`Self::poll`] next has work.
    pub fn wake_at(&self) -> Moment {
        match &self.running {
            Some((_, deadline)) => *deadline,
            None if self.state == State::InSync => self.due.min(self.check_due),
            None => self.due,
        }
    }

    /// Returns the call whose result is awaited. Any other call should be cancelled.
    pub fn running(&self) -> Option<CallId> {
        self.running.as_ref().map(|(call, _)| call.id)
    }

    pub fn status(&self) -> Status {
        let state = match (&self.state, &self.refusal) {
            (State::InSync, Some(refusal)) => State::Failed(refusal.clone()),
            (state, _) => state.clone(),
        };
        let confirmed = self.confirmed.filter(|_| self.refusal.is_none());
        Status { wanted: self.wanted.clone(), state, confirmed }
    }

    /// Returns and clears the events recorded since the last call.
    pub fn news(&mut self) -> Vec<ReconcileEvent> {
        std::mem::take(&mut self.news)
    }

    fn observed(&mut self, now: Moment, wanted: &Arc<Wanted>, seen: Observed) {
        if let Some(failure) = foreign(wanted, &seen) {
            return self.failed(now, failure);
        }
        let epoch = seen.stamp.as_ref().map(|stamp| stamp.epoch);
        let in_sync = seen.matches && epoch == Some(wanted.epoch);
        let read_back = self.written.take().is_some_and(|written| written == *wanted);
        (self.highest, self.seen) = (self.highest.max(epoch), Some(seen));
        self.due = now + self.timing.interval;
        if let Some(highest) = self.highest.filter(|highest| *highest > wanted.epoch) {
            (self.confirmed, self.failures) = (Some(highest), 0);
            self.enter(State::Ahead(highest), ReconcileEvent::Ahead(highest));
        } else if in_sync {
            (self.confirmed, self.failures) = (Some(wanted.epoch), 0);
            self.enter(State::InSync, ReconcileEvent::InSync);
        } else if read_back {
            let text = "the target accepted the write, but does not show the route: \
                        look for another tool that writes to it";
            self.failed(now, Failure::Unknown(text.to_owned()));
        } else {
            if self.state == State::InSync {
                self.confirmed = None;
                self.enter(State::Converging, ReconcileEvent::Drift);
            }
            (self.differs, self.due) = (true, now);
        }
    }

    fn failed(&mut self, now: Moment, failure: Failure) {
        let doublings = self.failures.checked_sub(1).map(|doublings| 1 << doublings.min(16));
        let backoff = (limits::BACKOFF_FIRST * doublings.unwrap_or(0)).min(limits::BACKOFF_MAX);
        let pause = match &failure {
            Failure::Busy(_, after) => {
                let pause = after.unwrap_or(backoff).clamp(limits::BACKOFF_FIRST, limits::BUSY_MAX);
                self.busy_until = now + pause;
                pause
            }
            _ if failure.is_lasting() => self.timing.interval,
            _ => backoff,
        };
        (self.seen, self.written, self.differs) = (None, None, false);
        (self.failures, self.due) = (self.failures.saturating_add(1), now + pause);
        // Replicas of a driver race for each write, so one lost race is not reported as a failure.
        if failure != Failure::Newer || self.failures > 1 {
            self.confirmed = None;
            self.enter(State::Failed(failure.clone()), ReconcileEvent::Failed(failure));
        }
    }

    fn checked(&mut self, now: Moment, failure: Option<Failure>) {
        let Timing { interval, permission_interval, .. } = self.timing;
        let pause = if failure.is_some() { interval } else { permission_interval };
        self.check_due = now + pause.min(permission_interval);
        // A timeout says nothing about permissions, and the next observation detects an unreachable
        // target.
        if failure == self.refusal || failure.as_ref().is_some_and(|it| !it.is_lasting()) {
            return;
        }
        self.news
            .push(failure.clone().map_or(ReconcileEvent::CheckPassed, ReconcileEvent::CheckFailed));
        self.refusal = failure;
    }

    fn enter(&mut self, state: State, news: ReconcileEvent) {
        if self.state != state {
            self.state = state;
            self.news.push(news);
        }
    }
}

/// Returns a failure if the target's stamp belongs to another cluster or group.
pub(super) fn foreign(wanted: &Wanted, seen: &Observed) -> Option<Failure> {
    let stamp = seen.stamp.as_ref()?;
    (stamp.owner != wanted.owner || stamp.group != wanted.group.as_str()).then(|| {
        let stamp = super::interface::detail(&stamp.to_string());
        Failure::Foreign(format!(
            "the target belongs to another cluster or group ({stamp}): correct `owner` or \
             `route` in driver.toml, or remove the target's epoch to take it over"
        ))
    })
}

#[cfg(test)]
mod tests;
