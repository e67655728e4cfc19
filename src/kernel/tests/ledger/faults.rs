//! Tests of the error texts of failed health checks (faults) and of outage records.

use biplane_model::CheckName;

use super::golden::golden;
use super::*;

fn with_ruleset(ruleset: u32) -> TestLedger {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset }]);
    book.all_report("web=uu imap=uu");
    book
}

/// Returns a command in which `observer` reports that the check of `web` on `east` failed with
/// `text`.
fn saw(observer: u64, text: &str) -> Command {
    let fault = Fault { check: CheckName::new("http").ok(), saw: text.to_owned() };
    let faults = vec![SharedFault { plane: 0, fault, services: vec![service("web")] }];
    Command::Faults { observer: MemberId(observer), faults }
}

fn fail(book: &mut TestLedger, observer: u64, text: &str) {
    book.log(vec![saw(observer, text)]);
    book.report(observer, "web=du");
}

fn results(outage: &Outage) -> Vec<(&str, usize)> {
    outage.failed_checks.iter().map(|it| (it.saw.as_str(), it.observers.len())).collect()
}

fn newest(book: &TestLedger) -> Outage {
    book.ledger.outages().next().unwrap()
}

pub(super) fn story_of_faults(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = with_ruleset(12);
    let bytes = golden("faults.json", &book.entry(vec![saw(1, "timed out")]));
    each("faults", bytes.clone());
    assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new());
}

#[test]
fn older_ruleset_stores_no_faults_or_outage_records() {
    let mut book = with_ruleset(11);
    assert_eq!(refused(&book.log(vec![saw(1, "timed out")])).len(), 1);
    book.all_report("web=du");
    let snapshot: serde_json::Value = serde_json::from_slice(&book.ledger.to_bytes()).unwrap();
    let state = &snapshot["ledger"];
    assert!(state["groups"]["shop"]["outage"].is_object());
    assert!(state["outages"].is_null() && state["faults"].is_null());
}

#[test]
fn fault_is_logged_once_and_forgotten_when_its_service_recovers() {
    let mut book = with_ruleset(12);
    fail(&mut book, 1, "timed out");
    let mut commands = vec![saw(1, "timed out"), saw(1, "status 500"), saw(2, "timed out")];
    keep_new_faults(&book.ledger, &mut commands);
    assert_eq!(commands, [saw(1, "status 500"), saw(2, "timed out")]);
    book.report(1, "web=uu");
    assert!(!testing::has_faults(&book.ledger));
}

#[test]
fn each_outage_lists_its_own_causes_most_reported_first() {
    let mut book = with_ruleset(12);
    fail(&mut book, 1, "timed out");
    assert_eq!(book.ledger.outages().count(), 0, "one observer makes no outage");
    fail(&mut book, 2, "status 500");
    fail(&mut book, 3, "status 500");
    let now = book.ledger.failed_checks(&group("shop"), 0, Evidence::Reports);
    assert_eq!((now[0].saw.as_str(), now.len()), ("status 500", 2));
    (0..20).for_each(|n| fail(&mut book, 1, &format!("value {n}")));
    book.all_report("web=uu");
    assert_eq!(results(&newest(&book)), [("status 500", 2), ("timed out", 1), ("value 0", 1)]);
    (1..=3).for_each(|observer| fail(&mut book, observer, "connection refused"));
    assert_eq!(results(&newest(&book)), [("connection refused", 3)]);
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn fault_text_is_sanitised_and_invalid_faults_are_ignored() {
    let mut book = with_ruleset(12);
    let stray = |plane, name| SharedFault {
        plane,
        fault: Fault::new(None, "x"),
        services: vec![service(name)],
    };
    let faults = vec![stray(2, "web"), stray(0, "unknown")];
    book.log(vec![saw(9, "x"), Command::Faults { observer: MemberId(1), faults }]);
    assert!(!testing::has_faults(&book.ledger));
    let text = format!("a\n\u{1b}[2J{{check}}{}", "ö".repeat(5_000));
    (1..=2).for_each(|observer| fail(&mut book, observer, &text));
    let check = &newest(&book).failed_checks[0];
    assert_eq!(check.saw.chars().count(), limits::FAULT_CHARS);
    assert!(
        check.to_string().starts_with(r"check http of web on east: a \u001b[2J{check}öö"),
        "{check}"
    );
}

#[test]
fn outage_of_a_removed_group_ends() {
    let mut book = with_ruleset(12);
    book.all_report("imap=du");
    let mut smaller = cluster();
    smaller.groups.remove(&group("mail"));
    smaller.services.remove(&service("imap"));
    smaller.zones.retain(|_, zone| zone.names.iter().all(|name| name.group != group("mail")));
    book.configure(smaller);
    assert_eq!(newest(&book).end.map(|end| end.result), Some(OutageResult::Removed));
}

#[test]
fn old_outages_are_removed_and_an_open_one_stays() {
    let mut book = with_ruleset(12);
    book.all_report("imap=du");
    book.report(1, "web=du");
    for _ in 0..=2 * limits::OUTAGES_KEPT {
        book.report(2, "web=du");
        book.report(2, "web=uu");
        // A failure soon after the last would continue its outage.
        book.at += 3_600_000;
    }
    let ledger = book.ledger;
    assert_eq!(ledger.outages().count(), limits::OUTAGES_KEPT + 1);
    assert_eq!(ledger.outages().last().map(|it| it.group), Some(group("mail")));
}
