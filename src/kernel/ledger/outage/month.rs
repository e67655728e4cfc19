//! Outages of one month.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::state::{Faults, Outages};
use crate::domain::{PlaneName, Stamp};
use crate::ledger::store::store;

/// The outages of a month: `GET /v1/months`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Month {
    /// How often the plane of a group was out, whether the group was moved or not.
    pub outages: u64,
    /// How many of them were detected as soon as `[goals]` wants it.
    pub detected_in_time: u64,
    /// Of how many it was known in time what was out.
    pub located_in_time: u64,
    /// How many were over for their users in time.
    pub recovered_in_time: u64,
    /// The longest time from a fault until it was over for users, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_ms: Option<u64>,
    /// How long groups were without service, in milliseconds, summed over all groups. An outage counts in the month in which it
    /// began. Absent if all outages of the month began before ruleset 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_failover_ms: Option<u64>,
    /// The same, had each group stayed on the plane that failed until that plane was healthy again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_failover_ms: Option<u64>,
}

/// The outage times of a group that are still running. Since ruleset 11.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    /// When the outage was detected that its users are in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) with_failover: Option<Stamp>,
    /// The failed plane on which they would still be without failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) without_failover: Option<FailedPlane>,
}

impl Downtime {
    /// Whether no time is running.
    pub const fn is_empty(&self) -> bool {
        self.with_failover.is_none() && self.without_failover.is_none()
    }

    /// The plane that failed while the group was on it, and is not healthy yet.
    pub fn failed_plane(&self) -> Option<&PlaneName> {
        self.without_failover.as_ref().map(|failed| &failed.plane)
    }
}

/// A plane that failed for a group and is not healthy yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FailedPlane {
    pub(super) plane: PlaneName,
    pub(super) detected: Stamp,
    /// Whether the reports have shown the failure. Ballots can show it before them.
    pub(super) reported: bool,
}

/// By month, as `2026-12`.
pub type Months = BTreeMap<String, Month>;

store! {
    /// Outages by month and one by one, and what failed checks see now.
    OutageStore {
        pub(super) months: Arc<Months>,
        pub(super) records: Arc<Outages>,
        pub(super) faults: Arc<Faults>,
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct OutageKey(pub(super) ());
