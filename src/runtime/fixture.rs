//! Views (the copies of its state that the kernel publishes) and a cluster for the tests of the
//! runtime.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::health::{Check, Require, Service};
use biplane_kernel::ledger::{Cluster, Group, Ledger, Member, Plane, Role, Timing};
use biplane_kernel::policy::{ASK_EXPIRES, Mode, OutWhen, Policy, WhenBothDown};
use biplane_kernel::zone::{CutOff, Fixed, NameServer, Soa, ZoneName, ZoneSettings};
use biplane_model::{
    Address, Affinity, CheckName, Endpoint, GroupName, MemberId, MemberName, Moment, NameError,
    OnSwitch, PlaneName, ProbeKind, ProbeTarget, ServiceName, SiteName, WallTime,
};

/// Returns the view of controller 1 in a new cluster.
pub(super) fn view(leader: Option<u64>) -> View {
    View {
        learned: Arc::default(),
        upgrade: biplane_kernel::controller::UpgradeShown::default(),
        awaited: Arc::default(),
        round_trips: Vec::new(),
        member: MemberId(1),
        applied: 0,
        term: 1,
        leader: leader.map(MemberId),
        in_quorum: true,
        cut_off_since: Moment::ZERO,
        heard: BTreeMap::new(),
        started: Moment::ZERO,
        made: Moment::ZERO,
        wall: WallTime(0),
        cards: Arc::default(),
        cluster: None,
        routes: Arc::new(BTreeMap::new()),
        zones: Arc::new(BTreeMap::new()),
        ledger: Arc::new(Ledger::default()),
        gateways: Arc::default(),
        holders: Arc::default(),
        details: None,
        apart: BTreeSet::new(),
        seen: BTreeMap::new(),
        applied_by: BTreeMap::new(),
        warnings: Vec::new(),
        paths: Arc::default(),
        wiring: Arc::default(),
    }
}

fn name<T>(made: Result<T, NameError>) -> T {
    made.unwrap_or_else(|error| panic!("{error}"))
}

fn shop(home: PlaneName) -> Group {
    let policy = Policy {
        mode: Mode::Auto,
        dwell: Duration::ZERO,
        budget: None,
        flap_limit: None,
        when_both_down: WhenBothDown::Keep,
        degraded_is_out: false,
        ask_expires: ASK_EXPIRES,
        license: None,
        failback: None,
        max_errors: None,
        when_slow: None,
    };
    Group {
        services: vec![name(ServiceName::new("web"))],
        out_when: OutWhen::AnyCritical,
        home,
        policy,
        on_switch: OnSwitch::Drain,
        split: BTreeMap::new(),
        affinity: Affinity::default(),
        exclusive: None,
        hooks: biplane_kernel::switchover::Hooks::default(),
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
        both_planes_write: true,
    }
}

/// Returns a cluster of three controllers at three sites, with short timings. It has one service
/// and one group, which prefers `east` and fails over to `west` automatically.
pub(super) fn cluster(addresses: &[SocketAddr; 3]) -> Cluster {
    let east = name(PlaneName::new("east"));
    let west = name(PlaneName::new("west"));
    let site = |site: &str| name(SiteName::new(site));
    let controller = |id: u8, at: &str| {
        let member_address = addresses[usize::from(id) - 1];
        Member {
            id: MemberId(u64::from(id)),
            name: name(MemberName::new(&format!("node-{id}"))),
            site: site(at),
            role: Role::Controller,
            member_address: member_address.into(),
            api_address: Some(Address::Socket((Ipv4Addr::LOCALHOST, 9).into())),
            dns_address: Some(Address::Socket((Ipv4Addr::LOCALHOST, u16::from(id)).into())),
        }
    };
    let target = |port: u16| {
        let endpoint = Endpoint { host: "127.0.0.1".to_owned(), port };
        Arc::new(ProbeTarget { endpoint, kind: ProbeKind::Tcp, timeout: MS * 100 })
    };
    let check = Check {
        targets: [(east.clone(), target(EAST)), (west.clone(), target(WEST))].into(),
        interval: MS * 50,
        fast_interval: MS * 20,
        fall: 2,
        rise: 2,
        slow: None,
        keep_alive: false,
    };
    let checks = [(name(CheckName::new("tcp")), check)].into();
    let group = shop(east.clone());
    let members = [controller(1, "north"), controller(2, "south"), controller(3, "middle")];
    let members = members.into_iter().map(|controller| (controller.id, controller)).collect();
    let planes = [("north", east), ("south", west)].map(|(at, name)| Plane::new(name, site(at)));
    Cluster {
        name: name(MemberName::new("demo")),
        planes,
        members,
        observers: [].into(),
        services: [(
            name(ServiceName::new("web")),
            Service { critical: true, checks, require: Require::All, calls: Vec::new() },
        )]
        .into(),
        groups: [(name(GroupName::new("shop")), group)].into(),
        zones: [("demo.test".to_owned(), zone())].into(),
        routes: BTreeMap::new(),
        references: BTreeMap::new(),
        notify: BTreeMap::new(),
        devices: BTreeMap::new(),
        freezes: BTreeMap::new(),
        site_drills: Vec::new(),
        goals: biplane_kernel::ledger::Goals::default(),
        comparison: Default::default(),
        rules: BTreeMap::new(),
        timing: timing(),
    }
}

fn timing() -> Timing {
    Timing {
        tick: MS * 20,
        heartbeat: MS * 40,
        election_min: MS * 200,
        election_max: MS * 400,
        question_window: MS * 2000,
        observer_silence: MS * 2000,
        reference_interval: MS * 500,
        verify_timeout: MS * 1000,
        request_timeout: MS * 2000,
    }
}

fn zone() -> ZoneSettings {
    let address = |last: u8| vec![IpAddr::V4(Ipv4Addr::new(127, 0, 0, last))];
    let shop = ZoneName {
        name: "shop.demo.test".to_owned(),
        group: name(GroupName::new("shop")),
        addresses: [
            (name(PlaneName::new("east")), address(EAST_ADDRESS)),
            (name(PlaneName::new("west")), address(WEST_ADDRESS)),
        ]
        .into(),
        aliases: BTreeMap::new(),
        all_gateways: false,
    };
    ZoneSettings {
        origin: "demo.test".to_owned(),
        ttl: 5,
        soa: Soa {
            mname: "ns1.demo.test".to_owned(),
            rname: "admin.demo.test".to_owned(),
            refresh: 60,
            retry: 60,
            expire: 600,
            negative_ttl: 5,
        },
        name_servers: vec![NameServer { name: "ns1.demo.test".to_owned(), addresses: address(1) }],
        names: vec![shop],
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    }
}

/// Last octet of the test cluster's DNS address for the first plane.
pub(super) const EAST_ADDRESS: u8 = 11;
/// Last octet of the test cluster's DNS address for the second plane.
pub(super) const WEST_ADDRESS: u8 = 12;

const MS: Duration = Duration::from_millis(1);
/// Port that identifies the test service on the first plane.
pub(super) const EAST: u16 = 1;
/// Port that identifies the test service on the second plane.
pub(super) const WEST: u16 = 2;
