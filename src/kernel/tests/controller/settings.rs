//! The cluster files of these tests, and of the unit tests of the controller's parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::drill::{DrillKind, RegularDrill};
use biplane_kernel::health::{Check, Require, Service};
use biplane_kernel::lease::{Enforcement, Exclusive, Terms};
use biplane_kernel::ledger::{Cluster, Group, Member, Plane, Role, Timing};
use biplane_kernel::policy::{ASK_EXPIRES, Mode, OutWhen, Policy, WhenBothDown};
use biplane_kernel::schedule::{ScheduleSpec, Window};
use biplane_kernel::switchover::{HookProgram, Hooks, Replication};
use biplane_kernel::zone::{CutOff, Fixed, Soa, ZoneName, ZoneSettings};
use biplane_model::{
    Affinity, CheckName, Endpoint, GroupName, MemberId, MemberName, OnSwitch, PlaneName, ProbeKind,
    ProbeTarget, ServiceName, SiteName,
};

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) fn cluster(mode: Mode) -> Cluster {
    let site = |name: &str| SiteName::new(name).expect("a good name");
    let address = |id: u64, port: u16| {
        std::net::SocketAddr::from(([10, 1, 0, u8::try_from(id).expect("small")], port))
    };
    let controller = |id: u64, name: &str, at: &str| Member {
        id: MemberId(id),
        name: MemberName::new(name).expect("a good name"),
        site: site(at),
        role: Role::Controller,
        member_address: address(id, 7410).into(),
        api_address: Some(address(id, 7400).into()),
        dns_address: Some(address(id, 53).into()),
    };
    let controllers =
        [controller(1, "a", "east"), controller(2, "b", "west"), controller(3, "c", "third")];
    let target = |host: &str| {
        Arc::new(ProbeTarget {
            endpoint: Endpoint { host: host.to_owned(), port: 80 },
            kind: ProbeKind::Tcp,
            timeout: ms(100),
        })
    };
    let check = Check {
        targets: BTreeMap::from([
            (plane("east"), target("10.0.0.1")),
            (plane("west"), target("10.0.0.2")),
        ]),
        interval: ms(200),
        fast_interval: ms(100),
        fall: 2,
        rise: 2,
        slow: None,
        keep_alive: false,
    };
    let service = Service {
        calls: Vec::new(),
        critical: true,
        checks: BTreeMap::from([(CheckName::new("tcp").expect("a good name"), check)]),
        require: Require::All,
    };
    let web = ServiceName::new("web").expect("a good name");
    Cluster {
        name: MemberName::new("test").expect("a good name"),
        planes: [Plane::new(plane("east"), site("east")), Plane::new(plane("west"), site("west"))],
        members: controllers.into_iter().map(|m| (m.id, m)).collect(),
        observers: BTreeMap::new(),
        services: BTreeMap::from([(web.clone(), service)]),
        groups: BTreeMap::from([(group("shop"), shop(mode, web))]),
        zones: BTreeMap::from([("shop.test".to_owned(), zone())]),
        routes: BTreeMap::new(),
        references: BTreeMap::new(),
        notify: BTreeMap::new(),
        devices: BTreeMap::new(),
        freezes: BTreeMap::new(),
        site_drills: Vec::new(),
        goals: biplane_kernel::ledger::Goals::default(),
        comparison: Default::default(),
        rules: BTreeMap::new(),
        timing: Timing {
            tick: ms(50),
            heartbeat: ms(100),
            election_min: ms(500),
            election_max: ms(1000),
            question_window: ms(5000),
            observer_silence: ms(3000),
            reference_interval: ms(1000),
            verify_timeout: ms(5000),
            request_timeout: ms(5000),
        },
    }
}

/// Adds a group, and a DNS name like that of `shop`, so that the group is ready to fail over.
pub(crate) fn add_group(cluster: &mut Cluster, name: &str, settings: Group) {
    cluster.groups.insert(group(name), settings);
    for zone in cluster.zones.values_mut() {
        let first = zone.names[0].clone();
        zone.names.push(ZoneName {
            name: format!("{name}.shop.test"),
            group: group(name),
            ..first
        });
    }
}

fn shop(mode: Mode, web: ServiceName) -> Group {
    Group {
        services: vec![web],
        out_when: OutWhen::AnyCritical,
        home: plane("east"),
        policy: Policy {
            mode,
            dwell: ms(1000),
            budget: None,
            flap_limit: None,
            when_both_down: WhenBothDown::Keep,
            degraded_is_out: false,
            ask_expires: ASK_EXPIRES,
            license: None,
            failback: None,
            max_errors: None,
            when_slow: None,
        },
        on_switch: OnSwitch::Drain,
        split: BTreeMap::new(),
        affinity: Affinity::default(),
        exclusive: None,
        hooks: Hooks::default(),
        drill: None,
        abort: None,
        two_persons: false,
        renamed_from: None,
        database: None,
        follows: None,
        team: None,
        shared: Vec::new(),
        needs: Vec::new(),
        gateways: BTreeMap::new(),
        public_name: None,
        no_fallback: false,
        both_planes_write: false,
    }
}

fn zone() -> ZoneSettings {
    let address = |text: &str| vec![text.parse().expect("an address")];
    ZoneSettings {
        origin: "shop.test".to_owned(),
        ttl: 5,
        soa: Soa {
            mname: "ns1.shop.test".to_owned(),
            rname: "ops.shop.test".to_owned(),
            refresh: 60,
            retry: 10,
            expire: 3600,
            negative_ttl: 5,
        },
        name_servers: Vec::new(),
        names: vec![ZoneName {
            name: "www.shop.test".to_owned(),
            group: group("shop"),
            addresses: BTreeMap::from([
                (plane("east"), address("10.0.0.1")),
                (plane("west"), address("10.0.0.2")),
            ]),
            aliases: BTreeMap::new(),
            all_gateways: false,
        }],
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    }
}

pub(crate) fn group(name: &str) -> GroupName {
    GroupName::new(name).expect("a good name")
}

pub(crate) fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).expect("a good name")
}

pub(crate) const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(crate) fn terms() -> Terms {
    let lease = secs(5);
    let stop = secs(1);
    let margin = ms(100);
    Terms { lease, stop, margin, renew: ms(500), drift_ppm: 500, keep: false }
}

pub(crate) fn exclusive(mode: Mode, terms: Terms) -> Cluster {
    let mut cluster = cluster(mode);
    cluster.groups.get_mut(&group("shop")).expect("it is there").exclusive = Some(Exclusive {
        terms,
        enforcement: Enforcement::Cooperative,
        start: secs(3),
        timeout: ms(200),
    });
    cluster
}

/// Returns a cluster with this many groups on east, each with one service and one DNS name.
pub(crate) fn many(groups: usize, mode: Mode) -> Cluster {
    let mut cluster = cluster(mode);
    let web = ServiceName::new("web").expect("a good name");
    let zone = cluster.zones.get_mut("shop.test").expect("it is there");
    for number in 1..groups {
        let name = format!("g-{number}");
        let service = ServiceName::new(&format!("s-{number}"));
        let service = service.expect("a good name");
        let mut settings = cluster.groups[&group("shop")].clone();
        settings.services = vec![service.clone()];
        cluster.groups.insert(group(&name), settings);
        cluster.services.insert(service, cluster.services[&web].clone());
        let mut shown = zone.names[0].clone();
        (shown.name, shown.group) = (format!("{name}.shop.test"), group(&name));
        zone.names.push(shown);
    }
    cluster
}

pub(crate) fn program() -> HookProgram {
    HookProgram { program: vec!["/usr/lib/biplane/hook".to_owned()], timeout: secs(1) }
}

/// Adds `before` and `after` hooks to the group, and optionally a replication hook.
pub(crate) fn hooked(mut cluster: Cluster, replication: bool) -> Cluster {
    let lag =
        || Replication { program: program(), max_lag: ms(500), within: secs(4), every: secs(2) };
    cluster.groups.get_mut(&group("shop")).expect("it is there").hooks = Hooks {
        wake: None,
        journey: None,
        before: Some(program()),
        after: Some(program()),
        replication: replication.then(lag),
        undo: None,
    };
    cluster
}

/// Returns a cluster with a drill scheduled `at`. The tests' clocks start on 2023-11-14 at 22:13:20
/// UTC, forty seconds before the next minute.
pub(crate) fn with_scheduled_drill(at: &str, except: Vec<Window>) -> Cluster {
    let mut cluster = cluster(Mode::Ask);
    let when = ScheduleSpec { at: at.to_owned(), zone: "UTC".to_owned(), only: Vec::new(), except };
    let kind = DrillKind::Switch;
    let stay = secs(1);
    let late = secs(60);
    let drill = RegularDrill { when, kind, stay, goal: None, late, overrides: BTreeSet::new() };
    cluster.groups.get_mut(&group("shop")).expect("it is there").drill = Some(drill);
    cluster
}

/// Slows Raft and the checks down, for a test that waits many minutes. Idle turns are most of its
/// cost.
pub(crate) fn slow_down(cluster: &mut Cluster) {
    let timing = &mut cluster.timing;
    (timing.tick, timing.heartbeat) = (ms(500), ms(500));
    (timing.election_min, timing.election_max) = (ms(1500), secs(3));
    (timing.observer_silence, timing.question_window) = (secs(6), secs(20));
    for check in cluster.services.values_mut().flat_map(|service| service.checks.values_mut()) {
        check.interval = secs(2);
    }
}
