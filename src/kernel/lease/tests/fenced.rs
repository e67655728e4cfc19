//! Tests of fencing by devices and by the certification of operators.
//!
//! A *return* is an agent's or gateway's confirmation that it has stopped.

use super::*;

#[test]
fn device_confirmation_counts_only_for_its_own_fence_and_request() {
    let mut lease = tenure();
    let host = host("east-1");
    let first = DeviceRequestId { index: 7, term: 1 };
    let second = DeviceRequestId { index: 9, term: 2 };
    assert_eq!(lease.fence(6), Ok(()));
    assert_eq!(lease.ask_device(&host, 6, first), Ok(()));
    // A new leader repeats the request, which invalidates the response to the previous leader.
    assert_eq!(lease.ask_device(&host, 6, second), Ok(()));
    assert_eq!(lease.confirmed(&host, 6, first), Err(TenureError::NotAsked {}));
    let same_entry = DeviceRequestId { term: 1, ..second };
    assert_eq!(lease.confirmed(&host, 6, same_entry), Err(TenureError::NotAsked {}));
    // The fence ends by waiting, and the plane is fenced again. Requests for the old fence do not
    // count for the new one.
    assert_eq!(lease.fence_done(6, Proof::Waited), Ok(()));
    assert_eq!(lease.activate(plane("east"), epoch(2)), Ok(()));
    assert_eq!(
        lease.register(seat("agent-e", 2, "east"), without_predecessors("east-1"), 11),
        Ok(())
    );
    assert_eq!(lease.fence(12), Ok(()));
    let old = TenureError::OtherFence { named: 6, stands: 12 };
    assert_eq!(lease.confirmed(&host, 6, second), Err(old));
    assert_eq!(lease.confirmed(&host, 12, second), Err(TenureError::NotAsked {}));
    assert_eq!(lease.accounted(), Err(TenureError::Unaccounted { left: 1 }));
}

#[test]
fn returns_and_device_confirmations_together_complete_a_fence() {
    let mut lease = tenure();
    let one = seat("one", 7, "east");
    let two = seat("two", 8, "east");
    assert_eq!(lease.register(one.clone(), without_predecessors("east-2"), 4), Ok(()));
    assert_eq!(lease.register(two, without_predecessors("east-2"), 5), Ok(()));
    assert_eq!(lease.fence(6), Ok(()));
    let at = plane("east");
    let east_1 = lease.wait_set(&at).find(|holder| holder.name.as_str() == "agent-e");
    let east_1 = east_1.expect("it was registered").clone();
    assert_eq!(lease.returned(&east_1, &BTreeSet::new(), 6), Ok(()));
    assert_eq!(lease.hosts_waited_for(), [&host("east-2")].into());
    let asked = DeviceRequestId { index: 8, term: 1 };
    assert_eq!(lease.ask_device(&host("east-2"), 6, asked), Ok(()));
    assert_eq!(lease.accounted(), Err(TenureError::Unaccounted { left: 2 }));
    assert_eq!(lease.confirmed(&host("east-2"), 6, asked), Ok(()));
    assert_eq!(lease.fence_done(6, Proof::Accounted), Ok(()));
    assert_eq!(lease.activate(plane("west"), epoch(2)), Ok(()));
    // A holder that was cut off comes back and registers like a new one.
    let back = lease.register(one, without_predecessors("east-2"), 9);
    assert_eq!(back, Ok(()));
}

#[test]
fn certification_covers_all_hosts_but_only_the_named_fence() {
    let mut lease = tenure();
    assert_eq!(lease.register(seat("one", 7, "east"), without_predecessors("east-2"), 4), Ok(()));
    let none = lease.may_be_certified(&plane("east"), None);
    assert_eq!(none, Err(TenureError::NotFenced {}));
    assert_eq!(lease.fence(6), Ok(()));
    let west = lease.may_be_certified(&plane("west"), None);
    assert_eq!(west, Err(TenureError::NotFenced {}), "another plane is fenced");
    let other = TenureError::OtherFence { named: 5, stands: 6 };
    assert_eq!(lease.certified(&plane("east"), 5), Err(other));
    let hosts = [host("east-1"), host("east-2")].into();
    assert_eq!(lease.certified(&plane("east"), 6), Ok(hosts));
    assert_eq!(lease.fence_done(6, Proof::Accounted), Ok(()));

    let mut nobody = GroupLease::new(plane("east"), epoch(1), terms());
    assert_eq!(nobody.fence(3), Ok(()));
    assert_eq!(nobody.certified(&plane("east"), 3), Err(TenureError::NobodyWaitedFor {}));
}

#[test]
fn device_request_is_void_once_the_holder_has_confirmed_its_stop() {
    let (mut lease, host) = (tenure(), host("east-1"));
    let asked = DeviceRequestId { index: 7, term: 1 };
    assert_eq!(lease.fence(6), Ok(()));
    assert_eq!(lease.ask_device(&host, 6, asked), Ok(()));
    assert_eq!(lease.returned(&holder("agent-e", 1), &BTreeSet::new(), 6), Ok(()));
    assert_eq!(lease.clone().confirmed(&host, 6, asked), Err(TenureError::Unknown {}));
    assert_eq!(lease.fence_done(6, Proof::Accounted), Ok(()));
    assert_eq!(lease.activate(plane("west"), epoch(2)), Ok(()));
    assert_eq!(lease.asked(&host), None);
}
