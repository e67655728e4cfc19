//! Units that ran before their first agent did. They keep running if this plane gets the lease, and are stopped in
//! good order if it does not.

use biplane_model::{GroupName, Moment};

use super::Agent;
use super::held::AgentGroup;
use crate::lease::Phase;

impl Agent {
    /// Makes `fence` leave the group's processes alone, until the lease table says where they belong.
    pub fn spare_processes(&mut self, group: &GroupName) {
        self.groups.get_mut(group).into_iter().for_each(|held| held.is_spared = true);
    }

    pub fn spares_processes(&self, group: &GroupName) -> bool {
        self.groups.get(group).is_some_and(|held| held.is_spared)
    }
}

impl AgentGroup {
    /// Returns whether the lease may be on the wrong plane. Nothing moves meanwhile.
    pub(super) fn awaits_adoption(&self) -> bool {
        self.entry.as_ref().and_then(|it| it.database.as_ref()).is_some_and(|it| !it.adopted)
    }

    pub(super) fn review_spared(&mut self, now: Moment) {
        let Some(entry) = self.entry.as_ref().filter(|_| self.is_spared) else { return };
        let must_stop = match &entry.plane {
            None => self.hold.owed().is_some(),
            Some(_) if self.awaits_adoption() => false,
            Some(plane) => plane != self.hold.plane() || now.since(self.answered_at) > entry.length,
        };
        if must_stop && self.hook.is_none() && self.hold.phase() == (Phase::Stopped {}) {
            (self.is_spared, self.cleared, self.owes_clean_stop) = (false, false, true);
        }
    }
}
