//! Admission control for incoming connections: limits the unauthenticated ones, and allows one per
//! controller and `Lane` (the purpose of a connection).

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use biplane_model::MemberId;
use tokio_util::sync::CancellationToken;

use super::hello::{Lane, Run};
use super::limits::{CONTEST, CONTEST_SPAN, MAX_STRANGERS, MAX_STRANGERS_PER_ADDRESS};

/// The registry of a transport's incoming connections.
#[derive(Clone, Debug, Default)]
pub(super) struct Admission(Arc<Mutex<AdmissionState>>);

#[derive(Debug, Default)]
struct AdmissionState {
    /// Unauthenticated connections by source address, oldest first.
    strangers: BTreeMap<IpAddr, VecDeque<(u64, CancellationToken)>>,
    /// The newest connection of each controller and lane. Each controller has at most two, so the
    /// map is bounded by the number of peers.
    members: BTreeMap<(MemberId, Lane), Occupant>,
    /// The recent times at which a live connection of each controller was replaced by that of
    /// another process; at most [`CONTEST`] each.
    replaced: BTreeMap<(MemberId, Lane), VecDeque<Instant>>,
    /// The counter that numbers the connections.
    next: u64,
}

/// Identifies the process that has opened a connection. Its `Run` (a random number drawn at each
/// start) alone is not enough: the copy of a running virtual machine has the same one, and differs
/// only in its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) address: IpAddr,
    pub(super) run: Option<Run>,
}

/// The connection that holds a [`PeerSlot`].
#[derive(Debug)]
struct Occupant {
    number: u64,
    origin: Origin,
    replaced: CancellationToken,
}

impl AdmissionState {
    const fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }
}

impl Admission {
    fn state(&self) -> MutexGuard<'_, AdmissionState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The slot of an unauthenticated connection. Dropping it frees the slot.
pub(super) struct HandshakeSlot {
    door: Admission,
    pub(super) from: IpAddr,
    number: u64,
    /// Cancelled when this connection is evicted for a newer one.
    pub(super) shed: CancellationToken,
}

impl HandshakeSlot {
    /// Allocates a slot, and also returns whether an older connection was evicted. Returns `None`
    /// if all slots are taken.
    ///
    /// Controllers' addresses (`known`) are exempt from the total limit, so that other hosts cannot
    /// lock them out. At the per-address limit the oldest connection is evicted, so that idle
    /// connections cannot block active ones.
    pub(super) fn admit(door: &Admission, from: IpAddr, known: bool) -> Option<(Self, bool)> {
        let mut state = door.state();
        let here = state.strangers.get(&from).map_or(0, VecDeque::len);
        let all: usize = state.strangers.values().map(VecDeque::len).sum();
        let crowded = here >= MAX_STRANGERS_PER_ADDRESS;
        if !crowded && !known && all >= MAX_STRANGERS {
            return None;
        }
        let number = state.number();
        let shed = CancellationToken::new();
        let places = state.strangers.entry(from).or_default();
        if crowded && let Some((_, oldest)) = places.pop_front() {
            oldest.cancel();
        }
        places.push_back((number, shed.clone()));
        drop(state);
        Some((Self { door: door.clone(), from, number, shed }, crowded))
    }
}

impl Drop for HandshakeSlot {
    fn drop(&mut self) {
        let mut state = self.door.state();
        let Some(places) = state.strangers.get_mut(&self.from) else { return };
        places.retain(|(number, _)| *number != self.number);
        if places.is_empty() {
            state.strangers.remove(&self.from);
        }
    }
}

/// The slot of an authenticated connection. A newer connection of the same controller and lane
/// takes it over.
pub(super) struct PeerSlot {
    door: Admission,
    key: (MemberId, Lane),
    number: u64,
    /// Cancelled when a newer connection takes over this slot.
    pub(super) replaced: CancellationToken,
}

impl PeerSlot {
    /// Takes the slot. Also returns the process that held it, if different processes have replaced
    /// each other's live connection [`CONTEST`] times within `CONTEST_SPAN`.
    pub(super) fn take(
        door: &Admission,
        key: (MemberId, Lane),
        origin: Origin,
        now: Instant,
    ) -> (Self, Option<Origin>) {
        let mut state = door.state();
        let number = state.number();
        let replaced = CancellationToken::new();
        let mut rival = None;
        let older =
            state.members.insert(key, Occupant { number, origin, replaced: replaced.clone() });
        if let Some(older) = &older {
            older.replaced.cancel();
        }
        // Do not count a process that replaces its own connection, as it does after a reload or on
        // a lossy network.
        if let Some(older) = older.filter(|older| older.origin != origin) {
            let times = state.replaced.entry(key).or_default();
            times.push_back(now);
            if times.len() >= CONTEST {
                let first = times.pop_front();
                let rapid = |at: &Instant| now.saturating_duration_since(*at) < CONTEST_SPAN;
                rival = first.filter(rapid).map(|_| older.origin);
            }
        }
        drop(state);
        (Self { door: door.clone(), key, number, replaced }, rival)
    }
}

impl Drop for PeerSlot {
    fn drop(&mut self) {
        let mut state = self.door.state();
        if state.members.get(&self.key).is_some_and(|held| held.number == self.number) {
            state.members.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use super::*;

    fn address(last: u8) -> IpAddr {
        Ipv4Addr::new(192, 0, 2, last).into()
    }

    #[test]
    fn oldest_connection_is_evicted_at_per_address_limit() {
        let door = Admission::default();
        let mut inside: Vec<HandshakeSlot> = Vec::new();
        for _ in 0..MAX_STRANGERS_PER_ADDRESS {
            let (stranger, shed) = HandshakeSlot::admit(&door, address(1), true).unwrap();
            assert!(!shed);
            inside.push(stranger);
        }
        let (newest, shed) = HandshakeSlot::admit(&door, address(1), true).unwrap();
        assert!(shed && inside[0].shed.is_cancelled() && !inside[1].shed.is_cancelled());
        assert!(!newest.shed.is_cancelled());
        drop(inside);
        let (_, shed) = HandshakeSlot::admit(&door, address(1), true).unwrap();
        assert!(!shed, "who left has made room");
    }

    #[test]
    fn member_addresses_are_admitted_when_all_slots_are_taken() {
        let door = Admission::default();
        let crowd: Vec<_> = (0..MAX_STRANGERS)
            .map(|at| {
                let from = address(u8::try_from(at / MAX_STRANGERS_PER_ADDRESS).unwrap());
                HandshakeSlot::admit(&door, from, false).unwrap()
            })
            .collect();
        assert!(HandshakeSlot::admit(&door, address(200), false).is_none());
        assert!(HandshakeSlot::admit(&door, address(201), true).is_some());
        drop(crowd);
        assert!(HandshakeSlot::admit(&door, address(200), false).is_some());
    }

    #[test]
    fn slot_is_contested_only_if_different_processes_take_it_in_rapid_turns() {
        let door = Admission::default();
        let key = (MemberId(2), Lane::Normal);
        let began = Instant::now();
        let mut seats = Vec::new();
        let mut take = |run: u64, second: u64| {
            let origin = Origin { address: address(1), run: Some(Run(run)) };
            let at = began + Duration::from_secs(second);
            let (seat, rival) = PeerSlot::take(&door, key, origin, at);
            seats.push(seat);
            rival.is_some()
        };
        assert!((0..20).all(|_| !take(0, 0)), "one process that reconnects is no contest");
        for turn in 1..u64::try_from(CONTEST).unwrap() {
            assert!(!take(turn % 2, turn), "{turn}");
        }
        assert!(take(2, 20));
        assert!(!take(1, 200), "slowly is no contest");
    }

    #[test]
    fn copies_of_a_running_machine_contest_a_slot_although_they_have_the_same_run() {
        let door = Admission::default();
        let now = Instant::now();
        let copies = [1, 2].map(|last| Origin { address: address(last), run: Some(Run(7)) });
        let take =
            |turn: usize| PeerSlot::take(&door, (MemberId(2), Lane::Normal), copies[turn % 2], now);
        let turns: Vec<_> = (0..=CONTEST).map(take).collect();
        let rival = turns[CONTEST].1.map(|origin| origin.address);
        assert_eq!(rival, Some(copies[(CONTEST - 1) % 2].address));
    }
}
