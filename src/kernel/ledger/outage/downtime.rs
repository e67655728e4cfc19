//! Monthly downtime: how long groups were without service, and how long they would have been if
//! they had stayed on the failed plane. Since ruleset 11.

use std::sync::Arc;

use biplane_model::{GroupName, LedgerTime, Stamp, WallTime};

use super::month::{Downtime, FailedPlane, Month, Months, OutageKey};
use super::rewind::count_in;
use super::times::{after_fault, month_of};
use crate::ledger::groups::GroupStore;
use crate::ledger::{Evidence, INSIGHT_SINCE, Ledger};

impl Ledger {
    /// Returns the statistics of each month, with ongoing outages counted up to `now`.
    pub fn months_until(&self, now: WallTime) -> Months {
        let mut months = self.months().clone();
        if let Some(rewind) = &self.rewind {
            count_in(&mut months, rewind);
        }
        let idle = now.0.saturating_sub(self.wall().0);
        let now = Stamp { at: LedgerTime(self.time().0.saturating_add(idle)), wall: now };
        for (group, state) in self.groups() {
            let mut running = |detected, total| {
                add(&mut months, detected, total, after_fault(self, group, detected, now));
            };
            if let Some(detected) = state.downtime.with_failover {
                running(detected, Total::WithFailover);
            }
            if let Some(failed) = &state.downtime.without_failover {
                running(failed.detected, Total::WithoutFailover);
            }
        }
        months
    }
}

/// Starts counting downtime for an outage of the group's active plane.
pub(super) fn begin_downtime(ledger: &mut Ledger, group: &GroupName, detected: Stamp) {
    let planes = ledger.failover_planes(group, Evidence::Reports);
    let planes = planes.filter(|_| ledger.ruleset() >= INSIGHT_SINCE);
    let Some(plane) = planes.map(|[failed, _]| failed.clone()) else { return };
    change(&mut ledger.groups, group, |downtime| {
        downtime.with_failover = Some(detected);
        // Without failover, the group would still be on the plane that failed first, so keep that
        // one while it is down.
        downtime.without_failover.get_or_insert(FailedPlane { plane, detected, reported: false });
    });
    for total in [Total::WithFailover, Total::WithoutFailover] {
        add(Arc::make_mut(&mut ledger.outages.months), detected, total, 0);
    }
}

/// Adds the downtime with failover to its month, because the group's users are served again.
pub(super) fn end_downtime(ledger: &mut Ledger, group: &GroupName) {
    let state = ledger.groups().get(group);
    let Some(detected) = state.and_then(|state| state.downtime.with_failover) else { return };
    change(&mut ledger.groups, group, |downtime| downtime.with_failover = None);
    count(ledger, group, detected, Total::WithFailover);
}

/// Ends the downtime without failover once the failed plane is healthy again.
pub(super) fn look_at_failed_plane(ledger: &mut Ledger, group: &GroupName, moving: bool) {
    let state = ledger.groups().get(group);
    let Some(failed) = state.and_then(|state| state.downtime.without_failover.clone()) else {
        return;
    };
    let plane = ledger.settings.plane_index(&failed.plane);
    let healthy = plane.is_none_or(|plane| ledger.sum(group, plane, Evidence::Reports).good());
    if healthy && (failed.reported || !moving) {
        change(&mut ledger.groups, group, |downtime| downtime.without_failover = None);
        count(ledger, group, failed.detected, Total::WithoutFailover);
    } else if !healthy && !failed.reported {
        let failed = FailedPlane { reported: true, ..failed };
        change(&mut ledger.groups, group, |downtime| downtime.without_failover = Some(failed));
    }
}

/// One of the two downtime totals of a month.
#[derive(Clone, Copy)]
enum Total {
    WithFailover,
    WithoutFailover,
}

impl Total {
    const fn of(self, month: &mut Month) -> &mut Option<u64> {
        match self {
            Self::WithFailover => &mut month.with_failover_ms,
            Self::WithoutFailover => &mut month.without_failover_ms,
        }
    }
}

fn change(groups: &mut GroupStore, group: &GroupName, change: impl FnOnce(&mut Downtime)) {
    if let Some(state) = groups.outage_mut(group, OutageKey(())) {
        change(state.downtime);
    }
}

/// Adds the time from the fault until the current entry to the month's total.
fn count(ledger: &mut Ledger, group: &GroupName, detected: Stamp, total: Total) {
    let ms = after_fault(ledger, group, detected, ledger.stamp());
    add(Arc::make_mut(&mut ledger.outages.months), detected, total, ms);
}

fn add(months: &mut Months, detected: Stamp, total: Total, ms: u64) {
    if let Some(month) = months.get_mut(&month_of(detected.wall)) {
        let sum = total.of(month);
        *sum = Some(sum.unwrap_or(0).saturating_add(ms));
    }
}
