//! Tracks the budget and the cooldown (dwell) of a group. Only automatic switchovers count, not
//! those of operators.
//!
//! From ruleset 13 on, trials count only against further trials. They must never keep a group on a
//! dead plane.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, LedgerTime};

use super::kept::SwitchoverKey;
use crate::ledger::groups::GroupStore;
use crate::ledger::{Ledger, Ruleset, is_take_back, limits};
use crate::policy::Facts;
use crate::switchover::{Kind, Step, Switchover};

/// Returns the start of the cooldown for a group whose route is changing. An automatic switchover
/// starts a cooldown, and an operator's switchover ends it.
///
/// `practised` is set if a drill is leaving a healthy plane. `before` is the previous start of the
/// cooldown.
pub(super) fn cooldowns_from(
    ledger: &Ledger,
    group: &GroupName,
    practised: bool,
    before: Option<LedgerTime>,
) -> Option<LedgerTime> {
    if !ledger.has(Ruleset::V8) {
        return if practised { before } else { Some(ledger.time) };
    }
    let last = ledger.last_switchover(group)?;
    let is_trial = ledger.trial(group).is_some_and(|it| it.switchover == Some(last.id))
        && (last.kind == Kind::Automatic || ledger.is_automatic_relief(last.shift));
    // An exclusive group that returns before its target has started gets a new epoch on the same plane.
    let is_attempt = ledger.has(Ruleset::V13)
        && (last.kind != Kind::Automatic || ledger.has(Ruleset::V14))
        && last.steps.iter().any(|it| it.step == Step::Undoing)
        && last.steps.iter().all(|it| it.step != Step::Routed);
    match last.kind {
        _ if is_attempt => before,
        _ if is_trial && !mutants::active(Mutant::M148TrialUsesBudget) => before,
        Kind::Automatic if !practised => Some(ledger.time),
        // An automatic failback is not an operator's switchover, and it leaves a healthy plane, so
        // the cooldown is unchanged.
        Kind::Planned if last.is_failback() => before,
        Kind::Planned if ledger.is_automatic_relief(last.shift) => Some(ledger.time),
        Kind::Automatic | Kind::Planned | Kind::Forced | Kind::Approved => None,
    }
}

/// Counts an automatic failover against the budget, now that it moves users. One from before ruleset 14
/// was counted when it was decided, and so is a trial.
pub(super) fn charge_budget(ledger: &mut Ledger, switchover: &Switchover) {
    let Switchover { id, group, kind, origin, drill, .. } = switchover;
    let is_trial = ledger.trial(group).is_some_and(|it| it.switchover == Some(*id));
    if origin.is_some() && *kind == Kind::Automatic && drill.is_none() && !is_trial {
        note_automatic(ledger, group);
    }
}

/// Records the time of an automatic switchover. Times are retained regardless of the budget,
/// because a later configuration may count more of them.
pub(crate) fn note_automatic(ledger: &mut Ledger, group: &GroupName) {
    let all = ledger.has(Ruleset::V3);
    let budget = ledger.config().and_then(|c| c.groups.get(group)?.policy.budget);
    let keep = budget.map_or(0, |budget| usize::try_from(budget.switches).unwrap_or(usize::MAX));
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        state.automatic.push(ledger.time);
        let most = limits::AUTOMATIC_TIMES_KEPT;
        let keep = if all { most } else { keep.clamp(1, most) };
        let excess = state.automatic.len().saturating_sub(keep);
        state.automatic.drain(..excess);
        if !state.automatic_with_trials.is_empty() {
            push_bounded(state.automatic_with_trials, ledger.time);
        }
    }
}

/// Records the time of an automatic trial.
pub(crate) fn note_trial_time(ledger: &mut Ledger, group: &GroupName) {
    if !ledger.has(Ruleset::V13) || mutants::active(Mutant::M148TrialUsesBudget) {
        return note_automatic(ledger, group);
    }
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        if state.automatic_with_trials.is_empty() {
            state.automatic_with_trials.clone_from(state.automatic);
        }
        push_bounded(state.automatic_with_trials, ledger.time);
    }
}

fn push_bounded(times: &mut Vec<LedgerTime>, time: LedgerTime) {
    times.push(time);
    times.drain(..times.len().saturating_sub(limits::AUTOMATIC_TIMES_KEPT));
}

impl Ledger {
    /// Returns the facts for a trial, whose cooldown and budget also count earlier trials.
    pub(in crate::ledger) fn counting_trials<'a>(
        &'a self,
        group: &GroupName,
        facts: Facts<'a>,
    ) -> Facts<'a> {
        let Some(state) = self.groups().get(group) else { return facts };
        let Some(last) = state.automatic_with_trials.last().copied() else { return facts };
        let routed = self.record_of_last_move(group).and_then(|it| {
            Some((
                it,
                it.steps.iter().find(|step| step.step == Step::Routed && step.at >= last)?.at,
            ))
        });
        let since = match routed {
            None => Some(last),
            Some((it, at)) if it.kind == Kind::Automatic || self.is_automatic_relief(it.shift) => {
                Some(at)
            }
            Some((it, at)) if is_take_back(it) => Some(at),
            Some((it, _)) if it.is_failback() => Some(last),
            // An operator's switchover ends the cooldown.
            Some(_) => None,
        };
        let changed_at = facts.changed_at.max(since);
        Facts { automatic: &state.automatic_with_trials, changed_at, ..facts }
    }

    /// Returns whether any group is still in its cooldown, by ledger time.
    pub fn dwells(&self) -> bool {
        let Some(config) = self.config() else { return false };
        self.groups().iter().any(|(name, state)| {
            // A trial's steps lie between its start and its switchover.
            let trial = state.automatic_with_trials.last().map(|at| *at + limits::MOVE_WATCHED);
            let changed = state.changed_at.max(trial);
            let (Some(changed), Some(group)) = (changed, config.groups.get(name)) else {
                return false;
            };
            self.time < changed + group.policy.dwell
        })
    }
}

/// Resets a group's budget by clearing the times of its automatic switchovers.
pub(crate) fn reset_budget(groups: &mut GroupStore, group: &GroupName) {
    if let Some(state) = groups.switchover_mut(group, SwitchoverKey(())) {
        state.automatic.clear();
        state.automatic_with_trials.clear();
    }
}
