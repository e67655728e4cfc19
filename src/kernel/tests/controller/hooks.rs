//! Tests of switchover hooks, replication lag and operator interventions.

use std::collections::BTreeSet;

use biplane_kernel::switchover::{AcceptedLoss, Hook, Intervention, Replication, State};

use super::leases::{
    has_taken_step, intervene, ms, run_until_step, secs, start_switch, terms, with_agents,
    with_agents_of,
};
use super::settings::{hooked, program};
use super::*;

fn shared(mode: Mode) -> Trio {
    let mut trio = Trio::of(hooked(settings::cluster(mode), false));
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    trio
}

fn newest(trio: &Trio) -> SwitchoverRecord {
    trio.view(1).switchovers().next().expect("there is one")
}

fn hook(record: &SwitchoverRecord, hook: Hook) -> Option<&HookRecord> {
    record.handover.hooks.iter().find(|note| note.hook == hook)
}

fn has_alarm(trio: &Trio, words: &str) -> bool {
    let view = trio.view(1);
    view.ledger
        .alarms_kept()
        .open
        .values()
        .any(|alarm| alarm.condition.text.legacy().contains(words))
}

#[test]
fn planned_switch_runs_before_and_after_hooks() {
    let mut trio = shared(Mode::Ask);
    trio.hook_results.insert(Hook::After, Ok("told them\nand more".to_owned()));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the end", |t| t.last_state() == "done");
    trio.run_until("the word of the last program", |t| hook(&newest(t), Hook::After).is_some());
    let record = newest(&trio);
    assert!(hook(&record, Hook::Before).expect("it ran").passed);
    assert_eq!(hook(&record, Hook::After).expect("it ran").text, "told them");
    assert_eq!(*trio.ran.borrow(), [Hook::Before, Hook::After]);
    let steps: Vec<&str> = record.steps.iter().map(|step| step.step.as_str()).collect();
    assert!(
        steps.starts_with(&["decided", "prechecking", "preparing", "prechecking"]),
        "{steps:?}"
    );
    // A forced switchover skips the `before` hook.
    start_switch(&mut trio, "east", SwitchKind::Forced);
    trio.run_until("the end", |t| t.last_state() == "done" && t.all_on("east"));
    assert_eq!(hook(&newest(&trio), Hook::Before), None);
}

#[test]
fn failing_before_hook_abandons_switch_without_changes() {
    let mut trio = shared(Mode::Ask);
    trio.hook_results
        .insert(Hook::Before, Err("exit status 3: the night shift says no".to_owned()));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the end", |t| t.last_state() == "undone");
    let record = newest(&trio);
    assert!(record.outcome.contains("the night shift says no"), "{}", record.outcome);
    assert!(trio.all_on("east") && record.epoch.is_none());
    assert_eq!(*trio.ran.borrow(), [Hook::Before], "once");
}

#[test]
fn failing_after_hook_has_bounded_retries_and_switch_stays_done() {
    let mut trio = shared(Mode::Ask);
    trio.hook_results.insert(Hook::After, Err("exit status 1".to_owned()));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the word of the last program", |t| {
        t.last_state() == "done" && hook(&newest(t), Hook::After).is_some()
    });
    trio.run(secs(5));
    let ran = trio.ran.borrow().iter().filter(|hook| **hook == Hook::After).count();
    assert_eq!(ran, usize::try_from(limits::HOOK_TRIES).expect("small"));
    assert_eq!(trio.last_state(), "done");
}

#[test]
fn new_leader_reruns_hook_interrupted_by_leader_death() {
    let mut trio = shared(Mode::Ask);
    trio.lost_receipts = 1;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the program", |t| t.lost_receipts == 0);
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    trio.run_until("the end", |t| {
        t.nodes.values().any(|node| {
            let last = node.controller.ledger().switchovers().values().next_back();
            last.is_some_and(|last| last.state.ended())
        })
    });
    assert!(trio.ran.borrow().contains(&Hook::Before), "the new leader has run it");
}

fn lag(trio: &mut Trio, expected: &str) {
    trio.hook_results.insert(Hook::Replication, Ok(expected.to_owned()));
}

#[test]
fn target_opens_only_if_lag_is_within_max_lag() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    for (expected, opens) in [("500ms", true), ("501ms", false), ("soon", false)] {
        let (mut trio, mut east, mut west) = with_agents_of(cluster.clone(), terms());
        lag(&mut trio, expected);
        start_switch(&mut trio, "west", SwitchKind::Planned);
        run_until_step(
            &mut trio,
            &mut [&mut east, &mut west],
            if opens { "verified" } else { "undoing" },
        );
        let record = newest(&trio);
        let note = hook(&record, Hook::Replication).expect("it was asked");
        assert_eq!(note.passed, expected != "soon", "{note:?}");
        assert_eq!(west.acts(trio.now), opens, "{expected}");
        if !opens {
            // No plane ran the group during the wait. The source then resumes at a new epoch.
            trio.run_until("the way back", |t| t.last_state() == "undone");
            assert!(record.outcome.contains("not caught up"), "{}", record.outcome);
        }
    }
}

/// Several confirmation rounds run during the wait, and each finds the target up.
#[test]
fn lagging_target_is_awaited_for_configured_time_then_undone() {
    let mut cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let hooks = &mut cluster.groups.get_mut(&group("shop")).expect("it is there").hooks;
    hooks.replication.as_mut().expect("it has one").within = secs(30);
    let (mut trio, mut east, mut west) = with_agents_of(cluster, terms());
    lag(&mut trio, "12s");
    start_switch(&mut trio, "west", SwitchKind::Planned);
    let took = run_until_step(&mut trio, &mut [&mut east, &mut west], "undoing");
    let outcome = newest(&trio).outcome;
    assert!(took >= secs(30), "{took:?}: {outcome}");
    let words = "replication lag: after 30s the target is not caught up: it is 12s behind; max_lag is 500ms";
    assert!(outcome.starts_with(words), "{outcome}");
}

#[test]
fn target_opens_when_it_catches_up_during_wait() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, mut east, mut west) = with_agents_of(cluster, terms());
    lag(&mut trio, "2s");
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    for _ in 0..30 {
        trio.run(ms(20));
        east.turn(&mut trio, 2);
    }
    assert_eq!(trio.last_state(), "fencing");
    lag(&mut trio, "0s");
    run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
    assert!(west.acts(trio.now));
}

#[test]
fn forced_switch_proceeds_only_if_accepted_loss_covers_lag() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, mut east, mut west) = with_agents_of(cluster, terms());
    lag(&mut trio, "12s");
    trio.set_plane("east", false);
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("an alarm", |t| has_alarm(t, "it is 12s behind"));
    assert_eq!(trio.last_state(), "fencing");
    assert!(matches!(intervene(&mut trio, Intervention::Skip, None), Response::Refused(_)));
    let eleven = Some("11s".parse().expect("a span"));
    assert!(matches!(intervene(&mut trio, Intervention::Skip, eleven), Response::Done));
    trio.run(secs(3));
    assert_eq!(trio.last_state(), "fencing", "twelve are missing");
    let twelve = Some("12s".parse().expect("a span"));
    assert!(matches!(intervene(&mut trio, Intervention::Skip, twelve), Response::Done));
    run_until_step(&mut trio, &mut [&mut west], "verified");
    let record = newest(&trio);
    assert_eq!(record.handover.accepted_loss.as_deref(), Some("12s"));
    assert_eq!(hook(&record, Hook::Replication).expect("it was asked").lag_ms, Some(12_000));
    assert!(west.acts(trio.now) && !east.acts(trio.now));
    lag(&mut trio, "0s");
    trio.run_until("no alarm", |t| !has_alarm(t, "behind"));
    east.able = true;
}

#[test]
fn forced_switch_accepting_any_loss_proceeds_with_unknown_lag() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, _east, mut west) = with_agents_of(cluster, terms());
    trio.hook_results.insert(Hook::Replication, Err("no answer".to_owned()));
    let loss = Some(AcceptedLoss::Any);
    let request = SwitchRequest { accept_loss: loss, ..switch("shop", None, SwitchKind::Forced) };
    assert!(matches!(trio.ask(1, request), Response::Accepted { .. }));
    run_until_step(&mut trio, &mut [&mut west], "verified");
    let record = newest(&trio);
    assert_eq!(record.handover.accepted_loss.as_deref(), Some("any"));
    assert_eq!(hook(&record, Hook::Replication).expect("it was asked").lag_ms, None);
}

#[test]
fn stuck_activation_allows_retry_or_skip_but_not_abort() {
    for what in [Intervention::Retry, Intervention::Skip] {
        let (mut trio, mut east, mut west) = with_agents(Mode::Ask, terms());
        west.able = false;
        start_switch(&mut trio, "west", SwitchKind::Planned);
        run_until_step(&mut trio, &mut [&mut east, &mut west], "stuck");
        assert_eq!(newest(&trio).stuck_in.as_deref(), Some("activating"));
        let abort = intervene(&mut trio, Intervention::Abort, None);
        assert!(
            matches!(&abort, Response::Refused(why) if why.why.legacy().contains("could act")),
            "{abort:?}"
        );
        for senseless in [Intervention::Pause, Intervention::Resume] {
            assert!(matches!(intervene(&mut trio, senseless, None), Response::Refused(_)));
        }
        assert!(matches!(intervene(&mut trio, what, None), Response::Done));
        if what == Intervention::Retry {
            west.acts_at_last(&mut trio);
        }
        run_until_step(&mut trio, &mut [&mut east, &mut west], "verified");
        trio.run_until("the route on west everywhere", |t| t.all_on("west"));
        let record = newest(&trio);
        assert_eq!((record.stuck_in, record.state.as_str()), (None, "done"));
        assert_eq!(record.skipped.is_empty(), what == Intervention::Retry);
        assert_eq!(
            west.acts(trio.now),
            what == Intervention::Retry || west.hold.right(trio.now).is_some()
        );
    }
}

#[test]
fn paused_switch_waits_for_operator_but_yields_to_failover() {
    let mut trio = shared(Mode::Auto);
    trio.lost_receipts = 100_000;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the program", |t| t.last_state() == "preparing");
    assert!(matches!(intervene(&mut trio, Intervention::Pause, None), Response::Done));
    trio.run_until("the pause", |t| t.last_state() == "paused");
    trio.lost_receipts = 0;
    trio.run(secs(20));
    assert_eq!(trio.last_state(), "paused");
    assert!(matches!(intervene(&mut trio, Intervention::Resume, None), Response::Done));
    trio.run_until("the end", |t| t.last_state() == "done" && t.all_on("west"));
    trio.lost_receipts = 100_000;
    start_switch(&mut trio, "east", SwitchKind::Planned);
    trio.run_until("the program", |t| t.last_state() == "preparing");
    assert!(matches!(intervene(&mut trio, Intervention::Pause, None), Response::Done));
    trio.run_until("the pause", |t| t.last_state() == "paused");
    let paused = trio.view(1).switchovers().next().expect("there is one").id;
    trio.lost_receipts = 0;
    trio.set_plane("west", false);
    trio.run_until("moved by the quorum", |t| t.all_on("east"));
    let view = trio.view(1);
    let old = view.switchovers().find(|record| record.id == paused).expect("it is kept");
    assert_eq!(old.state, "overtaken");
    assert!(!State::Paused.in_flight() && !State::Preparing.in_flight());
}

#[test]
fn refused_resume_advises_no_flag_of_switch() {
    let mut trio = shared(Mode::Auto);
    trio.lost_receipts = 100_000;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the program", |t| t.last_state() == "preparing");
    intervene(&mut trio, Intervention::Pause, None);
    let drain =
        Action::Drain { plane: plane("west"), on: true, reason: String::new(), for_ms: None };
    assert!(matches!(trio.ask_action(1, drain), Response::Done));
    let Response::Refused(refusal) = intervene(&mut trio, Intervention::Resume, None) else {
        panic!("resumed onto an excluded plane")
    };
    let abort = format!("`biplane switchover abort {}`", newest(&trio).id);
    assert!(refusal.next.contains(&abort) && refusal.next.contains("include"), "{}", refusal.next);
}

#[test]
fn switch_waiting_for_lease_can_be_aborted() {
    let (mut trio, _east, _west) = with_agents(Mode::Ask, terms());
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    assert!(matches!(intervene(&mut trio, Intervention::Abort, None), Response::Done));
    trio.run_until("the way back", |t| t.last_state() == "undone");
    assert!(trio.all_on("east"));
    assert!(newest(&trio).steps.iter().any(|step| step.step == "undoing"));
}

#[test]
fn operator_can_skip_verification() {
    let mut trio = Trio::new(Mode::Ask);
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    trio.silent_dns = true;
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the verification", |t| t.last_state() == "verifying");
    assert!(matches!(intervene(&mut trio, Intervention::Skip, None), Response::Done));
    trio.run_until("the end", |t| t.last_state() == "done");
    assert!(newest(&trio).skipped.iter().any(|skipped| skipped == "verification"));
}

#[test]
fn lease_wait_cannot_be_skipped_and_latest_accepted_loss_wins() {
    // Without a replication hook the switchover waits only for leases, which cannot be skipped.
    let (mut trio, _east, _west) = with_agents(Mode::Ask, terms());
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let any = || Some(AcceptedLoss::Any);
    assert!(matches!(intervene(&mut trio, Intervention::Skip, any()), Response::Refused(_)));
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, _east, _west) = with_agents_of(cluster, terms());
    lag(&mut trio, "1h");
    start_switch(&mut trio, "west", SwitchKind::Forced);
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    for loss in ["1s", "2s", "3s"] {
        let loss = Some(loss.parse().expect("a span"));
        assert!(matches!(intervene(&mut trio, Intervention::Skip, loss), Response::Done));
    }
    let skipped = newest(&trio).skipped;
    let losses: Vec<_> = skipped.iter().filter(|skipped| skipped.contains("catch-up")).collect();
    assert_eq!(losses, ["catch-up: a loss of 3s is accepted"]);
}

#[test]
fn hook_added_later_does_not_run_for_finished_switch() {
    let mut trio = Trio::new(Mode::Ask);
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run_until("the end", |t| t.last_state() == "done");
    let operation = ConfigRequest {
        text: "# with hooks".to_owned(),
        cluster: Arc::new(hooked(settings::cluster(Mode::Ask), false)),
        base: Some(1),
        dry_run: false,
        reason: String::new(),
    };
    let reply = trio.ask_action(1, Action::Configure(Arc::new(operation)));
    assert!(matches!(reply, Response::Configured { changed: true, .. }), "{reply:?}");
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    trio.run(secs(10));
    assert!(trio.leader().is_some());
    assert_eq!(*trio.ran.borrow(), []);
}

#[test]
fn lag_polls_beyond_concurrency_limit_wait() {
    let groups = limits::LAGS_AT_ONCE + 1;
    let mut cluster = settings::many(groups, Mode::Ask);
    for settings in cluster.groups.values_mut() {
        let max_lag = ms(500);
        let within = secs(4);
        let every = secs(3_600);
        let replication = Replication { program: program(), max_lag, within, every };
        settings.hooks.replication = Some(replication);
    }
    let mut trio = Trio::of(cluster);
    trio.run_until("configured", Trio::configured);
    trio.lost_receipts = limits::LAGS_AT_ONCE;
    trio.run(secs(4));
    assert_eq!((trio.lags_asked.len(), trio.lost_receipts), (limits::LAGS_AT_ONCE, 0));
    // No result of a poll arrives. Once the polls expire, there is room for the last group.
    trio.run(secs(4));
    let asked: BTreeSet<String> = trio.lags_asked.iter().cloned().collect();
    assert_eq!((asked.len(), trio.lags_asked.len()), (groups, groups));
}

/// Returns west's lag according to the first node's ledger.
fn known(trio: &Trio) -> Option<u64> {
    trio.view(1).ledger.known_lag(&group("shop")).map(|known| known.lag_ms)
}

#[test]
fn last_known_lag_is_retained_when_measurement_fails() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, mut east, mut west) = with_agents_of(cluster, terms());
    lag(&mut trio, "350ms");
    trio.run_until("the word", |t| known(t) == Some(350));
    let logged = trio.view(1).ledger.index();
    // Run for longer than the polling interval, but less than the time after which the standby
    // agent counts as silent.
    for _ in 0..15 {
        trio.run(secs(1));
        east.turn(&mut trio, 2);
        west.turn(&mut trio, 2);
    }
    let at = trio.view(1).ledger.groups()[&group("shop")].lag.clone().expect("it is known").at;
    assert_eq!(known(&trio), Some(350));
    assert_eq!(trio.view(1).ledger.index(), logged, "what is said again is no news");
    // A new leader knows the lag as well.
    let leader = trio.leader().expect("a leader");
    trio.hook_results.insert(Hook::Replication, Err("the source does not answer".to_owned()));
    trio.kill(leader);
    trio.run_until("another leader", |t| t.leader().is_some());
    let one = *trio.nodes.keys().next().expect("two are left");
    let lag_of = |trio: &Trio| {
        let view = trio.view(one.0);
        view.ledger.groups()[&group("shop")].lag.clone().expect("it is known")
    };
    assert_eq!((lag_of(&trio).lag_ms, lag_of(&trio).at), (350, at));
    let loss = Some(AcceptedLoss::Any);
    let request = SwitchRequest { accept_loss: loss, ..switch("shop", None, SwitchKind::Forced) };
    assert!(matches!(trio.ask(one.0, request), Response::Accepted { .. }));
    trio.run_until("the fence", |t| has_taken_step(t, "fencing"));
    let view = trio.view(one.0);
    let record = view.switchovers().next().expect("there is one");
    let known = record.handover.known_lag.expect("it was known");
    assert_eq!((known.plane.as_str(), known.lag_ms, known.at), ("west", 350, at));
}

#[test]
fn excessive_or_unmeasurable_lag_raises_alarm() {
    let cluster = hooked(leases::exclusive(Mode::Ask, terms()), true);
    let (mut trio, mut east, mut west) = with_agents_of(cluster, terms());
    let mut run = |trio: &mut Trio, seconds: u64| {
        for _ in 0..seconds {
            trio.run(secs(1));
            east.turn(trio, 2);
            west.turn(trio, 2);
        }
    };
    // `max_lag` is 500 ms and `within` is 4 s, so the alarm threshold is 4500 ms.
    lag(&mut trio, "4500ms");
    run(&mut trio, 20);
    assert!(known(&trio) == Some(4_500) && !has_alarm(&trio, "behind"));
    lag(&mut trio, "4501ms");
    run(&mut trio, 20);
    assert!(has_alarm(&trio, "west is 4501ms behind for shop"));
    lag(&mut trio, "0s");
    run(&mut trio, 30);
    assert!(!has_alarm(&trio, "behind"));
    trio.hook_results.insert(Hook::Replication, Err("exit status 7".to_owned()));
    run(&mut trio, 20);
    assert!(has_alarm(&trio, "replication lag of shop is unknown: exit status 7"));
    assert_eq!(known(&trio), Some(0), "the last word stands");
    lag(&mut trio, "0s");
    run(&mut trio, 30);
    assert!(!has_alarm(&trio, "replication lag of shop is unknown"));
}

#[test]
fn undo_hook_runs_once_for_a_prepared_switchover_that_is_not_done() {
    let mut cluster = hooked(settings::cluster(Mode::Ask), false);
    for group in cluster.groups.values_mut() {
        group.hooks.undo = group.hooks.after.clone();
    }
    let mut trio = Trio::of(cluster);
    trio.run_until("the configuration", Trio::configured);
    trio.run(secs(2));
    for (before, last) in
        [(Err("exit status 3".to_owned()), Hook::Undo), (Ok(String::new()), Hook::After)]
    {
        trio.hook_results.insert(Hook::Before, before);
        start_switch(&mut trio, "west", SwitchKind::Planned);
        trio.run_until("the last hook", |t| hook(&newest(t), last).is_some());
        trio.run(secs(5));
        assert_eq!(trio.ran.take(), [Hook::Before, last]);
    }
}
