//! Handles switchovers in a restore. Their progress after the backup is unknown, so none continues.

use std::sync::Arc;

use biplane_model::{GroupName, SwitchoverId, reasons};

use super::kept::SwitchoverKey;
use crate::ledger::Ledger;
use crate::switchover::{State, Step, Switchover};

/// Ends running and stuck switchovers, drops pending `after` hooks and wakings, and starts the
/// cooldown of every group.
pub(crate) fn end_switchovers(ledger: &mut Ledger) {
    let now = ledger.time;
    let wall = ledger.wall;
    let term = ledger.term;
    let open = |it: &Switchover| !it.state.ended() || it.state == State::Stuck;
    let all = ledger.switchovers().values().filter(|it| {
        open(it)
            || it.handover.owes_after
            || it.handover.owes_undo
            || it.handover.held_users.is_some()
    });
    let ids: Vec<SwitchoverId> = all.map(|it| it.id).collect();
    let outcome = ledger.form().of(reasons::ended_by_restore());
    for id in ids {
        ledger.switchovers.change(id, |it| {
            it.handover.owes_after = false;
            it.handover.owes_undo = false;
            it.handover.held_users = None;
            if open(it) {
                (it.state, it.stuck_in, it.outcome) = (State::Overtaken, None, outcome.clone());
                it.note(Step::Overtaken.as_str(), now, wall, term);
            }
        });
    }
    let groups: Vec<GroupName> = ledger.groups().keys().cloned().collect();
    for group in groups {
        if let Some(state) = ledger.groups.switchover_mut(&group, SwitchoverKey(())) {
            (*state.changed_at, *state.lag, *state.home_well) = (Some(now), None, None);
            if let Some(wakings) = state.wakings {
                Arc::make_mut(wakings).running = None;
            }
        }
    }
}
