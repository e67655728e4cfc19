//! Tests of changing a group from shared to exclusive and back. Any plane that may be running the
//! service is fenced first.

use biplane_kernel::lease::Proof;
use biplane_kernel::ledger::FenceProof;

use super::leases::{exclusive, holder};
use super::*;

fn acts(book: &TestLedger, name: &str) -> Option<(String, u64)> {
    let lease = book.ledger.tenure(&group(name))?;
    lease.active().map(|(plane, epoch)| (plane.to_string(), epoch.counter))
}

/// Returns a ledger whose ruleset allows a group to change its kind.
fn changing() -> TestLedger {
    let mut book = TestLedger::practising();
    book.log(vec![Command::Raise { ruleset: 6 }]);
    book
}

/// Makes the shared group `shop`, which is on `east`, exclusive. Returns the ledger, the switchover
/// that activates `east`, and the index of its fence.
fn made_exclusive() -> (TestLedger, SwitchoverId, u64) {
    let mut book = changing();
    assert_eq!(book.configure(exclusive()), Outcome::Configured(2));
    let id = book.last("shop").expect("it is opened by a switchover");
    let fence = book.ledger.index();
    (book, id, fence)
}

#[test]
fn group_made_exclusive_is_activated_after_standby_plane_is_fenced() {
    let (mut book, id, fence) = made_exclusive();
    let record = &book.ledger.switchovers()[&id];
    assert_eq!((record.from.as_str(), record.to.as_str()), ("west", "east"));
    assert_eq!(record.cause, "configuration 2 made it exclusive");
    assert_eq!(record.skipped.len(), biplane_kernel::switchover::forced_skips().len());
    assert_eq!((acts(&book, "shop"), book.on("shop").as_str()), (None, "east"));
    // An agent on the active plane can register at once, but gets no lease yet.
    let taken = Outcome::Leases { refused: BTreeMap::new() };
    assert_eq!(book.register(&holder("agent-e", 1), "east", "shop"), taken);
    let lease = book.ledger.tenure(&group("shop")).expect("it is exclusive");
    let standing = lease.fence_standing().expect("it stands");
    assert_eq!((standing.plane.as_str(), standing.index), ("west", fence));
    assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
    assert_eq!(refused(&book.step(id, Event::Activate, None)), [&RefusalReason::NoProof]);
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    assert!(refused(&book.step(id, Event::Activate, proof)).is_empty());
    assert!(refused(&book.step(id, Event::Route, None)).is_empty());
    // The epoch counter jumps past the fence's log index. The group may have been exclusive before,
    // with lease epochs above its route's epoch, and those must not be reused.
    assert_eq!(acts(&book, "shop"), Some(("east".to_owned(), fence + 1)));
    assert_eq!((book.on("shop").as_str(), book.epoch("shop").counter), ("east", fence + 1));
}

#[test]
fn group_made_shared_can_turn_exclusive_only_after_old_leases_end() {
    let (mut book, id, fence) = made_exclusive();
    let proof = Some(FenceProof { fence, proof: Proof::Waited });
    for (event, proof) in [(Event::Fence, None), (Event::Activate, proof), (Event::Route, None)] {
        assert!(refused(&book.step(id, event, proof)).is_empty(), "{event}");
    }
    book.register(&holder("agent-e", 1), "east", "shop");
    let Outcome::Refused(RefusalReason::KindHeld(of, why)) = book.configure(cluster()) else {
        panic!("it is being opened")
    };
    assert_eq!((of.as_str(), why), ("shop", format!("{id} is routing").into()));
    book.advance(id, Event::Verify);
    book.advance(id, Event::Verified);
    assert_eq!(book.configure(cluster()), Outcome::Configured(3));
    let fence = book.ledger.index();
    assert!(book.ledger.tenure(&group("shop")).is_none(), "both planes may act");
    let left = book.ledger.last_tenure(&group("shop")).and_then(|left| left.fence_standing());
    assert_eq!(left.map(|fence| fence.index), Some(fence));
    // The group switches over like any shared group.
    let Outcome::Switchover(moved, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    book.advance(moved, Event::Route);
    assert_eq!(book.on("shop"), "west");
    book.advance(moved, Event::Verify);
    book.advance(moved, Event::Verified);
    let still = Outcome::Refused(RefusalReason::StillFenced(group("shop")));
    assert_eq!(book.configure(exclusive()), still);
    let dissolve =
        |proof| Command::Dissolve { group: group("shop"), proof: FenceProof { fence, proof } };
    assert_eq!(refused(&book.log(vec![dissolve(Proof::Accounted)])).len(), 1, "agent-e is silent");
    assert!(refused(&book.log(vec![dissolve(Proof::Waited)])).is_empty());
    assert_eq!(book.configure(exclusive()), Outcome::Configured(4));
    let fenced = book.ledger.tenure(&group("shop")).and_then(|lease| lease.fence_standing());
    assert_eq!(fenced.map(|fence| fence.plane.as_str()), Some("east"), "its users are on west");
}

#[test]
fn group_kind_cannot_change_during_switchover() {
    let mut book = changing();
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let refused = book.configure(exclusive());
    let Outcome::Refused(why @ RefusalReason::KindHeld(..)) = refused else {
        panic!("{refused:?}")
    };
    let text = format!("the kind of group `shop` cannot be changed now: {id} is prechecking");
    assert_eq!(why.to_string(), text);
    book.advance(id, Event::Abandon);
    assert_eq!(book.configure(exclusive()), Outcome::Configured(2));
}

/// Returns a ledger whose last entry has made the exclusive group `shop` shared.
fn made_shared() -> TestLedger {
    let mut book = TestLedger::exclusive();
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    assert_eq!(book.configure(cluster()), Outcome::Configured(2));
    book
}

#[test]
fn end_of_the_lease_of_a_group_made_shared_is_an_event() {
    let mut book = made_shared();
    let proof = FenceProof { fence: book.ledger.index(), proof: Proof::Waited };
    book.log_command(Command::Dissolve { group: group("shop"), proof });
    assert!(book.has_event("lease_dissolved"));
}

#[test]
fn restore_starts_no_switchover_for_a_group_made_shared() {
    let mut book = made_shared();
    let restore = restores::restore_of(&book.ledger, 2);
    restores::go_on_restored(&mut book, &restore);
    assert_eq!(book.last("shop"), None);
}
