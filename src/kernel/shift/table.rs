//! The state machine of a gradual shift. `docs/reference/shift.dot` is generated from the table,
//! and a test keeps it current.

use biplane_model::{named, transitions};
use serde::{Deserialize, Serialize};

named! {
    /// The state of a gradual shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum State {
        /// Some users are on the target plane, and the planes are being compared.
        Comparing = "comparing",
        /// The shift is waiting for an operator.
        Paused = "paused",
        /// A planned switchover is moving the remaining users.
        Switching = "switching",
        /// Users are moving back, one step at a time.
        Returning = "returning",
        /// The shift has ended and has a verdict.
        Ended = "ended",
    }
}

named! {
    /// An event that changes the state of a gradual shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Event {
        /// More users move to the target.
        Raise = "raise",
        /// The comparison was inconclusive, or an operator paused the shift.
        Pause = "pause",
        /// An operator resumed the shift.
        Resume = "resume",
        /// The last step passed.
        Switch = "switch",
        /// The target is worse, or an operator aborted the shift.
        Return = "return",
        /// Some users moved back.
        Lower = "lower",
        /// All users are on one plane.
        End = "end",
    }
}

/// Every legal transition, as (from, event, to).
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
    /// Returns the state after `event`, or `None` if the transition is illegal.
    pub fn next(self, event: Event) -> Option<Self> {
        transitions::next(TABLE, self, event)
    }
}

/// Renders the table as a Graphviz graph.
pub fn picture() -> String {
    transitions::picture("shift", &State::ALL.map(|state| (state, state == State::Ended)), TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_shift_state_is_reachable_and_only_ended_is_final() {
        for state in State::ALL {
            assert!(TABLE.iter().any(|(_, _, to)| *to == state), "{state}");
            let left = TABLE.iter().any(|(from, _, _)| *from == state);
            assert_eq!(left, state != State::Ended, "{state}");
        }
        assert_eq!(State::Paused.next(Event::Raise), None);
        assert_eq!(State::Paused.next(Event::Resume), Some(State::Comparing));
    }

    #[test]
    fn shift_diagram_in_docs_matches_table() {
        let path = "../../docs/reference/shift.dot";
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(path, picture()).expect("docs/reference can be written");
        }
        let committed = std::fs::read_to_string(path).expect("the picture is committed");
        assert_eq!(committed, picture(), "run the tests with REWRITE=1 and look at the difference");
    }
}
