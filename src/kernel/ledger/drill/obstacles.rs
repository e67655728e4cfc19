//! Checks whether a drill may start. This module only reads the ledger.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{Field, GroupName, Reason, RuleName, reasons};

use crate::drill::DrillKind;
use crate::ledger::conditions::rules::known_rules;
use crate::ledger::{Evidence, Ledger, RefusalReason, limits};
use crate::policy::Hold;
use crate::switchover::{self, Switchover};

impl Ledger {
    /// Returns the obstacles to a drill that an operator requests. `stay_ms` is the time that the
    /// group would stay on the other plane.
    pub fn against_drill(
        &self,
        (group, kind): (&GroupName, DrillKind),
        overrides: &BTreeSet<RuleName>,
        stay_ms: u64,
    ) -> Vec<Reason> {
        if let Err(unknown) = known_rules(self, overrides) {
            return vec![unknown.reason()];
        }
        let mut obstacles = self.drill_obstacles(group, kind, overrides);
        obstacles.extend(self.site_drill().map(|it| reasons::in_progress(&it.id)));
        if kind != DrillKind::Controllers {
            obstacles.extend(too_long_alone(self, group, stay_ms));
        }
        obstacles
    }

    /// Returns the obstacles to starting a drill of this kind. An outage drill (one that simulates
    /// a failure of the active plane) cannot override safety rules, because the quorum moves its
    /// group.
    pub fn drill_obstacles(
        &self,
        group: &GroupName,
        kind: DrillKind,
        overrides: &BTreeSet<RuleName>,
    ) -> Vec<Reason> {
        let Some(facts) = self.facts(group, Evidence::Reports) else {
            return vec![RefusalReason::NoSuchGroup(group.clone()).reason()];
        };
        let mut obstacles = Vec::new();
        if let Some(id) = self.drills().live.get(group) {
            obstacles.push(reasons::in_progress(&id));
        } else if self.drills().live.len() >= limits::DRILLS_AT_ONCE {
            obstacles.push(reasons::too_many_drills(&limits::DRILLS_AT_ONCE));
        }
        let tied = self
            .drills()
            .live
            .iter()
            .find(|(other, _)| *other != group && self.depend(group, other));
        obstacles.extend(tied.map(|(other, id)| reasons::drill_of_dependency(&id, &group, &other)));
        obstacles.extend(self.shifts().live.get(group).map(|id| reasons::in_progress(&id)));
        if !facts.source.good() {
            obstacles.push(reasons::active_plane_unhealthy(&facts.source.reason()));
        }
        let last = self.last_switchover(group);
        let open = |last: &&Arc<Switchover>| {
            let stuck = last.state == switchover::State::Stuck;
            !last.state.in_flight() && (stuck || !last.state.ended())
        };
        obstacles.extend(
            last.filter(open).map(|last| reasons::switchover_in_state(&last.id, &last.state)),
        );
        if kind == DrillKind::Controllers {
            let holds = crate::policy::stationary_drill_holds(&facts);
            obstacles.extend(holds.iter().map(Field::reason));
            return obstacles;
        }
        obstacles.extend(self.against_unreturnable_drill(group));
        obstacles.extend(self.ignores_fault(group, kind));
        obstacles.extend(too_far_behind(self, group));
        obstacles
            .extend(self.followers_not_up(group, &facts.target_name).iter().map(Field::reason));
        let mut holds = crate::policy::drill_holds(&facts, kind.tests_policy());
        // A standby that is scaled down is unhealthy until the drill wakes it.
        if self.wake_hook(group).is_some() {
            holds.retain(|hold| !hold.is_about_target_health());
        }
        let named = |hold: &&Hold| {
            let rule = if let Hold::Rule(rule, _) = hold { Some(rule) } else { None };
            !kind.tests_policy() && rule.is_some_and(|rule| overrides.contains(rule))
        };
        obstacles.extend(holds.iter().filter(|hold| !named(hold)).map(Field::reason));
        if kind.tests_policy() && !overrides.is_empty() {
            obstacles.push(reasons::drill_cannot_override());
        }
        obstacles.extend(known_rules(self, overrides).err().map(|reason| reason.reason()));
        obstacles
    }
}

/// Returns an obstacle if a single operator requests a long stay for a group whose switchovers need
/// two operators.
fn too_long_alone(ledger: &Ledger, group: &GroupName, stay_ms: u64) -> Option<Reason> {
    let long = u128::from(stay_ms) > limits::DRILL_ALONE.as_millis();
    (long && ledger.takes_two(group)).then(|| {
        let two = RefusalReason::TwoPersons(group.clone());
        reasons::drill_stay_too_long(&two, &limits::DRILL_ALONE)
    })
}

/// Returns an obstacle if the standby plane's replication lag exceeds `max_lag`. A drill must not
/// lose data.
fn too_far_behind(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let known = ledger.known_lag(group)?;
    let hooks = &ledger.settings.group(group)?.hooks;
    let most = hooks.replication.as_ref()?.max_lag.as_millis();
    let far = u128::from(known.lag_ms) > most;
    far.then(|| reasons::plane_lags(&known.plane, &known.lag_ms))
}
