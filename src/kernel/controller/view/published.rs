//! The state that a controller publishes. It is cheap to clone, and immutable once published.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    GroupName, MemberId, Moment, Route, RouteEntry, ServiceName, ShiftId, SwitchoverId, WallTime,
};
use serde::{Deserialize, Serialize};

use super::distance::SiteRoundTrip;
use crate::controller::compare::learned::Learned;
use crate::controller::gateway::shown::GatewaysShown;
use crate::controller::lease::contacts::HolderContacts;
use crate::controller::paths::received::PathReports;
use crate::controller::paths::wiring::Wiring;
use crate::controller::shift::shown::SoFar;
use crate::controller::versions::UpgradeShown;
use crate::health::{ObservedChecks, Prober};
use crate::lease::LeaseEntry;
use crate::ledger::{Cluster, Ledger};
use crate::zone::Zone;

/// The published state of one node.
#[derive(Clone, Debug)]
pub struct View {
    /// The node that published the view.
    pub member: MemberId,
    /// Raft index of the last applied entry.
    pub applied: u64,
    /// Raft term.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<MemberId>,
    /// Whether this node was in contact with a quorum, and its disk and log kept up, when it
    /// published the view. If not, the view may be stale. See [`crate::zone::CutOff`].
    pub in_quorum: bool,
    /// The time since which the node has been without a quorum, if `in_quorum` is false.
    pub cut_off_since: Moment,
    /// When this process last received a message from each other controller.
    pub heard: BTreeMap<MemberId, Moment>,
    /// When this process started.
    pub started: Moment,
    /// When the view was made.
    pub made: Moment,
    /// The cluster time when the view was made.
    pub wall: WallTime,
    /// Each controller's clock offset and certificate expiry.
    pub cards: Arc<BTreeMap<MemberId, MemberHealth>>,
    /// The round trips between sites.
    pub round_trips: Vec<SiteRoundTrip>,
    /// The active configuration. `None` until the first leader has logged it.
    pub cluster: Option<Arc<Cluster>>,
    /// Routes by group.
    pub routes: Arc<BTreeMap<GroupName, Route>>,
    /// Zones by origin, ready to be served.
    pub zones: Arc<BTreeMap<String, Arc<Zone>>>,
    /// The replicated state.
    pub ledger: Arc<Ledger>,
    /// The known gateways, with the epoch that each follows per group and the time of its last
    /// report.
    pub gateways: Arc<GatewaysShown>,
    /// The path reports of gateways, drivers and controllers.
    pub paths: Arc<PathReports>,
    /// The routes and addresses of each group.
    pub wiring: Arc<Wiring>,
    /// The last contact of any controller with each agent or gateway that holds a lease.
    pub holders: Arc<HolderContacts>,
    /// Frequently changing details. Only present in the response to a read.
    pub details: Option<Arc<ReadDetails>>,
    /// Each observer's recent check results for one group. Only filled in the response to an
    /// explain request.
    pub seen: BTreeMap<MemberId, Arc<ObservedChecks>>,
    /// The running controllers known to take no part in consensus, possibly including this node.
    pub apart: BTreeSet<MemberId>,
    /// The applied index that each other controller last reported.
    pub applied_by: BTreeMap<MemberId, u64>,
    /// Warnings about this node, for operators.
    pub warnings: Vec<String>,
    /// This node's view of the controllers' versions.
    pub upgrade: UpgradeShown,
    /// The leader's latest report of what each verification is waiting for.
    pub awaited: Arc<BTreeMap<SwitchoverId, Vec<String>>>,
    /// This node's state of the plane comparison.
    pub learned: Arc<Learned>,
}

/// State that changes too often to be published.
#[derive(Clone, Debug, Serialize)]
pub struct ReadDetails {
    /// This node's health checks.
    pub prober: Prober,
    /// The gateways' counters for each shift's current step.
    pub so_far: BTreeMap<ShiftId, SoFar>,
}

/// A controller's clock offset and certificate expiry, derived from its periodic status messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberHealth {
    /// How far the controller's wall clock is ahead of the cluster time, according to its last
    /// status message, which may have been delayed.
    pub clock_ms: i64,
    /// The smallest of the recent offsets. Alarms are based on this value.
    pub clock_least_ms: i64,
    /// Whether there were enough status messages to rule out a delayed one.
    pub clock_sure: bool,
    /// The expiry of the controller's certificate.
    pub certificate_until: Option<WallTime>,
}

/// The routes that gateways follow: `GET /v1/routes`, and each event of `GET /v1/watch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RouteTable {
    /// A number that grows whenever the table changes. The same number means the same table on
    /// every node.
    pub revision: u64,
    /// The gateway routes, by name.
    pub routes: BTreeMap<ServiceName, RouteEntry>,
    /// The leases that holders of exclusive groups follow, by group.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leases: BTreeMap<GroupName, LeaseEntry>,
}
