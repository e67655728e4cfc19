//! Selects the health checks that are charted, and finds the groups that a probe measures.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::ledger::Cluster;
use biplane_model::{Endpoint, GroupName, ProbeKind, ProbeTarget};

use super::limits::{CHARTED_GROUPS, CHARTED_SERVICES};

/// One plane of a group, as measured by a health check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckedPlane {
    pub(super) group: GroupName,
    /// The index of the plane.
    pub(super) plane: usize,
}

/// The charted health checks: for each critical service, the one that the plane comparison times.
#[derive(Debug, Default)]
pub(super) struct ChartedChecks {
    /// The key leaves out a target's timeout, which the kernel adjusts for distant planes. Checks
    /// with equal targets share one probe, so a target can have several groups.
    targets: BTreeMap<Endpoint, BTreeMap<ProbeKind, Arc<[CheckedPlane]>>>,
    /// The longest interval among the charted checks of each charted group.
    intervals: BTreeMap<GroupName, Duration>,
}

impl ChartedChecks {
    /// Selects up to [`CHARTED_GROUPS`] groups. Those of `earlier` keep their place. Groups without
    /// a route come next, because no gateway measures them.
    pub(super) fn new(config: &Cluster, earlier: &Self) -> Self {
        let routed: BTreeSet<&GroupName> = config.routes.values().map(|it| &it.group).collect();
        let mut groups: Vec<_> = config.groups.iter().collect();
        groups.sort_by_cached_key(|(name, _)| {
            (!earlier.intervals.contains_key(*name), routed.contains(name))
        });
        let mut charted = Self::default();
        for (name, group) in groups.into_iter().take(CHARTED_GROUPS) {
            let services = group.services.iter().filter_map(|it| config.services.get(it));
            let checks = services.filter(|it| it.critical).filter_map(|it| it.timed_check());
            let mut longest = Duration::ZERO;
            for (_, check) in checks.take(CHARTED_SERVICES) {
                longest = longest.max(check.interval);
                for (plane, settings) in config.planes.iter().enumerate() {
                    if let Some(target) = check.targets.get(&settings.name) {
                        charted.add(target, CheckedPlane { group: name.clone(), plane });
                    }
                }
            }
            charted.intervals.insert(name.clone(), longest);
        }
        charted
    }

    fn add(&mut self, target: &ProbeTarget, plane: CheckedPlane) {
        let kinds = self.targets.entry(target.endpoint.clone()).or_default();
        let planes = kinds.entry(target.kind.clone()).or_default();
        if !planes.contains(&plane) {
            *planes = planes.iter().cloned().chain([plane]).collect();
        }
    }

    /// Returns what a probe of `target` measures, or `None` if it is not charted.
    pub(super) fn planes_of(&self, target: &ProbeTarget) -> Option<&Arc<[CheckedPlane]>> {
        self.targets.get(&target.endpoint)?.get(&target.kind)
    }

    /// Returns the longest interval of a group's checks, or `None` if the group is not charted.
    pub(super) fn interval(&self, group: &GroupName) -> Option<Duration> {
        self.intervals.get(group).copied()
    }
}
