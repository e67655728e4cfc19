//! Applies an operator's approval or denial of a request.

use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{AskId, Field, reasons};

use super::apply::close_request;
use super::ask::AskState;
use crate::ledger::author::{Attribution, shortened};
use crate::ledger::lease::device::approve_certificate;
use crate::ledger::round::apply::close_rounds;
use crate::ledger::shift::relief::approve_relief;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::admit::{Authorization, admit_switch};
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::{Applied, EventKind, Outcome, Proposal, RefusalReason};

pub(crate) fn answer(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    id: AskId,
    approve: bool,
    reason: String,
) -> Outcome {
    match ledger.asks().get(&id).map(|ask| &ask.state) {
        None => Outcome::Refused(RefusalReason::NoSuchAsk(id)),
        Some(AskState::Open {}) => take_answer(ledger, entry, id, by, approve, shortened(reason)),
        // The same answer again, from an operator who did not see the result.
        Some(AskState::Approved { .. } | AskState::Certified { .. } | AskState::Shifted { .. })
            if approve =>
        {
            Outcome::Done {}
        }
        Some(AskState::Denied { .. }) if !approve => Outcome::Done {},
        Some(state) => Outcome::Refused(RefusalReason::AskAnswered(id, state.word().to_owned())),
    }
}

fn take_answer(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: AskId,
    by: String,
    approve: bool,
    reason: String,
) -> Outcome {
    let Some(ask) = ledger.asks().get(&id).cloned() else {
        return Outcome::Refused(RefusalReason::NoSuchAsk(id));
    };
    // A request can be authenticated before its author's revocation, and logged after it.
    if let Some(author) = ask.author().filter(|it| approve && ledger.is_revoked(it)) {
        let over = AskState::Over { why: reasons::author_revoked(&author) };
        let word = over.word().to_owned();
        close_request(ledger, entry, id, over);
        return Outcome::Refused(RefusalReason::AskAnswered(id, word));
    }
    let text = if approve {
        reasons::approval_granted(&id, &by, &reason)
    } else {
        reasons::approval_denied(&id, &by, &reason)
    };
    let done = Attribution { by, at: ledger.wall };
    if let Some(certifies) = ask.certifies.as_ref().filter(|_| approve) {
        return approve_certificate(ledger, entry, &ask, certifies, done, &reason);
    }
    if let Some(proposal) = ask.proposes.as_ref().filter(|_| approve) {
        return approve_proposal(ledger, entry, id, proposal, &done);
    }
    if let Some(steps) = ask.shifts.as_ref().filter(|_| approve) {
        approve_relief(ledger, entry, &ask, steps, done);
        return Outcome::Done {};
    }
    let window = ledger.config().map(|config| config.timing.question_window);
    let now = ledger.time;
    let asks = Arc::make_mut(&mut ledger.approvals.asks);
    if let Some(ask) = asks.get_mut(&id).map(Arc::make_mut) {
        ask.state = if approve {
            // Allow time for one confirmation round, and for a second one if the leader changes.
            ask.until = now + window.unwrap_or_default() * 2;
            AskState::Approved { done, index: entry.index }
        } else {
            AskState::Denied { done }
        };
    }
    if approve {
        // Health votes from before the approval must not decide the move.
        let round = ledger.groups().get(&ask.group).and_then(|state| state.question);
        close_rounds(ledger, entry, |open, _| Some(open) == round);
    }
    entry.applied.push(Applied::Ask(id));
    ledger.emit(entry, EventKind::Ask, Some(ask.group.clone()), text);
    ledger.set_timers();
    Outcome::Done {}
}

/// Applies a second operator's approval of a proposed switchover. The switchover starts immediately
/// and exactly as proposed, or not at all.
fn approve_proposal(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: AskId,
    proposal: &Proposal,
    done: &Attribution,
) -> Outcome {
    let Proposal { switch, config } = proposal;
    if ledger.is_same_person(&switch.by, &done.by) && !mutants::active(Mutant::M68SamePersonTwice) {
        return Outcome::Refused(RefusalReason::SamePerson(id));
    }
    // Elsewhere the approver could switch alone, so a program's token may propose to a login.
    if ledger.takes_two(&switch.moved.group)
        && !switch.proposer
        && let Err(why) = ledger.check_comparable(id, &switch.by, &done.by)
    {
        return Outcome::Refused(why);
    }
    let current = ledger.config_version();
    let begun = if *config == current {
        admit_switch(ledger, switch, Authorization::Two)
    } else {
        Err(RefusalReason::StaleConfiguration { base: *config, current })
    };
    match begun {
        Ok(mut switchover) => {
            switchover.by = reasons::approved_author(&switch.by, &done.by);
            let asks = Arc::make_mut(&mut ledger.approvals.asks);
            if let Some(ask) = asks.get_mut(&id).map(Arc::make_mut) {
                ask.state = AskState::Approved { done: done.clone(), index: entry.index };
            }
            // Starting the switchover also closes the approval request.
            begin_switchover(ledger, entry, switchover);
            Outcome::Done {}
        }
        Err(why) => {
            close_request(ledger, entry, id, AskState::Over { why: why.reason() });
            ledger.set_timers();
            Outcome::Refused(why)
        }
    }
}
