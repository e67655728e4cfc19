//! Keeps the record of what each group's users get, and builds the reports from it.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use biplane_kernel::controller::GatewayReport;
use biplane_kernel::served::limits::ROUTES_SHARED;
use biplane_kernel::served::{Record, Traffic, UsualRoute};
use biplane_model::{GroupName, Moment, RouteEntry};
use tokio::time::Instant;

use super::limits;

#[derive(Debug)]
struct State {
    record: Record,
    /// Whether a shift or a drill depends on the counts.
    needed: bool,
    /// The final counts of an earlier epoch, until they have been reported.
    closed: Option<Traffic>,
    /// Whether the log says that an experiment is running.
    is_sampling: bool,
}

/// The record of one group.
#[derive(Debug)]
pub(super) struct GroupRecord {
    started: Instant,
    state: Mutex<State>,
}

impl GroupRecord {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Moment {
        Moment::ZERO + self.started.elapsed()
    }

    pub(super) fn with<T>(&self, act: impl FnOnce(&mut Record, Moment) -> T) -> T {
        let now = self.now();
        act(&mut self.state().record, now)
    }
}

/// The records of all groups.
#[derive(Debug, Default)]
pub(super) struct Records {
    groups: RwLock<BTreeMap<GroupName, Arc<GroupRecord>>>,
}

/// Which epoch's traffic a report has for a group whose route has just changed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AtChange {
    NewEpoch,
    /// The final counts of the old one, once.
    OldEpoch,
}

impl Records {
    /// Follows a route entry. A higher epoch restarts the group's traffic and experiments.
    pub(super) fn follow(&self, entry: &RouteEntry) {
        let of_group = self.of_entry(entry);
        let mut state = of_group.state();
        state.needed = entry.counts();
        if let Some(ended) = state.record.follow(entry).filter(|it| !it.planes.is_empty()) {
            state.closed = Some(ended);
        }
    }

    pub(super) fn of_entry(&self, entry: &RouteEntry) -> Arc<GroupRecord> {
        let new = || {
            let record = Record::new(entry, RandomState::new().hash_one(&entry.group));
            let state = State { record, needed: false, closed: None, is_sampling: false };
            Arc::new(GroupRecord { started: Instant::now(), state: Mutex::new(state) })
        };
        self.of(&entry.group).unwrap_or_else(|| {
            let mut groups = self.groups.write().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(groups.entry(entry.group.clone()).or_insert_with(new))
        })
    }

    pub(super) fn of(&self, group: &GroupName) -> Option<Arc<GroupRecord>> {
        self.groups.read().unwrap_or_else(PoisonError::into_inner).get(group).cloned()
    }

    /// Fills in what users got. Groups in a shift or a drill always have their traffic. Otherwise
    /// each part has up to [`limits::COUNTED_GROUPS`] groups, those with failing users first.
    pub(super) fn add_to(&self, report: &mut GatewayReport, at_change: AtChange) {
        let (mut traffic, mut users, mut served) = (Vec::new(), Vec::new(), Vec::new());
        for (group, of_group) in self.groups.read().unwrap_or_else(PoisonError::into_inner).iter() {
            let (now, mut state) = (of_group.now(), of_group.state());
            let closed = state.closed.take_if(|_| at_change == AtChange::OldEpoch);
            let counts = closed.unwrap_or_else(|| state.record.traffic().clone());
            if state.needed {
                report.traffic.insert(group.clone(), counts);
            } else if !counts.planes.is_empty() {
                traffic.push((group.clone(), counts));
            }
            let observations = state.record.observe(now);
            state.log_sampling(group);
            if !observations.is_empty() {
                users.push((group.clone(), observations));
            }
            served.extend(state.record.report(now).map(|it| (group.clone(), it)));
        }
        users.sort_by_key(|(_, planes)| planes.iter().all(|it| it.failing_ms == 0));
        served.sort_by_key(|(_, it)| it.totals.plane.failed == 0);
        report.traffic.extend(traffic.into_iter().take(limits::COUNTED_GROUPS));
        report.users.extend(users.into_iter().take(limits::COUNTED_GROUPS));
        report.served.extend(served.into_iter().take(limits::COUNTED_GROUPS));
    }

    /// Returns the usual answers of the busiest routes of these groups, which share the room equally.
    pub(super) fn usual_routes(
        &self,
        groups: &[GroupName],
    ) -> BTreeMap<GroupName, Vec<UsualRoute>> {
        let most = (ROUTES_SHARED / groups.len().max(1)).max(1);
        let of_group = |group: &GroupName| {
            let routes = self.of(group)?.with(|record, now| record.usual_routes(now, most));
            (!routes.is_empty()).then(|| (group.clone(), routes))
        };
        groups.iter().filter_map(of_group).take(ROUTES_SHARED).collect()
    }
}

impl State {
    fn log_sampling(&mut self, group: &GroupName) {
        let plane = self.record.sampled_plane();
        match (std::mem::replace(&mut self.is_sampling, plane.is_some()), plane) {
            (false, Some(plane)) => {
                tracing::warn!(%group, %plane, "more requests fail than `max_errors` allows: comparing the planes with a sample of safe requests");
            }
            (true, None) => tracing::info!(%group, "no longer comparing the planes with a sample"),
            _ => {}
        }
    }
}
