//! Monthly downtime: how long groups were without service, and how long they would have been if
//! they had stayed on the failed plane. Since ruleset 11.

use std::sync::Arc;

use biplane_model::{GroupName, LedgerTime, Stamp, WallTime};

use super::month::{Downtime, FailedPlane, Month, Months, OutageKey};
use super::rewind::count_in;
use super::state::{Outage, OutageResult};
use super::times::{after_fault, month_of};
use crate::ledger::groups::GroupStore;
use crate::ledger::{Evidence, Ledger, Ruleset};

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
    let planes = planes.filter(|_| ledger.has(Ruleset::V11));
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
pub(super) fn end_downtime(ledger: &mut Ledger, group: &GroupName, until: Stamp) {
    let state = ledger.groups().get(group);
    let Some(detected) = state.and_then(|state| state.downtime.with_failover) else { return };
    change(&mut ledger.groups, group, |downtime| downtime.with_failover = None);
    count(ledger, group, [detected, until], Total::WithFailover);
}

/// Counts an outage's downtime on, and takes back the `counted_ms` of its apparent end.
pub(super) fn resume_downtime(
    ledger: &mut Ledger,
    outage: &Outage,
    result: OutageResult,
    counted_ms: u64,
) {
    let Outage { group, plane, detected, .. } = outage.clone();
    let mut totals = vec![Total::WithFailover];
    change(&mut ledger.groups, &group, |downtime| {
        downtime.with_failover = Some(detected);
        if result == OutageResult::Recovered && downtime.without_failover.is_none() {
            downtime.without_failover = Some(FailedPlane { plane, detected, reported: true });
            totals.push(Total::WithoutFailover);
        }
    });
    if let Some(month) = Arc::make_mut(&mut ledger.outages.months).get_mut(&month_of(detected.wall))
    {
        for total in totals {
            let sum = total.of(month);
            *sum = sum.map(|ms| ms.saturating_sub(counted_ms));
        }
    }
}

/// Ends the downtime without failover once the failed plane is healthy again.
pub(super) fn look_at_failed_plane(ledger: &mut Ledger, group: &GroupName, moving: bool) {
    let state = ledger.groups().get(group);
    let Some(failed) = state.and_then(|state| state.downtime.without_failover.clone()) else {
        return;
    };
    let plane = ledger.settings.plane_index(&failed.plane);
    let healthy = plane.is_none_or(|plane| ledger.sum(group, plane, Evidence::Reports).good());
    let has_users = ledger.is_active(group, &failed.plane);
    let users_fail = ledger.failing(group).is_some() || ledger.trying(group).is_some();
    let healthy = healthy && !(has_users && users_fail);
    if healthy && (failed.reported || !moving) {
        change(&mut ledger.groups, group, |downtime| downtime.without_failover = None);
        let is_its_own =
            |it: &&Outage| has_users && it.users.is_some() && it.detected == failed.detected;
        let outage =
            ledger.measured_ms(group, failed.detected).and_then(|_| ledger.last_outage(group));
        let end = outage.filter(is_its_own).and_then(|it| it.end);
        let until = end.map_or_else(|| ledger.stamp(), |end| end.when);
        count(ledger, group, [failed.detected, until], Total::WithoutFailover);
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

/// Adds the time from the fault until `until` to the month's total.
fn count(ledger: &mut Ledger, group: &GroupName, [detected, until]: [Stamp; 2], total: Total) {
    let ms = after_fault(ledger, group, detected, until);
    add(Arc::make_mut(&mut ledger.outages.months), detected, total, ms);
}

fn add(months: &mut Months, detected: Stamp, total: Total, ms: u64) {
    if let Some(month) = months.get_mut(&month_of(detected.wall)) {
        let sum = total.of(month);
        *sum = Some(sum.unwrap_or(0).saturating_add(ms));
    }
}
