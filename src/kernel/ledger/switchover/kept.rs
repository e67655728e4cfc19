//! What a group remembers between its switchovers.

use serde::{Deserialize, Serialize};

use crate::domain::{LedgerTime, PlaneName, Reason, Stamp, WallTime};

/// Who sends groups home, as the record says.
pub const FAILBACK: &str = "failback";

/// The home of a group is well, and the group is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HomeWell {
    /// Since when, without a break.
    pub since: Stamp,
    /// When the group goes home, or that is looked at again.
    pub due: LedgerTime,
}

/// A group that goes home by itself, if nothing comes in between.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GoesHome {
    /// To this plane.
    pub plane: PlaneName,
    /// That has been well since then.
    pub since: WallTime,
    /// When.
    pub at: WallTime,
}

/// One reason for which a group is not moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptBack {
    /// In words, as they were at first.
    pub why: Reason,
    /// Since when.
    pub since: LedgerTime,
    /// When it was found to be over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
}

impl KeptBack {
    pub(crate) fn ms(&self, now: LedgerTime) -> u64 {
        self.until.unwrap_or(now).0.saturating_sub(self.since.0)
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct SwitchoverKey(pub(super) ());
