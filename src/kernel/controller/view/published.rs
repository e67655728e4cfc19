//! What a controller shows of itself: cheap to clone, never changed after it was published.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::distance::SiteRoundTrip;
use crate::controller::compare::learned::Learned;
use crate::controller::gateway::shown::GatewaysShown;
use crate::controller::lease::heard::HoldersHeard;
use crate::controller::paths::received::PathReports;
use crate::controller::paths::wiring::Wiring;
use crate::controller::shift::shown::SoFar;
use crate::controller::versions::UpgradeShown;
use crate::domain::{
    Endpoint, Epoch, GroupName, MemberId, Moment, PlaneName, Route, ServiceName, ShiftId,
    SwitchoverId, WallTime,
};
use crate::health::{Prober, Seen};
use crate::lease::LeaseEntry;
use crate::ledger::{Cluster, Ledger, OnSwitch, ProxyProtocol};
use crate::zone::Zone;

/// The published state of one node.
#[derive(Clone, Debug)]
pub struct View {
    /// The node that shows it.
    pub member: MemberId,
    /// Raft index of the last applied entry.
    pub applied: u64,
    /// Raft term.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<MemberId>,
    /// Whether this node was in touch with a quorum when it published, and its disk with it: for
    /// [`crate::zone::CutOff`], and for those who follow it.
    pub in_quorum: bool,
    /// Since when it was not, if it was not.
    pub cut_off_since: Moment,
    /// When each other member was last heard by this process.
    pub heard: BTreeMap<MemberId, Moment>,
    /// When this process started.
    pub started: Moment,
    /// When the view was made.
    pub made: Moment,
    /// This node's wall clock when the view was made.
    pub wall: WallTime,
    /// What the members told of themselves.
    pub cards: Arc<BTreeMap<MemberId, MemberHealth>>,
    /// The round trips between sites.
    pub round_trips: Vec<SiteRoundTrip>,
    /// The settings in force; absent until the first leader has logged them.
    pub cluster: Option<Arc<Cluster>>,
    /// Routes by group.
    pub routes: Arc<BTreeMap<GroupName, Route>>,
    /// Zones by origin, ready to be served.
    pub zones: Arc<BTreeMap<String, Arc<Zone>>>,
    /// What the cluster has agreed.
    pub ledger: Arc<Ledger>,
    /// The gateways heard of: which epoch of each group they follow, and when they said so.
    pub gateways: Arc<GatewaysShown>,
    /// What gateways, drivers and controllers have reported about the paths of users.
    pub paths: Arc<PathReports>,
    /// The routes and addresses of each group.
    pub wiring: Arc<Wiring>,
    /// When agents and gateways that hold leases were heard last, by any member.
    pub holders: Arc<HoldersHeard>,
    /// Only in the answer to a read.
    pub details: Option<Arc<ReadDetails>>,
    /// What each observer has seen of a group's services; only in the answer to who wants it explained.
    pub seen: BTreeMap<MemberId, Arc<Seen>>,
    /// The members that take no part in consensus though they run, as far as this node knows; itself, too.
    pub apart: BTreeSet<MemberId>,
    /// The last entry that each other member said it had applied.
    pub applied_by: BTreeMap<MemberId, u64>,
    /// What people should know of this node.
    pub warnings: Vec<String>,
    /// What it knows about the versions of the members.
    pub upgrade: UpgradeShown,
    /// Whom verifications wait for, as the leader said last.
    pub awaited: Arc<BTreeMap<SwitchoverId, Vec<String>>>,
    /// What this node has learned by comparing the planes.
    pub learned: Arc<Learned>,
}

/// What changes too often to be published.
#[derive(Clone, Debug, Serialize)]
pub struct ReadDetails {
    /// This node's probes.
    pub prober: Prober,
    /// What gateways have counted of each shift's last step.
    pub so_far: BTreeMap<ShiftId, SoFar>,
}

/// What a member told of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberHealth {
    /// By how much its wall clock is ahead of that of the node that shows it, as it seemed last; its message may have been
    /// late.
    pub clock_ms: i64,
    /// The smallest of the last such differences, as many as it takes to be sure: what is judged.
    pub clock_least_ms: i64,
    /// Whether it was told often enough to be sure that this is no late message.
    pub clock_sure: bool,
    /// Until when its certificate is good.
    pub certificate_until: Option<WallTime>,
}

/// What gateways follow: `GET /v1/routes`, and each event of `GET /v1/watch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RouteTable {
    /// Grows whenever the table changes; the same number means the same table on every node.
    pub revision: u64,
    /// By the route's name.
    pub routes: BTreeMap<ServiceName, RouteEntry>,
    /// What holders of exclusive groups follow, by group.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leases: BTreeMap<GroupName, LeaseEntry>,
}

/// One route that gateways carry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct RouteEntry {
    /// The group it follows.
    pub group: GroupName,
    /// Where to now.
    pub plane: PlaneName,
    /// As of this epoch.
    pub epoch: Epoch,
    /// What to do with connections to the old plane at the change that led to this epoch: a forced or
    /// automatic switchover always says `cut`.
    pub on_switch: OnSwitch,
    /// Upstream by plane.
    pub upstream: BTreeMap<PlaneName, Endpoint>,
    /// While the group is shifted: of a hundred users so many go to the other plane.
    #[serde(default, skip_serializing_if = "is_none")]
    pub share: u8,
    /// Whether gateways count what becomes of its connections, though it is not shifted: a drill ends when too many fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counted: bool,
    /// Whether its group is exclusive: a gateway carries to a plane while it holds a lease for it, and never to the other one
    /// because this one takes no connection.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclusive: bool,
    /// How gateways tell the upstream the client's address; they do not where it is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands it over by reference")]
const fn is_none(share: &u8) -> bool {
    *share == 0
}

impl RouteEntry {
    /// Whether a shift or a drill depends on what gateways count of its connections.
    pub const fn counts(&self) -> bool {
        self.share > 0 || self.counted
    }

    /// Whether users are sent to this plane now: to the route's own, and while the group is shifted to the other one, too.
    pub fn leads_to(&self, plane: &PlaneName) -> bool {
        self.plane == *plane || (self.share > 0 && self.upstream.contains_key(plane))
    }
}
