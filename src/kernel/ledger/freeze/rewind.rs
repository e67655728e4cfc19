//! Corrects freeze windows, freezes and drains after the wall time was set back.

use super::apply::{emit_freeze_events, forget_ballots_about, frozen_for, set_frozen};
use super::placed::{CALENDAR, FreezeKey, Restriction};
use crate::domain::{Stamp, WallTime, reasons, whole_ms};
use crate::ledger::GroupState;
use crate::ledger::state::{Entry, Ledger};

/// Ends the freeze windows that began after the ledger's wall time, so that each starts again when
/// it is really due. Corrects the displayed times of all other freezes and of drains.
pub(crate) fn rewind(ledger: &mut Ledger, entry: &mut Entry) {
    let now = ledger.stamp();
    let config = ledger.config().cloned();
    for (name, window) in config.iter().flat_map(|config| &config.freezes) {
        if ledger.freeze_begun(name) <= Some(now.wall) {
            continue;
        }
        // An occurrence that is in progress at the right time is still due.
        let before = WallTime(now.wall.0.saturating_sub(whole_ms(window.lasts)));
        ledger.freezes.freeze_windows.insert(name.clone(), before);
        let why = frozen_for(name);
        let thawed = ledger.groups.select(|state: &GroupState| {
            state.frozen_by.as_ref().is_some_and(|placed| placed.by == CALENDAR)
                && state.frozen.as_ref().is_some_and(|known| known.is(&why))
        });
        if !thawed.is_empty() {
            thawed.iter().for_each(|group| set_frozen(ledger, group, None, None));
            let reason = reasons::freeze_window_too_early(&name);
            emit_freeze_events(ledger, entry, &thawed, false, CALENDAR, &reason);
            forget_ballots_about(ledger, entry, &thawed);
        }
    }
    for group in ledger.groups.select(|state| state.frozen_by.is_some()) {
        let state = ledger.groups.freeze_mut(&group, FreezeKey(()));
        if let Some(placed) = state.and_then(|state| state.frozen_by.as_mut()) {
            redate(placed, now);
        }
    }
    ledger.freezes.drains.values_mut().for_each(|placed| redate(placed, now));
}

/// Corrects a restriction that began after `now`. Its real end is in ledger time, and stays.
fn redate(placed: &mut Restriction, now: Stamp) {
    if placed.at > now.wall {
        let left_ms = placed.until.map(|until| until.0.saturating_sub(now.at.0));
        placed.at = now.wall;
        placed.until_wall = left_ms.map(|ms| WallTime(now.wall.0.saturating_add(ms)));
    }
}
