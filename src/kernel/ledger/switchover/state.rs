//! The store of switchover records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{DrillId, GroupName, LedgerTime, Reason, SwitchoverId, Verification, WallTime};

use crate::ledger::store::store;
use crate::ledger::{GroupState, limits};
use crate::served::UserImpact;
use crate::switchover::{Fencing, Step, Switchover};

store! {
    /// Running and recent switchovers.
    SwitchoverStore {
        pub(super) switchovers: Arc<BTreeMap<SwitchoverId, Arc<Switchover>>>,
    }
}

impl SwitchoverStore {
    /// Records an attempt to cut off a host.
    pub(crate) fn note_fencing(&mut self, id: SwitchoverId, fencing: Fencing) {
        self.change(id, |s| s.note_fencing(fencing));
    }

    /// Records how many connections the gateways lost.
    pub(crate) fn note_lost(&mut self, id: SwitchoverId, connections: u64) {
        self.change(id, |s| s.impact.connections_lost = Some(connections));
    }

    /// Records what users got in the outage of which the switchover is part.
    pub(crate) fn note_users(&mut self, id: SwitchoverId, users: UserImpact) {
        self.change(id, |s| s.impact.users = Some(Box::new(users)));
    }

    /// Replaces the verification, because users have failed since.
    pub(crate) fn note_broken(&mut self, id: SwitchoverId, found: Verification, outcome: Reason) {
        self.change(id, |s| (s.impact.verification, s.outcome) = (Some(Arc::new(found)), outcome));
    }

    /// Records how many transactions or files only the old primary of `store` had, and where they were saved.
    pub(crate) fn note_fork(
        &mut self,
        id: SwitchoverId,
        store: &biplane_model::ServiceName,
        count: u64,
        saved: Option<String>,
    ) {
        self.change(id, |s| s.handover.data.get_or_insert_default().count(store, count, saved));
    }

    /// Marks the switchover that ends a drill's shift as part of that drill.
    pub(crate) fn note_drill(&mut self, id: SwitchoverId, drill: DrillId) {
        self.change(id, |switchover| switchover.drill = Some(drill));
    }

    pub(super) fn change(&mut self, id: SwitchoverId, how: impl FnOnce(&mut Switchover)) {
        let switchovers = Arc::make_mut(&mut self.switchovers);
        if let Some(switchover) = switchovers.get_mut(&id) {
            how(Arc::make_mut(switchover));
        }
    }

    pub(crate) fn forget_old(&mut self, groups: &BTreeMap<GroupName, GroupState>) {
        // Always keep each group's latest switchover. Prune only at twice the limit, so that a move
        // of thousands of groups does not scan all records in every entry.
        let kept = limits::SWITCHOVERS_KEPT + groups.len();
        if self.switchovers.len() <= kept + limits::SWITCHOVERS_KEPT {
            return;
        }
        let excess = self.switchovers.len() - kept;
        let last: BTreeSet<SwitchoverId> =
            groups.values().filter_map(|group| group.switchover).collect();
        let old: Vec<SwitchoverId> = self
            .switchovers
            .iter()
            .filter(|(id, switchover)| switchover.state.ended() && !last.contains(id))
            .map(|(id, _)| *id)
            .take(excess)
            .collect();
        for id in old {
            Arc::make_mut(&mut self.switchovers).remove(&id);
        }
    }

    /// Marks a change of leader in the running switchovers. A route that the previous leader logged
    /// may have been committed late.
    pub(crate) fn mark_change_of_leader(&mut self, now: LedgerTime, wall: WallTime, term: u64) {
        let live: Vec<SwitchoverId> = self
            .switchovers
            .values()
            .filter(|s| !s.state.ended() && s.steps.len() < limits::STEPS_BEFORE_MARKS)
            .map(|s| s.id)
            .collect();
        for id in live {
            self.change(id, |s| s.note(Step::LeaderChanged.as_str(), now, wall, term));
        }
    }
}
