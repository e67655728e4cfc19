//! Checks again, just before users move, the conditions under which a switchover was accepted. A
//! hook, a pause, a waking or a lease wait can lie in between. Since ruleset 12.
//!
//! A freeze is not among them: it ends a switchover only with `--abort`.

use biplane_model::mutants::{self, Mutant};
use biplane_model::reasons;

use super::start::holds_of_any_request;
use super::{Intent, Stage, optional};
use crate::ledger::facts::rules_against_manual_move;
use crate::ledger::{Ledger, RefusalReason, Ruleset};
use crate::policy::{Hold, MoveKind};
use crate::switchover::{Kind, Origin, Switchover};

impl Ledger {
    /// Returns the holds against a switchover that has neither fenced its source nor changed the
    /// route. A forced switchover has none.
    pub(crate) fn against_leaving(&self, switchover: &Switchover) -> Vec<Hold> {
        self.holds_at(&Intent::of(switchover), Stage::Leaving(switchover))
    }

    /// Returns the hold against giving the lease to the target.
    pub(crate) fn against_opening(&self, switchover: &Switchover) -> Option<Hold> {
        self.holds_at(&Intent::of(switchover), Stage::Opening(switchover)).into_iter().next()
    }

    /// Returns the hold against giving the lease back to the source.
    pub(crate) fn against_undoing(&self, switchover: &Switchover) -> Option<Hold> {
        self.holds_at(&Intent::of(switchover), Stage::Undoing(switchover)).into_iter().next()
    }
}

pub(super) fn leaving(ledger: &Ledger, intent: &Intent, switchover: &Switchover) -> Vec<Hold> {
    let mut holds = holds_against(ledger, switchover, MoveKind::Leaving);
    // The return of a drill may be urgent, which its record does not say.
    if matches!(intent.origin, Origin::Drill | Origin::SiteDrill | Origin::Failback) {
        let own = optional::holds(ledger, intent).into_iter();
        holds.extend(own.filter(|it| !matches!(it, Hold::Frozen(_))));
    }
    // An operator's own move gets only an alarm, because the operator may still want it.
    if intent.origin.is_optional() && switchover.is_overdue(ledger.time) {
        holds.push(Hold::Overdue);
    }
    holds
}

pub(super) fn opening(ledger: &Ledger, switchover: &Switchover) -> Vec<Hold> {
    holds_against(ledger, switchover, MoveKind::Opening)
}

/// A source that has failed gets no lease while the target is up. If both fail their checks, the cause
/// may be that the group runs nowhere.
pub(super) fn undoing(ledger: &Ledger, switchover: &Switchover) -> Vec<Hold> {
    let Switchover { group, from, to, .. } = switchover;
    let source = ledger.reported(group, from);
    let is_down = ledger.has(Ruleset::V14) && source.down > 0 && ledger.reported(group, to).good();
    Vec::from_iter(
        is_down.then(|| Hold::TargetNotGood(reasons::return_target_down(from, &source.reason()))),
    )
}

fn holds_against(ledger: &Ledger, switchover: &Switchover, point: MoveKind) -> Vec<Hold> {
    if !is_rechecked(ledger, switchover) {
        return Vec::new();
    }
    let Switchover { group, to, kind, .. } = switchover;
    let mut holds = Vec::from_iter(ledger.drained().get(to).cloned().map(Hold::TargetDrained));
    holds.extend(broken_rules(ledger, switchover));
    if *kind == Kind::Planned {
        holds.extend(ledger.followers_not_up(group, to));
    }
    holds.retain(|hold| hold.stops(point));
    holds.extend(holds_of_any_request(ledger, group, point));
    holds
}

fn is_rechecked(ledger: &Ledger, switchover: &Switchover) -> bool {
    ledger.has(Ruleset::V12)
        && switchover.kind != Kind::Forced
        && !mutants::active(Mutant::M140AdmittedOnce)
}

/// Returns the safety rules that the move would break now, except those that it has overridden.
fn broken_rules(ledger: &Ledger, switchover: &Switchover) -> Vec<Hold> {
    let Switchover { group, to, kind, skipped, .. } = switchover;
    // The rules count a group on its original plane throughout a drill, so it may always return.
    let drill = switchover.drill.and_then(|id| ledger.drills().kept.get(&id));
    if drill.is_some_and(|drill| drill.home == *to) {
        return Vec::new();
    }
    let mut rules = if kind.by_ballots() {
        ledger.rules_against(group, to, true)
    } else {
        rules_against_manual_move(ledger, group, to)
    };
    rules.retain(|(rule, _)| !skipped.iter().any(|it| it.is(&reasons::skipped_rule(rule))));
    rules.into_iter().map(|(rule, why)| Hold::Rule(rule.clone(), why)).collect()
}

pub(crate) fn check_holds(holds: impl IntoIterator<Item = Hold>) -> Result<(), RefusalReason> {
    let holds = Vec::from_iter(holds);
    if holds.is_empty() { Ok(()) } else { Err(RefusalReason::Held(holds)) }
}

/// Checks whether a paused switchover may continue. If not, it stays paused, so that the operator
/// can remove the obstacle.
pub(crate) fn check_resume(ledger: &Ledger, switchover: &Switchover) -> Result<(), RefusalReason> {
    // One operator may move a group that has failed, but not once it has recovered.
    if ledger.has(Ruleset::V12)
        && is_by_one_operator(switchover)
        && ledger.takes_two(&switchover.group)
    {
        return Err(RefusalReason::TwoPersons(switchover.group.clone()));
    }
    check_holds(ledger.against_leaving(switchover))
}

fn is_by_one_operator(switchover: &Switchover) -> bool {
    let Switchover { kind, by, drill, shift, .. } = switchover;
    let by_itself = kind.by_ballots()
        || switchover.is_failback()
        || switchover.is_of_follower()
        || switchover.origin.is_some_and(Origin::is_drill);
    !by_itself && drill.is_none() && shift.is_none() && by.kind() != Some("approved_author")
}
