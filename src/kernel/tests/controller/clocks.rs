//! Tests of cluster time with three controllers whose wall clocks jump.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{AlarmKind, FreezeWindow, Ledger};
use biplane_kernel::schedule::ScheduleSpec;
use biplane_model::{FreezeName, Verdict};

use super::*;

const JUMP_MS: i64 = 400 * 86_400_000;
const ALL: [MemberId; 3] = [MemberId(1), MemberId(2), MemberId(3)];

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn true_time(trio: &Trio) -> WallTime {
    WallTime(1_700_000_000_000 + (trio.now.as_micros() - 1_000_000) / 1_000)
}

fn set_clocks(trio: &mut Trio, controllers: &[MemberId], ahead_ms: i64) {
    let wall = WallTime(true_time(trio).0.saturating_add_signed(ahead_ms));
    trio.inputs.extend(controllers.iter().map(|id| (*id, Input::WallClock(wall))));
    trio.run(secs(1));
}

fn ledger(trio: &Trio) -> &Ledger {
    trio.nodes[&trio.leader().expect("a leader")].controller.ledger()
}

/// Logs an entry. Returns how far the log's wall time is then ahead, to the nearest second.
fn log_offset(trio: &mut Trio) -> i64 {
    let (reason, for_ms) = (String::new(), None);
    let leader = trio.leader().expect("a leader");
    trio.ask_action(leader.0, Action::Drain { plane: plane("west"), on: false, reason, for_ms });
    let ahead_ms = ledger(trio).wall().0.cast_signed() - true_time(trio).0.cast_signed();
    (ahead_ms + 500).div_euclid(1_000)
}

fn clock_alarms(trio: &Trio) -> Vec<String> {
    let alarms = ledger(trio).alarms_kept().of_kind(AlarmKind::Clock);
    alarms.map(|alarm| alarm.condition.subject.clone()).collect()
}

/// Returns a cluster whose group meets a drill requirement, and is frozen for the first ten seconds
/// of every minute.
fn drilled() -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    cluster.groups.get_mut(&group("shop")).unwrap().policy.license = Some(secs(30 * 86_400));
    let when = ScheduleSpec { at: "* * * * *".into(), zone: "UTC".into(), ..Default::default() };
    let window = FreezeWindow { when, lasts: secs(10), groups: BTreeSet::new() };
    cluster.freezes.insert(FreezeName::new("often").unwrap(), window);
    let mut trio = Trio::steady_of(cluster);
    let drill = DrillRequest {
        fault: biplane_kernel::drill::FaultRequest::default(),
        group: group("shop"),
        kind: DrillKind::Switch,
        goal_ms: None,
        stay_ms: 1_000,
        overrides: BTreeSet::new(),
        reason: String::new(),
    };
    trio.ask_action(1, Action::Drill(drill));
    trio.run_until("the drill has succeeded", |t| {
        ledger(t).drills().kept.values().any(|it| it.verdict == Some(Verdict::Succeeded))
    });
    trio
}

/// Asserts that the log has the true time, that the drill still counts, and that the freeze window
/// begins at the next full minute.
#[track_caller]
fn assert_time_is_right(trio: &mut Trio) {
    assert_eq!(log_offset(trio), 0);
    assert!(ledger(trio).licensed(&group("shop")));
    trio.run(Duration::from_millis(62_000 - true_time(trio).0 % 60_000));
    assert!(ledger(trio).groups()[&group("shop")].frozen.is_some());
}

#[test]
fn wrong_clock_of_one_controller_is_outvoted_and_named_in_alarm() {
    for (of_leader, ahead_ms) in [(true, JUMP_MS), (true, -JUMP_MS), (false, JUMP_MS)] {
        let mut trio = drilled();
        let wrong = ALL.into_iter().find(|id| (trio.leader() == Some(*id)) == of_leader).unwrap();
        set_clocks(&mut trio, &[wrong], ahead_ms);
        assert_time_is_right(&mut trio);
        trio.run(secs(40));
        assert_eq!(clock_alarms(&trio), [trio.cluster.members[&wrong].name.to_string()]);
        assert!(trio.view(wrong.0).wall.0.abs_diff(true_time(&trio).0) < 1_000);
        set_clocks(&mut trio, &[wrong], 0);
        trio.run_until("the alarm is cleared", |t| clock_alarms(t).is_empty());
    }
}

#[test]
fn leader_with_wrong_clock_is_not_believed_while_third_controller_is_down() {
    let mut trio = drilled();
    let leader = trio.leader().unwrap();
    trio.kill(ALL.into_iter().find(|id| *id != leader).unwrap());
    trio.run(secs(20));
    set_clocks(&mut trio, &[leader], JUMP_MS);
    assert_time_is_right(&mut trio);
}

#[test]
fn time_recovers_after_all_clocks_were_wrong() {
    for ahead_ms in [JUMP_MS, -JUMP_MS] {
        let mut trio = drilled();
        set_clocks(&mut trio, &ALL, ahead_ms);
        trio.run(secs(70));
        assert_eq!(log_offset(&mut trio), ahead_ms / 1_000);
        set_clocks(&mut trio, &ALL, 0);
        trio.run(limits::REWIND_AFTER + secs(3));
        assert_time_is_right(&mut trio);
    }
}

#[test]
fn idle_time_and_new_leader_do_not_undo_setting_time_back() {
    let logged = |trio: &Trio, kind: &str| {
        ledger(trio).events().kept.iter().any(|event| event.text.kind() == Some(kind))
    };
    let mut trio = Trio::steady_of(settings::cluster(Mode::Auto));
    set_clocks(&mut trio, &ALL, 90_000);
    assert_eq!(log_offset(&mut trio), 90);
    set_clocks(&mut trio, &ALL, 0);
    trio.run(secs(120));
    assert!(logged(&trio, "time_rewound"));
    trio.kill(trio.leader().unwrap());
    trio.run(secs(10));
    assert_eq!(log_offset(&mut trio), 0);
    assert!(!logged(&trio, "time_returned"));
}
