//! An agent's state for one group: its lease, its hooks and the fenced epoch on disk.
//!
//! The *lease table* is the controllers' list of the leases of all exclusive groups.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, GroupName, Moment, PlaneName};
use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::super::limits::STANDBY_RENEW_FACTOR;
use super::super::renewal::{Holder, Renewal};
use super::super::terms::Terms;
use super::database::Server;
use super::exchange::{AgentOutput, CheckRule, HookKind, RETRY_INTERVAL};
use super::failed_fence::FenceAttempts;
use super::processes::Processes;
use super::watch::WatchdogState;
use super::writes::Writes;
use crate::lease::AGENT_STARTS;
use crate::lease::held_lease::{HeldLease, HolderAction, Phase};
use crate::lease::renewal::Unwell;

/// Least time between a slow check and the next.
const GAP_BETWEEN_CHECKS: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct AgentGroup {
    pub(super) hold: HeldLease,
    pub(super) entry: Option<LeaseEntry>,
    /// Whether the initial `fence` hook has succeeded. That hook stops a service that an earlier
    /// process left running, or that was started while the group had no lease.
    pub(super) cleared: bool,
    /// Whether the initial `fence` hook was requested again because the group got a new lease, and
    /// not because the agent started.
    pub(super) anew: bool,
    /// Whether the initial `fence` hook was requested again because the database accepts writes
    /// without a lease.
    pub(super) unleased: bool,
    /// `LeaseEntry::since` in the last lease table. `None` before the first table, and `Some(None)`
    /// if the group had no lease.
    pub(super) since: Option<Option<u64>>,
    /// Whether the agent believes that it is registered.
    pub(super) seated: bool,
    /// Whether the controllers might have a registration of this agent. It is set as soon as
    /// `Register` is sent, because the reply can be lost.
    pub(super) known: bool,
    /// The log index of the latest fence for which the controllers have acknowledged this agent's
    /// stop confirmation (`Return`).
    pub(super) returned: u64,
    /// The running hook and its deadline.
    pub(super) hook: Option<(HookKind, Moment)>,
    pub(super) killed: bool,
    /// The fenced epoch that is stored on disk.
    pub(super) kept: Option<Epoch>,
    pub(super) keeping: Option<Epoch>,
    /// The earliest time at which the next start or stop hook may run.
    pub(super) not_before: Moment,
    /// The deadline of the stop in progress.
    pub(super) stop_by: Moment,
    /// Whether a graceful stop may still be attempted.
    pub(super) in_good_order: bool,
    pub(super) renewed_at: Option<Moment>,
    /// The epoch to report as running, until that report is accepted.
    pub(super) acts: Option<Epoch>,
    /// The report of an unhealthy service to send, until it is accepted.
    pub(super) unwell: Option<Unwell>,
    /// The time of the last grant, of the last reply while on standby, or of the last change of
    /// active plane or epoch.
    pub(super) answered_at: Moment,
    /// Whether the `activate` hook has failed and not succeeded since.
    pub(super) start_failed: bool,
    /// The time at which the last `activate` hook began.
    #[serde(default)]
    pub(super) starting_since: Moment,
    /// The settings of the `check` hook, which is next due at `check_at`.
    pub(super) check: Option<CheckRule>,
    pub(super) check_at: Moment,
    /// The number of `check` hooks in a row that have failed.
    pub(super) check_failures: u32,
    /// The result of the last `check` hook.
    pub(super) is_well: Option<bool>,
    /// Whether a watchdog covers the service while it runs.
    pub(super) watched: bool,
    /// The database server on this host, if the group has one.
    pub(super) server: Option<Server>,
    #[serde(default)]
    pub(super) processes: Option<Processes>,
    /// Whether an earlier process of the agent has left the processes running under a lease.
    #[serde(default)]
    pub(super) inherits_processes: bool,
    /// Whether the processes ran before their first agent, and are left alone.
    #[serde(default)]
    pub(super) is_spared: bool,
    /// Whether such processes get `Stop` before the initial `fence` hook.
    #[serde(default)]
    pub(super) owes_clean_stop: bool,
    #[serde(default)]
    pub(super) fence_attempts: Option<FenceAttempts>,
}

impl AgentGroup {
    /// Creates the state for a new process. `fenced` is the fenced epoch stored on disk.
    pub(super) fn new(
        own: (Holder, GroupName, PlaneName),
        time_limit: Duration,
        fenced: Option<Epoch>,
    ) -> Self {
        // A lease length of zero ensures that nothing is held before the real terms are known.
        let lease = Duration::ZERO;
        let stop = time_limit;
        let margin = Duration::ZERO;
        let renew = RETRY_INTERVAL;
        let terms = Terms { lease, stop, margin, renew, drift_ppm: 0, keep: false };
        Self {
            hold: HeldLease::new(own, terms, fenced),
            entry: None,
            cleared: false,
            anew: false,
            unleased: false,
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
            starting_since: Moment::ZERO,
            check: None,
            check_at: Moment::ZERO,
            check_failures: 0,
            is_well: None,
            watched: false,
            server: None,
            processes: None,
            inherits_processes: false,
            is_spared: false,
            owes_clean_stop: false,
            fence_attempts: None,
        }
    }

    pub(super) fn follow(&mut self, entry: Option<LeaseEntry>, plane: &PlaneName, now: Moment) {
        let since = entry.as_ref().map(|entry| entry.since);
        let another = self.since.replace(since).is_some_and(|before| before != since);
        if another && since.is_some() && self.hold.phase() == (Phase::Stopped {}) {
            // A new lease has begun. The agent is not running the service, but something else may
            // have started it, so run the `fence` hook again.
            (self.cleared, self.seated, self.anew) = (false, false, true);
        }
        if let Some(entry) = &entry {
            let new = |old: &LeaseEntry| (&old.plane, old.epoch) != (&entry.plane, entry.epoch);
            if self.entry.as_ref().is_none_or(new) {
                (self.answered_at, self.start_failed) = (now, false);
            }
            self.hold.set_terms(entry.terms());
            match &entry.fence {
                // The agent has already confirmed its stop for this fence, so there is nothing to
                // do.
                Some(fence) if fence.plane == *plane && fence.index <= self.returned => {}
                Some(fence) if fence.plane == *plane => self.hold.fence(entry.epoch, fence.index),
                // This plane is not being fenced, so any pending `Return` is obsolete.
                _ => self.hold.told(u64::MAX),
            }
            self.hold.passed(entry.epoch);
            if let (Some(server), Some(database)) = (&mut self.server, &entry.database) {
                // The current epoch stays open even during the other plane's fence, because the
                // controllers hear of a standby's agent only by its renewals of that epoch.
                self.hold.outdate(entry.epoch.previous());
                if database.adopted && !mutants::active(Mutant::M121PromisesForgotten) {
                    self.hold.keep_promises_until(server.started + database.promise);
                }
                if self.entry.as_ref() != Some(entry) {
                    server.on_new_entry(database);
                }
            }
            if self.entry.as_ref().is_none_or(|old| old.epoch != entry.epoch) {
                self.on_new_epoch(plane);
            }
        }
        self.entry = entry;
    }

    /// Every change of epoch follows a fence, which drops the registrations of its plane. So the agent registers again,
    /// unless it has seen that the other plane was fenced. Writes then wait only for the first grant, and if it has missed
    /// a fence of its own, the refusal tells it.
    fn on_new_epoch(&mut self, plane: &PlaneName) {
        let fence = self.entry.as_ref().and_then(|old| old.fence.as_ref());
        self.seated &= self.server.is_some() && fence.is_some_and(|it| it.plane != *plane);
        if self.seated {
            self.renewed_at = None;
        }
    }

    pub(super) fn watch_deadline(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        if self.hook.is_some_and(|(_, by)| by <= now) {
            self.kill_hook(group, out);
        }
    }

    /// Kills the running hook, once.
    pub(super) fn kill_hook(&mut self, group: &GroupName, out: &mut VecDeque<AgentOutput>) {
        if self.hook.is_some() && !std::mem::replace(&mut self.killed, true) {
            out.push_back(AgentOutput::Kill { group: group.clone() });
        }
    }

    /// Starts or kills hooks as the lease requires, and requests a write of any newly fenced epoch.
    pub(super) fn act(
        &mut self,
        group: &GroupName,
        now: Moment,
        (time_limit, watch): (Duration, Option<&WatchdogState>),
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
            if free && std::mem::take(&mut self.owes_clean_stop) {
                // During a fence, the controllers wait no longer than for a lease.
                let by = now
                    + if self.hold.owed().is_some() {
                        self.hold.stop_time()
                    } else {
                        self.stop_limit()
                    };
                self.run(group, (HookKind::Stop, None), "it runs without a lease", by, out);
            } else if free {
                let why = match () {
                    () if self.unleased => "it runs without a lease",
                    () if self.anew => "its lease begins",
                    () => AGENT_STARTS,
                };
                self.on_fence_begun(now, now + time_limit);
                self.run(group, (HookKind::Fence, None), why, now + time_limit, out);
            }
            return;
        }
        match self.hold.phase() {
            Phase::Starting { .. } | Phase::Acting { .. } => {
                if let Some(HolderAction::Stop { by, .. }) = self.hold.order(now) {
                    self.stop_by = by;
                    self.acts = None;
                    self.unwell = self.unwell.take().filter(|_| self.hold.has_given_up());
                    self.kill_hook(group, out);
                }
            }
            // Do not start the service until the watchdog can cover it.
            Phase::Stopped {}
                if free && self.is_covered(watch, now) && self.database_may_start() =>
            {
                if let Some(HolderAction::Start { epoch, by }) = self.hold.order(now) {
                    self.server.iter_mut().for_each(|it| it.writes.on_start(&it.state));
                    self.begin_first_bound(epoch, now);
                    self.starting_since = now;
                    self.is_spared &= self.awaits_adoption();
                    self.on_activation(now);
                    self.run(group, (HookKind::Activate, Some(epoch)), "it may act", by, out);
                    // Recovery may take long, so the hook is killed only when the lease ends.
                    self.hook = Some((HookKind::Activate, Moment::NEVER));
                }
            }
            // After a database has ended by itself, another hook may still be running.
            Phase::Stopping { .. } => {
                if !matches!(self.hook, Some((HookKind::Deactivate | HookKind::Fence, _))) {
                    self.kill_hook(group, out);
                }
            }
            Phase::Stopped {} => {}
        }
        if let Phase::Stopping { epoch } = self.hold.phase()
            && self.hook.is_none()
            && self.not_before <= now
        {
            self.stop(group, epoch, now, time_limit, out);
        }
        self.run_check_if_due(group, now, out);
    }

    fn is_covered(&self, watch: Option<&WatchdogState>, now: Moment) -> bool {
        let idle = self.hold.granted_until().is_none();
        watch.is_none_or(|watch| idle || !self.watched || watch.covers(&self.hold, now))
    }

    fn run_check_if_due(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let (Some(rule), Phase::Acting { epoch }) = (self.check, self.hold.phase()) else { return };
        if self.hook.is_none() && self.check_at <= now {
            self.check_at = now + rule.every;
            if !self.has_started() || self.is_left_alone() {
                (self.check_failures, self.is_well) = (0, self.is_well.filter(|it| *it));
                return;
            }
            self.run(group, (HookKind::Check, Some(epoch)), "it acts", now + rule.limit, out);
        }
    }

    /// Runs the `deactivate` hook if there is time for a graceful stop, and otherwise the `fence`
    /// hook.
    fn stop(
        &mut self,
        group: &GroupName,
        epoch: Epoch,
        now: Moment,
        time_limit: Duration,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let stop = self.entry.as_ref().map_or(time_limit, |entry| entry.stop);
        let (hook, by) = if self.in_good_order && now + stop < self.stop_by {
            (HookKind::Deactivate, now + self.stop_by.since(now + stop))
        } else {
            // Run the hook even if the deadline has passed, because the controllers may be waiting
            // for the agent to confirm the stop.
            let in_time = now < self.stop_by;
            (HookKind::Fence, if in_time { self.stop_by } else { now + stop.max(RETRY_INTERVAL) })
        };
        let reason = match () {
            () if self.hold.owed().is_some() => "the group is fenced",
            () if self.hold.has_given_up() => "its check failed",
            () => "its lease ends",
        };
        if hook == HookKind::Fence {
            self.on_fence_begun(now, by);
        }
        self.run(group, (hook, Some(epoch)), reason, by, out);
    }

    pub(super) fn run(
        &mut self,
        group: &GroupName,
        (hook, epoch): (HookKind, Option<Epoch>),
        reason: &'static str,
        by: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        (self.hook, self.killed) = (Some((hook, by)), false);
        let commits_wait = hook == HookKind::Activate
            && self.server.as_ref().is_some_and(Server::begins_synchronous);
        let group = group.clone();
        out.push_back(AgentOutput::Run { group, hook, epoch, reason, by, commits_wait });
    }

    pub(super) fn hook_ended(&mut self, hook: HookKind, well: bool, now: Moment) {
        if hook != HookKind::Asynchronous
            && self.hook.take().is_none_or(|(running, _)| running != hook)
        {
            return;
        }
        if let Some(server) = &mut self.server {
            server.on_hook_end(hook, well, now);
        }
        self.on_process_hook_end(hook, well, now);
        self.on_stop_ended(hook, well, now);
        match (hook, well) {
            (HookKind::Activate, true) => {
                self.server.iter_mut().for_each(|it| it.writes = Writes::Unbounded);
                self.is_spared = false;
                self.hold.started();
                self.on_started(now);
            }
            (HookKind::Start, true) => self.on_started(now),
            (HookKind::Activate, false) => {
                self.on_failed_start(now);
                self.hold.failed();
                self.start_failed = true;
                // After a failed start, skip the graceful stop.
                self.stop_by = self.hold.ends().unwrap_or(now);
                self.in_good_order = false;
            }
            (HookKind::Fence, true) if !self.cleared => {
                self.cleared = true;
                self.unleased = false;
            }
            (HookKind::Deactivate | HookKind::Fence, true) => {
                if let Phase::Stopping { epoch } = self.hold.phase()
                    && self.hold.gave_up(epoch)
                {
                    self.unwell = Some(self.unhealthy_report(epoch, true));
                }
                self.hold.stopped();
                self.is_well = None;
                self.in_good_order = true;
                self.not_before = now + RETRY_INTERVAL;
            }
            (HookKind::Check, well) => {
                // Ignore the result if the check was killed because the service is being stopped.
                if let Phase::Acting { epoch } = self.hold.phase()
                    && !self.has_order_to_stop()
                {
                    self.on_check_result(epoch, well, now);
                }
            }
            // The graceful stop failed, so use `fence` next.
            (HookKind::Deactivate, false) => self.in_good_order = false,
            (HookKind::Fence, false) => self.not_before = now + RETRY_INTERVAL,
            (
                HookKind::Follow
                | HookKind::Synchronous
                | HookKind::Asynchronous
                | HookKind::State
                | HookKind::Mark
                | HookKind::Start
                | HookKind::Stop,
                _,
            ) => {}
        }
    }

    fn on_started(&mut self, now: Moment) {
        let every = self.check.map_or(Duration::ZERO, |rule| rule.every);
        (self.check_at, self.is_well, self.start_failed) = (now + every, None, false);
        self.check_failures = 0;
        if let Phase::Acting { epoch } = self.hold.phase()
            && self.has_started()
        {
            (self.acts, self.unwell) = (Some(epoch), None);
        }
    }

    /// Records the result of a `check` hook. Only changes are reported, because the controllers
    /// assume that a running service is healthy.
    fn on_check_result(&mut self, epoch: Epoch, well: bool, now: Moment) {
        let mut failures = 1;
        if let Some(CheckRule { every, limit, .. }) = self.check.filter(|it| it.limit > it.every) {
            // A host that was paused has not seen its application fail meanwhile.
            let took = (every + now.since(self.check_at)).min(limit);
            failures = u32::try_from(took.as_millis() / every.as_millis().max(1)).unwrap_or(1);
            // Synchronous commits are turned on in a gap between checks.
            self.check_at = self.check_at.max(now + GAP_BETWEEN_CHECKS);
        }
        self.check_failures = if well { 0 } else { self.check_failures.saturating_add(failures) };
        if !well && self.check.is_some_and(|rule| self.check_failures < rule.fall) {
            return;
        }
        let was_well = self.is_well.replace(well).unwrap_or(true);
        match (was_well, well) {
            (true, false) => {
                (self.acts, self.unwell) = (None, Some(self.unhealthy_report(epoch, false)))
            }
            (false, true) => (self.acts, self.unwell) = (Some(epoch), None),
            _ => {}
        }
        if !well && self.check.is_some_and(|rule| rule.stops) {
            self.hold.give_up();
        }
    }

    /// Records a successful registration, and reports the service's state again. The controllers
    /// lose the earlier reports when they drop a registration.
    pub(super) fn on_registered(&mut self) {
        self.seated = true;
        self.repeat_process_report();
        if self.server.is_some() {
            // Writes wait for the first grant.
            self.renewed_at = None;
        }
        let epoch = self.entry.as_ref().map(|entry| entry.epoch);
        match self.hold.phase() {
            Phase::Acting { epoch } if self.is_well == Some(false) => {
                self.unwell = Some(self.unhealthy_report(epoch, false));
            }
            Phase::Acting { epoch } => self.acts = self.has_started().then_some(epoch),
            Phase::Stopped {} => {
                let gave_up = epoch.filter(|epoch| self.hold.gave_up(*epoch));
                self.unwell = gave_up.map(|epoch| self.unhealthy_report(epoch, true));
            }
            Phase::Starting { .. } | Phase::Stopping { .. } => {}
        }
    }

    fn unhealthy_report(&self, epoch: Epoch, stopped: bool) -> Unwell {
        Unwell { plane: self.hold.plane().clone(), epoch, stopped }
    }

    /// Returns the fenced epoch on disk and the controllers' epoch, if this plane is active at an
    /// epoch that the agent has already seen fenced. This means that the controllers' log lacks
    /// that fence, for example after a restore.
    pub(super) fn barred(&self, plane: &PlaneName) -> Option<(Epoch, Epoch)> {
        let entry = self.entry.as_ref().filter(|entry| entry.plane.as_ref() == Some(plane))?;
        let fenced = self.hold.fenced().filter(|fenced| *fenced >= entry.epoch)?;
        self.hold.owed().is_none().then_some((fenced, entry.epoch))
    }

    pub(super) fn renewal(&mut self, plane: &PlaneName, now: Moment) -> Option<Renewal> {
        let entry = self.entry.as_ref()?;
        let every = renew_interval(entry, plane);
        let due = self.renewed_at.is_none_or(|at| now.since(at) >= every);
        if !self.cleared || !self.seated || !due {
            return None;
        }
        let epoch = entry.epoch;
        self.renewed_at = Some(now);
        self.hold.renew(epoch, now)
    }

    pub(super) fn due(&self, plane: &PlaneName, now: Moment) -> Moment {
        let mut due = self.hold.due().min(self.database_due(now)).min(self.processes_due(now));
        due = due.min(self.failed_fence_due());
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
            due = due.min(at + renew_interval(entry, plane));
        }
        due
    }
}

/// Returns the interval between renewals. An agent on the standby plane also sends renewals, but
/// less often. They are always refused, and the reason tells the agent whether it is still
/// registered.
fn renew_interval(entry: &LeaseEntry, plane: &PlaneName) -> Duration {
    if entry.plane.as_ref() == Some(plane) {
        entry.renew
    } else {
        entry.renew * STANDBY_RENEW_FACTOR
    }
}
