//! The state machine of a switchover. A shared group goes from its prechecks straight to routing,
//! and an exclusive group is fenced in between. `docs/reference/switchover.dot` is generated from
//! the transition table, and a test keeps it current.

use biplane_model::{named, transitions};
use serde::{Deserialize, Serialize};

named! {
    /// The state of a switchover.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum State {
        /// Accepted, but not started.
        Planned = "planned",
        /// Health votes are being collected or checked.
        Prechecking = "prechecking",
        /// The `before` hook is running. Nothing has changed yet.
        Preparing = "preparing",
        /// Paused by an operator. Nothing has changed yet.
        Paused = "paused",
        /// Neither plane may run the service. Waiting for the old holders to stop.
        Fencing = "fencing",
        /// The target may run the service. Waiting for its holders to start.
        Activating = "activating",
        /// The route has changed in the ledger.
        Routing = "routing",
        /// Checking from outside that the route has taken effect.
        Verifying = "verifying",
        /// Completed.
        Done = "done",
        /// The route is being reverted.
        Undoing = "undoing",
        /// Ended on the original plane.
        Undone = "undone",
        /// An operator must intervene.
        Stuck = "stuck",
        /// Replaced by a newer switchover.
        Overtaken = "overtaken",
    }
}

named! {
    /// An event that advances a switchover. Each is a command in the log.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Event {
        /// Prechecks begin, or begin again after the `before` hook.
        Precheck = "precheck",
        /// Prechecks passed, and the `before` hook runs.
        Prepare = "prepare",
        /// An operator pauses the switchover.
        Pause = "pause",
        /// An operator resumes the switchover.
        Resume = "resume",
        /// Prechecks passed or were skipped by force. From here on, neither plane may run the
        /// exclusive group.
        Fence = "fence",
        /// All old holders have stopped, so the target may run the service at a new epoch.
        Activate = "activate",
        /// The route changes, after prechecks passed or were skipped by force, or after the target
        /// became active.
        Route = "route",
        /// Prechecks failed, or new votes no longer support the switchover.
        Abandon = "abandon",
        /// The leader serves the new route, and external verification begins.
        Verify = "verify",
        /// Verification has ended. The record says whether every path leads to the new plane.
        Verified = "verified",
        /// Verification failed and the source is healthy, so the route is reverted. Also used if
        /// the target fails before activation, or a database's standby is not promoted.
        Undo = "undo",
        /// The switchover needs an operator, for example because verification failed and it cannot
        /// be undone, or because no gateway follows the new route.
        Strand = "strand",
        /// The route points to the old plane again.
        UndoRouted = "undo-routed",
        /// A newer switchover replaces this one.
        Overtake = "overtake",
        /// An operator retries waiting for the target to start, or a database cannot return to its
        /// source.
        RetryActivating = "retry-activating",
        /// An operator retries the verification.
        RetryVerifying = "retry-verifying",
        /// An operator accepts the switchover as done, although verification did not succeed.
        Accept = "accept",
    }
}

/// Every legal transition, as (from, event, to).
pub const TABLE: &[(State, Event, State)] = &[
    (State::Planned, Event::Precheck, State::Prechecking),
    (State::Planned, Event::Abandon, State::Undone),
    (State::Prechecking, Event::Route, State::Routing),
    (State::Prechecking, Event::Fence, State::Fencing),
    (State::Prechecking, Event::Abandon, State::Undone),
    (State::Prechecking, Event::Prepare, State::Preparing),
    (State::Prechecking, Event::Pause, State::Paused),
    (State::Preparing, Event::Precheck, State::Prechecking),
    (State::Preparing, Event::Abandon, State::Undone),
    (State::Preparing, Event::Pause, State::Paused),
    (State::Preparing, Event::Overtake, State::Overtaken),
    (State::Paused, Event::Resume, State::Prechecking),
    (State::Paused, Event::Abandon, State::Undone),
    (State::Paused, Event::Overtake, State::Overtaken),
    (State::Fencing, Event::Activate, State::Activating),
    (State::Fencing, Event::Undo, State::Undoing),
    (State::Fencing, Event::Overtake, State::Overtaken),
    (State::Activating, Event::Route, State::Routing),
    (State::Activating, Event::Undo, State::Undoing),
    (State::Activating, Event::Overtake, State::Overtaken),
    (State::Activating, Event::Strand, State::Stuck),
    (State::Routing, Event::Verify, State::Verifying),
    (State::Verifying, Event::Verified, State::Done),
    (State::Verifying, Event::Undo, State::Undoing),
    (State::Verifying, Event::Strand, State::Stuck),
    (State::Verifying, Event::Accept, State::Done),
    (State::Verifying, Event::Overtake, State::Overtaken),
    (State::Undoing, Event::UndoRouted, State::Undone),
    (State::Undoing, Event::RetryActivating, State::Activating),
    (State::Undoing, Event::Strand, State::Stuck),
    (State::Undoing, Event::Overtake, State::Overtaken),
    (State::Stuck, Event::RetryActivating, State::Activating),
    (State::Stuck, Event::RetryVerifying, State::Verifying),
    (State::Stuck, Event::Route, State::Routing),
    (State::Stuck, Event::Undo, State::Undoing),
    (State::Stuck, Event::Accept, State::Done),
    (State::Stuck, Event::Overtake, State::Overtaken),
];

/// An event that the table does not allow in the current state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a switchover that is {state} does not accept `{event}`")]
pub struct IllegalEvent {
    pub state: State,
    pub event: Event,
}

impl State {
    /// Returns the state after `event`.
    pub fn next(self, event: Event) -> Result<Self, IllegalEvent> {
        transitions::next(TABLE, self, event).ok_or(IllegalEvent { state: self, event })
    }

    /// Returns whether this state blocks a newer decision for the group. `Verifying` and `Stuck` do
    /// not. Neither do `Preparing` and `Paused`, which have changed nothing and wait for a hook or
    /// an operator.
    pub fn in_flight(self) -> bool {
        self != Self::Verifying && !self.is_waiting() && !self.ended()
    }

    /// Returns whether the switchover has changed nothing, and waits for a hook or an operator.
    pub const fn is_waiting(self) -> bool {
        matches!(self, Self::Preparing | Self::Paused)
    }

    /// Returns whether the switchover makes no further progress by itself, because it is finished
    /// or stuck.
    pub fn ended(self) -> bool {
        self == Self::Stuck || !TABLE.iter().any(|(from, _, _)| *from == self)
    }
}

/// Renders the table as a Graphviz graph.
pub fn picture() -> String {
    transitions::picture("switchover", &State::ALL.map(|state| (state, state.ended())), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_is_reachable_and_transitions_are_unique() {
        for state in State::ALL {
            assert!(
                state == State::Planned || TABLE.iter().any(|(_, _, to)| *to == state),
                "{state}"
            );
        }
        for (place, (from, event, _)) in TABLE.iter().enumerate() {
            let again = TABLE[..place].iter().any(|(f, e, _)| f == from && e == event);
            assert!(!again, "{from} × {event} stands twice");
        }
    }

    #[test]
    fn event_that_is_not_in_the_table_is_refused() {
        let refused = State::Done.next(Event::Route).expect_err("done is done");
        assert_eq!(refused.to_string(), "a switchover that is done does not accept `route`");
    }

    #[test]
    fn only_stuck_and_final_states_count_as_ended() {
        let ended: Vec<_> = State::ALL.into_iter().filter(|state| state.ended()).collect();
        assert_eq!(ended, [State::Done, State::Undone, State::Stuck, State::Overtaken]);
    }

    #[test]
    fn switchover_diagram_in_docs_matches_table() {
        let path = "../../docs/reference/switchover.dot";
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
