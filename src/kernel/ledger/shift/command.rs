//! Commands that begin and steer shifts.

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, ShiftId, named};
use crate::ledger::RequestKey;

/// A shift that somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Of which group.
    pub group: GroupName,
    /// Of a hundred users so many, one step after the other.
    pub steps: Vec<u8>,
    /// Each step lasts so many milliseconds at least.
    pub bake_ms: u64,
    /// Each plane has answered so many connections before a step is over.
    pub answers: u64,
    /// More users are admitted to the other plane only while it answers so many of a thousand connections well. Since ruleset 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether its users come home after the last step, as good as it went: it was to show that the other plane serves them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

/// A person pauses a shift, lets it go on, or ends it early.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SteerCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Which.
    pub shift: ShiftId,
    /// What.
    pub what: ShiftControl,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

named! {
    /// What a person does to a shift.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ShiftControl {
        /// It stays where it is.
        Pause = "pause",
        /// The planes are compared again.
        Resume = "resume",
        /// It takes the next step, however the planes compare: the person has looked.
        Skip = "skip",
        /// Its users go back.
        Abort = "abort",
    }
}
