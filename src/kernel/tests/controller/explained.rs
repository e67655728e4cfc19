//! Tests of `explain`: the observers' samples, and one test for each reason to hold a failover.

use biplane_kernel::ledger::{Cluster, RULESET};
use biplane_kernel::policy::{Budget, FlapLimit, OutWhen};
use biplane_model::{Endpoint, ServiceName};

use super::*;

fn explain(trio: &mut Trio, at: u64) -> Explanation {
    let reply = trio.ask_action(at, Action::Explain(group("shop")));
    let Response::Read(view) = reply else { panic!("{reply:?}") };
    view.explain(trio.now, &group("shop")).expect("a known group")
}

/// Asserts that the condition (guard) is not met and shows `value`, and that `would_switch_if`
/// names `remedy`.
#[track_caller]
fn assert_held_by(trio: &mut Trio, condition: &str, value: &str, remedy: &str) {
    let explained = explain(trio, 2);
    let found = explained.guards.iter().find(|status| status.guard == condition);
    let found = found.unwrap_or_else(|| panic!("no guard {condition}: {:?}", explained.guards));
    assert!(!found.open && found.value.contains(value), "{found:?}");
    let conditions = explained.would_switch_if.join("\n");
    assert!(conditions.contains(remedy), "{conditions}");
}

/// Returns a running trio with the test configuration as modified by `change`.
fn trio_with(change: impl FnOnce(&mut Cluster)) -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    change(&mut cluster);
    let mut trio = Trio::of(cluster);
    trio.run_until("configured", Trio::configured);
    trio.run(Duration::from_secs(3));
    trio
}

fn policy(cluster: &mut Cluster) -> &mut biplane_kernel::policy::Policy {
    &mut cluster.groups.get_mut(&group("shop")).expect("it is there").policy
}

fn outage(trio: &mut Trio) {
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(3));
}

#[test]
fn explanation_has_each_observers_samples_thresholds_and_vote() {
    let mut trio = Trio::steady(Mode::Observe);
    outage(&mut trio);
    let explained = explain(&mut trio, 1);
    assert_eq!(explained.observers.len(), 3);
    assert!(explained.question.is_some(), "what speaks against east is asked about");
    assert!(explained.sums[&plane("east")].contains("0 of 1"), "{:?}", explained.sums);
    for (name, observer) in &explained.observers {
        assert!(observer.counts, "{name}");
        let web = ServiceName::new("web").expect("a good name");
        assert_eq!(observer.reports[&web][&plane("east")], HealthState::Down, "{name}");
        let vote = observer.ballot.as_ref().expect("it has voted");
        assert_eq!(vote[&web][&plane("west")], HealthState::Up, "{name}");
        let checks = &observer.checks.as_ref().expect("it answered")[&web][&plane("east")];
        let seen = checks.values().next().expect("one check");
        assert_eq!((seen.state.as_str(), seen.fall, seen.rise), ("down", 2, 2), "{name}");
        assert_eq!(seen.samples.len(), biplane_kernel::health::limits::SAMPLES, "{name}");
        let error = seen.samples[0].error.as_deref();
        assert_eq!(error, Some("connection refused"), "{name}");
        assert!(seen.samples.windows(2).all(|pair| pair[0].ago_ms <= pair[1].ago_ms), "{name}");
    }
}

#[test]
fn explanation_omits_observer_that_does_not_respond() {
    let mut trio = Trio::steady(Mode::Auto);
    let dead = trio.nodes.keys().copied().find(|id| Some(*id) != trio.leader()).expect("three");
    let asker = trio.nodes.keys().copied().find(|id| *id != dead).expect("three").0;
    trio.kill(dead);
    let explained = explain(&mut trio, asker);
    let answered = explained.observers.values().filter(|one| one.checks.is_some()).count();
    assert_eq!(answered, 2);
    trio.run(Duration::from_secs(10));
    let explained = explain(&mut trio, asker);
    let silent = explained.observers.values().find(|one| !one.counts).expect("one is lost");
    assert_eq!(silent.why.as_deref(), Some("it is unreachable"));
}

/// A past switchover is explained by the conditions at its time.
#[test]
fn record_shows_past_conditions_and_explanation_current_ones() {
    let mut trio = trio_with(|cluster| {
        policy(cluster).dwell = Duration::from_secs(600);
        let window = Duration::from_secs(3600);
        policy(cluster).budget = Some(Budget::written(3, window));
    });
    outage(&mut trio);
    trio.run_until("on west", |t| t.all_on("west"));
    let explained = explain(&mut trio, 2);
    let record = explained.last.expect("it was moved");
    let output = |conditions: &[GuardStatus], name: &str| {
        let condition = conditions.iter().find(|condition| condition.guard == name);
        condition
            .map(|condition| (condition.open, condition.value.clone()))
            .expect("every guard is told")
    };
    let named = |conditions: &[GuardStatus]| -> Vec<String> {
        conditions.iter().map(|condition| condition.guard.clone()).collect()
    };
    assert_eq!(named(&record.decided.guards), named(&explained.guards));
    assert!(
        record.decided.guards.iter().all(|condition| condition.open),
        "{:?}",
        record.decided.guards
    );
    assert_eq!(
        output(&record.decided.guards, "dwell"),
        (true, "not within the cooldown of 10m".to_owned())
    );
    assert!(
        output(&record.decided.guards, "budget").1.starts_with("0 of 3 used in 1h"),
        "{:?}",
        record.decided.guards
    );
    assert!(!output(&explained.guards, "dwell").0, "{:?}", explained.guards);
    assert!(output(&explained.guards, "budget").1.starts_with("1 of 3 "), "{:?}", explained.guards);
    assert_eq!((record.decided.ruleset, record.decided.config_version), (Some(RULESET), Some(1)));
}

#[test]
fn explains_hold_for_running_switchover() {
    let mut trio = Trio::steady(Mode::Auto);
    // Block the votes that a planned switchover waits for.
    let leader = trio.leader().expect("a leader");
    trio.network.mute = trio.nodes.keys().copied().filter(|id| *id != leader).collect();
    trio.ask(leader.0, switch("shop", Some("west"), SwitchKind::Planned));
    assert_held_by(&mut trio, "in-flight", "under way", "the switchover under way ends");
}

#[test]
fn explains_hold_for_too_few_votes() {
    let mut trio = trio_with(|_| {});
    let others: Vec<MemberId> =
        trio.nodes.keys().copied().filter(|id| Some(*id) != trio.leader()).collect();
    trio.network.mute.extend(others);
    let leader = trio.leader().expect("a leader").0;
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(2));
    // The muted controllers' reports are unchanged, and too few votes arrive.
    let explained = explain(&mut trio, leader);
    assert_eq!(explained.group.decision, "hold", "{}", explained.group.because);
    assert!(explained.group.because.contains("too few observers"), "{}", explained.group.because);
    let conditions = explained.would_switch_if.join("\n");
    assert!(conditions.contains("a majority of the configured observers agree"), "{conditions}");
}

#[test]
fn explains_hold_for_disagreeing_observers() {
    let mut trio = trio_with(|_| {});
    trio.blind.insert(MemberId(2));
    trio.run(Duration::from_secs(3));
    let explained = explain(&mut trio, 1);
    assert!(explained.sums[&plane("east")].contains("up"), "two of three see it up");
    // With the third observer gone, one vote for and one against are no majority.
    trio.kill(MemberId(3));
    trio.run(Duration::from_secs(10));
    let explained = explain(&mut trio, 1);
    assert!(explained.group.because.contains("observers disagree"), "{}", explained.group.because);
}

#[test]
fn explains_hold_for_merely_degraded_source() {
    let mut trio = trio_with(|cluster| {
        for service in cluster.services.values_mut() {
            for check in service.checks.values_mut() {
                check.slow = Some(Duration::ZERO);
            }
        }
    });
    trio.probe_duration = |_| Duration::from_millis(50);
    trio.run(Duration::from_secs(5));
    assert_held_by(
        &mut trio,
        "source",
        "no outage",
        "a critical service is down, or degraded_is_out",
    );
}

#[test]
fn explains_hold_for_too_few_services_down() {
    let mut trio = trio_with(|cluster| {
        let shop = cluster.groups.get_mut(&group("shop")).expect("it is there");
        shop.out_when = OutWhen::AtLeast(2);
    });
    outage(&mut trio);
    assert_held_by(&mut trio, "source", "no outage", "more critical services are down");
}

#[test]
fn explains_hold_for_both_planes_down() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(3));
    outage(&mut trio);
    let remedy = "a majority of observers see every critical service up on the target";
    assert_held_by(&mut trio, "target", "web down", remedy);
    assert!(explain(&mut trio, 1).group.because.contains("both planes are unhealthy"));
}

#[test]
fn explains_hold_for_target_without_data() {
    let mut trio = trio_with(|cluster| {
        for service in cluster.services.values_mut() {
            for check in service.checks.values_mut() {
                check.targets.remove(&plane("west"));
            }
        }
    });
    outage(&mut trio);
    assert_held_by(&mut trio, "target", "no-data", "see every critical service up on the target");
}

#[test]
fn explains_hold_for_excluded_target() {
    let mut trio = Trio::steady(Mode::Auto);
    let drain =
        Action::Drain { plane: plane("west"), on: true, reason: "works".to_owned(), for_ms: None };
    trio.ask_action(1, drain);
    outage(&mut trio);
    assert_held_by(
        &mut trio,
        "drain",
        "works",
        "the plane is allowed as a target again (`biplane include`)",
    );
}

#[test]
fn explains_hold_for_flapping_target() {
    let mut trio = trio_with(|cluster| {
        let window = Duration::from_secs(600);
        policy(cluster).flap_limit = Some(FlapLimit { downs: 2, window });
        // The limit holds only while east partly works, so a second service must outlive its host.
        let mut cart = cluster.services.values().next().unwrap().clone();
        for check in cart.checks.values_mut() {
            check.targets.insert(plane("east"), check.targets[&plane("west")].clone());
        }
        let name = ServiceName::new("cart").unwrap();
        cluster.services.insert(name.clone(), cart);
        cluster.groups.get_mut(&group("shop")).unwrap().services.push(name);
    });
    for up in [false, true, false, true] {
        trio.set_plane("west", up);
        trio.run(Duration::from_secs(3));
    }
    outage(&mut trio);
    assert_held_by(&mut trio, "flap", "flapped too often", "stable for the flap window");
}

#[test]
fn explains_hold_for_frozen_group() {
    let mut trio = Trio::steady(Mode::Auto);
    let freeze = Action::Freeze {
        groups: Vec::new(),
        on: true,
        reason: "release".to_owned(),
        for_ms: None,
        abort: false,
    };
    trio.ask_action(1, freeze);
    outage(&mut trio);
    assert_held_by(&mut trio, "freeze", "release", "the group is thawed");
}

#[test]
fn explains_hold_for_cooldown() {
    let mut trio = trio_with(|cluster| policy(cluster).dwell = Duration::from_secs(600));
    outage(&mut trio);
    trio.run_until("on west", |t| t.all_on("west"));
    trio.set_plane("east", true);
    trio.run(Duration::from_secs(5));
    // The only critical service is down on west, so the group may leave once within the cooldown.
    // After that it stays.
    trio.set_plane("west", false);
    trio.run_until("back on east", |t| t.all_on("east"));
    trio.set_plane("west", true);
    trio.run(Duration::from_secs(5));
    trio.set_plane("east", false);
    trio.run(Duration::from_secs(3));
    assert_held_by(&mut trio, "dwell", "cooldown", "the cooldown ends");
}

#[test]
fn explains_hold_for_exhausted_budget() {
    let mut trio = trio_with(|cluster| {
        policy(cluster).dwell = Duration::ZERO;
        let window = Duration::from_secs(3600);
        policy(cluster).budget = Some(Budget::written(1, window));
    });
    outage(&mut trio);
    trio.run_until("on west", |t| t.all_on("west"));
    trio.set_plane("east", true);
    trio.run(Duration::from_secs(5));
    trio.set_plane("west", false);
    trio.run(Duration::from_secs(3));
    assert_held_by(
        &mut trio,
        "budget",
        "1 automatic switchovers used",
        "the budget's window moves on",
    );
}

#[test]
fn explains_hold_for_too_few_sites() {
    let mut trio = trio_with(|cluster| {
        let west = cluster.planes[1].site.clone();
        let last = cluster.members.values_mut().next_back().expect("three");
        last.site = west;
    });
    outage(&mut trio);
    assert_held_by(&mut trio, "sites", "fewer than three sites", "run at three sites or more");
    assert!(trio.all_on("east"));
}

#[test]
fn explains_hold_for_votes_from_one_site() {
    // Five controllers, three of them at the target's site. The other two are dead, so all votes
    // come from one site.
    let mut trio = trio_with(|cluster| {
        let east = cluster.planes[0].site.clone();
        let west = cluster.planes[1].site.clone();
        let third = cluster.members[&MemberId(3)].site.clone();
        for (id, site) in [(4, east.clone()), (5, third)] {
            let controller = cluster.members[&MemberId(3)].clone();
            let name = biplane_model::MemberName::new(&format!("m{id}"));
            let name = name.expect("a good name");
            let controller =
                biplane_kernel::ledger::Member { id: MemberId(id), name, site, ..controller };
            cluster.members.insert(MemberId(id), controller);
        }
        for id in 1..=3 {
            cluster.members.get_mut(&MemberId(id)).expect("it is there").site = west.clone();
        }
        // The three reach another site, so they are not isolated.
        let reference = Endpoint { host: "10.0.0.2".to_owned(), port: 80 };
        cluster.references.insert(east, vec![reference]);
    });
    trio.run(Duration::from_secs(10));
    outage(&mut trio);
    assert!(trio.all_on("east"));
    assert_held_by(&mut trio, "sites", "do not come from two sites", "observers of a second site");
}

#[test]
fn explains_hold_for_observe_mode() {
    let mut trio = Trio::steady(Mode::Observe);
    outage(&mut trio);
    assert_held_by(&mut trio, "mode", "observe", "the group's mode is ask or auto");
}

#[test]
fn explains_hold_for_ask_mode() {
    let mut trio = Trio::steady(Mode::Ask);
    outage(&mut trio);
    assert_held_by(&mut trio, "mode", "ask", "a person approves");
}
