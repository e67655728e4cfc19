//! The result of a drill or a gradual shift, and timestamps for their records.

use serde::{Deserialize, Serialize};

use super::{LedgerTime, WallTime, named};

named! {
    /// The result of a drill or a gradual shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Verdict {
        /// Every step succeeded, and the goal was met.
        Succeeded = "succeeded",
        /// A step failed, or the time exceeded the goal.
        Failed = "failed",
        /// A real outage or an operator interrupted the run.
        Interrupted = "interrupted",
        /// The run did not start.
        Refused = "refused",
    }
}

/// A timestamp in both clocks of the replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Stamp {
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall-clock time of the leader that proposed the entry.
    pub wall: WallTime,
}
