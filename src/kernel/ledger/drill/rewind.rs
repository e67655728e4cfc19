//! Corrects the drill schedules and drill requirements after the wall time was set back.

use std::collections::BTreeMap;

use biplane_model::{GroupName, Stamp, Verdict, WallTime};
use serde::{Deserialize, Serialize};

use super::state::DrillKey;
use crate::ledger::Ledger;

/// The times of a group that a rewind replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DrillTimes {
    drilled: Option<WallTime>,
    scheduled: Option<WallTime>,
}

/// Restarts the schedules that are ahead of the ledger's wall time, and backdates each last
/// successful drill that is ahead of it. Returns the previous times.
pub(crate) fn rewind(ledger: &mut Ledger) -> BTreeMap<GroupName, DrillTimes> {
    let now = ledger.wall;
    let mut replaced = BTreeMap::new();
    for name in ledger.groups.select(|state| state.drilled.max(state.scheduled) > Some(now)) {
        let ended = last_success(ledger, &name);
        // Ledger time does not jump, so it tells the drill's age. Without this, an old drill would
        // meet the requirement for another whole period.
        let age_ms = ended.map_or(0, |ended| ledger.time.0.saturating_sub(ended.at.0));
        let Some(state) = ledger.groups.drill_mut(&name, DrillKey(())) else { continue };
        let drilled = state.drilled.filter(|at| *at > now);
        let scheduled = state.scheduled.filter(|at| *at > now);
        if drilled.is_some() {
            *state.drilled = Some(WallTime(now.0.saturating_sub(age_ms)));
        }
        if scheduled.is_some() {
            *state.scheduled = Some(now);
        }
        replaced.insert(name, DrillTimes { drilled, scheduled });
    }
    replaced
}

/// Returns the end of the group's last drill that counts for its drill requirement, if the record
/// is retained.
fn last_success(ledger: &Ledger, group: &GroupName) -> Option<Stamp> {
    let newest_first = ledger.drills().kept.values().rev();
    let mut passed = newest_first.filter(|drill| drill.verdict == Some(Verdict::Succeeded));
    passed.find(|drill| drill.group == *group && drill.kind.moves_users())?.ended
}

/// Puts back the previous times of the schedules and of the last successful drills.
pub(crate) fn undo(ledger: &mut Ledger, replaced: &BTreeMap<GroupName, DrillTimes>) {
    for (name, was) in replaced {
        if let Some(state) = ledger.groups.drill_mut(name, DrillKey(())) {
            // A drill since the rewind is dated too early, and is really newer than `was`.
            *state.drilled = (*state.drilled).max(was.drilled);
            if state.scheduled.is_some() {
                *state.scheduled = (*state.scheduled).max(was.scheduled);
            }
        }
    }
}
