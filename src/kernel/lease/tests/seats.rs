//! Tests of the registrations (seats) of lease holders: unregistering on exit (resignation),
//! removal by an operator, and delayed requests.

use super::*;

#[test]
fn late_registration_of_a_predecessor_is_refused() {
    let mut lease = GroupLease::new(plane("east"), epoch(1), terms());
    let mut take = |run: u128, after: &[u128]| {
        let after = after.iter().map(|run| Run(*run)).collect();
        lease.register(seat("agent-e", run, "east"), (host("east-1"), &after), 5)
    };
    assert_eq!(take(2, &[1]), Ok(()));
    assert_eq!(take(1, &[]), Err(TenureError::Again {}), "it is late");
    assert_eq!(take(3, &[2]), Ok(()));
    for late in [1, 2] {
        assert_eq!(take(late, &[]), Err(TenureError::Again {}), "{late}");
    }
    assert_eq!(take(3, &[2]), Ok(()), "the same once more");
    let seated = seat("agent-e", 3, "east");
    assert!(lease.seats().keys().eq([&seated]) && lease.buried().count() == 0);
    // If neither process lists the other as its predecessor, the one that registers last wins.
    assert_eq!(
        lease.register(seat("agent-e", 9, "east"), without_predecessors("east-1"), 6),
        Ok(())
    );
    assert_eq!(lease.buried().count(), 1);
}

#[test]
fn removed_holder_of_non_expiring_lease_can_register_again_unless_superseded() {
    let again = Err(TenureError::Again {});
    for (keep, back) in [(true, Ok(())), (false, again.clone())] {
        let mut lease = GroupLease::new(plane("east"), epoch(1), Terms { keep, ..terms() });
        let own = seat("agent-e", 1, "east");
        assert_eq!(lease.register(own.clone(), without_predecessors("east-1"), 3), Ok(()));
        assert_eq!(lease.remove(&own.holder.name, 4), Ok(()));
        assert_eq!(
            lease.register(own.clone(), without_predecessors("east-1"), 5),
            back,
            "keep: {keep}"
        );
        assert_eq!(lease.buried().count(), usize::from(!keep));
        // Once a later process with the same name registers from another disk, the first one cannot
        // come back.
        assert_eq!(
            lease.register(seat("agent-e", 2, "east"), without_predecessors("east-2"), 6),
            Ok(())
        );
        assert_eq!(lease.register(own, without_predecessors("east-1"), 7), again, "keep: {keep}");
        assert_eq!(lease.buried().count(), 1);
    }
}

#[test]
fn remembered_predecessors_are_limited() {
    let most = limits::RUNS_FOLLOWED as u128;
    for (own, late) in [(most - 1, Err(TenureError::Again {})), (most, Ok(()))] {
        let mut lease = GroupLease::new(plane("east"), epoch(1), terms());
        // Process 0 replaces process 1000. Process 2000 then replaces process 0 and lists `own`
        // predecessors. It also remembers process 1000, but only if the limit leaves room.
        let first: BTreeSet<Run> = [Run(1_000)].into();
        let mut take = |run, after: &BTreeSet<Run>| {
            lease.register(seat("agent-e", run, "east"), (host("east-1"), after), 5)
        };
        assert_eq!(take(0, &first), Ok(()));
        let others: BTreeSet<Run> = (0..own).map(Run).collect();
        assert_eq!(take(2_000, &others), Ok(()));
        assert_eq!(take(1_000, &BTreeSet::new()), late, "{own}");
        assert_eq!(
            lease.seats()[&seat("agent-e", 2_000, "east")].after.len(),
            limits::RUNS_FOLLOWED
        );
    }
}

#[test]
fn fence_waits_for_every_holder_except_those_that_resigned() {
    let mut lease = tenure();
    assert_eq!(
        lease.resign(&holder("agent-e", 9)),
        Err(TenureError::Unknown {}),
        "its own run only"
    );
    let mut both = lease.clone();
    assert_eq!(
        both.register(seat("agent-x", 4, "east"), without_predecessors("east-2"), 3),
        Ok(())
    );
    for lease in [&mut lease, &mut both] {
        assert_eq!(lease.resign(&holder("agent-e", 1)), Ok(()));
        assert_eq!(lease.fence(7), Ok(()));
    }
    assert_eq!(both.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    assert_eq!(lease.accounted(), Ok(()));
    assert_eq!(lease.fence_done(7, Proof::Accounted), Ok(()));
    // The resignation on east proves nothing about later fences or about other leases.
    assert_eq!(lease.activate(plane("west"), epoch(2)), Ok(()));
    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.accounted(), Err(TenureError::Unaccounted { left: 0 }), "nobody resigned");
    assert_eq!(lease.fence(9), Ok(()));
    assert_eq!(lease.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    // During a fence, a resignation counts as the holder's confirmation that it has stopped.
    let mut fenced = both;
    assert_eq!(fenced.resign(&holder("agent-x", 4)), Ok(()));
    assert_eq!(fenced.accounted(), Ok(()));
}

#[test]
fn successor_replaces_its_predecessor_only_on_its_own_plane() {
    let mut lease = GroupLease::new(plane("east"), epoch(1), terms());
    for on in ["east", "west"] {
        assert_eq!(lease.register(seat("front", 1, on), without_predecessors("a"), 2), Ok(()));
    }
    let after = BTreeSet::from([Run(1)]);
    assert_eq!(lease.register(seat("front", 2, "west"), (host("a"), &after), 3), Ok(()));
    assert!(lease.seats().keys().eq([&seat("front", 1, "east"), &seat("front", 2, "west")]));
}

#[test]
fn holders_must_register_again_after_a_restore_is_certified() {
    let mut lease = tenure();
    lease.restore(plane("west"), epoch(2), 5, Some(RestoredFence::Uncertified));
    assert!(!lease.seats().is_empty());
    lease.certify_restore(6);
    assert!(lease.seats().is_empty());
}

#[test]
fn holder_cannot_bar_a_process_of_another_name_as_its_predecessor() {
    let mut lease = tenure();
    assert_eq!(lease.register(seat("one", 5, "east"), (host("a"), &[Run(6)].into()), 4), Ok(()));
    assert_eq!(lease.register(seat("two", 6, "east"), without_predecessors("a"), 5), Ok(()));
}
