//! The built-in cluster under test: three controllers at three sites, two planes, a few services
//! and short timings.

mod others;

use std::sync::Arc;
use std::time::Duration;

pub use others::{EXTRA, OTHERS, SHORTER_LEASES, WITH_EXTRA, WITH_EXTRA_SHARED, another};
pub(crate) use others::{SPARE, WITH_SPARE};

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::drill::{AbortRule, DrillKind, RegularDrill};
use biplane_kernel::health::{Check, Require, Service};
use biplane_kernel::lease::{Database, Enforcement, Exclusive, Rejoin, Store, Terms};
use biplane_kernel::ledger::{
    Budget, Cluster, Device, FlapLimit, FreezeWindow, GatewayRoute, Group, Member, Mode, Notify,
    NotifyKind, Observer, OutWhen, Plane, Policy, Role, Timing, WhenBothDown,
};
use biplane_kernel::policy::Rule;
use biplane_kernel::schedule::ScheduleSpec;
use biplane_kernel::switchover::{HookProgram, Hooks, Replication, Wake};
use biplane_kernel::zone::{CutOff, Fixed, NameServer, Soa, ZoneName, ZoneSettings};
use biplane_model::{
    Address, Affinity, CheckName, DeviceName, Endpoint, EngineKind, FreezeName, GroupName,
    HttpProbe, MaxLoss, MemberId, MemberName, NotifyName, OnSwitch, PlaneName, ProbeKind,
    ProbeTarget, RuleName, ServiceName, SiteName,
};

use super::gateway;
use super::holders::{gateway_at, host_name};
use super::receivers;
use super::workload::UserPolicy;

/// Number of controllers.
pub const NODES: usize = 3;
/// Names of the planes, and of their sites.
pub const PLANES: [&str; 2] = ["east", "west"];
/// Names of the controllers' sites.
const SITES: [&str; NODES] = ["east", "west", "third"];
/// Names and sites of the standalone observers.
pub const OBSERVERS: [(&str, &str); 2] = [("far", "fourth"), ("near", "west")];
/// The first observer's id. The others follow consecutively.
pub const FIRST_OBSERVER: u64 = 101;

/// The cluster settings that vary between runs.
#[derive(Clone, Debug)]
pub struct Shape {
    pub mode: Mode,
    /// The cooldown.
    pub dwell: Duration,
    pub budget: Option<Budget>,
    pub flap_limit: Option<FlapLimit>,
    pub when_both_down: WhenBothDown,
    /// Interval between two health checks.
    pub interval: Duration,
    /// Consecutive failures until a service is down, and successes until it is up.
    pub fall_rise: (u32, u32),
    /// Maximum election timeout. The minimum is half of it.
    pub election_max: Duration,
    /// Whether there is a second group.
    pub two_groups: bool,
    /// Number of standalone observers, up to two.
    pub observers: usize,
    /// The lease duration if the first group is exclusive.
    pub exclusive: Option<Duration>,
    /// Whether the first group has hooks. If it is exclusive, they include `replication`.
    pub hooks: bool,
    /// If the first group has a hook `wake`, the time within which its standby must be healthy.
    pub wake: Option<Duration>,
    /// Whether the first group's lease holders keep running until they are fenced.
    pub keep: bool,
    /// Whether a fencing device covers the first group's hosts.
    pub devices: bool,
    /// Whether gateways also hold the first group's leases.
    pub carriers: bool,
    /// Time that the preferred plane must be healthy before an automatic failback.
    pub failback: Option<Duration>,
    /// The percentage of the first group's users that its standing split gives to the second plane.
    pub split: Option<u8>,
    /// A safety rule (a limit on where groups may run) over both groups, if there are two.
    pub rule: Option<Rule>,
    pub arranged: OptionalPolicies,
    /// The keys of the first group that act on what its users get.
    pub users: UserPolicy,
    /// Whether every site has reference addresses. Observers probe them, in addition to the
    /// controllers, to test whether they reach other sites.
    pub references: bool,
    /// Whether the third agent has the same name as the first.
    pub twins: bool,
    /// The first group's database. It needs `exclusive`.
    pub database: Option<DatabaseShape>,
    /// Number of receivers of alarms: one or two.
    pub receivers: usize,
    /// Whether the second group follows the first.
    pub follower: bool,
    /// Whether ten further groups make decisions large enough to be shared. It needs `two_groups`.
    pub many_groups: bool,
    /// Whether the controllers check the addresses in DNS answers as ways in.
    pub ways_in: bool,
    /// Whether the name of `shop` leads to the addresses of both planes, as its `gateways`.
    pub all_gateways: bool,
    /// Whether drills of `shop` run the hook `journey`.
    pub journey: bool,
}

/// The settings of the database that vary between runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseShape {
    pub max_loss: MaxLoss,
    pub rejoin: Rejoin,
    /// Whether the standby's agent renews the primary's lease when the controllers do not.
    pub peer: bool,
    /// The time that an application needs to start. With one, the group has units, and files as a second store.
    pub application: Option<Duration>,
}

/// Optional group policies. All are off by default.
#[derive(Clone, Debug, Default)]
pub struct OptionalPolicies {
    /// Whether moving a healthy group needs a second operator's approval.
    pub two_persons: bool,
    /// The drill requirement: failover is automatic for this long after a successful drill.
    pub license: Option<Duration>,
    /// A drill is aborted if the other plane does not serve the group within this time.
    pub abort: Option<Duration>,
    /// Whether the first group's service `log` is a dependency shared by both planes.
    pub shared: bool,
    /// Whether a drill of the first group is scheduled every minute.
    pub drills: bool,
    /// Length of a freeze that is scheduled at the start of every minute.
    pub freezes: Option<Duration>,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            mode: Mode::Auto,
            dwell: Duration::from_secs(2),
            budget: None,
            flap_limit: None,
            when_both_down: WhenBothDown::Keep,
            interval: Duration::from_millis(500),
            fall_rise: (2, 2),
            election_max: Duration::from_millis(1000),
            two_groups: false,
            observers: 0,
            exclusive: None,
            hooks: false,
            wake: None,
            keep: false,
            devices: false,
            carriers: false,
            failback: None,
            split: None,
            rule: None,
            arranged: OptionalPolicies::default(),
            users: UserPolicy::default(),
            references: false,
            twins: false,
            database: None,
            receivers: 1,
            follower: false,
            many_groups: false,
            ways_in: false,
            all_gateways: false,
            journey: false,
        }
    }
}

impl Shape {
    /// Returns whether the cluster file would accept a split for the first group.
    pub(crate) const fn allows_split(&self) -> bool {
        self.exclusive.is_none() && !self.hooks && self.wake.is_none() && !self.arranged.two_persons
    }
}

const PROOF: &str = "the simulator's own names are names";

/// Parses a group name.
pub fn group(name: &str) -> GroupName {
    GroupName::new(name).expect(PROOF)
}

/// Parses a plane name.
pub fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).expect(PROOF)
}

fn service_name(name: &str) -> ServiceName {
    ServiceName::new(name).expect(PROOF)
}

fn site(name: &str) -> SiteName {
    SiteName::new(name).expect(PROOF)
}

/// Builds the cluster configuration for `shape`.
pub fn cluster(shape: &Shape) -> Cluster {
    let services = services(shape);
    let all = |wanted: &[&str]| -> Vec<ServiceName> {
        wanted.iter().map(|name| service_name(name)).collect()
    };
    let mut groups =
        BTreeMap::from([(group("shop"), group_settings(shape, all(&["log", "pay", "web"])))]);
    if shape.two_groups {
        let follows = shape.follower.then(|| group("shop"));
        groups
            .insert(group("mail"), Group { follows, ..group_settings(shape, all(&["web-mail"])) });
    }
    groups.extend(
        further_names(shape).iter().map(|name| (group(name), group_settings(shape, all(&[name])))),
    );
    if let (Some(lease), Some(shop)) = (shape.exclusive, groups.get_mut(&group("shop"))) {
        shop.exclusive = Some(exclusive(lease, shape.keep));
        shop.database = shape.database.map(database).map(Box::new);
    }
    if let (true, Some(shop)) = (shape.hooks, groups.get_mut(&group("shop"))) {
        shop.hooks = hooks(shop.exclusive.is_some() && shop.database.is_none());
        shop.hooks.journey = shape.journey.then(|| program("journey"));
    }
    if let (Some(within), Some(shop)) = (shape.wake, groups.get_mut(&group("shop"))) {
        let wake = Wake { program: program("wake"), within };
        shop.hooks.wake = shop.exclusive.is_none().then_some(wake);
    }
    if let (true, Some(shop)) = (shape.arranged.drills, groups.get_mut(&group("shop"))) {
        shop.drill = Some(each_minute());
    }
    let split = shape.split.filter(|_| shape.allows_split());
    if let (Some(share), Some(shop)) = (split, groups.get_mut(&group("shop"))) {
        shop.split = PLANES.map(plane).into_iter().zip([100 - share, share]).collect();
    }
    if let Some(Group { policy, .. }) = groups.get_mut(&group("shop")) {
        (policy.max_errors, policy.when_slow) = (shape.users.max_errors, shape.users.when_slow);
    }
    let mut zone = zone(groups.keys());
    let name = zone.names.iter_mut().find(|it| shape.all_gateways && it.group == group("shop"));
    if let Some((name, shop)) = name.zip(groups.get_mut(&group("shop"))) {
        (name.all_gateways, shop.gateways) = (true, name.addresses.clone());
    }
    let routes = groups
        .keys()
        .enumerate()
        .map(|(place, name)| (service_name(name.as_str()), route(name, place)))
        .collect();
    let controllers = SITES.iter().enumerate().map(|(place, at)| member(place, at));
    let planes = PLANES.map(|name| Plane::new(plane(name), site(name)));
    Cluster {
        name: MemberName::new("simulated").expect(PROOF),
        planes,
        members: controllers.map(|member| (member.id, member)).collect(),
        observers: (FIRST_OBSERVER..).zip(OBSERVERS).map(observer).take(shape.observers).collect(),
        services,
        zones: BTreeMap::from([("biplane.test".to_owned(), zone)]),
        groups,
        routes,
        references: if shape.references { references() } else { BTreeMap::new() },
        notify: receivers::NAMES.into_iter().take(shape.receivers).map(receiver).collect(),
        devices: if shape.devices && shape.exclusive.is_some() {
            BTreeMap::from([device(shape.carriers)])
        } else {
            BTreeMap::new()
        },
        freezes: shape.arranged.freezes.map(frozen_for).into_iter().collect(),
        site_drills: Vec::new(),
        goals: biplane_kernel::ledger::Goals::default(),
        comparison: shape.users.comparison(),
        rules: shape.rule.iter().filter(|_| shape.two_groups).map(named_rule).collect(),
        timing: timing(shape),
    }
}

fn named_rule(rule: &Rule) -> (RuleName, Rule) {
    (RuleName::new("both").expect("a fixed name in lower case"), rule.clone())
}

fn timing(shape: &Shape) -> Timing {
    let ms = Duration::from_millis;
    let window = shape.interval * shape.fall_rise.0 + ms(200) + 2 * shape.election_max + ms(1000);
    Timing {
        tick: ms(50),
        heartbeat: ms(100),
        election_min: shape.election_max / 2,
        election_max: shape.election_max,
        question_window: window,
        observer_silence: ms(3000),
        reference_interval: ms(1000),
        verify_timeout: ms(3000),
        request_timeout: ms(3000),
    }
}

fn member(place: usize, at: &str) -> Member {
    let id = place as u64 + 1;
    let address =
        |port: u16| Address::Socket(([10, 1, 0, u8::try_from(id).unwrap_or(u8::MAX)], port).into());
    Member {
        id: MemberId(id),
        name: MemberName::new(at).expect(PROOF),
        site: site(at),
        role: Role::Controller,
        member_address: address(7410),
        api_address: Some(address(7400)),
        dns_address: Some(address(53)),
    }
}

fn observer((id, (name, at)): (u64, (&str, &str))) -> (MemberId, Observer) {
    let id = MemberId(id);
    (id, Observer { id, name: MemberName::new(name).expect(PROOF), site: site(at) })
}

/// Returns the services. All have a TCP check, and `web` also has an HTTP check that expects its
/// plane's name. `log` is not critical.
fn services(shape: &Shape) -> BTreeMap<ServiceName, Service> {
    let names: &[&str] =
        if shape.two_groups { &["log", "pay", "web", "web-mail"] } else { &["log", "pay", "web"] };
    let service = |(place, name): (usize, &&str)| {
        let mut checks = BTreeMap::new();
        checks.insert(CheckName::new("tcp").expect(PROOF), check(shape, place, 80, ProbeKind::Tcp));
        if *name == "web" {
            let http = HttpProbe {
                path: "/healthz".to_owned(),
                status: (200, 299),
                body_contains: "${plane} is well".to_owned(),
                ..HttpProbe::default()
            };
            let http = check(shape, place, 8080, ProbeKind::Http(http));
            checks.insert(CheckName::new("http").expect(PROOF), http);
        }
        let critical = *name != "log";
        (service_name(name), Service { critical, checks, require: Require::All, calls: Vec::new() })
    };
    names.iter().chain(further_names(shape)).enumerate().map(service).collect()
}

/// Returns the names of the further groups, each of which has one service of that name.
const fn further_names(shape: &Shape) -> &'static [&'static str] {
    if shape.many_groups {
        &["x0", "x1", "x2", "x3", "x4", "x5", "x6", "x7", "x8", "x9"]
    } else {
        &[]
    }
}

fn check(shape: &Shape, place: usize, port: u16, kind: ProbeKind) -> Check {
    let target = |nth: usize| {
        Arc::new(ProbeTarget {
            endpoint: Endpoint { host: format!("10.2.{nth}.{}", place + 1), port },
            kind: kind.for_plane(&plane(PLANES[nth])),
            timeout: Duration::from_millis(200),
        })
    };
    Check {
        targets: PLANES.iter().enumerate().map(|(n, name)| (plane(name), target(n))).collect(),
        interval: shape.interval,
        fast_interval: shape.interval.min(Duration::from_millis(100)),
        fall: shape.fall_rise.0,
        rise: shape.fall_rise.1,
        slow: None,
        keep_alive: false,
    }
}

/// Returns the fencing device for the hosts of all lease holders.
fn device(carriers: bool) -> (DeviceName, Device) {
    let name = DeviceName::new("rack").expect("a fixed name in lower case");
    let ms = Duration::from_millis;
    let gateways = if carriers { gateway::NAMES.len() } else { 0 };
    let hosts = (0..gateway_at(gateways)).map(host_name).collect();
    (name, Device { hosts, groups: BTreeSet::new(), timeout: ms(1_000), after: ms(200) })
}

/// The configured bound on clock drift, in parts per million. Simulated clocks stay below it.
pub const DRIFT_PPM: u32 = 20_000;

fn exclusive(lease: Duration, keep: bool) -> Exclusive {
    let ms = Duration::from_millis;
    let terms = Terms {
        lease,
        stop: lease / 5,
        margin: ms(10),
        renew: (lease / 10).min(ms(500)),
        drift_ppm: DRIFT_PPM,
        keep,
    };
    Exclusive { terms, enforcement: Enforcement::Cooperative, start: ms(5_000), timeout: ms(200) }
}

/// The time that an application's units have for their start.
pub(crate) const APPLICATION_START: Duration = Duration::from_secs(45);
/// The name of an application's second store.
pub(crate) const FILES: &str = "uploads";

/// Returns the settings of the database, whose health is that of the service `pay`.
fn database(DatabaseShape { max_loss, rejoin, peer, application }: DatabaseShape) -> Database {
    let addresses = |port: u16| {
        let at = |(nth, name)| (plane(name), Address::Socket(([10, 2, nth, 2], port).into()));
        (0u8..).zip(PLANES).map(at).collect()
    };
    let files = Store {
        engine: EngineKind::Files,
        endpoints: addresses(7471),
        max_loss: match max_loss {
            MaxLoss::None => MaxLoss::None,
            MaxLoss::AtMost(_) => MaxLoss::AtMost(Duration::from_secs(20)),
        },
        rejoin: Rejoin::Auto,
        within: Duration::from_secs(5),
    };
    Database {
        name: service_name("pay"),
        engine: EngineKind::Hooks,
        endpoints: addresses(80),
        agents: addresses(7470),
        max_loss,
        rejoin,
        within: Duration::from_secs(3),
        peer,
        others: application.map(|_| (service_name(FILES), files)).into_iter().collect(),
    }
}

/// Returns a hook with a timeout that suits the simulation's short timings.
fn program(name: &str) -> HookProgram {
    HookProgram {
        program: vec![format!("/usr/lib/biplane/{name}")],
        timeout: Duration::from_secs(2),
    }
}

fn hooks(exclusive: bool) -> Hooks {
    let replication = || Replication {
        program: program("replication"),
        max_lag: Duration::from_millis(500),
        within: Duration::from_secs(5),
        every: Duration::from_secs(3),
    };
    Hooks {
        before: Some(program("before")),
        after: Some(program("after")),
        replication: exclusive.then(replication),
        wake: None,
        undo: None,
        journey: None,
    }
}

fn group_settings(shape: &Shape, services: Vec<ServiceName>) -> Group {
    Group {
        services,
        out_when: OutWhen::AnyCritical,
        home: plane(PLANES[0]),
        policy: Policy {
            mode: shape.mode,
            dwell: shape.dwell,
            budget: shape.budget,
            flap_limit: shape.flap_limit,
            when_both_down: shape.when_both_down,
            degraded_is_out: false,
            ask_expires: biplane_kernel::policy::ASK_EXPIRES,
            license: shape.arranged.license,
            failback: shape.failback,
            max_errors: None,
            when_slow: None,
        },
        on_switch: OnSwitch::Drain,
        split: BTreeMap::new(),
        affinity: Affinity::default(),
        exclusive: None,
        hooks: Hooks::default(),
        drill: None,
        abort: shape.arranged.abort.map(|within| AbortRule {
            within: Some(within),
            losses: None,
            failed: None,
            check: None,
        }),
        two_persons: shape.arranged.two_persons,
        renamed_from: None,
        database: None,
        follows: None,
        team: None,
        shared: shape.arranged.shared.then(|| service_name("log")).into_iter().collect(),
        needs: Vec::new(),
        gateways: BTreeMap::new(),
        public_name: None,
        no_fallback: false,
        both_planes_write: false,
    }
}

/// Returns a schedule that fires every minute.
fn minutes() -> ScheduleSpec {
    ScheduleSpec { at: "* * * * *".to_owned(), zone: "UTC".to_owned(), ..ScheduleSpec::default() }
}

fn each_minute() -> RegularDrill {
    RegularDrill {
        when: minutes(),
        kind: DrillKind::Switch,
        stay: Duration::from_secs(2),
        goal: None,
        late: Duration::from_secs(30),
        overrides: BTreeSet::new(),
    }
}

fn frozen_for(lasts: Duration) -> (FreezeName, FreezeWindow) {
    let name = FreezeName::new("calm").expect(PROOF);
    (name, FreezeWindow { when: minutes(), lasts, groups: BTreeSet::new() })
}

/// Returns one reference address for each site that has an observer.
fn references() -> BTreeMap<SiteName, Vec<Endpoint>> {
    let sites = SITES.into_iter().chain([OBSERVERS[0].1]);
    let at = |(nth, name): (usize, &str)| {
        (site(name), vec![Endpoint { host: format!("10.9.{nth}.1"), port: 443 }])
    };
    sites.enumerate().map(at).collect()
}

/// Returns a receiver of alarms and heartbeat alerts.
fn receiver(name: &str) -> (NotifyName, Notify) {
    let name = NotifyName::new(name).expect("a fixed name in lower case");
    let timeout = Duration::from_secs(2);
    let alive = Some(Duration::from_secs(10));
    (
        name,
        Notify {
            kind: NotifyKind::Program {},
            format: None,
            timeout,
            alive,
            console: None,
            site: None,
            audience: Default::default(),
        },
    )
}

fn route(of: &GroupName, place: usize) -> GatewayRoute {
    let port = u16::try_from(place).unwrap_or(0) + 7480;
    let upstream = |n: usize| Endpoint { host: format!("10.2.{n}.100"), port };
    GatewayRoute {
        group: of.clone(),
        upstream: PLANES.iter().enumerate().map(|(n, name)| (plane(name), upstream(n))).collect(),
        front_door: Some(Endpoint { host: "10.3.0.1".to_owned(), port }),
        more_servers: BTreeMap::new(),
        proxy_protocol: None,
        door_check: None,
    }
}

fn zone<'a>(groups: impl Iterator<Item = &'a GroupName>) -> ZoneSettings {
    let names = groups
        .map(|name| ZoneName {
            name: format!("{name}.biplane.test"),
            group: name.clone(),
            addresses: PLANES
                .iter()
                .enumerate()
                .map(|(n, at)| {
                    let number = u8::try_from(n).unwrap_or(0);
                    (plane(at), vec![std::net::IpAddr::from([192, 0, 2, number + 1])])
                })
                .collect(),
            aliases: BTreeMap::new(),
            all_gateways: false,
        })
        .collect();
    ZoneSettings {
        origin: "biplane.test".to_owned(),
        ttl: 5,
        soa: Soa {
            mname: "ns1.biplane.test".to_owned(),
            rname: "ops.biplane.test".to_owned(),
            refresh: 60,
            retry: 10,
            expire: 3600,
            negative_ttl: 5,
        },
        name_servers: [1, 2, 3]
            .map(|id| NameServer {
                name: format!("ns{id}.biplane.test"),
                addresses: vec![std::net::IpAddr::from([10, 1, 0, id])],
            })
            .into(),
        names,
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    }
}
