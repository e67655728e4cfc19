//! The state machine of a switchover. A `shared` group goes from its prechecks to its route, an `exclusive` one by way of
//! its fence. The table is the machine; the picture in
//! `docs/reference/switchover.dot` is made from it and compared by a test.

use serde::{Deserialize, Serialize};

use crate::domain::{named, transitions};

named! {
    /// Where a switchover stands.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum State {
        /// Accepted; nothing done.
        Planned = "planned",
        /// Its ballots are being gathered or are checked.
        Prechecking = "prechecking",
        /// The hook `before` runs. Nothing is changed yet.
        Preparing = "preparing",
        /// An operator wants nothing more to be done. Nothing is changed yet.
        Paused = "paused",
        /// Nobody may act: those who could are waited for.
        Fencing = "fencing",
        /// The target may act: its holders are waited for.
        Activating = "activating",
        /// The route has changed in the ledger.
        Routing = "routing",
        /// The effect is asked for from outside.
        Verifying = "verifying",
        /// Verified.
        Done = "done",
        /// The route goes back.
        Undoing = "undoing",
        /// Ended where it began.
        Undone = "undone",
        /// A person is needed.
        Stuck = "stuck",
        /// A newer decision took its place.
        Overtaken = "overtaken",
    }
}

named! {
    /// What can happen to it. Each is a command in the log.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Event {
        /// Prechecks begin, or begin anew after the hook `before`.
        Precheck = "precheck",
        /// Prechecks passed: the hook `before` runs.
        Prepare = "prepare",
        /// An operator wants nothing more to be done.
        Pause = "pause",
        /// An operator wants it to go on.
        Resume = "resume",
        /// Prechecks passed (or are skipped by force): from here on nobody may act for an exclusive group.
        Fence = "fence",
        /// Nobody acts any more: the target may, at a new epoch.
        Activate = "activate",
        /// Prechecks passed (or are skipped by force), or the target acts: the route changes.
        Route = "route",
        /// Prechecks failed, or new ballots do not suffice.
        Abandon = "abandon",
        /// The leader shows the new route; the world is asked.
        Verify = "verify",
        /// Everybody who must shows the new epoch.
        Verified = "verified",
        /// They do not, and the source is up: the route goes back. Or the target was lost before it was activated.
        Undo = "undo",
        /// They do not, and there is no way back; or no gateway follows, and nothing else says that users did not.
        Strand = "strand",
        /// The old plane is routed again.
        UndoRouted = "undo-routed",
        /// A newer decision takes its place.
        Overtake = "overtake",
        /// An operator wants the target to be waited for once more.
        RetryActivating = "retry-activating",
        /// An operator wants the world to be asked once more.
        RetryVerifying = "retry-verifying",
        /// An operator takes it as done, though the world was not seen to follow.
        Accept = "accept",
    }
}

/// Every legal step: from, event, to.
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
    (State::Activating, Event::Overtake, State::Overtaken),
    (State::Activating, Event::Strand, State::Stuck),
    (State::Routing, Event::Verify, State::Verifying),
    (State::Verifying, Event::Verified, State::Done),
    (State::Verifying, Event::Undo, State::Undoing),
    (State::Verifying, Event::Strand, State::Stuck),
    (State::Verifying, Event::Accept, State::Done),
    (State::Verifying, Event::Overtake, State::Overtaken),
    (State::Undoing, Event::UndoRouted, State::Undone),
    (State::Undoing, Event::Strand, State::Stuck),
    (State::Undoing, Event::Overtake, State::Overtaken),
    (State::Stuck, Event::RetryActivating, State::Activating),
    (State::Stuck, Event::RetryVerifying, State::Verifying),
    (State::Stuck, Event::Route, State::Routing),
    (State::Stuck, Event::Undo, State::Undoing),
    (State::Stuck, Event::Accept, State::Done),
    (State::Stuck, Event::Overtake, State::Overtaken),
];

/// An event that the table does not know in this state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a switchover that is {state} does not accept `{event}`")]
pub struct IllegalEvent {
    /// The state it is in.
    pub state: State,
    /// The event.
    pub event: Event,
}

impl State {
    /// The state after an event.
    pub fn next(self, event: Event) -> Result<Self, IllegalEvent> {
        transitions::next(TABLE, self, event).ok_or(IllegalEvent { state: self, event })
    }

    /// Whether it bars a newer decision for its group. `Verifying` and `Stuck` give way, and what has changed nothing and waits
    /// for a program or a person: `Preparing` and `Paused`.
    pub fn in_flight(self) -> bool {
        !matches!(self, Self::Verifying | Self::Preparing | Self::Paused) && !self.ended()
    }

    /// Whether nothing more happens to it by itself, and nobody waits for it.
    pub fn ended(self) -> bool {
        self == Self::Stuck || !TABLE.iter().any(|(from, _, _)| *from == self)
    }
}

/// The table as a Graphviz picture.
pub fn picture() -> String {
    transitions::picture("switchover", &State::ALL.map(|state| (state, state.ended())), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_can_be_reached_and_every_pair_is_decided_once() {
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
    fn an_event_that_is_not_in_the_table_is_refused() {
        let refused = State::Done.next(Event::Route).expect_err("done is done");
        assert_eq!(refused.to_string(), "a switchover that is done does not accept `route`");
    }

    #[test]
    fn only_stuck_and_the_ends_have_ended() {
        let ended: Vec<_> = State::ALL.into_iter().filter(|state| state.ended()).collect();
        assert_eq!(ended, [State::Done, State::Undone, State::Stuck, State::Overtaken]);
    }

    #[test]
    fn the_picture_in_docs_is_this_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/switchover.dot");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
