//! The stores of a group that has more than one, or whose store is made of files. Since ruleset 14.
//!
//! They have one lease and one guarantee. The group's `Database` is the first of them. Its `DatabaseState` has that
//! store's position, the role of the store that is least ready, and the concerns of all.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Address, DatabaseState, EngineKind, MaxLoss, PlaneName, ServiceName};
use serde::{Deserialize, Serialize};

use super::order::FilesReply;
use super::settings::Rejoin;

/// The settings of a store that moves with a group's first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Store {
    pub engine: EngineKind,
    /// Its address on each plane, as the other plane reaches it.
    pub endpoints: BTreeMap<PlaneName, Address>,
    /// The most that a failover may lose of it.
    pub max_loss: MaxLoss,
    pub rejoin: Rejoin,
    /// The time that a switchover waits for its standby.
    #[serde(rename = "within_ms", with = "biplane_model::millis")]
    #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
    pub within: Duration,
}

/// The reports about all stores of one agent and group. Empty if its only store is a database server.
pub type StoreReports = BTreeMap<ServiceName, StoreReport>;

/// An agent's report about one store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StoreReport {
    pub state: DatabaseState,
    /// For files, the time that the last complete copy took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_ms: Option<u64>,
    /// From the agent that holds the lease, for each store but the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<StoreProgress>,
    /// For files, the answer to the order in the lease table. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reply: Option<Box<FilesReply>>,
}

/// How far the standby of a further store has followed. The fields are those of `ReplicationReport`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StoreProgress {
    /// The most that a failover loses of this store while the group has a guarantee.
    pub max_loss: MaxLoss,
    pub history: String,
    pub position: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
}

impl Store {
    /// Returns the settings of `database`, for a group in which it is not the first store.
    pub fn of(database: &super::Database) -> Self {
        let super::Database { engine, endpoints, max_loss, rejoin, within, .. } = database.clone();
        Self { engine, endpoints, max_loss, rejoin, within }
    }

    /// Returns whether it loses nothing only because gateways hold their responses until the standby has a copy.
    pub fn needs_gateways(&self) -> bool {
        self.engine == EngineKind::Files && self.max_loss == MaxLoss::None
    }
}

impl StoreReport {
    pub const fn new(state: DatabaseState, copy_ms: Option<u64>) -> Self {
        Self { state, copy_ms, progress: None, reply: None }
    }
}
