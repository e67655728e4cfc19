//! Evaluates safety rules against the current location of each group. This module only reads the
//! ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, Reason, RuleName, ServiceName};

use crate::health::Verdict;
use crate::ledger::settings::kept::SettingsStore;
use crate::ledger::{Ledger, RefusalReason};
use crate::policy::{Presence, ProposedMove};
use crate::switchover::{State, Switchover};

impl Ledger {
    /// Returns the rules that moving the group to `to` would break, each with an explanation. `out`
    /// is whether the group has failed on its active plane.
    pub fn rules_against(
        &self,
        group: &GroupName,
        to: &PlaneName,
        out: bool,
    ) -> Vec<(&RuleName, Reason)> {
        let Some(config) = self.config().filter(|config| !config.rules.is_empty()) else {
            return Vec::new();
        };
        let none = out && mutants::active(Mutant::M77OutageBreaksRules);
        if none || mutants::active(Mutant::M59RulesIgnored) {
            return Vec::new();
        }
        // A group that is already on the target breaks no rule by staying.
        let there = self.routes().get(group).is_none_or(|route| route.plane == *to)
            && !self.is_split(group);
        let Some(to) = config.plane_index(to).filter(|_| !there) else { return Vec::new() };
        let planes = config.planes.each_ref().map(|plane| &plane.name);
        let going = ProposedMove { group, planes, to, out };
        let against = config.rules.iter().filter_map(|(name, rule)| {
            Some((name, rule.against(&going, |other| presence(self, other))?))
        });
        against.collect()
    }

    /// Returns the shared dependencies that are down, each with the groups whose failover it
    /// blocks.
    pub fn shared_down(&self) -> BTreeMap<&ServiceName, BTreeSet<&GroupName>> {
        let mut down: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (group, settings) in self.settings.config().iter().flat_map(|config| &config.groups) {
            for service in &settings.shared {
                let known = down.contains_key(service);
                if known || self.verdicts(service).into_iter().all(|it| it == Verdict::Down) {
                    down.entry(service).or_default().insert(group);
                }
            }
        }
        down
    }

    /// Returns the rules that the current state breaks, each with an explanation.
    pub fn broken_rules(&self) -> Vec<(&RuleName, String)> {
        let Some(config) = self.config() else { return Vec::new() };
        let planes = config.planes.each_ref().map(|plane| &plane.name);
        let broken = config.rules.iter().filter_map(|(name, rule)| {
            Some((name, rule.broken(planes, |group| presence(self, group))?))
        });
        broken.collect()
    }

    /// Returns whether ordering rules connect the two groups, directly or through other groups.
    pub fn depend(&self, one: &GroupName, other: &GroupName) -> bool {
        let rules = self.settings.config().iter().flat_map(|config| config.rules.values());
        let mut ties: Vec<BTreeSet<&GroupName>> =
            rules.filter_map(|rule| Some(rule.of.iter().chain(rule.first()?).collect())).collect();
        let mut tree = BTreeSet::from([one]);
        while let Some(tied) = ties.iter().position(|tie| !tie.is_disjoint(&tree)) {
            tree.extend(ties.swap_remove(tied));
        }
        tree.contains(other)
    }
}

/// Checks that every named rule exists. This also bounds the number of rules that a record can
/// name.
pub(crate) fn known_rules(
    ledger: &Ledger,
    named: &BTreeSet<RuleName>,
) -> Result<(), RefusalReason> {
    let rules = ledger.config().map(|config| &config.rules);
    let known = |rule: &&RuleName| rules.is_some_and(|rules| rules.contains_key(*rule));
    let unknown = named.iter().find(|rule| !known(rule)).cloned();
    unknown.map_or(Ok(()), |rule| Err(RefusalReason::NoSuchRule(rule)))
}

/// Returns the groups that must move to `to` before `group`.
pub(crate) fn goes_before<'a>(
    settings: &'a SettingsStore,
    group: &GroupName,
    to: &PlaneName,
) -> BTreeSet<&'a GroupName> {
    let rules = settings.config().iter().flat_map(|config| config.rules.values());
    rules.filter_map(|rule| rule.before(group, to)).flatten().collect()
}

/// Returns whether a safety rule makes the group give way to others when `to` has no room for all
/// of them.
pub(crate) fn gives_way(settings: &SettingsStore, group: &GroupName, to: &PlaneName) -> bool {
    let mut rules = settings.config().iter().flat_map(|config| config.rules.values());
    rules.any(|rule| rule.gives_way(group, to))
}

/// Returns the planes on which a group counts as present. It counts on both during a switchover,
/// which can still roll back, during a drill or a shift, which can return, and in a split.
pub(super) fn presence(ledger: &Ledger, group: &GroupName) -> Presence {
    let (Some(config), Some(route)) = (ledger.config(), ledger.routes().get(group)) else {
        return Presence::default();
    };
    if route.home.is_some() {
        return Presence([true; 2]);
    }
    let last = ledger.last_switchover(group);
    let moves = |last: &&Arc<Switchover>| !last.state.ended() || last.state == State::Stuck;
    let moving = last.filter(moves).filter(|_| !mutants::active(Mutant::M143MovingGroupNotCounted));
    let moving = moving.map(|last| [&last.from, &last.to]);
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
