//! The messages about an application's processes. A planned move stops them while their plane still has the lease, so
//! the stop may take longer than a lease lasts, and can cancel the move. Since ruleset 14.

use biplane_model::{Epoch, PlaneName};
use serde::{Deserialize, Serialize};

use super::application::UnitFacts;

/// The controllers' order for the processes on the active plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ProcessOrder {
    /// The log index of the planned move that waits for a report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaited_by: Option<u64>,
    /// Whether they must be stopped. Otherwise they run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stop: bool,
}

/// The state of an application's processes on a host that has the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ProcessState {
    Starting,
    /// The last start failed. The agent keeps trying.
    StartFailed,
    Running,
    Stopping,
    StopFailed,
    Stopped,
    /// The lease is revoked, and `fence` has failed or is late. An agent says this of any service. Since ruleset 15.
    FenceFailed,
}

/// An agent's report about an application's processes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ProcessReport {
    /// Grows with each new report of one agent process.
    pub seq: u64,
    pub plane: PlaneName,
    pub epoch: Epoch,
    pub state: ProcessState,
    /// The `awaited_by` of the order under which the processes have this state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<u64>,
    /// Whether users are to wait, because a store stops the processes to replace their files. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_users: bool,
    /// The agent's time limit for a start, in milliseconds.
    pub start_within_ms: u64,
    /// The agent's time limit for a planned stop, in milliseconds.
    pub stop_within_ms: u64,
    /// The time that the last start took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_took_ms: Option<u64>,
    /// The error of a step that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Since ruleset 15.
    #[serde(default, skip_serializing_if = "UnitFacts::is_empty")]
    pub units: UnitFacts,
}

impl ProcessReport {
    /// Adds the error of the last step, if this report says that one has failed.
    #[must_use]
    pub fn with_error(self, error: Option<String>) -> Self {
        use ProcessState::{FenceFailed, StartFailed, StopFailed};
        let has_failed = matches!(self.state, StartFailed | StopFailed | FenceFailed);
        Self { error: error.filter(|_| has_failed), ..self }
    }
}
