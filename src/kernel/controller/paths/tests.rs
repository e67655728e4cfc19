//! Tests of verification and readiness, driven by reports as gateways and controllers send them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::VerificationResult::{Broken, Unverified, Verified};
use biplane_model::{Endpoint, Epoch, GatewayName, Incarnation, MemberId, PlaneName, RuleName};

use super::finding::{ReadinessResult, ReadinessTopic};
use super::readiness::{Inspector, Readiness};
use super::report::*;
use super::survey::Survey;
use super::verdict::{NewRoute, VerificationProgress};
use crate::controller::lease::contacts::{HolderContacts, HolderLiveness};
use crate::controller::tests::fixture::*;
use crate::controller::{GatewayReport, limits};
use crate::ledger::{Cluster, Command, ConfigCommand, GatewayRoute};
use crate::policy::{Demand, Mode, Rule};
use crate::switchover::{Kind, State};

mod sites;

/// The endpoints of the health checks.
const EAST: &str = "10.0.0.1:80";
const WEST: &str = "10.0.0.2:80";

fn endpoint(text: &str) -> Endpoint {
    let (host, port) = text.split_once(':').unwrap();
    Endpoint { host: host.to_owned(), port: port.parse().unwrap() }
}

/// Returns a cluster without a DNS name, whose route has this upstream for west.
fn routed(west: &str) -> Cluster {
    let route = GatewayRoute {
        group: shop(),
        upstream: BTreeMap::from([
            (plane("east"), endpoint(EAST)),
            (plane("west"), endpoint(west)),
        ]),
        front_door: None,
        more_servers: BTreeMap::new(),
        proxy_protocol: None,
        door_check: None,
    };
    Cluster { routes: BTreeMap::from([(web(), route)]), zones: BTreeMap::new(), ..shared() }
}

/// Returns a cluster without a route, whose DNS name has this address for west.
fn named(west: &str) -> Cluster {
    let mut cluster = shared();
    for name in cluster.zones.values_mut().flat_map(|zone| &mut zone.names) {
        name.addresses.insert(plane("west"), vec![west.parse().unwrap()]);
    }
    cluster
}

fn epoch(f: &Fixture) -> Epoch {
    f.cx.ledger.routes()[&shop()].epoch
}

/// Delivers reports from the gateway `front`: it follows the route, its check of east passes, and
/// its check of west has this result.
fn gateway_reports(f: &mut Fixture, west: PathResult, users: &[(&str, UserCounts)]) {
    let name = GatewayName::new("front").unwrap();
    let epoch = epoch(f);
    let follows = GatewayReport {
        gateway: name.clone(),
        incarnation: Incarnation(1),
        groups: BTreeMap::from([(shop(), epoch)]),
        connections_failed: 0,
        lost: BTreeMap::new(),
        traffic: BTreeMap::new(),
        users: BTreeMap::new(),
        served: BTreeMap::new(),
        credential: None,
        drained: BTreeMap::new(),
    };
    f.soft.gateways.on_report(&f.cx, &mut f.out, follows, Default::default());
    let upstreams = &f.cx.file.routes[&web()].upstream;
    let checked = |(name, result)| {
        (
            plane(name),
            PlaneChecked { epoch, upstream: upstreams[&plane(name)].clone(), peer: None, result },
        )
    };
    let planes = [("east", PathResult::Passed), ("west", west)].map(checked).into();
    let users = users.iter().map(|(name, counts)| (plane(name), *counts)).collect();
    f.pass(MS);
    let report = CarrierReport {
        sequence: f.cx.now.as_micros(),
        routes: BTreeMap::from([(web(), RoutePaths { planes, has_passed: true })]),
        users: BTreeMap::from([(shop(), GroupUsers { epoch, busy: false, planes: users })]),
        controllers: f.cx.file.members.values().map(|it| it.name.clone()).collect(),
        ..CarrierReport::new(name, Incarnation(1), CarrierKind::Gateway)
    };
    f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
}

fn controller_reports(f: &mut Fixture, host: &str, result: PathResult) {
    let checked = AddressChecked {
        plane: plane("west"),
        host: host.to_owned(),
        epoch: epoch(f),
        has_passed: false,
        result,
    };
    let report = ControllerReport {
        addresses: BTreeMap::from([(shop(), vec![checked])]),
        ..ControllerReport::default()
    };
    f.soft.paths.on_controller(&f.cx, &mut f.out, MemberId(1), Arc::new(report));
}

fn survey(f: &Fixture) -> Survey<'_> {
    Survey::new(&f.cx, &f.soft.paths, f.soft.gateways.shown()).unwrap()
}

fn on_west(cluster: Cluster) -> Fixture {
    let mut f = Fixture::new(cluster);
    f.switch(Kind::Forced, State::Verifying);
    f
}

fn judged(f: &Fixture, drill: bool) -> VerificationProgress {
    judged_after(f, drill, Duration::from_secs(1))
}

fn judged_after(f: &Fixture, drill: bool, age: Duration) -> VerificationProgress {
    survey(f).verify(&NewRoute {
        group: &shop(),
        plane: &plane("west"),
        epoch: epoch(f),
        serials: &BTreeMap::new(),
        late_dns_servers: Vec::new(),
        age,
        just_repaired: false,
        drill,
    })
}

fn readiness(f: &Fixture) -> Readiness {
    let agents =
        HolderLiveness { contacts: &HolderContacts::default(), since: f.cx.started, now: f.cx.now };
    Inspector::new(survey(f), agents, f.cx.wall_now(), true).readiness(&shop()).unwrap()
}

const fn users(answered: u64, failed: u64) -> UserCounts {
    UserCounts { answered, failed }
}

#[test]
fn gateway_without_users_proves_path_by_own_check() {
    let mut f = on_west(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[]);
    let verification = judged(&f, false).verification;
    assert_eq!((verification.result, verification.users_served), (Verified, false));
    gateway_reports(&mut f, PathResult::Passed, &[("west", users(4, 0))]);
    assert!(judged(&f, false).verification.users_served);
}

#[test]
fn only_rules_that_hold_a_failover_make_a_group_not_ready() {
    let other = || BTreeSet::from([group("g-1")]);
    let both: BTreeSet<_> = [shop(), group("g-1")].into();
    for (demand, of, is_held) in [
        (Demand::Gate { groups: other() }, [shop()].into(), false),
        (Demand::AtLeast { count: 2 }, both.clone(), false),
        (Demand::AtMost { count: 1, yields: other() }, both.clone(), false),
        (Demand::AtMost { count: 1, yields: [shop()].into() }, both, true),
    ] {
        let mut cluster = many(2, Mode::Auto);
        if matches!(demand, Demand::AtMost { .. }) {
            cluster.groups.get_mut("g-1").unwrap().home = plane("west");
        }
        let rule = Rule { demand, of, on: None };
        cluster.rules.insert(RuleName::new("rule").unwrap(), rule.clone());
        let checks = readiness(&Fixture::new(cluster)).checks;
        let mut policy = checks.iter().filter(|it| it.topic == ReadinessTopic::Policy);
        assert_eq!(policy.any(|it| it.result == ReadinessResult::No), is_held, "{rule:?}");
    }
}

#[test]
fn check_from_before_route_change_does_not_verify() {
    let mut f = Fixture::new(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[]);
    f.switch(Kind::Forced, State::Verifying);
    assert_eq!(judged(&f, false).verification.result, Unverified);
}

#[test]
fn gateway_that_cannot_connect_breaks_route_and_is_named() {
    let mut f = on_west(routed("10.0.0.2:8"));
    gateway_reports(&mut f, PathResult::Refused, &[]);
    let VerificationProgress { verification, cut_off, .. } = judged(&f, false);
    assert!(verification.is_broken() && cut_off);
    assert_eq!(
        verification.broken[0].to_string(),
        "gateway front cannot reach west at 10.0.0.2:8: connection refused"
    );
}

#[test]
fn further_server_that_belongs_to_the_other_plane_is_named() {
    let mut cluster = routed(WEST);
    cluster.routes.get_mut(&web()).unwrap().more_servers =
        [(plane("west"), vec![endpoint(EAST)])].into();
    let mut f = Fixture::new(cluster);
    gateway_reports(&mut f, PathResult::Identified, &[]);
    assert!(readiness(&f).checks[0].text.contains("10.0.0.1:80 of west leads to east"));
}

#[test]
fn upstream_is_verified_only_by_address_or_identifying_response() {
    for (upstream, check, result) in [
        (EAST, PathResult::Passed, Broken),
        ("10.0.0.9:80", PathResult::Passed, Unverified),
        ("10.0.0.2:8080", PathResult::Passed, Unverified),
        ("10.0.0.9:80", PathResult::Identified, Verified),
        (WEST, PathResult::OtherPlane, Broken),
    ] {
        let mut f = on_west(routed(upstream));
        gateway_reports(&mut f, check, &[("west", users(9, 0))]);
        let verification = judged(&f, false).verification;
        assert_eq!(
            (verification.result, verification.users_served),
            (result, result == Verified),
            "{upstream}"
        );
    }
}

#[test]
fn single_fallback_breaks_drill_and_majority_breaks_any_switchover() {
    let mut f = on_west(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[("west", users(50, 0)), ("east", users(1, 0))]);
    assert_eq!(
        [true, false].map(|drill| judged(&f, drill).verification.result),
        [Broken, Unverified]
    );
    assert!(survey(&f).reason_to_end_drill(&shop(), &plane("west"), epoch(&f)).is_some());
    gateway_reports(&mut f, PathResult::Passed, &[("east", users(1, 0))]);
    assert_eq!(judged(&f, false).verification.result, Broken);
}

#[test]
fn user_errors_outweigh_passing_check() {
    let mut f = on_west(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[("west", users(0, limits::USERS_FAILED))]);
    let VerificationProgress { verification, cut_off, .. } = judged(&f, false);
    assert!(verification.is_broken() && cut_off, "{verification:?}");
    gateway_reports(&mut f, PathResult::Passed, &[("west", users(100, limits::USERS_FAILED))]);
    assert_eq!(judged(&f, false).verification.result, Verified);
}

#[test]
fn route_to_unhealthy_plane_is_broken() {
    let mut f = on_west(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[]);
    f.report([Up, Down]);
    let VerificationProgress { verification, cut_off, .. } = judged(&f, false);
    assert!(verification.is_broken() && !cut_off, "{verification:?}");
}

#[test]
fn group_without_carrier_is_neither_verified_nor_ready() {
    for cluster in [Cluster { zones: BTreeMap::new(), ..shared() }, routed(WEST)] {
        assert!(!readiness(&Fixture::new(cluster.clone())).ready);
        let verification = judged(&on_west(cluster), true).verification;
        assert_eq!(verification.result, Unverified);
        assert!(
            verification.unproven[0].to_string().contains("gateway or driver carries"),
            "{verification:?}"
        );
    }
}

#[test]
fn dns_address_without_health_check_needs_controller_check() {
    assert_eq!(judged(&on_west(named("10.0.0.2")), false).verification.result, Verified);
    assert_eq!(judged(&on_west(named("10.0.0.1")), false).verification.result, Broken);
    for (check, result) in [
        (PathResult::Identified, Verified),
        (PathResult::Passed, Unverified),
        (PathResult::Refused, Broken),
    ] {
        let mut f = on_west(named("10.0.0.9"));
        assert_eq!(judged(&f, false).verification.result, Unverified);
        controller_reports(&mut f, "10.0.0.9", check);
        assert_eq!(judged(&f, false).verification.result, result);
    }
}

#[test]
fn readiness_follows_reports_and_failure_gives_advice() {
    let mut f = Fixture::new(routed(WEST));
    gateway_reports(&mut f, PathResult::Passed, &[]);
    assert!(readiness(&f).ready && survey(&f).unreachable(&shop(), &plane("west")).is_none());
    gateway_reports(&mut f, PathResult::Unreachable("timed out".to_owned()), &[]);
    let Readiness { ready, checks, .. } = readiness(&f);
    assert!(!ready && survey(&f).unreachable(&shop(), &plane("west")).is_some());
    assert_eq!((checks[0].topic, checks[0].result), (ReadinessTopic::Gateway, ReadinessResult::No));
    assert!(checks[0].next.contains("firewalls"), "{checks:?}");
    gateway_reports(&mut f, PathResult::Passed, &[]);
    f.report([Up, Down]);
    assert_eq!(readiness(&f).checks[0].topic, ReadinessTopic::Standby);
}

#[test]
fn expired_report_neither_proves_path_nor_blocks_switchover() {
    let mut f = Fixture::new(routed(WEST));
    gateway_reports(&mut f, PathResult::Refused, &[]);
    f.pass(limits::PATH_REPORT_LIFE + MS);
    assert!(survey(&f).unreachable(&shop(), &plane("west")).is_none());
    let checks = readiness(&f).checks;
    assert!(
        !checks
            .iter()
            .any(|it| it.topic == ReadinessTopic::Gateway && it.result == ReadinessResult::Ok),
        "{checks:?}"
    );
}

#[test]
fn report_text_is_stripped_of_control_characters_and_truncated() {
    let mut f = Fixture::new(routed(WEST));
    gateway_reports(&mut f, PathResult::Unreachable("\u{1b}[2J\n".repeat(1_000)), &[]);
    let text = &readiness(&f).checks[0].text;
    assert!(
        text.len() < 2 * limits::PATH_FAULT_CHARS && !text.contains(char::is_control),
        "{text}"
    );
}

#[test]
fn broken_link_between_surviving_controllers_fails_readiness() {
    for (to, ready) in [(1, true), (3, false)] {
        let mut f = Fixture::new(shared());
        let controllers = BTreeMap::from([(MemberId(to), Some("timed out".to_owned()))]);
        let report = ControllerReport { controllers, ..ControllerReport::default() };
        f.soft.paths.on_controller(&f.cx, &mut f.out, MemberId(2), Arc::new(report));
        let found = readiness(&f);
        assert_eq!(found.ready, ready, "{found:?}");
        assert!(
            ready
                || found.checks[0]
                    .text
                    .starts_with("controller b cannot connect to controller c at 10.1.0.3:7410")
        );
    }
}

#[test]
fn dns_address_leading_to_other_plane_fails_readiness() {
    let mut f = Fixture::new(named("10.0.0.9"));
    controller_reports(&mut f, "10.0.0.9", PathResult::OtherPlane);
    assert_eq!(readiness(&f).checks[0].text, "the DNS address 10.0.0.9 of west leads to east");
    assert!(!readiness(&f).ready);
}

#[test]
fn group_is_not_ready_until_its_changed_check_has_passed_on_the_active_plane() {
    let mut f = Fixture::new(routed(WEST));
    let mut changed = routed(WEST);
    for check in changed.services.get_mut(&web()).unwrap().checks.values_mut() {
        Arc::make_mut(check.targets.get_mut(&plane("east")).unwrap()).endpoint.port += 1;
    }
    f.log(Command::Reconfigure(ConfigCommand {
        request: f.key(),
        by: "ann".to_owned(),
        reason: String::new(),
        base: f.cx.ledger.config_version(),
        text: "changed".to_owned(),
        cluster: Box::new(changed),
    }));
    f.report([Down, Up]);
    gateway_reports(&mut f, PathResult::Passed, &[]);
    let Readiness { ready, checks, .. } = readiness(&f);
    assert!(!ready && checks[0].text.contains("`biplane config apply`"), "{checks:?}");
    f.report([Up, Up]);
    assert!(readiness(&f).ready);
}

/// Delivers reports from the remote target `edge-dns`, which follows the route.
fn target_reports(f: &mut Fixture, on_all_servers: Epoch, fault: Option<&str>) {
    target_reports_hosts(f, on_all_servers, fault, BTreeMap::new());
}

fn target_reports_hosts(
    f: &mut Fixture,
    on_all_servers: Epoch,
    fault: Option<&str>,
    hosts: BTreeMap<PlaneName, Vec<String>>,
) {
    let (name, kind) = (GatewayName::new("edge-dns").unwrap(), CarrierKind::RemoteTarget);
    let follows = GatewayReport {
        gateway: name.clone(),
        incarnation: Incarnation(1),
        groups: BTreeMap::from([(shop(), epoch(f))]),
        connections_failed: 0,
        lost: BTreeMap::new(),
        traffic: BTreeMap::new(),
        users: BTreeMap::new(),
        served: BTreeMap::new(),
        credential: None,
        drained: BTreeMap::new(),
    };
    f.soft.gateways.on_report(&f.cx, &mut f.out, follows, kind);
    f.pass(MS);
    let report = CarrierReport {
        sequence: f.cx.now.as_micros(),
        routes: BTreeMap::from([(web(), RoutePaths::default())]),
        fault: fault.map(str::to_owned),
        on_all_servers: Some(on_all_servers),
        hosts,
        ..CarrierReport::new(name, Incarnation(1), kind)
    };
    f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
}

#[test]
fn driver_target_is_verified_only_when_all_its_servers_have_the_route() {
    let mut f = on_west(routed(WEST));
    let (unknown, new) = (Epoch { generation: 0, counter: 0 }, epoch(&f));
    target_reports(&mut f, unknown, Some("192.0.2.54:53 may have an old route"));
    let VerificationProgress { verification, awaited, .. } = judged(&f, false);
    assert_eq!((verification.result, awaited.len()), (Unverified, 1));
    assert!(verification.unproven[0].to_string().contains("192.0.2.54:53"));
    target_reports(&mut f, new, None);
    assert_eq!(judged(&f, false).verification.result, Verified);
}

#[test]
fn driver_target_is_judged_by_the_hosts_that_it_gives_users() {
    for (hosts, result, text) in [
        (&["10.0.0.2"][..], Verified, ""),
        (&["lb.example"], Unverified, "sends users to lb.example, but no check shows"),
        (&["10.0.0.2", "10.0.0.9"], Unverified, "sends users to 10.0.0.9"),
        (&["10.0.0.1"], Broken, "10.0.0.1 of west leads to east"),
    ] {
        let mut f = on_west(routed(WEST));
        let hosts = [(plane("west"), hosts.iter().map(ToString::to_string).collect())].into();
        let current = epoch(&f);
        target_reports_hosts(&mut f, current, None, hosts);
        let found = judged(&f, false).verification;
        let output: String =
            found.broken.iter().chain(&found.unproven).map(ToString::to_string).collect();
        assert!(found.result == result && output.contains(text), "{found:?}");
    }
}

#[test]
fn drill_waits_for_all_servers_of_a_driver_target_until_the_timeout() {
    let mut f = on_west(routed(WEST));
    target_reports(&mut f, Epoch { generation: 0, counter: 0 }, None);
    let early = judged_after(&f, true, limits::PATHS_RECHECKED);
    assert_eq!((early.verification.result, early.awaited.len()), (Unverified, 1));
    let late = judged_after(&f, true, f.cx.timing().verify_timeout);
    assert_eq!(late.verification.result, Broken);
}

#[test]
fn failing_driver_target_has_one_readiness_check_with_all_its_advice() {
    let mut f = Fixture::new(routed(WEST));
    let (current, fault) = (epoch(&f), "compare the key, ".repeat(20) + "and allow it");
    for (fault, result) in [(None, ReadinessResult::Ok), (Some(&*fault), ReadinessResult::No)] {
        target_reports(&mut f, current, fault);
        let mut checks = readiness(&f).checks;
        // The driver names no site, which is a finding of its own.
        checks.retain(|it| it.topic == ReadinessTopic::Driver && !it.text.contains("the site of"));
        assert_eq!(checks.iter().map(|check| check.result).collect::<Vec<_>>(), [result]);
        assert!(checks[0].text.ends_with(fault.unwrap_or("leads to west")), "{checks:?}");
    }
}
