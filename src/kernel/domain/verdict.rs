//! What came of what people began, and when.

use serde::{Deserialize, Serialize};

use super::{LedgerTime, WallTime, named};

named! {
    /// What came of a drill, or of a shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Verdict {
        /// All went well, and within the goal.
        Succeeded = "succeeded",
        /// Something did not, or it took longer than the goal.
        Failed = "failed",
        /// Something else came in between: a real outage, or a person.
        Interrupted = "interrupted",
        /// It did not begin.
        Refused = "refused",
    }
}

/// When something was, by both clocks of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Stamp {
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
}
