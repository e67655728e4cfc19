//! A lease from its first renewal to the other plane's, and each way in which a weaker rule would break.

use std::collections::BTreeSet;
use std::time::Duration;

use super::*;
use crate::domain::{Epoch, GroupName, HolderName, HostName, Moment, PlaneName};

mod fenced;
mod seats;

const D: u64 = 5_000;
const STOP: u64 = 1_000;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

const fn at(millis: u64) -> Moment {
    Moment::from_micros(millis * 1_000)
}

const fn epoch(counter: u64) -> Epoch {
    Epoch { generation: 1, counter }
}

fn terms() -> Terms {
    let (lease, stop, margin) = (ms(D), ms(STOP), ms(100));
    Terms { lease, stop, margin, renew: ms(500), drift_ppm: 500, keep: false }
}

fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).expect("a name")
}

fn shop() -> GroupName {
    GroupName::new("shop").expect("a name")
}

fn holder(name: &str, run: u128) -> Holder {
    Holder { name: HolderName::new(name).expect("a name"), run: Run(run) }
}

fn host(name: &str) -> HostName {
    HostName::new(name).expect("a name")
}

/// On this host, and nobody before it.
fn alone(at: &str) -> (HostName, &'static BTreeSet<Run>) {
    static NOBODY: BTreeSet<Run> = BTreeSet::new();
    (host(at), &NOBODY)
}

fn seat(name: &str, run: u128, on: &str) -> RegisteredHolder {
    RegisteredHolder { plane: plane(on), holder: holder(name, run) }
}

/// East may act, at epoch 1; an agent stands on each side.
fn tenure() -> GroupLease {
    let mut tenure = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(tenure.register(seat("agent-e", 1, "east"), alone("east-1"), 2), Ok(()));
    assert_eq!(tenure.register(seat("agent-w", 2, "west"), alone("west-1"), 3), Ok(()));
    tenure
}

fn hold(name: &str, run: u128, on: &str) -> HeldLease {
    HeldLease::new((holder(name, run), shop(), plane(on)), terms(), None)
}

/// One that acts at epoch 1, by a renewal that it sent at a time.
fn acting(sent: u64) -> HeldLease {
    let mut hold = hold("agent-e", 1, "east");
    let renewal = hold.renew(epoch(1), at(sent)).expect("nothing is fenced");
    hold.granted(&renewal, at(sent + 200));
    let by = at(sent + D - STOP);
    assert_eq!(hold.order(at(sent + 200)), Some(Order::Start { epoch: epoch(1), by }));
    hold.started();
    hold
}

#[test]
fn a_holder_stops_by_itself_so_long_after_it_sent_what_was_granted_last() {
    let mut hold = acting(1_000);
    let until = at(1_000 + D - STOP);
    assert_eq!(hold.right(at(1_200)), Some(Right { epoch: epoch(1), until }));
    assert_eq!((hold.due(), hold.order(at(4_999))), (until, None));
    // Sent, and not granted: it moves nothing.
    let second = hold.renew(epoch(1), at(2_000)).expect("nothing is fenced");
    assert_eq!(
        (hold.right(at(4_999)).map(|right| right.until), hold.right(until)),
        (Some(until), None)
    );
    hold.granted(&second, at(4_999));
    assert_eq!(
        hold.due(),
        at(2_000 + D - STOP),
        "counted from when it was sent, not from when it was heard of"
    );
    // The answer to the first, once more, moves nothing back.
    let first = Renewal { seq: 1, ..second };
    hold.granted(&first, at(5_000));
    assert_eq!(hold.due(), at(6_000));
    // A timer that comes late is a hint: nothing is begun, and it stops at once.
    assert_eq!(hold.right(at(6_500)), None);
    let stop = Order::Stop { epoch: epoch(1), by: at(2_000 + D) };
    assert_eq!(hold.order(at(6_500)), Some(stop));
    assert_eq!((hold.order(at(6_600)), hold.phase()), (None, Phase::Stopping { epoch: epoch(1) }));
    hold.stopped();
    assert_eq!((hold.order(at(7_100)), hold.phase()), (None, Phase::Stopped {}));
}

#[test]
fn a_grant_of_another_process_seq_epoch_or_length_gives_nothing() {
    let mut hold = hold("agent-e", 1, "east");
    let own = hold.renew(epoch(2), at(0)).expect("nothing is fenced");
    let others = [
        Renewal { holder: holder("agent-e", 9), ..own.clone() },
        Renewal { seq: 7, ..own.clone() },
        Renewal { epoch: epoch(1), ..own.clone() },
        Renewal { lease: ms(D + 1), ..own.clone() },
        Renewal { plane: plane("west"), ..own.clone() },
    ];
    for other in &others {
        hold.granted(other, at(100));
        assert_eq!(hold.order(at(100)), None, "{other:?}");
    }
    // Its own, when the lease has ended on its clock.
    let mut late = hold.clone();
    late.granted(&own, at(D));
    assert_eq!(late.order(at(D)), None);
    hold.granted(&own, at(D - 1));
    assert_eq!(hold.order(at(D - 1)), None, "too little is left to begin anything");
    assert_eq!(hold.right(at(D - 1)), None);
}

#[test]
fn what_was_fenced_is_never_held_again_and_is_answered_by_one_return() {
    let mut hold = acting(0);
    let late = hold.renew(epoch(1), at(900)).expect("nothing is fenced");
    hold.fence(epoch(1), 40);
    assert_eq!(hold.right(at(1_000)), None, "nothing is begun once it knows");
    assert_eq!(hold.order(at(1_000)), Some(Order::Stop { epoch: epoch(1), by: at(D) }));
    assert_eq!(hold.order(at(1_100)), None, "it has not stopped: it must not say so");
    hold.granted(&late, at(1_200));
    hold.stopped();
    assert_eq!(hold.order(at(1_300)), Some(Order::Return { fence: 40 }));
    assert_eq!(hold.order(at(1_400)), Some(Order::Return { fence: 40 }), "until it is told");
    hold.told(39);
    assert_eq!(hold.order(at(1_400)), Some(Order::Return { fence: 40 }), "another fence's");
    hold.told(40);
    assert_eq!((hold.order(at(1_500)), hold.renew(epoch(1), at(1_500))), (None, None));
    // It comes again, late: nothing is owed for what is done.
    let mut newer = hold.clone();
    let renewal = newer.renew(epoch(3), at(2_000)).expect("a newer epoch");
    newer.granted(&renewal, at(2_100));
    assert!(matches!(newer.order(at(2_100)), Some(Order::Start { .. })));
    newer.started();
    newer.fence(epoch(1), 40);
    assert_eq!(newer.right(at(2_200)).map(|right| right.epoch), Some(epoch(3)));
}

#[test]
fn only_a_live_process_of_the_active_plane_is_granted_its_epoch_and_length() {
    let mut tenure = tenure();
    let mut east = hold("agent-e", 1, "east");
    let own = east.renew(epoch(1), at(0)).expect("nothing is fenced");
    assert_eq!(tenure.judge(&own), Ok(()));
    let judge = |tenure: &GroupLease, change: &dyn Fn(&mut Renewal)| {
        let mut other = own.clone();
        change(&mut other);
        tenure.judge(&other).expect_err("it is not")
    };
    // Who stands by hears whether it has its seat.
    assert_eq!(judge(&tenure, &|r| r.plane = plane("west")), Refusal::NotRegistered {});
    let west = hold("agent-w", 2, "west").renew(epoch(1), at(0)).expect("nothing is fenced");
    let stands_by = Refusal::NotActive { plane: plane("east"), epoch: epoch(1) };
    assert_eq!(tenure.judge(&west), Err(stands_by.clone()));
    let mut fenced = tenure.clone();
    assert_eq!(fenced.fence(6), Ok(()));
    assert_eq!(fenced.judge(&west), Err(stands_by), "it is not the one that is fenced");
    assert_eq!(fenced.judge(&own), Err(Refusal::Fenced { fence: 6, epoch: epoch(1) }));
    assert!(matches!(judge(&tenure, &|r| r.epoch = epoch(2)), Refusal::NotActive { .. }));
    assert_eq!(judge(&tenure, &|r| r.holder.run = Run(8)), Refusal::NotRegistered {});
    assert_eq!(
        judge(&tenure, &|r| r.lease = ms(1)),
        Refusal::OtherTerms { lease: ms(D), keep: false }
    );
    // Another process of its name: the one before is granted nothing, and is waited for.
    assert_eq!(tenure.register(seat("agent-e", 5, "east"), alone("east-1"), 9), Ok(()));
    assert_eq!(judge(&tenure, &|_| {}), Refusal::NotRegistered {});
    assert_eq!(
        tenure.register(seat("agent-e", 1, "east"), alone("east-1"), 10),
        Err(TenureError::Again {})
    );
    assert_eq!(tenure.fence(11), Ok(()));
    assert_eq!(judge(&tenure, &|_| {}), Refusal::Fenced { fence: 11, epoch: epoch(1) });
    assert_eq!(tenure.wait_set(&plane("east")).count(), 2);
}

#[test]
fn the_other_plane_opens_when_all_have_returned_for_this_very_fence() {
    let mut tenure = tenure();
    let (east, west) = (holder("agent-e", 1), holder("agent-w", 2));
    assert_eq!(
        tenure.returned(&east, &BTreeSet::new(), 4),
        Err(TenureError::NotFenced {}),
        "of no fence"
    );
    assert_eq!(tenure.fence(7), Ok(()));
    assert!(matches!(tenure.fence(8), Err(TenureError::Fencing { .. })));
    assert_eq!(
        tenure.returned(&east, &BTreeSet::new(), 4),
        Err(TenureError::OtherFence { named: 4, stands: 7 })
    );
    assert_eq!(
        tenure.returned(&west, &BTreeSet::new(), 7),
        Err(TenureError::Unknown {}),
        "nobody waits for it"
    );
    assert_eq!(tenure.fence_done(7, Proof::Accounted), Err(TenureError::Unaccounted { left: 1 }));
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Err(TenureError::NotDone {}));
    assert!(matches!(
        tenure.register(seat("agent-f", 3, "east"), alone("east-1"), 8),
        Err(TenureError::Fencing { .. })
    ));
    assert_eq!(tenure.returned(&east, &BTreeSet::new(), 7), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Accounted), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Waited), Err(TenureError::Done {}));
    let old = TenureError::OldEpoch { epoch: epoch(1), last: epoch(1) };
    assert_eq!(
        tenure.activate(plane("east"), epoch(1)),
        Err(old),
        "the same plane too takes a new one"
    );
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Ok(()));
    assert_eq!(tenure.active(), Some((&plane("west"), epoch(2))));
}

#[test]
fn of_nobody_nothing_is_known_and_a_host_is_confirmed_for_all_who_run_there() {
    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.fence_done(3, Proof::Accounted), Err(TenureError::Unaccounted { left: 0 }));
    assert_eq!(nobody.fence_done(3, Proof::Waited), Ok(()));

    let mut two = tenure();
    assert_eq!(two.register(seat("gateway", 7, "east"), alone("east-2"), 4), Ok(()));
    assert_eq!(two.register(seat("gateway", 8, "east"), alone("east-1"), 5), Ok(()));
    let asked = |index| Asked { index, term: 1 };
    let early = two.ask_device(&host("east-1"), 6, asked(5));
    assert_eq!(early, Err(TenureError::NotFenced {}), "before the fence");
    assert_eq!(two.fence(6), Ok(()));
    assert_eq!(two.ask_device(&host("west-1"), 6, asked(7)), Err(TenureError::Unknown {}));
    assert_eq!(two.ask_device(&host("east-1"), 6, asked(7)), Ok(()));
    assert_eq!(two.confirmed(&host("east-1"), 6, asked(7)), Ok(()));
    // The one that was superseded runs on another host, which nobody has confirmed.
    assert_eq!(two.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    let never = two.confirmed(&host("east-2"), 6, asked(7));
    assert_eq!(never, Err(TenureError::NotAsked {}), "that was about another host");
    assert_eq!(two.ask_device(&host("east-2"), 6, asked(8)), Ok(()));
    assert_eq!(two.confirmed(&host("east-2"), 6, asked(8)), Ok(()));
    assert_eq!(two.fence_done(6, Proof::Accounted), Ok(()));
}

#[test]
fn whoever_was_removed_is_waited_for_until_somebody_has_waited_since_then() {
    let mut tenure = tenure();
    let east = seat("agent-e", 1, "east");
    let name = &east.holder.name;
    assert_eq!(tenure.remove(name, 5), Ok(()));
    assert_eq!(tenure.remove(name, 6), Err(TenureError::Unknown {}));
    let mut notes = FenceTimes::default();
    notes.applied(&shop(), 5, at(1_000));
    let wait = tenure.wait();
    assert!(wait > ms(D) && !notes.waited(&shop(), 5, at(1_000 + D), wait));
    assert_eq!(tenure.forget(&east, 4), Err(TenureError::Unknown {}), "another removal's");
    assert_eq!(tenure.forget(&east, 5), Ok(()));
    assert_eq!(tenure.wait_set(&plane("east")).count(), 0);
}

#[test]
fn shorter_terms_are_waited_for_as_long_as_anybody_may_go_by_the_longer_ones() {
    let mut tenure = tenure();
    let long = tenure.wait();
    let short = Terms { lease: ms(2_500), stop: ms(100), ..terms() };
    tenure.set_terms(short);
    assert_eq!(tenure.wait(), long);
    assert_eq!(tenure.fence(7), Ok(()));
    assert_eq!(tenure.wait(), long);
    assert_eq!(tenure.fence_done(7, Proof::Waited), Ok(()));
    assert_eq!(tenure.wait(), short.wait());
    // A holder begins to stop as early as either of the terms wants it.
    let mut hold = acting(0);
    hold.set_terms(short);
    assert_eq!(hold.due(), at(D - STOP));
    hold.set_terms(Terms { stop: ms(3_000), ..terms() });
    assert_eq!(hold.due(), at(D - 3_000));
}

#[test]
fn who_goes_on_until_it_is_fenced_is_not_outwaited_and_stops_in_time_when_it_is() {
    let kept = Terms { keep: true, ..terms() };
    let mut tenure = tenure();
    tenure.set_terms(kept);
    let mut hold = hold("agent-e", 1, "east");
    let by_the_old = hold.renew(epoch(1), at(0)).expect("nothing is fenced");
    let due = Refusal::OtherTerms { lease: ms(D), keep: true };
    assert_eq!(tenure.judge(&by_the_old), Err(due));
    hold.set_terms(kept);
    let renewal = hold.renew(epoch(1), at(100)).expect("nothing is fenced");
    assert_eq!(tenure.judge(&renewal), Ok(()));
    hold.granted(&renewal, at(200));
    assert!(matches!(hold.order(at(200)), Some(Order::Start { .. })));
    hold.started();
    assert!(
        hold.right(at(900_000)).is_some() && hold.due() == Moment::NEVER,
        "it hears nothing, and goes on"
    );
    // The terms are the old ones again, and it may not have heard of that.
    tenure.set_terms(terms());
    assert!(tenure.keeps());
    assert_eq!(tenure.fence(7), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Waited), Err(TenureError::Keeps {}));
    hold.fence(epoch(1), 7);
    let by = at(900_000 + STOP);
    assert_eq!(hold.order(at(900_000)), Some(Order::Stop { epoch: epoch(1), by }));
    assert_eq!(hold.ends(), Some(by));
    hold.stopped();
    assert_eq!(hold.order(at(900_100)), Some(Order::Return { fence: 7 }));
    assert_eq!(tenure.returned(&holder("agent-e", 1), &BTreeSet::new(), 7), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Accounted), Ok(()));
    assert!(!tenure.keeps());
}

#[test]
fn where_nobody_was_registered_time_is_proof_enough_even_of_those_who_go_on() {
    let kept = Terms { keep: true, ..terms() };
    let mut nobody = GroupLease::new(plane("east"), epoch(1), kept);
    assert!(nobody.keeps());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.fence_done(3, Proof::Waited), Ok(()));
    // Terms that come while a fence stands bind nobody yet.
    let mut changed = tenure();
    assert_eq!(changed.fence(7), Ok(()));
    changed.set_terms(kept);
    assert_eq!(changed.fence_done(7, Proof::Waited), Ok(()));
    assert!(changed.keeps());
}

#[test]
fn a_renewal_is_answered_by_the_state_of_its_own_group() {
    let mut east = hold("agent-e", 1, "east");
    let mut renewal = || east.renew(epoch(1), at(0)).expect("nothing is fenced");
    let open = tenure();
    let mut fenced = open.clone();
    assert_eq!(fenced.fence(9), Ok(()));
    let both = [renewal(), Renewal { group: GroupName::new("mail").expect("a name"), ..renewal() }];
    let of = |group: &GroupName| Some(if *group == shop() { &open } else { &fenced });
    let answers = answer(both.clone(), of);
    assert!(matches!(
        answers[..],
        [Answer::Granted(_), Answer::Refused(_, Refusal::Fenced { fence: 9, .. })]
    ));
    let nobody = answer(both, |_| None);
    assert!(matches!(nobody[..], [Answer::Refused(_, Refusal::NoGroup {}), Answer::Refused(..)]));
}

#[test]
fn one_process_has_a_seat_on_both_planes_and_says_where_it_acts() {
    let mut tenure = tenure();
    let both = [seat("gateway", 7, "east"), seat("gateway", 7, "west")];
    for seat in both.clone() {
        assert_eq!(tenure.register(seat, alone("edge-1"), 4), Ok(()));
    }
    let [east, west] = both;
    assert_eq!(tenure.acting(&plane("east"), epoch(1)), (2, 0));
    assert_eq!(tenure.started(&east, epoch(1)), Ok(()));
    assert_eq!(tenure.acting(&plane("east"), epoch(1)), (2, 1));
    // Where an agent is registered a gateway's way alone leads nowhere; where none is, it is all that there is.
    let mut ways = tenure.clone();
    ways.carries(&east);
    assert_eq!(ways.acting(&plane("east"), epoch(1)), (1, 0));
    assert_eq!(ways.resign(&holder("agent-e", 1)), Ok(()));
    assert_eq!(ways.acting(&plane("east"), epoch(1)), (1, 1));
    let passive = TenureError::NotActive { epoch: epoch(1) };
    assert_eq!(tenure.started(&west, epoch(1)), Err(passive));
    assert_eq!(tenure.started(&seat("agent-e", 9, "east"), epoch(1)), Err(TenureError::Unknown {}));
    // What it returns is its seat on the plane that was fenced; on the other it goes on.
    assert_eq!(tenure.fence(6), Ok(()));
    assert_eq!(tenure.returned(&east.holder, &BTreeSet::new(), 6), Ok(()));
    assert_eq!(tenure.returned(&holder("agent-e", 1), &BTreeSet::new(), 6), Ok(()));
    assert_eq!(tenure.fence_done(6, Proof::Accounted), Ok(()));
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Ok(()));
    assert_eq!(tenure.started(&west, epoch(2)), Ok(()));
    assert_eq!(tenure.acting(&plane("west"), epoch(2)), (2, 1));
    // Another process of its name takes both of its seats away.
    assert_eq!(tenure.register(seat("gateway", 8, "west"), alone("edge-1"), 9), Ok(()));
    assert_eq!(tenure.buried().collect::<Vec<_>>(), [(&west, 9)]);
    assert_eq!(tenure.started(&west, epoch(2)), Err(TenureError::Unknown {}));
}

#[test]
fn a_process_answers_for_those_that_ended_before_it_on_its_disk_and_for_no_others() {
    let mut tenure = tenure();
    tenure.set_terms(Terms { keep: true, ..terms() });
    let after: BTreeSet<Run> = [Run(1)].into();
    // Elsewhere nothing is known of what the one before it left.
    let mut elsewhere = tenure.clone();
    assert_eq!(elsewhere.register(seat("agent-e", 5, "east"), (host("east-9"), &after), 9), Ok(()));
    assert_eq!(elsewhere.buried().count(), 1);
    assert_eq!(tenure.register(seat("agent-e", 5, "east"), (host("east-1"), &after), 9), Ok(()));
    assert_eq!(tenure.buried().count(), 0);
    assert_eq!(tenure.fence(11), Ok(()));
    assert_eq!(tenure.returned(&holder("agent-e", 5), &BTreeSet::new(), 11), Ok(()));
    // Where a fence stood already when it started, its word is theirs too.
    let mut late = self::tenure();
    assert_eq!(late.fence(11), Ok(()));
    let again = holder("agent-e", 5);
    assert_eq!(late.returned(&again, &BTreeSet::new(), 11), Err(TenureError::Unknown {}));
    assert_eq!(late.returned(&again, &after, 11), Ok(()));
    assert_eq!(late.accounted(), Ok(()));
    assert_eq!(
        tenure.fence_done(11, Proof::Accounted),
        Ok(()),
        "a start anew stops nobody for good"
    );
}

#[test]
fn no_more_are_registered_than_there_is_room_for() {
    let mut east = hold("agent-e", 1, "east");
    let renewal = east.renew(epoch(1), at(0)).expect("nothing is fenced");
    let mut tenure = GroupLease::new(plane("east"), epoch(1), terms());
    let next = |tenure: &mut GroupLease, run| {
        tenure.register(seat("agent-e", run, "east"), alone("east-1"), 2)
    };
    for run in 0..limits::REGISTERED as u128 {
        assert_eq!(next(&mut tenure, run), Ok(()));
    }
    assert_eq!(next(&mut tenure, limits::REGISTERED as u128), Err(TenureError::Full {}));
    // Renewals whose answers nobody waits for any more are forgotten, the oldest first.
    let first = renewal;
    for n in 1..=limits::RENEWALS_SENT as u64 {
        east.renew(epoch(1), at(n)).expect("nothing is fenced");
    }
    east.granted(&first, at(20));
    assert_eq!(east.order(at(20)), None);
}
