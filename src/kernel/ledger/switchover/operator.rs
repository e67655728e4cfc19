//! Applies an operator's commands to start, retry, skip, abort, pause or resume a switchover.
//!
//! Under the two-person rule, moving a healthy group needs a second operator's approval.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Reason, Verdict, reasons};

use super::admit::{Authorization, admit_switch};
use super::apply::{begin_switchover, take_step};
use super::command::{InterveneCommand, SwitchCommand};
use super::step::{Transition, abort_event};
use crate::ledger::author::shortened;
use crate::ledger::drill::apply::end_drill;
use crate::ledger::request_outcomes::RequestOutcomes;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, Ruleset};
use crate::switchover::{AcceptedLoss, Event, Hook, HookNote, Intervention, State, Switchover};

pub(crate) fn switch(ledger: &mut Ledger, entry: &mut Entry, command: SwitchCommand) -> Outcome {
    // A proposer's command gets here only under an older ruleset, which ignores the flag.
    let command = SwitchCommand { proposer: false, ..command };
    if let Some(outcome) = repeated(&ledger.settled, &command) {
        return outcome;
    }
    let id = match admit_switch(ledger, &command, Authorization::One) {
        Ok(switchover) => begin_switchover(ledger, entry, switchover),
        Err(reason) => return Outcome::Refused(reason),
    };
    if let Some((key, body)) = &command.idempotency {
        Arc::make_mut(&mut ledger.settled).remember(&command.by, key, ledger.time, body, id);
    }
    Outcome::Switchover(id, false)
}

/// Returns the outcome for a request whose principal has already used its idempotency key.
fn repeated(settled: &RequestOutcomes, command: &SwitchCommand) -> Option<Outcome> {
    if mutants::active(Mutant::M37RetryDoneAgain) {
        return None;
    }
    let (key, body) = command.idempotency.as_ref()?;
    let (hash, id) = settled.switchover_of_key(&command.by, key)?;
    Some(if hash == body {
        Outcome::Switchover(id, true)
    } else {
        Outcome::Refused(RefusalReason::KeyReused(key.clone()))
    })
}

pub(crate) fn intervene(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: InterveneCommand,
) -> Result<(), RefusalReason> {
    if !ledger.has(Ruleset::V4) {
        return Err(RefusalReason::NeedsRuleset(Ruleset::V4.number()));
    }
    let InterveneCommand { by, switchover: id, what, accept_loss, reason, .. } = command;
    let switchover =
        ledger.switchovers().get(&id).cloned().ok_or(RefusalReason::NoSuchSwitchover(id))?;
    let last = ledger.groups().get(&switchover.group).and_then(|state| state.switchover);
    if last != Some(id) {
        return Err(RefusalReason::NotNow(State::Overtaken));
    }
    let would_return = what == Intervention::Abort
        && matches!(
            switchover.stuck_in.unwrap_or(switchover.state),
            State::Fencing | State::Activating
        );
    if let Some(why) =
        ledger.primary_down(&switchover.group, &switchover.from).filter(|_| would_return)
    {
        return Err(RefusalReason::Database(why));
    }
    let reason = shortened(reason);
    let (event, done) = match what {
        Intervention::Retry => {
            (Some(retried(&switchover)?), reasons::operator_retried(&by, &reason))
        }
        Intervention::Skip => (None, reasons::operator_skipped(&by, &reason)),
        Intervention::Abort if ledger.may_return(&switchover) => {
            (Some(Event::Undo), reasons::operator_aborted(&by, &reason))
        }
        Intervention::Abort => {
            (Some(abort_event(&switchover)?), reasons::operator_aborted(&by, &reason))
        }
        Intervention::Pause => (Some(Event::Pause), reasons::operator_paused(&by, &reason)),
        Intervention::Resume => (Some(Event::Resume), reasons::operator_resumed(&by, &reason)),
    };
    match event {
        Some(event) => take_step(ledger, entry, id, Transition::without_proof(event))?,
        None => skip(ledger, entry, &switchover, &by, accept_loss)?,
    }
    let done = ledger.form().of(done);
    ledger.switchovers.change(id, |s| s.outcome.clone_from(&done));
    entry.applied.push(Applied::Switchover(id));
    let text = reasons::operator_intervened(&id, &done);
    ledger.emit(entry, EventKind::Switchover, Some(switchover.group.clone()), text.clone());
    let practised = switchover.drill.filter(|_| what == Intervention::Abort);
    // Under the two-person rule, one operator must not be able to leave the group on the other
    // plane by aborting a drill's return. The drill therefore continues, and retries the return.
    let homeward = practised.and_then(|id| ledger.drills().kept.get(&id)?.back).is_some();
    let alone = homeward && ledger.takes_two(&switchover.group);
    if let Some(drill) = practised.filter(|_| !alone)
        && ledger.drills().live.get(&switchover.group) == Some(&drill)
    {
        // An operator who aborts the drill's switchover does not want the drill to start another.
        end_drill(ledger, entry, drill, Verdict::Interrupted, text);
        entry.applied.push(Applied::Drill(drill));
    }
    Ok(())
}

/// Continues a switchover without the thing that it is waiting for.
fn skip(
    ledger: &mut Ledger,
    entry: &mut Entry,
    switchover: &Arc<Switchover>,
    by: &str,
    accept_loss: Option<AcceptedLoss>,
) -> Result<(), RefusalReason> {
    let id = switchover.id;
    let form = ledger.form();
    match (switchover.state, switchover.stuck_in) {
        (State::Preparing, _) => {
            let note = HookNote {
                passed: false,
                text: form.of(reasons::hook_skipped()),
                lag_ms: None,
                fence: None,
                skipped_by: Some(by.to_owned()),
                at: ledger.time,
                wall: ledger.wall,
            };
            ledger.switchovers.change(id, |s| {
                s.handover.hooks.insert(Hook::Before, note);
                if mutants::active(Mutant::M141SkipAcceptsLoss) {
                    s.handover.accepted_loss = Some(AcceptedLoss::Any);
                }
                s.skipped.push(form.of(reasons::skipped_before_hook()));
            });
            take_step(ledger, entry, id, Transition::without_proof(Event::Precheck))
        }
        (State::Fencing, _) if catches_up(ledger, switchover) => {
            let loss = accept_loss.ok_or(RefusalReason::NoLossNamed)?;
            let named = ledger.has(Ruleset::V12);
            ledger.switchovers.change(id, |s| {
                s.handover.accepted_loss = Some(loss);
                s.handover.accepted_by = named.then(|| by.to_owned());
                // A new accepted loss replaces the earlier one.
                s.skipped.retain(|skipped| !accepts_loss(skipped));
                s.skipped.push(form.of(reasons::loss_accepted(&loss)));
            });
            Ok(())
        }
        (State::Activating, _) | (State::Stuck, Some(State::Activating)) => {
            take_step(ledger, entry, id, Transition::without_proof(Event::Route))?;
            ledger
                .switchovers
                .change(id, |s| s.skipped.push(form.of(reasons::skipped_start_report())));
            Ok(())
        }
        (State::Verifying, _) | (State::Stuck, Some(State::Verifying)) => {
            take_step(ledger, entry, id, Transition::without_proof(Event::Accept))?;
            ledger
                .switchovers
                .change(id, |s| s.skipped.push(form.of(reasons::skipped_verification())));
            Ok(())
        }
        (state, _) => Err(RefusalReason::NotNow(state)),
    }
}

/// Returns whether a switchover waits for replication. An operator can skip only that wait, never
/// the wait for leases.
fn catches_up(ledger: &Ledger, switchover: &Switchover) -> bool {
    ledger.database(&switchover.group).is_some()
        || ledger.hooks(switchover).is_some_and(|hooks| hooks.replication.is_some())
}

/// Returns the event that retries the step in which a switchover is stuck.
fn retried(switchover: &Switchover) -> Result<Event, RefusalReason> {
    match (switchover.state, switchover.stuck_in) {
        (State::Stuck, Some(State::Activating)) => Ok(Event::RetryActivating),
        (State::Stuck, Some(State::Verifying)) => Ok(Event::RetryVerifying),
        (state, _) => Err(RefusalReason::NotNow(state)),
    }
}

/// Returns whether an entry of `skipped`, stored as plain text or as a structured reason, accepts a
/// data loss.
fn accepts_loss(skipped: &Reason) -> bool {
    skipped.kind() == Some("loss_accepted")
        || skipped.as_text().is_some_and(|legacy| legacy.starts_with("catch-up"))
}
