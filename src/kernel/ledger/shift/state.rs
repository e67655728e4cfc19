//! The store of gradual shifts.

use std::sync::Arc;

use biplane_model::{LedgerTime, ShiftId};

use crate::ledger::kept::RecordHistory;
use crate::ledger::limits;
use crate::ledger::store::store;
use crate::shift::{Event, Shift, State};

pub type Shifts = RecordHistory<ShiftId, Shift>;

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

    /// Drops the oldest ended shifts beyond `SHIFTS_KEPT`, but never `just`, which has just ended.
    pub(super) fn forget_old(&mut self, just: ShiftId) {
        let ended = |shift: &Shift| shift.state == State::Ended;
        Arc::make_mut(&mut self.shifts).forget_old(just, limits::SHIFTS_KEPT, ended);
    }

    /// Returns the next time at which a shift needs attention, even if nothing else happens.
    pub(crate) fn next_timer(&self, now: LedgerTime) -> Option<LedgerTime> {
        let live = self.shifts.running();
        let returning = live.filter(|shift| shift.state == State::Returning);
        returning.filter_map(|shift| shift.until).filter(|until| *until > now).min()
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct ShiftKey(pub(super) ());
