//! Who wanted something, and in which words.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::limits;
use crate::kernel::domain::{Incarnation, MemberId, Reason, WallTime};

/// What a person wants of a freeze or a drain.
#[derive(Debug)]
pub(crate) struct OperatorChange {
    /// On or off.
    pub(super) on: bool,
    /// Why.
    pub(super) reason: Reason,
    /// For how long, in milliseconds.
    pub(super) for_ms: Option<u64>,
}

/// A person's reason, cut to its limit at a character.
pub(super) fn shortened(reason: String) -> String {
    if reason.chars().count() <= limits::REASON_MAX {
        return reason;
    }
    reason.chars().take(limits::REASON_MAX).collect()
}

/// Who did something, and when by the wall clock of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Done {
    /// Who.
    pub by: String,
    /// When.
    pub at: WallTime,
}

/// Names one request of one process for ever: (member, incarnation, counter).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestKey {
    /// The member that took it.
    pub member: MemberId,
    /// Of that member's process.
    pub incarnation: Incarnation,
    /// Counts that process's requests.
    pub counter: u64,
}

/// A span in whole milliseconds, at most `u64::MAX`.
pub(super) fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
