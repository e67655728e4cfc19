//! Tests of the two monthly downtime totals: the actual downtime (with failover), and the downtime
//! if groups had stayed on their failed plane (without failover).

use super::months::outage;
use super::*;

fn under(ruleset: u32) -> TestLedger {
    let mut book = TestLedger::with(cluster());
    book.forms.stop();
    book.log(vec![Command::Raise { ruleset }]);
    book.all_report("web=uu imap=uu");
    book
}

/// Returns the only recorded month, as the API shows it `idle` seconds after the last entry.
fn month(book: &TestLedger, idle: u64) -> Month {
    let months = book.ledger.months_until(WallTime(book.ledger.wall().0 + idle * 1_000));
    let [month] = months.into_values().collect::<Vec<_>>().try_into().expect("one month");
    month
}

/// Returns the outage time in seconds, with and without failover.
fn seconds(book: &TestLedger, idle: u64) -> (u64, u64) {
    let month = month(book, idle);
    let seconds = |ms: Option<u64>| ms.expect("it is counted") / 1_000;
    (seconds(month.with_failover_ms), seconds(month.without_failover_ms))
}

#[test]
fn without_failover_an_outage_lasts_until_the_failed_plane_is_healthy() {
    let mut book = under(11);
    book.all_report("web=du");
    assert_eq!(seconds(&book, 2), (2, 2), "both times run");
    outage(&mut book, "web=du", "west", 5);
    assert_eq!(seconds(&book, 95), (5, 100), "east is still down");
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).as_ref(), Ok(&book.ledger));
    book.pass(secs(595));
    book.all_report("web=uu");
    assert_eq!(seconds(&book, 1_000), (5, 600));
    assert!(book.ledger.groups()[&group("shop")].downtime.is_empty());
    // The next outage adds to both sums.
    book.all_report("web=ud");
    outage(&mut book, "web=ud", "east", 3);
    book.pass(secs(57));
    book.all_report("web=uu");
    assert_eq!(seconds(&book, 0), (8, 660));
}

#[test]
fn outage_in_which_group_stays_adds_equally_to_both_downtime_totals() {
    let mut book = under(11);
    book.all_report("web=dd");
    book.pass(secs(90));
    book.all_report("web=uu");
    assert_eq!(seconds(&book, 10), (90, 90));
}

#[test]
fn failure_of_second_plane_adds_only_to_actual_downtime() {
    let mut book = under(11);
    book.all_report("web=du");
    outage(&mut book, "web=du", "west", 5);
    book.pass(secs(15));
    book.all_report("web=dd");
    book.pass(secs(30));
    book.all_report("web=du");
    book.pass(secs(50));
    book.all_report("web=uu");
    assert_eq!((month(&book, 0).outages, seconds(&book, 0)), (2, (35, 100)));
}

#[test]
fn stale_healthy_reports_do_not_end_downtime_of_plane_voted_down() {
    let mut book = under(11);
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    book.all_report("web=du");
    book.pass(secs(60));
    book.all_report("web=uu");
    assert_eq!(seconds(&book, 0).1, 60);
}

#[test]
fn older_rulesets_store_no_outage_time() {
    let mut book = under(10);
    book.all_report("web=du");
    let stored = String::from_utf8(book.ledger.to_bytes()).expect("JSON");
    assert!(!stored.contains("downtime") && !stored.contains("_failover"), "{stored}");
    // An outage that began before the upgrade counts in neither sum.
    book.log(vec![Command::Raise { ruleset: 11 }]);
    outage(&mut book, "web=du", "west", 5);
    book.all_report("web=uu");
    let month = month(&book, 0);
    assert_eq!((month.outages, month.with_failover_ms, month.without_failover_ms), (1, None, None));
}

/// Returns a ledger in which east has failed and the failover got stuck in verification after 10 s,
/// with the id of that failover.
fn stuck(ruleset: u32) -> (TestLedger, SwitchoverId) {
    let mut book = under(ruleset);
    book.all_report("web=du");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let id = book.last("shop").expect("it was decided");
    book.advance(id, Event::Route);
    book.advance(id, Event::Verify);
    book.at += 10_000;
    book.advance(id, Event::Strand);
    assert_eq!(book.state(id), State::Stuck);
    (book, id)
}

#[test]
fn stuck_failover_does_not_count_as_recovery() {
    let (mut book, id) = stuck(11);
    assert_eq!((month(&book, 0).recovered_in_time, month(&book, 0).longest_ms), (0, None));
    book.pass(secs(690));
    book.advance(id, Event::RetryVerifying);
    book.advance(id, Event::Verified);
    assert_eq!((month(&book, 0).recovered_in_time, month(&book, 0).longest_ms), (0, Some(700_000)));
    assert_eq!(seconds(&book, 0).0, 700);
    // Older versions count a stuck failover as a recovery, so the older ruleset must too.
    let (book, _) = stuck(10);
    assert_eq!((month(&book, 0).recovered_in_time, month(&book, 0).longest_ms), (1, Some(10_000)));
}

#[test]
fn outage_with_stuck_failover_ends_when_both_planes_are_healthy() {
    let (mut book, _) = stuck(11);
    book.pass(secs(50));
    book.all_report("web=uu");
    assert_eq!((month(&book, 0).recovered_in_time, seconds(&book, 9)), (1, (60, 60)));
    // The old switchover does not prolong the next outage.
    book.pass(secs(5));
    book.all_report("web=dd");
    book.pass(secs(20));
    book.all_report("web=du");
    assert_eq!(seconds(&book, 9).0, 80);
}
