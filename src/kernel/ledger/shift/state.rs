//! The shifts that the ledger keeps.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::kernel::domain::{GroupName, LedgerTime, ShiftId, SortedMap};
use crate::kernel::ledger::limits;
use crate::kernel::ledger::store::store;
use crate::kernel::shift::{Event, Shift, State};

/// The shifts that the ledger knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shifts {
    /// Those that go on, and the newest of the others.
    pub kept: SortedMap<ShiftId, Arc<Shift>>,
    /// Those that go on.
    pub live: SortedMap<GroupName, ShiftId>,
}

store! {
    /// Running and recent shifts.
    ShiftStore {
        pub(super) shifts: Arc<Shifts>,
    }
}

impl ShiftStore {
    pub(super) fn change(&mut self, id: ShiftId, how: impl FnOnce(&mut Shift)) {
        if let Some(shift) = Arc::make_mut(&mut self.shifts).kept.get_mut(&id) {
            how(Arc::make_mut(shift));
        }
    }

    pub(super) fn advance(&mut self, id: ShiftId, event: Event) {
        self.change(id, |shift| {
            shift.state = shift.state.next(event).expect("what comes next was found by its state");
        });
    }

    /// Ended ones are kept for who looks back, and at most so many; the one that has just ended in any case.
    pub(super) fn forget_old(&mut self, just: ShiftId) {
        let shifts = Arc::make_mut(&mut self.shifts);
        while shifts.kept.len() > limits::SHIFTS_KEPT + shifts.live.len() {
            let mut ended = shifts.kept.values().filter(|shift| shift.state == State::Ended);
            let oldest = ended.find(|shift| shift.id != just);
            let Some(oldest) = oldest.map(|shift| shift.id) else { return };
            shifts.kept.remove(&oldest);
        }
    }

    /// When the ledger has to look at its shifts again though nothing else happens.
    pub(crate) fn next_timer(&self, now: LedgerTime) -> Option<LedgerTime> {
        let live = self.shifts.live.values().filter_map(|id| self.shifts.kept.get(id));
        let returning = live.filter(|shift| shift.state == State::Returning);
        returning.filter_map(|shift| shift.until).filter(|until| *until > now).min()
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct ShiftKey(pub(super) ());
