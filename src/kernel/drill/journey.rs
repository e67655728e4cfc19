//! A drill's journey: the calls of the hook that writes and reads as a user does. Since ruleset 14.

use biplane_model::{DrillId, LedgerTime};
use serde::{Deserialize, Serialize};

/// The progress of a drill's journey.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Journey {
    /// The number of calls that have succeeded.
    pub passed: u8,
    /// Whether the call after them has failed. No further one is made.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
    /// The time at which the drill began to move the group. The recovery time counts from then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<LedgerTime>,
}

/// The part of a drill in which a call is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leg {
    Before,
    Away,
    Returned,
}

/// One run of the hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Call {
    pub(crate) leg: Leg,
    verb: &'static str,
    /// The number of the thing that is written or read.
    item: u8,
}

/// The first read shows that the hook itself works, so that a later failure is one of the move.
const CALLS: [Call; 6] = [
    Call { leg: Leg::Before, verb: "write", item: 1 },
    Call { leg: Leg::Before, verb: "read", item: 1 },
    Call { leg: Leg::Away, verb: "read", item: 1 },
    Call { leg: Leg::Away, verb: "write", item: 2 },
    Call { leg: Leg::Returned, verb: "read", item: 1 },
    Call { leg: Leg::Returned, verb: "read", item: 2 },
];

impl Journey {
    pub(crate) fn next_call(&self) -> Option<Call> {
        CALLS.get(usize::from(self.passed)).copied().filter(|_| !self.failed)
    }

    pub(crate) fn is_complete(&self) -> bool {
        usize::from(self.passed) == CALLS.len()
    }
}

impl Call {
    /// Returns the arguments that follow the hook's own.
    pub(crate) fn arguments(self, drill: DrillId) -> [String; 2] {
        [self.verb.to_owned(), format!("{drill}-{}", self.item)]
    }
}
