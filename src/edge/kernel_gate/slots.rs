//! Which renewal each slot of a way is for. What the kernel has of it may run out sooner, and never lasts for longer.

use biplane_kernel::domain::Moment;

use super::limits::SLOTS;

/// One slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Slot {
    /// The renewal that it was armed for; none where that is not known, or was taken out.
    renewal: Option<u64>,
    /// Counts armings: the greatest is the newest.
    turn: u64,
    /// Whether that renewal was granted.
    granted: bool,
    /// By then the kernel has taken out what was put in, whatever became of it.
    ends: Moment,
}

/// The slots of one way.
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

    /// The slot to be armed next: the one that was armed longest ago, but for the newest that is open.
    pub(super) fn next(&self) -> usize {
        let open = self.newest_open();
        let others = (0..SLOTS).filter(|slot| Some(*slot) != open);
        others.min_by_key(|slot| self.all[*slot].turn).unwrap_or(0)
    }

    fn newest_open(&self) -> Option<usize> {
        let granted = (0..SLOTS).filter(|slot| self.all[*slot].granted);
        granted.max_by_key(|slot| self.all[*slot].turn)
    }

    /// A slot is being armed: until it is, it is for nothing.
    pub(super) fn arming(&mut self, slot: usize) {
        self.turns += 1;
        let ends = self.all[slot].ends;
        self.all[slot] = Slot { renewal: None, turn: self.turns, granted: false, ends };
    }

    /// It is armed for this renewal.
    pub(super) fn armed(&mut self, slot: usize, renewal: u64, ends: Moment) {
        (self.all[slot].renewal, self.all[slot].ends) = (Some(renewal), ends);
    }

    /// It may be armed until then, or as it was before, or not at all; it is for nothing.
    pub(super) fn failed(&mut self, slot: usize, ends: Moment) {
        self.all[slot].ends = self.all[slot].ends.max(ends);
    }

    /// The slot that is armed for this renewal; none where it is armed for another by now.
    pub(super) fn of(&self, renewal: u64) -> Option<usize> {
        (0..SLOTS).find(|slot| self.all[*slot].renewal == Some(renewal))
    }

    /// Its renewal was granted, and the kernel has it.
    pub(super) const fn granted(&mut self, slot: usize) {
        self.all[slot].granted = true;
    }

    /// Whether something passes at this moment, as far as is known here.
    pub(super) fn is_open(&self, now: Moment) -> bool {
        self.all.iter().any(|slot| slot.granted && now < slot.ends)
    }

    /// By then nothing passes any more, if nothing new is granted.
    pub(super) fn end(&self) -> Moment {
        self.all.iter().map(|slot| slot.ends).max().unwrap_or(Moment::ZERO)
    }

    /// Nothing is armed any more, and no grant that is under way opens anything.
    pub(super) fn forget(&mut self) {
        for slot in &mut self.all {
            (slot.renewal, slot.granted) = (None, false);
        }
    }

    /// The kernel has nothing of it.
    pub(super) const fn clear(&mut self) {
        *self = Self { turns: self.turns, ..Self::new() };
    }
}
