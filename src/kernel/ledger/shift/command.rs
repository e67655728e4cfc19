//! Commands that start and control gradual shifts.

use biplane_model::{GroupName, ShiftId, named};
use serde::{Deserialize, Serialize};

use crate::ledger::RequestKey;

/// An operator's request to start a gradual shift.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftCommand {
    pub request: RequestKey,
    pub by: String,
    pub group: GroupName,
    /// The percentage of users on the other plane in each step.
    pub steps: Vec<u8>,
    /// Minimum duration of each step, in milliseconds.
    pub bake_ms: u64,
    /// Number of connections that each plane must have served before a step ends.
    pub answers: u64,
    /// Minimum success rate on the other plane before it gets more users, per thousand connections.
    /// Since ruleset 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether the users return after the last step even on success. A trial only shows that the
    /// other plane can serve them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    #[serde(default)]
    pub reason: String,
}

/// An operator's request to pause, resume, advance or abort a gradual shift.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SteerCommand {
    pub request: RequestKey,
    pub by: String,
    pub shift: ShiftId,
    pub what: ShiftControl,
    #[serde(default)]
    pub reason: String,
}

named! {
    /// An operator's action on a gradual shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ShiftControl {
        /// Hold the shift at its current share.
        Pause = "pause",
        /// Resume the shift, and compare the planes again.
        Resume = "resume",
        /// Take the next step regardless of the comparison, on the operator's own judgement.
        Skip = "skip",
        /// Send the users back.
        Abort = "abort",
    }
}
