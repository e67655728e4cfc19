//! Tests of the time for which no plane runs a group: until the lease expires, and hardly longer.

use biplane_kernel::switchover::State;

use super::*;

/// Returns a cluster with the shortest timers that a cluster file allows.
fn fast(terms: Terms) -> Cluster {
    let mut cluster = exclusive(Mode::Auto, terms);
    let timing = &mut cluster.timing;
    (timing.tick, timing.heartbeat) = (ms(10), ms(40));
    (timing.election_min, timing.election_max) = (ms(150), ms(300));
    (timing.question_window, timing.observer_silence) = (ms(1_050), ms(1_500));
    for check in cluster.services.values_mut().flat_map(|service| service.checks.values_mut()) {
        (check.interval, check.fast_interval) = (ms(150), ms(50));
    }
    cluster
}

/// Confirmation rounds for the target close and reopen during the wait for the source. Wherever in
/// that cycle the wait ends, the target is opened within 100 ms.
#[test]
fn leader_death_during_lease_wait_adds_no_noticeable_delay() {
    let terms = Terms { lease: secs(3), stop: ms(150), margin: ms(50), renew: ms(100), ..terms() };
    for step in 0..8 {
        let (mut trio, mut east, mut west) = with_agents_of(fast(terms), terms);
        east.turn(&mut trio, 2);
        trio.set_plane("east", false);
        trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
        let fenced = trio.now;
        trio.run(ms(300 * step));
        let leader = trio.leader().expect("a leader");
        trio.kill(leader);
        trio.run_until("another leader", |t| t.leader().is_some());
        while !has_taken_step(&trio, "fenced") {
            assert!(trio.now.since(fenced) < secs(20), "{}", trio.trace.join("\n"));
            trio.run(ms(10));
        }
        let waited = trio.now.since(fenced);
        assert!(waited <= terms.wait() + ms(100), "{waited:?} after {step}");
        let alive = trio.nodes.keys().next().expect("two live").0;
        west.turn(&mut trio, alive);
        assert!(west.acts(trio.now));
    }
}

/// A switchover is stuck, and the next one to the same plane is undone. That ends the stuck one,
/// but users remain on a plane that may not run the group.
#[test]
fn users_routed_to_inactive_plane_raise_alarm() {
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
    west.able = false;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "stuck");
    trio.set_plane("west", false);
    trio.run(secs(3));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the end", |t| t.last_state() == "undone");
    trio.run_until("an alarm", |t| {
        let view = t.view(1);
        let mut open = view.ledger.alarms_kept().open.values();
        open.any(|alarm| alarm.condition.text.legacy().contains("its users are sent to east"))
    });
}

/// A forced switchover may replace the undo, because the target may have recovered and both have to
/// wait for the same holders.
#[test]
fn undo_waiting_for_holders_yields_only_to_forced_switch() {
    let kept = Terms { keep: true, ..terms() };
    let (mut trio, mut east, mut west) = with_agents(Mode::Ask, kept);
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let switchover = *trio.view(1).ledger.switchovers().keys().next_back().expect("there is one");
    assert!(matches!(intervene(&mut trio, Intervention::Abort, None), Response::Done));
    trio.run_until("the way back", |t| has_taken_step(t, "undoing"));
    trio.run(secs(10));
    assert_eq!(trio.last_state(), "undoing");
    let planned = trio.ask(1, switch("shop", Some("west"), SwitchKind::Planned));
    assert!(matches!(&planned, Response::Refused(_)), "{planned:?}");
    start_switch(&mut trio, "west", SwitchKind::Forced);
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    assert!(west.acts(trio.now) && !east.acts(trio.now) && trio.all_on("west"));
    assert_eq!(trio.view(1).ledger.switchovers()[&switchover].state, State::Overtaken);
}
