//! Hosts that are cut off: which word of a device counts, and what people certify.

use super::*;

#[test]
fn a_devices_answer_counts_for_the_fence_and_the_request_that_it_answers() {
    let mut tenure = tenure();
    let (host, first, second) =
        (host("east-1"), Asked { index: 7, term: 1 }, Asked { index: 9, term: 2 });
    assert_eq!(tenure.fence(6), Ok(()));
    assert_eq!(tenure.ask_device(&host, 6, first), Ok(()));
    // Another leader asks anew: what the one before it hears is nothing any more.
    assert_eq!(tenure.ask_device(&host, 6, second), Ok(()));
    assert_eq!(tenure.confirmed(&host, 6, first), Err(TenureError::NotAsked {}));
    let same_entry = Asked { term: 1, ..second };
    assert_eq!(tenure.confirmed(&host, 6, same_entry), Err(TenureError::NotAsked {}));
    // The fence ends otherwise, and the plane is fenced again: what was asked before that counts for nothing.
    assert_eq!(tenure.fence_done(6, Proof::Waited), Ok(()));
    assert_eq!(tenure.activate(plane("east"), epoch(2)), Ok(()));
    assert_eq!(tenure.register(seat("agent-e", 2, "east"), alone("east-1"), 11), Ok(()));
    assert_eq!(tenure.fence(12), Ok(()));
    let old = TenureError::OtherFence { named: 6, stands: 12 };
    assert_eq!(tenure.confirmed(&host, 6, second), Err(old));
    assert_eq!(tenure.confirmed(&host, 12, second), Err(TenureError::NotAsked {}));
    assert_eq!(tenure.accounted(), Err(TenureError::Unaccounted { left: 1 }));
}

#[test]
fn one_returns_and_the_hosts_of_the_others_are_cut_off_and_all_are_accounted_for() {
    let mut tenure = tenure();
    let (one, two) = (seat("one", 7, "east"), seat("two", 8, "east"));
    assert_eq!(tenure.register(one.clone(), alone("east-2"), 4), Ok(()));
    assert_eq!(tenure.register(two, alone("east-2"), 5), Ok(()));
    assert_eq!(tenure.fence(6), Ok(()));
    let at = plane("east");
    let east_1 = tenure.wait_set(&at).find(|holder| holder.name.as_str() == "agent-e");
    let east_1 = east_1.expect("it was registered").clone();
    assert_eq!(tenure.returned(&east_1, &BTreeSet::new(), 6), Ok(()));
    assert_eq!(tenure.hosts_waited_for(), [&host("east-2")].into());
    let asked = Asked { index: 8, term: 1 };
    assert_eq!(tenure.ask_device(&host("east-2"), 6, asked), Ok(()));
    assert_eq!(tenure.accounted(), Err(TenureError::Unaccounted { left: 2 }));
    assert_eq!(tenure.confirmed(&host("east-2"), 6, asked), Ok(()));
    assert_eq!(tenure.fence_done(6, Proof::Accounted), Ok(()));
    assert_eq!(tenure.activate(plane("west"), epoch(2)), Ok(()));
    // What was cut off comes back: it has no seat, and takes one like anybody who is new.
    let back = tenure.register(one, alone("east-2"), 9);
    assert_eq!(back, Ok(()));
}

#[test]
fn people_speak_for_all_hosts_of_the_plane_and_for_this_fence() {
    let mut tenure = tenure();
    assert_eq!(tenure.register(seat("one", 7, "east"), alone("east-2"), 4), Ok(()));
    let none = tenure.may_be_certified(&plane("east"), None);
    assert_eq!(none, Err(TenureError::NotFenced {}));
    assert_eq!(tenure.fence(6), Ok(()));
    let west = tenure.may_be_certified(&plane("west"), None);
    assert_eq!(west, Err(TenureError::NotFenced {}), "another plane is fenced");
    let other = TenureError::OtherFence { named: 5, stands: 6 };
    assert_eq!(tenure.certified(&plane("east"), 5), Err(other));
    let hosts = [host("east-1"), host("east-2")].into();
    assert_eq!(tenure.certified(&plane("east"), 6), Ok(hosts));
    assert_eq!(tenure.fence_done(6, Proof::Accounted), Ok(()));

    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.certified(&plane("east"), 3), Err(TenureError::NobodyWaitedFor {}));
}
