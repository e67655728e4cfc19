//! Tests of confirmation rounds (questions) and health votes (ballots): which votes count, and when
//! a round closes.
//!
//! An observer is isolated if it cannot reach other sites, and lost if it has been silent for too
//! long.

use biplane_kernel::health::Verdict;
use biplane_model::HealthState;

use super::*;

fn voice(book: &TestLedger, round: QuestionId, observer: u64) -> HealthState {
    book.ledger.voice(MemberId(observer), &service("web"), 0, Evidence::Ballots(round))
}

fn open(book: &TestLedger, round: QuestionId) -> bool {
    book.ledger.questions()[&round].open
}

#[test]
fn older_vote_never_replaces_newer_vote() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.log(vec![ballot(q, 1, (2, 7), false, "web=du")]);
    for word in [(2, 7), (2, 6), (1, 99)] {
        let applied = book.log(vec![ballot(q, 1, word, false, "web=uu")]);
        assert_eq!(refused(&applied), [&RefusalReason::OldNews(MemberId(1))], "{word:?}");
        assert_eq!(voice(&book, q, 1), HealthState::Down);
    }
    book.log(vec![ballot(q, 1, (2, 8), false, "web=uu")]);
    assert_eq!(voice(&book, q, 1), HealthState::Up);
}

#[test]
fn votes_accumulate_until_observer_restarts() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.log(vec![ballot(q, 1, (1, 1), false, "web=du")]);
    book.log(vec![ballot(q, 1, (1, 2), false, "stats=du")]);
    assert_eq!(voice(&book, q, 1), HealthState::Down);
    book.log(vec![ballot(q, 1, (2, 1), false, "stats=du")]);
    assert_eq!(voice(&book, q, 1), HealthState::Unknown);
}

#[test]
fn isolated_and_lost_observers_do_not_count_until_they_are_back() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.log(vec![ballot(q, 1, (1, 1), true, "web=du"), ballot(q, 2, (1, 1), false, "web=du")]);
    assert_eq!(voice(&book, q, 1), HealthState::Unknown);
    let applied = book.log(vec![ballot(q, 1, (1, 2), false, "")]);
    assert_eq!(voice(&book, q, 1), HealthState::Down);
    assert_eq!(applied, [Applied::Voted(q, vec![service("web")])], "the leader must look again");
    let lost = |incarnation| Command::ObserverLost {
        observer: MemberId(2),
        incarnation: Incarnation(incarnation),
    };
    book.log(vec![lost(0)]);
    assert_eq!(voice(&book, q, 2), HealthState::Down, "another process was lost");
    book.log(vec![lost(1)]);
    assert_eq!(voice(&book, q, 2), HealthState::Unknown);
    assert_eq!(book.ledger.verdict(&service("web"), 0, Evidence::Ballots(q)), Verdict::NoData);
    book.log(vec![report(2, (1, 2), false, "")]);
    assert_eq!(voice(&book, q, 2), HealthState::Down);
}

#[test]
fn returning_observer_counts_as_reporting_all_its_services() {
    let mut book = TestLedger::new();
    book.log(vec![report(1, (1, 1), true, "web=du stats=uu")]);
    let applied = book.log(vec![report(1, (1, 2), false, "")]);
    let all = vec![service("stats"), service("web")];
    assert_eq!(applied, [Applied::Reported(MemberId(1), all.clone())]);
    book.log(vec![Command::ObserverLost { observer: MemberId(1), incarnation: Incarnation(1) }]);
    let applied = book.log(vec![report(1, (1, 3), false, "")]);
    assert_eq!(applied, [Applied::Reported(MemberId(1), all)]);
}

#[test]
fn vote_ignores_services_outside_the_round() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.log(vec![ballot(q, 1, (1, 1), false, "web=du imap=du unheard-of=dd")]);
    let held = &book.ledger.questions()[&q].ballots[&MemberId(1)].states;
    assert_eq!(*held, states("web=du"));
}

#[test]
fn unknown_observer_cannot_vote_or_report() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    let applied =
        book.log(vec![ballot(q, 9, (1, 1), false, "web=du"), report(9, (1, 2), false, "web=du")]);
    assert_eq!(refused(&applied).len(), 2);
    assert!(!book.ledger.observers().contains_key(&MemberId(9)));
}

#[test]
fn vote_for_closed_round_is_refused() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.pass(secs(5));
    let applied = book.log(vec![ballot(q, 1, (1, 1), false, "web=du")]);
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(q)]);
}

#[test]
fn empty_entry_of_higher_term_closes_round() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    assert!(open(&book, q));
    book.term = 2;
    let applied = book.log_bytes(b"");
    assert!(!open(&book, q));
    assert!(matches!(&applied[..], [Applied::Closed(id, groups)] if *id == q && groups.len() == 1));
    assert_eq!(book.ledger.groups()[&group("shop")].question, None);
    let again = book.ask("shop");
    assert_eq!((again.term, book.ledger.groups()[&group("shop")].question), (2, Some(again)));
}

#[test]
fn round_closes_exactly_at_end_of_window() {
    let mut book = TestLedger::new();
    let q = book.ask("shop");
    book.pass(Duration::from_millis(4_999));
    assert!(open(&book, q));
    book.pass(Duration::from_millis(1));
    assert!(!open(&book, q));
}

#[test]
fn lost_observers_do_not_close_round() {
    let mut book = TestLedger::new();
    book.all_report("web=uu");
    let q = book.ask("shop");
    for observer in [1, 2, 3] {
        let incarnation = Incarnation(1);
        book.log(vec![Command::ObserverLost { observer: MemberId(observer), incarnation }]);
    }
    assert!(open(&book, q));
}

#[test]
fn group_has_one_open_round_at_a_time() {
    let mut book = TestLedger::new();
    let first = book.ask("shop");
    let index = book.ledger.index() + 1;
    book.log(vec![question(&["shop", "mail", "nothing"])]);
    let second = QuestionId { term: 1, index };
    assert_eq!(book.ledger.groups()[&group("shop")].question, Some(first));
    assert_eq!(book.ledger.groups()[&group("mail")].question, Some(second));
    assert_eq!(book.ledger.questions()[&second].groups.len(), 1);
}

#[test]
fn log_order_decides_race_between_freeze_and_decision() {
    let (book, question) = TestLedger::ready();
    for freeze_first in [true, false] {
        let mut book = book.clone();
        let freeze = book.freeze(true);
        let decide = Command::Decide { question, moves: vec![book.to("shop", "west")] };
        let order = if freeze_first { vec![freeze, decide] } else { vec![decide, freeze] };
        book.log(order);
        assert_eq!(book.last("shop").is_none(), freeze_first);
    }
}

#[test]
fn decision_in_entry_that_closes_its_round_is_refused() {
    let (mut book, round) = TestLedger::ready();
    book.at += 5_000;
    let applied = book.decide(round, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(round)]);
}

#[test]
fn ledger_time_never_goes_back() {
    let mut book = TestLedger::new();
    book.pass(secs(60));
    let then = book.ledger.time();
    book.at = 5;
    book.log(vec![Command::Tick {}]);
    assert_eq!(book.ledger.time(), then);
}
