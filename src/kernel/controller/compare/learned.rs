//! What the plane comparison has learned about all groups, one window (a period of measurement) at
//! a time. The controller shares it with the snapshots of its state that it publishes (`View`), and
//! the runtime persists it across restarts.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use biplane_model::{GroupName, JsonError, PlaneName, Reason, WallTime, read_json, reasons};
use serde::{Deserialize, Serialize};

use super::group::GroupComparisonState;
use crate::controller::paths::readiness::proof;
use crate::drill::DrillKind;
use crate::insight::Capacity;
use crate::ledger::{Cluster, Ledger};

/// Minimum load that can cause a capacity warning, in thousandths of a request or connection per
/// second.
const LEAST_LOAD: u64 = 1_000;

/// The learned baselines: the usual differences between the planes, the ranges of latency and load
/// in the last 28 days, and the loads that each plane has served.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Learned {
    /// The groups, sorted by name.
    pub(super) groups: Vec<Arc<GroupComparisonState>>,
    /// A hash of the queries under `[comparison.prometheus]`.
    queries: u64,
    /// Problems with the queries of the last window.
    pub(super) problems: Vec<String>,
    /// When the last window ended.
    pub(super) at: WallTime,
    pub(super) revision: u64,
}

impl Learned {
    /// Returns a counter that changes with each window.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Serialises the state as JSON, for storage in a file.
    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("names, numbers and lists are all JSON")
    }

    /// Parses the output of [`Self::to_json`]. Stored findings that a plane is worse than usual are
    /// ignored until the next window confirms them.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are damaged or have another layout.
    pub fn from_json(bytes: &[u8]) -> Result<Self, JsonError> {
        let mut learned: Self = read_json(bytes)?;
        for group in &mut learned.groups {
            // Cloning drops the lists' spare capacity. Freshly parsed, a group takes up to four
            // times the memory.
            let mut copy = GroupComparisonState::clone(group);
            copy.current = false;
            *group = Arc::new(copy);
        }
        learned.problems.clear();
        Ok(learned)
    }

    /// Returns the state for `config`, with one entry per compared group. Reuses the entries of
    /// `older` or `self` as far as they are still valid.
    pub(super) fn for_config(&self, config: &Cluster, older: Option<&Self>) -> Self {
        let mut hasher = DefaultHasher::new();
        config.comparison.prometheus.as_ref().map(|it| &it.queries).hash(&mut hasher);
        let queries = hasher.finish();
        let compared =
            config.groups.iter().filter(|(name, _)| !config.comparison.exclude.contains(*name));
        let groups = compared.map(|(name, group)| {
            let basis = GroupComparisonState::basis_of(config, group);
            let known =
                || older.into_iter().chain([self]).filter_map(|it| Some((it, it.entry(name)?)));
            let Some((of, entry)) =
                known().find(|(_, it)| it.has_basis(basis)).or_else(|| known().next())
            else {
                return Arc::new(GroupComparisonState::new(name.clone(), basis));
            };
            let mut entry = Arc::clone(entry);
            if !entry.has_basis(basis) {
                let mut fresh = GroupComparisonState::new(name.clone(), basis);
                fresh.load.clone_from(&entry.load);
                entry = Arc::new(fresh);
            }
            if of.queries != queries {
                Arc::make_mut(&mut entry).forget_queries();
            }
            entry
        });
        Self {
            groups: groups.collect(),
            queries,
            problems: Vec::new(),
            at: self.at,
            revision: self.revision,
        }
    }

    /// Puts back an earlier state of a group, unless its settings have changed since.
    pub(super) fn restore(&mut self, earlier: Arc<GroupComparisonState>) {
        if let Some(group) = self.groups.iter_mut().find(|it| it.name == earlier.name)
            && group.has_basis_of(&earlier)
        {
            *group = earlier;
            self.revision = self.revision.wrapping_add(1);
        }
    }

    /// Returns why the comparison could not notice the delays of a drill yet, if it could not.
    pub(crate) fn against_fault(&self, group: &GroupName, kind: DrillKind) -> Option<Reason> {
        let knows_users = self.group(group).is_some_and(GroupComparisonState::knows_users);
        (kind == DrillKind::Delay && !knows_users).then(|| reasons::fault_while_learning(group))
    }

    pub(super) fn entry(&self, name: &GroupName) -> Option<&Arc<GroupComparisonState>> {
        let place = self.groups.binary_search_by(|group| group.name.cmp(name)).ok()?;
        self.groups.get(place)
    }

    /// Returns the state of a group, or `None` if it is not compared.
    pub(super) fn group(&self, name: &GroupName) -> Option<&GroupComparisonState> {
        self.entry(name).map(Arc::as_ref)
    }

    /// Returns whether one or both planes of the group are worse than usual.
    pub(crate) fn is_unusual(&self, name: &GroupName) -> bool {
        self.group(name).is_some_and(|group| group.found().is_some())
    }

    /// Returns whether `plane` has ever served the load expected in the next hour, with an
    /// explanation. Returns `None` while the load is unknown.
    pub(super) fn capacity(
        &self,
        config: &Cluster,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<(Capacity, Reason)> {
        let load = self.group(group).filter(|it| it.current)?.load.as_ref()?;
        let capacity = load.capacity(config.plane_index(plane)?, self.at.0 / 1_000);
        let unit = load.unit().as_str();
        let text = match capacity {
            Capacity::Unknown => return None,
            Capacity::Enough { served, needed } => {
                reasons::capacity_enough(plane, &served, &unit, &needed)
            }
            Capacity::NotProven { served: 0, needed } => {
                reasons::capacity_untried(plane, group, &unit, &needed)
            }
            Capacity::NotProven { served, needed } => {
                reasons::capacity_unproven(plane, group, &served, &unit, &needed)
            }
        };
        Some((capacity, text))
    }

    /// Returns a warning if `to` is the standby plane and may not be able to carry the group's
    /// load.
    pub(crate) fn capacity_warning(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<Reason> {
        ledger.routes().get(group).filter(|route| route.plane != *to || ledger.is_split(group))?;
        // The forecast remains for a load that only a metrics query measures.
        if ledger.peaks().contains_key(group) {
            return proof::capacity_warning(ledger, to, self.at.max(ledger.stamp().wall));
        }
        let (capacity, text) = self.capacity(ledger.config()?, group, to)?;
        matches!(capacity, Capacity::NotProven { needed: LEAST_LOAD.., .. }).then_some(text)
    }
}
