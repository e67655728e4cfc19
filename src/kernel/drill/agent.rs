//! The report of an agent with the table `isolation`, and the controllers' response.

use std::collections::BTreeSet;
use std::net::IpAddr;

use biplane_model::{CutRound, HolderName, Network, PlaneName};
use serde::{Deserialize, Serialize};

use super::cut::{AddressFamily, Crossing, Cut, Exception};

/// A crossing that an agent has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SeenCrossing {
    /// The server.
    #[serde(flatten)]
    pub crossing: Crossing,
    /// The milliseconds since its last reply.
    pub age_ms: u64,
}

/// The body of `PUT /v1/agents/{name}/crossings`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CrossingReport {
    /// The agent's name.
    pub agent: HolderName,
    /// The plane of its host.
    pub plane: PlaneName,
    /// The addresses of its host.
    #[serde(default)]
    pub addresses: Vec<IpAddr>,
    /// Whether the agent sees connections. One that cuts with a hook does not.
    #[serde(default)]
    pub watches: bool,
    /// Whether the cut lets every program reach the services of the cluster file.
    #[serde(default)]
    pub spares_services: bool,
    /// The round whose cut is in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<CutRound>,
    /// The families in which the agent has seen this drill's cut drop a real server's reply.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub proved: BTreeSet<AddressFamily>,
    /// How full the host's conntrack table is, if it is nearly full.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conntrack_percent: Option<u8>,
    /// Why the agent cannot make a cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The servers of the other plane that have replied to the host, the latest first.
    #[serde(default)]
    pub crossings: Vec<SeenCrossing>,
}

/// The response to a [`CrossingReport`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CutOrder {
    /// The addresses of the other plane.
    pub networks: BTreeSet<Network>,
    /// Its servers that are never cut off: Biplane's own, and those of `may_cross`.
    pub passes: BTreeSet<Exception>,
    /// Its servers that health checks, gateways and replication need.
    pub services: BTreeSet<Exception>,
    /// The cut to make or to renew. Absent if the controller has no quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut: Option<Cut>,
    /// Whether a drill with a cut is running, so that the agent should report every second.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_drilled: bool,
}
