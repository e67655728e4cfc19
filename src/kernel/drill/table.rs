//! The state machine of a drill. The picture in `docs/reference/drill.dot` is made from the table and compared by a test.

use serde::{Deserialize, Serialize};

use crate::domain::{named, transitions};

named! {
    /// Where a drill stands.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum State {
        /// The group is to go to the other plane.
        Leaving = "leaving",
        /// It is there.
        Away = "away",
        /// It is on its way home.
        Returning = "returning",
        /// There is a verdict.
        Ended = "ended",
    }
}

named! {
    /// What can happen to it. All of it follows from the ledger, on every node alike.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Event {
        /// The group is on the other plane, and users follow.
        Arrive = "arrive",
        /// Its time there is over, or it is not well there.
        Return = "return",
        /// The way home was not open.
        Miss = "miss",
        /// It is home, or it will not come home by this drill.
        End = "end",
    }
}

/// Every legal step: from, event, to.
pub const TABLE: &[(State, Event, State)] = &[
    (State::Leaving, Event::Arrive, State::Away),
    (State::Leaving, Event::End, State::Ended),
    (State::Away, Event::Return, State::Returning),
    (State::Away, Event::End, State::Ended),
    (State::Returning, Event::Miss, State::Away),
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
    transitions::picture("drill", &State::ALL.map(|state| (state, state == State::Ended)), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_is_reached_and_only_the_end_is_final() {
        for state in State::ALL {
            let reached = TABLE.iter().any(|(_, _, to)| *to == state);
            assert!(state == State::Leaving || reached, "{state}");
            let left = TABLE.iter().any(|(from, _, _)| *from == state);
            assert_eq!(left, state != State::Ended, "{state}");
        }
        assert_eq!(State::Ended.next(Event::Return), None);
        assert_eq!(State::Away.next(Event::Return), Some(State::Returning));
    }

    #[test]
    fn the_picture_of_drills_in_docs_is_this_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/drill.dot");
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
