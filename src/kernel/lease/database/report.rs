//! An agent's report about its database. The controllers write it to the log.

use std::collections::BTreeSet;

use biplane_model::{DatabaseState, Epoch, MaxLoss, PlaneName};
use serde::{Deserialize, Serialize};

/// What an agent knows about the database server on its host.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DatabaseReport {
    /// Grows with each report of one process. The log refuses a report that arrives after a later
    /// one.
    pub seq: u64,
    pub plane: PlaneName,
    pub state: DatabaseState,
    /// The log index of the entry that revoked the group's lease, if `state` was read after the
    /// agent learned of it and stopped all writes. The old primary's position is then final.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
    /// From the agent that holds the lease, how far the standby has followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<ReplicationReport>,
    /// The public key with which this agent signs its replies to the other agent, in Base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key: String,
    /// The test rows of the current drill that this server has, each named by the epoch in which it
    /// was written.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub marks: BTreeSet<Epoch>,
    /// Whether this agent obeys `DatabaseEntry::has_first_bound`. The log relies on no other. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_first_bound: bool,
    /// Whether its server can also keep `max_loss = "none"` from the promotion on. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub can_begin_synchronous: bool,
}

/// The standby's progress, as the primary's agent has measured it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReplicationReport {
    /// The epoch of the primary's lease.
    pub epoch: Epoch,
    /// The most that a failover loses, until the log records another report. Absent if the standby
    /// is too far behind, or does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guarantee: Option<MaxLoss>,
    /// The history of `position`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub history: String,
    /// The newest position of the primary that the standby is known to have reached.
    #[serde(default)]
    pub position: u64,
    /// The time from `position` to the primary's newest position, in milliseconds. It stops growing
    /// when the primary stops. Absent if the standby has not followed in this epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// The time from `position` to this report, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// Whether a server has a concern of the kind `loss`. Positions then bound no loss.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
}

impl ReplicationReport {
    /// Returns the guarantee of a primary whose standby has not followed yet.
    pub(crate) const fn unmeasured(epoch: Epoch, guarantee: MaxLoss) -> Self {
        Self {
            epoch,
            guarantee: Some(guarantee),
            history: String::new(),
            position: 0,
            lag_ms: None,
            age_ms: None,
            is_partial: false,
        }
    }
}
