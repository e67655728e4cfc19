//! Faults and outages, as the ledger stores them.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{
    CheckName, GroupName, MemberId, OutageId, PlaneName, ServiceName, Stamp, SwitchoverId, legible,
    named,
};
use crate::ledger::limits;
use crate::switchover::{Delay, FailedCheck};

/// The result of a failed or slow check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fault {
    /// Which check; absent beyond [`limits::FAULTS_IN_FULL`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<CheckName>,
    /// For example `connection refused`.
    pub saw: String,
}

impl Fault {
    /// Makes `saw` one line of bounded length: it may quote a server.
    pub fn new(check: Option<CheckName>, saw: &str) -> Self {
        Self { check, saw: legible::one_line(saw).chars().take(limits::FAULT_CHARS).collect() }
    }
}

/// A fault that some services have on one plane. When a whole plane fails, the log holds its text once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedFault {
    /// The index of the plane.
    pub plane: usize,
    /// What was seen.
    pub fault: Fault,
    /// Of which services.
    pub services: Vec<ServiceName>,
}

/// By observer, plane and service. An entry lasts until its observer reports the service as healthy or unknown.
pub(crate) type Faults = BTreeMap<MemberId, [Arc<BTreeMap<ServiceName, Arc<Fault>>>; 2]>;

named! {
    /// How an outage ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum OutageResult {
        /// The plane that had failed passed its checks again.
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
    /// When.
    pub when: Stamp,
    /// How.
    pub result: OutageResult,
}

/// The time for which the active plane of a group counted as failed: `GET /v1/outages`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Outage {
    /// Its id.
    pub id: OutageId,
    /// The group.
    pub group: GroupName,
    /// The plane that failed.
    pub plane: PlaneName,
    /// When the first observer reported it.
    pub detected: Stamp,
    /// When a quorum agreed on what had failed.
    pub located: Stamp,
    /// The fault began at most so many milliseconds before it was detected.
    pub seen_within_ms: u64,
    /// What the checks saw during the outage, on both planes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<FailedCheck>,
    /// What kept the group on its plane, the longest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<Delay>,
    /// The last switchover that began during the outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// Absent while it lasts.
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

    /// Waits until twice the limit is reached, so that the end of each outage need not search the list.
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
