//! Planted faults that make `apply` depend on the node that runs it. They need to know that node's
//! identity and clock.

use super::Ledger;
use crate::domain::WallTime;
use crate::mutants::{self, Mutant};

impl Ledger {
    /// Sets the identity (any number that differs between processes) and wall clock of the node
    /// that applies the next entry.
    pub fn stand(&mut self, process: u64, wall: WallTime) {
        self.here = (process, wall);
    }
}

pub(super) fn look_at_own_clock(ledger: &mut Ledger) {
    if mutants::active(Mutant::M35OwnClockInApply) {
        ledger.wall = ledger.wall.max(ledger.here.1);
    }
}

/// With M36, reverses `list` on some nodes, to imitate the order of a randomly seeded hash map.
pub(super) fn in_own_order<T>(ledger: &Ledger, mut list: Vec<T>) -> Vec<T> {
    if mutants::active(Mutant::M36OwnOrderInApply) && !ledger.here.0.is_multiple_of(2) {
        list.reverse();
    }
    list
}
