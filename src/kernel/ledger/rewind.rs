//! Sets the log's wall time (the cluster time of its last entry) back when it is ahead of the
//! clocks of a majority, together with everything that later decisions read. Since ruleset 12.
//!
//! Events and the records of past operations keep their times. The majority may be the one that is
//! wrong, so a `Rewind` keeps the values that the correction replaced, until the wall time is back
//! where it was. If the time jumps there, the correction was wrong and the values are put back. If
//! it gets there at its normal pace, they are dropped.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    FreezeName, GroupName, LedgerTime, PrincipalName, WallTime, reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::access::rewind::TokenTimes;
use super::drill::rewind::DrillTimes;
use super::state::{Entry, Ledger};
use super::{Applied, EventKind, Months, access, drill, freeze, limits, outage, switchover};

/// Number of nested rewinds that can be undone. A further one replaces the newest.
const REWINDS_KEPT: usize = 8;

/// A correction of the wall time, with the values that it replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rewind {
    from: WallTime,
    pub(super) to: WallTime,
    drills: BTreeMap<GroupName, DrillTimes>,
    /// The last handled start of each freeze window that was corrected.
    windows: BTreeMap<FreezeName, WallTime>,
    tokens: BTreeMap<PrincipalName, TokenTimes>,
    /// The statistics of the months after that of `to`. Queries count them in that month.
    pub(super) months: Months,
    /// The previous rewind, if it can still be undone. Its `from` is later than this one's.
    pub(super) earlier: Option<Arc<Self>>,
}

impl Rewind {
    /// Returns this rewind and the earlier ones, newest first.
    pub(super) fn and_earlier(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |rewind| rewind.earlier.as_deref())
    }

    const fn distance_ms(&self) -> u64 {
        self.from.0.abs_diff(self.to.0)
    }
}

impl Ledger {
    /// Returns whether the log's wall time is so far ahead of `now` that it must be set back.
    pub(crate) fn is_ahead_of(&self, now: WallTime) -> bool {
        self.wall.0.saturating_sub(now.0) > whole_ms(limits::TIME_AHEAD)
    }

    /// Returns by how many milliseconds more than ledger time an entry with these times advances
    /// the wall time.
    pub(super) const fn jump_ms(&self, at: LedgerTime, wall: WallTime) -> u64 {
        wall.0.saturating_sub(self.wall.0).saturating_sub(at.0.saturating_sub(self.time.0))
    }

    /// Returns whether the last rewind needs an entry at the cluster time `now`: to end it, or to
    /// record that time has passed. A new leader drops the idle time before its term from ledger
    /// time, so a long idle time would look like a jump.
    pub(crate) fn rewind_needs_entry(&self, now: WallTime) -> bool {
        let idle_ms = now.0.saturating_sub(self.wall.0);
        let last = self.rewind.as_ref();
        last.is_some_and(|last| now >= last.from || idle_ms >= last.distance_ms() / 4)
    }
}

/// Sets the wall time back to `to`. A repeated command has no effect.
pub(super) fn rewind_time(ledger: &mut Ledger, entry: &mut Entry, to: WallTime) {
    if !ledger.is_ahead_of(to) {
        return;
    }
    if let Some(last) = take_last_if(ledger, |last| last.and_earlier().count() >= REWINDS_KEPT) {
        outage::rewind::settle(ledger, &last);
    }
    let from = std::mem::replace(&mut ledger.wall, to);
    ledger.emit(entry, EventKind::Configured, None, reasons::time_rewound(&from, &to));
    let windows = freeze::rewind::rewind(ledger);
    switchover::failback::rewind(ledger);
    ledger.alarms.rewind(to);
    ledger.members.rewind(to);
    ledger.votes.rewind(to);
    let drills = drill::rewind::rewind(ledger);
    let tokens = access::rewind::rewind(ledger, from);
    let months = outage::rewind::rewind(ledger);
    let earlier = ledger.rewind.take();
    ledger.rewind = Some(Arc::new(Rewind { from, to, drills, windows, tokens, months, earlier }));
    ledger.set_timers();
    entry.applied.push(Applied::Guards);
}

/// Ends the rewinds whose `from` the wall time has reached with a jump of `jump_ms`. A jump of at
/// least half a rewind's distance shows that the rewind was wrong, and undoes it.
pub(super) fn end_rewinds(ledger: &mut Ledger, entry: &mut Entry, jump_ms: u64) {
    let now = ledger.wall;
    while let Some(last) = take_last_if(ledger, |last| now >= last.from) {
        if jump_ms >= last.distance_ms() / 2 {
            undo(ledger, entry, &last);
        } else {
            outage::rewind::settle(ledger, &last);
        }
    }
}

/// Removes and returns the record of the last rewind, if `wanted` accepts it.
fn take_last_if(ledger: &mut Ledger, wanted: impl Fn(&Rewind) -> bool) -> Option<Arc<Rewind>> {
    let last = ledger.rewind.take_if(|last| wanted(last))?;
    ledger.rewind.clone_from(&last.earlier);
    Some(last)
}

/// Puts back the values that a rewind replaced.
fn undo(ledger: &mut Ledger, entry: &mut Entry, rewind: &Rewind) {
    drill::rewind::undo(ledger, &rewind.drills);
    freeze::rewind::undo(ledger, &rewind.windows);
    access::rewind::undo(ledger, &rewind.tokens, rewind.to);
    outage::rewind::undo(ledger, rewind);
    ledger.emit(entry, EventKind::Configured, None, reasons::time_returned(&rewind.to));
    entry.applied.push(Applied::Guards);
}
