//! Tests of controller drills. The leader hands over to another controller, and the drill then
//! watches the group for a set time (the stay). No group moves.

use biplane_kernel::drill::{self, DrillKind, State};
use biplane_model::Verdict;

use super::*;

#[test]
fn controller_drill_succeeds_after_leader_change_and_observation_period() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Controllers, "shop");
    assert_eq!((book.drilled(id).state, book.drilled(id).term), (State::Leaving, Some(book.term)));
    assert_eq!(book.drilled(id).to, book.drilled(id).home, "nobody is moved");
    book.pass(Duration::from_secs(1));
    assert_eq!(book.drilled(id).state, State::Leaving, "the same one leads");
    book.term += 1;
    book.pass(Duration::from_millis(500));
    assert_eq!((book.drilled(id).state, book.drilled(id).took_ms), (State::Away, Some(1_500)));
    book.pass(Duration::from_secs(59));
    assert_eq!(book.drilled(id).verdict, None);
    book.pass(Duration::from_secs(2));
    assert_eq!(
        book.verdict(id),
        (Some(Verdict::Succeeded), "another leader decided after 1500 ms")
    );
    assert_eq!(book.on("shop"), "east");
    assert_eq!(book.ledger.groups()[&group("shop")].drilled, None, "it licenses nothing");
}

#[test]
fn controller_drill_fails_if_handover_is_late_or_never_happens() {
    let mut book = TestLedger::practising();
    let late = book.start(DrillKind::Controllers, "shop");
    book.term += 1;
    book.pass(Duration::from_millis(3_001));
    book.pass(Duration::from_secs(60));
    let why = "another leader decided after 3001 ms; the goal is 3000 ms";
    assert_eq!(book.verdict(late), (Some(Verdict::Failed), why));
    let never = book.start(DrillKind::Controllers, "shop");
    book.pass(drill::limits::DECIDED_WITHIN);
    let why = "no other member took over from the leader in time";
    assert_eq!(book.verdict(never), (Some(Verdict::Failed), why));
}

#[test]
fn freeze_or_outage_stops_controller_drill_but_unhealthy_standby_does_not() {
    let mut book = TestLedger::practising();
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    let refused = book.start(DrillKind::Controllers, "shop");
    assert_eq!(book.verdict(refused).0, Some(Verdict::Refused), "no drill in a freeze");
    let mut book = TestLedger::practising();
    book.all_report("web=ud imap=ud");
    let id = book.start(DrillKind::Controllers, "shop");
    assert_eq!(book.verdict(id).0, None, "the other plane is not needed");
    book.all_report("web=dd imap=dd");
    assert_eq!(book.verdict(id).0, Some(Verdict::Interrupted));
}
