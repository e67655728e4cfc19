//! Conditions that end a drill early, in addition to the health checks of the group's services.

use std::time::Duration;

use biplane_model::ProbeTarget;
use serde::{Deserialize, Serialize};

/// A group's `abort` table. It applies to every drill of the group, scheduled or manual.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortRule {
    /// The drill turns back unless the other plane serves users within this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<Duration>,
    /// Maximum number of the group's connections that gateways may lose within ten seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub losses: Option<u64>,
    /// Maximum percentage of connections to the other plane that may fail at gateways within ten
    /// seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// A health check whose repeated failure ends the drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<ProbeTarget>,
}
