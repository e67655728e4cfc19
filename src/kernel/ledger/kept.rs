//! Stores running and recent drills or gradual shifts.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::GroupName;
use serde::{Deserialize, Serialize};

/// Records by id, oldest first. Each group has at most one that is running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordHistory<Id: Ord, T> {
    /// The running records, and the most recent ended ones.
    pub kept: BTreeMap<Id, Arc<T>>,
    /// The id of each group's running record.
    pub live: BTreeMap<GroupName, Id>,
}

impl<Id: Ord, T> Default for RecordHistory<Id, T> {
    fn default() -> Self {
        Self { kept: BTreeMap::new(), live: BTreeMap::new() }
    }
}

impl<Id: Copy + Ord, T: Clone> RecordHistory<Id, T> {
    /// Returns the running records in the order of their groups.
    pub fn running(&self) -> impl Iterator<Item = &Arc<T>> {
        self.live.values().filter_map(|id| self.kept.get(id))
    }

    /// Returns the running record of `group`.
    pub fn running_for(&self, group: &GroupName) -> Option<&Arc<T>> {
        self.kept.get(self.live.get(group)?)
    }

    pub(super) fn change(&mut self, id: Id, how: impl FnOnce(&mut T)) {
        if let Some(record) = self.kept.get_mut(&id) {
            how(Arc::make_mut(record));
        }
    }

    /// Drops the oldest ended records until at most `limit` remain. The record `just`, which has
    /// just ended, is never dropped.
    pub(super) fn forget_old(&mut self, just: Id, limit: usize, ended: fn(&T) -> bool) {
        while self.kept.len() > limit + self.live.len() {
            let oldest = self.kept.iter().find(|(id, record)| **id != just && ended(record));
            let Some((&oldest, _)) = oldest else { return };
            self.kept.remove(&oldest);
        }
    }
}
