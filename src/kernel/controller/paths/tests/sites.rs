//! Tests of ways in, of the sites of gateways and drivers, and of the loss of the active site.

use biplane_model::{NotifyName, SiteName};

use super::super::sites::Placement;
use super::super::verdict::LateDnsServer;
use super::*;
use crate::controller::users::way_in::propose_ways_in;
use crate::ledger::{Notify, NotifyKind};
use crate::zone::NameServer;

mod all_gateways;

const SITES: [&str; 3] = ["east", "west", "third"];
/// The addresses that DNS gives out for east and west. They are those of the planes' hosts.
const WAYS_IN: [&str; 2] = ["10.0.0.1", "10.0.0.2"];

fn site(name: &str) -> SiteName {
    SiteName::new(name).unwrap()
}

fn public_site() -> Cluster {
    Cluster { zones: shared().zones, ..routed(WEST) }
}

/// Returns the report of a gateway or driver that names a site, and reaches both planes.
fn carrier(f: &Fixture, name: &str, at: Option<&str>) -> CarrierReport {
    let checked = |(plane, upstream): (&PlaneName, &Endpoint)| {
        let (epoch, upstream) = (epoch(f), upstream.clone());
        (plane.clone(), PlaneChecked { epoch, upstream, peer: None, result: PathResult::Passed })
    };
    let planes = f.cx.file.routes[&web()].upstream.iter().map(checked).collect();
    CarrierReport {
        routes: [(web(), RoutePaths { planes, has_passed: true })].into(),
        http_routes: [web()].into(),
        site: at.map(site),
        ..CarrierReport::new(GatewayName::new(name).unwrap(), Incarnation(1), CarrierKind::Gateway)
    }
}

fn driver(f: &Fixture, at: &str, target: &str) -> CarrierReport {
    let report = carrier(f, &format!("{at}-{target}"), Some(at));
    CarrierReport { kind: CarrierKind::RemoteTarget, lasting_target: Some(target.into()), ..report }
}

fn deliver(f: &mut Fixture, report: CarrierReport) {
    let follows = GatewayReport {
        gateway: report.gateway.clone(),
        incarnation: Incarnation(1),
        groups: [(shop(), epoch(f))].into(),
        connections_failed: 0,
        lost: BTreeMap::new(),
        traffic: BTreeMap::new(),
        users: BTreeMap::new(),
        served: BTreeMap::new(),
        credential: None,
        drained: BTreeMap::new(),
    };
    f.pass(MS);
    f.soft.gateways.on_report(&f.cx, &mut f.out, follows, report.kind);
    let report = CarrierReport { sequence: f.cx.now.as_micros(), ..report };
    f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
}

/// Delivers the report of the gateway at a plane's way in.
fn gateway_at(f: &mut Fixture, plane: usize) {
    let listeners = [80, 443].map(|port| Endpoint { host: WAYS_IN[plane].into(), port }).into();
    deliver(f, CarrierReport { listeners, ..carrier(f, SITES[plane], None) });
}

fn with_gateways() -> Fixture {
    let mut f = Fixture::new(public_site());
    gateway_at(&mut f, 0);
    gateway_at(&mut f, 1);
    f
}

/// Delivers each controller's states of the ways in of east and west, as their first letters.
fn controllers_find(f: &mut Fixture, findings: [&str; 3]) {
    for (id, letters) in (1..).zip(findings) {
        let state = |letter| match letter {
            'o' => WayInState::Open,
            'u' => WayInState::Unreached("timed out".into()),
            'f' => WayInState::Failing("refused".into()),
            _ => WayInState::Dead("refused".into()),
        };
        let ways =
            WAYS_IN.map(|host| WayIn { host: host.into(), ports: vec![443], public_name: None });
        let ways_in = ways.into_iter().zip(letters.chars().map(state)).collect();
        let report = Arc::new(ControllerReport { ways_in, ..ControllerReport::default() });
        f.soft.paths.on_controller(&f.cx, &mut f.out, MemberId(id), report);
    }
}

fn lose_east(f: &mut Fixture) {
    f.report([Down, Up]);
    f.log(Command::ObserverLost { observer: MemberId(1), incarnation: Incarnation(1) });
    f.pass(limits::GATEWAY_LOST + MS);
}

fn with_result(f: &Fixture, result: ReadinessResult) -> Vec<String> {
    let checks = readiness(f).checks.into_iter();
    checks.filter(|it| it.result == result).map(|it| it.text).collect()
}

#[track_caller]
fn assert_objection(f: &Fixture, part: &str) {
    let objections = with_result(f, ReadinessResult::No);
    assert!(objections.iter().any(|it| it.contains(part)), "{objections:?}");
}

#[test]
fn way_in_counts_against_its_plane_only_if_a_majority_finds_it_dead_and_the_other_open() {
    let mut f = with_gateways();
    for (findings, against) in [
        (["fo", "fo", "fo"], None),
        (["oo", "do", "do"], Some("east")),
        (["oo", "oo", "do"], None),
        (["od", "od", "od"], Some("west")),
        (["dd", "dd", "dd"], None),
        (["df", "df", "du"], None),
        (["uo", "uo", "uo"], None),
    ] {
        controllers_find(&mut f, findings);
        let survey = Survey::new(&f.cx, &f.soft.paths, f.soft.gateways.shown()).unwrap();
        propose_ways_in(&f.cx, &mut f.out, &survey);
        f.commit();
        let dead = f.cx.ledger.dead_way_in(&shop()).map(|it| it.plane.as_str());
        assert_eq!(dead, against, "{findings:?}");
    }
}

#[test]
fn host_of_a_plane_is_a_way_in_only_with_a_gateway_at_a_web_port() {
    let mut f = Fixture::new(public_site());
    let listeners = vec![endpoint("10.0.0.1:7480")];
    let beside = CarrierReport { listeners, ..carrier(&f, "beside", None) };
    deliver(&mut f, beside);
    assert_eq!(survey(&f).way_in_checks(), BTreeMap::new());
    gateway_at(&mut f, 0);
    let checks: Vec<_> =
        survey(&f).way_in_checks().into_iter().map(|(it, how)| (it.ports, how)).collect();
    assert_eq!(checks, [(vec![443], WayInCheck::Close), (vec![443], WayInCheck::Handshake)]);
    controllers_find(&mut f, ["ou"; 3]);
    assert_objection(&f, "10.0.0.2 of west does not answer");
}

#[test]
fn group_is_ready_only_if_each_job_is_done_outside_the_active_site() {
    let subsets =
        || (0..8).map(|bits| (0..3).filter(move |at| bits >> at & 1 == 1).map(|at| SITES[at]));
    for (gateways, drivers) in
        subsets().flat_map(|it| subsets().map(move |other| (it.clone(), other)))
    {
        let (gateways, drivers): (Vec<_>, Vec<_>) = (gateways.collect(), drivers.collect());
        let mut f = Fixture::new(routed(WEST));
        let mut reports: Vec<_> = gateways.iter().map(|at| carrier(&f, at, Some(at))).collect();
        reports.extend(drivers.iter().map(|at| driver(&f, at, "dns")));
        reports.iter().for_each(|it| deliver(&mut f, it.clone()));
        let survives = !reports.is_empty() && gateways != ["east"] && drivers != ["east"];
        assert_eq!(readiness(&f).ready, survives, "{gateways:?} {drivers:?}");

        lose_east(&mut f);
        reports.retain(|it| it.site != Some(site("east")));
        reports.into_iter().for_each(|it| deliver(&mut f, it));
        assert_eq!(readiness(&f).ready, survives, "during the loss: {gateways:?} {drivers:?}");
    }
}

#[test]
fn driver_of_another_target_takes_nobody_s_place() {
    let mut f = Fixture::new(routed(WEST));
    for report in [driver(&f, "east", "dns"), driver(&f, "west", "route53")] {
        deliver(&mut f, report);
    }
    assert_objection(&f, "east-dns is at site east");
}

#[test]
fn site_is_named_or_derived_and_otherwise_unknown() {
    let doubted = |named, likely| Placement::Doubted { named: site(named), likely: site(likely) };
    for (named, addresses, placement) in [
        (None, "10.1.0.3 127.0.0.1", Placement::At(site("third"))),
        (None, "10.0.0.2", Placement::At(site("west"))),
        (None, "10.0.0.1 10.0.0.2", Placement::Unknown),
        (None, "10.9.9.9", Placement::Unknown),
        (Some("tokyo"), "10.9.9.9", Placement::At(site("tokyo"))),
        (Some("eats"), "10.9.9.9", doubted("eats", "east")),
        (Some("west"), "10.1.0.1", doubted("west", "east")),
    ] {
        let mut f = Fixture::new(routed(WEST));
        let host_addresses = addresses.split(' ').map(|it| it.parse().unwrap()).collect();
        let report = CarrierReport { host_addresses, ..carrier(&f, "edge", named) };
        deliver(&mut f, report.clone());
        assert_eq!(*survey(&f).placement(&report.gateway), placement, "{addresses}");
        assert_eq!(
            with_result(&f, ReadinessResult::Unproven).is_empty(),
            placement.site().is_some()
        );
    }
}

#[test]
fn typo_in_a_site_is_named_although_another_gateway_would_remain() {
    let mut f = Fixture::new(routed(WEST));
    for report in [carrier(&f, "east", Some("eats")), carrier(&f, "west", Some("west"))] {
        deliver(&mut f, report);
    }
    assert!(with_result(&f, ReadinessResult::Unproven).iter().any(|it| it.contains("eats")));
}

#[test]
fn name_servers_and_receivers_must_not_all_be_at_the_active_site() {
    for (hosts, is_ready) in [(&["10.1.0.1"][..], false), (&["10.1.0.1", "10.1.0.3"], true)] {
        let (mut with_servers, mut with_receivers) = (shared(), shared());
        for (host, name) in hosts.iter().zip(["one", "two"]) {
            let server = NameServer { name: name.into(), addresses: vec![host.parse().unwrap()] };
            with_servers.zones.values_mut().for_each(|it| it.name_servers.push(server.clone()));
            let kind = NotifyKind::Webhook { url: format!("http://{host}:9093/") };
            let receiver = Notify {
                kind,
                format: None,
                timeout: MS,
                alive: None,
                console: None,
                site: None,
                audience: Default::default(),
            };
            with_receivers.notify.insert(NotifyName::new(name).unwrap(), receiver);
        }
        for cluster in [with_servers, with_receivers] {
            assert_eq!(readiness(&Fixture::new(cluster)).ready, is_ready, "{hosts:?}");
        }
    }
}

#[test]
fn silence_of_a_lost_site_spoils_a_verification_only_if_users_still_reach_it() {
    for (ways_in, dns_is_silent, result) in
        [("fo", true, Verified), ("oo", true, Unverified), ("fo", false, Unverified)]
    {
        let mut f = with_gateways();
        f.switch(Kind::Forced, State::Verifying);
        lose_east(&mut f);
        gateway_at(&mut f, 1);
        controllers_find(&mut f, [ways_in; 3]);
        let controller = &f.cx.file.members[&MemberId(1)];
        let route = NewRoute {
            group: &shop(),
            plane: &plane("west"),
            epoch: epoch(&f),
            serials: &BTreeMap::new(),
            late_dns_servers: vec![LateDnsServer { controller, is_silent: dns_is_silent }],
            age: Duration::from_secs(1),
            just_repaired: false,
            drill: false,
        };
        assert_eq!(
            survey(&f).verify(&route).verification.result,
            result,
            "{ways_in} {dns_is_silent}"
        );
    }
}

fn has_note(cluster: Cluster, words: &str) -> bool {
    let checks = readiness(&Fixture::new(cluster)).checks;
    checks.iter().any(|it| it.result == ReadinessResult::Note && it.text.contains(words))
}

#[test]
fn ready_says_that_kept_leases_outlast_a_lost_site() {
    for keep in [true, false] {
        let mut cluster = exclusive();
        cluster.groups.get_mut(&shop()).unwrap().exclusive.as_mut().unwrap().terms.keep = keep;
        assert_eq!(has_note(cluster, "confirm that its hosts are off"), keep);
    }
}

#[test]
fn ready_says_that_a_yielding_group_may_stay_at_a_lost_site() {
    for (count, yields, may_stay) in
        [(1, shop(), true), (2, shop(), false), (1, group("g-1"), false)]
    {
        let mut cluster = many(2, Mode::Auto);
        let demand = Demand::AtMost { count, yields: [yields].into() };
        let rule = Rule { demand, of: [shop(), group("g-1")].into(), on: Some(plane("west")) };
        cluster.rules.insert(RuleName::new("small").unwrap(), rule);
        assert_eq!(has_note(cluster, "rule `small` lets other groups take the room"), may_stay);
    }
}
