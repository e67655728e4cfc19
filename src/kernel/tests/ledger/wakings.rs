//! Tests of a standby that is scaled down: when it is woken, and what follows from the result.

use biplane_kernel::drill::{DrillKind, RegularDrill};
use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::switchover::{Hook, HookProgram, Intervention, Sleep, Wake};
use biplane_model::{ShiftId, Verdict};

use super::golden::golden;
use super::*;

fn sleeping_cluster() -> Cluster {
    let mut cluster = cluster();
    let program = HookProgram { program: vec!["/usr/lib/biplane/wake".into()], timeout: secs(5) };
    let shop = cluster.groups.get_mut(&group("shop")).expect("it is there");
    shop.hooks.wake = Some(Wake { program, within: secs(120) });
    cluster
}

impl TestLedger {
    /// Returns a ledger in which `shop` is healthy on east, and asleep on west.
    fn sleeping(edit: impl FnOnce(&mut Policy)) -> Self {
        let mut cluster = sleeping_cluster();
        edit(&mut cluster.groups.get_mut(&group("shop")).expect("it is there").policy);
        let mut book = Self::empty();
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset: RULESET }, Command::Configure(Box::new(cluster))]);
        book.all_report("web=ud imap=uu");
        book
    }

    fn sleep_of(&self, name: &str) -> Option<Sleep> {
        self.ledger.sleep(&group("shop"), &plane(name))
    }

    fn is_woken(&self) -> bool {
        self.ledger.waking(&group("shop")).is_some()
    }

    /// Logs `said` as every observer's report, and as its vote in a confirmation round.
    fn confirm(&mut self, output: &str) -> QuestionId {
        self.all_report(output);
        self.ask("shop");
        let round = self.ledger.groups()[&group("shop")].question.expect("a round is open");
        self.all_vote(round, output);
        round
    }

    fn wake_hook_ends(&mut self, passed: bool) {
        let waking = self.ledger.waking(&group("shop")).expect("a waking").index;
        self.log(vec![wake_ended(waking, passed)]);
    }

    /// Lets the hook pass, and the observers report `said` 20 s later.
    fn wakes_up(&mut self, output: &str) {
        self.wake_hook_ends(true);
        self.pass(secs(20));
        self.all_report(output);
    }

    /// Fails east, wakes west, and completes the failover.
    fn fail_over_after_waking(&mut self) {
        self.confirm("web=dd");
        self.wakes_up("web=du");
        let round = self.confirm("web=du");
        assert!(refused(&self.decide(round, "shop", "west")).is_empty());
        self.carry_out("web=du");
    }

    fn plan_switch(&mut self, to: &str) -> SwitchoverId {
        self.switch(Kind::Planned, "shop", to);
        self.last("shop").expect("it is admitted")
    }

    fn begin_shift(&mut self) -> ShiftId {
        let command = self.shift_command("shop");
        let Outcome::Shift(id) = self.settle(Command::Shift(command)) else { panic!("no shift") };
        id
    }

    fn act_on(&mut self, switchover: SwitchoverId, what: Intervention) {
        self.counter += 1;
        let (request, by, reason) = (key(1, self.counter), "ann".to_owned(), String::new());
        let command = InterveneCommand { request, by, switchover, what, accept_loss: None, reason };
        assert_eq!(self.settle(Command::Intervene(command)), Outcome::Done {});
    }
}

fn wake_ended(waking: u64, passed: bool) -> Command {
    let text = "exit status 1".into();
    let receipt = HookReceipt { hook: Hook::Wake, passed, text, lag_ms: None, fence: None };
    Command::WakeEnded { group: group("shop"), waking, receipt }
}

pub(super) fn story_of_wakings(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = TestLedger::sleeping(|_| {});
    book.plan_switch("west");
    let bytes =
        golden("wake-ended.json", &book.entry(vec![wake_ended(book.ledger.index(), false)]));
    each("wake-ended", bytes.clone());
    book.log_bytes(&bytes);
    assert!(!book.is_woken());
}

#[test]
fn hook_and_its_result_need_ruleset_12() {
    assert_eq!(sleeping_cluster().needs_ruleset(), 12);
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 11 }]);
    assert!(matches!(book.configure(sleeping_cluster()), Outcome::Refused(_)));
    assert!(matches!(
        refused(&book.log(vec![wake_ended(1, true)]))[..],
        [RefusalReason::Unknown(_)]
    ));
}

#[test]
fn only_a_quorum_of_votes_begins_a_waking() {
    let mut book = TestLedger::sleeping(|_| {});
    book.all_report("web=dd");
    let round = book.ask("shop");
    for (observer, woken) in [(1, false), (2, true)] {
        let vote = book.ballot(round, observer, "web=dd");
        book.log(vec![vote]);
        assert_eq!(book.is_woken(), woken);
    }
    assert_eq!(book.sleep_of("west"), Some(Sleep::Waking));
    let applied = book.decide(round, "shop", "west");
    let [RefusalReason::Held(holds)] = refused(&applied)[..] else { panic!("{applied:?}") };
    assert!(matches!(holds[..], [Hold::TargetAsleep(_)]), "{holds:?}");
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn failover_records_the_time_of_the_waking() {
    let mut book = TestLedger::sleeping(|_| {});
    book.fail_over_after_waking();
    assert_eq!(book.on("shop"), "west");
    let last = book.ledger.last_waking(&group("shop"), &plane("west")).expect("it is measured");
    assert_eq!((last.took_ms, &last.failure), (20_000, &None));
    let record = &book.ledger.switchovers()[&book.last("shop").unwrap()];
    let delay = record.impact.delayed.as_ref().expect("it waited");
    assert_eq!((delay.why.kind(), delay.ms), (Some("hold_target_waking"), 20_000));
}

#[test]
fn standby_is_not_woken_for_a_failover_that_may_not_happen() {
    for (mode, frozen, excluded, woken) in [
        (Mode::Observe, false, false, false),
        (Mode::Auto, true, false, false),
        (Mode::Auto, false, true, false),
        (Mode::Ask, false, true, false),
        (Mode::Ask, false, false, true),
        (Mode::Ask, true, false, true),
    ] {
        let mut book = TestLedger::sleeping(|policy| policy.mode = mode);
        let commands = vec![book.freeze(frozen), book.drain("west", excluded)];
        book.log(commands);
        book.confirm("web=dd");
        assert_eq!(book.is_woken(), woken, "{mode}, frozen {frozen}, drained {excluded}");
        let commands = vec![book.freeze(false), book.drain("west", false)];
        book.log(commands);
        // A thaw discards the votes.
        book.confirm("web=dd");
        assert_eq!(book.is_woken(), mode != Mode::Observe);
    }
}

#[test]
fn healthy_standby_gets_the_hook_once_and_delays_no_failover() {
    let mut book = TestLedger::sleeping(|_| {});
    let round = book.confirm("web=du");
    let decision = book.ledger.decision(&group("shop"), Evidence::Ballots(round));
    assert_eq!((decision, book.is_woken()), (Some(Decision::Switch), true));
    book.wake_hook_ends(true);
    book.confirm("web=du");
    assert!(!book.is_woken());
    assert_eq!(book.ledger.last_waking(&group("shop"), &plane("west")), None);
}

#[test]
fn failed_waking_is_repeated_after_a_pause_and_ignores_late_results() {
    let mut book = TestLedger::sleeping(|_| {});
    book.confirm("web=dd");
    let first = book.ledger.waking(&group("shop")).unwrap().index;
    book.wake_hook_ends(false);
    assert_eq!(book.sleep_of("west"), None, "it is broken, not asleep");
    for (seconds, woken) in [(29, false), (1, true)] {
        book.pass(secs(seconds));
        book.confirm("web=dd");
        assert_eq!(book.is_woken(), woken);
    }
    book.log(vec![wake_ended(first, false)]);
    assert!(book.is_woken());
}

#[test]
fn plane_that_failed_is_not_asleep_until_it_has_been_healthy_for_a_minute() {
    let mut book = TestLedger::sleeping(|_| {});
    book.fail_over_after_waking();
    assert_eq!(book.sleep_of("east"), None);
    for (healthy_for, sleep) in [(59, None), (59, None), (60, Some(Sleep::Asleep))] {
        book.all_report("web=uu");
        book.pass(secs(healthy_for));
        book.all_report("web=du");
        assert_eq!(book.sleep_of("east"), sleep);
    }
}

#[test]
fn scaling_down_is_no_flapping() {
    let mut book = TestLedger::sleeping(|_| {});
    for output in ["web=uu", "web=ud"].repeat(3) {
        book.all_report(output);
    }
    assert!(!book.ledger.unstable(&group("shop"), &plane("west")));
}

#[test]
fn planned_switchover_is_abandoned_when_the_time_is_up() {
    let mut book = TestLedger::sleeping(|_| {});
    let id = book.plan_switch("west");
    book.wake_hook_ends(true);
    book.term += 1;
    for (seconds, state) in [(119, State::Prechecking), (1, State::Undone)] {
        book.pass(secs(seconds));
        assert_eq!(book.state(id), state);
    }
    let outcome = book.ledger.switchovers()[&id].outcome.to_string();
    assert!(outcome.contains("west failed: it was not healthy within 2m"), "{outcome}");
}

#[test]
fn failing_hook_does_not_stop_a_switchover_to_a_healthy_plane() {
    let mut book = TestLedger::sleeping(|_| {});
    book.all_report("web=uu");
    book.plan_switch("west");
    book.wake_hook_ends(false);
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "west");
    assert!(book.ledger.last_waking(&group("shop"), &plane("west")).unwrap().failure.is_some());
}

#[test]
fn waking_outlasts_old_votes_against_its_plane() {
    let mut book = TestLedger::sleeping(|_| {});
    let round = book.confirm("web=ud");
    book.plan_switch("west");
    book.wake_hook_ends(true);
    book.all_report("web=uu");
    assert!(book.is_woken());
    book.all_vote(round, "web=uu");
    assert!(!book.is_woken());
}

#[test]
fn aborted_switchover_stays_aborted_and_resumed_one_wakes_again() {
    let mut book = TestLedger::sleeping(|_| {});
    let id = book.plan_switch("west");
    book.act_on(id, Intervention::Pause);
    book.wakes_up("web=uu");
    book.all_report("web=ud");
    assert!(!book.is_woken());
    book.act_on(id, Intervention::Resume);
    book.act_on(id, Intervention::Abort);
    book.wakes_up("web=uu");
    assert_eq!((book.state(id), book.on("shop").as_str()), (State::Undone, "east"));
}

#[test]
fn forced_switchover_wakes_without_waiting() {
    let mut book = TestLedger::sleeping(|_| {});
    book.switch(Kind::Forced, "shop", "west");
    book.advance(book.last("shop").unwrap(), Event::Route);
    assert_eq!((book.on("shop").as_str(), book.sleep_of("west")), ("west", Some(Sleep::Waking)));
}

#[test]
fn outage_runs_the_hook_at_once_after_a_planned_move_has_given_up() {
    for passed in [true, false] {
        let mut book = TestLedger::sleeping(|_| {});
        let switchover = book.plan_switch("west");
        book.wake_hook_ends(passed);
        if passed {
            book.act_on(switchover, Intervention::Abort);
        }
        book.confirm("web=dd");
        let waking = book.ledger.waking(&group("shop")).expect("a waking");
        assert_eq!((waking.cause.kind, &waking.hook), (Kind::Automatic, &None));
    }
}

#[test]
fn dry_runs_find_no_obstacle_and_wake_nothing() {
    let mut book = TestLedger::sleeping(|_| {});
    let drill = book.start(DrillKind::DryRun, "shop");
    assert_eq!(book.drilled(drill).verdict, Some(Verdict::Succeeded));
    assert_eq!(book.ledger.evacuation_plan(&plane("east"))[&group("shop")], None);
    assert!(!book.is_woken());
}

#[test]
fn scheduled_drill_wakes() {
    let mut book = TestLedger::sleeping(|_| {});
    let mut cluster = sleeping_cluster();
    let drill = RegularDrill { kind: DrillKind::Switch, ..schedules::regular() };
    cluster.groups.get_mut(&group("shop")).unwrap().drill = Some(drill);
    book.configure(cluster);
    let at = WallTime(book.ledger.wall().0 + 1);
    book.log(vec![Command::Scheduled { group: group("shop"), at, skip: None }]);
    assert!(book.is_woken());
}

#[test]
fn outage_drill_waits_for_a_slow_waking_and_fails_with_it() {
    let mut book = TestLedger::sleeping(|_| {});
    let drill = book.start(DrillKind::Outage, "shop");
    book.confirm("web=ud");
    book.wake_hook_ends(true);
    for (seconds, verdict) in [(119, None), (1, Some(Verdict::Failed))] {
        book.pass(secs(seconds));
        assert_eq!(book.drilled(drill).verdict, verdict);
    }
}

#[test]
fn shift_moves_nobody_until_its_target_is_awake() {
    let share = |book: &TestLedger| book.ledger.routes()[&group("shop")].share;
    let mut book = TestLedger::sleeping(|_| {});
    let shift = book.begin_shift();
    let (request, by, reason) = (key(2, 1), "bob".to_owned(), String::new());
    let skip = SteerCommand { request, by, shift, what: ShiftControl::Skip, reason };
    assert!(matches!(book.settle(Command::Steer(skip.clone())), Outcome::Refused(_)));
    assert_eq!(share(&book), 0);

    let mut failing = book.clone();
    failing.wake_hook_ends(false);
    assert_eq!(failing.ledger.shifts().kept[&shift].verdict, Some(Verdict::Failed));
    let mut aborted = book.clone();
    let abort = SteerCommand { request: key(2, 2), what: ShiftControl::Abort, ..skip };
    aborted.settle(Command::Steer(abort));
    aborted.wakes_up("web=uu");
    book.wakes_up("web=uu");
    assert_eq!([&failing, &aborted, &book].map(share), [0, 0, 5]);
}

#[test]
fn failback_wakes_a_plane_that_recovered_but_not_one_that_is_broken() {
    let mut book = TestLedger::sleeping(|policy| policy.failback = Some(secs(300)));
    book.fail_over_after_waking();
    book.pass(secs(600));
    assert!(!book.is_woken());
    book.all_report("web=uu");
    book.pass(secs(60));
    book.all_report("web=du");
    book.pass(secs(240));
    book.wakes_up("web=uu");
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "east");
}

#[test]
fn removing_the_hook_forgets_the_waking() {
    let mut book = TestLedger::sleeping(|_| {});
    book.plan_switch("west");
    book.configure(cluster());
    assert_eq!(book.ledger.groups()[&group("shop")].wakings, None);
}
