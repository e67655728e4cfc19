//! Tests of moves away from a living plane, and of the stored impact of outages. Ruleset 13 adds
//! both.

use biplane_kernel::experiment::Results;
use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::served::{Failing, FailureKind, FailureScope, Share, UserImpact};
use biplane_kernel::shift::StepComparisonResult;
use biplane_model::{Verdict, WallTime};

use super::golden::golden;
use super::users::{decide, decision, live_shift, users_fail};
use super::*;

const QUARTER: Share = Share { requests: 400, failed: 100 };
const ALL: Share = Share { requests: 400, failed: 400 };

fn watching() -> TestLedger {
    watching_under(13)
}

fn watching_under(ruleset: u32) -> TestLedger {
    let mut cluster = cluster();
    let policy = &mut cluster.groups.get_mut(&group("shop")).unwrap().policy;
    (policy.max_errors, policy.dwell) = (Some(5), secs(60));
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset }, Command::Configure(Box::new(cluster))]);
    book.pass(secs(60));
    book.all_report("web=uu imap=uu");
    book
}

/// Logs that `gateways` have seen east fail this share for 20 s.
fn east_fails(book: &mut TestLedger, share: Share, gateways: usize, allows_steps: bool) {
    let mut command = users_fail(book, "east", gateways);
    let Command::UsersFail { context, gateways, .. } = &mut command else { panic!("{command:?}") };
    gateways.values_mut().for_each(|it| it.failing_ms = 20_000);
    *context =
        Some(ErrorContext { plane: share, users: share, allows_steps, ..ErrorContext::default() });
    book.log(vec![command]);
}

fn finish(book: &mut TestLedger) -> SwitchoverId {
    let id = book.last("shop").unwrap();
    for event in [Event::Route, Event::Verify, Event::Verified] {
        book.advance(id, event);
    }
    id
}

/// Returns a ledger whose users have all left east at once, where a quarter of them failed.
fn moved_at_once() -> (TestLedger, SwitchoverId) {
    let mut book = watching();
    east_fails(&mut book, QUARTER, 2, false);
    assert_eq!(decide(&mut book, "web=uu", "west"), []);
    let id = finish(&mut book);
    book.pass(secs(10));
    (book, id)
}

fn worse(switchover: SwitchoverId) -> Command {
    Command::TrialFailed { switchover, is_worse: true, after: ALL, evidence: None }
}

/// Returns the command for failures in the last `seconds`.
fn impact(book: &TestLedger, seconds: u64, is_over: bool) -> Command {
    let now = book.ledger.wall();
    let (scope, kind) = (FailureScope::Writes, FailureKind::ServerError);
    let impact = UserImpact {
        requests: 1_000,
        failed: 100,
        saved: 7,
        first_failure: Some(WallTime(now.0 - seconds * 1_000)),
        last_failure: Some(now),
        unknown: Vec::new(),
        counted_until: now,
        failing: Some(Failing { scope, share: QUARTER, kind, routes: Vec::new(), is_over }),
    };
    let outage = book.ledger.open_outage(&group("shop")).map(|it| it.id);
    Command::Impact { group: group("shop"), outage, impact }
}

pub(super) fn story_of_trials(mut each: impl FnMut(&str, Vec<u8>)) {
    let (mut book, id) = moved_at_once();
    for (name, command) in [("impact", impact(&book, 10, false)), ("trial-failed", worse(id))] {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    }
    let snapshot = golden("snapshot-13-trial.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}

#[test]
fn users_leave_in_steps_and_the_budget_for_dead_planes_stays_whole() {
    let mut book = watching();
    east_fails(&mut book, QUARTER, 2, true);
    assert_eq!(decide(&mut book, "web=uu", "west"), []);
    let id = live_shift(&book).unwrap();
    for share in [25, 50, 90] {
        assert_eq!(book.ledger.routes()[&group("shop")].share, share);
        book.compare(id, StepComparisonResult::Fit, 5);
    }
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "west");
    assert!(book.ledger.groups()[&group("shop")].automatic.is_empty());
    assert_eq!(decide(&mut book, "web=ud", "east"), [], "no cooldown holds it on a dead plane");
}

#[test]
fn users_leave_at_once_when_most_fail() {
    let mut book = watching();
    east_fails(&mut book, ALL, 2, true);
    assert_eq!(decide(&mut book, "web=uu", "west"), []);
    finish(&mut book);
    assert_eq!((book.on("shop").as_str(), live_shift(&book)), ("west", None));
}

#[test]
fn under_ruleset_13_a_worse_step_is_not_repeated_until_something_changes() {
    let setback = || {
        let mut book = watching();
        east_fails(&mut book, QUARTER, 2, true);
        decide(&mut book, "web=uu", "west");
        let id = live_shift(&book).unwrap();
        book.compare(id, StepComparisonResult::Worse, 2);
        assert_eq!(book.ledger.shifts().kept[&id].verdict, Some(Verdict::Failed));
        assert_eq!(book.ledger.routes()[&group("shop")].share, 0);
        book.pass(secs(300));
        book
    };
    let after = |mut book: TestLedger, share| {
        east_fails(&mut book, share, 2, true);
        decision(&book)
    };
    assert_eq!(after(setback(), QUARTER), Decision::Stay);
    assert_eq!(after(setback(), ALL), Decision::Switch, "east has become far worse");
    let mut restarted = setback();
    restarted.all_report("web=ud imap=uu");
    restarted.pass(secs(30));
    restarted.all_report("web=uu imap=uu");
    assert_eq!(after(restarted, QUARTER), Decision::Switch, "west was restarted");
    assert_eq!(decide(&mut setback(), "web=du", "west"), [], "east is dead");
}

#[test]
fn failed_trial_is_repeated_with_a_small_step_after_growing_pauses() {
    let mut book = watching_under(14);
    for (first_step, minutes) in [(25, 1), (5, 2), (5, 4), (5, 8), (5, 16), (5, 16)] {
        east_fails(&mut book, QUARTER, 2, true);
        assert_eq!(decide(&mut book, "web=uu", "west"), []);
        assert_eq!(book.ledger.routes()[&group("shop")].share, first_step);
        book.compare(live_shift(&book).unwrap(), StepComparisonResult::Worse, 2);
        book.pass(secs(minutes * 60 - 5));
        east_fails(&mut book, ALL, 2, true);
        assert_eq!(decision(&book), Decision::Stay);
        book.pass(secs(5));
    }
    east_fails(&mut book, ALL, 2, false);
    assert_eq!(decision(&book), Decision::Switch, "a quiet moment needs no approval");
}

#[test]
fn trial_without_steps_is_repeated_only_with_approval() {
    let mut book = watching_under(14);
    east_fails(&mut book, QUARTER, 2, false);
    assert_eq!(decide(&mut book, "web=uu", "west"), []);
    let id = finish(&mut book);
    book.pass(secs(10));
    book.log(vec![worse(id)]);
    book.carry_out("web=uu");
    book.pass(secs(120));
    east_fails(&mut book, QUARTER, 2, false);
    assert_eq!(decision(&book), Decision::Ask);
}

#[test]
fn aborted_trial_is_not_repeated() {
    let mut book = watching();
    east_fails(&mut book, QUARTER, 2, true);
    decide(&mut book, "web=uu", "west");
    let (shift, what) = (live_shift(&book).unwrap(), ShiftControl::Abort);
    let (by, reason) = ("bob".to_owned(), String::new());
    book.log(vec![Command::Steer(SteerCommand { request: key(1, 1), by, shift, what, reason })]);
    book.pass(secs(300));
    assert_eq!(live_shift(&book), None);
    east_fails(&mut book, QUARTER, 2, true);
    assert_eq!(decision(&book), Decision::Stay);
}

#[test]
fn users_who_are_worse_off_are_taken_back() {
    let (mut book, id) = moved_at_once();
    book.log(vec![worse(id)]);
    assert!(book.ledger.switchovers()[&id].is_broken());
    let back = book.carry_out("web=uu");
    assert!(is_take_back(&book.ledger.switchovers()[&back]));
    assert_eq!(book.on("shop"), "east");
    book.pass(secs(300));
    east_fails(&mut book, QUARTER, 2, false);
    assert_eq!(decision(&book), Decision::Stay);
}

#[test]
fn failover_alarm_of_a_trial_does_not_claim_that_users_are_served() {
    let mut book = watching();
    east_fails(&mut book, QUARTER, 2, false);
    decide(&mut book, "web=uu", "west");
    let id = finish(&mut book);
    let mut alarms = book.ledger.events().kept.iter();
    let last = alarms.rfind(|it| it.kind == EventKind::Alarm).unwrap().text.to_string();
    assert!(last.contains("to west as a trial") && !last.contains("served"), "{last}");
    assert_eq!(testing::unhelpful_trial(&book.ledger, &group("shop")), None);
    book.pass(secs(10));
    book.log(vec![worse(id)]);
    book.carry_out("web=uu");
    let why = testing::unhelpful_trial(&book.ledger, &group("shop")).unwrap().to_string();
    assert!(why.starts_with("west was tried") && why.contains("400 of 400"), "{why}");
}

#[test]
fn users_are_not_taken_back_to_a_dead_plane_or_in_a_freeze() {
    let (mut dead, id) = moved_at_once();
    dead.all_report("web=du imap=uu");
    let (mut frozen, _) = moved_at_once();
    let freeze = frozen.freeze(true);
    frozen.log(vec![freeze]);
    for mut book in [dead, frozen] {
        book.log(vec![worse(id)]);
        assert_eq!(book.last("shop"), Some(id));
    }
}

#[test]
fn trials_have_a_cooldown_of_their_own() {
    let (mut book, _) = moved_at_once();
    book.pass(secs(20));
    book.log(vec![users_fail(&book, "west", 2)]);
    assert!(matches!(decide(&mut book, "web=uu", "east")[..], [Hold::Dwell { .. }]));
}

#[test]
fn one_gateway_without_confirmation_asks_an_operator() {
    let mut book = watching();
    east_fails(&mut book, ALL, 1, true);
    assert_eq!(decision(&book), Decision::Ask);
}

#[test]
fn failing_writes_are_tried_in_steps_or_need_approval() {
    for (allows_steps, expected) in [(true, Decision::Switch), (false, Decision::Ask)] {
        let mut book = watching();
        let mut command = users_fail(&book, "east", 2);
        let Command::UsersFail { context, gateways, .. } = &mut command else { panic!() };
        for observation in gateways.values_mut() {
            (observation.failing_ms, observation.results) = (20_000, Results::default());
        }
        let (plane, users, checks) = (QUARTER, QUARTER, BTreeMap::new());
        *context = Some(ErrorContext {
            plane,
            users,
            only_writes_fail: true,
            allows_steps,
            checks,
            ..ErrorContext::default()
        });
        book.log(vec![command]);
        assert_eq!(decision(&book), expected);
    }
}

#[test]
fn failing_users_are_an_outage_from_their_first_failure() {
    let mut book = watching();
    book.pass(secs(20));
    book.log(vec![impact(&book, 12, false)]);
    let (stored, _) = book.ledger.failing(&group("shop")).unwrap();
    assert_eq!((stored.failed, stored.saved), (100, 7));
    let text = book.ledger.failing_users(&group("shop")).unwrap().to_string();
    assert!(text.contains("25 % of the writes"), "{text}");
    book.pass(secs(20));
    book.log(vec![impact(&book, 32, true)]);
    assert!(book.ledger.open_outage(&group("shop")).is_none());
    assert_eq!(testing::stored_outages(&book.ledger).count(), 1);
}

#[test]
fn failover_after_which_users_fail_loses_its_verification() {
    let mut book = watching();
    book.all_report("web=du imap=uu");
    assert_eq!(decide(&mut book, "web=du", "west"), []);
    let id = finish(&mut book);
    assert!(!book.ledger.switchovers()[&id].is_broken());
    book.pass(secs(12));
    book.log(vec![impact(&book, 12, false)]);
    assert!(book.ledger.switchovers()[&id].is_broken());
    assert!(book.ledger.open_outage(&group("shop")).is_some());
}
