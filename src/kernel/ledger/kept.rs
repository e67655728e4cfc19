//! The running and the recent drills or shifts.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::GroupName;

/// Records by id, oldest first. At most one runs for each group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept<Id: Ord, T> {
    /// Those that go on, and the newest of the others.
    pub kept: BTreeMap<Id, Arc<T>>,
    /// Those that go on.
    pub live: BTreeMap<GroupName, Id>,
}

impl<Id: Ord, T> Default for Kept<Id, T> {
    fn default() -> Self {
        Self { kept: BTreeMap::new(), live: BTreeMap::new() }
    }
}

impl<Id: Copy + Ord, T: Clone> Kept<Id, T> {
    /// Those that go on, in the order of their groups.
    pub fn running(&self) -> impl Iterator<Item = &Arc<T>> {
        self.live.values().filter_map(|id| self.kept.get(id))
    }

    /// The one that goes on for a group.
    pub fn running_for(&self, group: &GroupName) -> Option<&Arc<T>> {
        self.kept.get(self.live.get(group)?)
    }

    pub(super) fn change(&mut self, id: Id, how: impl FnOnce(&mut T)) {
        if let Some(record) = self.kept.get_mut(&id) {
            how(Arc::make_mut(record));
        }
    }

    /// Forgets the oldest that have ended until at most `limit` are left, but never `just`, which has just ended.
    pub(super) fn forget_old(&mut self, just: Id, limit: usize, ended: fn(&T) -> bool) {
        while self.kept.len() > limit + self.live.len() {
            let oldest = self.kept.iter().find(|(id, record)| **id != just && ended(record));
            let Some((&oldest, _)) = oldest else { return };
            self.kept.remove(&oldest);
        }
    }
}
