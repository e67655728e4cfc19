//! Tests of monthly outage statistics, of which moves count against the budget, and of an outage's
//! timestamps. An outage is *detected* when the first observer reports it, and *located* when a
//! quorum does.
//!
//! The goals are the configured times for detecting, locating and recovering from an outage.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::policy::{Demand, Rule};
use biplane_model::RuleName;

use super::golden::golden;
use super::*;

/// Returns a healthy ledger whose ruleset keeps monthly statistics.
fn book_with_monthly_stats() -> TestLedger {
    let mut book = TestLedger::with(cluster());
    book.log(vec![Command::Raise { ruleset: 7 }]);
    book.all_report("web=uu imap=uu");
    book
}

/// Fails `shop` over to `to` with the votes in `said`. Verification ends `after` seconds later.
pub(super) fn outage(book: &mut TestLedger, output: &str, to: &str, after: u64) -> SwitchoverId {
    let round = book.ask("shop");
    book.all_vote(round, output);
    let applied = book.decide(round, "shop", to);
    assert_eq!(refused(&applied), Vec::<&RefusalReason>::new());
    let id = book.last("shop").expect("it was decided");
    book.advance(id, Event::Route);
    book.advance(id, Event::Verify);
    book.at += after * 1_000;
    book.advance(id, Event::Verified);
    id
}

fn reached(book: &TestLedger, id: SwitchoverId) -> Vec<(&str, u64)> {
    let steps = &book.ledger.switchovers()[&id].steps;
    steps.iter().take(3).map(|step| (step.step.as_str(), step.at.0)).collect()
}

#[test]
fn outage_is_detected_at_first_report_and_located_at_quorum() {
    let mut book = book_with_monthly_stats();
    book.pass(secs(9));
    book.report(1, "web=du");
    book.pass(secs(2));
    book.report(2, "web=du");
    book.pass(secs(3));
    let id = outage(&mut book, "web=du", "west", 1);
    let steps = [("detected", 10_000), ("located", 12_000), ("decided", 15_000)];
    assert_eq!(reached(&book, id), steps);
}

#[test]
fn long_standing_minority_report_does_not_set_detection_time() {
    let mut book = book_with_monthly_stats();
    book.report(1, "web=du");
    book.pass(secs(61));
    book.report(2, "web=du");
    let id = outage(&mut book, "web=du", "west", 1);
    assert_eq!(reached(&book, id)[0], ("detected", 62_000));
}

#[test]
fn outages_are_counted_monthly_against_goals_then_in_force() {
    let mut book = book_with_monthly_stats();
    book.all_report("web=du");
    outage(&mut book, "web=du", "west", 700);
    let months = |book: &TestLedger| book.ledger.months().clone().into_iter().collect::<Vec<_>>();
    let [(month, counts)] = months(&book).try_into().expect("one month");
    assert_eq!(month, "2023-11");
    assert_eq!((counts.outages, counts.detected_in_time, counts.located_in_time), (1, 1, 1));
    assert_eq!((counts.recovered_in_time, counts.longest_ms), (0, Some(700_000)));
    // Relaxing the goal later does not change how the earlier outage was counted.
    let mut cluster = cluster();
    cluster.goals.recover = secs(3_600);
    book.configure(cluster);
    book.all_report("web=ud");
    outage(&mut book, "web=ud", "east", 700);
    let [(_, counts)] = months(&book).try_into().expect("one month");
    assert_eq!((counts.outages, counts.recovered_in_time), (2, 1));
    // A manual switchover is not an outage.
    book.all_report("web=uu");
    book.switch(Kind::Planned, "shop", "west");
    assert_eq!(months(&book)[0].1.outages, 2);
}

#[test]
fn oldest_month_is_dropped_at_the_limit() {
    let mut book = book_with_monthly_stats();
    let months = |book: &TestLedger| book.ledger.months().keys().cloned().collect::<Vec<_>>();
    for month in 0..=limits::MONTHS_KEPT {
        assert_eq!(months(&book).len(), month);
        assert_eq!(months(&book).first().map_or("2023-11", String::as_str), "2023-11");
        let (output, to) = if month % 2 == 0 { ("web=du", "west") } else { ("web=ud", "east") };
        book.all_report(output);
        outage(&mut book, output, to, 1);
        // The wait outlasts the cooldown and the budget window, and puts each outage in its own
        // month.
        book.pass(secs(30 * 24 * 3_600 + 12 * 3_600));
    }
    assert_eq!((months(&book).len(), months(&book)[0].as_str()), (limits::MONTHS_KEPT, "2023-12"));
}

#[test]
fn retried_failover_counts_as_one_outage() {
    let mut book = book_with_monthly_stats();
    book.all_report("web=du");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let first = book.last("shop").expect("it was decided");
    book.advance(first, Event::Abandon);
    assert!(book.state(first).ended(), "{}", book.state(first));
    book.pass(secs(6));
    outage(&mut book, "web=du", "west", 1);
    assert_ne!(book.last("shop"), Some(first));
    let counts: Vec<u64> = book.ledger.months().values().map(|month| month.outages).collect();
    assert_eq!(counts, [1]);
}

#[test]
fn outage_without_failover_is_counted() {
    let mut book = book_with_monthly_stats();
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    book.all_report("web=du");
    book.pass(secs(90));
    book.all_report("web=uu");
    let counts: Vec<Month> = book.ledger.months().values().copied().collect();
    let [Month { outages, recovered_in_time, longest_ms, .. }] = counts[..] else {
        panic!("{counts:?}")
    };
    assert_eq!((outages, recovered_in_time, longest_ms), (1, 1, Some(90_000)));
}

#[test]
fn evacuation_does_not_use_budget() {
    let mut book = book_with_monthly_stats();
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "ann".to_owned();
    let at_once = 10;
    let reason = String::new();
    let command =
        EvacuateCommand { request, by, plane: plane("east"), at_once, watch_ms: None, reason };
    book.log(vec![Command::Evacuate(command)]);
    for name in ["shop", "mail"] {
        assert!(book.last(name).is_some(), "{name} leaves");
        assert_eq!(book.ledger.groups()[&group(name)].automatic, [], "{name}");
    }
}

/// Applies the commands that gained fields in ruleset 7 from their golden files.
pub(super) fn story_of_months(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut cluster = cluster();
    let demand = Demand::AtLeast { count: 2 };
    let of = [group("shop"), group("mail")].into();
    let both = RuleName::new("both").expect("a good name");
    cluster.rules.insert(both.clone(), Rule { demand, of, on: None });
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 7 }]);
    book.all_report("web=uu imap=uu");
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    };
    take(&mut book, "raise-7", Command::Raise { ruleset: 7 });
    let mut drill = book.drill_command(DrillKind::Switch, "shop");
    drill.overrides.insert(both);
    take(&mut book, "drill-override", Command::Drill(drill));
    let mut shift = book.shift_command("mail");
    shift.admit_permille = Some(995);
    take(&mut book, "shift-admit", Command::Shift(shift));
}

#[test]
fn ruleset_7_snapshot_round_trips() {
    let mut book = book_with_monthly_stats();
    book.all_report("web=du");
    outage(&mut book, "web=du", "west", 3);
    let bytes = golden("snapshot-7.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
    assert!(!ledger.months().is_empty());
}
