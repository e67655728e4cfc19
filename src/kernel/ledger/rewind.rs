//! Sets the log's wall time back when it is ahead of the clocks of a majority, together with
//! everything that later decisions read. Since ruleset 12.
//!
//! Events and the records of past operations keep their times. The majority may be the one that is
//! wrong, so the previous times of drills and tokens, and the removed months, are stored. They are
//! put back if its clocks jump forward again.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::access::rewind::TokenTimes;
use super::state::{Entry, Ledger};
use super::{Applied, EventKind, Months, access, drill, freeze, limits, outage, switchover};
use crate::domain::{GroupName, LedgerTime, PrincipalName, WallTime, reasons, whole_ms};

/// The last correction of the wall time, with the values that it replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rewind {
    from: WallTime,
    pub(super) to: WallTime,
    /// The previous time of each last successful drill that was corrected.
    drills: BTreeMap<GroupName, WallTime>,
    tokens: BTreeMap<PrincipalName, TokenTimes>,
    /// The statistics of the months after that of `to`. Queries count them in that month.
    pub(super) months: Months,
}

impl Ledger {
    /// Returns whether the log's wall time is so far ahead of `now` that it must be set back.
    pub(crate) fn is_ahead_of(&self, now: WallTime) -> bool {
        self.wall.0.saturating_sub(now.0) > whole_ms(limits::TIME_AHEAD)
    }

    /// Returns whether an entry with these times jumps forward to the time that the last rewind
    /// replaced. Only the part of the advance that exceeds that of ledger time counts as a jump.
    pub(crate) fn undoes_rewind(&self, at: LedgerTime, wall: WallTime) -> bool {
        let passed = at.0.saturating_sub(self.time.0);
        let jump = wall.0.saturating_sub(self.wall.0).saturating_sub(passed);
        let last = self.rewind.as_ref();
        last.is_some_and(|last| wall >= last.from && jump >= last.from.0.abs_diff(last.to.0) / 2)
    }
}

/// Sets the wall time back to `to`. A repeated command has no effect.
pub(super) fn rewind_time(ledger: &mut Ledger, entry: &mut Entry, to: WallTime) {
    if !ledger.is_ahead_of(to) {
        return;
    }
    if let Some(last) = ledger.rewind.take() {
        outage::rewind::settle(ledger, &last);
    }
    let from = std::mem::replace(&mut ledger.wall, to);
    ledger.emit(entry, EventKind::Configured, None, reasons::time_rewound(&from, &to));
    freeze::rewind::rewind(ledger, entry);
    switchover::failback::rewind(ledger);
    ledger.alarms.rewind(to);
    ledger.members.rewind(to);
    ledger.votes.rewind(to);
    let drills = drill::rewind::rewind(ledger);
    let tokens = access::rewind::rewind(ledger, from);
    let months = outage::rewind::rewind(ledger);
    ledger.rewind = Some(Arc::new(Rewind { from, to, drills, tokens, months }));
    ledger.set_timers();
    entry.applied.push(Applied::Guards);
}

/// Puts back the values that the last rewind replaced.
pub(super) fn undo_rewind(ledger: &mut Ledger, entry: &mut Entry) {
    let Some(last) = ledger.rewind.take() else { return };
    drill::rewind::undo(ledger, &last.drills);
    access::rewind::undo(ledger, &last.tokens, last.to);
    outage::rewind::undo(ledger, &last);
    ledger.emit(entry, EventKind::Configured, None, reasons::time_returned(&last.to));
    entry.applied.push(Applied::Guards);
}
