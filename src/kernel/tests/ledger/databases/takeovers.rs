//! Tests of standbys that cannot take over: the refusal beforehand, and the return afterwards.

use biplane_model::{Concern, ConcernKind};

use super::*;

fn with_concern(mut report: DatabaseReport, kind: ConcernKind) -> DatabaseReport {
    report.state.concerns = vec![Concern::new(kind, "replay is paused", "resume it")];
    report
}

#[test]
fn error_on_the_standby_refuses_only_planned_moves() {
    let mut book = TestLedger::with_concerns();
    book.tell(with_concern(server("west", DatabaseRole::Standby, 90), ConcernKind::Error));
    let Outcome::Refused(why) = book.switch(Kind::Planned, "shop", "west") else { panic!() };
    assert!(why.to_string().ends_with("replay is paused; resume it"), "{why}");
    assert!(matches!(book.switch(Kind::Forced, "shop", "west"), Outcome::Switchover(..)));
}

#[test]
fn primary_with_an_error_can_be_left() {
    let mut book = TestLedger::with_concerns();
    book.tell(with_concern(primary(Some(FIVE_SECONDS), 250), ConcernKind::Error));
    book.fence_east(Kind::Planned);
}

#[test]
fn data_that_would_stay_behind_refuses_planned_moves_and_is_named_in_any_other() {
    let mut book = TestLedger::with_concerns();
    book.log(vec![Command::Raise { ruleset: 15 }]);
    let mut report = primary(Some(FIVE_SECONDS), 250);
    let concern = Concern::new(ConcernKind::Error, "a move would reset carts", "log them");
    report.state.concerns = vec![Concern { stays_behind: true, ..concern }];
    book.tell(report);
    let Outcome::Refused(why) = book.switch(Kind::Planned, "shop", "west") else { panic!() };
    assert_eq!(
        why.to_string(),
        "a planned move would lose data: web on east: a move would reset carts; log them"
    );
    let (_, fence) = book.fence_east(Kind::Forced);
    book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
    let loss = book.ledger.data_loss(&group("shop"), &plane("west")).unwrap();
    assert_eq!(loss.left_behind, ["a move would reset carts"]);
}

#[test]
fn older_ruleset_stores_no_concern() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.tell(with_concern(server("west", DatabaseRole::Standby, 90), ConcernKind::Error));
    assert_eq!(book.ledger.database(&group("shop")).unwrap().1.concern(ConcernKind::Error), None);
}

#[test]
fn equal_positions_prove_nothing_if_the_log_lacks_writes() {
    let mut book = TestLedger::with_concerns();
    let (_, fence) = book.fence_east(Kind::Planned);
    book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
    book.after_fence(fence, server("west", DatabaseRole::Standby, 100));
    let loss = |book: &TestLedger| book.ledger.data_loss(&group("shop"), &plane("west")).unwrap();
    assert_eq!(loss(&book).bound, Some(MaxLoss::None));

    let mut book = TestLedger::with_concerns();
    assert_eq!((loss(&book).bound, loss(&book).estimate_ms), (Some(FIVE_SECONDS), None));
    let mut report = primary(None, 250);
    report.replication.as_mut().unwrap().is_partial = true;
    book.tell(report);
    book.tell(server("east", DatabaseRole::Stopped, 100));
    assert!(!book.may_fence(None));
    assert_eq!(loss(&book).bound, None);
}

#[test]
fn standby_that_lacks_writes_ends_a_guarantee_that_the_primary_has_not_withdrawn() {
    let mut book = TestLedger::with_concerns();
    assert!(book.may_fence(None));
    book.tell(with_concern(server("west", DatabaseRole::Standby, 90), ConcernKind::Loss));
    assert!(!book.may_fence(None));
}

#[test]
fn switch_to_a_stopped_source_names_the_way_back() {
    let mut book = TestLedger::with_concerns();
    book.fence_east(Kind::Forced);
    let Outcome::Refused(why) = book.switch(Kind::Planned, "shop", "east") else { panic!() };
    assert!(why.to_string().contains("switch with --forced"), "{why}");
}

fn abort(book: &mut TestLedger, id: SwitchoverId) -> Outcome {
    let command = book.intervene_command(id, Intervention::Abort, None);
    book.settle(command)
}

/// Returns a switchover that has taken the lease back from west, with the proof of that fence.
fn returning() -> (TestLedger, SwitchoverId, FenceProof) {
    let mut book = TestLedger::with_concerns();
    let (id, fence) = book.fence_east(Kind::Planned);
    book.after_fence(fence, server("east", DatabaseRole::Stopped, 100));
    book.after_fence(fence, server("west", DatabaseRole::Standby, 100));
    assert!(book.promotes(id, fence));
    assert_eq!(abort(&mut book, id), Outcome::Done {});
    let fence = book.ledger.index();
    (book, id, FenceProof { fence, proof: Proof::Waited })
}

#[test]
fn abort_returns_once_the_target_is_proven_unpromoted() {
    let (mut book, id, proof) = returning();
    book.step(id, Event::UndoRouted, Some(proof));
    assert_eq!(book.state(id), State::Undoing, "the reports are older than the fence");
    for at in ["east", "west"] {
        book.after_fence(proof.fence, server(at, DatabaseRole::Stopped, 100));
    }
    book.step(id, Event::UndoRouted, Some(proof));
    assert_eq!(book.state(id), State::Undone);
    assert_eq!(book.ledger.tenure(&group("shop")).unwrap().active().unwrap().0, &plane("east"));
}

#[test]
fn target_that_was_promoted_just_before_its_fence_gets_the_lease_again() {
    let (mut book, id, proof) = returning();
    let mut promoted = server("west", DatabaseRole::Stopped, 101);
    promoted.state.history = "second".to_owned();
    book.after_fence(proof.fence, promoted);
    book.after_fence(proof.fence, server("east", DatabaseRole::Stopped, 100));
    book.step(id, Event::UndoRouted, Some(proof));
    assert_eq!(book.state(id), State::Undoing);
    book.step(id, Event::RetryActivating, Some(proof));
    assert_eq!(book.ledger.tenure(&group("shop")).unwrap().active().unwrap().0, &plane("west"));
    let refusal = Outcome::Refused(RefusalReason::MayHaveWritten(plane("west")));
    assert_eq!(abort(&mut book, id), refusal);
}

#[test]
fn error_of_a_primary_explains_failing_users_only_until_health_checks_could_confirm_it() {
    let mut book = TestLedger::with_concerns();
    let blamed = |book: &TestLedger| {
        [5, 60].map(|it| book.ledger.failed_database(&group("mail"), secs(it)).is_some())
    };
    assert_eq!(blamed(&book), [false, false]);
    let mut report = primary(Some(FIVE_SECONDS), 250);
    report.state.concerns.push(Concern::new(ConcernKind::Error, "its disk is full", ""));
    book.tell(report);
    assert_eq!(blamed(&book), [true, false]);
    book.tell(server("east", DatabaseRole::Stopped, 100));
    assert_eq!(blamed(&book), [true, true]);
}
