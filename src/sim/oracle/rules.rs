//! Oracle for safety rules, which limit where groups may run and in which order they move: after a
//! long healthy period, no switchover breaks a rule unless its record lists that rule as skipped.
//! Even in an outage, a group that a rule names in `yields` does not move to a plane that has
//! reached the rule's `at_most` limit.
//!
//! The planes of the other groups are inferred from their switchovers. A group that is moving takes
//! room on both planes, and stays on neither, so of two moves at the same moment the second must
//! give way. Where the plane is uncertain, the oracle reports nothing.

use std::collections::BTreeSet;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Cluster;
use biplane_kernel::policy::{Demand, Rule};
use biplane_kernel::switchover::{DONE_STEPS, Kind, State, Step, Switchover};
use biplane_model::{GroupName, LedgerTime, PlaneName, SwitchoverId};

use super::{Book, Finding, Oracle};
use crate::queue::{Micros, SECOND};
use crate::service::Cause;

/// A generous bound on the time until observers' reports reflect the true health.
const LONG: Micros = 10 * SECOND;

/// The switchovers already checked.
#[derive(Clone, Debug, Default)]
pub(super) struct Rules(BTreeSet<SwitchoverId>);

impl Oracle for Rules {
    fn name(&self) -> &'static str {
        "rules"
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for (id, s) in view.ledger.switchovers().iter().rev() {
            if !self.0.insert(*id) {
                break;
            }
            let Some(cluster) = book.settings.at(id.index) else { continue };
            let decided = book.committed(id.index).map(|entry| entry.born);
            let well = book.well_since.zip(decided);
            // A drill's return needs no check, because the group still counts towards the limits of
            // the plane that it left.
            let drill = s.drill.and_then(|drill| view.ledger.drills().kept.get(&drill));
            let homeward = drill.is_some_and(|drill| drill.home == s.to);
            let comes_back = homeward || turns_back(view, s);
            if comes_back {
                continue;
            }
            // Failing users are an outage too. The oracle `users` checks that they did fail.
            let users_fail = matches!(Cause::of(view, s), Some(Cause::Errors(_)))
                || view.ledger.groups().get(&s.group).is_some_and(|it| it.user_errors.is_some());
            let calm = !users_fail && well.is_some_and(|(since, decided)| since + LONG < decided);
            judge(view, cluster, s, |rule| calm || always_binds(rule, &s.group))?;
        }
        Ok(())
    }
}

/// Returns whether the switchover reverses one that it overtook. The group counts towards the
/// limits of its original plane until the overtaken switchover has ended.
fn turns_back(view: &View, s: &Switchover) -> bool {
    let mut before = view.ledger.switchovers().range(..s.id).rev().map(|(_, other)| other);
    let last = before.find(|other| other.group == s.group);
    last.is_some_and(|last| last.state == State::Overtaken && last.from == s.to)
}

/// Returns whether the rule applies to the group even during an outage.
fn always_binds(rule: &Rule, group: &GroupName) -> bool {
    matches!(&rule.demand, Demand::AtMost { yields, .. } if yields.contains(group))
}

fn judge(view: &View, cluster: &Cluster, s: &Switchover, binds: impl Fn(&Rule) -> bool) -> Finding {
    for (name, rule) in cluster.rules.iter().filter(|(_, rule)| binds(rule)) {
        let named = s.skipped.iter().any(|skip| *skip == format!("rule {name}"));
        if !named && rule.of.contains(&s.group) && is_broken(view, cluster, rule, s) {
            return Err(format!(
                "{} moves {} to {}, and breaks the rule {name}",
                s.id, s.group, s.to
            ));
        }
    }
    Ok(())
}

fn is_broken(view: &View, cluster: &Cluster, rule: &Rule, s: &Switchover) -> bool {
    let binds = |plane: &PlaneName| rule.on.as_ref().is_none_or(|on| on == plane);
    let place = |group: &GroupName| place(view, cluster, group, s);
    // A forced switchover may only renew the lease of the plane that the group is on.
    let moves = |group: &GroupName| s.kind != Kind::Forced && is_moving(view, group, s);
    let others = || rule.of.iter().filter(|group| **group != s.group);
    match &rule.demand {
        Demand::AtMost { count, .. } => {
            let there = others().filter(|group| moves(group) || place(group) == Some(&s.to));
            binds(&s.to) && there.count() >= *count
        }
        Demand::AtLeast { count } => {
            let left = others().filter(|group| place(group).is_none_or(|on| *on == s.from));
            binds(&s.from) && left.filter(|group| !moves(group)).count() < *count
        }
        Demand::After { groups } => {
            let all = s.evacuation.and_then(|it| view.ledger.evacuations().get(&it));
            let waits = |first: &GroupName| {
                all.is_some_and(|it| it.waiting.contains(first) || it.moving.contains_key(first))
            };
            groups.iter().any(waits)
        }
        Demand::Gate { groups } => {
            binds(&s.to) && groups.iter().any(|group| moves(group) || place(group) == Some(&s.from))
        }
    }
}

/// Returns whether a switchover of `group` was surely under way when switchover `then` began.
fn is_moving(view: &View, group: &GroupName, then: &Switchover) -> bool {
    let mut before = view.ledger.switchovers().range(..then.id).rev().map(|(_, s)| s);
    let Some(last) = before.find(|s| s.group == *group) else { return false };
    let is_end = |name: &str| {
        DONE_STEPS.contains(&name) || ["abandoned", "undone", "overtaken"].contains(&name)
    };
    let began = then.steps.iter().find(|step| step.step == Step::Decided);
    match last.steps.iter().find(|step| is_end(&step.step)) {
        Some(ended) => began.is_some_and(|began| began.at < ended.at),
        None => !last.state.ended(),
    }
}

/// Returns the plane that `group` was on when switchover `then` began, or `None` if that is
/// uncertain.
fn place<'a>(
    view: &'a View,
    cluster: &'a Cluster,
    group: &GroupName,
    then: &Switchover,
) -> Option<&'a PlaneName> {
    let shifts = &view.ledger.shifts().kept;
    if shifts.values().any(|shift| shift.group == *group) {
        return None;
    }
    let before = view.ledger.switchovers().range(..then.id).rev();
    let Some(last) = before.map(|(_, s)| s).find(|s| s.group == *group) else {
        return cluster.groups.get(group).map(|settings| &settings.home);
    };
    let time = |s: &Switchover, first: bool| -> Option<LedgerTime> {
        if first { s.steps.first() } else { s.steps.last() }.map(|step| step.at)
    };
    let over = time(last, false) < time(then, true);
    match last.state {
        State::Done if over => Some(&last.to),
        State::Undone if over => Some(&last.from),
        _ => None,
    }
}
