//! The validated cluster file: the settings that all controllers share through the log.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use biplane_model::{
    Address, Affinity, Collect as _, DeviceName, Endpoint, FreezeName, GroupName, HostName,
    MemberId, MemberName, Network, NotifyName, OnSwitch, PlaneName, ProbeKind, ProxyProtocol,
    Quorum, RuleName, ServiceName, SiteName, TeamName, named,
};
use serde::{Deserialize, Serialize};

use super::comparison::ComparisonSettings;
use crate::drill::{AbortRule, Exception, RegularDrill, RegularSiteDrill};
use crate::health::Service;
use crate::lease::{Database, Exclusive};
use crate::ledger::alarm::audience::Audience;
use crate::ledger::alarm::format::Format;
use crate::policy::{OutWhen, Policy, Rule};
use crate::schedule::ScheduleSpec;
use crate::switchover::Hooks;
use crate::zone::ZoneSettings;

/// The health check of a route's public endpoint (front door).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicEndpointCheck {
    /// The request and the expected response.
    pub kind: ProbeKind,
    pub timeout: Duration,
}

/// One of the two planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plane {
    pub name: PlaneName,
    pub site: SiteName,
    /// The addresses that are lost with the plane. If empty, those of its hosts in the cluster file
    /// count. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<Network>,
    /// The plane's servers that the other plane may use, each with the reason. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub may_cross: Vec<(Exception, String)>,
}

impl Plane {
    pub const fn new(name: PlaneName, site: SiteName) -> Self {
        Self { name, site, networks: Vec::new(), may_cross: Vec::new() }
    }
}

named! {
    /// The role of a controller of the control cluster.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Role {
        /// Votes, runs health checks, and serves DNS and the API.
        #[default]
        Controller = "controller",
        /// Only votes and runs health checks.
        Witness = "witness",
    }
}

/// A member of the control cluster: a controller or a witness.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Raft id.
    pub id: MemberId,
    /// The controller's name, which is also the DNS name in its certificate.
    pub name: MemberName,
    pub site: SiteName,
    #[serde(default)]
    pub role: Role,
    /// The address for connections from other controllers.
    pub member_address: Address,
    /// The address of the API. A witness has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_address: Option<Address>,
    /// The address of the DNS server. A witness has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_address: Option<Address>,
}

/// A standalone observer, which runs health checks and casts health votes. It has no vote in Raft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observer {
    /// The observer's id, from the same id space as the controllers.
    pub id: MemberId,
    /// The observer's name, which is also in its certificate.
    pub name: MemberName,
    pub site: SiteName,
}

/// A group of services that move together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The group's services. There is at least one, and each service belongs to only one group.
    pub services: Vec<ServiceName>,
    /// The condition under which the active plane counts as failed.
    pub out_when: OutWhen,
    /// The preferred plane, which serves the group in a new cluster.
    pub home: PlaneName,
    /// The failover policy.
    pub policy: Policy,
    /// The handling of gateway connections to the old plane.
    pub on_switch: OnSwitch,
    /// The percentage of users that each plane has while both are healthy. Empty for a group that
    /// uses one plane at a time. Since ruleset 12.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub split: BTreeMap<PlaneName, u8>,
    /// How gateways tell users apart in a shift or a split. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Affinity::is_default")]
    pub affinity: Affinity,
    /// The lease settings of an exclusive group. `None` for a shared group, which may run on both
    /// planes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exclusive: Option<Exclusive>,
    /// The programs that the group's switchovers run.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
    /// The schedule of recurring drills.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<RegularDrill>,
    /// The conditions that end any of the group's drills early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort: Option<AbortRule>,
    /// Dependencies that both planes use. While one of them is down, a failover cannot help.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared: Vec<ServiceName>,
    /// Whether a manual switchover of the healthy group needs a second operator's approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub two_persons: bool,
    /// The earlier name of the group, whose state it takes over. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renamed_from: Option<GroupName>,
    /// The database that the exclusive group runs. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<Box<Database>>,
    /// The group whose plane this one always moves to. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<GroupName>,
    /// The team that owns the group. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamName>,
    /// The exclusive groups, such as databases, without which this one cannot answer. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<GroupName>,
    /// The public addresses of the gateways at each plane's site. Users may reach the group at any of
    /// them. Since ruleset 14.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gateways: BTreeMap<PlaneName, Vec<IpAddr>>,
    /// The name and port at which users expect TLS. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_name: Option<Endpoint>,
    /// Whether no request may reach the standby without a move (`fallback = false`). Since ruleset 14.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_fallback: bool,
    /// Whether gateways may also try the standby with a request that may write. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub both_planes_write: bool,
}

impl Group {
    /// Returns the groups that this one needs or follows.
    pub(crate) fn needed(&self) -> impl Iterator<Item = &GroupName> {
        self.needs.iter().chain(&self.follows)
    }
}

/// A gateway route: the group that it follows, and its upstream address on each plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRoute {
    pub group: GroupName,
    /// The upstream address by plane. Both planes have an entry.
    pub upstream: BTreeMap<PlaneName, Endpoint>,
    /// The servers after the first, for each plane that has several. Since ruleset 12.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub more_servers: BTreeMap<PlaneName, Vec<Endpoint>>,
    /// The public endpoint that verification checks from outside, if any. It is a gateway's
    /// listening address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub front_door: Option<Endpoint>,
    /// The protocol by which gateways pass the client's address upstream. If absent, they do not
    /// pass it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// The check of the public endpoint. If absent, the service's own check is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub door_check: Option<Box<PublicEndpointCheck>>,
}

impl GatewayRoute {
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
}

/// The transport by which a receiver gets alarms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotifyKind {
    /// A signed POST to this URL. Each controller has the signing secret locally.
    Webhook {
        /// `http://…` or `https://…`.
        url: String,
    },
    /// A program that each controller configures locally.
    Program {},
}

/// A receiver of alarms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notify {
    pub kind: NotifyKind,
    /// The format of a webhook's body. If absent, it is inferred from the URL. Since ruleset 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<Format>,
    /// Timeout for one delivery attempt.
    pub timeout: Duration,
    /// The interval between heartbeats, which show that the cluster is running and has a leader.
    /// The receiver can alert when they stop. If absent, none are sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alive: Option<Duration>,
    /// The console URL for links, if it differs from a controller's API address. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub console: Option<String>,
    /// The site with which the receiver would be lost, if the file names one. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<SiteName>,
    /// The alarms that it gets. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Audience::is_default")]
    pub audience: Audience,
}

/// A fencing device, which cuts off hosts so that their services stop. Each controller configures
/// its program locally.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// The hosts that the device can cut off, by the names under which their lease holders (agents
    /// and gateways) register.
    pub hosts: BTreeSet<HostName>,
    /// The exclusive groups that the device serves. An empty set means all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// Timeout for one request, after which the program is killed.
    pub timeout: Duration,
    /// The time to wait for the holders to confirm that they have stopped, beyond the time that
    /// they need to stop, before the device is called.
    pub after: Duration,
}

impl Device {
    /// Returns whether the device cuts off hosts for `group`.
    pub fn serves(&self, group: &GroupName) -> bool {
        self.groups.is_empty() || self.groups.contains(group)
    }
}

/// A recurring period without automatic switchovers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreezeWindow {
    /// The schedule of the start times.
    pub when: ScheduleSpec,
    /// The duration of each occurrence.
    pub lasts: Duration,
    /// The affected groups. An empty set means all.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
}

/// The cluster's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The length of a Raft tick.
    pub tick: Duration,
    /// The interval between the leader's heartbeats, a multiple of `tick`.
    pub heartbeat: Duration,
    /// The minimum election timeout.
    pub election_min: Duration,
    /// The maximum election timeout.
    pub election_max: Duration,
    /// The time that a confirmation round stays open, in ledger time.
    pub question_window: Duration,
    /// The time without a message after which an observer counts as lost.
    pub observer_silence: Duration,
    /// The interval and timeout of the probes by which an observer tests whether it reaches other
    /// sites: their controllers and the addresses in `references`.
    pub reference_interval: Duration,
    /// Timeout for the evidence in the `Verifying` state.
    pub verify_timeout: Duration,
    /// The time after which a client's request is answered with `unknown`.
    pub request_timeout: Duration,
}

/// The time goals for detecting, locating and recovering from an outage. Reports measure outages
/// against them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Goals {
    /// The goal for the time from a fault to its detection.
    pub detect: Duration,
    /// The goal for the time from a fault until the failed services are identified.
    pub locate: Duration,
    /// The goal for the time from a fault until users are served again.
    pub recover: Duration,
    /// The period within which each group should have a successful drill. If absent, no drill
    /// counts as overdue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Duration>,
}

impl Default for Goals {
    /// Returns goals of one, five and ten minutes.
    fn default() -> Self {
        let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
        Self { detect: minutes(1), locate: minutes(5), recover: minutes(10), drill: None }
    }
}

impl Goals {
    fn are_usual(&self) -> bool {
        *self == Self::default()
    }
}

/// The whole cluster file, parsed and validated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// The cluster's name. Controllers of a cluster with another name are refused.
    pub name: MemberName,
    /// The two planes, in the order of the file.
    pub planes: [Plane; 2],
    pub members: BTreeMap<MemberId, Member>,
    /// The standalone observers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub observers: BTreeMap<MemberId, Observer>,
    pub services: BTreeMap<ServiceName, Service>,
    pub groups: BTreeMap<GroupName, Group>,
    /// The DNS zones, by origin.
    pub zones: BTreeMap<String, ZoneSettings>,
    /// The gateway routes.
    pub routes: BTreeMap<ServiceName, GatewayRoute>,
    /// Addresses at other sites that an observer probes, in addition to the controllers, to detect
    /// whether it is isolated.
    pub references: BTreeMap<SiteName, Vec<Endpoint>>,
    /// The receivers of alarms.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notify: BTreeMap<NotifyName, Notify>,
    /// The fencing devices.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub devices: BTreeMap<DeviceName, Device>,
    /// The freeze windows.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub freezes: BTreeMap<FreezeName, FreezeWindow>,
    /// The safety rules: how many groups may or must be on a plane, and in which order they move.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<RuleName, Rule>,
    /// The scheduled drills of a whole plane. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub site_drills: Vec<RegularSiteDrill>,
    #[serde(default, skip_serializing_if = "Goals::are_usual")]
    pub goals: Goals,
    #[serde(default, skip_serializing_if = "ComparisonSettings::is_default")]
    pub comparison: ComparisonSettings,
    pub timing: Timing,
}

impl Cluster {
    /// Returns the settings without those that grow with the groups, for code that keeps a cluster
    /// file only to know its controllers.
    #[must_use]
    pub fn without_groups(&self) -> Self {
        let (services, groups, zones, routes) = Default::default();
        Self { services, groups, zones, routes, ..self.clone() }
    }

    /// Returns the Raft ids of the voting controllers, in order.
    pub fn voters(&self) -> Vec<u64> {
        self.members.keys().map(|id| id.0).collect()
    }

    /// Returns the quorum for Raft.
    pub fn voting(&self) -> Quorum {
        Quorum::of(self.members.len())
    }

    /// Returns the quorum for health votes, which counts the controllers and the standalone
    /// observers.
    pub fn observing(&self) -> Quorum {
        Quorum::of(self.members.len() + self.observers.len())
    }

    /// Returns every observer with its name and site, controllers first.
    pub fn all_observers(&self) -> impl Iterator<Item = (MemberId, &MemberName, &SiteName)> {
        let controllers = self
            .members
            .values()
            .map(|controller| (controller.id, &controller.name, &controller.site));
        let others = self.observers.values().map(|other| (other.id, &other.name, &other.site));
        controllers.chain(others)
    }

    /// Returns whether `id` is a controller or a standalone observer, whose reports count.
    pub fn is_observer(&self, id: MemberId) -> bool {
        self.members.contains_key(&id) || self.observers.contains_key(&id)
    }

    /// Returns the name of a controller or a standalone observer.
    pub fn name_of(&self, id: MemberId) -> Option<&MemberName> {
        let controller = self.members.get(&id).map(|controller| &controller.name);
        controller.or_else(|| self.observers.get(&id).map(|other| &other.name))
    }

    /// Returns the fencing device for a host and a group. There is at most one.
    pub fn device_for(&self, group: &GroupName, host: &HostName) -> Option<(&DeviceName, &Device)> {
        let mut all = self.devices.iter();
        all.find(|(_, device)| device.serves(group) && device.hosts.contains(host))
    }

    /// Returns the team of a group.
    pub fn team_of(&self, group: &GroupName) -> Option<&TeamName> {
        self.groups.get(group)?.team.as_ref()
    }

    /// Returns the teams that have a group.
    pub fn teams(&self) -> BTreeSet<&TeamName> {
        self.groups.values().filter_map(|group| group.team.as_ref()).collect_set()
    }

    /// Returns the controllers that serve DNS and the API.
    pub fn serving(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|controller| controller.role == Role::Controller)
    }

    /// Returns the number of controllers, and of observers including controllers, at each site that
    /// has an observer.
    pub fn sites(&self) -> BTreeMap<&SiteName, (usize, usize)> {
        let mut sites: BTreeMap<&SiteName, (usize, usize)> = BTreeMap::new();
        for (id, _, site) in self.all_observers() {
            let (controllers, observers) = sites.entry(site).or_default();
            *controllers += usize::from(self.members.contains_key(&id));
            *observers += 1;
        }
        sites
    }

    /// Returns a warning for each site whose loss alone would end the quorum of controllers or of
    /// observers.
    pub fn sites_that_take_the_quorum(&self) -> Vec<String> {
        let all = self.members.len();
        let probing = self.observing().configured();
        let warning = |(site, (controllers, observers)): (&SiteName, (usize, usize))| {
            if !self.voting().reached(all - controllers) {
                Some(format!(
                    "the loss of site {site} would end the quorum: {controllers} of {all} controllers are there"
                ))
            } else if !self.observing().reached(probing - observers) {
                Some(format!(
                    "the loss of site {site} would end the quorum of observers, and only a forced switchover would be possible: {observers} of {probing} are there"
                ))
            } else {
                None
            }
        };
        self.sites().into_iter().filter_map(warning).collect()
    }

    /// Returns the position of a plane in the cluster file, 0 or 1.
    pub fn plane_index(&self, plane: &PlaneName) -> Option<usize> {
        self.planes.iter().position(|p| p.name == *plane)
    }

    /// Returns the other plane, or `None` if `plane` is unknown.
    pub fn other_plane(&self, plane: &PlaneName) -> Option<&PlaneName> {
        self.plane_index(plane).map(|index| &self.planes[1 - index].name)
    }

    /// Returns the site of a plane.
    pub fn plane_site(&self, plane: &PlaneName) -> Option<&SiteName> {
        self.plane_index(plane).map(|index| &self.planes[index].site)
    }
}
