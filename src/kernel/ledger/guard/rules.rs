//! Safety rules over groups, as the ledger knows where each group is: read-only, the same on every node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::domain::{GroupName, PlaneName, Reason, RuleName, ServiceName};
use crate::health::Verdict;
use crate::ledger::question::verdicts::verdicts;
use crate::ledger::{Ledger, RefusalReason};
use crate::mutants::{self, Mutant};
use crate::policy::{Going, Presence};
use crate::switchover::{State, Switchover};

/// The rules that a move of the group would break now, each with how. `out`: the group is out where it is.
pub fn rules_against<'a>(
    ledger: &'a Ledger,
    group: &GroupName,
    to: &PlaneName,
    out: bool,
) -> Vec<(&'a RuleName, Reason)> {
    let Some(config) = ledger.config().filter(|config| !config.rules.is_empty()) else {
        return Vec::new();
    };
    let none = out && mutants::active(Mutant::M77OutageBreaksRules);
    if none || mutants::active(Mutant::M59RulesIgnored) {
        return Vec::new();
    }
    // Whoever is there already breaks nothing by staying.
    let there = ledger.routes().get(group).is_none_or(|route| route.plane == *to);
    let Some(to) = config.plane_index(to).filter(|_| !there) else { return Vec::new() };
    let planes = config.planes.each_ref().map(|plane| &plane.name);
    let going = Going { group, planes, to, out };
    let against = config.rules.iter().filter_map(|(name, rule)| {
        Some((name, rule.against(&going, |other| presence(ledger, other))?))
    });
    against.collect()
}

/// Whoever names a rule means one that there is, and a record names no more than that.
pub(crate) fn known_rules(
    ledger: &Ledger,
    named: &BTreeSet<RuleName>,
) -> Result<(), RefusalReason> {
    let rules = ledger.config().map(|config| &config.rules);
    let known = |rule: &&RuleName| rules.is_some_and(|rules| rules.contains_key(*rule));
    let unknown = named.iter().find(|rule| !known(rule)).cloned();
    unknown.map_or(Ok(()), |rule| Err(RefusalReason::NoSuchRule(rule)))
}

/// What both planes use and is down, each with the groups that do not move for it.
pub fn shared_down(ledger: &Ledger) -> BTreeMap<&ServiceName, BTreeSet<&GroupName>> {
    let mut down: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (group, settings) in ledger.settings.config().iter().flat_map(|config| &config.groups) {
        for service in &settings.shared {
            let known = down.contains_key(service);
            if known || verdicts(ledger, service).into_iter().all(|it| it == Verdict::Down) {
                down.entry(service).or_default().insert(group);
            }
        }
    }
    down
}

/// The rules that are broken as things are, each with how.
pub fn broken_rules(ledger: &Ledger) -> Vec<(&RuleName, String)> {
    let Some(config) = ledger.config() else { return Vec::new() };
    let planes = config.planes.each_ref().map(|plane| &plane.name);
    let broken = config.rules.iter().filter_map(|(name, rule)| {
        Some((name, rule.broken(planes, |group| presence(ledger, group))?))
    });
    broken.collect()
}

/// The groups that go to a plane before this one.
pub(crate) fn goes_before<'a>(
    ledger: &'a Ledger,
    group: &GroupName,
    to: &PlaneName,
) -> BTreeSet<&'a GroupName> {
    let rules = ledger.settings.config().iter().flat_map(|config| config.rules.values());
    rules.filter_map(|rule| rule.before(group, to)).flatten().collect()
}

/// Whether a group gives way where there is no room for all.
pub(crate) fn gives_way(ledger: &Ledger, group: &GroupName, to: &PlaneName) -> bool {
    let mut rules = ledger.settings.config().iter().flat_map(|config| config.rules.values());
    rules.any(|rule| rule.gives_way(group, to))
}

/// Whether one of two groups goes after the other, or both are tied to a third so: one tree of what depends on what.
pub fn depend(ledger: &Ledger, one: &GroupName, other: &GroupName) -> bool {
    let rules = ledger.settings.config().iter().flat_map(|config| config.rules.values());
    let mut ties: Vec<BTreeSet<&GroupName>> =
        rules.filter_map(|rule| Some(rule.of.iter().chain(rule.first()?).collect())).collect();
    let mut tree = BTreeSet::from([one]);
    while let Some(tied) = ties.iter().position(|tie| !tie.is_disjoint(&tree)) {
        tree.extend(ties.swap_remove(tied));
    }
    tree.contains(other)
}

/// Where a group counts: a switchover may still turn back, and a drill and a shift come home.
fn presence(ledger: &Ledger, group: &GroupName) -> Presence {
    let (Some(config), Some(route)) = (ledger.config(), ledger.routes().get(group)) else {
        return Presence::default();
    };
    let last = ledger.last_switchover(group);
    let moves = |last: &&Arc<Switchover>| !last.state.ended() || last.state == State::Stuck;
    let moving = last.filter(moves).map(|last| [&last.from, &last.to]);
    let drill = ledger.drills().running_for(group);
    let drill = drill.map(|drill| [&drill.home, &drill.to]);
    let shift = ledger.shifts().running_for(group);
    let shift = shift.map(|shift| [&shift.home, &shift.to]);
    let there = [moving, drill, shift].into_iter().flatten().flatten().chain([&route.plane]);
    let mut presence = Presence::default();
    for plane in there.filter_map(|plane| config.plane_index(plane)) {
        presence.0[plane] = true;
    }
    presence
}
