//! The state that a group keeps between switchovers: its pending failback and its delays.

use biplane_model::{LedgerTime, PlaneName, Reason, Stamp, WallTime};
use serde::{Deserialize, Serialize};

/// The wait for a failback: the group is away, and its preferred plane (home) is healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailbackWait {
    /// The time since which the preferred plane has been continuously healthy.
    pub since: Stamp,
    /// The time of the next failback attempt.
    pub due: LedgerTime,
}

/// A pending automatic failback, which takes place unless something prevents it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GoesHome {
    /// The preferred plane, to which the group will return.
    pub plane: PlaneName,
    /// The time since which that plane has been healthy.
    pub since: WallTime,
    /// The expected time of the failback.
    pub at: WallTime,
}

/// One reason that delays a group's failover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailoverDelay {
    /// The reason as it was first recorded.
    pub why: Reason,
    pub since: LedgerTime,
    /// The time at which the reason was found to have cleared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
}

impl FailoverDelay {
    pub(crate) fn ms(&self, now: LedgerTime) -> u64 {
        self.until.unwrap_or(now).0.saturating_sub(self.since.0)
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct SwitchoverKey(pub(super) ());
