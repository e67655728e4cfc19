//! Shifts, as people see them.

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, PlaneName};
use crate::shift::{Seen, Shift};

/// What a shift would do now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ShiftPlan {
    /// The group.
    pub group: GroupName,
    /// The plane that its users come from.
    pub home: PlaneName,
    /// The other one.
    pub to: PlaneName,
    /// Of a hundred users so many, one step after the other; then all.
    pub steps: Vec<u8>,
    /// What would keep it from beginning now; empty when nothing would.
    pub obstacles: Vec<String>,
    /// What would not prevent it, and should be known before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What gateways have counted of both planes since the step of a shift began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SoFar {
    /// Of the plane that the users come from.
    pub home: Seen,
    /// Of the other one.
    pub to: Seen,
    /// Each of them has to answer so many connections until they are compared.
    pub wanted: u64,
}

/// A shift, and how it goes now: `GET /v1/shifts/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ShiftReport {
    /// The shift.
    #[serde(flatten)]
    pub shift: Shift,
    /// What was counted since its last step, while it goes on; absent in a stale answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub so_far: Option<SoFar>,
}
