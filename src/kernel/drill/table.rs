//! The state machine of a drill. `docs/reference/drill.dot` is generated from the table, and a test
//! checks that it is current.

use biplane_model::{named, transitions};
use serde::{Deserialize, Serialize};

named! {
    /// The state of a drill.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum State {
        /// The group has yet to reach the other plane.
        Leaving = "leaving",
        /// The group is on the other plane.
        Away = "away",
        /// The group is switching back.
        Returning = "returning",
        /// The drill has ended and has a verdict.
        Ended = "ended",
    }
}

named! {
    /// An event in a drill. Events derive from the ledger, so every controller sees the same ones.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Event {
        /// The group and its users have reached the other plane.
        Arrive = "arrive",
        /// The stay is over, or the group is unhealthy on the other plane.
        Return = "return",
        /// An attempt to switch back failed.
        Miss = "miss",
        /// The group is back, or this drill will not bring it back.
        End = "end",
    }
}

/// All legal transitions, as (from, event, to).
pub const TABLE: &[(State, Event, State)] = &[
    (State::Leaving, Event::Arrive, State::Away),
    (State::Leaving, Event::End, State::Ended),
    (State::Away, Event::Return, State::Returning),
    (State::Away, Event::End, State::Ended),
    (State::Returning, Event::Miss, State::Away),
    (State::Returning, Event::End, State::Ended),
];

impl State {
    /// Returns the state after `event`, or `None` if the transition is illegal.
    pub fn next(self, event: Event) -> Option<Self> {
        transitions::next(TABLE, self, event)
    }
}

/// Renders the table as a Graphviz graph.
pub fn picture() -> String {
    transitions::picture("drill", &State::ALL.map(|state| (state, state == State::Ended)), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_is_reachable_and_only_ended_is_final() {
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
    fn drill_diagram_in_docs_matches_the_table() {
        let path = "../../docs/reference/drill.dot";
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
