//! Tests of maintenance, restarts and rebuilds.

use biplane_kernel::lease::{OrderKind, OrderWish};

use super::*;

fn command(book: &mut TestLedger, wish: OrderWish) -> Command {
    book.counter += 1;
    let (by, reason) = ("ann".to_owned(), "upgrade".to_owned());
    Command::Order { request: key(1, book.counter), by, group: group("shop"), wish, reason }
}

fn is_taken(book: &mut TestLedger, wish: OrderWish) -> bool {
    let command = command(book, wish);
    book.settle(command) == Outcome::Done {}
}

fn maintain_west() -> OrderWish {
    OrderWish::Maintain { plane: Some(plane("west")), for_ms: 60_000 }
}

fn published(book: &TestLedger) -> Option<OrderKind> {
    Some(testing::database_entry(&book.ledger, &group("shop"))?.order?.kind)
}

pub(in crate::ledger) fn story_of_orders(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = TestLedger::with_concerns();
    let order = command(&mut book, maintain_west());
    let bytes = golden("order.json", &book.entry(vec![order]));
    each("order", bytes.clone());
    book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    assert_eq!(published(&book), Some(OrderKind::Maintenance));
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn maintenance_stops_every_move_and_ends_by_itself() {
    let mut book = TestLedger::with_concerns();
    assert!(is_taken(&mut book, maintain_west()));
    assert_eq!(book.ledger.revision(), book.ledger.index());
    assert!(!book.may_fence(Some(AcceptedLoss::Any)));
    let outcome = book.switch(Kind::Forced, "shop", "west");
    assert!(matches!(outcome, Outcome::Refused(RefusalReason::Database(_))), "{outcome:?}");
    assert!(!is_taken(&mut book, OrderWish::Restart));
    book.pass(secs(59));
    assert_eq!(published(&book), Some(OrderKind::Maintenance));
    book.pass(secs(1));
    assert_eq!((published(&book), book.may_fence(None)), (None, true));
}

#[test]
fn no_order_is_taken_during_a_switchover_or_under_an_older_ruleset() {
    let mut book = TestLedger::with_concerns();
    book.fence_east(Kind::Planned);
    assert!(!is_taken(&mut book, maintain_west()));
    let mut old = TestLedger::replicating(Rejoin::Ask);
    let order = command(&mut old, maintain_west());
    old.log(vec![order]);
    assert_eq!(published(&old), None);
}

#[test]
fn rebuild_lasts_until_the_agent_has_begun_it_and_spares_a_fork() {
    let mut book = TestLedger::with_concerns();
    assert!(is_taken(&mut book, OrderWish::Rebuild));
    let mut report = server("west", DatabaseRole::Standby, 90);
    for (obeyed, order) in [(0, Some(OrderKind::Rebuild)), (book.ledger.index(), None)] {
        assert!(book.ledger.against_takeover(&group("shop"), &plane("west")).is_some());
        report.state.obeyed = Some(obeyed);
        book.tell(report.clone());
        assert_eq!(published(&book), order);
    }
    book.tell(DatabaseReport { plane: plane("west"), ..forked(Some(3)) });
    assert!(!is_taken(&mut book, OrderWish::Rebuild));
}

#[test]
fn maintenance_of_the_other_server_does_not_end_or_shorten_the_first() {
    let mut book = TestLedger::with_concerns();
    assert!(is_taken(&mut book, maintain_west()));
    let east = OrderWish::Maintain { plane: Some(plane("east")), for_ms: 1_000 };
    assert!(is_taken(&mut book, east));
    book.pass(secs(59));
    let entry = testing::database_entry(&book.ledger, &group("shop")).unwrap();
    assert!(entry.leaves_alone(&plane("east")) && entry.leaves_alone(&plane("west")));
}

#[test]
fn operator_can_end_a_maintenance_early() {
    let mut book = TestLedger::with_concerns();
    assert!(is_taken(&mut book, maintain_west()) && is_taken(&mut book, OrderWish::End));
    assert_eq!(published(&book), None);
}

#[test]
fn order_to_rebuild_the_standby_ends_with_its_promotion() {
    let mut book = TestLedger::with_concerns();
    assert!(is_taken(&mut book, OrderWish::Rebuild));
    let (id, fence) = book.fence_east(Kind::Forced);
    book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
    assert!(book.promotes(id, fence));
    assert_eq!(published(&book), None);
}

#[test]
fn order_holds_the_group_unless_it_only_ends_another() {
    let mut book = TestLedger::with_concerns();
    book.log(vec![Command::Raise { ruleset: 14 }]);
    let holds = |wish| {
        let order = biplane_kernel::controller::Action::Order {
            group: group("shop"),
            wish,
            reason: String::new(),
        };
        order.effects(&book.ledger)[0].kind == EffectKind::Holds { off: None }
    };
    assert_eq!(
        [maintain_west(), OrderWish::Rebuild, OrderWish::End].map(holds),
        [true, true, false]
    );
}
