//! Tracks which lease renewal each slot is armed for. The nftables set elements may expire earlier
//! than recorded here, but never later.
//!
//! Packets pass while a slot is both armed and granted.

use biplane_model::Moment;

use super::limits::SLOTS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Slot {
    /// The renewal that the slot is armed for. `None` if that is unknown, or the slot was closed.
    renewal: Option<u64>,
    /// The value of `Slots::turns` when the slot was last armed. A higher value is more recent.
    turn: u64,
    /// Whether the slot's renewal was granted.
    granted: bool,
    /// The time by which the slot's elements have certainly expired.
    ends: Moment,
}

/// The slots of one way (a group on a plane).
#[derive(Debug)]
pub(super) struct Slots {
    all: [Slot; SLOTS],
    turns: u64,
}

impl Slots {
    pub(super) const fn new() -> Self {
        let none = Slot { renewal: None, turn: 0, granted: false, ends: Moment::ZERO };
        Self { all: [none; SLOTS], turns: 0 }
    }

    /// Returns the slot to arm next: the least recently armed one. The newest granted slot is
    /// skipped, because arming it would block the packets of the current lease.
    pub(super) fn next(&self) -> usize {
        let open = self.newest_open();
        let others = (0..SLOTS).filter(|slot| Some(*slot) != open);
        others.min_by_key(|slot| self.all[*slot].turn).unwrap_or(0)
    }

    fn newest_open(&self) -> Option<usize> {
        let granted = (0..SLOTS).filter(|slot| self.all[*slot].granted);
        granted.max_by_key(|slot| self.all[*slot].turn)
    }

    /// Marks a slot as being armed. It belongs to no renewal until `armed` is called.
    pub(super) fn arming(&mut self, slot: usize) {
        self.turns += 1;
        let ends = self.all[slot].ends;
        self.all[slot] = Slot { renewal: None, turn: self.turns, granted: false, ends };
    }

    /// Records that a slot is armed for this renewal.
    pub(super) fn armed(&mut self, slot: usize, renewal: u64, ends: Moment) {
        (self.all[slot].renewal, self.all[slot].ends) = (Some(renewal), ends);
    }

    /// Records that `nft` failed to arm a slot. The transaction may have been applied regardless,
    /// so the slot keeps the later of its old expiry and `ends`. It belongs to no renewal.
    pub(super) fn failed(&mut self, slot: usize, ends: Moment) {
        self.all[slot].ends = self.all[slot].ends.max(ends);
    }

    /// Returns the slot that is armed for this renewal, or `None` if it has been rearmed or closed
    /// since.
    pub(super) fn of(&self, renewal: u64) -> Option<usize> {
        (0..SLOTS).find(|slot| self.all[*slot].renewal == Some(renewal))
    }

    /// Records that a slot's renewal was granted, and that the packet filter has its `granted`
    /// element.
    pub(super) const fn granted(&mut self, slot: usize) {
        self.all[slot].granted = true;
    }

    /// Returns whether packets pass at `now`, according to these records.
    pub(super) fn is_open(&self, now: Moment) -> bool {
        self.all.iter().any(|slot| slot.granted && now < slot.ends)
    }

    /// Returns the time by which no packets pass any more, unless a new renewal is granted.
    pub(super) fn end(&self) -> Moment {
        self.all.iter().map(|slot| slot.ends).max().unwrap_or(Moment::ZERO)
    }

    /// Forgets all renewals, so that no grant in flight opens a slot.
    pub(super) fn forget(&mut self) {
        for slot in &mut self.all {
            (slot.renewal, slot.granted) = (None, false);
        }
    }

    /// Records that the packet filter has no set elements in any of these slots.
    pub(super) const fn clear(&mut self) {
        *self = Self { turns: self.turns, ..Self::new() };
    }
}
