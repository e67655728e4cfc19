//! Stops an application's processes before a planned move fences their plane, and those of the groups that follow
//! it. Since ruleset 14.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{DATABASE_TEXT, GroupName, Reason, reasons};

use super::user_hold::release_if_started;
use crate::lease::{Holder, ProcessOrder, ProcessReport, ProcessState, UnitFacts};
use crate::ledger::database::pause::note_pause;
use crate::ledger::lease::application::note_health;
use crate::ledger::lease::fence::change_lease;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{RefusalReason, Ruleset};
use crate::switchover::{State, Switchover};

impl Ledger {
    /// Returns the reports of the agents that have processes under the group's present lease.
    pub(crate) fn processes(
        &self,
        group: &GroupName,
    ) -> impl Iterator<Item = &ProcessReport> + use<'_> {
        self.tenure(group).into_iter().flat_map(|lease| lease.processes())
    }

    /// Returns why the last check of a group's units has failed.
    pub(crate) fn failed_check(&self, group: &GroupName) -> Option<&str> {
        self.processes(group).find_map(|it| it.units.broken.as_deref())
    }

    /// Returns the cause of a failover if that is the application. Observers know only that its store's agent is not ready.
    pub(crate) fn broken_application(&self, group: &GroupName) -> Option<Reason> {
        self.database(group)?;
        match self.processes(group).find(|it| it.state == ProcessState::StartFailed) {
            Some(report) => Some(reasons::application_broken(group, &report.plane, &report.error)),
            None => {
                let plane = self.tenure(group)?.with_broken_processes()?;
                let why = self
                    .failed_check(group)
                    .unwrap_or("its agent's check fails, and that agent's log says how");
                Some(reasons::application_broken(group, plane, &Some(why)))
            }
        }
    }

    /// Returns the processes that a planned move of `moving` stops, each with its group.
    pub(crate) fn processes_stopped_by<'a>(
        &'a self,
        moving: &'a GroupName,
    ) -> impl Iterator<Item = (&'a GroupName, &'a ProcessReport)> {
        let groups = [moving].into_iter().chain(self.followers_of(moving));
        groups.flat_map(|group| self.processes(group).map(move |report| (group, report)))
    }

    /// Returns the group's part of the lease table.
    pub(crate) fn process_order(&self, group: &GroupName) -> Option<ProcessOrder> {
        let last = |group| self.last_switchover(group).filter(|it| it.has_stopped_processes());
        // A group's own move fences it next. A follower stays stopped until its leader has arrived or returned.
        let own = last(group).map(|it| (it, it.state == State::Prechecking));
        let of_leader = || self.leader_of(group).and_then(last).map(|it| (it, !it.state.ended()));
        let order =
            own.or_else(of_leader).map_or_else(ProcessOrder::default, |(switchover, stop)| {
                ProcessOrder { awaited_by: switchover.handover.held_users.map(|it| it.index), stop }
            });
        (self.has(Ruleset::V14)).then_some(order)
    }

    /// Returns the report of an agent on a switchover's target whose processes have not started.
    pub(crate) fn starting_processes(&self, switchover: &Switchover) -> Option<&ProcessReport> {
        self.processes(&switchover.group).find(|it| {
            it.plane == switchover.to
                && matches!(it.state, ProcessState::Starting | ProcessState::StartFailed)
        })
    }

    /// Returns whether an agent on a switchover's target has said that the start has failed.
    pub(crate) fn has_failed_start(&self, switchover: &Switchover) -> bool {
        self.starting_processes(switchover).is_some_and(|it| it.state == ProcessState::StartFailed)
    }

    /// Returns the further time that the processes on a switchover's target have for their start. It stays the same
    /// when they have started, because the report that the group serves comes apart from that one.
    pub(crate) fn time_for_processes(&self, switchover: &Switchover) -> Duration {
        let report = self.processes(&switchover.group).find(|it| it.plane == switchover.to);
        Duration::from_millis(report.map_or(0, |it| it.start_within_ms))
    }
}

/// Records an agent's reports. Returns those that were refused.
pub(crate) fn note_processes(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    reports: BTreeMap<GroupName, ProcessReport>,
) -> BTreeMap<GroupName, RefusalReason> {
    let mut refused = BTreeMap::new();
    // A controller of an older version does not read them.
    let is_known = ledger.has(Ruleset::V14);
    for (group, mut report) in reports.into_iter().filter(|_| is_known) {
        report.error.iter_mut().for_each(|it| it.truncate(it.floor_char_boundary(DATABASE_TEXT)));
        let has_units = ledger.has(Ruleset::V15);
        report.holds_users &= has_units;
        report.units = if has_units { report.units } else { UnitFacts::default() };
        report.units.bound();
        match change_lease(&mut ledger.leases, entry, &group, |lease| match report.state {
            ProcessState::FenceFailed if has_units => lease.note_failed_fence(holder, &report),
            _ => lease.note_processes(holder, report),
        }) {
            Ok(()) => {
                note_health(ledger, &group);
                release_if_started(ledger, entry, &group);
                note_pause(ledger, entry, &group);
            }
            Err(why) => drop(refused.insert(group, why)),
        }
    }
    refused
}
