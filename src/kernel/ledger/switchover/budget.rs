//! Tracks the budget and the cooldown (dwell) of a group. Only automatic switchovers count, not
//! those of operators.

use biplane_model::{GroupName, LedgerTime};

use super::kept::{FAILBACK, SwitchoverKey};
use crate::ledger::groups::GroupStore;
use crate::ledger::since::{ALL_TIMES_SINCE, OWN_COOLDOWN_SINCE};
use crate::ledger::{Ledger, limits};
use crate::switchover::Kind;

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
    if ledger.ruleset() < OWN_COOLDOWN_SINCE {
        return if practised { before } else { Some(ledger.time) };
    }
    let last = ledger.last_switchover(group)?;
    match last.kind {
        Kind::Automatic if !practised => Some(ledger.time),
        // An automatic failback is not an operator's switchover, and it leaves a healthy plane, so
        // the cooldown is unchanged.
        Kind::Planned if last.by == FAILBACK => before,
        Kind::Planned if ledger.is_automatic_relief(last.shift) => Some(ledger.time),
        Kind::Automatic | Kind::Planned | Kind::Forced | Kind::Approved => None,
    }
}

/// Records the time of an automatic switchover. Times are retained regardless of the budget,
/// because a later configuration may count more of them.
pub(crate) fn note_automatic(ledger: &mut Ledger, group: &GroupName) {
    let all = ledger.ruleset() >= ALL_TIMES_SINCE;
    let budget = ledger.config().and_then(|c| c.groups.get(group)?.policy.budget);
    let keep = budget.map_or(0, |budget| usize::try_from(budget.switches).unwrap_or(usize::MAX));
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        state.automatic.push(ledger.time);
        let most = limits::AUTOMATIC_TIMES_KEPT;
        let keep = if all { most } else { keep.clamp(1, most) };
        let excess = state.automatic.len().saturating_sub(keep);
        state.automatic.drain(..excess);
    }
}

impl Ledger {
    /// Returns whether any group is still in its cooldown, by ledger time.
    pub fn dwells(&self) -> bool {
        let Some(config) = self.config() else { return false };
        self.groups().iter().any(|(name, state)| {
            let (Some(changed), Some(group)) = (state.changed_at, config.groups.get(name)) else {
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
    }
}
