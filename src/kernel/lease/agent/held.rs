//! One group of an agent: its hold, its hooks, and what its disk has.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::super::hold::{HeldLease, Order, Phase};
use super::super::limits::STANDS_BY;
use super::super::renewal::{Holder, Renewal};
use super::super::terms::Terms;
use super::exchange::{AGAIN, AgentOutput, CheckRule, HookKind};
use super::watch::Watch;
use crate::domain::{Epoch, GroupName, Moment, PlaneName};
use crate::lease::renewal::Unwell;

/// One group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Held {
    pub(super) hold: HeldLease,
    pub(super) entry: Option<LeaseEntry>,
    /// Whether what an earlier process may have left was stopped, or whoever ran it while the group had no lease.
    pub(super) cleared: bool,
    /// Whether that is for a lease that began while this process ran.
    pub(super) anew: bool,
    /// With which entry the lease began when the controllers were heard last; none: there was no lease.
    pub(super) since: Option<Option<u64>>,
    /// Whether the controllers have its seat, as far as it knows.
    pub(super) seated: bool,
    /// Whether they may have it, whatever it knows.
    pub(super) known: bool,
    /// The newest fence for which it has said that it has stopped, and was answered.
    pub(super) returned: u64,
    /// The hook that runs, and when it is killed.
    pub(super) hook: Option<(HookKind, Moment)>,
    pub(super) killed: bool,
    /// What the disk has of fences.
    pub(super) kept: Option<Epoch>,
    pub(super) keeping: Option<Epoch>,
    /// No hook is begun before.
    pub(super) not_before: Moment,
    /// What the stop that is under way is due by.
    pub(super) stop_by: Moment,
    /// Whether there may be time to stop in good order.
    pub(super) in_good_order: bool,
    pub(super) renewed_at: Option<Moment>,
    /// The epoch of which it says that it acts, until that is taken.
    pub(super) acts: Option<Epoch>,
    /// What it says of a service that is not well, until that is taken.
    pub(super) unwell: Option<Unwell>,
    /// When it was granted something last or, standing by, answered; or its plane was opened.
    pub(super) answered_at: Moment,
    /// Whether what starts it has failed, and has not ended well since.
    pub(super) start_failed: bool,
    /// When what acts is looked at, and when next.
    pub(super) check: Option<CheckRule>,
    pub(super) check_at: Moment,
    /// What the last look said.
    pub(super) is_well: Option<bool>,
    /// Whether a watchdog watches it while it acts.
    pub(super) watched: bool,
}

impl Held {
    /// A process that starts. `fenced`: what its disk has of fences.
    pub(super) fn new(
        own: (Holder, GroupName, PlaneName),
        patience: Duration,
        fenced: Option<Epoch>,
    ) -> Self {
        // Nothing is held before the terms are known.
        let (lease, stop) = (Duration::ZERO, patience);
        let (margin, renew) = (Duration::ZERO, AGAIN);
        let terms = Terms { lease, stop, margin, renew, drift_ppm: 0, keep: false };
        Self {
            hold: HeldLease::new(own, terms, fenced),
            entry: None,
            cleared: false,
            anew: false,
            since: None,
            seated: false,
            known: false,
            returned: 0,
            hook: None,
            killed: false,
            kept: fenced,
            keeping: None,
            not_before: Moment::ZERO,
            stop_by: Moment::ZERO,
            in_good_order: true,
            renewed_at: None,
            acts: None,
            unwell: None,
            answered_at: Moment::ZERO,
            start_failed: false,
            check: None,
            check_at: Moment::ZERO,
            is_well: None,
            watched: false,
        }
    }

    pub(super) fn follow(&mut self, entry: Option<LeaseEntry>, plane: &PlaneName, now: Moment) {
        let since = entry.as_ref().map(|entry| entry.since);
        let another = self.since.replace(since).is_some_and(|before| before != since);
        if another && since.is_some() && self.hold.phase() == (Phase::Stopped {}) {
            // What it holds is stopped by itself; of what others have started it knows nothing.
            (self.cleared, self.seated, self.anew) = (false, false, true);
        }
        if let Some(entry) = &entry {
            let new = |old: &LeaseEntry| (&old.plane, old.epoch) != (&entry.plane, entry.epoch);
            if self.entry.as_ref().is_none_or(new) {
                (self.answered_at, self.start_failed) = (now, false);
            }
            self.hold.set_terms(entry.terms());
            match &entry.fence {
                // Whoever has said so need not say it again: nobody waits for him.
                Some(fence) if fence.plane == *plane && fence.index <= self.returned => {}
                Some(fence) if fence.plane == *plane => self.hold.fence(entry.epoch, fence.index),
                // Whatever was owed, nobody waits for it any more.
                _ => self.hold.told(u64::MAX),
            }
            self.hold.passed(entry.epoch);
            // A fence takes seats away, and this process may have been asleep through it.
            self.seated &= self.entry.as_ref().is_some_and(|old| old.epoch == entry.epoch);
        }
        self.entry = entry;
    }

    pub(super) fn watch_deadline(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        if self.hook.is_some_and(|(_, by)| by <= now) && !std::mem::replace(&mut self.killed, true)
        {
            out.push_back(AgentOutput::Kill { group: group.clone() });
        }
    }

    /// Does what is to be done by hooks.
    pub(super) fn act(
        &mut self,
        group: &GroupName,
        now: Moment,
        (patience, watch): (Duration, Option<&Watch>),
        out: &mut VecDeque<AgentOutput>,
    ) {
        if let (Some(watch), Some(entry)) = (watch, &self.entry) {
            self.watched = watch.fits(entry);
        }
        if let Some(epoch) = self.hold.fenced().filter(|epoch| self.keeping < Some(*epoch)) {
            self.keeping = Some(epoch);
            if self.kept < Some(epoch) {
                out.push_back(AgentOutput::Keep { group: group.clone(), epoch });
            }
        }
        let free = self.hook.is_none() && self.not_before <= now;
        if !self.cleared {
            if free {
                let why = if self.anew { "its lease begins" } else { "the agent starts" };
                self.run(group, (HookKind::Fence, None), why, now + patience, out);
            }
            return;
        }
        match self.hold.phase() {
            Phase::Starting { .. } | Phase::Acting { .. } => {
                if let Some(Order::Stop { by, .. }) = self.hold.order(now) {
                    self.stop_by = by;
                    self.acts = None;
                    self.unwell = self.unwell.take().filter(|_| self.hold.has_given_up());
                    if self.hook.is_some() && !std::mem::replace(&mut self.killed, true) {
                        out.push_back(AgentOutput::Kill { group: group.clone() });
                    }
                }
            }
            // Nothing is started before what watches it can.
            Phase::Stopped {} if free && self.is_covered(watch, now) => {
                if let Some(Order::Start { epoch, by }) = self.hold.order(now) {
                    self.run(group, (HookKind::Activate, Some(epoch)), "it may act", by, out);
                }
            }
            Phase::Stopped {} | Phase::Stopping { .. } => {}
        }
        if let Phase::Stopping { epoch } = self.hold.phase()
            && self.hook.is_none()
            && self.not_before <= now
        {
            self.stop(group, epoch, now, patience, out);
        }
        self.look(group, now, out);
    }

    fn is_covered(&self, watch: Option<&Watch>, now: Moment) -> bool {
        let idle = self.hold.granted_until().is_none();
        watch.is_none_or(|watch| idle || !self.watched || watch.covers(&self.hold, now))
    }

    /// Looks whether what acts is well.
    fn look(&mut self, group: &GroupName, now: Moment, out: &mut VecDeque<AgentOutput>) {
        let (Some(rule), Phase::Acting { epoch }) = (self.check, self.hold.phase()) else { return };
        if self.hook.is_none() && self.check_at <= now {
            self.check_at = now + rule.every;
            self.run(group, (HookKind::Check, Some(epoch)), "it acts", self.check_at, out);
        }
    }

    /// In good order while there is time for that, and else at once.
    fn stop(
        &mut self,
        group: &GroupName,
        epoch: Epoch,
        now: Moment,
        patience: Duration,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let stop = self.entry.as_ref().map_or(patience, |entry| entry.stop);
        let (hook, by) = if self.in_good_order && now + stop < self.stop_by {
            (HookKind::Deactivate, now + self.stop_by.since(now + stop))
        } else {
            // After its deadline it is tried all the same: others wait until it has surely ended.
            let in_time = now < self.stop_by;
            (HookKind::Fence, if in_time { self.stop_by } else { now + stop.max(AGAIN) })
        };
        let reason = match () {
            () if self.hold.owed().is_some() => "the group is fenced",
            () if self.hold.has_given_up() => "its check failed",
            () => "its lease ends",
        };
        self.run(group, (hook, Some(epoch)), reason, by, out);
    }

    fn run(
        &mut self,
        group: &GroupName,
        (hook, epoch): (HookKind, Option<Epoch>),
        reason: &'static str,
        by: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        (self.hook, self.killed) = (Some((hook, by)), false);
        out.push_back(AgentOutput::Run { group: group.clone(), hook, epoch, reason, by });
    }

    pub(super) fn hook_ended(&mut self, hook: HookKind, well: bool, now: Moment) {
        if self.hook.take().is_none_or(|(running, _)| running != hook) {
            return;
        }
        match (hook, well) {
            (HookKind::Activate, true) => {
                self.hold.started();
                let every = self.check.map_or(Duration::ZERO, |rule| rule.every);
                (self.check_at, self.is_well, self.start_failed) = (now + every, None, false);
                if let Phase::Acting { epoch } = self.hold.phase() {
                    self.acts = Some(epoch);
                }
            }
            (HookKind::Activate, false) => {
                self.hold.failed();
                self.start_failed = true;
                // What failed to start is stopped at once.
                self.stop_by = self.hold.ends().unwrap_or(now);
                self.in_good_order = false;
            }
            (HookKind::Fence, true) if !self.cleared => self.cleared = true,
            (HookKind::Deactivate | HookKind::Fence, true) => {
                if let Phase::Stopping { epoch } = self.hold.phase()
                    && self.hold.gave_up(epoch)
                {
                    self.unwell = Some(self.not_well(epoch, true));
                }
                self.hold.stopped();
                self.is_well = None;
                self.in_good_order = true;
                self.not_before = now + AGAIN;
            }
            (HookKind::Check, well) => {
                // One that a stop has killed says nothing.
                if let Phase::Acting { epoch } = self.hold.phase() {
                    self.looked_at(epoch, well);
                }
            }
            // There is no more time for good order.
            (HookKind::Deactivate, false) => self.in_good_order = false,
            (HookKind::Fence, false) => self.not_before = now + AGAIN,
        }
    }

    /// The controllers are told when this changes: of what acts they think that it is well.
    fn looked_at(&mut self, epoch: Epoch, well: bool) {
        let was_well = self.is_well.replace(well).unwrap_or(true);
        match (was_well, well) {
            (true, false) => (self.acts, self.unwell) = (None, Some(self.not_well(epoch, false))),
            (false, true) => (self.acts, self.unwell) = (Some(epoch), None),
            _ => {}
        }
        if !well && self.check.is_some_and(|rule| rule.stops) {
            self.hold.give_up();
        }
    }

    /// It has a seat, perhaps a new one: whoever gave it that knows nothing of what it said before.
    pub(super) fn take_seat(&mut self) {
        self.seated = true;
        let epoch = self.entry.as_ref().map(|entry| entry.epoch);
        match self.hold.phase() {
            Phase::Acting { epoch } if self.is_well == Some(false) => {
                self.unwell = Some(self.not_well(epoch, false));
            }
            Phase::Acting { epoch } => self.acts = Some(epoch),
            Phase::Stopped {} => {
                let gave_up = epoch.filter(|epoch| self.hold.gave_up(*epoch));
                self.unwell = gave_up.map(|epoch| self.not_well(epoch, true));
            }
            Phase::Starting { .. } | Phase::Stopping { .. } => {}
        }
    }

    fn not_well(&self, epoch: Epoch, stopped: bool) -> Unwell {
        Unwell { plane: self.hold.plane().clone(), epoch, stopped }
    }

    /// The epoch that its disk has as fenced, where its plane may act at this one or an older one: the log that says so is another
    /// than before.
    pub(super) fn barred(&self, plane: &PlaneName) -> Option<(Epoch, Epoch)> {
        let entry = self.entry.as_ref().filter(|entry| entry.plane.as_ref() == Some(plane))?;
        let fenced = self.hold.fenced().filter(|fenced| *fenced >= entry.epoch)?;
        self.hold.owed().is_none().then_some((fenced, entry.epoch))
    }

    pub(super) fn renewal(&mut self, plane: &PlaneName, now: Moment) -> Option<Renewal> {
        let entry = self.entry.as_ref()?;
        let every = pace(entry, plane);
        let due = self.renewed_at.is_none_or(|at| now.since(at) >= every);
        if !self.cleared || !self.seated || !due {
            return None;
        }
        let epoch = entry.epoch;
        self.renewed_at = Some(now);
        self.hold.renew(epoch, now)
    }

    pub(super) fn due(&self, plane: &PlaneName, now: Moment) -> Moment {
        let mut due = self.hold.due();
        if let Some((_, by)) = self.hook.filter(|_| !self.killed) {
            due = due.min(by);
        }
        if self.not_before > now {
            due = due.min(self.not_before);
        }
        if let (Some(_), None, Phase::Acting { .. }) = (self.check, self.hook, self.hold.phase()) {
            due = due.min(self.check_at);
        }
        if let (Some(entry), Some(at), true) = (&self.entry, self.renewed_at, self.seated) {
            due = due.min(at + pace(entry, plane));
        }
        due
    }
}

/// Between two renewals. Whoever stands by asks too, seldom: it is refused, and hears whether it still has its seat.
fn pace(entry: &LeaseEntry, plane: &PlaneName) -> Duration {
    if entry.plane.as_ref() == Some(plane) { entry.renew } else { entry.renew * STANDS_BY }
}
