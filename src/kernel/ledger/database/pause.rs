//! Makes users wait while a store has stopped their application to replace its files. Since ruleset 15.

use biplane_model::{GroupName, UserHold, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::apply::change;
use crate::ledger::state::Entry;
use crate::ledger::{Ledger, limits};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    /// The index of the log entry that began it, until the application has started again.
    hold: Option<u64>,
    /// Its end, or the time from which an application that stays stopped counts as failed.
    pub(super) until: WallTime,
}

impl Ledger {
    fn has_paused_processes(&self, group: &GroupName) -> bool {
        self.processes(group).any(|it| it.holds_users)
    }

    pub(super) fn pause(&self, group: &GroupName) -> Option<Pause> {
        self.database(group)?.1.pause
    }

    pub(crate) fn hold_for_pause(&self, group: &GroupName) -> Option<UserHold> {
        let id = self.pause(group)?.hold?;
        let for_ms = whole_ms(limits::USERS_HELD_FOR_RESTART);
        self.has_paused_processes(group).then_some(UserHold {
            id,
            after_ms: 0,
            for_ms,
            closes_streams: true,
        })
    }
}

/// Begins or ends the hold, after an agent's report about its processes.
pub(crate) fn note_pause(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let is_paused = ledger.has_paused_processes(group);
    if is_paused == ledger.pause(group).is_some_and(|it| it.hold.is_some()) {
        return;
    }
    let longest = if is_paused { whole_ms(limits::USERS_HELD_FOR_RESTART) } else { 0 };
    let until = WallTime(ledger.wall.0.saturating_add(longest));
    let pause = Pause { hold: is_paused.then_some(entry.index), until };
    change(ledger, entry, group, |it| it.pause = Some(pause));
    ledger.routing.revise(entry.index);
}
