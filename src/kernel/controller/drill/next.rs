//! Computes the next scheduled drill and freeze window (a scheduled freeze).

use biplane_model::{FreezeName, GroupName, WallTime};
use serde::{Deserialize, Serialize};

use crate::ledger::Ledger;
use crate::schedule::{Schedule, ScheduleSpec};

/// Maximum number of consecutive scheduled times that are skipped when searching for one that the
/// schedule's `only` and `except` allow.
pub(crate) const EXCLUDED_TIMES_MAX: usize = 1_000;

/// The time of a group's next scheduled drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct NextDrill {
    /// The start time.
    pub at: WallTime,
    /// The start time as local time in the schedule's time zone.
    pub local: String,
}

/// Returns the time of a group's next scheduled drill.
pub(crate) fn next_drill(ledger: &Ledger, group: &GroupName) -> Option<NextDrill> {
    let drill = ledger.config()?.groups.get(group)?.drill.as_ref()?;
    next_allowed(&drill.when, ledger.groups().get(group)?.scheduled?)
}

/// Returns the name and start time of a group's next freeze window.
pub(crate) fn next_freeze(ledger: &Ledger, group: &GroupName) -> Option<(FreezeName, NextDrill)> {
    let windows = ledger.config()?.freezes.iter();
    let its = windows.filter(|(_, it)| it.groups.is_empty() || it.groups.contains(group));
    let next = its.filter_map(|(name, window)| {
        Some((name.clone(), next_allowed(&window.when, ledger.wall())?))
    });
    next.min_by_key(|(_, next)| next.at)
}

/// Returns the first scheduled time after `after` that the schedule's `only` and `except` allow.
pub(crate) fn next_allowed(when: &ScheduleSpec, after: WallTime) -> Option<NextDrill> {
    let schedule = Schedule::read(when).ok()?;
    let mut at = schedule.next(after)?;
    for _ in 0..EXCLUDED_TIMES_MAX {
        if schedule.barred(at).is_none() {
            return Some(NextDrill { at, local: schedule.local(at) });
        }
        at = schedule.next(at)?;
    }
    None
}
