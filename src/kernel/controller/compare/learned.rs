//! What a controller has learned about all groups. Views share it, and the shell keeps it over a restart.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::group::Compared;
use crate::domain::PlaneName;
use crate::domain::{GroupName, Reason, WallTime, read_json, reasons};
use crate::insight::Capacity;
use crate::ledger::{Cluster, Ledger};

/// Loads below one a second, in thousandths, are not worth a warning.
const LEAST_LOAD: u64 = 1_000;

/// The usual differences between the planes, the ranges of 28 days, and the loads that each plane has served.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Learned {
    /// In the order of their names.
    pub(super) groups: Vec<Arc<Compared>>,
    /// A hash of the queries.
    queries: u64,
    /// What was wrong with the queries of the last window.
    pub(super) problems: Vec<String>,
    /// When the last window ended.
    pub(super) at: WallTime,
    pub(super) revision: u64,
}

impl Learned {
    /// Changes with each window.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// For a file.
    pub fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("names, numbers and lists are all JSON")
    }

    /// Reads what [`Self::to_json`] wrote. Its findings do not count until the next window confirms them.
    ///
    /// # Errors
    ///
    /// Says what is wrong, and where.
    pub fn from_json(bytes: &[u8]) -> Result<Self, String> {
        let mut learned: Self = read_json(bytes)?;
        for group in &mut learned.groups {
            // A copy has no spare room in its lists. What was read has up to four times its size.
            let mut copy = Compared::clone(group);
            copy.current = false;
            *group = Arc::new(copy);
        }
        learned.problems.clear();
        Ok(learned)
    }

    /// One entry for each group of `config` that is compared, with what still holds of `self`, or else of `older`.
    pub(super) fn for_config(&self, config: &Cluster, older: Option<&Self>) -> Self {
        let mut hasher = DefaultHasher::new();
        config.comparison.prometheus.as_ref().map(|it| &it.queries).hash(&mut hasher);
        let queries = hasher.finish();
        let compared =
            config.groups.iter().filter(|(name, _)| !config.comparison.exclude.contains(*name));
        let groups = compared.map(|(name, group)| {
            let basis = Compared::basis_of(config, group);
            let known =
                || older.into_iter().chain([self]).filter_map(|it| Some((it, it.entry(name)?)));
            let Some((of, entry)) =
                known().find(|(_, it)| it.has_basis(basis)).or_else(|| known().next())
            else {
                return Arc::new(Compared::new(name.clone(), basis));
            };
            let mut entry = Arc::clone(entry);
            if !entry.has_basis(basis) {
                let mut fresh = Compared::new(name.clone(), basis);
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

    fn entry(&self, name: &GroupName) -> Option<&Arc<Compared>> {
        let place = self.groups.binary_search_by(|group| group.name.cmp(name)).ok()?;
        self.groups.get(place)
    }

    /// None for a group that is not compared.
    pub(super) fn group(&self, name: &GroupName) -> Option<&Compared> {
        self.entry(name).map(Arc::as_ref)
    }

    /// Whether a plane of the group is worse than usual, or both are.
    pub(crate) fn is_unusual(&self, name: &GroupName) -> bool {
        self.group(name).is_some_and(|group| group.found().is_some())
    }

    /// Whether `plane` has served the load of the next hour, and the same in words. None while the load is unknown.
    pub(super) fn capacity(
        &self,
        config: &Cluster,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<(Capacity, Reason)> {
        let load = self.group(group).filter(|it| it.current)?.load.as_ref()?;
        let (capacity, unit) =
            (load.capacity(config.plane_index(plane)?, self.at.0 / 1_000), load.unit().as_str());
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

    /// Why `to` may not carry the group, if it would have to.
    pub(crate) fn capacity_warning(
        &self,
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<Reason> {
        ledger.routes().get(group).filter(|route| route.plane != *to)?;
        let (capacity, text) = self.capacity(ledger.config()?, group, to)?;
        matches!(capacity, Capacity::NotProven { needed: LEAST_LOAD.., .. }).then_some(text)
    }
}
