//! Corrects the monthly statistics after the wall time was set back.

use std::sync::Arc;

use biplane_model::Stamp;

use super::month::{Month, Months, OutageKey};
use super::times::month_of;
use crate::ledger::rewind::Rewind;
use crate::ledger::{Ledger, limits};

/// Moves ongoing outages to the ledger's wall time. Removes and returns the months after it.
pub(crate) fn rewind(ledger: &mut Ledger) -> Months {
    let now = ledger.wall;
    let redate = |stamp: &mut Stamp| stamp.wall = stamp.wall.min(now);
    for group in ledger.groups.select(|_| true) {
        let Some(state) = ledger.groups.outage_mut(&group, OutageKey(())) else { continue };
        let failed = state.downtime.without_failover.as_mut().map(|failed| &mut failed.detected);
        let stamps =
            [state.ill_since, state.outage, state.out_since, &mut state.downtime.with_failover];
        stamps.into_iter().flatten().chain(failed).for_each(redate);
    }
    let current = month_of(now);
    let months = Arc::make_mut(&mut ledger.outages.months);
    let (later, kept): (Months, Months) =
        std::mem::take(months).into_iter().partition(|(month, _)| *month > current);
    *months = kept;
    if !later.is_empty() {
        months.entry(current).or_default();
    }
    later
}

/// Adds the months that `last` and the earlier rewinds removed.
pub(super) fn count_in(months: &mut Months, last: &Rewind) {
    last.and_earlier().for_each(|rewind| add_removed(months, rewind));
}

/// Adds the months that a rewind removed to the month to which it set the time. If a later rewind
/// has removed that month too, the one before it gets them.
fn add_removed(months: &mut Months, rewind: &Rewind) {
    if let Some((_, month)) = months.range_mut(..=month_of(rewind.to)).next_back() {
        rewind.months.values().for_each(|removed| month.add(removed));
    }
}

/// Stores the result of [`add_removed`], because the rewind can no longer be undone.
pub(crate) fn settle(ledger: &mut Ledger, rewind: &Rewind) {
    add_removed(Arc::make_mut(&mut ledger.outages.months), rewind);
}

/// Puts back the months that a rewind removed.
pub(crate) fn undo(ledger: &mut Ledger, rewind: &Rewind) {
    let months = Arc::make_mut(&mut ledger.outages.months);
    // An empty month stays while the months of an earlier rewind count in it.
    let in_use = rewind.earlier.as_ref().map(|earlier| month_of(earlier.to));
    months.retain(|name, month| *month != Month::default() || in_use.as_ref() == Some(name));
    for (name, removed) in &rewind.months {
        months.entry(name.clone()).or_default().add(removed);
    }
    while months.len() > limits::MONTHS_KEPT {
        months.pop_first();
    }
}

impl Month {
    fn add(&mut self, other: &Self) {
        let sum = |own: Option<u64>, other: Option<u64>| {
            own.into_iter().chain(other).reduce(u64::saturating_add)
        };
        *self = Self {
            outages: self.outages + other.outages,
            detected_in_time: self.detected_in_time + other.detected_in_time,
            located_in_time: self.located_in_time + other.located_in_time,
            recovered_in_time: self.recovered_in_time + other.recovered_in_time,
            longest_ms: self.longest_ms.max(other.longest_ms),
            with_failover_ms: sum(self.with_failover_ms, other.with_failover_ms),
            without_failover_ms: sum(self.without_failover_ms, other.without_failover_ms),
        };
    }
}
