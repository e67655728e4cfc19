//! What ends a drill before its time, beside the checks of the group's services.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::ProbeTarget;

/// What a group's table `abort` says: of each of its drills, whoever began it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortRule {
    /// Users are to be served by the other plane within this, or the drill turns back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<Duration>,
    /// Gateways lost more connections of the group than this within ten seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub losses: Option<u64>,
    /// Of a hundred connections that gateways sent to the other plane within ten seconds more than so many failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<u64>,
    /// A check that fails again and again ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<ProbeTarget>,
}
