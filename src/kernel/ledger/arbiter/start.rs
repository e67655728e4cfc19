//! The obstacles to the start of a move that is no failover.

use std::collections::BTreeSet;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, Reason, ReasonKind, RuleName, reasons};

use super::{Intent, before_14, optional};
use crate::ledger::conditions::rules::known_rules;
use crate::ledger::facts::rules_against_manual_move;
use crate::ledger::switchover::checks::check_base;
use crate::ledger::{AlarmKind, Evidence, Ledger, Move, RefusalReason, Ruleset};
use crate::policy::{Hold, MoveKind, WhenBothDown};
use crate::switchover::{AcceptedLoss, Kind, Origin, State};

pub(super) fn obstacles(ledger: &Ledger, intent: &Intent) -> Vec<RefusalReason> {
    let Intent { moved, origin, kind, accepted_loss, overrides, .. } = intent;
    let own = match origin.is_optional() {
        true if ledger.has(Ruleset::V14) => optional::check(ledger, intent),
        true => before_14::check(ledger, intent),
        false => Ok(()),
    };
    let mut against = Vec::from_iter(own.err());
    // A reopening moves no users, and a split returns by a shift.
    if matches!(origin, Origin::Reopening | Origin::SplitReturn) {
        return against;
    }
    against.extend(against_move(ledger, moved, *kind, *accepted_loss));
    if !is_exempt_from_rules(ledger, intent) {
        against.extend(against_rules(ledger, moved, overrides));
    }
    against
}

/// Returns whether the safety rules leave the move alone. They count a drilled group on its original
/// plane all along, and a follower is of no use away from its leader.
fn is_exempt_from_rules(ledger: &Ledger, intent: &Intent) -> bool {
    match intent.origin {
        Origin::Follower | Origin::DrillReturn => true,
        Origin::SiteDrillReturn | Origin::EvacuationReturn => {
            ledger.owes_return(&intent.moved.group)
        }
        _ => false,
    }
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
pub(super) fn rules_broken(
    ledger: &Ledger,
    moved: &Move,
    overrides: &BTreeSet<RuleName>,
) -> Vec<Reason> {
    let rules = rules_against_manual_move(ledger, &moved.group, &moved.to).into_iter();
    let named = rules.filter(|(rule, _)| overrides.contains(*rule));
    named.map(|(rule, _)| reasons::skipped_rule(&rule)).collect()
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
        let is_stopped = ledger.has(Ruleset::V13)
            && ledger.database(group).is_some()
            && may_not_act(ledger, group, to);
        against.push(if is_stopped {
            RefusalReason::Database(reasons::database_stopped_by_a_move(to))
        } else {
            RefusalReason::AlreadyThere(to.clone())
        });
    }
    let mut holds = holds_against(ledger, moved, kind, accepted);
    if let Some(why) = ledger.maintenance_against_move(group) {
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
    (ledger.has(Ruleset::V13) && text.is_kind(ReasonKind::LagUnmeasured)).then(|| text.clone())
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
