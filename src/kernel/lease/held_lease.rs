//! The holder's side of a lease: when it may run the service, and when it must stop on its own.
//! Each decision compares the lease's end with a fresh reading of the holder's clock, so a timer
//! that fires late cannot extend a lease.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, GroupName, Moment, PlaneName};
use serde::{Deserialize, Serialize};

use super::limits::RENEWALS_SENT;
use super::renewal::{Holder, Renewal};
use super::terms::Terms;

/// The state of one group's service at a holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// No part of the service is running.
    Stopped {},
    /// The service is starting.
    Starting { epoch: Epoch },
    /// The service is running.
    Acting { epoch: Epoch },
    /// The service is stopping, and may still be running.
    Stopping {
        /// The epoch at which the service ran.
        epoch: Epoch,
    },
}

impl Phase {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stopped {} => "stopped",
            Self::Starting { .. } => "starting",
            Self::Acting { .. } => "acting",
            Self::Stopping { .. } => "stopping",
        }
    }
}

/// A holder's permission to run the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RunPermit {
    pub epoch: Epoch,
    /// The time from which the holder must not begin any new work.
    pub until: Moment,
}

/// An action that the holder must take immediately.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum HolderAction {
    /// Start the service. A start that has not finished by the deadline is killed.
    Start {
        epoch: Epoch,
        /// The deadline.
        by: Moment,
    },
    /// Stop the service. No part of it may be running at the deadline.
    Stop {
        /// The epoch at which the service ran.
        epoch: Epoch,
        /// The deadline.
        by: Moment,
    },
    /// Confirm to the controllers that the service has stopped for this fence.
    Return {
        /// The log index of the fence.
        fence: u64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct SentRenewal {
    at: Moment,
    epoch: Epoch,
    lease: Duration,
    stop: Duration,
    keep: bool,
}

/// A lease that was granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Lease {
    epoch: Epoch,
    /// The time by which the service must have stopped. `Moment::NEVER` if the lease lasts until a
    /// fence.
    ends: Moment,
    /// The time needed to stop.
    stop: Duration,
}

/// One holder's view of the lease of one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HeldLease {
    holder: Holder,
    group: GroupName,
    plane: PlaneName,
    terms: Terms,
    seq: u64,
    sent: BTreeMap<u64, SentRenewal>,
    lease: Option<Lease>,
    /// The highest epoch that this process or an earlier one saw fenced. Epochs up to it are never
    /// held again.
    fenced: Option<Epoch>,
    /// The log index of a fence for which the holder must still confirm its stop (`Return`).
    owed: Option<u64>,
    /// The epoch at which the holder gave up its lease because the service was unhealthy. This
    /// process runs the service again only at a higher epoch.
    given_up: Option<Epoch>,
    /// Whether the process is shutting down, and so accepts no new lease.
    leaves: bool,
    /// The time until which this holder has promised the other plane's agent not to start.
    promised_until: Moment,
    /// A time by which the service must have stopped, even if the lease lasts longer.
    deadline: Moment,
    /// Whether the running service may outlast its lease, because no fence of it ends by waiting.
    #[serde(default)]
    is_alone: bool,
    phase: Phase,
}

impl HeldLease {
    /// Creates the state for a new process. The caller must ensure that no service of an earlier
    /// process is still running. `fenced` is the highest fenced epoch stored on disk.
    pub fn new(
        (holder, group, plane): (Holder, GroupName, PlaneName),
        terms: Terms,
        fenced: Option<Epoch>,
    ) -> Self {
        Self {
            holder,
            group,
            plane,
            terms,
            seq: 0,
            sent: BTreeMap::new(),
            lease: None,
            fenced,
            owed: None,
            given_up: None,
            leaves: false,
            promised_until: Moment::ZERO,
            deadline: Moment::NEVER,
            is_alone: false,
            phase: Phase::Stopped {},
        }
    }

    pub const fn phase(&self) -> Phase {
        self.phase
    }

    /// Sets the terms for future renewals. A lease that was already granted keeps its end time.
    pub const fn set_terms(&mut self, terms: Terms) {
        self.terms = terms;
    }

    /// Returns a renewal for `epoch`, or `None` if this holder may not hold that epoch. The renewal
    /// must be sent after `now` was read.
    pub fn renew(&mut self, epoch: Epoch, now: Moment) -> Option<Renewal> {
        if !self.may_hold(epoch) {
            return None;
        }
        self.seq += 1;
        let Terms { lease, stop, keep, .. } = self.terms;
        self.sent.insert(self.seq, SentRenewal { at: now, epoch, lease, stop, keep });
        if self.sent.len() > RENEWALS_SENT {
            self.sent.pop_first();
        }
        let holder = self.holder.clone();
        let group = self.group.clone();
        let plane = self.plane.clone();
        Some(Renewal { holder, seq: self.seq, group, plane, epoch, lease, keep })
    }

    /// Records a grant. Ignores it if it matches no renewal of this process, has already expired,
    /// or is for a fenced epoch.
    pub fn granted(&mut self, echo: &Renewal, now: Moment) {
        let own =
            echo.holder == self.holder && echo.group == self.group && echo.plane == self.plane;
        if mutants::active(Mutant::M23AnyGrantTaken) && echo.group == self.group {
            let stop = self.terms.stop;
            let ends = now + echo.lease;
            self.lease = Some(Lease { epoch: echo.epoch, ends, stop });
        }
        let mut known = self.sent.get(&echo.seq).filter(|_| own);
        if let Some((last, sent)) = self.sent.last_key_value()
            && (!own || *last != echo.seq)
            && mutants::active(Mutant::M49GrantOfAnotherRenewal)
        {
            known = Some(sent);
        }
        let same = |sent: &&SentRenewal| {
            (sent.epoch, sent.lease, sent.keep) == (echo.epoch, echo.lease, echo.keep)
        };
        let Some(sent) = known.filter(same) else { return };
        let from = if mutants::active(Mutant::M21LeaseFromReceipt) { now } else { sent.at };
        let ends = if sent.keep { Moment::NEVER } else { from + sent.lease };
        let lease = Lease { epoch: sent.epoch, ends, stop: sent.stop };
        // This grant supersedes all earlier renewals.
        self.sent = self.sent.split_off(&(echo.seq + 1));
        if self.is_fenced(lease.epoch) || lease.ends <= now {
            return;
        }
        match &mut self.lease {
            Some(held) if held.epoch == lease.epoch => {
                held.ends = held.ends.max(lease.ends);
                held.stop = held.stop.max(lease.stop);
            }
            // Ignore an older epoch, and accept a newer one only after the service has stopped.
            Some(held) if held.epoch > lease.epoch || self.phase != (Phase::Stopped {}) => {}
            held => *held = Some(lease),
        }
    }

    /// Records the other plane's promise not to start. It extends the lease like a grant, but only
    /// of a service that is running or starting at that epoch.
    pub fn extended(&mut self, echo: &Renewal, now: Moment) {
        if let Phase::Starting { epoch } | Phase::Acting { epoch } = self.phase
            && epoch == echo.epoch
        {
            self.granted(echo, now);
        }
    }

    /// Promises the other plane's holder not to start before `until`, so that `renewal` can extend
    /// its lease. Returns `false` if that lease is known to have been revoked.
    ///
    /// The caller must pass every newer epoch to [`Self::outdate`], and store the result, before it
    /// starts the service at that epoch.
    pub fn promise(&mut self, renewal: &Renewal, until: Moment) -> bool {
        let promises = renewal.plane != self.plane
            && self.phase == (Phase::Stopped {})
            && !self.is_fenced(renewal.epoch);
        if promises {
            self.keep_promises_until(until);
        }
        promises
    }

    /// Delays any start until `until`. A new process calls this for the promises that its
    /// predecessor may have given.
    pub fn keep_promises_until(&mut self, until: Moment) {
        self.promised_until = self.promised_until.max(until);
    }

    /// Records that all leases up to `epoch` are revoked, on either plane.
    pub fn outdate(&mut self, epoch: Epoch) {
        self.fenced = self.fenced.max(Some(epoch));
    }

    /// Takes over a running service and its lease from an earlier process on this host.
    pub const fn adopt(&mut self, epoch: Epoch, ends: Moment, stop: Duration) {
        self.lease = Some(Lease { epoch, ends, stop });
        self.phase = Phase::Acting { epoch };
    }

    pub(super) const fn set_stop_time(&mut self, stop: Duration) {
        self.terms.stop = stop;
    }

    /// Sets a time by which the service must have stopped, even if the lease lasts longer.
    pub(super) const fn set_deadline(&mut self, deadline: Moment) {
        self.deadline = deadline;
    }

    /// Lets a running service outlast its lease, or binds it to the lease again. The caller must know that the
    /// controllers would wait for this holder's own word before the other plane starts.
    pub const fn set_alone(&mut self, is_alone: bool) {
        self.is_alone = is_alone && matches!(self.phase, Phase::Acting { .. });
    }

    pub const fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// Returns the time by which the service must have stopped under this lease.
    fn end_of(&self, lease: Lease) -> Moment {
        if self.is_alone { self.deadline } else { lease.ends.min(self.deadline) }
    }

    /// Begins a stop. A service that has outlasted its lease gets the usual time for it.
    fn begin_stop(&mut self, epoch: Epoch, now: Moment) {
        self.phase = Phase::Stopping { epoch };
        let (was_alone, by) = (std::mem::take(&mut self.is_alone), now + self.terms.stop);
        // A lease with `Terms::keep` has no end time.
        let is_open = |it: &&mut Lease| it.ends == Moment::NEVER || (was_alone && it.ends < by);
        if let Some(lease) = self.lease.as_mut().filter(is_open) {
            lease.ends = by;
        }
    }

    pub(super) const fn is_leaving(&self) -> bool {
        self.leaves
    }

    pub(super) const fn group(&self) -> &GroupName {
        &self.group
    }

    /// Returns the time that the service needs to stop.
    pub(super) fn stop_time(&self) -> Duration {
        self.lease.map_or(self.terms.stop, |lease| lease.stop.max(self.terms.stop))
    }

    /// Begins shutdown: the service is stopped within the remaining lease time, and no new lease is
    /// accepted.
    pub const fn leave(&mut self) {
        self.leaves = true;
    }

    fn may_hold(&self, epoch: Epoch) -> bool {
        let given_up = self.given_up.is_some_and(|given_up| epoch <= given_up);
        !self.leaves && !given_up && !self.is_fenced(epoch)
    }

    /// Gives up the lease because the service is unhealthy. The service is stopped within the
    /// remaining lease time, and starts again only at a newer epoch.
    pub fn give_up(&mut self) {
        if let Phase::Acting { epoch } = self.phase {
            self.given_up = Some(epoch);
        }
    }

    /// Returns whether the holder gave up its lease at `epoch` because the service was unhealthy.
    pub fn gave_up(&self, epoch: Epoch) -> bool {
        self.given_up == Some(epoch)
    }

    pub const fn plane(&self) -> &PlaneName {
        &self.plane
    }

    /// Returns whether the holder gave up a lease because the service was unhealthy, and has not
    /// obtained one at a newer epoch.
    pub fn has_given_up(&self) -> bool {
        let held = self.lease.map(|lease| lease.epoch);
        self.given_up.is_some() && held.is_none_or(|epoch| Some(epoch) <= self.given_up)
    }

    /// Returns the end of the last granted lease, whether or not the service is running.
    pub fn granted_until(&self) -> Option<Moment> {
        self.lease.map(|lease| lease.ends)
    }

    pub(super) fn is_fenced(&self, epoch: Epoch) -> bool {
        self.fenced.is_some_and(|fenced| epoch <= fenced)
    }

    /// Records that the log entry `fence` has fenced the group up to `epoch`. Ignores a fence that
    /// is older than the one already pending.
    pub fn fence(&mut self, epoch: Epoch, fence: u64) {
        let held = self.lease.filter(|_| mutants::active(Mutant::M54LateFenceStops));
        let epoch = held.map_or(epoch, |lease| epoch.max(lease.epoch));
        if self.is_fenced(epoch) && self.owed.is_some_and(|owed| owed >= fence) {
            return;
        }
        self.fenced = self.fenced.max(Some(epoch));
        self.owed = Some(fence);
        if self.lease.is_some_and(|lease| self.is_fenced(lease.epoch))
            && self.phase == (Phase::Stopped {})
        {
            self.lease = None;
        }
    }

    /// Records that the controllers have reached epoch `newer`, which ends any lease of an older
    /// epoch. A holder can still have such a lease if a fencing device or an operator wrongly
    /// confirmed that it had stopped. The service is then stopped in the usual stop time, and the
    /// older epoch is never held again.
    pub fn passed(&mut self, newer: Epoch) {
        let Some(lease) = self.lease.filter(|lease| lease.epoch < newer) else { return };
        self.fenced = self.fenced.max(Some(lease.epoch));
        if self.phase == (Phase::Stopped {}) {
            self.lease = None;
        }
    }

    /// Returns the permission to begin new work at `now`, if the holder has it.
    pub fn right(&self, now: Moment) -> Option<RunPermit> {
        let Phase::Acting { epoch } = self.phase else { return None };
        let lease = self.lease.filter(|lease| lease.epoch == epoch && self.may_hold(epoch))?;
        let until = self.stops_at(lease);
        (now < until).then_some(RunPermit { epoch, until })
    }

    /// Returns the time at which the holder must begin to stop.
    fn stops_at(&self, lease: Lease) -> Moment {
        let ends = self.end_of(lease);
        if ends == Moment::NEVER {
            return Moment::NEVER;
        }
        let ends = ends.as_micros();
        if mutants::active(Mutant::M48StopsTooLate) {
            return lease.ends;
        }
        let stop = lease.stop.max(self.terms.stop).as_micros();
        let stop = u64::try_from(stop).unwrap_or(u64::MAX);
        Moment::from_micros(ends.saturating_sub(stop))
    }

    /// Returns the time by which no part of the service may be running, or `None` if it is stopped.
    /// This is the deadline for external enforcement by a kill, a packet-filter timer or a
    /// watchdog.
    pub fn ends(&self) -> Option<Moment> {
        let runs = self.phase != (Phase::Stopped {});
        runs.then(|| self.lease.map_or(Moment::ZERO, |lease| self.end_of(lease)))
    }

    /// Returns the action to take now. `Start` and `Stop` are returned once, and `Return` until it
    /// is acknowledged. Report their completion with [`Self::started`], [`Self::stopped`] and
    /// [`Self::told`].
    pub fn order(&mut self, now: Moment) -> Option<HolderAction> {
        let stops_at = self.lease.map(|lease| (lease, self.stops_at(lease)));
        match (self.phase, stops_at) {
            (Phase::Starting { epoch } | Phase::Acting { epoch }, held) => {
                let goes_on = held.is_some_and(|(lease, stops_at)| {
                    lease.epoch == epoch && now < stops_at && self.may_hold(epoch)
                });
                if goes_on {
                    return None;
                }
                self.begin_stop(epoch, now);
                let by = self.lease.map_or(now, |lease| lease.ends.min(self.deadline));
                Some(HolderAction::Stop { epoch, by })
            }
            (Phase::Stopping { .. }, _) => None,
            (Phase::Stopped {}, Some((lease, stops_at)))
                if now < stops_at && self.may_hold(lease.epoch) =>
            {
                if now < self.promised_until && !mutants::active(Mutant::M120PromiseIgnored) {
                    return None;
                }
                self.phase = Phase::Starting { epoch: lease.epoch };
                Some(HolderAction::Start { epoch: lease.epoch, by: stops_at })
            }
            (Phase::Stopped {}, _) => {
                self.lease = None;
                self.owed.map(|fence| HolderAction::Return { fence })
            }
        }
    }

    /// Records that the start hook succeeded. If the lease ended while the hook ran, the next call
    /// of `order` returns `Stop`.
    pub const fn started(&mut self) {
        if let Phase::Starting { epoch } = self.phase {
            self.phase = Phase::Acting { epoch };
        }
    }

    /// Returns the log index of the fence for which the holder must still confirm its stop.
    pub const fn owed(&self) -> Option<u64> {
        self.owed
    }

    /// Records that the start hook failed or was killed, or that the service ended by itself.
    /// Anything that is left of it must be stopped.
    pub const fn failed(&mut self) {
        if let Phase::Starting { epoch } | Phase::Acting { epoch } = self.phase {
            (self.phase, self.is_alone) = (Phase::Stopping { epoch }, false);
        }
    }

    /// Returns the highest epoch that must never be held again.
    pub const fn fenced(&self) -> Option<Epoch> {
        self.fenced
    }

    /// Records that the service has stopped completely.
    pub const fn stopped(&mut self) {
        if let Phase::Stopping { .. } = self.phase {
            self.phase = Phase::Stopped {};
        }
    }

    /// Records that the controllers have logged the `Return` for `fence`, or that the fence has
    /// ended.
    pub fn told(&mut self, fence: u64) {
        if self.owed.is_some_and(|owed| owed <= fence) {
            self.owed = None;
        }
    }

    /// Returns the time to call [`Self::order`] again, unless an input arrives first.
    pub fn due(&self) -> Moment {
        match (self.phase, self.lease) {
            (Phase::Starting { .. } | Phase::Acting { .. }, Some(lease)) => self.stops_at(lease),
            _ => Moment::NEVER,
        }
    }
}
