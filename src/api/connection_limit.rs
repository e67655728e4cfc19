//! Connection limits. No single address may take all connections, and consoles have a separate
//! pool.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Connection counts by address. The map is bounded by the number of connections.
#[derive(Debug, Default)]
struct AddressCounts {
    by_address: Mutex<BTreeMap<IpAddr, usize>>,
}

/// One connection's share of its address's count, released on drop.
#[derive(Debug)]
struct AddressPermit {
    crowd: Arc<AddressCounts>,
    address: IpAddr,
}

impl AddressCounts {
    /// Counts one more connection of `address`. Returns `None` if it already has `most`.
    fn enter(self: &Arc<Self>, address: IpAddr, most: usize) -> Option<AddressPermit> {
        let mut by_address = self.by_address.lock().unwrap_or_else(PoisonError::into_inner);
        let count = by_address.entry(address).or_default();
        if *count >= most {
            return None;
        }
        *count += 1;
        Some(AddressPermit { crowd: Arc::clone(self), address })
    }
}

impl Drop for AddressPermit {
    fn drop(&mut self) {
        let mut by_address = self.crowd.by_address.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                by_address.remove(&self.address);
            }
        }
    }
}

/// The limits for one kind of connection: in total, and for each address.
#[derive(Debug)]
pub(super) struct SlotPool {
    all: Arc<Semaphore>,
    crowd: Arc<AddressCounts>,
    per_address: usize,
}

/// A connection's slot in a pool, released on drop.
#[derive(Debug)]
pub(super) struct SlotPermit {
    _all: OwnedSemaphorePermit,
    _address: AddressPermit,
}

impl SlotPool {
    pub(super) fn new(all: usize, per_address: usize) -> Self {
        Self { all: Arc::new(Semaphore::new(all)), crowd: Arc::default(), per_address }
    }

    /// Takes a slot for a connection from `address`, if one is free.
    pub(super) fn enter(&self, address: IpAddr) -> Option<SlotPermit> {
        let place = self.crowd.enter(address, self.per_address);
        let seat = Arc::clone(&self.all).try_acquire_owned().ok().zip(place);
        if seat.is_none() {
            metrics::counter!("biplane_api_connections_refused_total").increment(1);
        }
        seat.map(|(all, address)| SlotPermit { _all: all, _address: address })
    }
}

/// The slot of a connection, and whether it is in the console pool. The first console request moves
/// it there.
#[derive(Debug)]
pub(super) struct ConnectionSlot(Mutex<(SlotPermit, bool)>);

impl ConnectionSlot {
    pub(super) const fn new(seat: SlotPermit) -> Self {
        Self(Mutex::new((seat, false)))
    }

    /// Moves the connection to the console pool. Returns false if that pool is full.
    pub(super) fn move_to(&self, consoles: &SlotPool, address: IpAddr) -> bool {
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        held.1 || consoles.enter(address).map(|seat| *held = (seat, true)).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn per_address_limit_is_enforced_and_released_on_drop() {
        let crowd = Arc::new(AddressCounts::default());
        let [one, other] = [1, 2].map(|last| IpAddr::from([192, 0, 2, last]));
        let places: Vec<_> = (0..3).map(|_| crowd.enter(one, 3).unwrap()).collect();
        assert!(crowd.enter(one, 3).is_none());
        assert!(crowd.enter(other, 3).is_some());
        drop(places);
        assert!(crowd.enter(one, 3).is_some());
        assert_eq!(crowd.by_address.lock().unwrap().len(), 0);
    }
}
