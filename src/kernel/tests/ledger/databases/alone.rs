//! A primary without a guarantee may run on without its lease, so waiting does not end its fence.

use super::*;

/// Returns a ledger under ruleset 15 whose primary has this guarantee.
fn with(guarantee: Option<MaxLoss>) -> TestLedger {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.log(vec![Command::Raise { ruleset: 15 }]);
    assert_eq!(book.tell(primary(guarantee, 250)), None);
    book
}

fn forced(book: &mut TestLedger, host_is_off: bool) -> Outcome {
    let command = book.switch_command(Kind::Forced, "shop", "west");
    let accept_loss = Some(AcceptedLoss::Any);
    book.settle(Command::Switch(SwitchCommand { accept_loss, host_is_off, ..command }))
}

/// Forces a switch, and returns whether west is promoted when the lease has been waited out.
fn is_promoted(book: &mut TestLedger, host_is_off: bool) -> bool {
    let outcome = forced(book, host_is_off);
    let Outcome::Switchover(id, _) = outcome else { panic!("{outcome:?}") };
    assert_eq!(refused(&book.step(id, Event::Fence, None)), [] as [&RefusalReason; 0]);
    let fence = book.ledger.tenure(&group("shop")).unwrap().fence_standing().unwrap().index;
    book.promotes(id, fence)
}

#[test]
fn accepted_loss_promotes_only_if_the_old_host_is_confirmed_off() {
    assert!(is_promoted(&mut with(Some(FIVE_SECONDS)), false));
    let mut book = with(None);
    assert!(!is_promoted(&mut book, false));
    assert!(is_promoted(&mut book, true));
}

#[test]
fn report_after_the_fence_shows_that_the_lone_primary_has_stopped() {
    let mut book = with(None);
    let Outcome::Switchover(id, _) = forced(&mut book, false) else { panic!("accepted") };
    book.step(id, Event::Fence, None);
    let fence = book.ledger.index();
    book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
    assert!(book.promotes(id, fence));
}

#[test]
fn one_person_cannot_confirm_for_a_group_with_two_persons() {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 15 }]);
    let mut cluster = with_database(Rejoin::Ask);
    cluster.groups.get_mut(&group("shop")).unwrap().two_persons = true;
    book.log(vec![Command::Configure(Box::new(cluster))]);
    book.all_report("web=du");
    assert_eq!(forced(&mut book, true), Outcome::Refused(RefusalReason::TwoPersons(group("shop"))));
    assert_ne!(
        forced(&mut book, false),
        Outcome::Refused(RefusalReason::TwoPersons(group("shop")))
    );
}

#[test]
fn newer_settings_do_not_make_the_log_forget_a_lone_primary() {
    let mut book = with(Some(FIVE_SECONDS));
    let mut cluster = with_database(Rejoin::Ask);
    cluster.groups.get_mut(&group("shop")).unwrap().database.as_mut().unwrap().peer = false;
    book.configure(cluster);
    assert_eq!(book.tell(primary(None, 250)), None);
    assert!(!is_promoted(&mut book, false));

    for (guarantee, waits) in [(None, true), (Some(FIVE_SECONDS), false)] {
        let mut book = with(guarantee);
        book.configure(exclusive());
        assert_eq!(is_promoted(&mut book, false), !waits, "{guarantee:?}");
    }
}

#[test]
fn plane_is_opened_after_a_restore_only_if_the_other_has_reported_or_is_off() {
    for (has_reported, host_is_off) in [(false, false), (true, false), (false, true)] {
        let mut book = with(Some(FIVE_SECONDS));
        let restore = restores::restore_of(&book.ledger, 2);
        restores::go_on_restored(&mut book, &restore);
        let reopening = book.last("shop").unwrap();
        book.step(reopening, Event::Fence, None);
        let ask = restores::certify_restore(&mut book, "carl");
        let approval = book.answer(ask, true);
        book.log(vec![approval]);
        let fence = book.ledger.index();
        book.register(&holder("west", 1), "west", "shop");
        book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
        if has_reported {
            book.register(&holder("east", 1), "east", "shop");
            book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
        }
        assert_eq!(is_promoted(&mut book, host_is_off), has_reported || host_is_off);
    }
}
