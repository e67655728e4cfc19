//! The fault that gateways inject during a drill of the kind `errors` or `delay`.

use biplane_model::{AskId, PlaneName, Reason, ShiftId, Stamp, reasons};
use serde::{Deserialize, Serialize};

/// The fault that an operator asks for. Each absent value has a default that suits the group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultRequest {
    /// The percentage of the requests that fail or are delayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    /// For a `delay` drill, the added time in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay_ms: Option<u64>,
    /// The time after which the fault ends in any case, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
}

impl FaultRequest {
    /// Returns whether every value is left to its default.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The fault of a drill, and how Biplane noticed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillFault {
    /// The percentage of the requests to the drill's `home` that are affected.
    pub percent: u8,
    /// The time by which they are delayed, in milliseconds. If absent, they fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay_ms: Option<u64>,
    /// The time after which the fault ends in any case, in milliseconds.
    pub for_ms: u64,
    /// Milliseconds from the start of the drill until the controllers had evidence of the fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noticed_ms: Option<u64>,
    /// That evidence.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub evidence: Reason,
    /// For a `delay` drill, the approval request for the shift away from the plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// For a `delay` drill, that shift.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// When the controllers withdrew the fault. Absent while gateways inject it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
}

impl DrillFault {
    /// Describes what gateways do to the requests for `plane`.
    pub fn reason(&self, plane: &PlaneName) -> Reason {
        match self.delay_ms {
            Some(delay) => reasons::fault_delay(&self.percent, plane, &delay, &self.for_ms),
            None => reasons::fault_errors(&self.percent, plane, &self.for_ms),
        }
    }
}
