//! Tests of gradual shifts: stepping up, rolling back when the target is worse, and interruptions.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::policy::Hold;
use biplane_kernel::shift::{self, Compared, PlaneTrafficSummary, Shift, StepComparisonResult};
use biplane_model::{ShiftId, Verdict};

use super::golden::golden;
use super::*;

impl TestLedger {
    pub(super) fn shift_command(&mut self, name: &str) -> ShiftCommand {
        self.counter += 1;
        ShiftCommand {
            request: key(1, self.counter),
            by: "ann".to_owned(),
            group: group(name),
            steps: vec![5, 50],
            bake_ms: 60_000,
            answers: 1_000,
            admit_permille: None,
            trial: false,
            reason: "new release".to_owned(),
        }
    }

    /// Logs the leader's comparison of the planes, `after` seconds later.
    pub(super) fn compare(&mut self, shift: ShiftId, found: StepComparisonResult, after: u64) {
        self.at += after * 1_000;
        let command = compared_command(self, shift, found);
        self.log(vec![command]);
    }
}

fn start_shift(book: &mut TestLedger, name: &str) -> ShiftId {
    let command = book.shift_command(name);
    match book.settle(Command::Shift(command)) {
        Outcome::Shift(id) => id,
        other => panic!("{other:?}"),
    }
}

fn steer_command(book: &mut TestLedger, shift: ShiftId, what: ShiftControl) -> Command {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "bob".to_owned();
    let reason = "a look".to_owned();
    Command::Steer(SteerCommand { request, by, shift, what, reason })
}

fn compared_command(book: &TestLedger, shift: ShiftId, found: StepComparisonResult) -> Command {
    let why = if found == StepComparisonResult::Fit {
        String::new()
    } else {
        "9 of 600 failed".to_owned()
    };
    let compared = Compared {
        reasons: Reasons::default(),
        found,
        why: why.into(),
        home: PlaneTrafficSummary::default(),
        to: PlaneTrafficSummary::default(),
    };
    let epoch = book.ledger.routes()[&shifted(book, shift).group].epoch;
    Command::Compared { shift, epoch, compared }
}

fn shifted(book: &TestLedger, id: ShiftId) -> &Shift {
    &book.ledger.shifts().kept[&id]
}

/// Returns the active plane of `shop` and the percentage of its users on the other plane.
fn share_of(book: &TestLedger) -> (&str, u8) {
    let route = &book.ledger.routes()[&group("shop")];
    (route.plane.as_str(), route.share)
}

fn shares_of(book: &TestLedger, id: ShiftId) -> Vec<u8> {
    shifted(book, id).rungs.iter().map(|rung| rung.share).collect()
}

#[test]
fn shift_goes_up_step_by_step_and_ends_with_a_switchover() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    assert_eq!(share_of(&book), ("east", 5));
    let first = book.ledger.routes()[&group("shop")].epoch;
    book.compare(id, StepComparisonResult::Fit, 59);
    assert_eq!(share_of(&book), ("east", 5), "the step is not over");
    book.compare(id, StepComparisonResult::Fit, 1);
    assert_eq!(share_of(&book), ("east", 50));
    assert!(book.ledger.routes()[&group("shop")].epoch > first, "gateways count anew");
    book.compare(id, StepComparisonResult::Fit, 60);
    assert_eq!(shifted(&book, id).state, shift::State::Switching);
    let switchover = book.carry_out("web=uu");
    assert_eq!(book.ledger.switchovers()[&switchover].shift, Some(id));
    assert_eq!(share_of(&book), ("west", 0));
    let shift = shifted(&book, id);
    assert_eq!(
        (shift.verdict, shift.why.as_text().unwrap_or_default()),
        (Some(Verdict::Succeeded), "all users are on west")
    );
    assert!(book.ledger.shifts().live.is_empty());
}

#[test]
fn shift_rolls_back_stepwise_if_target_is_worse() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    book.compare(id, StepComparisonResult::Fit, 60);
    book.compare(id, StepComparisonResult::Worse, 1);
    assert_eq!(share_of(&book), ("east", 5), "the first of them at once");
    assert!(book.ledger.next_timer().is_some(), "the rest has its time");
    book.pass(secs(9));
    assert_eq!(share_of(&book), ("east", 5));
    book.pass(secs(1));
    assert_eq!((share_of(&book), shares_of(&book, id)), (("east", 0), vec![5, 50, 5, 0]));
    let shift = shifted(&book, id);
    assert_eq!(shift.verdict, Some(Verdict::Failed));
    assert_eq!(shift.why, "west is worse: 9 of 600 failed");
    assert_eq!(book.last("shop"), None, "nobody was switched");
}

#[test]
fn inconclusive_comparison_pauses_shift_for_operator() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    book.compare(id, StepComparisonResult::Unsure, 60);
    assert_eq!((shifted(&book, id).state, share_of(&book)), (shift::State::Paused, ("east", 5)));
    book.compare(id, StepComparisonResult::Fit, 60);
    assert_eq!(share_of(&book), ("east", 5), "it waits");
    for (what, state) in [
        (ShiftControl::Resume, shift::State::Comparing),
        (ShiftControl::Pause, shift::State::Paused),
        (ShiftControl::Skip, shift::State::Comparing),
    ] {
        let command = steer_command(&mut book, id, what);
        assert_eq!(book.settle(command), Outcome::Done {});
        assert_eq!(shifted(&book, id).state, state, "{what:?}");
    }
    assert_eq!(share_of(&book), ("east", 50), "a person has looked");
    let resume = steer_command(&mut book, id, ShiftControl::Resume);
    let is = RefusalReason::ShiftIs(id, shift::State::Comparing);
    assert_eq!(book.settle(resume), Outcome::Refused(is));
    let abort = steer_command(&mut book, id, ShiftControl::Abort);
    book.log(vec![abort]);
    assert_eq!(share_of(&book), ("east", 5));
    book.pass(secs(10));
    assert_eq!(
        (share_of(&book), shifted(&book, id).verdict),
        (("east", 0), Some(Verdict::Interrupted))
    );
}

#[test]
fn shift_rolls_back_at_once_if_target_fails() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    book.compare(id, StepComparisonResult::Fit, 60);
    book.all_report("web=ud");
    assert_eq!((share_of(&book), shifted(&book, id).verdict), (("east", 0), Some(Verdict::Failed)));
    assert!(book.ledger.groups()[&group("shop")].cut, "nobody serves who is still there");
}

#[test]
fn freeze_suspends_shift_and_excluded_target_rolls_it_back() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    book.compare(id, StepComparisonResult::Fit, 60);
    book.all_report("web=ud");
    assert_eq!(share_of(&book), ("east", 5), "nothing moves in a freeze");
    book.all_report("web=uu");
    let thaw = book.freeze(false);
    book.log(vec![thaw]);
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    assert_eq!(share_of(&book), ("east", 0));
    assert_eq!(shifted(&book, id).why, "west is drained");
}

#[test]
fn failover_from_active_plane_interrupts_shift() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    assert_eq!(share_of(&book), ("east", 5), "nobody is sent to the dead plane meanwhile");
    let id_of = book.last("shop").expect("it was decided");
    book.log(vec![advance(id_of, Event::Route, Some(round))]);
    assert_eq!(share_of(&book), ("west", 0));
    book.advance(id_of, Event::Verify);
    book.advance(id_of, Event::Verified);
    let shift = shifted(&book, id);
    assert_eq!(shift.verdict, Some(Verdict::Interrupted));
    assert!(shift.why.legacy().contains("(automatic) came in between"), "{}", shift.why);
}

#[test]
fn trial_shift_rolls_back_after_last_step_and_succeeds() {
    let mut book = TestLedger::practising();
    let command = ShiftCommand { trial: true, ..book.shift_command("shop") };
    let Outcome::Shift(id) = book.settle(Command::Shift(command)) else { panic!("it begins") };
    book.compare(id, StepComparisonResult::Fit, 60);
    assert_eq!(share_of(&book), ("east", 50));
    book.compare(id, StepComparisonResult::Fit, 60);
    assert_eq!(share_of(&book), ("east", 5), "they go home a step at a time");
    book.pass(secs(10));
    let shift = shifted(&book, id);
    assert_eq!((share_of(&book), shift.verdict), (("east", 0), Some(Verdict::Succeeded)));
    assert_eq!(shift.why, "50 % of the users were served by west as at home");
    assert_eq!(book.last("shop"), None, "nobody was switched");
}

#[test]
fn shift_cannot_be_steered_during_another_switchover() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    let Outcome::Switchover(forced, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    book.advance(forced, Event::Route);
    book.advance(forced, Event::Verify);
    for what in [ShiftControl::Skip, ShiftControl::Abort, ShiftControl::Pause] {
        let command = steer_command(&mut book, id, what);
        let held = Outcome::Refused(RefusalReason::Held(vec![Hold::InFlight]));
        assert_eq!(book.settle(command), held, "{what:?}");
    }
    assert_eq!(share_of(&book), ("west", 0), "nobody is sent back by the share of a shift");
    book.advance(forced, Event::Verified);
    assert_eq!(shifted(&book, id).verdict, Some(Verdict::Interrupted));
}

#[test]
fn abort_of_final_switchover_returns_all_shifted_users() {
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    book.compare(id, StepComparisonResult::Fit, 60);
    book.compare(id, StepComparisonResult::Fit, 60);
    let abort = steer_command(&mut book, id, ShiftControl::Abort);
    assert_eq!(book.settle(abort), Outcome::Done {});
    assert_eq!(
        (share_of(&book), shifted(&book, id).verdict),
        (("east", 0), Some(Verdict::Interrupted))
    );
}

#[test]
fn shift_that_cannot_begin_is_refused_with_reason() {
    let mut book = TestLedger::practising();
    book.start(DrillKind::Switch, "shop");
    let id = start_shift(&mut book, "shop");
    assert_eq!(
        (shifted(&book, id).verdict, share_of(&book)),
        (Some(Verdict::Refused), ("east", 0))
    );
    assert!(shifted(&book, id).why.legacy().contains("goes on"), "{}", shifted(&book, id).why);
    for steps in [vec![], vec![5, 5], vec![50, 5], vec![0], vec![100], (1..=21).collect()] {
        let command = ShiftCommand { steps, ..book.shift_command("mail") };
        let Outcome::Shift(id) = book.settle(Command::Shift(command)) else { panic!("it is kept") };
        assert!(
            shifted(&book, id).why.legacy().contains("do not climb"),
            "{}",
            shifted(&book, id).why
        );
    }
    let command = book.shift_command("nothing");
    let refused = Outcome::Refused(RefusalReason::NoSuchGroup(group("nothing")));
    assert_eq!(book.settle(Command::Shift(command)), refused);
}

#[test]
fn concurrent_shifts_are_limited_per_group_and_in_total() {
    let names: Vec<String> = (0..=limits::SHIFTS_AT_ONCE).map(|n| format!("g-{n}")).collect();
    let mut cluster = cluster();
    for name in &names {
        cluster.services.insert(service(name), cluster.services[&service("web")].clone());
        cluster.groups.insert(group(name), settings(&[name]));
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let output: Vec<String> = names.iter().map(|name| format!("{name}=uu")).collect();
    book.all_report(&output.join(" "));
    for (count, name) in names.iter().enumerate() {
        let id = start_shift(&mut book, name);
        let begun = shifted(&book, id).verdict.is_none();
        assert_eq!(begun, count < limits::SHIFTS_AT_ONCE, "{}", shifted(&book, id).why);
    }
    let again = start_shift(&mut book, &names[0]);
    assert!(shifted(&book, again).why.legacy().contains("goes on"));
    assert_eq!(book.ledger.routes()[&group(&names[0])].share, 5, "the one that goes on stays");
}

#[test]
fn finished_shifts_are_retained_up_to_the_limit() {
    let mut book = TestLedger::practising();
    book.all_report("web=ud");
    let first = start_shift(&mut book, "shop");
    for _ in 1..limits::SHIFTS_KEPT {
        start_shift(&mut book, "shop");
    }
    assert!(book.ledger.shifts().kept.contains_key(&first));
    start_shift(&mut book, "shop");
    assert_eq!(book.ledger.shifts().kept.len(), limits::SHIFTS_KEPT);
    assert!(!book.ledger.shifts().kept.contains_key(&first));
}

/// Applies each shift command from its golden file, and passes the name and bytes to `each`.
pub(super) fn story_of_shifts(mut each: impl FnMut(&str, Vec<u8>)) -> TestLedger {
    let mut book = TestLedger::practising();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    };
    let command = book.shift_command("shop");
    take(&mut book, "shift", Command::Shift(command));
    let id = book.ledger.shifts().live[&group("shop")];
    let command = compared_command(&book, id, StepComparisonResult::Unsure);
    take(&mut book, "compared", command);
    let command = steer_command(&mut book, id, ShiftControl::Skip);
    take(&mut book, "steer", command);
    book
}

#[test]
fn snapshot_with_shift_round_trips() {
    let book = story_of_shifts(|_, _| {});
    let bytes = golden("snapshot-shift.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
    assert_eq!(ledger.routes()[&group("shop")].share, 50);
}

#[test]
fn trial_result_is_stored_with_the_group() {
    for (found, well) in [(StepComparisonResult::Fit, true), (StepComparisonResult::Worse, false)] {
        let mut book = TestLedger::practising();
        book.log(vec![Command::Raise { ruleset: 7 }]);
        let mut command = book.shift_command("shop");
        (command.trial, command.steps) = (true, vec![5]);
        let Outcome::Shift(id) = book.settle(Command::Shift(command)) else { panic!("a shift") };
        book.compare(id, found, 60);
        book.pass(secs(10));
        let tried = book.ledger.groups()[&group("shop")].tried.clone().expect("it was tried");
        assert_eq!((tried.shift, tried.well), (id, well), "{}", tried.why);
    }
}

#[test]
fn trial_with_skipped_step_is_interrupted_and_stores_no_result() {
    let mut book = TestLedger::practising();
    book.log(vec![Command::Raise { ruleset: 7 }]);
    let mut command = book.shift_command("shop");
    (command.trial, command.steps) = (true, vec![5]);
    let Outcome::Shift(id) = book.settle(Command::Shift(command)) else { panic!("a shift") };
    let skip = steer_command(&mut book, id, ShiftControl::Skip);
    book.log(vec![skip]);
    assert_eq!(
        shifted(&book, id).verdict,
        Some(Verdict::Interrupted),
        "{}",
        shifted(&book, id).why
    );
    assert_eq!(book.ledger.groups()[&group("shop")].tried, None);
}

#[test]
fn last_step_of_a_shift_can_be_resumed_although_the_group_now_needs_two_persons() {
    use biplane_kernel::switchover::Intervention::{Pause, Resume};
    let mut book = TestLedger::practising();
    let id = start_shift(&mut book, "shop");
    for _ in 0..2 {
        book.compare(id, StepComparisonResult::Fit, 60);
    }
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    let mut protected = cluster();
    protected.groups.get_mut(&group("shop")).unwrap().two_persons = true;
    assert_eq!(book.configure(protected), Outcome::Configured(2));
    for what in [Pause, Resume] {
        let command = book.intervene_command(book.last("shop").unwrap(), what, None);
        assert_eq!(book.settle(command), Outcome::Done {});
    }
}
