//! The shifts that the ledger keeps.

use std::sync::Arc;

use crate::domain::{LedgerTime, ShiftId};
use crate::ledger::kept::Kept;
use crate::ledger::limits;
use crate::ledger::store::store;
use crate::shift::{Event, Shift, State};

/// The shifts that the ledger knows.
pub type Shifts = Kept<ShiftId, Shift>;

store! {
    /// Running and recent shifts.
    ShiftStore {
        pub(super) shifts: Arc<Shifts>,
    }
}

impl ShiftStore {
    pub(super) fn change(&mut self, id: ShiftId, how: impl FnOnce(&mut Shift)) {
        Arc::make_mut(&mut self.shifts).change(id, how);
    }

    pub(super) fn advance(&mut self, id: ShiftId, event: Event) {
        self.change(id, |shift| {
            shift.state = shift.state.next(event).expect("what comes next was found by its state");
        });
    }

    /// Ended ones are kept for who looks back, and at most so many; the one that has just ended in any case.
    pub(super) fn forget_old(&mut self, just: ShiftId) {
        let ended = |shift: &Shift| shift.state == State::Ended;
        Arc::make_mut(&mut self.shifts).forget_old(just, limits::SHIFTS_KEPT, ended);
    }

    /// When the ledger has to look at its shifts again though nothing else happens.
    pub(crate) fn next_timer(&self, now: LedgerTime) -> Option<LedgerTime> {
        let live = self.shifts.running();
        let returning = live.filter(|shift| shift.state == State::Returning);
        returning.filter_map(|shift| shift.until).filter(|until| *until > now).min()
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct ShiftKey(pub(super) ());
