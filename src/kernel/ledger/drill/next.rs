//! Determines the next step of a drill. This module only reads the ledger, so every node gets the
//! same result.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{LedgerTime, PlaneName, Reason, SwitchoverId, Verdict, reasons};

use super::data::{DataStep, after_row, is_rejoining, new_row, next_of_due, next_of_preparing};
use super::fault::{FaultStep, next_of_fault, next_of_unmoved};
use crate::drill::{Drill, DrillKind, State};
use crate::ledger::arbiter::Intent;
use crate::ledger::arbiter::way_back::Return;
use crate::ledger::limits::RETURN_WITHIN;
use crate::ledger::{Evidence, GroupState, Ledger, Ruleset};
use crate::policy::{Decision, PlaneSum};
use crate::switchover::{self, Origin, Switchover};

/// The next step of a drill.
#[derive(Debug)]
pub(crate) enum NextDrillStep {
    /// The wait for a database's first test row is over, so the group may leave.
    Leave,
    /// The record of a database's test rows changes.
    Data(DataStep),
    /// The fault that gateways inject was noticed, or must end.
    Fault(FaultStep),
    /// The drill's shift has begun this switchover, which thereby is the drill's.
    Shifted(SwitchoverId),
    /// The group has reached the other plane. The fields are the ledger time of the arrival, and
    /// any steps that were skipped.
    Arrived(LedgerTime, Option<Reason>),
    /// The group is unhealthy on the other plane. The flag is set if the quorum may fail it over,
    /// which then takes precedence.
    Troubled(Reason, bool),
    /// The group must switch back.
    Return,
    /// Users did not reach the other plane in time.
    Late(Reason),
    /// The attempt to switch back failed without changing anything.
    Missed(Reason),
    /// The drill ends with this verdict.
    End(Verdict, Reason),
}

/// Returns the next step of a drill, or `None` while it waits.
pub(super) fn next_of_drill(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    if drill.state == State::Ended {
        return None;
    }
    let Some(state) = ledger.groups().get(&drill.group) else {
        return Some(NextDrillStep::End(Verdict::Interrupted, reasons::group_removed()));
    };
    let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
    let newest = last.filter(|last| last.id.index >= drill.id.index);
    let shift = drill.fault.as_ref().and_then(|fault| fault.shift);
    if let Some(last) =
        newest.filter(|it| it.drill.is_none() && shift.is_some() && it.shift == shift)
    {
        return Some(NextDrillStep::Shifted(last.id));
    }
    if let Some(other) = newest.filter(|last| last.drill != Some(drill.id)) {
        let Switchover { id, kind, cause, .. } = &**other;
        let why = reasons::interrupted_by_switchover(&id, &kind, &cause);
        return Some(NextDrillStep::End(Verdict::Interrupted, why));
    }
    if drill.kind == DrillKind::Controllers {
        return next_of_controllers(ledger, drill);
    }
    if let Some(step) = new_row(ledger, drill).or_else(|| next_of_fault(ledger, drill)) {
        return Some(step);
    }
    match (drill.state, newest) {
        (State::Leaving, None) if drill.is_preparing() => match &state.frozen {
            Some(why) => {
                Some(NextDrillStep::End(Verdict::Interrupted, reasons::drill_frozen(&why)))
            }
            None => next_of_preparing(ledger, drill),
        },
        (State::Leaving, None) if drill.kind.injects() => next_of_unmoved(ledger, drill),
        (State::Leaving, None) => next_of_rehearsed(ledger, drill, state),
        (State::Leaving, Some(away)) => {
            next_of_leaving(drill, state, away).or_else(|| next_of_late(ledger, drill, away))
        }
        (State::Away, _) => {
            next_of_away(ledger, drill, state.frozen.is_some() && !ledger.owes_return(&drill.group))
        }
        (State::Returning, Some(back)) => next_of_returning(ledger, drill, back),
        (State::Returning, None) | (State::Ended, _) => None,
    }
}

/// Returns the drill's next move: to the other plane, or back.
pub(super) fn intent_of(ledger: &Ledger, drill: &Drill) -> Option<Intent> {
    Some(match drill.state {
        State::Leaving => Intent {
            overrides: drill.overrides.clone(),
            ..ledger.intent(&drill.group, &drill.to, Origin::Drill)?
        },
        _ => Intent {
            deadline: drill.until.map(|due| due + RETURN_WITHIN),
            is_urgent: drill.cut_short.is_some(),
            ..ledger.intent(&drill.group, &drill.home, Origin::DrillReturn)?
        },
    })
}

/// Returns the next step of a drill whose stay is over.
pub(super) fn next_of_return(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    let attempt = drill.back.and_then(|id| ledger.switchovers().get(&id));
    match ledger.next_return(&intent_of(ledger, drill)?, attempt.map(AsRef::as_ref)) {
        Return::Go => Some(NextDrillStep::Return),
        Return::Wait(_) => None,
        Return::GiveUp(why) => {
            Some(NextDrillStep::End(Verdict::Failed, reasons::drill_return_failed(&why)))
        }
    }
}

/// Returns the reported health of the drill's group on `plane`, ignoring any simulated outage.
pub(super) fn reported(ledger: &Ledger, drill: &Drill, plane: &PlaneName) -> Option<PlaneSum> {
    let plane = ledger.settings.plane_index(plane)?;
    Some(ledger.sum(&drill.group, plane, Evidence::Reports))
}

/// Returns the next step of an outage drill (one that simulates a failure of the active plane)
/// whose group has not moved yet.
fn next_of_rehearsed(ledger: &Ledger, drill: &Drill, state: &GroupState) -> Option<NextDrillStep> {
    let Drill { home, group, .. } = drill;
    let end = |why| Some(NextDrillStep::End(Verdict::Interrupted, why));
    if let Some(why) = &state.frozen {
        return end(reasons::drill_frozen(&why));
    }
    let reported = reported(ledger, drill, home)?;
    if reported.fails() {
        // The simulated outage has become a real one.
        return end(reasons::drill_home_down(&home, &reported.reason()));
    }
    // The target has users of a split, and the simulated outage would keep them from leaving it.
    let target = ledger.reported(group, &drill.to);
    if target.fails() && ledger.is_split(group) && ledger.has(Ruleset::V13) {
        return end(reasons::drill_target_unhealthy(group, &drill.to, &target.reason()));
    }
    if let Some((ask, done)) = ledger.denied(group) {
        return end(reasons::drill_denied(&done.by, &ask.id));
    }
    if ledger.last_waking(group, &drill.to).is_some_and(|it| it.ended.at > drill.began.at)
        && let Some(why) = ledger.waking_failure(group, &drill.to)
    {
        return Some(NextDrillStep::End(Verdict::Failed, reasons::drill_not_moved(&why)));
    }
    // An approval request gets as much time as in a real outage.
    let asked = state.ask.and_then(|id| ledger.asks().get(&id)).is_some_and(|ask| ask.state.live());
    let late = drill.until.is_some_and(|until| until <= ledger.time);
    (late && !asked).then(|| {
        let decision = ledger.decision(group, Evidence::Reports);
        let words = match decision {
            Some(Decision::Hold(holds)) => reasons::several(&holds),
            _ => reasons::drill_votes_missing(),
        };
        NextDrillStep::End(Verdict::Failed, reasons::drill_not_moved(&words))
    })
}

/// Returns the next step of a `controllers` drill. The leader must hand over to another controller,
/// and the group is then watched for the drill's configured duration (the stay).
fn next_of_controllers(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    let home = reported(ledger, drill, &drill.home)?;
    if home.fails() {
        let why = reasons::drill_home_down(&drill.home, &home.reason());
        return Some(NextDrillStep::End(Verdict::Interrupted, why));
    }
    let over = drill.until.is_some_and(|until| until <= ledger.time);
    match drill.state {
        State::Leaving if drill.term.is_some_and(|term| term < ledger.term) => {
            Some(NextDrillStep::Arrived(ledger.time, None))
        }
        State::Leaving if over => {
            let why = reasons::drill_no_new_leader();
            Some(NextDrillStep::End(Verdict::Failed, why))
        }
        State::Away if over => {
            let (verdict, why) = drill.judged();
            Some(NextDrillStep::End(verdict, why))
        }
        _ => None,
    }
}

/// Returns `Late` if the outbound switchover takes longer than the group's `abort` table allows.
fn next_of_late(ledger: &Ledger, drill: &Drill, away: &Switchover) -> Option<NextDrillStep> {
    let within = ledger.settings.group(&drill.group)?.abort.as_ref()?.within?;
    let late = drill.started() + within <= ledger.time
        && !away.state.ended()
        && !mutants::active(Mutant::M70LateDrillGoesOn);
    (late && drill.trouble.is_none())
        .then(|| NextDrillStep::Late(reasons::drill_late(&drill.to, &within)))
}

fn next_of_away(ledger: &Ledger, drill: &Drill, frozen: bool) -> Option<NextDrillStep> {
    let home = reported(ledger, drill, &drill.home)?;
    let to = reported(ledger, drill, &drill.to)?;
    // The return wakes a plane that was scaled down when the group left.
    let home_down = home.fails() && !ledger.is_asleep(&drill.group, &drill.home);
    if home_down && !is_rejoining(ledger, drill) {
        let why = reasons::drill_home_down(&drill.home, &home.reason());
        return Some(NextDrillStep::End(Verdict::Interrupted, why));
    }
    if frozen && !ledger.has(Ruleset::V14) {
        return None;
    }
    if !frozen && to.fails() && home.good() && drill.cut_short.is_none() {
        let words = reasons::drill_target_unhealthy(&drill.group, &drill.to, &to.reason());
        let decision = ledger.decision(&drill.group, Evidence::Reports);
        return Some(NextDrillStep::Troubled(words, decision == Some(Decision::Switch)));
    }
    let due = drill.until.filter(|until| *until <= ledger.time)?;
    next_of_due(ledger, drill, due, home_down)
}

fn next_of_leaving(
    drill: &Drill,
    group: &GroupState,
    away: &Arc<Switchover>,
) -> Option<NextDrillStep> {
    if away.state == switchover::State::Done {
        // Safety rules that the operator overrode for the drill are not skipped steps.
        let named = |skip: &&Reason| {
            drill.overrides.iter().any(|rule| skip.is(&reasons::skipped_rule(&rule)))
        };
        let skipped: Vec<&Reason> = away.skipped.iter().filter(|it| !named(it)).collect();
        let skipped = (!skipped.is_empty()).then(|| reasons::drill_steps_skipped(&skipped));
        return Some(NextDrillStep::Arrived(verified_at(away), skipped));
    }
    if !away.state.ended() {
        return None;
    }
    let (verdict, why) = match (&drill.cut_short, &group.frozen) {
        (Some(why), _) => (Verdict::Interrupted, why.clone()),
        (None, Some(why)) => (Verdict::Interrupted, reasons::drill_frozen(&why)),
        (None, None) => {
            let why = reasons::drill_outbound_ended(&away.state, &away.outcome);
            (Verdict::Failed, why)
        }
    };
    Some(NextDrillStep::End(verdict, why))
}

fn next_of_returning(ledger: &Ledger, drill: &Drill, back: &Switchover) -> Option<NextDrillStep> {
    match back.state {
        switchover::State::Done if back.is_broken() && drill.trouble.is_none() => {
            Some(NextDrillStep::End(
                Verdict::Failed,
                reasons::drill_return_ended(&back.state, &back.outcome),
            ))
        }
        switchover::State::Done => {
            let (verdict, why) = drill.judged();
            after_row(ledger, drill, verified_at(back), Some(NextDrillStep::End(verdict, why)))
        }
        // Retry only if the attempt changed nothing. One that fenced or rerouted has disturbed
        // users, and must not be repeated.
        switchover::State::Undone if !back.has_interrupted() => {
            Some(NextDrillStep::Missed(back.outcome.clone()))
        }
        state if state.ended() => {
            let why = reasons::drill_return_ended(&state, &back.outcome);
            Some(NextDrillStep::End(Verdict::Failed, why))
        }
        _ => None,
    }
}

/// Returns the time at which a completed switchover was verified.
fn verified_at(switchover: &Switchover) -> LedgerTime {
    switchover
        .done_step()
        .or_else(|| switchover.steps.last())
        .map(|step| step.at)
        .unwrap_or_default()
}
