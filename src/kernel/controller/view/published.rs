//! The state that a controller publishes. It is cheap to clone, and immutable once published.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::distance::SiteRoundTrip;
use crate::controller::compare::learned::Learned;
use crate::controller::gateway::shown::GatewaysShown;
use crate::controller::lease::heard::HolderContacts;
use crate::controller::paths::received::PathReports;
use crate::controller::paths::wiring::Wiring;
use crate::controller::shift::shown::SoFar;
use crate::controller::versions::UpgradeShown;
use crate::domain::{
    Affinity, Endpoint, Epoch, GroupName, MemberId, Moment, PlaneName, Route, ServiceName,
    ShareEnd, ShiftId, SwitchoverId, WallTime, lot, lot_of_key,
};
use crate::drill::InjectedFault;
use crate::health::{ObservedChecks, Prober};
use crate::lease::LeaseEntry;
use crate::ledger::{Cluster, Ledger, OnSwitch, ProxyProtocol};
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
    /// When this process last received a message from each other member.
    pub heard: BTreeMap<MemberId, Moment>,
    /// When this process started.
    pub started: Moment,
    /// When the view was made.
    pub made: Moment,
    /// The cluster time when the view was made.
    pub wall: WallTime,
    /// Each member's clock offset and certificate expiry.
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
    /// The last contact of any member with each agent or gateway that holds a lease.
    pub holders: Arc<HolderContacts>,
    /// Frequently changing details. Only present in the response to a read.
    pub details: Option<Arc<ReadDetails>>,
    /// Each observer's recent check results for one group. Only filled in the response to an
    /// explain request.
    pub seen: BTreeMap<MemberId, Arc<ObservedChecks>>,
    /// The running members known to take no part in consensus, possibly including this node.
    pub apart: BTreeSet<MemberId>,
    /// The applied index that each other member last reported.
    pub applied_by: BTreeMap<MemberId, u64>,
    /// Warnings about this node, for operators.
    pub warnings: Vec<String>,
    /// This node's view of the members' versions.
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

/// A member's clock offset and certificate expiry, derived from its periodic status messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberHealth {
    /// How far the member's wall clock is ahead of the cluster time, according to its last status
    /// message, which may have been delayed.
    pub clock_ms: i64,
    /// The smallest of the recent offsets. Alarms are based on this value.
    pub clock_least_ms: i64,
    /// Whether there were enough status messages to rule out a delayed one.
    pub clock_sure: bool,
    /// The expiry of the member's certificate.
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

/// One route that gateways carry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RouteEntry {
    /// The group that the route follows.
    pub group: GroupName,
    /// The active plane.
    pub plane: PlaneName,
    /// The epoch of the route.
    pub epoch: Epoch,
    /// How to treat connections to the old plane at the change that led to this epoch. Always `cut`
    /// for a forced or automatic switchover.
    pub on_switch: OnSwitch,
    /// The upstream on each plane.
    pub upstream: BTreeMap<PlaneName, Endpoint>,
    /// The servers after the first, for each plane that has several.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub more_servers: BTreeMap<PlaneName, Vec<Endpoint>>,
    /// The planes that a quorum of observers sees down for the group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub down: Vec<PlaneName>,
    /// The planes that an operator has excluded as targets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excluded: Vec<PlaneName>,
    /// The percentage of failed requests from which gateways compare the planes with a sample.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_errors: Option<u8>,
    /// The fault that gateways inject for a drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<InjectedFault>,
    /// During a gradual shift or a split, the percentage of users that go to the other plane.
    #[serde(default, skip_serializing_if = "is_none")]
    pub share: u8,
    /// If the share belongs to a split, the plane from which users are counted. Each user then has
    /// the same plane whenever the percentages are the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home: Option<PlaneName>,
    /// How gateways tell users apart while there is a share.
    #[serde(default, skip_serializing_if = "Affinity::is_default")]
    pub affinity: Affinity,
    /// Whether gateways count the outcome of connections for a drill that ends when too many fail,
    /// or for a shift to or from a split.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counted: bool,
    /// Whether the share belongs to a shift away from a slow plane. Gateways then leave the client
    /// with the most failures out of the active plane's counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub relief: bool,
    /// Whether the group is exclusive. A gateway then forwards to a plane only while it holds a
    /// lease for it, and never falls back to the other plane.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclusive: bool,
    /// How gateways pass the client's address to the upstream. If absent, they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// The earlier names of a renamed group. A driver takes over a target that it wrote under one
    /// of these names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_groups: Vec<GroupName>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_none(share: &u8) -> bool {
    *share == 0
}

impl RouteEntry {
    /// Returns all servers of a plane.
    pub fn servers<'a>(
        &'a self,
        plane: &PlaneName,
    ) -> impl Iterator<Item = &'a Endpoint> + Clone + use<'a> {
        self.upstream
            .get(plane)
            .into_iter()
            .chain(self.more_servers.get(plane).into_iter().flatten())
    }

    /// Returns whether a shift or a drill depends on the gateways' connection counts.
    pub const fn counts(&self) -> bool {
        (self.share > 0 && self.home.is_none()) || self.counted
    }

    /// Returns the plane for a user with this address. `key` is the value of the cookie or header
    /// that `sticky` names, if the request has one.
    pub fn plane_of_user(&self, address: IpAddr, key: Option<&[u8]>) -> &PlaneName {
        if self.share == 0 {
            return &self.plane;
        }
        let other_than = |plane: &PlaneName| self.upstream.keys().find(|other| *other != plane);
        if let Some(pinned) = self.affinity.pinned(address, key).filter(|it| self.leads_to(it)) {
            let serves = |plane: &&PlaneName| !self.down.contains(plane);
            return Some(pinned)
                .filter(serves)
                .or_else(|| other_than(pinned).filter(serves))
                .unwrap_or(pinned);
        }
        let draw = self.group.as_str().as_bytes();
        let lot = key.map_or_else(|| lot(address, draw), |key| lot_of_key(key, draw));
        let shifted = ShareEnd::of(&self.plane, self.home.as_ref()).includes(self.share, lot);
        other_than(&self.plane).filter(|_| shifted).unwrap_or(&self.plane)
    }

    /// Returns whether users are sent to this plane: the active one, or during a shift or a split
    /// the other one too.
    pub fn leads_to(&self, plane: &PlaneName) -> bool {
        self.plane == *plane || (self.share > 0 && self.upstream.contains_key(plane))
    }
}
