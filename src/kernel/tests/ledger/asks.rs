//! Tests of approval requests (asks), and of freezes and plane exclusions (drains) that expire.

use super::*;

fn ask_of(book: &TestLedger, id: AskId) -> ApprovalRequest {
    book.ledger.asks()[&id].as_ref().clone()
}

fn frozen(book: &TestLedger) -> bool {
    book.ledger.groups()[&group("shop")].frozen.is_some()
}

fn events(book: &TestLedger) -> Vec<String> {
    book.ledger.events().kept.iter().map(|event| event.text.legacy()).collect()
}

#[test]
fn approval_is_requested_once_and_only_if_votes_call_for_it() {
    let (mut book, question, ask) = TestLedger::asked();
    assert_eq!(ask_of(&book, ask).cause, "0 of 1 critical services up; web down on east");
    let moves = vec![book.to("shop", "west")];
    book.log(vec![Command::Ask { question, moves: moves.clone() }]);
    assert_eq!(book.ledger.asks().len(), 1, "the leader may say it twice");

    // No request is opened if the votes show a healthy plane, or if the confirmation round is
    // closed.
    let mut other = TestLedger::with(asking());
    other.log(vec![Command::Raise { ruleset: 3 }]);
    let well = other.ask("shop");
    other.all_vote(well, "web=uu");
    other.log(vec![Command::Ask { question: well, moves: moves.clone() }]);
    other.pass(secs(3600));
    other.log(vec![Command::Ask { question: well, moves }]);
    assert!(other.ledger.asks().is_empty());

    // An older ruleset refuses the command as unknown.
    let mut old = TestLedger::with(asking());
    let applied = old.log(vec![Command::AskOver { ask, why: Reason::default() }]);
    assert!(matches!(refused(&applied)[..], [RefusalReason::Unknown(_)]));
}

#[test]
fn approved_move_needs_health_votes_cast_after_the_approval() {
    let (mut book, round, ask) = TestLedger::asked();
    settle_done(&mut book, ask, true);
    assert!(matches!(ask_of(&book, ask).state, AskState::Approved { .. }));
    // The health votes from before the approval do not count.
    let applied = book.decide(round, "shop", "west");
    assert!(matches!(refused(&applied)[..], [RefusalReason::QuestionClosed(_)]), "{applied:?}");
    let anew = book.ask("shop");
    let applied = book.decide(anew, "shop", "west");
    assert!(matches!(refused(&applied)[..], [RefusalReason::Held(_)]), "nobody has voted yet");
    book.all_vote(anew, "web=du");
    book.decide(anew, "shop", "west");
    let id = book.last("shop").expect("it is moved");
    let switchover = &book.ledger.switchovers()[&id];
    assert_eq!(
        (switchover.kind, switchover.by.as_text().unwrap_or_default()),
        (Kind::Approved, "ann")
    );
    assert_eq!(ask_of(&book, ask).state, AskState::Switched { switchover: id });
    assert!(book.ledger.groups()[&group("shop")].automatic.is_empty(), "no budget is used");
    book.advance(id, Event::Route);
    assert_eq!(book.on("shop"), "west");
}

#[test]
fn round_that_follows_the_approval_in_its_entry_decides_from_ruleset_13() {
    for (ruleset, moves) in [(12, false), (13, true)] {
        let (mut book, _, ask) = TestLedger::asked();
        book.log(vec![Command::Raise { ruleset }]);
        let approval = book.answer(ask, true);
        book.log(vec![approval, question(&["shop"])]);
        let round = book.ledger.groups()[&group("shop")].question.unwrap();
        book.all_vote(round, "web=du");
        book.decide(round, "shop", "west");
        assert_eq!(book.last("shop").is_some(), moves, "ruleset {ruleset}");
    }
}

#[test]
fn no_group_stays_in_a_round_that_its_entry_has_closed_from_ruleset_13() {
    for (ruleset, stuck) in [(12, true), (13, false)] {
        let (mut book, _, ask) = TestLedger::asked();
        book.log(vec![Command::Raise { ruleset }]);
        book.pass(secs(30));
        let approval = book.answer(ask, true);
        let applied = book.log(vec![question(&["shop"]), approval, question(&["mail"])]);
        let round = |book: &TestLedger| book.ledger.groups()[&group("mail")].question;
        assert_eq!((round(&book).is_some(), refused(&applied).is_empty()), (stuck, stuck));
        book.log(vec![Command::Raise { ruleset: 13 }]);
        assert_eq!(round(&book), None);
    }
}

#[test]
fn approval_overrides_a_freeze_but_not_an_excluded_plane() {
    let (mut book, _, ask) = TestLedger::asked();
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    settle_done(&mut book, ask, true);
    let anew = book.ask("shop");
    book.all_vote(anew, "web=du");
    book.decide(anew, "shop", "west");
    assert!(book.last("shop").is_some(), "a person stands for it");

    // An approval does not override an excluded target.
    let (mut book, _, ask) = TestLedger::asked();
    settle_done(&mut book, ask, true);
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    let anew = book.ask("shop");
    book.all_vote(anew, "web=du");
    let applied = book.decide(anew, "shop", "west");
    assert!(matches!(refused(&applied)[..], [RefusalReason::Held(_)]), "{applied:?}");
    assert_eq!(book.last("shop"), None);
}

#[test]
fn request_closes_on_expiry_recovery_or_another_switchover() {
    let (mut book, _, ask) = TestLedger::asked();
    book.pass(secs(899));
    assert!(ask_of(&book, ask).state.live());
    book.pass(secs(1));
    let over = ask_of(&book, ask).state;
    assert_eq!(over, AskState::Over { why: "nobody answered in time".into() });
    assert_eq!(book.ledger.next_timer(), None);
    let answered = book.answer(ask, true);
    let refused = Outcome::Refused(RefusalReason::AskAnswered(ask, "over".to_owned()));
    assert_eq!(book.settle(answered), refused);

    let (_, again) = book.request_approval();
    let again = again.expect("the cause still stands");
    book.log(vec![Command::AskOver { ask: again, why: "well again".into() }]);
    assert_eq!(ask_of(&book, again).state, AskState::Over { why: "well again".into() });

    let (mut book, _, ask) = TestLedger::asked();
    book.all_report("web=uu");
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("a person may switch at any time")
    };
    assert_eq!(
        ask_of(&book, ask).state,
        AskState::Over { why: format!("{id} moves the group").into() }
    );
}

#[test]
fn denial_blocks_new_requests_until_it_expires() {
    let (mut book, question, ask) = TestLedger::asked();
    settle_done(&mut book, ask, false);
    let moves = vec![book.to("shop", "west")];
    book.log(vec![Command::Ask { question, moves }]);
    assert_eq!(book.ledger.asks().len(), 1);
    settle_done(&mut book, ask, false);
    let approve = book.answer(ask, true);
    let late = Outcome::Refused(RefusalReason::AskAnswered(ask, "denied".to_owned()));
    assert_eq!(book.settle(approve), late);
    book.pass(secs(900));
    let (_, again) = book.request_approval();
    assert!(again.is_some_and(|again| again != ask));
    let none = AskId { index: 9_999, nth: 0 };
    let answer = book.answer(none, true);
    assert_eq!(book.settle(answer), Outcome::Refused(RefusalReason::NoSuchAsk(none)));
}

#[test]
fn approval_expires_if_health_votes_do_not_confirm_the_failure() {
    let (mut book, _, ask) = TestLedger::asked();
    settle_done(&mut book, ask, true);
    let anew = book.ask("shop");
    book.all_vote(anew, "web=uu");
    book.pass(secs(3600));
    let AskState::Over { why } = ask_of(&book, ask).state else { panic!("it is over") };
    assert!(why.legacy().starts_with("approved, but"), "{why}");
    assert_eq!(book.on("shop"), "east");
}

#[test]
fn closed_approval_requests_are_retained_up_to_the_limit() {
    let (mut book, _, first) = TestLedger::asked();
    for _ in 0..limits::ASKS_KEPT + 1 {
        book.pass(secs(900));
        let (_, ask) = book.request_approval();
        assert!(ask.is_some());
    }
    let live = book.ledger.asks().values().filter(|ask| ask.state.live()).count();
    assert_eq!((live, book.ledger.asks().len()), (1, limits::ASKS_KEPT + 1));
    assert!(!book.ledger.asks().contains_key(&first));
}

#[test]
fn denial_expires_even_if_many_requests_follow_it() {
    for (ruleset, asks_again) in [(10, false), (11, true)] {
        let mut book = TestLedger::with(asking());
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=uu imap=uu");
        let denied = book.request_approval().1.expect("people are asked");
        settle_done(&mut book, denied, false);
        for _ in 0..limits::ASKS_KEPT + 2 {
            let switch = book.switch_command(Kind::Planned, "mail", "west");
            let Outcome::Asked(ask) = book.settle(Command::Propose(switch)) else {
                panic!("the proposal is refused")
            };
            settle_done(&mut book, ask, false);
        }
        book.pass(secs(900));
        let again = book.request_approval().1;
        assert_eq!(again.is_some_and(|ask| ask != denied), asks_again, "ruleset {ruleset}");
    }
}

#[test]
fn timed_freeze_and_plane_exclusion_record_their_author_and_expire() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 3 }]);
    let freeze = book.freeze_for(secs(60), false);
    let drain = book.drain_for("west", secs(30));
    book.log(vec![freeze, drain]);
    let placed = book.ledger.groups()[&group("shop")].frozen_by.clone().expect("it says who");
    assert_eq!(placed.by, "operator");
    assert_eq!(placed.until_wall, Some(WallTime(book.ledger.wall().0 + 60_000)));
    book.pass(secs(29));
    assert_eq!((frozen(&book), book.ledger.drained().len()), (true, 1));
    book.pass(secs(1));
    assert_eq!((frozen(&book), book.ledger.drained().len()), (true, 0));
    book.pass(secs(30));
    assert!(!frozen(&book) && book.ledger.drains().is_empty());
    let reported = events(&book).join("\n");
    assert!(reported.contains("west may be chosen again: the drain's time is over"), "{reported}");
    assert!(reported.contains("2 groups thawed: the freeze's time is over"), "{reported}");
    // A freeze without a duration never expires.
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    book.pass(secs(86_400));
    assert!(frozen(&book));
}

#[test]
fn thaw_invalidates_health_votes_cast_during_the_freeze() {
    for by_time in [false, true] {
        let mut book = TestLedger::new();
        book.log(vec![Command::Raise { ruleset: 3 }]);
        let freeze = book.freeze_for(secs(1), false);
        book.log(vec![freeze]);
        let round = book.ask("shop");
        book.all_vote(round, "web=du");
        let applied = book.decide(round, "shop", "west");
        assert!(matches!(refused(&applied)[..], [RefusalReason::Held(_)]), "{applied:?}");
        if by_time {
            book.pass(secs(1));
        } else {
            let thaw = book.freeze(false);
            book.log(vec![thaw]);
        }
        assert!(!frozen(&book));
        let applied = book.decide(round, "shop", "west");
        let refused = refused(&applied);
        assert!(matches!(refused[..], [RefusalReason::QuestionClosed(_)]), "{refused:?}");
    }
}

#[test]
fn freeze_stops_a_running_switchover_only_with_abort() {
    for (abort, ends) in [(false, State::Prechecking), (true, State::Undone)] {
        let (mut book, round) = TestLedger::ready();
        book.log(vec![Command::Raise { ruleset: 3 }]);
        book.decide(round, "shop", "west");
        let id = book.last("shop").expect("it was decided");
        let freeze = book.freeze_for(secs(60), abort);
        book.log(vec![freeze]);
        assert_eq!(book.state(id), ends);
        book.advance(id, Event::Route);
        assert_eq!(book.on("shop"), if abort { "east" } else { "west" });
    }
    // A freeze does not roll back a route that has already changed.
    let (mut book, round) = TestLedger::ready();
    book.log(vec![Command::Raise { ruleset: 3 }]);
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("it was decided");
    book.advance(id, Event::Route);
    let freeze = book.freeze_for(secs(60), true);
    book.log(vec![freeze]);
    assert_eq!((book.state(id), book.on("shop").as_str()), (State::Routing, "west"));
}

fn settle_done(book: &mut TestLedger, ask: AskId, approve: bool) {
    let answer = book.answer(ask, approve);
    assert_eq!(book.settle(answer), Outcome::Done {});
}
