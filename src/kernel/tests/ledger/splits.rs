//! Tests of standing splits: failovers from either plane, and the return of the split.

use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::shift::{SPLIT_STEP, StepComparisonResult};
use biplane_model::{ShiftId, Verdict};

use super::*;

fn with_split(west: u8) -> Cluster {
    let mut cluster = cluster();
    let shop = cluster.groups.get_mut("shop").expect("it is there");
    shop.split = [(plane("east"), 100 - west), (plane("west"), west)].into();
    shop.policy.flap_limit = None;
    shop.policy.budget = Some(Budget::DEFAULT);
    cluster
}

/// Returns a healthy ledger in which west has 30 % of `shop`.
fn split() -> TestLedger {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 12 }]);
    book.log(vec![Command::Configure(Box::new(with_split(30)))]);
    book.all_report("web=uu imap=uu");
    book
}

fn on_west(book: &TestLedger) -> u8 {
    book.ledger.routes()["shop"].percent_on(&plane("west"))
}

fn running(book: &TestLedger) -> Option<ShiftId> {
    book.ledger.shifts().live.get("shop").copied()
}

fn take_steps(book: &mut TestLedger, events: &[Event]) {
    let id = book.last("shop").expect("it has begun");
    for event in events {
        assert!(refused(&book.advance(id, *event)).is_empty(), "{event}");
    }
}

fn confirm(book: &mut TestLedger, output: &str) -> QuestionId {
    book.pass(secs(6));
    book.all_report(output);
    let round = book.ask("shop");
    book.all_vote(round, output);
    round
}

fn fail_over(book: &mut TestLedger, output: &str, to: &str) {
    let round = confirm(book, output);
    assert!(refused(&book.decide(round, "shop", to)).is_empty());
    take_steps(book, &[Event::Route, Event::Verify, Event::Verified]);
}

/// Lets the running shift pass every step, and returns west's share at each.
fn finish_shift(book: &mut TestLedger, found: StepComparisonResult) -> Vec<u8> {
    let mut shares = Vec::new();
    while let Some(id) = running(book) {
        shares.push(on_west(book));
        book.compare(id, found, 60);
        assert!(shares.len() < 10, "the shift does not end");
    }
    shares
}

fn shift_to_split(book: &mut TestLedger) -> ShiftId {
    let command = ShiftCommand { steps: vec![5, 20, 60, SPLIT_STEP], ..book.shift_command("shop") };
    let Outcome::Shift(id) = book.settle(Command::Shift(command)) else { panic!("no shift") };
    id
}

/// Asserts that the split starts to return after exactly `seconds`.
fn returns_after(book: &mut TestLedger, seconds: u64) -> ShiftId {
    book.pass(secs(seconds - 1));
    assert_eq!(running(book), None);
    book.pass(secs(1));
    running(book).expect("the split returns")
}

#[test]
fn either_plane_is_left_and_gets_its_share_back_in_steps() {
    for (output, from, to, steps) in
        [("web=ud", "west", "east", [3, 15, 30]), ("web=du", "east", "west", [93, 65, 30])]
    {
        let mut book = split();
        assert_eq!(on_west(&book), 30);
        fail_over(&mut book, output, to);
        assert_eq!(book.ledger.routes()["shop"].percent_on(&plane(to)), 100);
        assert_eq!(book.ledger.switchovers()[&book.last("shop").unwrap()].from, plane(from));
        assert_eq!(book.ledger.outages().next().map(|it| it.plane), Some(plane(from)));
        book.pass(secs(600));
        book.all_report("web=uu");
        returns_after(&mut book, 60);
        assert_eq!(finish_shift(&mut book, StepComparisonResult::Unsure), steps);
        assert_eq!(book.ledger.routes()["shop"].home, Some(plane("east")));
        assert!(book.ledger.is_split(&group("shop")) && book.ledger.next_timer().is_none());
    }
}

#[test]
fn share_is_not_moved_to_the_plane_that_failed_nor_in_a_freeze() {
    let mut book = split();
    let round = confirm(&mut book, "web=ud");
    assert_eq!(refused(&book.decide(round, "shop", "west")).len(), 1);
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    let decision = book.ledger.decision(&group("shop"), Evidence::Ballots(round));
    assert!(
        matches!(decision, Some(Decision::Hold(holds)) if matches!(holds[..], [Hold::Frozen(_)]))
    );
    assert_eq!(refused(&book.decide(round, "shop", "east")).len(), 1);
}

#[test]
fn approval_for_one_direction_does_not_allow_the_other() {
    let mut book = split();
    let mut asking = with_split(30);
    asking.groups.get_mut("shop").unwrap().policy.mode = Mode::Ask;
    book.configure(asking);
    let question = confirm(&mut book, "web=ud");
    let moves = vec![book.to("shop", "east")];
    book.log(vec![Command::Ask { question, moves }]);
    let approval = book.answer(book.ledger.groups()["shop"].ask.unwrap(), true);
    book.log(vec![approval]);
    let question = book.ask("shop");
    for (output, decision) in [("web=du", Decision::Ask), ("web=ud", Decision::Switch)] {
        book.all_vote(question, output);
        let votes = Evidence::Ballots(question);
        assert_eq!(book.ledger.decision(&group("shop"), votes), Some(decision));
    }
}

#[test]
fn wait_doubles_after_a_rollback_and_after_a_return_that_did_not_last() {
    let mut book = split();
    fail_over(&mut book, "web=ud", "east");
    book.all_report("web=uu");
    let first = returns_after(&mut book, 60);
    book.compare(first, StepComparisonResult::Worse, 1);
    assert_eq!((on_west(&book), running(&book)), (0, None));
    returns_after(&mut book, 120);
    finish_shift(&mut book, StepComparisonResult::Fit);
    fail_over(&mut book, "web=ud", "east");
    book.all_report("web=uu");
    returns_after(&mut book, 240);
}

#[test]
fn split_does_not_return_while_the_budget_would_allow_no_failover() {
    let mut book = split();
    let mut frugal = with_split(30);
    frugal.groups.get_mut("shop").unwrap().policy.budget = Some(Budget::written(1, secs(600)));
    book.configure(frugal);
    fail_over(&mut book, "web=ud", "east");
    book.all_report("web=uu");
    book.pass(secs(590));
    assert_eq!(running(&book), None);
    book.pass(secs(10));
    assert!(running(&book).is_some());
}

#[test]
fn split_that_an_operator_ended_returns_only_on_request_or_by_a_rollback() {
    for (last, returns) in [(Event::Verified, false), (Event::Undo, true)] {
        let mut book = split();
        book.switch(Kind::Planned, "shop", "east");
        confirm(&mut book, "web=uu");
        take_steps(&mut book, &[Event::Route, Event::Verify, last]);
        if returns {
            take_steps(&mut book, &[Event::UndoRouted]);
        }
        book.pass(secs(3600));
        assert_eq!(running(&book).is_some(), returns);
        if !returns {
            shift_to_split(&mut book);
            assert_eq!(finish_shift(&mut book, StepComparisonResult::Fit), [5, 20, 30]);
        }
    }
}

#[test]
fn changed_split_moves_nobody_and_a_failed_shift_ends_at_the_old_one() {
    let mut book = split();
    let same = shift_to_split(&mut book);
    assert_eq!(book.ledger.shifts().kept[&same].verdict, Some(Verdict::Refused));
    book.configure(with_split(10));
    assert_eq!(on_west(&book), 30);
    let id = shift_to_split(&mut book);
    assert_eq!(on_west(&book), 10);
    book.compare(id, StepComparisonResult::Worse, 1);
    assert_eq!((on_west(&book), running(&book)), (30, None));
    shift_to_split(&mut book);
    assert_eq!(finish_shift(&mut book, StepComparisonResult::Fit), [10]);
}

#[test]
fn removed_split_stays_guarded_until_a_failover_ends_it_for_good() {
    let mut book = split();
    let mut renamed = cluster();
    let shop = renamed.groups.remove("shop").unwrap();
    renamed.groups.insert(group("store"), Group { renamed_from: Some(group("shop")), ..shop });
    assert_eq!(book.configure(renamed), Outcome::Refused(RefusalReason::Split(group("shop"))));
    book.configure(cluster());
    assert_eq!(on_west(&book), 30);
    fail_over(&mut book, "web=ud", "east");
    book.all_report("web=uu");
    book.pass(secs(3600));
    assert_eq!((on_west(&book), running(&book)), (0, None));
}

#[test]
fn split_needs_its_ruleset() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 11 }]);
    let refusal = Outcome::Refused(RefusalReason::NeedsRuleset(12));
    assert_eq!(book.configure(with_split(30)), refusal);
}
