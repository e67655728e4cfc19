//! A step of a switchover, and the step that aborts one.

use std::sync::Arc;

use biplane_model::{QuestionId, Verification};

use crate::ledger::{FenceProof, RefusalReason};
use crate::switchover::{Event, State, Switchover};

/// A step of a switchover, with its evidence.
#[derive(Clone, Debug)]
pub(crate) struct Transition {
    pub(crate) event: Event,
    pub(crate) question: Option<QuestionId>,
    pub(crate) proof: Option<FenceProof>,
    pub(crate) verification: Option<Arc<Verification>>,
}

impl Transition {
    /// Creates a step without any evidence.
    pub(crate) const fn without_proof(event: Event) -> Self {
        Self { event, question: None, proof: None, verification: None }
    }
}

/// Returns the event that aborts a switchover in its current state, or the reason that it cannot be
/// aborted.
pub(crate) fn abort_event(switchover: &Switchover) -> Result<Event, RefusalReason> {
    match (switchover.state, switchover.stuck_in) {
        (State::Prechecking | State::Preparing | State::Paused, _) => Ok(Event::Abandon),
        (State::Fencing | State::Verifying, _) | (State::Stuck, Some(State::Verifying)) => {
            Ok(Event::Undo)
        }
        (State::Activating, _) | (State::Stuck, Some(State::Activating)) => {
            Err(RefusalReason::MayHaveWritten(switchover.to.clone()))
        }
        (state, _) => Err(RefusalReason::NotNow(state)),
    }
}
