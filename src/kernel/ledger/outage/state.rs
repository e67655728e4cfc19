//! The stored forms of faults (the results of failed or slow checks) and outages.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    CheckName, GroupName, MemberId, OutageId, PlaneName, ServiceName, Stamp, SwitchoverId, legible,
    named,
};
use serde::{Deserialize, Serialize};

use crate::ledger::limits;
use crate::served::UserImpact;
use crate::switchover::{Delay, FailedCheck};

/// The result of a failed or slow check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fault {
    /// The name of the check. It is omitted beyond [`limits::FAULTS_IN_FULL`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckName>,
    /// The error text, for example `connection refused`.
    pub saw: String,
}

impl Fault {
    /// Creates a fault. `saw` is reduced to one line of bounded length, because it may quote a
    /// server's response.
    pub fn new(check: Option<CheckName>, saw: &str) -> Self {
        Self { check, saw: legible::one_line(saw).chars().take(limits::FAULT_CHARS).collect() }
    }
}

/// A fault that several services have on one plane. When a whole plane fails, the log holds the
/// text only once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedFault {
    /// The index of the plane.
    pub plane: usize,
    pub fault: Fault,
    pub services: Vec<ServiceName>,
}

/// Faults by observer, plane and service. An entry lasts until its observer reports the service as
/// healthy or unknown.
pub(crate) type Faults = BTreeMap<MemberId, [Arc<BTreeMap<ServiceName, Arc<Fault>>>; 2]>;

named! {
    /// How an outage ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum OutageResult {
        /// The failed plane passed its checks, or served its users, again.
        Recovered = "recovered",
        /// The group moved to the other plane.
        Moved = "moved",
        /// The group was removed from the configuration.
        Removed = "removed",
    }
}

/// The end of an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct OutageEnd {
    /// The time at which the outage ended.
    pub when: Stamp,
    /// The way in which the outage ended.
    pub result: OutageResult,
}

/// A period during which the active plane of a group counted as failed: `GET /v1/outages`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Outage {
    /// The id of the outage.
    pub id: OutageId,
    /// The affected group.
    pub group: GroupName,
    /// The plane that failed.
    pub plane: PlaneName,
    /// The time at which the first observer reported the failure.
    pub detected: Stamp,
    /// The time at which a quorum agreed on what had failed.
    pub located: Stamp,
    /// The maximum time between the start of the fault and its detection, in milliseconds.
    pub seen_within_ms: u64,
    /// The errors of the checks during the outage, on both planes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<FailedCheck>,
    /// The reasons that kept the group on its plane, the longest delay first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<Delay>,
    /// The last switchover that began during the outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// Whether gateways found the outage, and not health checks. `seen_within_ms` is then measured.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub found_by_gateways: bool,
    /// The requests and failures. Absent without gateways that have users, and until a few seconds after a
    /// short outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<UserImpact>,
    /// Why users who had tried the other plane did not stay there. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setback: Option<String>,
    /// The end of the outage. Absent while it lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<OutageEnd>,
}

/// Open and recent outages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outages {
    pub(super) kept: BTreeMap<OutageId, Arc<Outage>>,
    pub(super) open: BTreeMap<GroupName, OutageId>,
}

impl Outages {
    pub(crate) fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Drops the oldest ended outages. It waits until there are twice as many as the limit, so that
    /// the list is not scanned at the end of every outage.
    pub(super) fn forget_old(&mut self) {
        let ended = self.kept.len().saturating_sub(self.open.len());
        if ended <= 2 * limits::OUTAGES_KEPT {
            return;
        }
        let mut excess = ended - limits::OUTAGES_KEPT;
        self.kept.retain(|_, outage| {
            let goes = excess > 0 && outage.end.is_some();
            excess -= usize::from(goes);
            !goes
        });
    }
}
