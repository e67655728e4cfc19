//! Whether a drill may begin. Read-only.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::domain::{Field, GroupName, Reason, RuleName, reasons};
use crate::drill::DrillKind;
use crate::ledger::guard::rules::{depend, known_rules};
use crate::ledger::switchover::admit::takes_two;
use crate::ledger::switchover::hooks::known_lag;
use crate::ledger::{Evidence, Ledger, RefusalReason, limits};
use crate::policy::Hold;
use crate::switchover::{self, Switchover};

/// What keeps a drill that a person wants from beginning now, in words. `stay_ms`: for how long the group is to be away.
pub fn against_drill(
    ledger: &Ledger,
    (group, kind): (&GroupName, DrillKind),
    overrides: &BTreeSet<RuleName>,
    stay_ms: u64,
) -> Vec<Reason> {
    if let Err(unknown) = known_rules(ledger, overrides) {
        return vec![unknown.reason()];
    }
    let mut obstacles = drill_obstacles(ledger, group, kind, overrides);
    if kind != DrillKind::Controllers {
        obstacles.extend(too_long_alone(ledger, group, stay_ms));
    }
    obstacles
}

/// Where two persons move a group, one of them does not leave it away for long.
fn too_long_alone(ledger: &Ledger, group: &GroupName, stay_ms: u64) -> Option<Reason> {
    let long = u128::from(stay_ms) > limits::DRILL_ALONE.as_millis();
    (long && takes_two(ledger, group)).then(|| {
        let two = RefusalReason::TwoPersons(group.clone());
        reasons::drill_stay_too_long(&two, &limits::DRILL_ALONE)
    })
}

/// What keeps a drill of this kind from beginning now, in words. Of rules that are named only a rehearsed outage takes notice: what
/// moves it is the quorum.
pub fn drill_obstacles(
    ledger: &Ledger,
    group: &GroupName,
    kind: DrillKind,
    overrides: &BTreeSet<RuleName>,
) -> Vec<Reason> {
    let Some(facts) = ledger.facts(group, Evidence::Reports) else {
        return vec![RefusalReason::NoSuchGroup(group.clone()).reason()];
    };
    let mut obstacles = Vec::new();
    if let Some(id) = ledger.drills().live.get(group) {
        obstacles.push(reasons::in_progress(&id));
    } else if ledger.drills().live.len() >= limits::DRILLS_AT_ONCE {
        obstacles.push(reasons::too_many_drills(&limits::DRILLS_AT_ONCE));
    }
    let tied = ledger
        .drills()
        .live
        .iter()
        .find(|(other, _)| *other != group && depend(ledger, group, other));
    obstacles.extend(tied.map(|(other, id)| reasons::drill_of_dependency(&id, &group, &other)));
    obstacles.extend(ledger.shifts().live.get(group).map(|id| reasons::in_progress(&id)));
    if !facts.source.good() {
        obstacles.push(reasons::active_plane_unhealthy(&facts.source.reason()));
    }
    let last = ledger.last_switchover(group);
    let open = |last: &&Arc<Switchover>| {
        let stuck = last.state == switchover::State::Stuck;
        !last.state.in_flight() && (stuck || !last.state.ended())
    };
    obstacles
        .extend(last.filter(open).map(|last| reasons::switchover_in_state(&last.id, &last.state)));
    if kind == DrillKind::Controllers {
        let holds = crate::policy::still_holds(&facts);
        obstacles.extend(holds.iter().map(Field::reason));
        return obstacles;
    }
    obstacles.extend(too_far_behind(ledger, group));
    let holds = crate::policy::drill_holds(&facts, kind == DrillKind::Outage);
    let named = |hold: &&Hold| {
        let rule = if let Hold::Rule(rule, _) = hold { Some(rule) } else { None };
        kind != DrillKind::Outage && rule.is_some_and(|rule| overrides.contains(rule))
    };
    obstacles.extend(holds.iter().filter(|hold| !named(hold)).map(Field::reason));
    if kind == DrillKind::Outage && !overrides.is_empty() {
        obstacles.push(reasons::drill_cannot_override());
    }
    obstacles.extend(known_rules(ledger, overrides).err().map(|reason| reason.reason()));
    obstacles
}

/// That the other plane lacks more than it may when it is opened: nobody loses data for an exercise.
fn too_far_behind(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let known = known_lag(ledger, group)?;
    let hooks = &ledger.settings.group(group)?.hooks;
    let most = hooks.replication.as_ref()?.max_lag.as_millis();
    let far = u128::from(known.lag_ms) > most;
    far.then(|| reasons::plane_lags(&known.plane, &known.lag_ms))
}
