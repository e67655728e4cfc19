//! Extracts the operators' actions from the recording, as requests to repeat in the simulated
//! cluster.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::{Action, SwitchKind, SwitchRequest};
use biplane_kernel::ledger::{AskState, CALENDAR, Cluster, Ledger};
use biplane_kernel::switchover::{Kind, Step, Switchover};
use biplane_model::{AskId, GroupName, LedgerTime, PlaneName};

use super::history::ObservationTime;

/// A recorded approval request.
#[derive(Clone, Copy, Debug)]
struct Request {
    id: AskId,
    at: u64,
    answer: Option<ApprovalResponse>,
}

/// An operator's response to an approval request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ApprovalResponse {
    /// The delay after the request, in milliseconds.
    pub(super) after: u64,
    pub(super) approve: bool,
}

/// The recorded manual switchovers, freezes, drains and approvals.
#[derive(Clone, Debug, Default)]
pub(super) struct Operators {
    /// The actions, each with its time.
    pub(super) actions: Vec<(u64, Action)>,
    requests: BTreeMap<GroupName, Vec<Request>>,
    /// The frozen groups, each with the end of its freeze window, or `None` if an operator froze
    /// it.
    frozen: BTreeMap<GroupName, Option<LedgerTime>>,
    drained: BTreeSet<PlaneName>,
    failed_over: BTreeSet<GroupName>,
}

impl Operators {
    /// Records the next state of the ledger, and the switchovers that changed a route in it.
    pub(super) fn see(&mut self, seen: ObservationTime, ledger: &Ledger, routed: &[&Switchover]) {
        let Some(config) = ledger.config() else { return };
        for switchover in routed {
            let group = &switchover.group;
            if switchover.kind.by_ballots() && switchover.drill.is_none() {
                self.failed_over.insert(group.clone());
                continue;
            }
            // A simulated follower moves by itself.
            if switchover.is_of_follower() {
                continue;
            }
            // If the failover is in the journal, the simulated policy decides on the failback
            // itself. If the failover happened before the journal began, the simulation does not
            // know of it, so the failback is repeated as a manual switchover.
            if switchover.is_failback() && self.failed_over.contains(group) {
                continue;
            }
            let decided = switchover.steps.iter().find(|step| step.step == Step::Decided);
            let ago = decided.map_or(0, |step| ledger.time().0.saturating_sub(step.at.0));
            let at = seen.when(ledger.wall()).saturating_sub(ago);
            let forced = switchover.kind == Kind::Forced;
            let overriding = (!switchover.skipped.is_empty()).then_some(config.as_ref());
            self.actions.push((at, switch(&switchover.group, &switchover.to, forced, overriding)));
        }
        self.see_freezes(seen.at, ledger);
        self.see_requests(seen.at, ledger);
        for plane in config.planes.iter().map(|plane| &plane.name) {
            let why = ledger.drained().get(plane);
            let on = why.is_some();
            if if on { self.drained.insert(plane.clone()) } else { self.drained.remove(plane) } {
                let reason = why.map_or_else(|| REASON.to_owned(), ToString::to_string);
                let drain = Action::Drain { plane: plane.clone(), on, reason, for_ms: None };
                self.actions.push((seen.at, drain));
            }
        }
    }

    /// Records the freezes and thaws by operators. Scheduled freeze windows are part of the policy,
    /// so they are not recorded, but a thaw before the end of a window is.
    fn see_freezes(&mut self, at: u64, ledger: &Ledger) {
        let mut changed: BTreeMap<(bool, String), Vec<GroupName>> = BTreeMap::new();
        for (group, state) in ledger.groups() {
            let window = state.frozen_by.as_ref().filter(|placed| placed.by == CALENDAR);
            let change = match (&state.frozen, self.frozen.get(group).copied()) {
                (None, None) | (Some(_), Some(None)) => None,
                (None, Some(until)) => {
                    self.frozen.remove(group);
                    let early = until.is_none_or(|until| ledger.time() < until);
                    early.then(|| (false, REASON.to_owned()))
                }
                (Some(why), _) => {
                    self.frozen.insert(group.clone(), window.and_then(|placed| placed.until));
                    window.is_none().then(|| (true, why.to_string()))
                }
            };
            if let Some(change) = change {
                changed.entry(change).or_default().push(group.clone());
            }
        }
        for ((on, reason), groups) in changed {
            let freeze = Action::Freeze { groups, on, reason, for_ms: None, abort: false };
            self.actions.push((at, freeze));
        }
    }

    fn see_requests(&mut self, at: u64, ledger: &Ledger) {
        let failovers = ledger.asks().values();
        for ask in failovers
            .filter(|ask| ask.certifies.is_none() && ask.proposes.is_none() && ask.shifts.is_none())
        {
            let known = self.requests.entry(ask.group.clone()).or_default();
            let approve = match ask.state {
                AskState::Open {} => {
                    if known.last().is_none_or(|last| last.id != ask.id) {
                        known.push(Request { id: ask.id, at, answer: None });
                    }
                    continue;
                }
                AskState::Approved { .. } | AskState::Switched { .. } => true,
                AskState::Denied { .. } => false,
                AskState::Certified { .. } | AskState::Shifted { .. } | AskState::Over { .. } => {
                    continue;
                }
            };
            if let Some(request) = known.last_mut().filter(|last| last.id == ask.id) {
                request.answer.get_or_insert(ApprovalResponse { after: at - request.at, approve });
            }
        }
    }

    /// Adds a request and its response.
    #[cfg(test)]
    pub(super) fn answered(&mut self, group: &GroupName, at: u64, answer: ApprovalResponse) {
        let request = Request { id: AskId { index: at, nth: 0 }, at, answer: Some(answer) };
        self.requests.entry(group.clone()).or_default().push(request);
    }

    /// Finds the group's recorded approval request that is nearest in time to `at`, and returns the
    /// response to it, or `None` if it was not answered.
    pub(super) fn answer(&self, group: &GroupName, at: u64) -> Option<ApprovalResponse> {
        let requests = self.requests.get(group)?;
        let next = requests.partition_point(|request| request.at < at);
        let around = requests.iter().skip(next.saturating_sub(1)).take(2);
        around.min_by_key(|request| request.at.abs_diff(at))?.answer
    }
}

/// The placeholder for the `reason` of a repeated action, where the operator's own text is not
/// used.
pub(super) const REASON: &str = "as recorded";

/// Builds a manual switchover request. If `overriding` is given, the request overrides every safety
/// rule in that configuration. Such rules constrain where groups may be and how they move.
pub(super) fn switch(
    group: &GroupName,
    to: &PlaneName,
    forced: bool,
    overriding: Option<&Cluster>,
) -> Action {
    let rules = overriding.into_iter().flat_map(|config| config.rules.keys().cloned());
    Action::Switch(SwitchRequest {
        proposer: false,
        group: group.clone(),
        to: Some(to.clone()),
        kind: if forced { SwitchKind::Forced } else { SwitchKind::Planned },
        epoch: None,
        dry_run: false,
        reason: REASON.to_owned(),
        idempotency_key: None,
        accept_loss: None,
        host_is_off: false,
        overrides: Arc::new(rules.collect()),
        proposed: false,
    })
}
