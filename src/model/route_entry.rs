//! One entry of the route table that gateways and drivers follow.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::{
    Address, Affinity, DrillId, Endpoint, Epoch, GroupName, PlaneName, ShareEnd, WallTime, lot,
    lot_of_key,
};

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
    /// Present while an isolation drill cuts the standby plane off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation: Option<Isolation>,
    /// During a gradual shift or a split, the percentage of users that go to the other plane.
    #[serde(default, skip_serializing_if = "is_zero")]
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
    /// Present while gateways make new users wait, for a planned move or the stop of a gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<UserHold>,
    /// The group's `gateways` that are not withdrawn, in the order of a DNS answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gateways: Vec<IpAddr>,
    /// Whether gateways send no request or copy to a plane that has no share of the users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_fallback: bool,
    /// Whether a request that may write can go to a plane that has no share of the users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub both_planes_write: bool,
    /// The agent on each plane, if the group's files may lose nothing. The response to a request that may write
    /// then waits for the confirmation of its plane's agent.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub confirmers: BTreeMap<PlaneName, Address>,
}

/// An order to make a route's new connections and requests wait. Its times count from the moment at
/// which a gateway first sees it, so it also ends without controllers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UserHold {
    /// The index of the log entry that began it.
    pub id: u64,
    /// The time until it begins, in milliseconds.
    pub after_ms: u64,
    /// Its longest duration, in milliseconds.
    pub for_ms: u64,
    /// Whether the application is about to stop, and would wait for its streams and tunnels to end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closes_streams: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(share: &u8) -> bool {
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

/// The handling of a gateway's connections to the old plane after a switchover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum OnSwitch {
    /// After a planned switchover, the connections continue until they end. They are cut if the
    /// switchover is forced or the plane has failed.
    #[default]
    Drain,
    /// The connections are cut.
    Cut,
}

/// A version of the PROXY protocol, which sends the client's address in a header at the start of a
/// connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ProxyProtocol {
    /// Version 1, a line of text.
    V1,
    /// Version 2, a binary header.
    V2,
}

/// A fault that gateways inject into the requests to one plane. A gateway ends it by itself after
/// `for_ms` or at `until`, whichever comes first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct InjectedFault {
    /// The drill that ordered the fault.
    pub drill: DrillId,
    /// The plane whose requests are affected.
    pub plane: PlaneName,
    /// The percentage of these requests that is affected.
    pub percent: u8,
    /// The time by which they are delayed, in milliseconds. If absent, they fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay_ms: Option<u64>,
    /// The longest duration in milliseconds, from the moment at which a gateway first sees the fault.
    pub for_ms: u64,
    /// The latest end, for a gateway that learns of the fault late.
    pub until: WallTime,
}

/// A part of a drill in which its cut stays the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CutRound {
    /// The drill.
    pub drill: DrillId,
    /// The number of the round, from 0.
    pub number: u32,
}

/// The state of an isolation drill, as gateways need it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Isolation {
    /// The round for which copies of requests count. Absent until all agents have made its cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<CutRound>,
}
