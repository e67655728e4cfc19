//! The comparison of the planes in a running cluster: from probes and gateways to status, alarm,
//! advice and record.

use biplane_kernel::ledger::AlarmKind;
use biplane_kernel::shift::{self, Tally};
use biplane_model::{Endpoint, ProbeTarget, ServiceName, WallTime};

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const EAST: &str = "10.0.0.1";
/// The port of the service `cart`, which `web` calls.
const CART: u16 = 81;

/// Returns a check's duration: the given time for `cart`, and 10 ms more for `web`.
fn with_cart(at: &Endpoint, east_ms: u64, west_ms: u64) -> Duration {
    let cart = if at.host == EAST { east_ms } else { west_ms };
    Duration::from_millis(if at.port == CART { cart } else { cart + 10 })
}

/// Returns a cluster that has learned that `cart` takes 20 ms on both planes.
fn learned(mode: Mode) -> Trio {
    let mut cluster = settings::cluster(mode);
    let [web, name] = ["web", "cart"].map(|name| ServiceName::new(name).unwrap());
    let mut cart = cluster.services[&web].clone();
    for target in cart.checks.values_mut().flat_map(|check| check.targets.values_mut()) {
        let endpoint = Endpoint { port: CART, ..target.endpoint.clone() };
        *target = Arc::new(ProbeTarget { endpoint, ..ProbeTarget::clone(target) });
    }
    cluster.services.insert(name.clone(), cart);
    cluster.services.get_mut(&web).unwrap().calls = vec![name.clone()];
    cluster.groups.get_mut(&group("shop")).unwrap().services.push(name);
    (cluster.comparison.window, cluster.comparison.learn) = (SECOND, 10);
    let mut trio = Trio::of(cluster);
    trio.probe_duration = |at| with_cart(at, 20, 20);
    trio.run_until("a configuration", Trio::configured);
    assert_eq!(compared(&trio, 1).summary.result, ComparisonResult::Learning);
    until(&mut trio, ComparisonResult::Usual);
    trio.run(3 * SECOND);
    trio
}

fn compared(trio: &Trio, node: u64) -> GroupComparison {
    trio.view(node).group_comparison(&group("shop")).expect("it is compared")
}

/// Waits until every controller has published this result.
fn until(trio: &mut Trio, result: ComparisonResult) {
    let expected = |view: &Arc<View>| {
        testing::comparison_summary(view, &group("shop")).is_some_and(|it| it.result == result)
    };
    trio.run_until(&format!("{result:?}"), |trio| trio.views().all(expected));
}

fn alarms(trio: &Trio, kind: AlarmKind) -> Vec<String> {
    trio.view(1).alarms().into_iter().filter(|it| it.kind == kind).map(|it| it.text).collect()
}

fn dry_run(trio: &mut Trio) -> Plan {
    let request = SwitchRequest { dry_run: true, ..switch("shop", None, SwitchKind::Planned) };
    let Response::Plan(plan) = trio.ask(2, request) else { panic!("a plan") };
    plan
}

#[test]
fn slow_service_is_reported_and_recorded_but_causes_no_failover() {
    let mut trio = learned(Mode::Auto);
    assert_eq!(dry_run(&mut trio).advice.unwrap().helps, Some(false));
    trio.probe_duration = |at| with_cart(at, 60, 20);
    until(&mut trio, ComparisonResult::ActiveWorse);
    trio.run(5 * SECOND);
    let summary = trio.view(3).status(trio.now).groups.remove(0).comparison.unwrap();
    let finding = "cart is slow on east: 60 ms, against 20 ms on west";
    assert!(summary.finding.as_ref().unwrap().starts_with(finding), "{summary:?}");
    assert_eq!(summary.culprits, [ServiceName::new("cart").unwrap()], "web only waits for it");
    assert_eq!(summary.advice, dry_run(&mut trio).advice);
    assert_eq!(summary.advice.unwrap().helps, Some(true));
    let [alarm] = &alarms(&trio, AlarmKind::Comparison)[..] else { panic!("one alarm") };
    assert!(alarm.contains(finding) && alarm.contains("to west would help"), "{alarm}");
    assert!(trio.all_on("east") && trio.last_state().is_empty());

    trio.ask(1, switch("shop", None, SwitchKind::Planned));
    until(&mut trio, ComparisonResult::Learning);
    trio.run_until("the alarm ends", |trio| alarms(trio, AlarmKind::Comparison).is_empty());
    let advice = trio.view(2).switchovers().next().unwrap().impact.advice.unwrap();
    assert!(advice.helps == Some(true) && advice.text.contains(finding), "{advice:?}");

    // East's slowness has become the baseline, but the advice still warns against moving there.
    until(&mut trio, ComparisonResult::Usual);
    let advice = dry_run(&mut trio).advice.unwrap();
    assert!(
        advice.helps == Some(false) && advice.text.contains(" ms on east and 30 ms on west"),
        "{advice:?}"
    );
    trio.ask(1, switch("shop", None, SwitchKind::Planned));
    until(&mut trio, ComparisonResult::Learning);
    until(&mut trio, ComparisonResult::Usual);
    assert_eq!(dry_run(&mut trio).advice.unwrap().helps, None);
    assert_eq!(trio.view(2).switchovers().next().unwrap().impact.advice.unwrap().helps, None);
}

#[test]
fn slow_standby_or_shared_slowdown_only_advises_against_switch() {
    let mut trio = learned(Mode::Auto);
    trio.probe_duration = |at| with_cart(at, 70, 70);
    until(&mut trio, ComparisonResult::Shared);
    trio.run(4 * SECOND);
    assert_eq!(dry_run(&mut trio).advice.unwrap().helps, Some(false));
    assert_eq!(alarms(&trio, AlarmKind::Comparison), [""; 0]);
    trio.probe_duration = |at| with_cart(at, 20, 20);
    until(&mut trio, ComparisonResult::Usual);
    trio.probe_duration = |at| with_cart(at, 20, 70);
    until(&mut trio, ComparisonResult::StandbyWorse);
    let advice = dry_run(&mut trio).advice.unwrap();
    assert_eq!(advice.text, "switching to west would not help: only west is worse than usual");
    trio.set_plane("east", false);
    trio.run_until("a failover", |trio| trio.all_on("west"));
    let advice = trio.view(1).switchovers().next().unwrap().impact.advice.unwrap();
    assert_eq!(advice.text, "switching to west would help: east is unhealthy, and west is healthy");
}

#[test]
fn separate_faults_on_both_planes_each_raise_alarm() {
    let mut trio = learned(Mode::Auto);
    trio.probe_duration = |at| match (at.host == EAST, at.port == CART) {
        (true, false) | (false, true) => 90 * SECOND / 1_000,
        _ => with_cart(at, 20, 20),
    };
    until(&mut trio, ComparisonResult::Shared);
    let finding = compared(&trio, 1).summary.finding.unwrap();
    assert!(
        finding.contains("web is slow on east") && finding.contains("cart is slow on west"),
        "{finding}"
    );
    trio.run_until("two alarms", |trio| alarms(trio, AlarmKind::Comparison).len() == 2);
}

#[test]
fn gateway_failures_are_shown_without_standby_traffic() {
    let mut trio = learned(Mode::Auto);
    carry(&mut trio, 8, 12);
    let summary = testing::comparison_summary(&trio.view(1), &group("shop")).unwrap();
    assert!(summary.finding.unwrap().starts_with("gateway traffic of shop has just failed"));
    assert_eq!(
        (summary.advice.unwrap().helps, compared(&trio, 1).capacity.unwrap().proven_milli),
        (None, [].into())
    );
}

/// Simulates a gateway that reports `good` and `bad` connections per second to east, for eight
/// seconds.
fn carry(trio: &mut Trio, good: u64, bad: u64) {
    for half in 1..=16 {
        let [answered, failed] = [good, bad].map(|rate| rate * half / 2);
        let planes = [(plane("east"), Tally { answered, failed, ..Tally::default() })];
        let epoch = trio.view(1).routes[&group("shop")].epoch;
        let report = GatewayReport {
            gateway: GatewayName::new("edge").unwrap(),
            incarnation: Incarnation(1),
            groups: [(group("shop"), epoch)].into(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: [(group("shop"), shift::Traffic { epoch, planes: planes.into() })].into(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        trio.feed(MemberId(1), Input::Gateway(report));
        trio.run(SECOND / 2);
    }
}

#[test]
fn dry_runs_drills_and_approval_requests_warn_of_unproven_capacity() {
    let mut trio = learned(Mode::Ask);
    assert_eq!((compared(&trio, 2).capacity, dry_run(&mut trio).warnings), (None, Vec::new()));
    carry(&mut trio, 200, 0);
    let capacity = compared(&trio, 3).capacity.expect("controller 1 passes the counts on");
    assert_eq!(capacity.proven_milli, [(plane("east"), 200_000)].into());
    let warning = "west is untested at the load of shop: no load has been measured there; the recent peak plus a margin is 300 connections a second";
    assert_eq!(dry_run(&mut trio).warnings, [warning]);
    let drill = |kind| {
        let request = DrillRequest {
            group: group("shop"),
            kind,
            goal_ms: None,
            stay_ms: 0,
            overrides: BTreeSet::new(),
            fault: Default::default(),
            reason: String::new(),
        };
        trio.view(1).plan_of(&request).unwrap()
    };
    assert_eq!(drill(biplane_kernel::drill::DrillKind::Switch).warnings, [warning]);
    assert_eq!(drill(biplane_kernel::drill::DrillKind::Controllers).warnings, [""; 0]);

    trio.set_plane("east", false);
    trio.run_until("a request", |trio| !alarms(trio, AlarmKind::Ask).is_empty());
    let ask = trio.view(2).asks().remove(0);
    assert_eq!(
        (ask.advice.unwrap().helps, ask.capacity_warning.as_deref()),
        (Some(true), Some(warning))
    );
    let reported = alarms(&trio, AlarmKind::Ask).remove(0);
    assert!(reported.contains("to west would help") && reported.ends_with(warning), "{reported}");
    trio.run(20 * SECOND);
    assert_eq!(alarms(&trio, AlarmKind::Comparison), [""; 0], "an outage has its own alarms");
}

#[test]
fn usual_latency_range_survives_restart_and_outlier_is_only_remark() {
    let mut trio = learned(Mode::Auto);
    let to_day = |trio: &mut Trio, day: u64| {
        let wall = WallTime(1_700_003_600_000 + day * 86_400_000);
        (1..=3).for_each(|node| trio.feed(MemberId(node), Input::WallClock(wall)));
    };
    for day in 1..=28 {
        to_day(&mut trio, day);
        trio.run(SECOND + SECOND / 4);
    }
    for node in (1..=3).map(MemberId) {
        let saved = trio.view(node.0).learned.to_json();
        trio.restart_with(node, Learned::from_json(&saved).unwrap());
    }
    trio.run(3 * SECOND);
    to_day(&mut trio, 28);
    let calm = compared(&trio, 1);
    assert_eq!((calm.summary.result, calm.remarks), (ComparisonResult::Usual, Vec::new()));
    trio.probe_duration = |at| with_cart(at, 24, 24);
    trio.run(8 * SECOND);
    let remark = "cart takes 24 ms on east: the highest in 28 days".to_owned();
    assert!(compared(&trio, 1).remarks.contains(&remark), "{:?}", compared(&trio, 1));
    assert!(trio.view(1).alarms().is_empty());
}

#[test]
fn excluded_group_is_not_compared() {
    let mut cluster = settings::cluster(Mode::Auto);
    cluster.comparison.exclude.insert(group("shop"));
    let mut trio = Trio::steady_of(cluster);
    assert_eq!(trio.view(1).status(trio.now).groups[0].comparison, None);
    assert_eq!(dry_run(&mut trio).advice.unwrap().helps, None);
}
