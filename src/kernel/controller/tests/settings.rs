//! The cluster file of these tests.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    Affinity, CheckName, Endpoint, MemberName, OnSwitch, ProbeKind, ProbeTarget, ServiceName,
    SiteName,
};

use super::*;
use crate::health::{Check, Require, Service};
use crate::ledger::{Group, Member, Plane, Role, Timing};
use crate::policy::{ASK_EXPIRES, OutWhen, Policy, WhenBothDown};
use crate::zone::{CutOff, Fixed, Soa, ZoneName, ZoneSettings};

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(super) fn cluster(mode: Mode) -> Cluster {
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
        goals: crate::ledger::Goals::default(),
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
pub(super) fn add_group(cluster: &mut Cluster, name: &str, settings: Group) {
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
        hooks: crate::switchover::Hooks::default(),
        drill: None,
        abort: None,
        two_persons: false,
        renamed_from: None,
        database: None,
        follows: None,
        team: None,
        shared: Vec::new(),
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
        }],
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    }
}
