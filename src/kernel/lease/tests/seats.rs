//! Seats that are given back, and words that come late.

use super::*;

#[test]
fn a_word_of_a_process_that_another_has_followed_takes_nobodys_seat() {
    let mut tenure = GroupLease::new(plane("east"), epoch(1), terms());
    let mut take = |run: u128, after: &[u128]| {
        let after = after.iter().map(|run| Run(*run)).collect();
        tenure.register(seat("agent-e", run, "east"), (host("east-1"), &after), 5)
    };
    assert_eq!(take(2, &[1]), Ok(()));
    assert_eq!(take(1, &[]), Err(TenureError::Again {}), "it is late");
    assert_eq!(take(3, &[2]), Ok(()));
    for late in [1, 2] {
        assert_eq!(take(late, &[]), Err(TenureError::Again {}), "{late}");
    }
    assert_eq!(take(3, &[2]), Ok(()), "the same once more");
    let seated = seat("agent-e", 3, "east");
    assert!(tenure.seats().keys().eq([&seated]) && tenure.buried().count() == 0);
    // Of one of which nothing is known the newest that the log has is the newest.
    assert_eq!(tenure.register(seat("agent-e", 9, "east"), alone("east-1"), 6), Ok(()));
    assert_eq!(tenure.buried().count(), 1);
}

#[test]
fn who_was_removed_and_is_waited_for_without_end_takes_its_seat_back_unless_another_has_followed() {
    let again = Err(TenureError::Again {});
    for (keep, back) in [(true, Ok(())), (false, again.clone())] {
        let mut tenure = GroupLease::new(plane("east"), epoch(1), Terms { keep, ..terms() });
        let own = seat("agent-e", 1, "east");
        assert_eq!(tenure.register(own.clone(), alone("east-1"), 3), Ok(()));
        assert_eq!(tenure.remove(&own.holder.name, 4), Ok(()));
        assert_eq!(tenure.register(own.clone(), alone("east-1"), 5), back, "keep: {keep}");
        assert_eq!(tenure.buried().count(), usize::from(!keep));
        // A later process of its name, on another disk: what the first still says is late.
        assert_eq!(tenure.register(seat("agent-e", 2, "east"), alone("east-2"), 6), Ok(()));
        assert_eq!(tenure.register(own, alone("east-1"), 7), again, "keep: {keep}");
        assert_eq!(tenure.buried().count(), 1);
    }
}

#[test]
fn so_many_that_were_followed_are_kept_and_no_more() {
    let most = limits::RUNS_FOLLOWED as u128;
    for (own, late) in [(most - 1, Err(TenureError::Again {})), (most, Ok(()))] {
        let mut tenure = GroupLease::new(plane("east"), epoch(1), terms());
        // The first followed 1000; the second followed the first and others.
        let first: BTreeSet<Run> = [Run(1_000)].into();
        let mut take = |run, after: &BTreeSet<Run>| {
            tenure.register(seat("agent-e", run, "east"), (host("east-1"), after), 5)
        };
        assert_eq!(take(0, &first), Ok(()));
        let others: BTreeSet<Run> = (0..own).map(Run).collect();
        assert_eq!(take(2_000, &others), Ok(()));
        assert_eq!(take(1_000, &BTreeSet::new()), late, "{own}");
        assert_eq!(
            tenure.seats()[&seat("agent-e", 2_000, "east")].after.len(),
            limits::RUNS_FOLLOWED
        );
    }
}

#[test]
fn whoever_has_resigned_is_waited_for_by_no_fence_and_the_others_are() {
    let mut tenure = tenure();
    assert_eq!(
        tenure.resign(&holder("agent-e", 9)),
        Err(TenureError::Unknown {}),
        "its own run only"
    );
    let mut both = tenure.clone();
    assert_eq!(both.register(seat("agent-x", 4, "east"), alone("east-2"), 3), Ok(()));
    for tenure in [&mut tenure, &mut both] {
        assert_eq!(tenure.resign(&holder("agent-e", 1)), Ok(()));
        assert_eq!(tenure.fence(7), Ok(()));
    }
    assert_eq!(both.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    assert_eq!(tenure.accounted(), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Accounted), Ok(()));
    // It says nothing of the plane that is opened next, nor of those who may act there.
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Ok(()));
    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.accounted(), Err(TenureError::Unaccounted { left: 0 }), "nobody resigned");
    assert_eq!(tenure.fence(9), Ok(()));
    assert_eq!(tenure.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    // While a fence stands it counts as a Return.
    let mut fenced = both;
    assert_eq!(fenced.resign(&holder("agent-x", 4)), Ok(()));
    assert_eq!(fenced.accounted(), Ok(()));
}
