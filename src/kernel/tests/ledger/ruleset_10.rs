//! Tests of ruleset 10, which adds timestamps and events for verdicts, and idempotency keys for
//! every command.

use super::golden::golden;
use super::*;

fn raised(cluster: Cluster) -> TestLedger {
    let mut book = TestLedger::with(cluster);
    book.forms.stop();
    book.log(vec![Command::Raise { ruleset: 10 }]);
    book
}

fn health(book: &TestLedger) -> Vec<String> {
    let events = book.ledger.events().kept.iter().filter(|it| it.kind == EventKind::Health);
    events.map(|event| event.text.to_string()).collect()
}

fn since(book: &TestLedger, plane: usize) -> Option<WallTime> {
    book.ledger.verdict_since(&service("web"), plane)
}

/// Returns a freeze or thaw command with an idempotency key. `on` also serves as the request body.
fn keyed_freeze(book: &mut TestLedger, who: &str, key: &str, on: bool) -> Command {
    let mut command = book.freeze(on);
    if let Command::Freeze { request, .. } = &mut command {
        request.client = Some(ClientKey::new(who, key, &[u8::from(on)]));
    }
    command
}

fn frozen(book: &TestLedger) -> bool {
    book.ledger.groups()[&group("shop")].frozen.is_some()
}

#[test]
fn verdict_is_dated_by_report_that_completes_majority() {
    let mut book = raised(cluster());
    book.all_report("web=uu");
    let first = book.ledger.wall();
    assert_eq!(health(&book), [""; 0], "that a new service works is no event");
    book.pass(secs(5));
    book.report(1, "web=du");
    assert_eq!(since(&book, 0), Some(first));
    book.pass(secs(5));
    book.report(2, "web=du");
    let failed = book.ledger.wall();
    book.pass(secs(5));
    book.report(3, "web=du");
    assert_eq!([since(&book, 0), since(&book, 1)], [Some(failed), Some(first)]);
    assert_eq!(health(&book), ["web is down on east"]);
    let event = book.ledger.events().kept.back().expect("an event").shown();
    let About { service, plane, verdict, .. } = *event.about.expect("it is structured");
    assert_eq!([service, plane, verdict].map(Option::unwrap_or_default), ["web", "east", "down"]);
    assert_eq!(event.group, Some(group("shop")));
}

#[test]
fn lost_observers_change_verdicts_too() {
    let mut book = raised(cluster());
    book.all_report("web=u?");
    let lost = |id| Command::ObserverLost { observer: MemberId(id), incarnation: Incarnation(1) };
    book.log(vec![lost(1), lost(2)]);
    book.report(1, "");
    assert_eq!(health(&book), ["too few observers can check web on east", "web is up on east"]);
}

#[test]
fn changed_check_causes_no_event_about_observers_from_ruleset_13() {
    for (ruleset, events) in [(12, 2), (13, 0)] {
        let mut book = raised(cluster());
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=uu");
        let mut changed = cluster();
        changed.services.get_mut(&service("web")).expect("a service").require = Require::Any;
        assert_eq!(book.configure(changed), Outcome::Configured(2));
        assert_eq!(
            book.ledger.verdicts(&service("web")),
            [biplane_kernel::health::Verdict::NoData; 2]
        );
        assert_eq!(health(&book).len(), events, "{:?}", health(&book));
    }
}

#[test]
fn verdict_predating_ruleset_10_has_no_time_or_event() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 9 }]);
    book.all_report("web=du");
    assert!(!String::from_utf8_lossy(&book.ledger.to_bytes()).contains("verdicts"));
    book.log(vec![Command::Raise { ruleset: 10 }]);
    book.all_report("web=du");
    assert_eq!((since(&book, 0), health(&book).len()), (None, 0));
    book.all_report("web=uu");
    assert_eq!(since(&book, 0), Some(book.ledger.wall()));
    assert_eq!(health(&book), ["web is up on east"]);
}

#[test]
fn flapping_service_has_few_events_until_it_is_stable() {
    let mut book = raised(cluster());
    for _ in 0..30 {
        book.all_report("web=du");
        book.all_report("web=uu");
    }
    let reported = health(&book);
    assert_eq!(reported.len(), usize::from(limits::VERDICT_CHANGES_TOLD) + 1);
    assert!(reported[reported.len() - 1].starts_with("web is flapping on east"), "{reported:?}");
    book.pass(limits::VERDICT_STABLE);
    book.all_report("web=du");
    assert_eq!(health(&book)[reported.len()..], ["web is down on east"]);
}

#[test]
fn plane_that_fails_with_many_services_has_one_event() {
    let mut many = cluster();
    let web = many.services[&service("web")].clone();
    let names: Vec<String> = (10..30).map(|n| format!("s{n}")).collect();
    for name in &names {
        many.services.insert(service(name), web.clone());
        many.groups.get_mut(&group("shop")).expect("a group").services.push(service(name));
    }
    let mut book = raised(many);
    book.all_report(&names.iter().map(|name| format!("{name}=du ")).collect::<String>());
    let reported =
        "20 services changed to down on east: s10, s11, s12, s13, s14, s15, s16, s17 and 12 more";
    assert_eq!(health(&book), [reported]);
    let mut fewer = cluster();
    fewer.services.remove(&service("s10"));
    assert_eq!(book.configure(fewer), Outcome::Configured(2));
    assert_eq!(book.ledger.verdict_since(&service("s10"), 0), None, "it is forgotten");
}

#[test]
fn command_with_known_idempotency_key_is_not_run_again() {
    let mut book = raised(cluster());
    let mut send = |who, key, on| {
        let command = keyed_freeze(&mut book, who, key, on);
        // Round-trip through a snapshot, to check that the keys survive it.
        book.ledger = Ledger::from_bytes(&book.ledger.to_bytes()).expect("a snapshot");
        (book.settle(command), frozen(&book))
    };
    assert_eq!(send("ann", "k1", true), (Outcome::Done {}, true));
    assert_eq!(send("bob", "k1", false), (Outcome::Done {}, false), "bob has keys of his own");
    let reused = Outcome::Refused(RefusalReason::KeyReused(String::new()));
    assert_eq!(send("ann", "k1", false), (reused, false));
    assert_eq!(send("ann", "k1", true), (Outcome::Done {}, false), "a late repetition");
    assert_eq!(send("ann", "k2", true), (Outcome::Done {}, true));
}

#[test]
fn events_name_their_author_and_their_switchover() {
    let mut book = raised(cluster());
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("a forced switch is accepted");
    };
    let about = |book: &TestLedger| {
        let newest = book.ledger.events().kept.iter().rfind(|it| it.kind != EventKind::Route);
        *newest.expect("an event").shown().about.expect("it is structured")
    };
    let by = Some("operator".to_owned());
    let plane = Some("west".to_owned());
    let started = About { by: by.clone(), plane, switchover: Some(id), ..About::default() };
    assert_eq!(about(&book), started);
    let freeze = book.freeze(true);
    book.settle(freeze);
    assert_eq!(about(&book), About { by: by.clone(), ..About::default() });
    let proposal = book.switch_command(Kind::Forced, "mail", "west");
    let Outcome::Asked(ask) = book.settle(Command::Propose(proposal)) else { panic!("it asks") };
    assert_eq!(about(&book), About { by, ask: Some(ask), ..About::default() });
}

#[test]
fn golden_log_of_ruleset_10_ends_in_its_golden_snapshot() {
    let mut book = TestLedger::empty();
    let mut written = Vec::new();
    let mut commands = vec![
        Command::Raise { ruleset: 9 },
        Command::Configure(Box::new(cluster())),
        report(1, (1, 1), false, "web=uu"),
        report(2, (1, 1), false, "web=uu"),
        Command::Raise { ruleset: 10 },
        report(1, (1, 2), false, "web=du"),
        report(2, (1, 2), false, "web=du"),
    ];
    commands.extend([true, true, false].map(|on| keyed_freeze(&mut book, "ann", "key", on)));
    for command in commands {
        written.extend(book.entry(vec![command]));
        written.push(b'\n');
    }
    let log = golden("ruleset-10.log", &written);
    assert_eq!(log, written);
    let mut ledger = Ledger::default();
    for entry in log.trim_ascii_end().split(|byte| *byte == b'\n') {
        ledger.apply(ledger.index() + 1, 1, entry);
    }
    let snapshot = golden("snapshot-10.json", &ledger.to_bytes());
    assert_eq!(snapshot, ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(ledger));
}
