//! The store of drills.

use std::sync::Arc;

use biplane_model::{DrillId, LedgerTime, PlaneName, Reason, SwitchoverId};
use serde::{Deserialize, Serialize};

use crate::drill::{self, Drill, DrillFault, Event, State};
use crate::ledger::kept::RecordHistory;
use crate::ledger::limits;
use crate::ledger::store::store;

pub type Drills = RecordHistory<DrillId, Drill>;

/// A drill that failed or was interrupted after it had begun to move its group. It is kept until a later one passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedDrill {
    pub id: DrillId,
    /// The plane that it tested.
    pub plane: PlaneName,
    pub why: Reason,
}

store! {
    /// Running and recent drills.
    DrillStore {
        pub(super) drills: Arc<Drills>,
    }
}

impl DrillStore {
    pub(super) fn change(&mut self, id: DrillId, how: impl FnOnce(&mut Drill)) {
        Arc::make_mut(&mut self.drills).change(id, how);
    }

    pub(super) fn change_fault(&mut self, id: DrillId, how: impl FnOnce(&mut DrillFault)) {
        self.change(id, |drill| drill.fault.as_mut().map_or((), how));
    }

    pub(super) fn advance(&mut self, id: DrillId, event: Event) {
        self.change(id, |drill| {
            drill.state = drill.state.next(event).expect("what comes next was found by its state");
        });
    }

    /// Links a new switchover to its drill.
    pub(crate) fn note_switchover(&mut self, drill: DrillId, switchover: SwitchoverId) {
        self.change(drill, |drill| match drill.state {
            State::Leaving => drill.away = Some(switchover),
            State::Away | State::Returning | State::Ended => drill.back = Some(switchover),
        });
    }

    /// Drops the oldest ended drills beyond `DRILLS_KEPT`, but never `just`, which has just ended.
    pub(super) fn forget_old(&mut self, just: DrillId) {
        let ended = |drill: &Drill| drill.state == State::Ended;
        Arc::make_mut(&mut self.drills).forget_old(just, limits::DRILLS_KEPT, ended);
    }

    /// Returns the next time at which a drill needs attention, even if nothing else happens.
    pub(crate) fn next_timer(&self, now: LedgerTime) -> Option<LedgerTime> {
        let live = self.drills.running().filter_map(|drill| drill.until);
        // An overdue drill is waiting for a thaw, so poll it. The times count from its deadline, so that a
        // ledger which is read from a snapshot finds the same one.
        let pause = biplane_model::whole_ms(drill::limits::HOME_PAUSE);
        let next_poll = |until: LedgerTime| LedgerTime(now.0 + pause - (now.0 - until.0) % pause);
        live.map(|until| if until > now { until } else { next_poll(until) }).min()
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct DrillKey(pub(super) ());
