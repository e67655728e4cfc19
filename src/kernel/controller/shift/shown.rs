//! API types of gradual shifts.

use biplane_model::{GroupName, PlaneName};
use serde::{Deserialize, Serialize};

use crate::shift::{PlaneTrafficSummary, Shift};

/// The plan of a gradual shift, if it were started at this moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ShiftPlan {
    /// The name of the group.
    pub group: GroupName,
    /// The plane that the users would leave.
    pub home: PlaneName,
    /// The plane to which the users would move.
    pub to: PlaneName,
    /// Whether the shift would end at its last step, which is the group's split.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub to_split: bool,
    /// The percentage of users moved at each step. After the last step, all of them move.
    pub steps: Vec<u8>,
    /// The reasons why the shift could not start. Empty if it could.
    pub obstacles: Vec<String>,
    /// Problems that would not prevent the shift, but should be known beforehand.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The gateways' counters for both planes since the current step of a shift began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SoFar {
    /// The counters for the plane that the users are leaving.
    pub home: PlaneTrafficSummary,
    /// The counters for the plane to which they are moving.
    pub to: PlaneTrafficSummary,
    /// The number of connections that each plane needs before they are compared.
    pub wanted: u64,
}

/// A gradual shift with its progress: `GET /v1/shifts/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ShiftReport {
    /// The shift.
    #[serde(flatten)]
    pub shift: Shift,
    /// The counters since the last step, while the shift is running. Absent in a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub so_far: Option<SoFar>,
}
