//! Tests of the count of earlier promotions in the lease table.

use super::*;

#[test]
fn primary_that_resumes_is_told_of_a_promotion_unless_a_report_disproves_it() {
    for (west_reports, unreported) in [(false, 1), (true, 0)] {
        let mut book = TestLedger::replicating(Rejoin::Ask);
        book.log(vec![Command::Raise { ruleset: 14 }]);
        let (id, fence) = book.fence_east(Kind::Forced);
        book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
        book.after_fence(fence, server("west", DatabaseRole::Standby, 100));
        assert!(book.promotes(id, fence));

        let mut back = book.switch_command(Kind::Forced, "shop", "east");
        back.accept_loss = Some(AcceptedLoss::Any);
        let Outcome::Switchover(id, _) = book.settle(Command::Switch(back)) else {
            panic!("accepted")
        };
        book.step(id, Event::Fence, None);
        let fence = book.ledger.index();
        if west_reports {
            book.after_fence(fence, server("west", DatabaseRole::Standby, 100));
        }
        assert!(book.promotes(id, fence));
        let entry = book.ledger.lease_entries()[&group("shop")].database.clone().unwrap();
        assert_eq!(
            entry.promotions,
            Some(biplane_model::Promotions { history: "first".to_owned(), unreported })
        );
    }
}
