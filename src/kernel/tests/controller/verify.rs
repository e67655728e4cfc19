//! Tests of verification and prechecks when DNS servers, gateways or observers are silent, outdated
//! or disagree.
//!
//! Each query in flight takes one of a limited number of *slots*.

use biplane_kernel::ledger::AlarmKind;
use biplane_model::Epoch;

use super::*;

/// Returns a trio with a long `verify_timeout`.
fn with_long_verify_timeout(mode: Mode) -> Trio {
    let mut cluster = settings::cluster(mode);
    cluster.timing.verify_timeout = Duration::from_secs(20);
    let mut trio = Trio::of(cluster);
    trio.run_until("the configuration", Trio::configured);
    trio.run(Duration::from_secs(3));
    trio
}

fn epoch(trio: &Trio) -> Epoch {
    trio.view(1).routes[&group("shop")].epoch
}

fn go_west(trio: &mut Trio) {
    let reply = trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
}

#[test]
fn dns_queries_with_lost_receipts_are_retried_and_free_slots() {
    let mut trio = with_long_verify_timeout(Mode::Ask);
    trio.lost_receipts = 3;
    go_west(&mut trio);
    trio.run(Duration::from_secs(3));
    assert_eq!((trio.last_state().as_str(), trio.lost_receipts), ("verifying", 0));
    trio.run(limits::RECEIPT_LOST);
    assert_eq!(trio.last_state(), "done");
    let leader = trio.leader().expect("a leader");
    assert_eq!(trio.nodes[&leader].size("effects under way"), 0);
}

#[test]
fn unconfirmed_route_is_undone_if_source_is_up_else_stuck() {
    for (east_up, end, there) in [(true, "undone", "east"), (false, "stuck", "west")] {
        let mut trio = with_long_verify_timeout(Mode::Ask);
        trio.silent_dns = true;
        trio.set_plane("east", east_up);
        trio.run(Duration::from_secs(3));
        go_west(&mut trio);
        trio.run(Duration::from_secs(19));
        assert_eq!(trio.last_state(), "verifying", "not before its time");
        // Allow time for an undone switchover to publish the old route again.
        trio.run(Duration::from_secs(25));
        assert_eq!(trio.last_state(), end);
        assert!(trio.all_on(there));
    }
}

#[test]
fn gateway_on_old_epoch_delays_done_until_following_or_silent() {
    let mut trio = with_long_verify_timeout(Mode::Ask);
    let old = epoch(&trio);
    trio.gateway_says(1, old);
    go_west(&mut trio);
    for _ in 0..15 {
        trio.run(Duration::from_secs(1));
        trio.gateway_says(1, old);
        assert_eq!(trio.last_state(), "verifying", "it says that it follows the old one");
    }
    let new = epoch(&trio);
    assert!(new > old);
    trio.gateway_says(1, new);
    trio.run_until("done", |t| t.last_state() == "done");

    let mut trio = with_long_verify_timeout(Mode::Ask);
    trio.gateway_says(1, epoch(&trio));
    trio.run(Duration::from_secs(5));
    go_west(&mut trio);
    trio.run(Duration::from_secs(13));
    assert_eq!(trio.last_state(), "verifying");
    trio.run(Duration::from_secs(4));
    assert_eq!(trio.last_state(), "done", "a dead gateway is no reason to go back");
    let converging = trio.view(1).switchovers().next().expect("there is one").converging;
    assert_eq!(converging, ["gateway edge-1"]);
}

/// Moves `shop` while the gateways in `behind` report the old epoch every second and those in
/// `follow` the new one. Asserts that verification does not end early, and returns the record.
fn moved_while_some_stay(behind: &[&str], follow: &[&str]) -> (Trio, SwitchoverRecord) {
    let mut trio = with_long_verify_timeout(Mode::Ask);
    let old = epoch(&trio);
    for name in behind.iter().chain(follow) {
        trio.other_gateway_says(name, old);
    }
    go_west(&mut trio);
    for second in 0..25 {
        trio.run(Duration::from_secs(1));
        if second < 18 {
            assert_eq!(trio.last_state(), "verifying", "those that are heard are waited for");
        }
        let new = epoch(&trio);
        behind.iter().for_each(|name| trio.other_gateway_says(name, old));
        follow.iter().for_each(|name| trio.other_gateway_says(name, new));
    }
    assert!(trio.all_on("west"), "nobody is moved back by what gateways say");
    let record = trio.view(1).switchovers().next().expect("there is one");
    (trio, record)
}

#[test]
fn lagging_gateways_are_recorded_as_converging_if_another_follows() {
    let (_, record) = moved_while_some_stay(&["edge-1"], &["edge-2"]);
    assert_eq!((record.state.as_str(), record.converging), ("done", vec!["gateway edge-1".into()]));
    let behind = "route changed, not verified: gateway edge-1 still follows epoch 1.1";
    assert!(record.outcome.starts_with(behind), "{}", record.outcome);
    // Gateway names can be invented at will, so one that follows outweighs any number that do not.
    let (_, record) = moved_while_some_stay(&["edge-1", "edge-3", "edge-4"], &["edge-2"]);
    assert_eq!((record.state.as_str(), record.converging.len()), ("done", 3));
    assert!(record.outcome.contains("gateway edge-4 still follows"), "{record:?}");
}

#[test]
fn switchover_is_stuck_not_undone_if_no_gateway_follows() {
    let (mut trio, record) = moved_while_some_stay(&["edge-1"], &[]);
    assert_eq!(record.state, "stuck");
    assert!(
        record.outcome.contains("no gateway follows it (gateway edge-1 still follows"),
        "{record:?}"
    );
    let alarms = |t: &Trio| -> Vec<(AlarmKind, String)> {
        let alarms = t.view(1).alarms();
        alarms.into_iter().map(|alarm| (alarm.kind, alarm.subject)).collect()
    };
    let expected = [(AlarmKind::GatewayBehind, "edge-1"), (AlarmKind::Stuck, "shop")];
    let mut standing = alarms(&trio);
    standing.sort();
    let mut expected = expected.map(|(kind, subject)| (kind, subject.to_owned()));
    expected.sort();
    assert_eq!(standing, expected);
    // The stuck switchover blocks nothing: the next one replaces it.
    let new = epoch(&trio);
    trio.gateway_says(1, new);
    trio.run_until("nobody is behind", |t| alarms(t).len() == 1);
    let reply = trio.ask(1, switch("shop", Some("east"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
    trio.run_until("back", |t| t.all_on("east"));
}

#[test]
fn older_gateway_process_counts_only_when_newer_is_silent() {
    let mut trio = with_long_verify_timeout(Mode::Ask);
    let old = epoch(&trio);
    trio.gateway_says(2, old);
    go_west(&mut trio);
    trio.run(Duration::from_secs(1));
    let new = epoch(&trio);
    trio.gateway_says(2, old);
    trio.gateway_says(1, new);
    trio.run(limits::GATEWAY_SILENCE - Duration::from_millis(100));
    assert_eq!(trio.last_state(), "verifying", "the newer one follows the old epoch");
    // Once the newer process is silent, the older incarnation counts, as after a restart with the
    // wall clock stepped back.
    trio.run(Duration::from_millis(200));
    trio.gateway_says(1, new);
    trio.run_until("done", |t| t.last_state() == "done");
}

#[test]
fn new_leader_undoes_switchover_if_fresh_votes_reject_target() {
    let mut trio = with_long_verify_timeout(Mode::Ask);
    let leader = trio.leader().expect("a leader");
    // Keep the other controllers' votes from reaching the first leader.
    trio.network.mute.extend((1..=3).map(MemberId).filter(|id| *id != leader));
    let reply = trio.ask(leader.0, switch("shop", Some("west"), SwitchKind::Planned));
    assert!(matches!(reply, Response::Accepted { .. }), "{reply:?}");
    trio.run(Duration::from_millis(300));
    assert_eq!(trio.last_state(), "prechecking");
    trio.kill(leader);
    trio.network.mute.clear();
    trio.set_plane("west", false);
    trio.run_until("undone", |t| t.last_state() == "undone");
    assert!(trio.all_on("east"));
    let view = trio.nodes.values().next().expect("a node").controller.view();
    let record = view.switchovers().next().expect("there is one");
    assert!(record.steps.iter().any(|step| step.step.contains("leader")), "{record:#?}");
}
