//! Tests of the steps of a switchover, and of route epochs and zone serials.

use super::*;

/// Returns a forced switchover of `shop` that has been routed and is being verified.
fn verifying() -> (TestLedger, SwitchoverId) {
    let mut book = TestLedger::new();
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    for event in [Event::Route, Event::Verify] {
        assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
    }
    (book, id)
}

#[test]
fn newer_switchover_overtakes_verifying_or_stuck_one() {
    for strand in [false, true] {
        let (mut book, old) = verifying();
        if strand {
            book.advance(old, Event::Strand);
        }
        let Outcome::Switchover(new, false) = book.switch(Kind::Forced, "shop", "east") else {
            panic!("accepted")
        };
        assert_eq!((book.state(old), book.state(new)), (State::Overtaken, State::Prechecking));
        assert!(book.ledger.switchovers()[&old].outcome.legacy().contains(&new.to_string()));
        let applied = book.advance(old, Event::Verified);
        assert_eq!(refused(&applied), [&RefusalReason::NotNow(State::Overtaken)]);
    }
}

#[test]
fn undo_needs_healthy_source_and_raises_epoch() {
    let (mut book, id) = verifying();
    let applied = book.advance(id, Event::Undo);
    assert!(matches!(refused(&applied)[..], [RefusalReason::TargetNotUp(_)]), "{applied:?}");
    book.all_report("web=gu");
    assert!(matches!(refused(&book.advance(id, Event::Undo))[..], [RefusalReason::TargetNotUp(_)]));
    book.all_report("web=uu");
    assert!(refused(&book.advance(id, Event::Undo)).is_empty());
    assert_eq!((book.on("shop").as_str(), book.epoch("shop").counter), ("east", 3));
    assert!(book.ledger.in_flight(&group("shop")));
    book.advance(id, Event::UndoRouted);
    assert_eq!(book.state(id), State::Undone);
}

#[test]
fn planned_switchover_changes_route_only_if_open_round_confirms_healthy_target() {
    let mut book = TestLedger::new();
    let Outcome::Switchover(id, _) = book.switch(Kind::Planned, "shop", "west") else {
        panic!("accepted")
    };
    let applied = book.log(vec![advance(id, Event::Route, None)]);
    assert!(matches!(refused(&applied)[..], [RefusalReason::QuestionClosed(_)]));
    let q = book.ask("shop");
    let applied = book.log(vec![advance(id, Event::Route, Some(q))]);
    assert!(matches!(refused(&applied)[..], [RefusalReason::TargetNotUp(_)]));
    book.all_vote(q, "web=uu");
    assert!(refused(&book.log(vec![advance(id, Event::Route, Some(q))])).is_empty());
    assert_eq!(book.on("shop"), "west");
    assert!(!book.ledger.groups()[&group("shop")].cut, "planned connections drain");
}

#[test]
fn failover_does_not_change_route_if_source_plane_has_recovered() {
    let (mut book, round) = TestLedger::ready();
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("a switchover");
    book.all_vote(round, "web=uu");
    let applied = book.advance(id, Event::Route);
    assert!(matches!(refused(&applied)[..], [RefusalReason::Held(_)]), "{applied:?}");
    assert_eq!(book.on("shop"), "east");
}

#[test]
fn new_leader_cannot_route_on_votes_of_earlier_term() {
    let (mut book, round) = TestLedger::ready();
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("a switchover");
    book.term = 2;
    let applied = book.log(vec![advance(id, Event::Route, Some(round))]);
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(round)]);
    let q = book.ask("shop");
    book.all_vote(q, "web=du");
    book.log(vec![advance(id, Event::Route, Some(q))]);
    let made = &book.ledger.switchovers()[&id];
    assert_eq!((made.routed_in(), made.question), (Some(2), Some(q)));
}

#[test]
fn steps_of_an_unknown_switchover_are_refused() {
    let mut book = TestLedger::new();
    let id = SwitchoverId { index: 77, nth: 0 };
    let applied = book.log(vec![advance(id, Event::Route, None)]);
    assert_eq!(refused(&applied), [&RefusalReason::NoSuchSwitchover(id)]);
}

#[test]
fn serial_grows_by_one_with_each_entry_that_changes_its_zone() {
    let (mut book, round) = TestLedger::ready();
    let serials = |book: &TestLedger| {
        (book.ledger.serials()["shop.test"], book.ledger.serials()["mail.test"])
    };
    assert_eq!(serials(&book), (1, 1));
    book.decide(round, "shop", "west");
    let shop = book.last("shop").expect("a switchover");
    assert_eq!(serials(&book), (1, 1), "a decision alone changes no record");
    book.all_report("web=uu imap=uu");
    // A route change and its undo in one entry raise the serial only once.
    let there = Event::Route;
    let back = Event::Undo;
    let steps = [there, Event::Verify, back].map(|event| advance(shop, event, Some(round)));
    let applied = book.log(steps.to_vec());
    assert!(refused(&applied).is_empty(), "{applied:?}");
    assert_eq!(serials(&book), (2, 1));
    let revision = book.ledger.revision();
    book.advance(shop, Event::UndoRouted);
    assert_eq!((serials(&book), book.ledger.revision()), ((2, 1), revision));
    let Outcome::Switchover(mail, _) = book.switch(Kind::Forced, "mail", "west") else {
        panic!("accepted")
    };
    book.advance(mail, Event::Route);
    assert_eq!(serials(&book), (2, 2));
    assert_eq!(book.ledger.revision(), book.ledger.index());
}

#[test]
fn change_of_leader_during_switchover_is_recorded() {
    let (mut book, id) = verifying();
    book.term += 1;
    book.log(vec![Command::Tick {}]);
    let steps = |book: &TestLedger| -> Vec<String> {
        book.ledger.switchovers()[&id].steps.iter().map(|step| step.step.clone()).collect()
    };
    assert_eq!(steps(&book).last().map(String::as_str), Some("leader-changed"));
    assert!(refused(&book.advance(id, Event::Verified)).is_empty());
    // A finished switchover records no more changes of leader. In a running one, many changes of
    // leader still leave room for its own steps.
    book.term += 1;
    book.log(vec![Command::Tick {}]);
    assert_eq!(steps(&book).last().map(String::as_str), Some("verified"));
    let (mut book, id) = verifying();
    for _ in 0..20 {
        book.term += 1;
        book.log(vec![Command::Tick {}]);
    }
    assert!(refused(&book.advance(id, Event::Verified)).is_empty());
    let last = book.ledger.switchovers()[&id].steps.last().map(|step| step.step.clone());
    assert_eq!(last.as_deref(), Some("verified"));
}

/// The recorded conditions (guards) must not follow later changes of the group or the
/// configuration.
#[test]
fn record_keeps_conditions_as_they_were_at_decision() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 3 }]);
    let question = book.ask("shop");
    book.all_vote(question, "web=du");
    let moves = vec![book.to("shop", "west")];
    book.log(vec![Command::Decide { question, moves }]);
    let id = book.last("shop").expect("decided");
    let conditions =
        |book: &TestLedger| book.ledger.switchovers()[&id].guards.clone().expect("kept");
    let then = conditions(&book);
    assert_eq!((then.ruleset, then.config, then.mode.as_str()), (3, 1, "auto"));
    assert!(then.source_out && then.target_good && then.two_sites_voted, "{then:?}");
    assert!(!then.in_flight && !then.approved && !then.unstable, "{then:?}");
    assert_eq!(then.source, "0 of 1 critical services up; web down");
    let policy = &cluster().groups["shop"].policy;
    assert_eq!(u128::from(then.dwell_ms), policy.dwell.as_millis());
    let budget = policy.budget.expect("there is one");
    assert_eq!((then.budget, then.budget_used), (Some(budget.switches), 0));
    assert_eq!((then.dwell_left_ms, then.budget_left_ms), (0, 0));
    assert_eq!((&then.frozen, &then.drained), (&None, &None));

    book.log(vec![advance(id, Event::Route, Some(question))]);
    let freeze = book.freeze(true);
    let drain = book.drain("west", true);
    book.log(vec![freeze, drain]);
    book.configure(wider());
    assert_eq!(conditions(&book), then);
    let now = book.ledger.guards(&group("shop"), Evidence::Reports).expect("a known group");
    assert!(now.frozen.is_some() && now.dwell_left_ms > 0 && now.budget_used == 1, "{now:?}");

    // Snapshots include the `guards` field, and a snapshot without it still loads.
    let bytes = book.ledger.to_bytes();
    assert_eq!(Ledger::from_bytes(&bytes).expect("it reads"), book.ledger);
    let mut plain: serde_json::Value = serde_json::from_slice(&bytes).expect("JSON");
    let records = plain["ledger"]["switchovers"].as_object_mut().expect("by id");
    records.values_mut().for_each(|record| {
        record.as_object_mut().expect("a record").remove("guards").expect("it was there");
    });
    let read = Ledger::from_bytes(plain.to_string().as_bytes()).expect("it reads");
    assert_eq!(read.switchovers()[&id].guards, None);
}

/// Versions without the `guards` field must reach the same state as versions with it.
#[test]
fn older_ruleset_records_no_conditions() {
    let (mut book, question) = TestLedger::ready();
    assert!(book.ledger.ruleset() < 3);
    let moves = vec![book.to("shop", "west")];
    book.log(vec![Command::Decide { question, moves }]);
    let id = book.last("shop").expect("decided");
    assert_eq!(book.ledger.switchovers()[&id].guards, None);
    assert!(!String::from_utf8(book.ledger.to_bytes()).expect("JSON").contains("\"guards\""));
}

#[test]
fn manual_switchover_records_conditions_that_would_block_failover() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 3 }]);
    let freeze = book.freeze(true);
    let drain = book.drain("west", true);
    book.log(vec![freeze, drain]);
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let then = book.ledger.switchovers()[&id].guards.clone().expect("kept");
    assert!(then.frozen.is_some() && then.drained.is_some(), "{then:?}");
    assert!(!then.source_out && !then.target_good, "{then:?}");
}

#[test]
fn site_votes_against_the_source_only_with_a_state_that_means_failure() {
    for (third, degraded_is_out, counts) in [
        ("web=du", false, true),
        ("web=uu", true, false),
        ("web=gu", false, false),
        ("web=gu", true, true),
    ] {
        let mut cluster = cluster();
        cluster.groups.get_mut(&group("shop")).unwrap().policy.degraded_is_out = degraded_is_out;
        let mut book = TestLedger::with(cluster);
        book.report(2, "web=du");
        book.report(3, third);
        let facts = book.ledger.facts(&group("shop"), Evidence::Reports).unwrap();
        assert_eq!(facts.two_sites_voted, counts, "{third}, {degraded_is_out}");
    }
}
