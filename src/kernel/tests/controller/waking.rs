//! Tests of a standby that is scaled down: the runs of the hook `wake`, alarms and what is shown.

use biplane_kernel::ledger::AlarmKind;
use biplane_kernel::switchover::{Hook, HookProgram, Sleep, Wake};

use super::leases::{secs, start_switch};
use super::*;

/// Returns a cluster whose group is healthy on east, and asleep on west.
fn sleeping() -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    let program = HookProgram { program: vec!["/usr/lib/biplane/wake".into()], timeout: secs(1) };
    let shop = cluster.groups.get_mut(&group("shop")).expect("it is there");
    shop.hooks.wake = Some(Wake { program, within: secs(50) });
    let mut trio = Trio::steady_of(cluster);
    trio.set_plane("west", false);
    trio.run(secs(5));
    trio
}

fn runs(trio: &Trio) -> usize {
    // The trio lists a hook that runs without a switchover under `lags_asked`.
    trio.ran.borrow().iter().filter(|hook| **hook == Hook::Wake).count() + trio.lags_asked.len()
}

fn alarm(trio: &Trio, kind: AlarmKind) -> Option<String> {
    trio.view(1).alarms().into_iter().find(|it| it.kind == kind).map(|it| it.text)
}

/// Returns the readiness checks of the standby, each as `RESULT: TEXT`.
fn standby_checks(trio: &Trio) -> String {
    let readiness = trio.view(1).group_readiness(trio.now, &group("shop")).expect("a group");
    let checks = readiness.checks.iter().filter(|it| it.topic == ReadinessTopic::Standby);
    checks.map(|it| format!("{}: {}\n", it.result, it.text)).collect()
}

#[test]
fn sleeping_standby_is_no_fault() {
    let mut trio = sleeping();
    trio.run(limits::STANDBY_AWAY + secs(5));
    assert_eq!((alarm(&trio, AlarmKind::Standby), runs(&trio)), (None, 0));
    let checks = standby_checks(&trio);
    assert!(checks.contains("unproven: Biplane has never woken west"), "{checks}");
    assert!(checks.contains("note: west is asleep") && !checks.contains("no: "), "{checks}");
    let overview = trio.view(1).overview(trio.now, &GroupPage::default());
    assert_eq!(overview.counts.without_standby, 0);
    assert_eq!(overview.groups[0].health[&plane("west")].sleep, Some(Sleep::Asleep));
    assert!(overview.groups[0].because.ends_with("west is asleep"));
}

#[test]
fn failover_follows_a_slow_waking_at_once_and_the_old_plane_is_reported_broken() {
    let mut trio = sleeping();
    trio.set_plane("east", false);
    trio.run(secs(45));
    assert!(trio.all_on("east") && runs(&trio) == 1);
    assert!(alarm(&trio, AlarmKind::Held).is_some_and(|it| it.contains("west is waking")));
    // By now, confirmation rounds are many seconds apart.
    trio.set_plane("west", true);
    trio.run(secs(4));
    assert!(trio.all_on("west"));
    trio.run(limits::STANDBY_AWAY + secs(5));
    assert!(alarm(&trio, AlarmKind::Standby).is_some_and(|it| it.contains("on east")));
    assert!(standby_checks(&trio).contains("no: east is not healthy"));
}

#[test]
fn failing_hook_is_retried_and_raises_an_alarm_until_a_waking_succeeds() {
    let mut trio = sleeping();
    trio.hook_results.insert(Hook::Wake, Err("exit status 1: forbidden".to_owned()));
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run(secs(6));
    assert_eq!((trio.last_state().as_str(), runs(&trio)), ("undone", 3));
    let text = alarm(&trio, AlarmKind::Standby).expect("an alarm");
    assert!(text.contains("forbidden") && text.contains("biplane drill start shop"), "{text}");
    assert!(standby_checks(&trio).contains("no: the waking of west failed"));

    trio.hook_results.clear();
    start_switch(&mut trio, "west", SwitchKind::Planned);
    trio.run(secs(20));
    trio.set_plane("west", true);
    trio.run_until("the end", |t| t.last_state() == "done");
    start_switch(&mut trio, "east", SwitchKind::Planned);
    trio.run_until("the return", |t| t.last_state() == "done" && t.all_on("east"));
    trio.set_plane("west", false);
    trio.run(secs(10));
    assert_eq!(alarm(&trio, AlarmKind::Standby), None);
    let checks = standby_checks(&trio);
    assert!(checks.contains("ok: the last waking of west took 2"), "{checks}");
}

#[test]
fn waking_that_fails_in_an_outage_pages_and_scaling_by_hand_ends_the_outage() {
    let mut trio = sleeping();
    trio.set_plane("east", false);
    trio.run_until("the alarm", |t| alarm(t, AlarmKind::Stuck).is_some());
    assert!(alarm(&trio, AlarmKind::Stuck).is_some_and(|it| it.contains("scale west up yourself")));
    trio.run(secs(15));
    trio.set_plane("west", true);
    trio.run(secs(4));
    assert!(trio.all_on("west"));
}

#[test]
fn new_leader_runs_the_hook_only_if_its_result_is_not_logged() {
    for (lost_receipts, expected) in [(1, 1), (0, 0)] {
        let mut trio = sleeping();
        trio.lost_receipts = lost_receipts;
        start_switch(&mut trio, "west", SwitchKind::Planned);
        trio.run(secs(1));
        let before = runs(&trio);
        trio.kill(trio.leader().expect("a leader"));
        trio.run(secs(5));
        trio.set_plane("west", true);
        trio.run_until("the end", |t| t.all_on("west"));
        assert_eq!(runs(&trio) - before, expected);
    }
}
