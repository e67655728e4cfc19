//! The agent's work for an application's processes: it starts them after the group's stores, and stops them for a
//! planned move while it keeps the lease (see `lease::processes`).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::{Epoch, GroupName, Moment, whole_ms};
use serde::{Deserialize, Serialize};

use super::Agent;
use super::exchange::{AgentOutput, HookKind, RETRY_INTERVAL};
use super::failed_fence;
use super::held::AgentGroup;
use crate::lease::{Phase, ProcessOrder, ProcessReport, ProcessState, UnitFacts};

/// Delay before a start that failed is repeated.
const START_RETRY: Duration = Duration::from_secs(2);

/// The time limits for an application's processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessLimits {
    pub start: Duration,
    /// For the stop in a planned move. Any other stop has only the rest of the lease.
    pub stop: Duration,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Processes {
    limits: ProcessLimits,
    state: ProcessState,
    /// The planned move for which the last stop was begun.
    stopped_for: Option<u64>,
    /// Whether a store has asked for them to be stopped, while it replaces their files.
    #[serde(default)]
    is_paused: bool,
    /// True from the announcement of a pause until the end of the start that follows it.
    #[serde(default)]
    holds_users: bool,
    /// Present for systemd units. `Start` starts them even in a group without a store, so that a failure is reported.
    #[serde(default)]
    units: Option<UnitFacts>,
    start_began: Moment,
    start_took: Option<Duration>,
    start_at: Moment,
    sent: Option<SentReport>,
    seq: u64,
}

/// The last report to the controllers.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SentReport {
    report: ProcessReport,
    /// `Moment::NEVER` once the controllers have accepted it.
    repeat_at: Moment,
}

impl Agent {
    /// Gives a group processes, with their hooks `Start` and `Stop`.
    pub fn add_processes(&mut self, group: &GroupName, limits: ProcessLimits) {
        let Some(held) = self.groups.get_mut(group) else { return };
        held.processes = Some(Processes {
            limits,
            state: if held.inherits_processes {
                ProcessState::Running
            } else {
                ProcessState::Starting
            },
            stopped_for: None,
            is_paused: false,
            holds_users: false,
            units: None,
            start_began: Moment::ZERO,
            start_took: None,
            start_at: Moment::ZERO,
            sent: None,
            seq: 0,
        });
    }

    /// Notes that a group's processes are systemd units, and what is known about them.
    pub fn note_units(&mut self, group: &GroupName, facts: &UnitFacts) {
        let processes = self.groups.get_mut(group).and_then(|it| it.processes.as_mut());
        if let Some(processes) = processes.filter(|it| it.units.as_ref() != Some(facts)) {
            processes.units = Some(facts.clone());
        }
    }

    /// Returns whether a planned stop has succeeded, and nothing was started since.
    pub fn are_processes_stopped(&self, group: &GroupName) -> bool {
        self.groups.get(group).and_then(AgentGroup::process_state) == Some(ProcessState::Stopped)
    }

    /// Asks that the gateways make the group's users wait, until the pause that follows has ended.
    pub fn announce_pause(&mut self, group: &GroupName) {
        if let Some(processes) = self.groups.get_mut(group).and_then(|it| it.processes.as_mut()) {
            processes.holds_users = true;
        }
    }

    /// Stops a group's processes while it keeps the lease, or lets them run again. Then they start even if they seem to
    /// run, because an earlier process of the agent may have stopped them.
    pub fn pause_processes(&mut self, group: &GroupName, is_paused: bool) {
        let Some(processes) = self.groups.get_mut(group).and_then(|it| it.processes.as_mut())
        else {
            return;
        };
        processes.is_paused = is_paused;
        if !is_paused && processes.state == ProcessState::Running {
            processes.state = ProcessState::Starting;
        }
    }

    /// Returns the state of a group's processes. They count as stopped if it has none, or has no lease.
    pub fn state_of_processes(&self, group: &GroupName) -> ProcessState {
        let held =
            self.groups.get(group).filter(|it| it.hold.phase() != Phase::Stopped {} || !it.cleared);
        held.and_then(AgentGroup::process_state).unwrap_or(ProcessState::Stopped)
    }

    pub(super) fn send_process_reports(&mut self) {
        let now = self.now;
        let due = self.groups.iter_mut().filter_map(|(group, held)| {
            let report = held.failed_fence_report(now).or_else(|| held.process_report(now))?;
            Some((group.clone(), report))
        });
        let reports = BTreeMap::from_iter(due);
        if !reports.is_empty() {
            self.outputs.push_back(AgentOutput::Processes(reports));
        }
    }
}

impl AgentGroup {
    pub(super) fn process_state(&self) -> Option<ProcessState> {
        self.processes.as_ref().map(|it| it.state)
    }

    pub(super) fn stop_limit(&self) -> Duration {
        self.processes.as_ref().map_or(Duration::ZERO, |it| it.limits.stop)
    }

    /// Returns whether a group that has the lease could serve users.
    pub(super) fn has_started(&self) -> bool {
        self.process_state().is_none_or(|it| it == ProcessState::Running)
    }

    /// Returns `None` if the controllers take no reports about processes.
    fn process_order(&self, epoch: Epoch) -> Option<ProcessOrder> {
        self.entry.as_ref().filter(|it| it.epoch == epoch && it.plane.is_some())?.processes
    }

    pub(super) fn has_order_to_stop(&self) -> bool {
        self.processes.is_some()
            && self.entry.as_ref().and_then(|it| it.processes).is_some_and(|it| it.stop)
    }

    /// Starts or stops the processes of a group that has the lease.
    pub(super) fn tend_processes(
        &mut self,
        group: &GroupName,
        now: Moment,
        out: &mut VecDeque<AgentOutput>,
    ) {
        let Phase::Acting { epoch } = self.hold.phase() else { return };
        let stop_for = self.process_order(epoch).filter(|it| it.stop).and_then(|it| it.awaited_by);
        let running = self.hook.map(|(hook, _)| hook);
        let Some(processes) = &mut self.processes else { return };
        let may_run = matches!(
            processes.state,
            ProcessState::Starting | ProcessState::StartFailed | ProcessState::Running
        );
        let must_stop = (stop_for.is_some() && processes.stopped_for != stop_for)
            || (processes.is_paused && may_run);
        let must_start =
            stop_for.is_none() && !processes.is_paused && processes.state != ProcessState::Running;
        match running {
            Some(HookKind::Check | HookKind::Start) if must_stop => self.kill_hook(group, out),
            // Users wait, and the stop no longer serves a move.
            Some(HookKind::Stop) if must_start => self.kill_hook(group, out),
            None if must_stop => {
                (processes.state, processes.stopped_for) = (ProcessState::Stopping, stop_for);
                let by = now + processes.limits.stop;
                let reason = if stop_for.is_some() {
                    "a planned move stops it"
                } else {
                    "its files are replaced"
                };
                self.acts = None;
                self.run(group, (HookKind::Stop, Some(epoch)), reason, by, out);
            }
            None if must_start && processes.start_at <= now => {
                if processes.state != ProcessState::StartFailed {
                    processes.state = ProcessState::Starting;
                }
                processes.start_began = now;
                let by = now + processes.limits.start;
                self.run(group, (HookKind::Start, Some(epoch)), "it may act", by, out);
            }
            Some(_) | None => {}
        }
    }

    /// Notes that `activate` has begun. Without a store or units, that hook starts the processes too.
    pub(super) fn on_activation(&mut self, now: Moment) {
        if let Some(processes) = &mut self.processes {
            (processes.state, processes.start_began, processes.start_at) =
                (ProcessState::Starting, now, now);
        }
    }

    pub(super) fn on_process_hook_end(&mut self, hook: HookKind, succeeded: bool, now: Moment) {
        let has_store = self.server.is_some();
        let Some(processes) = &mut self.processes else { return };
        processes.state = match (hook, succeeded) {
            (HookKind::Activate, _) if has_store || processes.units.is_some() => return,
            (HookKind::Start | HookKind::Activate, true) => {
                processes.start_took = Some(now.since(processes.start_began));
                ProcessState::Running
            }
            (HookKind::Start, false) => {
                processes.start_at = now + START_RETRY;
                ProcessState::StartFailed
            }
            (HookKind::Stop, true) => ProcessState::Stopped,
            (HookKind::Stop, false) => ProcessState::StopFailed,
            _ => return,
        };
        processes.holds_users &= hook == HookKind::Stop || processes.is_paused;
    }

    fn process_report(&mut self, now: Moment) -> Option<ProcessReport> {
        let Phase::Acting { epoch } = self.hold.phase() else { return None };
        let order = self.process_order(epoch).filter(|_| self.seated)?;
        let processes = self.processes.as_mut()?;
        let report = ProcessReport {
            seq: processes.seq,
            plane: self.hold.plane().clone(),
            epoch,
            state: processes.state,
            // The result of an earlier stop says nothing about this one.
            answers: order
                .awaited_by
                .filter(|_| !order.stop || processes.stopped_for == order.awaited_by),
            holds_users: processes.holds_users,
            start_within_ms: whole_ms(processes.limits.start),
            stop_within_ms: whole_ms(processes.limits.stop),
            start_took_ms: processes.start_took.map(whole_ms),
            error: None,
            units: processes.units.clone().unwrap_or_default(),
        };
        match &processes.sent {
            Some(sent) if sent.report == report && now < sent.repeat_at => return None,
            Some(sent) if sent.report == report => {}
            Some(_) | None => processes.seq += 1,
        }
        let report = ProcessReport { seq: processes.seq, ..report };
        processes.sent =
            Some(SentReport { report: report.clone(), repeat_at: now + RETRY_INTERVAL });
        Some(report)
    }

    pub(super) fn on_process_report_accepted(&mut self, seq: u64) {
        if seq == failed_fence::SEQ {
            return self.on_failed_fence_told();
        }
        let sent = self.processes.as_mut().and_then(|processes| processes.sent.as_mut());
        if let Some(sent) = sent.filter(|sent| sent.report.seq == seq) {
            sent.repeat_at = Moment::NEVER;
        }
    }

    /// The controllers lose a report when they drop a registration.
    pub(super) fn repeat_process_report(&mut self) {
        self.processes.iter_mut().for_each(|it| it.sent = None);
    }

    pub(super) fn processes_due(&self, now: Moment) -> Moment {
        let times = self
            .processes
            .iter()
            .flat_map(|it| it.sent.iter().map(|sent| sent.repeat_at).chain([it.start_at]));
        times.filter(|at| *at > now).min().unwrap_or(Moment::NEVER)
    }
}
