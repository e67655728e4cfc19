//! Tests of failover notifications and of the recorded reason for a delayed failover.

use biplane_kernel::ledger::FAILBACK;

use super::*;

/// Returns a ledger with an alarm receiver. Automatic failover is on for `shop`, `mail` and `more`
/// additional groups.
fn book_with_groups(ruleset: u32, more: usize) -> TestLedger {
    let mut cluster = Cluster { notify: asking().notify, ..cluster() };
    for name in (0..more).map(|number| format!("g{number}")) {
        let served = Service {
            critical: true,
            checks: BTreeMap::new(),
            require: Require::All,
            calls: Vec::new(),
        };
        cluster.services.insert(service(&name), served);
        cluster.groups.insert(group(&name), settings(&[&name]));
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset }]);
    book
}

fn names(more: usize) -> Vec<String> {
    (0..more).map(|number| format!("g{number}")).collect()
}

/// Fails these groups over to `west` in a single decision.
fn fail_over_groups(book: &mut TestLedger, names: &[String]) -> Vec<SwitchoverId> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let index = book.ledger.index() + 1;
    book.log(vec![question(&names)]);
    let asked = QuestionId { term: 1, index };
    let output: Vec<String> = names.iter().map(|name| format!("{name}=du")).collect();
    book.all_vote(asked, &output.join(" "));
    let moves = names.iter().map(|name| book.to(name, "west")).collect();
    let applied = book.log(vec![Command::Decide { question: asked, moves }]);
    assert_eq!(refused(&applied), Vec::<&RefusalReason>::new());
    names.iter().map(|name| book.last(name).expect("it is decided")).collect()
}

fn arrive(book: &mut TestLedger, id: SwitchoverId) {
    for event in [Event::Route, Event::Verify, Event::Verified] {
        assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
    }
}

/// Returns the phase and text of each failover notification.
fn notices(book: &TestLedger) -> Vec<(&'static str, String)> {
    let notices = book.ledger.alarms_kept().notices.iter();
    let failovers = notices.filter(|notice| notice.alarm.condition.kind == AlarmKind::Failover);
    let output = |notice: &std::sync::Arc<Notice>| {
        (notice.phase.as_str(), notice.alarm.condition.text.legacy())
    };
    failovers.map(output).collect()
}

#[test]
fn failover_notice_leaves_out_service_with_minority_of_votes() {
    let mut book = book_with_groups(RULESET, 0);
    let round = book.ask("shop");
    let votes = [(1, "web=du stats=du"), (2, "web=du")];
    let votes = votes.map(|(observer, output)| book.ballot(round, observer, output));
    book.log(votes.to_vec());
    book.decide(round, "shop", "west");
    let begun = "shop fails over from east to west: web is down on east (2 of 3 observers)";
    assert_eq!(notices(&book), [("raised", begun.to_owned())]);
}

#[test]
fn failover_is_notified_at_start_and_end() {
    let mut book = book_with_groups(8, 0);
    let round = book.ask("shop");
    let votes = [(1, "web=du"), (2, "web=du"), (3, "web=uu")];
    let votes = votes.map(|(observer, output)| book.ballot(round, observer, output));
    book.log(votes.to_vec());
    book.decide(round, "shop", "west");
    let begun = "shop fails over from east to west: web is down on east (2 of 3 observers)";
    assert_eq!(notices(&book), [("raised", begun.to_owned())]);
    let id = book.last("shop").expect("it is decided");
    book.advance(id, Event::Route);
    book.at += 4_000;
    book.advance(id, Event::Verify);
    assert_eq!(notices(&book).len(), 1, "it goes on");
    book.advance(id, Event::Verified);
    let ended =
        "shop has moved from east to west, and is served there, 4.0 s after the fault at the most";
    assert_eq!(notices(&book)[1..], [("cleared", ended.to_owned())]);
    assert!(book.ledger.alarms_kept().open.is_empty());
}

#[test]
fn no_failover_notification_for_manual_switchover_or_older_ruleset() {
    let mut book = book_with_groups(8, 0);
    book.all_report("web=uu imap=uu");
    book.switch(Kind::Planned, "shop", "west");
    assert_eq!(notices(&book), []);
    let mut book = book_with_groups(7, 1);
    let ids = fail_over_groups(&mut book, &names(1));
    arrive(&mut book, ids[0]);
    assert_eq!(notices(&book), []);
}

#[test]
fn failovers_beyond_the_limit_share_one_notification() {
    let few = limits::FAILOVERS_TOLD;
    let mut book = book_with_groups(8, few);
    for id in fail_over_groups(&mut book, &names(few)) {
        arrive(&mut book, id);
    }
    assert_eq!(notices(&book).len(), 2 * few);

    let mut book = book_with_groups(8, 500);
    let ids = fail_over_groups(&mut book, &names(500)[..400]);
    let [(phase, text)] = &notices(&book)[..] else { panic!("{:?}", notices(&book)) };
    assert!(*phase == "raised" && text.contains("400 groups"), "{text}");
    assert!(text.contains("g0, g1, g2 and 397 more"), "{text}");
    // Later failovers join the shared alarm, which is cleared when the last of them ends.
    let later = fail_over_groups(&mut book, &names(500)[400..]);
    ids.iter().for_each(|id| arrive(&mut book, *id));
    assert_eq!(notices(&book).len(), 1);
    book.advance(later[0], Event::Abandon);
    later[1..].iter().for_each(|id| arrive(&mut book, *id));
    let reported = notices(&book);
    let [_, (phase, text)] = &reported[..] else { panic!("{reported:?}") };
    assert!(*phase == "cleared" && text.starts_with("499 groups have moved from east"), "{text}");
    assert!(text.contains("1 did not move to the end: g400"), "{text}");
}

#[test]
fn successive_failovers_beyond_the_limit_share_one_notification() {
    let few = limits::FAILOVERS_TOLD;
    let mut book = book_with_groups(8, few + 3);
    for name in names(few + 3) {
        fail_over_groups(&mut book, &[name]);
    }
    assert_eq!(notices(&book).len(), few + 1);
}

#[test]
fn stuck_failover_notification_says_what_to_do() {
    let mut book = book_with_groups(8, 1);
    let id = fail_over_groups(&mut book, &names(1))[0];
    book.advance(id, Event::Route);
    book.advance(id, Event::Verify);
    let proof = None;
    let converging = Vec::new();
    let question = None;
    let note = "no gateway follows: see their logs".to_owned();
    let switchover = id;
    let event = Event::Strand;
    book.log(vec![Command::Advance {
        switchover,
        event,
        question,
        proof,
        converging,
        note: note.into(),
        verification: None,
    }]);
    let (_, text) = notices(&book).pop().expect("it has ended");
    assert!(text.contains("is stuck, and a person has to act: no gateway follows"), "{text}");
}

#[test]
fn automatic_failback_is_notified() {
    let mut cluster = Cluster { notify: asking().notify, ..cluster() };
    for group in cluster.groups.values_mut() {
        group.policy.failback = Some(secs(60));
        group.policy.flap_limit = None;
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 8 }]);
    book.all_report("web=du imap=uu");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("it is decided");
    arrive(&mut book, id);
    book.all_report("web=uu");
    book.pass(secs(61));
    let home = book.last("shop").expect("it goes");
    assert_eq!(book.ledger.switchovers()[&home].by, FAILBACK);
    let (_, text) = notices(&book).pop().expect("it is told");
    assert_eq!(text, "shop goes home from west to east: east has been well for 1 min");
}

#[test]
fn failover_record_names_cause_of_significant_delay() {
    let delayed = |ruleset: u32, waits: u64| {
        let mut book = book_with_groups(ruleset, 0);
        book.all_report("web=uu imap=uu");
        let freeze = book.freeze(true);
        book.log(vec![freeze]);
        book.all_report("web=du");
        let asked = book.ask("shop");
        book.all_vote(asked, "web=du");
        assert!(!refused(&book.decide(asked, "shop", "west")).is_empty(), "it is frozen");
        book.pass(Duration::from_millis(waits));
        let thaw = book.freeze(false);
        book.log(vec![thaw]);
        let open = book.ledger.groups()[&group("shop")].question;
        let asked = open.unwrap_or_else(|| book.ask("shop"));
        book.all_vote(asked, "web=du");
        assert_eq!(refused(&book.decide(asked, "shop", "west")), Vec::<&RefusalReason>::new());
        let last = book.last("shop").expect("it is decided");
        book.ledger.switchovers()[&last].impact.delayed.clone()
    };
    let reported = u64::try_from(limits::DELAY_TOLD.as_millis()).expect("a short time");
    let delay = delayed(8, 8_000).expect("it was delayed");
    assert!(delay.ms == 8_000 && delay.why.legacy().contains("release"), "{delay:?}");
    assert!(delayed(8, reported).is_some());
    assert_eq!(delayed(8, reported - 1), None);
    assert_eq!(delayed(7, 8_000), None);
}

#[test]
fn stored_delay_reasons_are_bounded() {
    let mut book = book_with_groups(8, 0);
    book.all_report("web=uu imap=uu");
    book.all_report("web=du");
    for number in 1..=limits::DELAYS_KEPT + 1 {
        let mut freeze = book.freeze(true);
        if let Command::Freeze { reason, .. } = &mut freeze {
            *reason = "x".repeat(number);
        }
        book.log(vec![freeze]);
        book.ask("shop");
        book.pass(secs(6));
        let kept = book.ledger.groups()[&group("shop")].delays.len();
        assert_eq!(kept, number.min(limits::DELAYS_KEPT));
    }
}

#[test]
fn decision_about_many_groups_changes_their_routes_in_the_same_entry() {
    let many = limits::ROUTED_TOGETHER;
    for (ruleset, count, state, on) in [
        (13, many, State::Routing, "west"),
        (13, many - 1, State::Prechecking, "east"),
        (12, many, State::Prechecking, "east"),
    ] {
        let mut book = book_with_groups(ruleset, count);
        let ids = fail_over_groups(&mut book, &names(count));
        for (id, name) in ids.into_iter().zip(names(count)) {
            assert_eq!((book.state(id), book.on(&name).as_str()), (state, on), "{ruleset} {count}");
        }
    }
}

#[test]
fn groups_of_one_decision_get_the_records_that_they_would_get_alone() {
    let record = |count| {
        let mut book = book_with_groups(13, count);
        let id = fail_over_groups(&mut book, &names(count))[0];
        if book.state(id) == State::Prechecking {
            book.advance(id, Event::Route);
        }
        let state = &book.ledger.groups()[&group("g0")];
        let budget_and_cooldown = (state.automatic.len(), state.changed_at.is_some(), state.cut);
        (book.ledger.switchovers()[&id].clone(), book.epoch("g0"), budget_and_cooldown)
    };
    assert_eq!(record(limits::ROUTED_TOGETHER), record(1));
}

#[test]
fn group_that_its_policy_holds_stays_while_the_others_of_the_decision_move() {
    let names = names(limits::ROUTED_TOGETHER);
    let mut book = book_with_groups(13, names.len());
    let asked = QuestionId { term: 1, index: book.ledger.index() + 1 };
    book.log(vec![question(&names.iter().map(String::as_str).collect::<Vec<_>>())]);
    let vote = |name: &String| format!("{name}={}", if name == "g3" { "dd" } else { "du" });
    book.all_vote(asked, &names.iter().map(vote).collect::<Vec<_>>().join(" "));
    let moves = names.iter().map(|name| book.to(name, "west")).collect();
    let applied = book.log(vec![Command::Decide { question: asked, moves }]);
    assert!(matches!(refused(&applied)[..], [RefusalReason::Held(_)]), "{applied:?}");
    let stayed: Vec<&String> = names.iter().filter(|name| book.on(name) == "east").collect();
    assert_eq!(stayed, ["g3"]);
}
