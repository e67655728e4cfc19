//! The settings of a database in the cluster file.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Address, CheckName, EngineKind, MaxLoss, PlaneName, ServiceName, named};
use serde::{Deserialize, Serialize};

use super::stores::Store;

named! {
    /// The handling of a server that has transactions which the primary lacks.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Rejoin {
        /// It waits until an operator allows it to discard them.
        #[default]
        Ask = "ask",
        /// It discards them as soon as they are saved and counted.
        Auto = "auto",
    }
}

/// The database of an exclusive group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Database {
    /// The database's name, which is also the name of the service that checks its health.
    pub name: ServiceName,
    pub engine: EngineKind,
    /// The address of the server on each plane, as the other plane reaches it.
    pub endpoints: BTreeMap<PlaneName, Address>,
    /// The `listen` address of the agent on each plane.
    pub agents: BTreeMap<PlaneName, Address>,
    /// The most that a failover may lose. `MaxLoss::None` makes replication synchronous.
    pub max_loss: MaxLoss,
    pub rejoin: Rejoin,
    /// The time that a switchover waits for the standby, before and after the primary stops.
    pub within: Duration,
    /// Whether the standby's agent renews the primary's lease when the controllers do not
    /// (`on_loss = "peer"`).
    pub peer: bool,
    /// The further stores of the group. Since ruleset 14.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub others: BTreeMap<ServiceName, Store>,
}

impl Database {
    /// Returns the settings of all stores of the group, this one first.
    pub fn stores(&self) -> impl Iterator<Item = (&ServiceName, Store)> {
        let others = self.others.iter().map(|(name, store)| (name, store.clone()));
        [(&self.name, Store::of(self))].into_iter().chain(others)
    }

    /// Returns the agents that gateways ask before they confirm a write. There are none unless files may lose nothing.
    pub(crate) fn confirmers(&self) -> BTreeMap<PlaneName, Address> {
        if self.stores().any(|(_, it)| it.needs_gateways()) {
            return self.agents.clone();
        }
        BTreeMap::new()
    }

    /// Returns the time that a switchover waits for the standbys of all stores.
    pub fn all_within(&self) -> Duration {
        self.others.values().map(|it| it.within).fold(self.within, Duration::max)
    }

    /// The name of the check of the database's service that fails only if the agent stays unready.
    /// Confirmation rounds need not stay open for it: its failures are counted without them.
    pub const SLOW_CHECK: &str = CheckName::LASTING;
}
