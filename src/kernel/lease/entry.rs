//! The entry of the lease table that holders follow for a group: the active plane, the epoch and
//! any fence.

use std::time::Duration;

use biplane_model::{Epoch, PlaneName, millis};
use serde::{Deserialize, Serialize};

use super::application::ApplicationEntry;
use super::database::DatabaseEntry;
use super::group_lease::GroupLease;
use super::processes::ProcessOrder;
use super::terms::Terms;

/// The lease of one exclusive group, as agents and gateways see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LeaseEntry {
    /// The plane that may run the service. Absent while the group is fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// The epoch of the lease. While the group is fenced, the epoch that was fenced.
    pub epoch: Epoch,
    /// The current fence, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceEntry>,
    /// The lease length. A holder has stopped at the latest this long after it sent its last
    /// granted renewal.
    #[serde(rename = "length_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub length: Duration,
    /// The time that a holder needs to stop the service.
    #[serde(rename = "stop_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub stop: Duration,
    /// The interval between renewals.
    #[serde(rename = "renew_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub renew: Duration,
    /// The time after which a holder tries the next controller, while it still accepts a late reply
    /// from the previous one. 0 if unspecified.
    #[serde(rename = "timeout_ms", with = "millis", default)]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub timeout: Duration,
    /// Whether a holder that loses contact with the controllers keeps running until it is fenced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// The index of the log entry at which the lease began. A different index means a new lease,
    /// and anything that ran before it must be stopped first.
    #[serde(default)]
    pub since: u64,
    /// The group's database, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<Box<DatabaseEntry>>,
    /// The order for the group's processes. Present from ruleset 14 on, and agents then report on them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<ProcessOrder>,
    /// Present from ruleset 15 on, and agents then report a fence that fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<Box<ApplicationEntry>>,
}

/// A fence in effect, which revokes the lease of a plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FenceEntry {
    /// The index of the log entry that set the fence. A holder quotes it when it confirms that it
    /// has stopped.
    pub index: u64,
    /// The plane that must stop the service.
    pub plane: PlaneName,
}

impl LeaseEntry {
    /// Builds the entry for a group's lease. `timeout` is the time that a controller may take to
    /// respond.
    pub fn new(group_lease: &GroupLease, timeout: Duration) -> Self {
        let Terms { lease, stop, renew, keep, .. } = *group_lease.terms();
        let fence = group_lease.fence_standing();
        let active = group_lease.active();
        Self {
            plane: active.map(|(plane, _)| plane.clone()),
            epoch: active.map_or_else(|| group_lease.last(), |(_, epoch)| epoch),
            fence: fence.map(|fence| FenceEntry { index: fence.index, plane: fence.plane.clone() }),
            length: lease,
            stop,
            renew,
            timeout,
            keep,
            since: group_lease.began(),
            database: None,
            processes: None,
            application: None,
        }
    }

    /// Returns whether gateways hold this lease. With `on_loss = "peer"` they do not, because they
    /// must keep forwarding while no controller answers.
    pub fn binds_gateways(&self) -> bool {
        self.database.as_ref().is_none_or(|database| !database.peer)
    }

    /// Returns the lease terms for a holder. The margin and the clock drift are zero, because only
    /// the controllers use them.
    pub const fn terms(&self) -> Terms {
        let Self { length, stop, renew, keep, .. } = *self;
        let margin = Duration::ZERO;
        let drift_ppm = 0;
        Terms { lease: length, stop, margin, renew, drift_ppm, keep }
    }
}
