//! Queries about drills for other parts of the ledger: simulated (rehearsed) outages and the drill
//! requirement (licence).

use biplane_model::mutants::{self, Mutant};
use biplane_model::{DrillId, GroupName, WallTime};

use super::fault::evidence_of;
use crate::drill::{Drill, DrillKind, State};
use crate::ledger::{Evidence, Ledger, Ruleset, limits};
use crate::switchover::Switchover;

/// Returns whether this is an outage drill in its outbound phase, in which the quorum decides to
/// move the group.
pub(crate) fn rehearses(drill: &Drill) -> bool {
    matches!((drill.kind, drill.state), (DrillKind::Outage, State::Leaving))
        && !drill.is_preparing()
}

impl Ledger {
    /// Returns the drill that is simulating an outage of the group. Its active plane then counts as
    /// failed, although it is healthy. An `errors` drill does so only while gateways prove its fault.
    pub fn rehearsed(&self, group: &GroupName) -> Option<DrillId> {
        let drill = self.drills().running_for(group)?;
        let at_home = self.routes().get(group).is_some_and(|route| route.plane == drill.home);
        // An approval overrides a freeze, but a drill must not.
        let free = self.groups().get(group).is_some_and(|state| state.frozen.is_none());
        ((rehearses(drill) || evidence_of(self, drill).is_some()) && at_home && free)
            .then_some(drill.id)
    }

    /// Returns whether the group meets its drill requirement for automatic failover: either it has
    /// none, or a drill succeeded recently enough.
    pub fn licensed(&self, group: &GroupName) -> bool {
        self.licensed_at(group, self.wall)
    }

    /// Like `licensed`, but at the time `wall` instead of the time of the last entry.
    pub fn licensed_at(&self, group: &GroupName, wall: WallTime) -> bool {
        let settings = self.settings.group(group);
        let Some(requirement) = settings.and_then(|settings| settings.policy.license) else {
            return true;
        };
        let drilled = self.groups().get(group).and_then(|state| state.drilled);
        if mutants::active(Mutant::M69LicenceForEver) {
            return drilled.is_some();
        }
        drilled.is_some_and(|at| u128::from(wall.0.saturating_sub(at.0)) <= requirement.as_millis())
    }

    /// Returns whether a drill of the group has succeeded within the period that the cluster's
    /// goals set.
    pub fn drilled_lately(&self, group: &GroupName, wall: WallTime) -> bool {
        let goal = self.config().and_then(|config| config.goals.drill);
        let goal = goal.unwrap_or(limits::DRILLED_WITHIN).as_millis();
        let drilled = self.groups().get(group).and_then(|state| state.drilled);
        drilled.is_some_and(|at| u128::from(wall.0.saturating_sub(at.0)) <= goal)
    }
}

/// Returns whether the plane that a drill is leaving is healthy, or `None` if the group's latest
/// switchover is not part of a drill. Leaving a failed plane is a real failover.
pub(crate) fn drill_leaves_healthy(ledger: &Ledger, group: &GroupName) -> Option<bool> {
    let last = ledger.last_switchover(group)?;
    last.drill?;
    let left = ledger.config()?.plane_index(&ledger.routes().get(group)?.plane)?;
    Some(!ledger.sum(group, left, Evidence::Reports).fails())
}

/// Returns the drill that a switchover's events should name.
pub(crate) fn of_drill(ledger: &Ledger, switchover: &Switchover) -> Option<DrillId> {
    switchover.drill.filter(|_| ledger.has(Ruleset::V7))
}
