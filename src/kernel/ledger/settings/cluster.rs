//! The cluster file, checked: the settings that all members share and that the log carries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::comparison::ComparisonSettings;
use crate::domain::{
    Address, DeviceName, Endpoint, FreezeName, GroupName, HostName, MemberId, MemberName,
    NotifyName, PlaneName, ProbeKind, Quorum, RuleName, ServiceName, SiteName, named,
};
use crate::drill::{AbortRule, RegularDrill};
use crate::health::Service;
use crate::lease::Exclusive;
use crate::ledger::alarm::format::Format;
use crate::ledger::since::{
    ALARMS_SINCE, DRILLS_SINCE, EVIDENCE_SINCE, INSIGHT_SINCE, KINDS_SINCE, LEASES_SINCE,
    MONTHS_SINCE, WATCHED_SINCE, WITNESS_SINCE,
};
use crate::policy::{ASK_EXPIRES, OutWhen, Policy, Rule};
use crate::schedule::Written;
use crate::switchover::Hooks;
use crate::zone::ZoneSettings;

/// The check that a route names for its front door.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoorCheck {
    /// What is asked there, and what is demanded.
    pub kind: ProbeKind,
    /// It must pass within this.
    pub timeout: Duration,
}

/// One of the two planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plane {
    /// Its name.
    pub name: PlaneName,
    /// Where it stands.
    pub site: SiteName,
}

named! {
    /// What a member does.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Role {
        /// Votes, probes, serves DNS and the API.
        #[default]
        Controller = "controller",
        /// Votes and probes.
        Witness = "witness",
    }
}

/// A member of the control cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Raft id.
    pub id: MemberId,
    /// Its name; also the DNS name in its certificate.
    pub name: MemberName,
    /// Where it stands.
    pub site: SiteName,
    /// What it does.
    #[serde(default)]
    pub role: Role,
    /// Where the other members reach it.
    pub member_address: Address,
    /// Where clients reach its API; a witness has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_address: Option<Address>,
    /// Where its DNS server is asked; a witness has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_address: Option<Address>,
}

/// A process that probes, reports and answers questions, beside the members. It has no vote in consensus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observer {
    /// Its number, from the same numbers as the members'.
    pub id: MemberId,
    /// Its name; also in its certificate.
    pub name: MemberName,
    /// Where it stands.
    pub site: SiteName,
}

/// What a gateway does with connections to the old plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum OnSwitch {
    /// They go on until they end (planned), or are cut (forced: the plane is out).
    #[default]
    Drain,
    /// They are cut.
    Cut,
}

/// A group of services that move together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Its services; never empty, and a service belongs to one group.
    pub services: Vec<ServiceName>,
    /// When the source counts as out.
    pub out_when: OutWhen,
    /// The plane that serves it in a new cluster.
    pub home: PlaneName,
    /// How it may be moved.
    pub policy: Policy,
    /// What gateways do with old connections.
    pub on_switch: OnSwitch,
    /// Of an exclusive group, of which one plane may act: how that is made sure of. Both planes of a shared one may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exclusive: Option<Exclusive>,
    /// Programs that its switchovers run.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
    /// Drills of it that begin by themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<RegularDrill>,
    /// What ends any drill of it early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort: Option<AbortRule>,
    /// Services that both planes use: while one of them is down, another plane is no help.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared: Vec<ServiceName>,
    /// Whether a person who wants to move it, while it is well, needs another one who approves.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub two_persons: bool,
}

/// A version of the PROXY protocol: a header before the first byte of a connection that tells whose it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ProxyProtocol {
    /// A line of text.
    V1,
    /// Binary.
    V2,
}

/// Traffic that gateways carry: a name, the group it follows, and where each plane takes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRoute {
    /// The group.
    pub group: GroupName,
    /// Upstream by plane; both planes are there.
    pub upstream: BTreeMap<PlaneName, Endpoint>,
    /// Where verification asks from outside, if anywhere: a gateway's listening address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub front_door: Option<Endpoint>,
    /// How gateways tell the upstream the client's address; they do not where it is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// How it asks there; by the service's own check when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub door_check: Option<Box<DoorCheck>>,
}

/// How somebody is told of alarms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotifyKind {
    /// A signed POST to this address. The secret that signs it is each member's own.
    Webhook {
        /// `http://…` or `https://…`.
        url: String,
    },
    /// A program of each member's own.
    Program {},
}

/// Somebody who is told of alarms.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notify {
    /// How.
    pub kind: NotifyKind,
    /// What a webhook's body looks like, where its address does not say it. Since ruleset 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<Format>,
    /// One attempt must end within this.
    pub timeout: Duration,
    /// Between two signs that the cluster lives and has a leader; none when absent. Who hears none any more knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alive: Option<Duration>,
    /// The address of the console in links, where it is not a controller's API address. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub console: Option<String>,
}

/// A fencing device: it cuts off hosts, so that whoever ran there acts no more. Its program is each member's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// Which hosts, as their holders call them.
    pub hosts: BTreeSet<HostName>,
    /// For which exclusive groups; for all when empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// One request must be answered within this; later its program is killed.
    pub timeout: Duration,
    /// How long, after the time that holders need to stop, their word is waited for until the device is asked.
    pub after: Duration,
}

impl Device {
    /// Whether it cuts off hosts for this group.
    pub fn serves(&self, group: &GroupName) -> bool {
        self.groups.is_empty() || self.groups.contains(group)
    }
}

/// Times at which nothing moves groups by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreezeWindow {
    /// When each begins.
    pub when: Written,
    /// How long each lasts.
    pub lasts: Duration,
    /// Which groups; all when empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
}

/// Times of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// Consensus counts time in this unit.
    pub tick: Duration,
    /// Between a leader's heartbeats; a multiple of `tick`.
    pub heartbeat: Duration,
    /// Shortest time without a leader until an election.
    pub election_min: Duration,
    /// Longest.
    pub election_max: Duration,
    /// How long a question stays open, in ledger time.
    pub question_window: Duration,
    /// After this long without a word an observer is lost.
    pub observer_silence: Duration,
    /// Between probes of members and reference targets of other sites, and their timeout.
    pub reference_interval: Duration,
    /// How long `Verifying` waits for its evidence.
    pub verify_timeout: Duration,
    /// A client's request is answered `unknown` after this long.
    pub request_timeout: Duration,
}

/// How soon an outage is to be detected, located, and over for its users. Reports judge by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Goals {
    /// From the fault on.
    pub detect: Duration,
    /// The same.
    pub locate: Duration,
    /// The same.
    pub recover: Duration,
    /// A drill of each group succeeds at least once within this; none is missed where it is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Duration>,
}

impl Default for Goals {
    /// One, five and ten minutes.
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

/// The whole cluster file, checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// The cluster's name; members of another cluster are refused.
    pub name: MemberName,
    /// The two planes, in the order of the file.
    pub planes: [Plane; 2],
    /// The members, by id.
    pub members: BTreeMap<MemberId, Member>,
    /// Observers beside the members, by id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub observers: BTreeMap<MemberId, Observer>,
    /// The services, by name.
    pub services: BTreeMap<ServiceName, Service>,
    /// The groups, by name.
    pub groups: BTreeMap<GroupName, Group>,
    /// The zones, by origin.
    pub zones: BTreeMap<String, ZoneSettings>,
    /// What gateways carry, by name.
    pub routes: BTreeMap<ServiceName, GatewayRoute>,
    /// Addresses at other sites that an observer probes, beside the members, to know whether it is isolated.
    pub references: BTreeMap<SiteName, Vec<Endpoint>>,
    /// Who is told of alarms.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notify: BTreeMap<NotifyName, Notify>,
    /// What cuts off hosts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub devices: BTreeMap<DeviceName, Device>,
    /// When nothing moves by itself.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub freezes: BTreeMap<FreezeName, FreezeWindow>,
    /// Safety rules over groups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<RuleName, Rule>,
    /// How soon outages are to be over.
    #[serde(default, skip_serializing_if = "Goals::are_usual")]
    pub goals: Goals,
    /// How the planes are compared.
    #[serde(default, skip_serializing_if = "ComparisonSettings::is_default")]
    pub comparison: ComparisonSettings,
    /// Times.
    pub timing: Timing,
}

impl Cluster {
    /// The members that vote, as raft ids in order.
    pub fn voters(&self) -> Vec<u64> {
        self.members.keys().map(|id| id.0).collect()
    }

    /// The quorum of the members: of consensus.
    pub fn voting(&self) -> Quorum {
        Quorum::of(self.members.len())
    }

    /// The quorum of the configured observers: of members, which all probe, and of those beside them.
    pub fn observing(&self) -> Quorum {
        Quorum::of(self.members.len() + self.observers.len())
    }

    /// Everybody who probes, and where they stand: members first.
    pub fn all_observers(&self) -> impl Iterator<Item = (MemberId, &MemberName, &SiteName)> {
        let members = self.members.values().map(|member| (member.id, &member.name, &member.site));
        let others = self.observers.values().map(|other| (other.id, &other.name, &other.site));
        members.chain(others)
    }

    /// Whether this one probes and its words count.
    pub fn is_observer(&self, id: MemberId) -> bool {
        self.members.contains_key(&id) || self.observers.contains_key(&id)
    }

    /// The name of a member or of an observer beside them.
    pub fn name_of(&self, id: MemberId) -> Option<&MemberName> {
        let member = self.members.get(&id).map(|member| &member.name);
        member.or_else(|| self.observers.get(&id).map(|other| &other.name))
    }

    /// The lowest ruleset whose members can read these settings in the log: some kinds of probe came later, who is
    /// told of alarms, witnesses, observers beside the members, exclusive groups, hooks, licences, ways home, safety rules, freeze windows, and two persons.
    pub fn needs_ruleset(&self) -> u32 {
        let checks = self.services.values().flat_map(|service| service.checks.values());
        let targets = checks.flat_map(|check| check.targets.values()).map(|target| &target.kind);
        let aborts = self.groups.values().filter_map(|group| group.abort.as_ref()?.check.as_ref());
        let kinds = targets.chain(aborts.map(|target| &target.kind));
        let patient = |group: &Group| group.policy.ask_expires != ASK_EXPIRES;
        let alarms = !self.notify.is_empty() || self.groups.values().any(patient);
        let witness = self.members.values().any(|member| member.role == Role::Witness)
            || !self.observers.is_empty();
        let probes = kinds.map(ProbeKind::needs_ruleset).max().unwrap_or(1);
        let alarms = if alarms { ALARMS_SINCE } else { 1 };
        let witness = if witness { WITNESS_SINCE } else { 1 };
        let newer = |group: &Group| group.exclusive.is_some() || !group.hooks.is_empty();
        let newer = self.groups.values().any(newer) || !self.devices.is_empty();
        let leases = if newer { LEASES_SINCE } else { 1 };
        let arranged = |group: &Group| group.policy.license.is_some() || group.drill.is_some();
        let drills = if self.groups.values().any(arranged) { DRILLS_SINCE } else { 1 };
        let newest = |group: &Group| {
            group.policy.failback.is_some() || group.two_persons || !group.shared.is_empty()
        };
        let newest = self.groups.values().any(newest)
            || !self.rules.is_empty()
            || !self.freezes.is_empty()
            || !self.goals.are_usual();
        let newest = if newest { KINDS_SINCE } else { 1 };
        let counted = |group: &Group| {
            group.abort.as_ref().is_some_and(|abort| abort.failed.is_some())
                || group.drill.as_ref().is_some_and(|drill| !drill.overrides.is_empty())
        };
        let months = self.groups.values().any(counted) || self.goals.drill.is_some();
        let newest = if months { MONTHS_SINCE } else { newest };
        let newest = if self.needs_watching() { WATCHED_SINCE } else { newest };
        let calls = self.services.values().any(|service| !service.calls.is_empty());
        let newest = if calls || !self.comparison.is_default() { INSIGHT_SINCE } else { newest };
        let links = self.notify.values().any(|notify| notify.console.is_some());
        let newest = if links { EVIDENCE_SINCE } else { newest };
        probes.max(alarms).max(witness).max(leases).max(drills).max(newest)
    }

    /// Whether it uses what members know since [`WATCHED_SINCE`].
    fn needs_watching(&self) -> bool {
        let named = |member: &Member| {
            let served = member.api_address.iter().chain(&member.dns_address);
            served.chain([&member.member_address]).any(Address::is_named)
        };
        let new =
            |route: &GatewayRoute| route.proxy_protocol.is_some() || route.door_check.is_some();
        self.members.values().any(named)
            || self.notify.values().any(|notify| notify.format.is_some())
            || self.routes.values().any(new)
            || self.zones.values().any(ZoneSettings::has_more_than_addresses)
    }

    /// What cuts off a host, for a group. No host has two for one group.
    pub fn device_for(&self, group: &GroupName, host: &HostName) -> Option<(&DeviceName, &Device)> {
        let mut all = self.devices.iter();
        all.find(|(_, device)| device.serves(group) && device.hosts.contains(host))
    }

    /// The members that serve DNS and the API.
    pub fn serving(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| member.role == Role::Controller)
    }

    /// How many members, and how many observers (members among them), stand at each site where anybody probes.
    pub fn sites(&self) -> BTreeMap<&SiteName, (usize, usize)> {
        let mut sites: BTreeMap<&SiteName, (usize, usize)> = BTreeMap::new();
        for (id, _, site) in self.all_observers() {
            let (members, observers) = sites.entry(site).or_default();
            *members += usize::from(self.members.contains_key(&id));
            *observers += 1;
        }
        sites
    }

    /// In words, each single site whose loss takes the quorum, of members or of observers.
    pub fn sites_that_take_the_quorum(&self) -> Vec<String> {
        let all = self.members.len();
        let probing = self.observing().configured();
        let told = |(site, (members, observers)): (&SiteName, (usize, usize))| {
            if !self.voting().reached(all - members) {
                Some(format!(
                    "the loss of site {site} would end the quorum: {members} of {all} controllers are there"
                ))
            } else if !self.observing().reached(probing - observers) {
                Some(format!(
                    "the loss of site {site} would end the quorum of observers, and only a forced switchover would be possible: {observers} of {probing} are there"
                ))
            } else {
                None
            }
        };
        self.sites().into_iter().filter_map(told).collect()
    }

    /// 0 or 1: a plane's place in the cluster file.
    pub fn plane_index(&self, plane: &PlaneName) -> Option<usize> {
        self.planes.iter().position(|p| p.name == *plane)
    }

    /// The plane that is not this one.
    pub fn other_plane(&self, plane: &PlaneName) -> Option<&PlaneName> {
        self.plane_index(plane).map(|index| &self.planes[1 - index].name)
    }

    /// The site where a plane stands.
    pub fn plane_site(&self, plane: &PlaneName) -> Option<&SiteName> {
        self.plane_index(plane).map(|index| &self.planes[index].site)
    }
}
