//! Applies automatic decisions. Every node checks (ratifies) the leader's proposal against its own
//! replicated state.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, QuestionId, SwitchoverId};

use super::apply::{begin_switchover, take_step};
use super::budget::note_automatic;
use super::checks::{check_base, check_round};
use super::command::Move;
use super::step::Transition;
use crate::ledger::arbiter::{Intent, Stage, admit_at};
use crate::ledger::round::verdicts::{Evidence, votes_about};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::users::trial::begin_trial;
use crate::ledger::{AskState, RefusalReason, Refused, Ruleset, limits};
use crate::policy::Mode;
use crate::switchover::{Event, Kind, Origin, Switchover};

pub(crate) fn decide(ledger: &mut Ledger, entry: &mut Entry, round: QuestionId, moves: Vec<Move>) {
    let moves = ledger.applying_node.reorder(moves);
    let routes_too = ledger.has(Ruleset::V13) && moves.len() >= limits::ROUTED_TOGETHER;
    for moved in moves {
        let group = moved.group.clone();
        match ratify(ledger, round, &moved) {
            Ok((switchover, true)) => begin_trial(ledger, entry, switchover),
            Ok((switchover, false)) => {
                // A drill does not use the budget, which a real outage may need.
                let automatic = switchover.kind == Kind::Automatic && switchover.drill.is_none();
                let id = begin_switchover(ledger, entry, switchover);
                if automatic && !ledger.has(Ruleset::V14) {
                    note_automatic(ledger, &group);
                }
                if automatic && routes_too && ledger.tenure(&group).is_none() {
                    route_at_once(ledger, entry, id, round);
                }
            }
            Err(reason) => entry.refuse(Refused::Move(group), reason),
        }
    }
}

/// Takes the step that the leader would propose next, with the same checks and the same votes. If
/// the step is refused, the switchover stays in its precheck, and the leader goes on from there.
fn route_at_once(ledger: &mut Ledger, entry: &mut Entry, id: SwitchoverId, round: QuestionId) {
    let step = Transition { question: Some(round), ..Transition::without_proof(Event::Route) };
    let _ = take_step(ledger, entry, id, step);
}

/// Checks the mandatory conditions from replicated state alone, and returns the new switchover and
/// whether it is a trial.
fn ratify(
    ledger: &Ledger,
    round: QuestionId,
    moved: &Move,
) -> Result<(Switchover, bool), RefusalReason> {
    let route = ledger
        .routes()
        .get(&moved.group)
        .ok_or_else(|| RefusalReason::NoSuchGroup(moved.group.clone()))?;
    check_base(ledger, moved)?;
    check_round(ledger, round, &moved.group)?;
    let mut facts = ledger
        .facts(&moved.group, Evidence::Ballots(round))
        .ok_or_else(|| RefusalReason::NoSuchGroup(moved.group.clone()))?;
    if moved.to != facts.target_name {
        return Err(RefusalReason::AlreadyThere(moved.to.clone()));
    }
    if mutants::active(Mutant::M62LeaderAloneAsksPeople) {
        (facts.frozen, facts.target_drained) = (None, None);
    }
    let from = ledger.settings.other_plane(&moved.to).unwrap_or(&route.plane).clone();
    let cause =
        ledger.broken_application(&moved.group).unwrap_or_else(|| facts.source.cause(&from));
    let (kind, by) = kind_and_author(ledger, &moved.group, facts.mode());
    let drill = ledger.rehearsed(&moved.group).filter(|_| facts.source.rehearsed);
    let origin = match ledger.failed_target(&moved.group, Evidence::Ballots(round)) {
        Some(_) => Origin::FailedTarget,
        None => Origin::Failover,
    };
    let intent = Intent { kind, ..Intent::new(moved.clone(), origin) };
    let admitted = admit_at(ledger, &intent, Stage::Decision(&facts), &by, cause)?;
    let switchover = Switchover {
        drill,
        question: Some(round),
        ballots: votes_about(ledger, round, &moved.group),
        ..admitted
    };
    Ok((switchover, ledger.is_trial_from(&facts.source)))
}

/// Returns the kind and author of a decided switchover: the quorum, or the operator who approved
/// it.
fn kind_and_author(ledger: &Ledger, group: &GroupName, mode: Mode) -> (Kind, String) {
    let ask = ledger.groups().get(group).and_then(|state| ledger.asks().get(&state.ask?));
    match ask.map(|ask| &ask.state) {
        Some(AskState::Approved { done, .. }) if mode == Mode::Ask => {
            (Kind::Approved, done.by.clone())
        }
        _ => (Kind::Automatic, "quorum".to_owned()),
    }
}
