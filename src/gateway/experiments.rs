//! Keeps an experiment for each plane of each group that has `max_errors`. They restart with each
//! epoch of the group's route, and when the errors of a drill begin or end.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use biplane_kernel::experiment::{Experiment, Observation, Plan, Request};
use biplane_model::{DrillId, Epoch, GroupName, Moment, PlaneName, RouteEntry};
use tokio::time::Instant;

use super::limits;

/// The experiments of one group in one epoch.
#[derive(Debug)]
pub(super) struct GroupExperiments {
    group: GroupName,
    epoch: Epoch,
    /// The drill whose errors are injected.
    drill: Option<DrillId>,
    max_errors: u8,
    started: Instant,
    /// Created with the first request for a plane.
    planes: Mutex<BTreeMap<PlaneName, Experiment>>,
}

impl GroupExperiments {
    /// Draws the part of a safe request of a user of `plane`.
    pub(super) fn plan(&self, plane: &PlaneName) -> Plan {
        self.with(plane, Experiment::plan)
    }

    /// Counts a finished request of a user of `plane`.
    pub(super) fn record(&self, plane: &PlaneName, request: &Request) {
        self.with(plane, |experiment, now| experiment.record(now, request));
    }

    fn observe(&self) -> Vec<Observation> {
        let planes = self.planes.lock().unwrap_or_else(PoisonError::into_inner);
        let names: Vec<PlaneName> = planes.keys().cloned().collect();
        drop(planes);
        let observe = |plane| self.with(plane, |it, now| it.observe(now, plane, self.epoch));
        names.iter().filter_map(observe).collect()
    }

    /// Calls `act` with a plane's experiment, and logs if that starts or ends it.
    fn with<T>(&self, plane: &PlaneName, act: impl FnOnce(&mut Experiment, Moment) -> T) -> T {
        let now = Moment::from_micros(0) + self.started.elapsed();
        let mut planes = self.planes.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Experiment::new(now, self.max_errors, RandomState::new().hash_one(plane));
        let experiment = planes.entry(plane.clone()).or_insert_with(new);
        let was_running = experiment.is_running();
        let result = act(experiment, now);
        let is_running = experiment.is_running();
        drop(planes);
        let Self { group, max_errors, .. } = self;
        match (was_running, is_running) {
            (false, true) => {
                tracing::warn!(%group, %plane, "{max_errors} % of the requests or more fail: comparing the planes with a sample of safe requests");
            }
            (true, false) => tracing::info!(%group, %plane, "requests fail less often again"),
            _ => {}
        }
        result
    }
}

fn drill_of(entry: &RouteEntry) -> Option<DrillId> {
    entry.fault.as_ref().filter(|fault| fault.delay_ms.is_none()).map(|fault| fault.drill)
}

/// The experiments of all groups.
#[derive(Debug, Default)]
pub(super) struct Experiments(RwLock<BTreeMap<GroupName, Arc<GroupExperiments>>>);

impl Experiments {
    /// Starts, restarts or ends the experiments of a route entry's group.
    pub(super) fn follow(&self, entry: &RouteEntry) {
        let mut groups = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let RouteEntry { group, epoch, .. } = entry;
        let Some(max_errors) = entry.max_errors else { return drop(groups.remove(group)) };
        let drill = drill_of(entry);
        let is_outdated = |it: &Arc<GroupExperiments>| {
            it.epoch < *epoch || (it.drill, it.max_errors) != (drill, max_errors)
        };
        if groups.get(group).is_none_or(is_outdated) {
            let (started, planes) = (Instant::now(), Mutex::default());
            let fresh = GroupExperiments {
                group: group.clone(),
                epoch: *epoch,
                drill,
                max_errors,
                started,
                planes,
            };
            groups.insert(group.clone(), Arc::new(fresh));
        }
    }

    /// Returns the experiments for requests under this route entry, if its group has any.
    pub(super) fn of(&self, entry: &RouteEntry) -> Option<Arc<GroupExperiments>> {
        entry.max_errors?;
        let groups = self.0.read().unwrap_or_else(PoisonError::into_inner);
        groups
            .get(&entry.group)
            .filter(|it| (it.epoch, it.drill) == (entry.epoch, drill_of(entry)))
            .cloned()
    }

    /// Returns the observations of up to [`limits::COUNTED_GROUPS`] groups. Those with failing
    /// users come first.
    pub(super) fn observe(&self) -> BTreeMap<GroupName, Vec<Observation>> {
        let groups = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let observed = groups.iter().map(|(group, it)| (group.clone(), it.observe()));
        let mut observed: Vec<_> = observed.filter(|(_, planes)| !planes.is_empty()).collect();
        observed.sort_by_key(|(_, planes)| planes.iter().all(|it| it.failing_ms == 0));
        observed.into_iter().take(limits::COUNTED_GROUPS).collect()
    }
}
