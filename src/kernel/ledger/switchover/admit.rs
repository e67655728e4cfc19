//! Whether a move that a person wants may begin now. The command and its dry run are judged here, by the same functions: the command is
//! refused with the first reason, the dry run shows all of them.

use std::collections::BTreeSet;

use super::apply::new_switchover;
use super::checks::check_base;
use super::command::{Move, SwitchCommand};
use crate::domain::{GroupName, PlaneName, Reason, RuleName, reasons};
use crate::ledger::author::shortened;
use crate::ledger::facts::rules_against_a_wish;
use crate::ledger::guard::rules::known_rules;
use crate::ledger::{Evidence, KINDS_SINCE, Ledger, RefusalReason};
use crate::mutants::{self, Mutant};
use crate::policy::{Hold, WhenBothDown};
use crate::switchover::{Kind, State, Switchover, forced_skips};

/// Who wants a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum By {
    /// One person: it begins at once.
    One,
    /// One person, who asks another one to approve.
    Two,
}

/// The command is refused with the first of them.
pub(crate) fn unless(against: Vec<RefusalReason>) -> Result<(), RefusalReason> {
    against.into_iter().next().map_or(Ok(()), Err)
}

/// Everything that keeps a switch from beginning now, or from being proposed.
pub fn against_switch(ledger: &Ledger, command: &SwitchCommand, by: By) -> Vec<RefusalReason> {
    let SwitchCommand { moved, kind, overrides, .. } = command;
    let mut against = Vec::new();
    match by {
        By::One if takes_two(ledger, &moved.group) => {
            against.push(RefusalReason::TwoPersons(moved.group.clone()));
        }
        By::One => {}
        By::Two if ledger.ruleset() < KINDS_SINCE => {
            against.push(RefusalReason::NeedsRuleset(KINDS_SINCE));
        }
        By::Two => {
            against
                .extend(ledger.approvals.proposed_by_another(command).map(RefusalReason::AskOpen));
        }
    }
    against.extend(against_proposer(ledger, command).map(RefusalReason::Proposer));
    against.extend(against_move(ledger, moved, *kind));
    against.extend(against_rules(ledger, moved, overrides));
    against
}

/// A proposer skips no check. It is not one of two persons either: an operator could then move the group alone, with an assistant.
fn against_proposer(ledger: &Ledger, command: &SwitchCommand) -> Option<Reason> {
    let SwitchCommand { moved, kind, accept_loss, overrides, by, proposer, .. } = command;
    if !proposer {
        return None;
    }
    if *kind != Kind::Planned || accept_loss.is_some() || !overrides.is_empty() {
        return Some(reasons::proposer_only_proposes(&by));
    }
    takes_two(ledger, &moved.group).then(|| reasons::proposer_is_no_second_person(&moved.group))
}

pub(crate) fn admit_switch(
    ledger: &Ledger,
    command: &SwitchCommand,
    by: By,
) -> Result<Switchover, RefusalReason> {
    unless(against_switch(ledger, command, by))?;
    let SwitchCommand { moved, kind, by, reason, accept_loss, overrides, .. } = command;
    let mut switchover =
        wanted_switchover(ledger, moved, *kind, by, shortened(reason.clone()).into())?;
    switchover.skipped.extend(rules_broken(ledger, moved, overrides));
    switchover.handover.accepted_loss = *accept_loss;
    Ok(switchover)
}

/// The safety rules that keep a group where it is, but for those that somebody names.
fn against_rules(
    ledger: &Ledger,
    moved: &Move,
    overrides: &BTreeSet<RuleName>,
) -> Vec<RefusalReason> {
    let mut against = Vec::from_iter(known_rules(ledger, overrides).err());
    let rules = rules_against_a_wish(ledger, &moved.group, &moved.to).into_iter();
    let others = rules.filter(|(rule, _)| !overrides.contains(*rule));
    let holds: Vec<Hold> = others.map(|(rule, why)| Hold::Rule(rule.clone(), why)).collect();
    if !holds.is_empty() {
        against.push(RefusalReason::Held(holds));
    }
    against
}

/// The safety rules that are broken because somebody named them.
fn rules_broken(ledger: &Ledger, moved: &Move, overrides: &BTreeSet<RuleName>) -> Vec<Reason> {
    let rules = rules_against_a_wish(ledger, &moved.group, &moved.to).into_iter();
    let named = rules.filter(|(rule, _)| overrides.contains(*rule));
    named.map(|(rule, _)| reasons::skipped_rule(&rule)).collect()
}

/// The same; an error while there is another one.
pub(crate) fn keep_rules(
    ledger: &Ledger,
    moved: &Move,
    overrides: &BTreeSet<RuleName>,
) -> Result<Vec<Reason>, RefusalReason> {
    unless(against_rules(ledger, moved, overrides))?;
    Ok(rules_broken(ledger, moved, overrides))
}

/// A switchover that somebody may begin now.
pub(crate) fn admit(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    let switchover = admit_home(ledger, moved, kind, by, cause)?;
    unless(against_rules(ledger, moved, &BTreeSet::new()))?;
    Ok(switchover)
}

/// The same, whatever the safety rules say: the place of a group that is away for a drill was kept for it.
pub(crate) fn admit_home(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    unless(against_move(ledger, moved, kind))?;
    wanted_switchover(ledger, moved, kind, by, cause)
}

/// What speaks against a move, whatever the safety rules say.
fn against_move(ledger: &Ledger, moved: &Move, kind: Kind) -> Vec<RefusalReason> {
    let Move { group, to, .. } = moved;
    let Some(config) = ledger.config() else { return vec![RefusalReason::NotConfigured] };
    let Some(route) = ledger.routes().get(group) else {
        return vec![RefusalReason::NoSuchGroup(group.clone())];
    };
    let mut against = Vec::from_iter(check_base(ledger, moved).err());
    if config.plane_index(to).is_none() {
        against.push(RefusalReason::NoSuchPlane(to.clone()));
        return against;
    }
    let forced = kind == Kind::Forced;
    if route.plane == *to && !(forced && may_not_act(ledger, group, to)) {
        against.push(RefusalReason::AlreadyThere(to.clone()));
    }
    let mut held = |hold| against.push(RefusalReason::Held(vec![hold]));
    if ledger.in_flight(group) && !(forced && waits_for_holders(ledger, group)) {
        held(Hold::InFlight);
    }
    if kind == Kind::Planned {
        let any = mutants::active(Mutant::M76PlannedToDrained);
        if let Some(why) = ledger.drained().get(to).filter(|_| !any) {
            held(Hold::TargetDrained(why.clone()));
        }
        if refuses_for_both(ledger, group) {
            held(Hold::BothDown);
        }
    }
    against
}

/// The switchover itself, with nothing done yet.
fn wanted_switchover(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    let route = ledger.routes().get(&moved.group);
    let route = route.ok_or_else(|| RefusalReason::NoSuchGroup(moved.group.clone()))?;
    let mut switchover = new_switchover(ledger, moved, route, kind, by, cause);
    if kind == Kind::Forced {
        switchover.skipped = forced_skips();
    }
    // A plane that was fenced is opened again: whoever may act instead is the one that is left.
    if route.plane == moved.to
        && let Some(other) = ledger.settings.other_plane(&moved.to)
    {
        switchover.from = other.clone();
    }
    Ok(switchover)
}

/// Whether an exclusive group is routed to a plane that may not act.
fn may_not_act(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let tenure = ledger.tenure(group);
    tenure.is_some_and(|tenure| tenure.active().is_none_or(|(active, _)| active != plane))
}

/// Whether the group's switchover waits for holders to stop or to start, on its way back too: a person may want another one.
fn waits_for_holders(ledger: &Ledger, group: &GroupName) -> bool {
    let last = ledger.last_switchover(group);
    last.is_some_and(|last| match last.state {
        State::Fencing | State::Activating => true,
        State::Undoing => ledger.tenure(group).is_some(),
        _ => false,
    })
}

/// Whether both planes are bad by the live reports, and the group's policy refuses a planned move then.
fn refuses_for_both(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.facts(group, Evidence::Reports).is_some_and(|facts| {
        facts.policy.when_both_down == WhenBothDown::Refuse
            && facts.source.out(facts.out_when, facts.policy.degraded_is_out)
            && !facts.target.good()
    })
}

/// Whether one person alone may not move the group: two have to want it, while it is well where it is.
pub fn takes_two(ledger: &Ledger, group: &GroupName) -> bool {
    let settings = ledger.settings.group(group);
    let users = ledger.routes().get(group).map(|route| &route.plane);
    // Users of an exclusive group may be sent to where nobody acts.
    let served = ledger
        .tenure(group)
        .is_none_or(|tenure| tenure.active().is_some_and(|(plane, _)| Some(plane) == users));
    settings.is_some_and(|settings| settings.two_persons)
        && served
        && ledger
            .facts(group, Evidence::Reports)
            .is_some_and(|facts| facts.source.rehearsed || facts.source.good())
}
