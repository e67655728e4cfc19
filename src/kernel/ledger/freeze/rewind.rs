//! Corrects freeze windows, freezes and drains after the wall time was set back.

use std::collections::BTreeMap;

use biplane_model::{FreezeName, Stamp, WallTime, whole_ms};

use super::restriction::{FreezeKey, Restriction};
use crate::ledger::Ledger;

/// Lets the freeze windows that began after the ledger's wall time begin again when they are really
/// due, and returns their previous starts. Corrects the displayed times of freezes and drains.
///
/// No group is thawed, because the rewind may be wrong. The window's freeze expires in ledger time.
pub(crate) fn rewind(ledger: &mut Ledger) -> BTreeMap<FreezeName, WallTime> {
    let now = ledger.stamp();
    let config = ledger.config().cloned();
    let mut replaced = BTreeMap::new();
    for (name, window) in config.iter().flat_map(|config| &config.freezes) {
        let Some(was) = ledger.freeze_begun(name).filter(|at| *at > now.wall) else { continue };
        // An occurrence that is in progress at the right time is still due.
        let before = WallTime(now.wall.0.saturating_sub(whole_ms(window.lasts)));
        ledger.freezes.freeze_windows.insert(name.clone(), before);
        replaced.insert(name.clone(), was);
    }
    for group in ledger.groups.select(|state| state.frozen_by.is_some()) {
        let state = ledger.groups.freeze_mut(&group, FreezeKey(()));
        if let Some(placed) = state.and_then(|state| state.frozen_by.as_mut()) {
            redate(placed, now);
        }
    }
    ledger
        .freezes
        .drains
        .values_mut()
        .chain(ledger.freezes.work.values_mut())
        .for_each(|placed| redate(placed, now));
    replaced
}

/// Puts back the previous starts of the freeze windows, so that none begins twice.
pub(crate) fn undo(ledger: &mut Ledger, replaced: &BTreeMap<FreezeName, WallTime>) {
    for (name, was) in replaced {
        if let Some(begun) = ledger.freezes.freeze_windows.get_mut(name) {
            *begun = (*begun).max(*was);
        }
    }
}

/// Corrects a restriction that began after `now`. Its real end is in ledger time, and stays.
fn redate(placed: &mut Restriction, now: Stamp) {
    if let Some(covered) = &mut placed.covers {
        redate(&mut covered.placed, now);
    }
    if placed.at > now.wall {
        let left_ms = placed.until.map(|until| until.0.saturating_sub(now.at.0));
        placed.at = now.wall;
        placed.until_wall = left_ms.map(|ms| WallTime(now.wall.0.saturating_add(ms)));
    }
}
