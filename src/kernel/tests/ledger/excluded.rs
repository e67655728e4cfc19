//! Tests of flapping on a plane that is excluded as a target.

use super::*;

fn restart_west_twice(book: &mut TestLedger) {
    for output in ["web=uu", "web=ud", "web=uu", "web=ud", "web=uu"] {
        book.all_report(output);
    }
}

#[test]
fn restarts_on_excluded_plane_do_not_count_as_flapping_from_ruleset_12() {
    for (ruleset, flaps) in [(11, true), (12, false)] {
        let mut book = TestLedger::new();
        book.log(vec![Command::Raise { ruleset }]);
        let [exclude, allow] = [true, false].map(|on| book.drain("west", on));
        book.log(vec![exclude]);
        restart_west_twice(&mut book);
        book.log(vec![allow]);
        assert_eq!(book.ledger.unstable(&group("shop"), &plane("west")), flaps);
        restart_west_twice(&mut book);
        assert!(book.ledger.unstable(&group("shop"), &plane("west")));
    }
}

#[test]
fn other_plane_still_flaps_during_exclusion() {
    let mut book = TestLedger::new();
    let exclude = book.drain("east", true);
    book.log(vec![Command::Raise { ruleset: 12 }]);
    book.log(vec![exclude]);
    restart_west_twice(&mut book);
    assert!(book.ledger.unstable(&group("shop"), &plane("west")));
}
