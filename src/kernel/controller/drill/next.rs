//! When a schedule is next due.

use serde::{Deserialize, Serialize};

use crate::domain::{FreezeName, GroupName, WallTime};
use crate::ledger::Ledger;
use crate::schedule::{Schedule, Written};

/// Times that the calendar bars one after the other, until nobody looks on for the next that it does not.
pub(crate) const BARRED_LOOKED_AT: usize = 1_000;

/// When the next drill of a group is due by its schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct NextDrill {
    /// When.
    pub at: WallTime,
    /// As the clocks of the schedule's time zone show it.
    pub local: String,
}

/// When the next drill of a group begins by itself.
pub(crate) fn next_drill(ledger: &Ledger, group: &GroupName) -> Option<NextDrill> {
    let drill = ledger.config()?.groups.get(group)?.drill.as_ref()?;
    next_allowed(&drill.when, ledger.groups().get(group)?.scheduled?)
}

/// The next freeze window of a group, and when it begins.
pub(crate) fn next_freeze(ledger: &Ledger, group: &GroupName) -> Option<(FreezeName, NextDrill)> {
    let windows = ledger.config()?.freezes.iter();
    let its = windows.filter(|(_, it)| it.groups.is_empty() || it.groups.contains(group));
    let next = its.filter_map(|(name, window)| {
        Some((name.clone(), next_allowed(&window.when, ledger.wall())?))
    });
    next.min_by_key(|(_, next)| next.at)
}

/// The first time after this one that the calendar does not bar.
pub(crate) fn next_allowed(when: &Written, after: WallTime) -> Option<NextDrill> {
    let schedule = Schedule::read(when).ok()?;
    let mut at = schedule.next(after)?;
    for _ in 0..BARRED_LOOKED_AT {
        if schedule.barred(at).is_none() {
            return Some(NextDrill { at, local: schedule.local(at) });
        }
        at = schedule.next(at)?;
    }
    None
}
