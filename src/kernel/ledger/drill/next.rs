//! What comes next of a drill, from what the ledger knows: read-only, the same on every node.

use std::sync::Arc;

use crate::domain::{LedgerTime, PlaneName, Reason, Verdict, reasons};
use crate::drill::{Drill, DrillKind, State};
use crate::ledger::approval::apply::denied_ask;
use crate::ledger::{Evidence, GroupState, Ledger};
use crate::mutants::{self, Mutant};
use crate::policy::{Decision, PlaneSum};
use crate::switchover::{self, Switchover};

/// What comes next.
#[derive(Debug)]
pub(crate) enum Next {
    /// The group is on the other plane: since when, by the ledger's time, and what nobody waited for.
    Arrived(LedgerTime, Option<Reason>),
    /// It is not well there. Whether the quorum may bring it home: then that comes first.
    Troubled(Reason, bool),
    /// Home.
    Return,
    /// Users are not there in time.
    Late(Reason),
    /// The way home was not open, and nothing was changed.
    Missed(Reason),
    /// There is a verdict.
    End(Verdict, Reason),
}

/// What comes next of a drill; nothing while it waits.
pub(super) fn next_of_drill(ledger: &Ledger, drill: &Drill) -> Option<Next> {
    if drill.state == State::Ended {
        return None;
    }
    let Some(state) = ledger.groups().get(&drill.group) else {
        return Some(Next::End(Verdict::Interrupted, reasons::group_removed()));
    };
    let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
    let newest = last.filter(|last| last.id.index >= drill.id.index);
    if let Some(other) = newest.filter(|last| last.drill != Some(drill.id)) {
        let Switchover { id, kind, cause, .. } = &**other;
        let why = reasons::interrupted_by_switchover(&id, &kind, &cause);
        return Some(Next::End(Verdict::Interrupted, why));
    }
    if drill.kind == DrillKind::Controllers {
        return next_of_controllers(ledger, drill);
    }
    match (drill.state, newest) {
        (State::Leaving, None) => next_of_rehearsed(ledger, drill, state),
        (State::Leaving, Some(away)) => {
            next_of_leaving(drill, state, away).or_else(|| next_of_late(ledger, drill, away))
        }
        (State::Away, _) => next_of_away(ledger, drill, state.frozen.is_some()),
        (State::Returning, Some(back)) => next_of_returning(drill, back),
        (State::Returning, None) | (State::Ended, _) => None,
    }
}

/// What the observers report of a plane for the drill's group, whatever is rehearsed.
fn reported(ledger: &Ledger, drill: &Drill, plane: &PlaneName) -> Option<PlaneSum> {
    let plane = ledger.settings.plane_index(plane)?;
    Some(ledger.sum(&drill.group, plane, Evidence::Reports))
}

/// An outage is rehearsed, and nobody has moved the group yet.
fn next_of_rehearsed(ledger: &Ledger, drill: &Drill, state: &GroupState) -> Option<Next> {
    let Drill { home, group, .. } = drill;
    let end = |why| Some(Next::End(Verdict::Interrupted, why));
    if let Some(why) = &state.frozen {
        return end(reasons::drill_frozen(&why));
    }
    let reported = reported(ledger, drill, home)?;
    if reported.down > 0 {
        // From here on it is a real one.
        return end(reasons::drill_home_down(&home, &reported.reason()));
    }
    if let Some((ask, done)) = denied_ask(ledger, group) {
        return end(reasons::drill_denied(&done.by, &ask.id));
    }
    // Whoever is asked has the time that he would have.
    let asked = state.ask.and_then(|id| ledger.asks().get(&id)).is_some_and(|ask| ask.state.live());
    let late = drill.until.is_some_and(|until| until <= ledger.time);
    (late && !asked).then(|| {
        let decision = ledger.decision(group, Evidence::Reports);
        let words = match decision {
            Some(Decision::Hold(holds)) => reasons::several(&holds),
            _ => reasons::drill_votes_missing(),
        };
        Next::End(Verdict::Failed, reasons::drill_not_moved(&words))
    })
}

/// The leader is to hand over; then the group is watched for the stay, under the next one.
fn next_of_controllers(ledger: &Ledger, drill: &Drill) -> Option<Next> {
    let home = reported(ledger, drill, &drill.home)?;
    if home.down > 0 {
        let why = reasons::drill_home_down(&drill.home, &home.reason());
        return Some(Next::End(Verdict::Interrupted, why));
    }
    let over = drill.until.is_some_and(|until| until <= ledger.time);
    match drill.state {
        State::Leaving if drill.term.is_some_and(|term| term < ledger.term) => {
            Some(Next::Arrived(ledger.time, None))
        }
        State::Leaving if over => {
            let why = reasons::drill_no_new_leader();
            Some(Next::End(Verdict::Failed, why))
        }
        State::Away if over => {
            let (verdict, why) = drill.judged();
            Some(Next::End(verdict, why))
        }
        _ => None,
    }
}

/// The way there takes longer than the group's table `abort` allows.
fn next_of_late(ledger: &Ledger, drill: &Drill, away: &Switchover) -> Option<Next> {
    let within = ledger.settings.group(&drill.group)?.abort.as_ref()?.within?;
    let late = drill.began.at + within <= ledger.time
        && !away.state.ended()
        && !mutants::active(Mutant::M70LateDrillGoesOn);
    (late && drill.trouble.is_none()).then(|| Next::Late(reasons::drill_late(&drill.to, &within)))
}

fn next_of_away(ledger: &Ledger, drill: &Drill, frozen: bool) -> Option<Next> {
    let (home, to) = (reported(ledger, drill, &drill.home)?, reported(ledger, drill, &drill.to)?);
    if home.down > 0 {
        let why = reasons::drill_home_down(&drill.home, &home.reason());
        return Some(Next::End(Verdict::Interrupted, why));
    }
    if frozen {
        // Whoever froze it wants nothing to move: it comes home when it is thawed.
        return None;
    }
    if to.down > 0 && home.good() && drill.cut_short.is_none() {
        let words = reasons::drill_target_unhealthy(&drill.group, &drill.to, &to.reason());
        let decision = ledger.decision(&drill.group, Evidence::Reports);
        return Some(Next::Troubled(words, decision == Some(Decision::Switch)));
    }
    drill.until.is_some_and(|until| until <= ledger.time).then_some(Next::Return)
}

fn next_of_leaving(drill: &Drill, group: &GroupState, away: &Arc<Switchover>) -> Option<Next> {
    if away.state == switchover::State::Done {
        // A rule that the drill names was broken on purpose.
        let named = |skip: &&Reason| {
            drill.overrides.iter().any(|rule| skip.is(&reasons::skipped_rule(&rule)))
        };
        let skipped: Vec<&Reason> = away.skipped.iter().filter(|it| !named(it)).collect();
        let skipped = (!skipped.is_empty()).then(|| reasons::drill_steps_skipped(&skipped));
        return Some(Next::Arrived(verified_at(away), skipped));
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
    Some(Next::End(verdict, why))
}

fn next_of_returning(drill: &Drill, back: &Switchover) -> Option<Next> {
    let changed = |step: &str| matches!(step, "fencing" | "routed");
    match back.state {
        switchover::State::Done if back.is_broken() && drill.trouble.is_none() => Some(Next::End(
            Verdict::Failed,
            reasons::drill_return_ended(&back.state, &back.outcome),
        )),
        switchover::State::Done => {
            let (verdict, why) = drill.judged();
            Some(Next::End(verdict, why))
        }
        // Users were without service for it, or were there and back: nobody wants that again.
        switchover::State::Undone if !back.steps.iter().any(|step| changed(&step.step)) => {
            Some(Next::Missed(back.outcome.clone()))
        }
        state if state.ended() => {
            let why = reasons::drill_return_ended(&state, &back.outcome);
            Some(Next::End(Verdict::Failed, why))
        }
        _ => None,
    }
}

/// When users were seen to follow a switchover that is done.
fn verified_at(switchover: &Switchover) -> LedgerTime {
    switchover
        .done_step()
        .or_else(|| switchover.steps.last())
        .map(|step| step.at)
        .unwrap_or_default()
}
