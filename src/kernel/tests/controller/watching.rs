//! Tests of drills that end early because of the group's `abort` table.

use biplane_kernel::drill::{AbortRule, Drill, DrillKind, State};
use biplane_model::{Endpoint, ProbeKind, ProbeTarget, Verdict};

use super::*;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Starts a ten-minute drill of `shop` with this abort rule, and waits until the group is on the
/// other plane.
fn drill_with_abort_rule(rule: AbortRule) -> Trio {
    let mut cluster = settings::cluster(Mode::Ask);
    cluster.groups.get_mut(&group("shop")).expect("it is there").abort = Some(rule);
    let mut trio = Trio::steady_of(cluster);
    let drill = DrillRequest {
        fault: biplane_kernel::drill::FaultRequest::default(),
        group: group("shop"),
        kind: DrillKind::Switch,
        goal_ms: None,
        stay_ms: 600_000,
        overrides: BTreeSet::new(),
        reason: String::new(),
    };
    let reply = trio.ask_action(1, Action::Drill(drill));
    assert!(matches!(reply, Response::Drill { .. }), "{reply:?}");
    trio.run_until("it is there", |t| drilled(t).state == State::Away);
    trio
}

fn drilled(trio: &Trio) -> Drill {
    let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
    let newest = view.ledger.drills().kept.values().next_back();
    newest.expect("it was begun").as_ref().clone()
}

/// Asserts that the drill fails for the reason `why` and the group returns to east.
fn assert_drill_fails(mut trio: Trio, why: &str) {
    trio.run_until("it is over", |t| drilled(t).state == State::Ended);
    let drill = drilled(&trio);
    assert_eq!(drill.verdict, Some(Verdict::Failed), "{}", drill.why);
    assert!(drill.why.legacy().contains(why), "{}", drill.why);
    assert!(trio.all_on("east"));
}

#[test]
fn consecutive_check_failures_abort_drill_across_leader_change() {
    let endpoint = Endpoint { host: "prometheus".to_owned(), port: 9090 };
    let check = ProbeTarget { endpoint, kind: ProbeKind::Tcp, timeout: secs(1) };
    let mut trio = drill_with_abort_rule(AbortRule {
        within: None,
        losses: None,
        failed: None,
        check: Some(check),
    });
    trio.run(secs(60));
    // One failure fewer than the limit, followed by a success, does not abort.
    trio.checked = Err("errors is 7, not below 5".to_owned());
    trio.run(limits::ABORT_PAUSE * (limits::ABORT_FAILURES - 1));
    trio.checked = Ok(());
    trio.run(secs(20));
    assert_eq!(drilled(&trio).state, State::Away);
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    trio.checked = Err("errors is 7, not below 5".to_owned());
    assert_drill_fails(trio, "the check of `abort` fails: errors is 7, not below 5");
}

#[test]
fn drill_aborts_when_lost_connections_exceed_limit() {
    let mut trio = drill_with_abort_rule(AbortRule {
        within: None,
        losses: Some(5),
        failed: None,
        check: None,
    });
    let epoch = trio.view(1).routes[&group("shop")].epoch;
    let lose = |trio: &mut Trio, so_far: u64| {
        trio.gateway_lost(epoch, so_far);
        trio.run(secs(2));
    };
    lose(&mut trio, 0);
    lose(&mut trio, 5);
    assert_eq!(drilled(&trio).state, State::Away, "so many may be");
    // Losses older than `LOSSES_BEFORE` do not count.
    trio.run(limits::LOSSES_BEFORE);
    lose(&mut trio, 10);
    assert_eq!(drilled(&trio).state, State::Away, "not within ten seconds");
    trio.gateway_lost(epoch, 11);
    assert_drill_fails(trio, "gateways lost 6 connections within 10 s");
}

#[test]
fn drill_aborts_when_failure_percentage_exceeds_limit() {
    for (may, answered, failed) in [((950, 50), 949, 51), ((4, 95), 4, 96)] {
        let rule = AbortRule { within: None, losses: None, failed: Some(5), check: None };
        let mut trio = drill_with_abort_rule(rule);
        let routes = trio.view(1).route_table().routes;
        let route = routes.into_values().find(|route| route.group == group("shop"));
        assert!(route.is_none_or(|route| route.counted), "gateways are told to count");
        let epoch = trio.view(1).routes[&group("shop")].epoch;
        // With one failed connection fewer, the drill continues: either the failures are exactly at
        // the limit, or there are too few connections to judge.
        trio.counts("edge-1", epoch, may.0, may.1);
        trio.run(secs(2));
        assert_eq!(drilled(&trio).state, State::Away, "{failed} of {}", answered + failed);
        trio.counts("edge-1", epoch, answered, failed);
        assert_drill_fails(
            trio,
            &format!("{failed} of {} connections failed there", answered + failed),
        );
    }
}
