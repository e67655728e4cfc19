//! The outage statistics of a month, and the downtime that is still being counted.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{PlaneName, Stamp};
use serde::{Deserialize, Serialize};

use super::state::{Faults, Outages};
use crate::ledger::store::store;

/// The outage statistics of one month: `GET /v1/months`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Month {
    /// The number of times that a group's active plane failed, whether or not the group moved.
    pub outages: u64,
    /// The number of outages that were detected within the time that `[goals]` sets.
    pub detected_in_time: u64,
    /// The number of outages in which the failed services were identified within the goal.
    pub located_in_time: u64,
    /// The number of outages that ended for users within the goal.
    pub recovered_in_time: u64,
    /// The longest time from a fault until users were served again, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_ms: Option<u64>,
    /// The time that groups were without service, in milliseconds, summed over all groups. An
    /// outage counts in the month in which it began. Absent if all outages of the month began
    /// before ruleset 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_failover_ms: Option<u64>,
    /// The same total if each group had stayed on its failed plane until that plane recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_failover_ms: Option<u64>,
}

/// The downtime of a group that is still being counted. Since ruleset 11.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    /// The time at which the users' current outage was detected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) with_failover: Option<Stamp>,
    /// The failed plane on which the users would still be without failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) without_failover: Option<FailedPlane>,
}

impl Downtime {
    /// Returns whether no downtime is being counted.
    pub const fn is_empty(&self) -> bool {
        self.with_failover.is_none() && self.without_failover.is_none()
    }

    /// Returns the plane that failed while the group was on it, if it has not recovered yet.
    pub fn failed_plane(&self) -> Option<&PlaneName> {
        self.without_failover.as_ref().map(|failed| &failed.plane)
    }
}

/// A plane that failed for a group and has not recovered yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FailedPlane {
    pub(super) plane: PlaneName,
    pub(super) detected: Stamp,
    /// Whether the observers' reports have shown the failure. Health votes can show it earlier.
    pub(super) reported: bool,
}

/// Statistics by month, with keys such as `2026-12`.
pub type Months = BTreeMap<String, Month>;

store! {
    /// The monthly statistics, the outage records, and the current errors of failed checks.
    OutageStore {
        pub(super) months: Arc<Months>,
        pub(super) records: Arc<Outages>,
        pub(super) faults: Arc<Faults>,
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct OutageKey(pub(super) ());
