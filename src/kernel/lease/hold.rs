//! The holder's side: when it may act, and when it must stop by itself. It rests on its own clock alone, read at the point of use;
//! timers are hints (rule 1).

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::limits::RENEWALS_SENT;
use super::renewal::{Holder, Renewal};
use super::terms::Terms;
use crate::domain::{Epoch, GroupName, Moment, PlaneName};
use crate::mutants::{self, Mutant};

/// Where a holder stands with one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// It does not act, and nothing of it runs.
    Stopped {},
    /// It is being started.
    Starting {
        /// At this epoch.
        epoch: Epoch,
    },
    /// It acts.
    Acting {
        /// At this epoch.
        epoch: Epoch,
    },
    /// It is being stopped; it may still act.
    Stopping {
        /// What it acted at.
        epoch: Epoch,
    },
}

impl Phase {
    /// In a word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stopped {} => "stopped",
            Self::Starting { .. } => "starting",
            Self::Acting { .. } => "acting",
            Self::Stopping { .. } => "stopping",
        }
    }
}

/// What it may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Right {
    /// At this epoch.
    pub epoch: Epoch,
    /// Nothing is begun from this moment on.
    pub until: Moment,
}

/// What is to be done now.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Order {
    /// Start to act at this epoch; what does not end before the deadline is killed.
    Start {
        /// At this epoch.
        epoch: Epoch,
        /// The deadline.
        by: Moment,
    },
    /// Stop: at the deadline nothing of it may run any more.
    Stop {
        /// What it acted at.
        epoch: Epoch,
        /// The deadline.
        by: Moment,
    },
    /// Tell the controllers that it has stopped, for this fence.
    Return {
        /// The entry that fenced.
        fence: u64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Sent {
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
    /// It has stopped by then; never, where it is kept until a fence.
    ends: Moment,
    /// How long it needs for that.
    stop: Duration,
}

/// One holder and one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HeldLease {
    holder: Holder,
    group: GroupName,
    plane: PlaneName,
    terms: Terms,
    seq: u64,
    sent: BTreeMap<u64, Sent>,
    lease: Option<Lease>,
    /// Nothing at this epoch or an older one is ever held again: it was fenced here, or before this process.
    fenced: Option<Epoch>,
    /// The fence that is to be answered by a Return.
    owed: Option<u64>,
    /// Nothing at this epoch or an older one is held by this process any more: what acts does not do so well.
    given_up: Option<Epoch>,
    /// Whether the process ends: it holds nothing new.
    leaves: bool,
    phase: Phase,
}

impl HeldLease {
    /// A process that starts, when nothing of an earlier one runs any more. `fenced`: what the controllers fenced, as its disk has it.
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
            phase: Phase::Stopped {},
        }
    }

    /// Where it stands.
    pub const fn phase(&self) -> Phase {
        self.phase
    }

    /// The terms that it goes by from its next renewal on. What was granted before ends when it was to end.
    pub const fn set_terms(&mut self, terms: Terms) {
        self.terms = terms;
    }

    /// A renewal at this epoch, to leave after `now` was read; none where it is this holder's no more.
    pub fn renew(&mut self, epoch: Epoch, now: Moment) -> Option<Renewal> {
        if !self.may_hold(epoch) {
            return None;
        }
        self.seq += 1;
        let Terms { lease, stop, keep, .. } = self.terms;
        self.sent.insert(self.seq, Sent { at: now, epoch, lease, stop, keep });
        if self.sent.len() > RENEWALS_SENT {
            self.sent.pop_first();
        }
        let (holder, group, plane) = (self.holder.clone(), self.group.clone(), self.plane.clone());
        Some(Renewal { holder, seq: self.seq, group, plane, epoch, lease, keep })
    }

    /// A renewal was granted. What is not known, was for another process, is too late or fenced changes nothing.
    pub fn granted(&mut self, echo: &Renewal, now: Moment) {
        let own =
            echo.holder == self.holder && echo.group == self.group && echo.plane == self.plane;
        if mutants::active(Mutant::M23AnyGrantTaken) && echo.group == self.group {
            let (stop, ends) = (self.terms.stop, now + echo.lease);
            self.lease = Some(Lease { epoch: echo.epoch, ends, stop });
        }
        let mut known = self.sent.get(&echo.seq).filter(|_| own);
        if let Some((last, sent)) = self.sent.last_key_value()
            && (!own || *last != echo.seq)
            && mutants::active(Mutant::M49GrantOfAnotherRenewal)
        {
            known = Some(sent);
        }
        let same = |sent: &&Sent| {
            (sent.epoch, sent.lease, sent.keep) == (echo.epoch, echo.lease, echo.keep)
        };
        let Some(sent) = known.filter(same) else { return };
        let from = if mutants::active(Mutant::M21LeaseFromReceipt) { now } else { sent.at };
        let ends = if sent.keep { Moment::NEVER } else { from + sent.lease };
        let lease = Lease { epoch: sent.epoch, ends, stop: sent.stop };
        // What was sent before it is answered by it.
        self.sent = self.sent.split_off(&(echo.seq + 1));
        if self.is_fenced(lease.epoch) || lease.ends <= now {
            return;
        }
        match &mut self.lease {
            Some(held) if held.epoch == lease.epoch => {
                held.ends = held.ends.max(lease.ends);
                held.stop = held.stop.max(lease.stop);
            }
            // Another epoch begins when the one before has been stopped.
            Some(held) if held.epoch > lease.epoch || self.phase != (Phase::Stopped {}) => {}
            held => *held = Some(lease),
        }
    }

    /// The process ends: what it holds is stopped, in the time that is left of its lease, and nothing is held any more.
    pub const fn leave(&mut self) {
        self.leaves = true;
    }

    fn may_hold(&self, epoch: Epoch) -> bool {
        let given_up = self.given_up.is_some_and(|given_up| epoch <= given_up);
        !self.leaves && !given_up && !self.is_fenced(epoch)
    }

    /// What it acts for is not well: it is stopped, in the time that is left of its lease, and held again at a newer epoch only.
    pub fn give_up(&mut self) {
        if let Phase::Acting { epoch } = self.phase {
            self.given_up = Some(epoch);
        }
    }

    /// Whether what acted at this epoch was given up.
    pub fn gave_up(&self, epoch: Epoch) -> bool {
        self.given_up == Some(epoch)
    }

    /// On which plane it holds.
    pub const fn plane(&self) -> &PlaneName {
        &self.plane
    }

    /// Whether what it acted for was given up.
    pub fn has_given_up(&self) -> bool {
        let held = self.lease.map(|lease| lease.epoch);
        self.given_up.is_some() && held.is_none_or(|epoch| Some(epoch) <= self.given_up)
    }

    /// When the lease ends that was granted last, whether it acts or not.
    pub fn granted_until(&self) -> Option<Moment> {
        self.lease.map(|lease| lease.ends)
    }

    fn is_fenced(&self, epoch: Epoch) -> bool {
        self.fenced.is_some_and(|fenced| epoch <= fenced)
    }

    /// The controllers have fenced the group at this epoch, by this entry. An older fence than one it knows is nothing new.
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

    /// Somebody was given a newer epoch than this. What is held at an older one has ended, whoever accounted for this process and
    /// however sure he was: it is stopped in the time that stopping takes, and never held again.
    pub fn passed(&mut self, newer: Epoch) {
        let Some(lease) = self.lease.filter(|lease| lease.epoch < newer) else { return };
        self.fenced = self.fenced.max(Some(lease.epoch));
        if self.phase == (Phase::Stopped {}) {
            self.lease = None;
        }
    }

    /// What it may begin now.
    pub fn right(&self, now: Moment) -> Option<Right> {
        let Phase::Acting { epoch } = self.phase else { return None };
        let lease = self.lease.filter(|lease| lease.epoch == epoch && self.may_hold(epoch))?;
        let until = self.stops_at(lease);
        (now < until).then_some(Right { epoch, until })
    }

    /// When it begins to stop.
    fn stops_at(&self, lease: Lease) -> Moment {
        if lease.ends == Moment::NEVER {
            return Moment::NEVER;
        }
        let ends = lease.ends.as_micros();
        if mutants::active(Mutant::M48StopsTooLate) {
            return lease.ends;
        }
        let stop = lease.stop.max(self.terms.stop).as_micros();
        let stop = u64::try_from(stop).unwrap_or(u64::MAX);
        Moment::from_micros(ends.saturating_sub(stop))
    }

    /// When nothing of it may run any more: for whoever enforces that from outside, by a kill, a kernel's timer or a watchdog.
    pub fn ends(&self) -> Option<Moment> {
        let runs = self.phase != (Phase::Stopped {});
        runs.then(|| self.lease.map_or(Moment::ZERO, |lease| lease.ends))
    }

    /// What is to be done now. A start and a stop are ordered once, a Return until it is told: their ends are told with [`Self::started`], [`Self::stopped`] or [`Self::told`].
    pub fn order(&mut self, now: Moment) -> Option<Order> {
        let stops_at = self.lease.map(|lease| (lease, self.stops_at(lease)));
        match (self.phase, stops_at) {
            (Phase::Starting { epoch } | Phase::Acting { epoch }, held) => {
                let goes_on = held.is_some_and(|(lease, stops_at)| {
                    lease.epoch == epoch && now < stops_at && self.may_hold(epoch)
                });
                if goes_on {
                    return None;
                }
                self.phase = Phase::Stopping { epoch };
                // Kept until it was fenced it has the time that stopping takes, and no longer.
                let kept = now + self.terms.stop;
                if let Some(lease) = self.lease.as_mut().filter(|held| held.ends == Moment::NEVER) {
                    lease.ends = kept;
                }
                Some(Order::Stop { epoch, by: self.lease.map_or(now, |lease| lease.ends) })
            }
            (Phase::Stopping { .. }, _) => None,
            (Phase::Stopped {}, Some((lease, stops_at)))
                if now < stops_at && self.may_hold(lease.epoch) =>
            {
                self.phase = Phase::Starting { epoch: lease.epoch };
                Some(Order::Start { epoch: lease.epoch, by: stops_at })
            }
            (Phase::Stopped {}, _) => {
                self.lease = None;
                self.owed.map(|fence| Order::Return { fence })
            }
        }
    }

    /// The hook that starts it has ended well. Whatever came meanwhile is seen to by the next order.
    pub const fn started(&mut self) {
        if let Phase::Starting { epoch } = self.phase {
            self.phase = Phase::Acting { epoch };
        }
    }

    /// The fence that is to be answered by a Return, once nothing of it runs.
    pub const fn owed(&self) -> Option<u64> {
        self.owed
    }

    /// What starts it has failed, or was ended: whatever runs of it is to be stopped.
    pub const fn failed(&mut self) {
        if let Phase::Starting { epoch } = self.phase {
            self.phase = Phase::Stopping { epoch };
        }
    }

    /// What it must never hold again, up to this epoch.
    pub const fn fenced(&self) -> Option<Epoch> {
        self.fenced
    }

    /// Nothing of it runs any more.
    pub const fn stopped(&mut self) {
        if let Phase::Stopping { .. } = self.phase {
            self.phase = Phase::Stopped {};
        }
    }

    /// The controllers have this Return in their log, or that fence stands no more.
    pub fn told(&mut self, fence: u64) {
        if self.owed.is_some_and(|owed| owed <= fence) {
            self.owed = None;
        }
    }

    /// When [`Self::order`] is to be asked again, if nothing comes before.
    pub fn due(&self) -> Moment {
        match (self.phase, self.lease) {
            (Phase::Starting { .. } | Phase::Acting { .. }, Some(lease)) => self.stops_at(lease),
            _ => Moment::NEVER,
        }
    }
}
