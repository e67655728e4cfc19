//! Tests of incidents, of announced work, and of the command that cures an outage.

use std::sync::Arc;

use super::golden::golden;
use super::*;

fn book() -> TestLedger {
    book_with(asking())
}

fn book_with(cluster: Cluster) -> TestLedger {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 14 }, Command::Configure(Box::new(cluster))]);
    book.pass(secs(60));
    book.all_report("web=uu imap=uu");
    book
}

/// Raises an alarm about a group, or about a host if there is none.
fn raise(book: &mut TestLedger, kind: AlarmKind, of: Option<&str>) -> Arc<Alarm> {
    let subject = of.unwrap_or("b");
    let raised = vec![Condition { group: of.map(group), ..condition(kind, subject) }];
    book.log(vec![Command::Alarms { raised, cleared: Vec::new() }]);
    Arc::clone(book.ledger.alarms_kept().about(kind, subject).unwrap())
}

fn clear(book: &mut TestLedger, alarm: &Alarm) {
    book.log(vec![Command::Alarms { raised: Vec::new(), cleared: vec![alarm.id] }]);
}

fn notices_for_people(book: &TestLedger) -> Vec<(AlarmKind, Phase)> {
    let notices = book.ledger.alarms_kept().notices.iter();
    let notices = notices.filter(|it| it.only_for != Some(Readers::Programs));
    notices.map(|it| (it.alarm.condition.kind, it.phase)).collect()
}

#[test]
fn symptoms_of_one_fault_are_one_incident_and_a_ticket_that_outlasts_it_is_sent() {
    let mut book = book();
    let first = raise(&mut book, AlarmKind::GatewayLost, None);
    let second = raise(&mut book, AlarmKind::Agent, Some("shop"));
    let ticket = raise(&mut book, AlarmKind::NotReady, Some("shop"));
    assert_eq!([second.incident, ticket.incident], [first.incident; 2]);
    clear(&mut book, &first);
    assert_eq!(notices_for_people(&book), [(AlarmKind::GatewayLost, Phase::Raised)]);
    clear(&mut book, &second);
    let last = [(AlarmKind::Agent, Phase::Cleared), (AlarmKind::NotReady, Phase::Raised)];
    assert_eq!(notices_for_people(&book)[1..], last);
}

#[test]
fn unrelated_group_and_an_outage_during_an_old_incident_page_anew() {
    let mut book = book();
    let old = raise(&mut book, AlarmKind::Agent, Some("shop"));
    let other = raise(&mut book, AlarmKind::Held, Some("mail"));
    book.pass(limits::INCIDENT_GATHERS + secs(1));
    let outage = raise(&mut book, AlarmKind::UsersFail, Some("shop"));
    for alarm in [old, other, outage] {
        assert_eq!(alarm.incident.map(|it| it.id), Some(alarm.id));
    }
}

#[test]
fn cure_ends_an_exclusion_only_while_that_would_help() {
    let mut book = book();
    let cure =
        |book: &TestLedger| book.ledger.cure(&group("shop")).map(|it| it.arguments().join(" "));
    let exclusion = book.drain("west", true);
    book.log(vec![exclusion]);
    assert_eq!(cure(&book), None, "the group is healthy");
    book.all_report("web=du imap=uu");
    assert_eq!(cure(&book).unwrap(), "biplane include west");
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    assert_eq!(cure(&book).unwrap(), "biplane include west", "the exclusion comes first");
    book.all_report("web=dd imap=uu");
    assert_eq!(cure(&book), None, "the other plane is down too");
}

#[test]
fn cure_of_an_observed_group_is_the_most_careful_switch() {
    let mut observed = asking();
    observed.groups.values_mut().for_each(|it| it.policy.mode = Mode::Observe);
    let mut book = book_with(observed);
    book.all_report("web=du imap=uu");
    let cure = book.ledger.cure(&group("shop")).map(|it| it.arguments().join(" "));
    assert_eq!(cure.as_deref(), Some("biplane switch shop --to west"));
}

#[test]
fn end_of_work_that_was_not_announced_keeps_an_exclusion() {
    let mut book = book();
    let (request, by, site) = (key(2, 1), "ann".to_owned(), SiteName::new("west").unwrap());
    let exclusion = book.drain("west", true);
    book.log(vec![exclusion]);
    book.log(vec![Command::Work { request, by, site, for_ms: None, reason: String::new() }]);
    assert!(book.ledger.drained().contains_key("west"));
}

pub(super) fn story_of_work(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = book();
    let (request, by, site) = (key(1, 1), "ann".to_owned(), SiteName::new("west").unwrap());
    let work =
        Command::Work { request, by, site, for_ms: Some(60_000), reason: "kernel".to_owned() };
    let bytes = golden("work.json", &book.entry(vec![work]));
    book.log_bytes(&bytes);
    each("work", bytes);
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).as_ref(), Ok(&book.ledger));
    assert!(book.ledger.drained().contains_key("west"));
    book.pass(secs(60));
    assert!(book.ledger.drained().is_empty());
}
