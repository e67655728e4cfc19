//! Tests of a lease from its first renewal to the handover to the other plane, including late,
//! duplicate and mismatched messages.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::{Epoch, GroupName, HolderName, HostName, Moment, PlaneName};

use super::*;

mod fenced;
mod seats;

const LEASE_MS: u64 = 5_000;
const STOP_MS: u64 = 1_000;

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
    let lease = ms(LEASE_MS);
    let stop = ms(STOP_MS);
    let margin = ms(100);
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

/// Returns the registration arguments for a process on host `at` that has no predecessors.
fn without_predecessors(at: &str) -> (HostName, &'static BTreeSet<Run>) {
    static NOBODY: BTreeSet<Run> = BTreeSet::new();
    (host(at), &NOBODY)
}

fn seat(name: &str, run: u128, on: &str) -> RegisteredHolder {
    RegisteredHolder { plane: plane(on), holder: holder(name, run) }
}

/// Returns a lease with east active at epoch 1, and one agent registered on each plane.
fn tenure() -> GroupLease {
    let mut lease = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(
        lease.register(seat("agent-e", 1, "east"), without_predecessors("east-1"), 2),
        Ok(())
    );
    assert_eq!(
        lease.register(seat("agent-w", 2, "west"), without_predecessors("west-1"), 3),
        Ok(())
    );
    lease
}

fn hold(name: &str, run: u128, on: &str) -> HeldLease {
    HeldLease::new((holder(name, run), shop(), plane(on)), terms(), None)
}

/// Returns a holder that runs at epoch 1, under a renewal sent at `sent` milliseconds.
fn acting(sent: u64) -> HeldLease {
    let mut hold = hold("agent-e", 1, "east");
    let renewal = hold.renew(epoch(1), at(sent)).expect("nothing is fenced");
    hold.granted(&renewal, at(sent + 200));
    let by = at(sent + LEASE_MS - STOP_MS);
    assert_eq!(hold.order(at(sent + 200)), Some(HolderAction::Start { epoch: epoch(1), by }));
    hold.started();
    hold
}

#[test]
fn lease_runs_from_the_send_time_of_the_last_granted_renewal() {
    let mut hold = acting(1_000);
    let until = at(1_000 + LEASE_MS - STOP_MS);
    assert_eq!(hold.right(at(1_200)), Some(RunPermit { epoch: epoch(1), until }));
    assert_eq!((hold.due(), hold.order(at(4_999))), (until, None));
    // A renewal extends nothing until it is granted.
    let second = hold.renew(epoch(1), at(2_000)).expect("nothing is fenced");
    assert_eq!(
        (hold.right(at(4_999)).map(|right| right.until), hold.right(until)),
        (Some(until), None)
    );
    hold.granted(&second, at(4_999));
    assert_eq!(
        hold.due(),
        at(2_000 + LEASE_MS - STOP_MS),
        "counted from when it was sent, not from when it was heard of"
    );
    // A duplicate grant of the first renewal does not shorten the lease.
    let first = Renewal { seq: 1, ..second };
    hold.granted(&first, at(5_000));
    assert_eq!(hold.due(), at(6_000));
    // Even if the timer fires late, the holder has no permission past its deadline and stops
    // immediately.
    assert_eq!(hold.right(at(6_500)), None);
    let stop = HolderAction::Stop { epoch: epoch(1), by: at(2_000 + LEASE_MS) };
    assert_eq!(hold.order(at(6_500)), Some(stop));
    assert_eq!((hold.order(at(6_600)), hold.phase()), (None, Phase::Stopping { epoch: epoch(1) }));
    hold.stopped();
    assert_eq!((hold.order(at(7_100)), hold.phase()), (None, Phase::Stopped {}));
}

#[test]
fn mismatched_or_late_grant_starts_nothing() {
    let mut hold = hold("agent-e", 1, "east");
    let own = hold.renew(epoch(2), at(0)).expect("nothing is fenced");
    let others = [
        Renewal { holder: holder("agent-e", 9), ..own.clone() },
        Renewal { seq: 7, ..own.clone() },
        Renewal { group: GroupName::new("mail").expect("a name"), ..own.clone() },
        Renewal { epoch: epoch(1), ..own.clone() },
        Renewal { lease: ms(LEASE_MS + 1), ..own.clone() },
        Renewal { plane: plane("west"), ..own.clone() },
    ];
    for other in &others {
        hold.granted(other, at(100));
        assert_eq!(hold.order(at(100)), None, "{other:?}");
    }
    // The matching grant is useless too if it arrives after the lease has ended on the holder's
    // clock.
    let mut late = hold.clone();
    late.granted(&own, at(LEASE_MS));
    assert_eq!(late.order(at(LEASE_MS)), None);
    hold.granted(&own, at(LEASE_MS - 1));
    assert_eq!(hold.order(at(LEASE_MS - 1)), None, "too little is left to begin anything");
    assert_eq!(hold.right(at(LEASE_MS - 1)), None);
}

#[test]
fn fenced_epoch_is_never_held_again_and_fence_is_acknowledged_only_after_stop() {
    let mut hold = acting(0);
    let late = hold.renew(epoch(1), at(900)).expect("nothing is fenced");
    hold.fence(epoch(1), 40);
    assert_eq!(hold.right(at(1_000)), None, "nothing is begun once it knows");
    assert_eq!(
        hold.order(at(1_000)),
        Some(HolderAction::Stop { epoch: epoch(1), by: at(LEASE_MS) })
    );
    assert_eq!(hold.order(at(1_100)), None, "it has not stopped: it must not say so");
    hold.granted(&late, at(1_200));
    hold.stopped();
    assert_eq!(hold.order(at(1_300)), Some(HolderAction::Return { fence: 40 }));
    assert_eq!(hold.order(at(1_400)), Some(HolderAction::Return { fence: 40 }), "until it is told");
    hold.told(39);
    assert_eq!(hold.order(at(1_400)), Some(HolderAction::Return { fence: 40 }), "another fence's");
    hold.told(40);
    assert_eq!((hold.order(at(1_500)), hold.renew(epoch(1), at(1_500))), (None, None));
    // A late duplicate of the old fence does not affect a lease at a newer epoch.
    let mut newer = hold.clone();
    let renewal = newer.renew(epoch(3), at(2_000)).expect("a newer epoch");
    newer.granted(&renewal, at(2_100));
    assert!(matches!(newer.order(at(2_100)), Some(HolderAction::Start { .. })));
    newer.started();
    newer.fence(epoch(1), 40);
    assert_eq!(newer.right(at(2_200)).map(|right| right.epoch), Some(epoch(3)));
}

#[test]
fn grant_needs_live_holder_active_plane_and_matching_epoch_and_terms() {
    let mut tenure = tenure();
    let mut east = hold("agent-e", 1, "east");
    let own = east.renew(epoch(1), at(0)).expect("nothing is fenced");
    assert_eq!(tenure.judge(&own), Ok(()));
    let judge = |tenure: &GroupLease, change: &dyn Fn(&mut Renewal)| {
        let mut other = own.clone();
        change(&mut other);
        tenure.judge(&other).expect_err("it is not")
    };
    // A standby holder learns from the refusal whether it is registered.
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
        Refusal::OtherTerms { lease: ms(LEASE_MS), keep: false }
    );
    // A new process with the same name supersedes the old one. The old process gets no more grants,
    // but a fence still waits for it.
    assert_eq!(
        tenure.register(seat("agent-e", 5, "east"), without_predecessors("east-1"), 9),
        Ok(())
    );
    assert_eq!(judge(&tenure, &|_| {}), Refusal::NotRegistered {});
    assert_eq!(
        tenure.register(seat("agent-e", 1, "east"), without_predecessors("east-1"), 10),
        Err(TenureError::Again {})
    );
    assert_eq!(tenure.fence(11), Ok(()));
    assert_eq!(judge(&tenure, &|_| {}), Refusal::Fenced { fence: 11, epoch: epoch(1) });
    assert_eq!(tenure.wait_set(&plane("east")).count(), 2);
}

#[test]
fn other_plane_activates_after_all_holders_confirm_the_current_fence() {
    let mut tenure = tenure();
    let east = holder("agent-e", 1);
    let west = holder("agent-w", 2);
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
        tenure.register(seat("agent-f", 3, "east"), without_predecessors("east-1"), 8),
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
fn fence_without_holders_needs_the_wait_and_device_confirmation_covers_one_host() {
    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.fence_done(3, Proof::Accounted), Err(TenureError::Unaccounted { left: 0 }));
    assert_eq!(nobody.fence_done(3, Proof::Waited), Ok(()));

    let mut two = tenure();
    assert_eq!(two.register(seat("gateway", 7, "east"), without_predecessors("east-2"), 4), Ok(()));
    assert_eq!(two.register(seat("gateway", 8, "east"), without_predecessors("east-1"), 5), Ok(()));
    let asked = |index| DeviceRequestId { index, term: 1 };
    let early = two.ask_device(&host("east-1"), 6, asked(5));
    assert_eq!(early, Err(TenureError::NotFenced {}), "before the fence");
    assert_eq!(two.fence(6), Ok(()));
    assert_eq!(two.ask_device(&host("west-1"), 6, asked(7)), Err(TenureError::Unknown {}));
    assert_eq!(two.ask_device(&host("east-1"), 6, asked(7)), Ok(()));
    assert_eq!(two.confirmed(&host("east-1"), 6, asked(7)), Ok(()));
    // The superseded process runs on another host, which is not confirmed to be cut off.
    assert_eq!(two.accounted(), Err(TenureError::Unaccounted { left: 1 }));
    let never = two.confirmed(&host("east-2"), 6, asked(7));
    assert_eq!(never, Err(TenureError::NotAsked {}), "that was about another host");
    assert_eq!(two.ask_device(&host("east-2"), 6, asked(8)), Ok(()));
    assert_eq!(two.confirmed(&host("east-2"), 6, asked(8)), Ok(()));
    assert_eq!(two.fence_done(6, Proof::Accounted), Ok(()));
}

#[test]
fn removed_holder_stays_a_tombstone_until_its_lease_expires() {
    let mut tenure = tenure();
    let east = seat("agent-e", 1, "east");
    let name = &east.holder.name;
    assert_eq!(tenure.remove(name, 5), Ok(()));
    assert_eq!(tenure.remove(name, 6), Err(TenureError::Unknown {}));
    let mut notes = FenceTimes::default();
    notes.applied(&shop(), 5, at(1_000));
    let wait = tenure.wait();
    assert!(wait > ms(LEASE_MS) && !notes.waited(&shop(), 5, at(1_000 + LEASE_MS), wait));
    assert_eq!(tenure.forget(&east, 4), Err(TenureError::Unknown {}), "another removal's");
    assert_eq!(tenure.forget(&east, 5), Ok(()));
    assert_eq!(tenure.wait_set(&plane("east")).count(), 0);
}

#[test]
fn shorter_terms_shorten_the_wait_only_after_a_completed_fence() {
    let mut tenure = tenure();
    let long = tenure.wait();
    let short = Terms { lease: ms(2_500), stop: ms(100), ..terms() };
    tenure.set_terms(short);
    assert_eq!(tenure.wait(), long);
    assert_eq!(tenure.fence(7), Ok(()));
    assert_eq!(tenure.wait(), long);
    assert_eq!(tenure.fence_done(7, Proof::Waited), Ok(()));
    assert_eq!(tenure.wait(), short.wait());
    // A holder begins to stop at the earlier of the times that the old and the new terms require.
    let mut hold = acting(0);
    hold.set_terms(short);
    assert_eq!(hold.due(), at(LEASE_MS - STOP_MS));
    hold.set_terms(Terms { stop: ms(3_000), ..terms() });
    assert_eq!(hold.due(), at(LEASE_MS - 3_000));
}

#[test]
fn lease_with_keep_set_never_expires_but_holder_stops_in_time_when_fenced() {
    let kept = Terms { keep: true, ..terms() };
    let mut tenure = tenure();
    tenure.set_terms(kept);
    let mut hold = hold("agent-e", 1, "east");
    let by_the_old = hold.renew(epoch(1), at(0)).expect("nothing is fenced");
    let due = Refusal::OtherTerms { lease: ms(LEASE_MS), keep: true };
    assert_eq!(tenure.judge(&by_the_old), Err(due));
    hold.set_terms(kept);
    let renewal = hold.renew(epoch(1), at(100)).expect("nothing is fenced");
    assert_eq!(tenure.judge(&renewal), Ok(()));
    hold.granted(&renewal, at(200));
    assert!(matches!(hold.order(at(200)), Some(HolderAction::Start { .. })));
    hold.started();
    assert!(
        hold.right(at(900_000)).is_some() && hold.due() == Moment::NEVER,
        "it hears nothing, and goes on"
    );
    // `keep` is switched off again, but the holder may not know that, so waiting still cannot
    // complete the fence.
    tenure.set_terms(terms());
    assert!(tenure.keeps());
    assert_eq!(tenure.fence(7), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Waited), Err(TenureError::Keeps {}));
    hold.fence(epoch(1), 7);
    let by = at(900_000 + STOP_MS);
    assert_eq!(hold.order(at(900_000)), Some(HolderAction::Stop { epoch: epoch(1), by }));
    assert_eq!(hold.ends(), Some(by));
    hold.stopped();
    assert_eq!(hold.order(at(900_100)), Some(HolderAction::Return { fence: 7 }));
    assert_eq!(tenure.returned(&holder("agent-e", 1), &BTreeSet::new(), 7), Ok(()));
    assert_eq!(tenure.fence_done(7, Proof::Accounted), Ok(()));
    assert!(!tenure.keeps());
}

#[test]
fn waiting_completes_a_fence_if_no_non_expiring_lease_was_granted() {
    let kept = Terms { keep: true, ..terms() };
    let mut nobody = GroupLease::new(plane("east"), epoch(1), kept);
    assert!(nobody.keeps());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.fence_done(3, Proof::Waited), Ok(()));
    // Switching `keep` on during a fence does not prevent that fence from completing by waiting.
    let mut changed = tenure();
    assert_eq!(changed.fence(7), Ok(()));
    changed.set_terms(kept);
    assert_eq!(changed.fence_done(7, Proof::Waited), Ok(()));
    assert!(changed.keeps());
}

#[test]
fn each_renewal_in_a_batch_is_checked_against_the_lease_of_its_own_group() {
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
        [RenewalReply::Granted(_), RenewalReply::Refused(_, Refusal::Fenced { fence: 9, .. })]
    ));
    let nobody = answer(both, |_| None);
    assert!(matches!(
        nobody[..],
        [RenewalReply::Refused(_, Refusal::NoGroup {}), RenewalReply::Refused(..)]
    ));
}

#[test]
fn gateway_registers_on_both_planes_and_starts_on_the_active_one() {
    let mut tenure = tenure();
    let both = [seat("gateway", 7, "east"), seat("gateway", 7, "west")];
    for seat in both.clone() {
        assert_eq!(tenure.register(seat, without_predecessors("edge-1"), 4), Ok(()));
    }
    let [east, west] = both;
    assert_eq!(tenure.acting(&plane("east"), epoch(1)), (2, 0));
    assert_eq!(tenure.started(&east, epoch(1)), Ok(()));
    assert_eq!(tenure.acting(&plane("east"), epoch(1)), (2, 1));
    // A gateway counts only if the plane has no registered agent.
    let mut ways = tenure.clone();
    ways.carries(&east);
    assert_eq!(ways.acting(&plane("east"), epoch(1)), (1, 0));
    assert_eq!(ways.resign(&holder("agent-e", 1)), Ok(()));
    assert_eq!(ways.acting(&plane("east"), epoch(1)), (1, 1));
    let passive = TenureError::NotActive { epoch: epoch(1) };
    assert_eq!(tenure.started(&west, epoch(1)), Err(passive));
    assert_eq!(tenure.started(&seat("agent-e", 9, "east"), epoch(1)), Err(TenureError::Unknown {}));
    // Confirming the stop drops only the gateway's registration on the fenced plane. It stays
    // registered on the other plane.
    assert_eq!(tenure.fence(6), Ok(()));
    assert_eq!(tenure.returned(&east.holder, &BTreeSet::new(), 6), Ok(()));
    assert_eq!(tenure.returned(&holder("agent-e", 1), &BTreeSet::new(), 6), Ok(()));
    assert_eq!(tenure.fence_done(6, Proof::Accounted), Ok(()));
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Ok(()));
    assert_eq!(tenure.started(&west, epoch(2)), Ok(()));
    assert_eq!(tenure.acting(&plane("west"), epoch(2)), (2, 1));
    // A new process with the same name supersedes the old gateway process on every plane.
    assert_eq!(
        tenure.register(seat("gateway", 8, "west"), without_predecessors("edge-1"), 9),
        Ok(())
    );
    assert_eq!(tenure.buried().collect::<Vec<_>>(), [(&west, 9)]);
    assert_eq!(tenure.started(&west, epoch(2)), Err(TenureError::Unknown {}));
}

#[test]
fn new_process_confirms_the_stop_only_of_listed_predecessors_on_the_same_host() {
    let mut tenure = tenure();
    tenure.set_terms(Terms { keep: true, ..terms() });
    let after: BTreeSet<Run> = [Run(1)].into();
    // A process on another host cannot know what its predecessor left running.
    let mut elsewhere = tenure.clone();
    assert_eq!(elsewhere.register(seat("agent-e", 5, "east"), (host("east-9"), &after), 9), Ok(()));
    assert_eq!(elsewhere.buried().count(), 1);
    assert_eq!(tenure.register(seat("agent-e", 5, "east"), (host("east-1"), &after), 9), Ok(()));
    assert_eq!(tenure.buried().count(), 0);
    assert_eq!(tenure.fence(11), Ok(()));
    assert_eq!(tenure.returned(&holder("agent-e", 5), &BTreeSet::new(), 11), Ok(()));
    // A process that starts during a fence can confirm the stop on behalf of its predecessors.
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
fn registrations_and_outstanding_renewals_are_limited() {
    let mut east = hold("agent-e", 1, "east");
    let renewal = east.renew(epoch(1), at(0)).expect("nothing is fenced");
    let mut lease = GroupLease::new(plane("east"), epoch(1), terms());
    let next = |lease: &mut GroupLease, run| {
        lease.register(seat("agent-e", run, "east"), without_predecessors("east-1"), 2)
    };
    for run in 0..limits::REGISTERED as u128 {
        assert_eq!(next(&mut lease, run), Ok(()));
    }
    assert_eq!(next(&mut lease, limits::REGISTERED as u128), Err(TenureError::Full {}));
    // Beyond `RENEWALS_SENT`, the oldest renewal is forgotten and its grant is ignored.
    let first = renewal;
    for n in 1..=limits::RENEWALS_SENT as u64 {
        east.renew(epoch(1), at(n)).expect("nothing is fenced");
    }
    east.granted(&first, at(20));
    assert_eq!(east.order(at(20)), None);
}

#[test]
fn running_holder_promises_nothing_to_the_other_plane() {
    let renewal = hold("agent-w", 2, "west").renew(epoch(2), at(0)).expect("nothing is fenced");
    assert!(hold("agent-e", 1, "east").promise(&renewal, at(9_000)));
    assert!(!acting(0).promise(&renewal, at(9_000)));
}

#[test]
fn longer_stop_time_applies_to_the_lease_that_is_held() {
    let mut hold = acting(0);
    hold.set_terms(Terms { stop: ms(2 * STOP_MS), ..terms() });
    assert_eq!(hold.stop_time(), ms(2 * STOP_MS));
}

#[test]
fn holder_that_gave_up_is_healthy_again_with_a_newer_lease() {
    let mut hold = acting(0);
    hold.give_up();
    hold.order(at(300));
    hold.stopped();
    assert!(hold.has_given_up());
    let renewal = hold.renew(epoch(2), at(400)).expect("that epoch was not given up");
    hold.granted(&renewal, at(500));
    assert!(!hold.has_given_up());
}

#[test]
fn each_fence_of_an_epoch_is_confirmed_and_ends_an_unused_lease() {
    let mut hold = hold("agent-e", 1, "east");
    let renewal = hold.renew(epoch(1), at(0)).expect("nothing is fenced");
    hold.granted(&renewal, at(100));
    for fence in [5, 9] {
        hold.fence(epoch(1), fence);
        assert_eq!((hold.owed(), hold.granted_until()), (Some(fence), None));
    }
}

#[test]
fn late_grant_under_older_terms_does_not_make_the_lease_endless() {
    let mut hold = acting(0);
    let [older, newer] = [true, false].map(|keep| {
        hold.set_terms(Terms { keep, ..terms() });
        hold.renew(epoch(1), at(500)).expect("nothing is fenced")
    });
    hold.granted(&newer, at(600));
    hold.granted(&older, at(700));
    assert_eq!(hold.ends(), Some(at(500 + LEASE_MS)));
}

#[test]
fn newer_epoch_does_not_move_the_deadline_of_a_running_service() {
    let mut hold = acting(0);
    let newer = hold.renew(epoch(2), at(500)).expect("nothing is fenced");
    hold.granted(&newer, at(600));
    hold.passed(epoch(2));
    assert_eq!(hold.order(at(600)), Some(HolderAction::Stop { epoch: epoch(1), by: at(LEASE_MS) }));
}

#[test]
fn promise_for_another_epoch_changes_nothing() {
    let mut hold = acting(0);
    let newer = hold.renew(epoch(2), at(500)).expect("nothing is fenced");
    let before = hold.clone();
    hold.extended(&newer, at(600));
    assert_eq!(hold, before);
}

#[test]
fn refused_promise_delays_no_start() {
    let mut hold = hold("agent-e", 1, "east");
    let own = hold.renew(epoch(1), at(0)).expect("nothing is fenced");
    assert!(!hold.promise(&own, at(9_000)));
    hold.granted(&own, at(100));
    assert!(matches!(hold.order(at(100)), Some(HolderAction::Start { .. })));
}

#[test]
fn fence_of_a_newer_generation_counts_despite_a_lower_log_index() {
    let mut hold = acting(0);
    let restored = Epoch { generation: 2, counter: 1 };
    hold.fence(epoch(1), 40);
    hold.fence(restored, 9);
    assert_eq!((hold.fenced(), hold.owed()), (Some(restored), Some(9)));
}
