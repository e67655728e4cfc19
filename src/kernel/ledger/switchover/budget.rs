//! What counts against a group's budget and begins its dwell, at apply: what Biplane did by itself, and nothing that a person wanted.

use super::kept::{FAILBACK, SwitchoverKey};
use crate::domain::{GroupName, LedgerTime};
use crate::ledger::since::{ALL_TIMES_SINCE, OWN_DWELL_SINCE};
use crate::ledger::{Ledger, limits};
use crate::switchover::Kind;

/// From when the dwell of a group counts whose route changes now: an automatic switchover begins one, and a person's ends it. `practised`:
/// it is a drill's, and the plane that it leaves is well. `before`: from when it counted until now.
pub(super) fn dwells_from(
    ledger: &Ledger,
    group: &GroupName,
    practised: bool,
    before: Option<LedgerTime>,
) -> Option<LedgerTime> {
    if ledger.ruleset() < OWN_DWELL_SINCE {
        return if practised { before } else { Some(ledger.time) };
    }
    let last = ledger.last_switchover(group)?;
    match last.kind {
        Kind::Automatic if !practised => Some(ledger.time),
        // Biplane sends it home by itself: that is no person's wish, and leaves a plane that is well.
        Kind::Planned if last.by == FAILBACK => before,
        Kind::Automatic | Kind::Planned | Kind::Forced | Kind::Approved => None,
    }
}

/// Counts an automatic switchover. Its time is kept whatever the budget is: a later configuration may count more of them.
pub(super) fn note_automatic(ledger: &mut Ledger, group: &GroupName) {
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

/// Whether the dwell of any group still runs, by ledger time.
pub fn any_dwell_runs(ledger: &Ledger) -> bool {
    let Some(config) = ledger.config() else { return false };
    ledger.groups().iter().any(|(name, state)| {
        let (Some(changed), Some(group)) = (state.changed_at, config.groups.get(name)) else {
            return false;
        };
        ledger.time < changed + group.policy.dwell
    })
}

/// Forgets the automatic switchovers that count against the budget of a group.
pub(crate) fn reset_budget(ledger: &mut Ledger, group: &GroupName) {
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        state.automatic.clear();
    }
}
