//! What drills mean for other capabilities: rehearsed outages and licences. Read-only.

use crate::domain::{DrillId, GroupName, WallTime};
use crate::drill::{Drill, DrillKind, State};
use crate::ledger::{Evidence, Ledger, MONTHS_SINCE, limits};
use crate::mutants::{self, Mutant};
use crate::switchover::Switchover;

/// Whether a drill moves its group by the quorum's decision.
pub(crate) const fn rehearses(drill: &Drill) -> bool {
    matches!((drill.kind, drill.state), (DrillKind::Outage, State::Leaving))
}

/// The group's outage that is rehearsed: its active plane counts as out, though it is well.
pub fn rehearsed(ledger: &Ledger, group: &GroupName) -> Option<DrillId> {
    let drill = ledger.drills().running_for(group)?;
    let at_home = ledger.routes().get(group).is_some_and(|route| route.plane == drill.home);
    // A person's yes goes above a freeze, and a rehearsal does not.
    let free = ledger.groups().get(group).is_some_and(|state| state.frozen.is_none());
    (rehearses(drill) && at_home && free).then_some(drill.id)
}

/// Whether the plane that a drill leaves now is well; nothing where no drill moves the group. One that leaves a plane because it
/// is out is no exercise.
pub(crate) fn drill_leaves_healthy(ledger: &Ledger, group: &GroupName) -> Option<bool> {
    let last = ledger.last_switchover(group)?;
    last.drill?;
    let left = ledger.config()?.plane_index(&ledger.routes().get(group)?.plane)?;
    Some(ledger.sum(group, left, Evidence::Reports).down == 0)
}

/// Whether the quorum may move a group by itself, as far as its drills go: none is wanted, or one succeeded a short time ago.
pub fn licensed(ledger: &Ledger, group: &GroupName) -> bool {
    licensed_at(ledger, group, ledger.wall)
}

/// The same at another time than that of the last entry.
pub fn licensed_at(ledger: &Ledger, group: &GroupName, wall: WallTime) -> bool {
    let settings = ledger.settings.group(group);
    let Some(license) = settings.and_then(|settings| settings.policy.license) else {
        return true;
    };
    let drilled = ledger.groups().get(group).and_then(|state| state.drilled);
    if mutants::active(Mutant::M69LicenceForEver) {
        return drilled.is_some();
    }
    drilled.is_some_and(|at| u128::from(wall.0.saturating_sub(at.0)) <= license.as_millis())
}

/// Whether a drill of the group succeeded as short a time ago as the cluster's goals want it.
pub fn drilled_lately(ledger: &Ledger, group: &GroupName, wall: WallTime) -> bool {
    let goal = ledger.config().and_then(|config| config.goals.drill);
    let goal = goal.unwrap_or(limits::DRILLED_WITHIN).as_millis();
    let drilled = ledger.groups().get(group).and_then(|state| state.drilled);
    drilled.is_some_and(|at| u128::from(wall.0.saturating_sub(at.0)) <= goal)
}

/// The drill that the events of a switchover name.
pub(crate) fn of_drill(ledger: &Ledger, switchover: &Switchover) -> Option<DrillId> {
    switchover.drill.filter(|_| ledger.ruleset() >= MONTHS_SINCE)
}
