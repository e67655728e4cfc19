//! The part of the lease table that a database's agents follow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Address, EngineKind, MaxLoss, PlaneName, Promotions, ServiceName, millis};
use serde::{Deserialize, Serialize};

use super::order::{DatabaseOrder, FilesOrder, OrderKind};
use super::stores::Store;

/// A group's database, as its agents see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DatabaseEntry {
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub name: ServiceName,
    pub engine: EngineKind,
    /// The address of the server on each plane.
    pub endpoints: BTreeMap<PlaneName, Address>,
    /// The address of the agent on each plane.
    pub agents: BTreeMap<PlaneName, Address>,
    /// The public key of each agent that has reported one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub keys: BTreeMap<PlaneName, String>,
    pub max_loss: MaxLoss,
    /// Whether the standby's agent may renew the primary's lease (`on_loss = "peer"`).
    #[serde(default)]
    pub peer: bool,
    /// The time for which an agent that has renewed the other one's lease must not promote its own
    /// server. It never shrinks, so it also covers the promises of an agent's earlier processes.
    #[serde(rename = "promise_ms", with = "millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub promise: Duration,
    /// Whether an agent has run the primary under a lease. Until then, the agents change nothing,
    /// so that a wrong `home` cannot stop the primary or promote the standby.
    #[serde(default)]
    pub adopted: bool,
    /// The id of a fork whose transactions may be discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discard: Option<String>,
    /// The id of the drill in progress, for which each primary writes a test row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<String>,
    /// The operator's order in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<DatabaseOrder>,
    /// The guarantee that the log keeps while no primary runs. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<KeptBound>,
    /// Whether the log relies on the plane with the lease to keep `max_loss` from its first write on, although
    /// no standby follows it yet. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_first_bound: bool,
    /// Whether a primary may outlast its lease once the log has recorded that it gives no guarantee. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_run_alone: bool,
    /// The promotions before this lease. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotions: Option<Promotions>,
    /// The log index of a planned move that waits for the standby to catch up. The primary's agent then reports
    /// each measurement, and gives this index as `obeyed` while its archive works. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up: Option<u64>,
    /// The further stores of the group. Since ruleset 14.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub others: BTreeMap<ServiceName, Store>,
    /// Whether this store is made of files, and rejoins without asking. Since ruleset 14.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub files_rejoin: bool,
    /// An operator's question to a store of files, until it is answered. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files_order: Option<Box<FilesOrder>>,
    /// The stores in which the last failover has left only writes that nobody was told are saved. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unconfirmed: Option<Unconfirmed>,
}

/// The stores of a former primary that has confirmed no write which the other plane lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Unconfirmed {
    pub plane: PlaneName,
    pub stores: BTreeSet<ServiceName>,
}

impl Unconfirmed {
    pub fn includes(&self, plane: &PlaneName, store: &ServiceName) -> bool {
        self.plane == *plane && self.stores.contains(store)
    }
}

/// A bound on the loss that holds as long as a stopped primary has accepted no further write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct KeptBound {
    /// The plane of that primary.
    pub plane: PlaneName,
    pub bound: MaxLoss,
}

impl DatabaseEntry {
    /// Returns whether any store may lose nothing.
    pub(crate) fn has_synchronous_store(&self) -> bool {
        self.max_loss == MaxLoss::None
            || self.others.values().any(|it| it.max_loss == MaxLoss::None)
    }

    fn maintenance(&self) -> Option<&DatabaseOrder> {
        self.order.as_ref().filter(|order| order.kind == OrderKind::Maintenance)
    }

    /// Returns whether the server on `plane` is left to its administrator.
    pub fn leaves_alone(&self, plane: &PlaneName) -> bool {
        self.maintenance().is_some_and(|order| order.is_for(plane))
    }
}
