//! Safety rules over sets of groups: how many may be on a plane, how many must stay there, and in
//! which order they move. All functions are pure.
//!
//! The rules restrict every move of a healthy group. They keep a group on a failed plane only if a
//! rule lists it in `yields`.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, PlaneName, Reason, RuleName, reasons};
use serde::{Deserialize, Serialize};

/// The constraint that a rule places on its groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Demand {
    /// At least `count` of the groups must stay on the plane.
    AtLeast { count: usize },
    /// At most `count` of the groups may be on the plane.
    AtMost {
        count: usize,
        /// Groups that yield: they stay on a failed plane if the other plane has no room. When a
        /// group that does not yield fails over, they are not counted towards `count`.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        yields: BTreeSet<GroupName>,
    },
    /// In an evacuation or a failback, the rule's groups move after `groups`.
    After { groups: BTreeSet<GroupName> },
    /// The rule's groups may move to a plane only if all of `groups` are already there.
    Gate { groups: BTreeSet<GroupName> },
}

/// A safety rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub demand: Demand,
    /// The groups that the rule applies to.
    pub of: BTreeSet<GroupName>,
    /// The plane that the rule applies to, or `None` for both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<PlaneName>,
}

/// The planes on which a group counts, in the order of the cluster file: where it is, where it is
/// moving, and where it may return.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Presence(pub [bool; 2]);

impl Presence {
    /// Returns whether the group is on `plane` only, and is not moving.
    const fn stays(self, plane: usize) -> bool {
        self.0[plane] && !self.0[1 - plane]
    }
}

/// A proposed move, to be checked against the rules.
#[derive(Clone, Copy, Debug)]
pub struct ProposedMove<'a> {
    pub group: &'a GroupName,
    /// The planes, in the order of the cluster file.
    pub planes: [&'a PlaneName; 2],
    /// Index of the target in `planes`.
    pub to: usize,
    /// Whether the group's active plane has failed.
    pub out: bool,
}

impl Rule {
    fn binds(&self, plane: &PlaneName) -> bool {
        self.on.as_ref().is_none_or(|on| on == plane)
    }

    /// Returns how the move would break this rule, or `None` if it would not.
    pub fn against(
        &self,
        going: &ProposedMove<'_>,
        presence: impl Fn(&GroupName) -> Presence,
    ) -> Option<Reason> {
        let ProposedMove { group, planes, to, out } = *going;
        if !self.of.contains(group) {
            return None;
        }
        let others = self.of.iter().filter(|other| *other != group);
        match &self.demand {
            Demand::AtLeast { count } => {
                let from = planes[1 - to];
                let left = others.filter(|other| presence(other).stays(1 - to)).count();
                (!out && self.binds(from) && left < *count)
                    .then(|| reasons::rule_at_least(&left, &self.of, &from, &count))
            }
            Demand::AtMost { count, yields } => {
                let gives_way = !out || yields.contains(group);
                let counted = others.filter(|other| gives_way || !yields.contains(*other));
                let there: Vec<&GroupName> =
                    counted.filter(|other| presence(other).0[to]).collect();
                (self.binds(planes[to]) && there.len() >= *count)
                    .then(|| reasons::rule_at_most(&count, &self.of, &planes[to], &there))
            }
            Demand::After { .. } => None,
            Demand::Gate { groups } => {
                let first = groups.iter().find(|first| !presence(first).stays(to));
                let first = first.filter(|_| !out && self.binds(planes[to]))?;
                Some(reasons::rule_gate(&first, &planes[to]))
            }
        }
    }

    /// Returns how the current placement breaks this rule, or `None` if it does not. Only a move
    /// can break an ordering rule.
    pub fn broken(
        &self,
        planes: [&PlaneName; 2],
        presence: impl Fn(&GroupName) -> Presence,
    ) -> Option<String> {
        let all = join_names(&self.of);
        (0..2).filter(|plane| self.binds(planes[*plane])).find_map(|plane| {
            let on = planes[plane];
            match &self.demand {
                Demand::AtLeast { count } => {
                    let there = self.of.iter().filter(|group| presence(group).0[plane]).count();
                    (there < *count)
                        .then(|| format!("{there} of {all} are on {on}, and {count} have to be"))
                }
                Demand::AtMost { count, .. } => {
                    let stays = |group: &&GroupName| presence(group).stays(plane);
                    let there = self.of.iter().filter(stays).count();
                    (there > *count).then(|| {
                        format!("{there} of {all} are on {on}, and at most {count} may be")
                    })
                }
                Demand::After { .. } | Demand::Gate { .. } => None,
            }
        })
    }

    /// Returns whether `group` yields to other groups on the plane `to`.
    pub fn gives_way(&self, group: &GroupName, to: &PlaneName) -> bool {
        matches!(&self.demand, Demand::AtMost { yields, .. } if yields.contains(group) && self.binds(to))
    }

    /// Returns the groups that must move before this rule's groups, if this is an ordering rule.
    pub const fn first(&self) -> Option<&BTreeSet<GroupName>> {
        match &self.demand {
            Demand::After { groups } | Demand::Gate { groups } => Some(groups),
            _ => None,
        }
    }

    /// Returns the groups that must be on `to` before `group` moves there.
    pub fn before(&self, group: &GroupName, to: &PlaneName) -> Option<&BTreeSet<GroupName>> {
        self.first().filter(|_| self.of.contains(group) && self.binds(to))
    }
}

fn join_names<'a>(groups: impl IntoIterator<Item = &'a GroupName>) -> String {
    groups.into_iter().map(GroupName::as_str).collect::<Vec<_>>().join(", ")
}

/// A defect that makes a set of rules unacceptable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trap {
    /// The rule to change.
    pub rule: RuleName,
    /// A description of the problem, with an example.
    pub what: String,
    /// The suggested fix.
    pub write: String,
}

/// Finds rules that could keep users on a failed plane, for any placement of the groups and either
/// plane failing. Also finds cycles of ordering rules, in which no group could move first.
///
/// Moves away from a failed plane only add groups to the other one, and `at_least` and `gate` do
/// not apply to failovers. So users are trapped exactly when an `at_most` rule has more groups that
/// do not yield than its `count`.
pub fn traps(rules: &BTreeMap<RuleName, Rule>, planes: [&PlaneName; 2]) -> Vec<Trap> {
    let full = rules.iter().filter_map(|(name, rule)| no_room(name, rule, planes));
    let circles = [0, 1].into_iter().filter_map(|to| find_cycle(rules, planes[to]));
    let mut traps: Vec<Trap> = full.chain(circles).collect();
    traps.dedup_by(|one, other| one.rule == other.rule);
    traps
}

/// Detects an `at_most` rule with more groups that do not yield than it has room for.
fn no_room(name: &RuleName, rule: &Rule, planes: [&PlaneName; 2]) -> Option<Trap> {
    let Demand::AtMost { count, yields } = &rule.demand else { return None };
    let firm: Vec<&GroupName> = rule.of.difference(yields).collect();
    let (there, left) = firm.split_at_checked(*count)?;
    let left = left.first()?;
    let to = usize::from(rule.binds(planes[1]));
    let (to, from) = (planes[to], planes[1 - to]);
    let with = if there.is_empty() {
        String::new()
    } else {
        format!(" while {} is on {to}", join_names(there.iter().copied()))
    };
    Some(Trap {
        rule: name.clone(),
        what: format!("if {from} failed{with}, {left} could not leave it"),
        write: format!(
            "list the groups that stay on the failed plane, yields = [\"{left}\", …], so that at most {count} others remain"
        ),
    })
}

/// Detects groups that would wait for each other on a move to `to`.
fn find_cycle(rules: &BTreeMap<RuleName, Rule>, to: &PlaneName) -> Option<Trap> {
    let mut waits: BTreeMap<&GroupName, BTreeSet<&GroupName>> = BTreeMap::new();
    for rule in rules.values() {
        for group in &rule.of {
            waits.entry(group).or_default().extend(rule.before(group, to).into_iter().flatten());
        }
    }
    // Repeatedly remove the groups that wait for no remaining group.
    loop {
        let goes = |group: &GroupName| {
            waits
                .get(group)
                .is_some_and(|before| !before.iter().any(|one| waits.contains_key(*one)))
        };
        let free: Vec<&GroupName> = waits.keys().copied().filter(|group| goes(group)).collect();
        if free.is_empty() {
            break;
        }
        for group in free {
            waits.remove(group);
        }
    }
    // Each remaining group waits for another remaining one, so following them leads into a cycle.
    let mut met: Vec<&GroupName> = Vec::new();
    let mut next = *waits.keys().next()?;
    while !met.contains(&next) {
        met.push(next);
        next = waits.get(next)?.iter().copied().find(|first| waits.contains_key(*first))?;
    }
    let circle = &met[met.iter().position(|group| *group == next)?..];
    let within = |before: &BTreeSet<GroupName>| circle.iter().any(|one| before.contains(*one));
    let rule = rules
        .iter()
        .find(|(_, rule)| circle.iter().any(|group| rule.before(group, to).is_some_and(within)));
    Some(Trap {
        rule: rule?.0.clone(),
        what: format!(
            "{} would each go to {to} after another of them: none could ever go first",
            join_names(circle.iter().copied())
        ),
        write: "leave one of them out".to_owned(),
    })
}

#[cfg(test)]
mod tests;
