//! The state machine of a shift. The picture in `docs/reference/shift.dot` is made from the table and compared by a test.

use serde::{Deserialize, Serialize};

use crate::domain::{named, transitions};

named! {
    /// Where a shift stands.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum State {
        /// Some users are on the other plane, and the planes are compared.
        Comparing = "comparing",
        /// It waits for a person.
        Paused = "paused",
        /// All that is left is to switch: a planned switchover is under way.
        Switching = "switching",
        /// Users go back, a step at a time.
        Returning = "returning",
        /// There is a verdict.
        Ended = "ended",
    }
}

named! {
    /// What can happen to it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Event {
        /// More users go to the other plane.
        Raise = "raise",
        /// It could not be told whether that plane is worse, or a person wants to look.
        Pause = "pause",
        /// A person has looked.
        Resume = "resume",
        /// The last step was well.
        Switch = "switch",
        /// The other plane is worse, or a person wants the users back.
        Return = "return",
        /// Some of them are back.
        Lower = "lower",
        /// All are on one plane.
        End = "end",
    }
}

/// Every legal step: from, event, to.
pub const TABLE: &[(State, Event, State)] = &[
    (State::Comparing, Event::Raise, State::Comparing),
    (State::Comparing, Event::Pause, State::Paused),
    (State::Comparing, Event::Switch, State::Switching),
    (State::Comparing, Event::Return, State::Returning),
    (State::Comparing, Event::End, State::Ended),
    (State::Paused, Event::Resume, State::Comparing),
    (State::Paused, Event::Return, State::Returning),
    (State::Paused, Event::End, State::Ended),
    (State::Switching, Event::Return, State::Returning),
    (State::Switching, Event::End, State::Ended),
    (State::Returning, Event::Lower, State::Returning),
    (State::Returning, Event::End, State::Ended),
];

impl State {
    /// The state after an event; nothing where the table has none.
    pub fn next(self, event: Event) -> Option<Self> {
        transitions::next(TABLE, self, event)
    }
}

/// The table as a Graphviz picture.
pub fn picture() -> String {
    transitions::picture("shift", &State::ALL.map(|state| (state, state == State::Ended)), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_of_a_shift_is_reached_and_only_the_end_is_final() {
        for state in State::ALL {
            assert!(TABLE.iter().any(|(_, _, to)| *to == state), "{state}");
            let left = TABLE.iter().any(|(from, _, _)| *from == state);
            assert_eq!(left, state != State::Ended, "{state}");
        }
        assert_eq!(State::Paused.next(Event::Raise), None);
        assert_eq!(State::Paused.next(Event::Resume), Some(State::Comparing));
    }

    #[test]
    fn the_picture_of_shifts_in_docs_is_this_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/shift.dot");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
