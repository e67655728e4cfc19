//! Whether a drill may begin. Read-only.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::kernel::domain::{GroupName, RuleName};
use crate::kernel::drill::DrillKind;
use crate::kernel::ledger::guard::rules::{depend, known_rules};
use crate::kernel::ledger::switchover::admit::takes_two;
use crate::kernel::ledger::switchover::hooks::known_lag;
use crate::kernel::ledger::{Evidence, Ledger, RefusalReason, limits};
use crate::kernel::policy::Hold;
use crate::kernel::switchover::{self, Switchover, lag_in_words};

/// What keeps a drill that a person wants from beginning now, in words. `stay_ms`: for how long the group is to be away.
pub fn against_drill(
    ledger: &Ledger,
    (group, kind): (&GroupName, DrillKind),
    overrides: &BTreeSet<RuleName>,
    stay_ms: u64,
) -> Vec<String> {
    if let Err(unknown) = known_rules(ledger, overrides) {
        return vec![unknown.to_string()];
    }
    let mut obstacles = drill_obstacles(ledger, group, kind, overrides);
    if kind != DrillKind::Controllers {
        obstacles.extend(too_long_alone(ledger, group, stay_ms));
    }
    obstacles
}

/// Where two persons move a group, one of them does not leave it away for long.
fn too_long_alone(ledger: &Ledger, group: &GroupName, stay_ms: u64) -> Option<String> {
    let long = u128::from(stay_ms) > limits::DRILL_ALONE.as_millis();
    (long && takes_two(ledger, group)).then(|| {
        let most = crate::kernel::domain::span_words(limits::DRILL_ALONE);
        let two = RefusalReason::TwoPersons(group.clone());
        format!("{two}: alone, it stays away for {most} at most")
    })
}

/// What keeps a drill of this kind from beginning now, in words. Of rules that are named only a rehearsed outage takes notice: what
/// moves it is the quorum.
pub fn drill_obstacles(
    ledger: &Ledger,
    group: &GroupName,
    kind: DrillKind,
    overrides: &BTreeSet<RuleName>,
) -> Vec<String> {
    let Some(facts) = ledger.facts(group, Evidence::Reports) else {
        return vec![RefusalReason::NoSuchGroup(group.clone()).to_string()];
    };
    let mut obstacles = Vec::new();
    if let Some(id) = ledger.drills().live.get(group) {
        obstacles.push(format!("{id} goes on"));
    } else if ledger.drills().live.len() >= limits::DRILLS_AT_ONCE {
        obstacles.push(format!("{} drills go on", limits::DRILLS_AT_ONCE));
    }
    let tied = ledger
        .drills()
        .live
        .iter()
        .find(|(other, _)| *other != group && depend(ledger, group, other));
    obstacles.extend(
        tied.map(|(other, id)| {
            format!("{id} goes on, and {group} and {other} depend on each other")
        }),
    );
    obstacles.extend(ledger.shifts().live.get(group).map(|id| format!("{id} goes on")));
    if !facts.source.good() {
        obstacles.push(format!("the active plane is not well: {}", facts.source.words()));
    }
    let last = ledger.last_switchover(group);
    let open = |last: &&Arc<Switchover>| {
        let stuck = last.state == switchover::State::Stuck;
        !last.state.in_flight() && (stuck || !last.state.ended())
    };
    obstacles.extend(last.filter(open).map(|last| format!("{} is {}", last.id, last.state)));
    if kind == DrillKind::Controllers {
        let holds = crate::kernel::policy::still_holds(&facts);
        obstacles.extend(holds.iter().map(ToString::to_string));
        return obstacles;
    }
    obstacles.extend(too_far_behind(ledger, group));
    let holds = crate::kernel::policy::drill_holds(&facts, kind == DrillKind::Outage);
    let named = |hold: &&Hold| {
        let rule = if let Hold::Rule(rule, _) = hold { Some(rule) } else { None };
        kind != DrillKind::Outage && rule.is_some_and(|rule| overrides.contains(rule))
    };
    obstacles.extend(holds.iter().filter(|hold| !named(hold)).map(ToString::to_string));
    if kind == DrillKind::Outage && !overrides.is_empty() {
        obstacles
            .push("a rehearsed outage overrides no rule: the quorum moves the group".to_owned());
    }
    obstacles.extend(known_rules(ledger, overrides).err().map(|reason| reason.to_string()));
    obstacles
}

/// That the other plane lacks more than it may when it is opened: nobody loses data for an exercise.
fn too_far_behind(ledger: &Ledger, group: &GroupName) -> Option<String> {
    let known = known_lag(ledger, group)?;
    let hooks = &ledger.settings.group(group)?.hooks;
    let most = hooks.replication.as_ref()?.max_lag.as_millis();
    let far = u128::from(known.lag_ms) > most;
    far.then(|| format!("{} is {} behind", known.plane, lag_in_words(known.lag_ms.into())))
}
