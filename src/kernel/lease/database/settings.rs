//! The settings of a database in the cluster file.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{Address, PlaneName, ServiceName, lag_in_words, millis, named};

named! {
    /// The software that an agent uses to control a database.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum EngineKind {
        Postgresql = "postgresql",
        Mysql = "mysql",
        /// A Patroni cluster at each site.
        Patroni = "patroni",
        /// The user's own hooks.
        Hooks = "hooks",
    }
}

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

/// A limit on the acknowledged writes that a failover loses. A stricter limit compares as less.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum MaxLoss {
    /// No write is lost.
    None,
    /// At most the writes of a period of this length are lost.
    #[serde(rename = "at_most_ms")]
    AtMost(
        #[serde(with = "millis")]
        #[cfg_attr(feature = "schemas", schemars(with = "u64"))]
        Duration,
    ),
}

impl MaxLoss {
    /// Returns the length of the period whose writes may be lost.
    pub const fn span(self) -> Duration {
        match self {
            Self::None => Duration::ZERO,
            Self::AtMost(span) => span,
        }
    }
}

impl fmt::Display for MaxLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::AtMost(span) => f.write_str(&lag_in_words(span.as_millis())),
        }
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
    /// The time that a switchover waits for the standby after the primary has stopped.
    pub within: Duration,
    /// Whether the standby's agent renews the primary's lease when the controllers do not
    /// (`on_loss = "peer"`).
    pub peer: bool,
}

impl Database {
    /// The name of the check of the database's service that fails only if the agent stays unready.
    /// Confirmation rounds need not stay open for it: its failures are counted without them.
    pub const SLOW_CHECK: &str = "agent-lasting";
}
