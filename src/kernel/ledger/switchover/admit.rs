//! Checks whether a requested switchover may start. The command and its dry run use the same
//! functions: the command is refused with the first obstacle, and the dry run lists all of them.

use std::collections::BTreeSet;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, Reason, ReasonKind, RuleName, reasons};

use super::apply::new_switchover;
use super::checks::check_base;
use super::command::{Move, SwitchCommand};
use crate::ledger::author::shortened;
use crate::ledger::conditions::rules::known_rules;
use crate::ledger::facts::rules_against_manual_move;
use crate::ledger::since::ATTEMPTS_SINCE;
use crate::ledger::{AlarmKind, CONCERNS_SINCE, Evidence, KINDS_SINCE, Ledger, RefusalReason};
use crate::policy::{Hold, MoveKind, WhenBothDown};
use crate::switchover::{AcceptedLoss, Kind, State, Switchover, forced_skips};

/// The way in which an operator requests a switchover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authorization {
    /// One operator acts alone, and the switchover starts immediately.
    One,
    /// One operator proposes it, and a second must approve.
    Two,
}

/// Returns the first refusal in `against` as an error, if there is one.
pub(crate) fn fail_on_first(against: Vec<RefusalReason>) -> Result<(), RefusalReason> {
    against.into_iter().next().map_or(Ok(()), Err)
}

impl Ledger {
    /// Returns all obstacles to starting or proposing a switchover.
    pub fn against_switch(&self, command: &SwitchCommand, by: Authorization) -> Vec<RefusalReason> {
        let SwitchCommand { moved, kind, accept_loss, overrides, .. } = command;
        let mut against = Vec::new();
        match by {
            Authorization::One if self.takes_two(&moved.group) => {
                against.push(RefusalReason::TwoPersons(moved.group.clone()));
            }
            Authorization::One => {}
            Authorization::Two if self.ruleset() < KINDS_SINCE => {
                against.push(RefusalReason::NeedsRuleset(KINDS_SINCE));
            }
            Authorization::Two => {
                against.extend(
                    self.approvals.proposed_by_another(command).map(RefusalReason::AskOpen),
                );
            }
        }
        against.extend(against_proposer(self, command).map(RefusalReason::Proposer));
        against.extend(against_move(self, moved, *kind, *accept_loss));
        against.extend(against_rules(self, moved, overrides));
        against
    }
}

/// Returns the obstacle to a proposer's request, if any. A proposer may skip no check. It does not
/// count for the two-person rule either, or one operator with an AI assistant could move the group
/// alone.
fn against_proposer(ledger: &Ledger, command: &SwitchCommand) -> Option<Reason> {
    let SwitchCommand { moved, kind, accept_loss, overrides, by, proposer, .. } = command;
    if !proposer {
        return None;
    }
    if *kind != Kind::Planned || accept_loss.is_some() || !overrides.is_empty() {
        return Some(reasons::proposer_only_proposes(&by));
    }
    ledger.takes_two(&moved.group).then(|| reasons::proposer_is_no_second_person(&moved.group))
}

pub(crate) fn admit_switch(
    ledger: &Ledger,
    command: &SwitchCommand,
    by: Authorization,
) -> Result<Switchover, RefusalReason> {
    fail_on_first(ledger.against_switch(command, by))?;
    let SwitchCommand { moved, kind, by, reason, accept_loss, overrides, .. } = command;
    let mut switchover =
        wanted_switchover(ledger, moved, *kind, by, shortened(reason.clone()).into())?;
    switchover.skipped.extend(rules_broken(ledger, moved, overrides));
    switchover.handover.accepted_loss = *accept_loss;
    Ok(switchover)
}

/// Returns the safety rules that block the move, except those in `overrides`.
fn against_rules(
    ledger: &Ledger,
    moved: &Move,
    overrides: &BTreeSet<RuleName>,
) -> Vec<RefusalReason> {
    let mut against = Vec::from_iter(known_rules(ledger, overrides).err());
    let rules = rules_against_manual_move(ledger, &moved.group, &moved.to).into_iter();
    let others = rules.filter(|(rule, _)| !overrides.contains(*rule));
    let holds: Vec<Hold> = others.map(|(rule, why)| Hold::Rule(rule.clone(), why)).collect();
    if !holds.is_empty() {
        against.push(RefusalReason::Held(holds));
    }
    against
}

/// Returns the safety rules that the move breaks and that `overrides` names.
fn rules_broken(ledger: &Ledger, moved: &Move, overrides: &BTreeSet<RuleName>) -> Vec<Reason> {
    let rules = rules_against_manual_move(ledger, &moved.group, &moved.to).into_iter();
    let named = rules.filter(|(rule, _)| overrides.contains(*rule));
    named.map(|(rule, _)| reasons::skipped_rule(&rule)).collect()
}

/// Like `rules_broken`, but fails if a rule outside `overrides` blocks the move.
pub(crate) fn keep_rules(
    ledger: &Ledger,
    moved: &Move,
    overrides: &BTreeSet<RuleName>,
) -> Result<Vec<Reason>, RefusalReason> {
    fail_on_first(against_rules(ledger, moved, overrides))?;
    Ok(rules_broken(ledger, moved, overrides))
}

/// Returns a new switchover if it may start, including by the safety rules.
pub(crate) fn admit(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    let switchover = admit_return(ledger, moved, kind, by, cause)?;
    fail_on_first(against_rules(ledger, moved, &BTreeSet::new()))?;
    Ok(switchover)
}

/// Like `admit`, but ignores the safety rules. This is safe for a drill's return, because the rules
/// count the group as present on its original plane throughout the drill.
pub(crate) fn admit_return(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    by: &str,
    cause: Reason,
) -> Result<Switchover, RefusalReason> {
    fail_on_first(against_move(ledger, moved, kind, None))?;
    wanted_switchover(ledger, moved, kind, by, cause)
}

/// Returns the obstacles to a move, apart from the safety rules.
fn against_move(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    accepted: Option<AcceptedLoss>,
) -> Vec<RefusalReason> {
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
    if route.plane == *to && !ledger.is_split(group) && !(forced && may_not_act(ledger, group, to))
    {
        let is_stopped = ledger.ruleset() >= CONCERNS_SINCE
            && ledger.database(group).is_some()
            && may_not_act(ledger, group, to);
        against.push(if is_stopped {
            RefusalReason::Database(reasons::database_stopped_by_a_move(to))
        } else {
            RefusalReason::AlreadyThere(to.clone())
        });
    }
    let mut holds = holds_against(ledger, moved, kind, accepted);
    if let Some(why) = ledger.maintenance(group) {
        // The advice for this hold is to accept a loss, which ends no maintenance.
        holds.retain(|hold| !matches!(hold, Hold::TargetLacksData(_)));
        against.push(RefusalReason::Database(why));
    }
    against.extend(holds.into_iter().map(|hold| RefusalReason::Held(vec![hold])));
    let unable = ledger.against_takeover(group, to).filter(|_| kind == Kind::Planned);
    against.extend(unable.map(RefusalReason::Database));
    against
}

/// Returns the holds against a requested move, apart from the safety rules.
fn holds_against(
    ledger: &Ledger,
    moved: &Move,
    kind: Kind,
    accepted: Option<AcceptedLoss>,
) -> Vec<Hold> {
    let Move { group, to, .. } = moved;
    let move_kind = if kind == Kind::Planned { MoveKind::Planned } else { MoveKind::Forced };
    // These holds depend on the request: its target, its kind and the loss that it accepts.
    let mut holds = Vec::from_iter(ledger.against_leaving_leader(group, to));
    if ledger.in_flight(group) && !(kind == Kind::Forced && waits_for_holders(ledger, group)) {
        holds.push(Hold::InFlight);
    }
    holds.extend(ledger.against_fence(group, to, accepted).map(Hold::TargetLacksData));
    if kind == Kind::Planned {
        holds.extend(unmeasured_lag(ledger, group).map(Hold::TargetLacksData));
    }
    let excluded = ledger.drained().get(to);
    let excluded = excluded.filter(|_| !mutants::active(Mutant::M76PlannedToDrained));
    holds.extend(excluded.cloned().map(Hold::TargetDrained));
    holds.extend(refuses_for_both(ledger, group).then_some(Hold::BothDown));
    holds.extend(ledger.followers_not_up(group, to));
    holds.retain(|hold| hold.stops(move_kind));
    holds.extend(holds_of_any_request(ledger, group, move_kind));
    holds
}

/// Returns the alarm about a replication program that keeps failing. A planned switchover would stop
/// the service, wait for that program in vain, and return.
fn unmeasured_lag(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let text = &ledger.alarms_kept().about(AlarmKind::Lag, group.as_str())?.condition.text;
    (ledger.ruleset() >= ATTEMPTS_SINCE && text.is_kind(ReasonKind::LagUnmeasured))
        .then(|| text.clone())
}

/// Returns the holds that stop a kind of move whatever the request says, as they stop a failover.
pub(super) fn holds_of_any_request(
    ledger: &Ledger,
    group: &GroupName,
    kind: MoveKind,
) -> Vec<Hold> {
    let facts = ledger.facts(group, Evidence::Reports);
    let mut holds = facts.map(|facts| facts.holds_against(kind)).unwrap_or_default();
    holds.retain(|hold| {
        !matches!(
            hold,
            Hold::Follows(_)
                | Hold::InFlight
                | Hold::TargetLacksData(_)
                | Hold::TargetDrained(_)
                | Hold::BothDown
                | Hold::Rule(..)
        )
    });
    holds
}

/// Builds the record of a requested switchover, before its first step.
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
    // The route already points to the target, so this switchover ends a split or reactivates a
    // fenced plane. Its source is then the other plane, which has users or may hold the lease.
    if route.plane == moved.to
        && let Some(other) = ledger.settings.other_plane(&moved.to)
    {
        switchover.from = other.clone();
    }
    Ok(switchover)
}

/// Returns whether the group is exclusive and `plane` does not hold its lease.
fn may_not_act(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let lease = ledger.tenure(group);
    lease.is_some_and(|lease| lease.active().is_none_or(|(active, _)| active != plane))
}

/// Returns whether the group's switchover is waiting for lease holders to stop or start, including
/// during a rollback. An operator may then force another switchover.
fn waits_for_holders(ledger: &Ledger, group: &GroupName) -> bool {
    let last = ledger.last_switchover(group);
    last.is_some_and(|last| match last.state {
        State::Fencing | State::Activating => true,
        State::Undoing => ledger.tenure(group).is_some(),
        _ => false,
    })
}

/// Returns whether both planes are unhealthy according to the reports, and the group's policy
/// refuses a planned switchover in that case.
fn refuses_for_both(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.facts(group, Evidence::Reports).is_some_and(|facts| {
        facts.policy.when_both_down == WhenBothDown::Refuse
            && facts.source.out(facts.out_when, facts.policy.degraded_is_out)
            && !facts.target.good()
            && ledger.wake_hook(group).is_none()
    })
}
