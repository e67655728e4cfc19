//! The settings of a database in the cluster file.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Address, CheckName, EngineKind, MaxLoss, PlaneName, ServiceName, named};
use serde::{Deserialize, Serialize};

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
}

impl Database {
    /// The name of the check of the database's service that fails only if the agent stays unready.
    /// Confirmation rounds need not stay open for it: its failures are counted without them.
    pub const SLOW_CHECK: &str = CheckName::LASTING;
}
