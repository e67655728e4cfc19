//! The bound that a lease carries from its first write until its standby follows. Since ruleset 15.
//!
//! The other plane has all that the new primary begins with. Unless the log has recorded a withdrawal, that primary's
//! agent stops it within `max_loss`, or with `"none"` its commits wait. So the other plane can take over again without
//! a person.

use std::collections::BTreeMap;

use biplane_model::{
    DatabaseRole, DatabaseState, GroupName, MaxLoss, PlaneName, ServiceName, Stamp,
};
use serde::{Deserialize, Serialize};

use super::kept::is_about_kept;
use super::loss::{guarantee, has_reached, progress_of, state_of};
use super::state::{DatabaseStatus, Logged};
use crate::lease::{
    DatabaseReport, Fence, Guarantor, Holder, Proof, ReplicationReport, StoreReports,
};
use crate::ledger::{Ledger, Ruleset};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FirstBound {
    plane: PlaneName,
    /// The only process that is known to keep it.
    holder: Holder,
    /// Whether that process has yet to report on its guarantee. Afterwards, its reports say whether it holds.
    is_implied: bool,
    /// The position that the other plane must have, in the first store and in each further one.
    first: DatabaseState,
    others: BTreeMap<ServiceName, DatabaseState>,
}

impl DatabaseStatus {
    /// Returns whether a primary has given a guarantee, and its standby has followed it.
    pub fn is_protected(&self) -> bool {
        self.first_bound.is_none()
            && self
                .replication
                .as_ref()
                .is_some_and(|it| it.report.guarantee.is_some() && it.report.age_ms.is_some())
    }

    pub(super) fn has_implied_bound(&self) -> bool {
        self.first_bound.as_ref().is_some_and(|it| it.is_implied)
    }

    /// Returns the plane whose agent has given the guarantee in force.
    pub(super) fn guaranteeing_plane(&self) -> Option<&PlaneName> {
        let new = self.first_bound.as_ref().map(|it| &it.plane);
        new.or_else(|| Some(&self.last_primary.as_ref()?.0))
    }

    /// Returns whether `holder` is another process than the one that keeps the first bound.
    pub(super) fn is_heir_of_first_bound(&self, holder: &Holder) -> bool {
        self.first_bound.as_ref().is_some_and(|it| it.holder != *holder)
    }

    /// Records an implied bound as its agent's guarantee, before a new process or a restart suspends it. The log then
    /// keeps it like any other.
    pub(super) fn spell_out_first_bound(&mut self, report: ReplicationReport, now: Stamp) {
        let Some(bound) = self.first_bound.as_mut().filter(|it| it.is_implied) else { return };
        bound.is_implied = false;
        let holder = bound.holder.clone();
        self.replication = Some(Logged {
            report,
            holder,
            at: now.at,
            wall: now.wall,
            stores: StoreReports::new(),
        });
    }

    /// Returns the other plane's server, if it has every write that the last primary, on `plane`, has acknowledged.
    /// That primary may have more, whose commits were still waiting when it was stopped.
    fn synchronous_standby(
        &self,
        plane: &PlaneName,
        other: &PlaneName,
        fence: &Fence,
    ) -> Option<&DatabaseState> {
        let ((last, history), standby) = self.last_primary.as_ref().zip(self.server(other))?;
        let given = self.replication.as_ref().and_then(|it| it.report.guarantee);
        let is_in_force = given == Some(MaxLoss::None) && self.guaranteeing_plane() == Some(plane);
        let is_kept =
            fence.plane == *other && self.kept.as_ref().is_some_and(|it| it.is_lossless_for(plane));
        let is_unpromoted = standby.history == *history
            && matches!(standby.role, DatabaseRole::Standby | DatabaseRole::Stopped);
        (last == plane && (is_in_force || is_kept) && is_unpromoted).then_some(standby)
    }

    /// Ends the bound once the standby follows, or a server runs without it.
    pub(super) fn review_first_bound(
        &mut self,
        holder: &Holder,
        report: &DatabaseReport,
        stores: &StoreReports,
    ) {
        let (Some(bound), Some(replication)) = (&mut self.first_bound, &report.replication) else {
            return;
        };
        let is_given = replication.guarantee.is_some();
        bound.is_implied &= is_given && is_about_kept(report);
        let is_followed = replication.age_ms.is_some()
            && stores.values().filter_map(|it| it.progress.as_ref()).all(|it| it.age_ms.is_some());
        // Another process cannot know when the first write was.
        let is_inherited = bound.holder != *holder && !is_about_kept(report);
        // A stopped server may yet be vouched for.
        if is_followed || is_inherited || (!is_given && report.state.role != DatabaseRole::Stopped)
        {
            self.first_bound = None;
        }
    }
}

impl Ledger {
    /// Returns the bound of the lease that `plane` gets at the end of `fence`, if it can have one.
    pub(super) fn new_first_bound(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        fence: &Fence,
    ) -> Option<FirstBound> {
        let ((settings, status), lease) = self.database(group).zip(self.tenure(group))?;
        let (own, other) = (status.servers.get(plane)?, self.settings.other_plane(plane)?);
        let (last, history) = status.last_primary.as_ref()?;
        let is_copy = last == other && own.report.state.history == *history;
        let other_has_all = |store| {
            let Some(own) = state_of(own, store) else { return false };
            let other = status.servers.get(other).and_then(|it| state_of(it, store));
            (is_copy && own.role == DatabaseRole::Standby)
                || other.is_some_and(|it| has_reached(own, it))
        };
        // Commits would wait in vain for a lost site, or for a server that has to recover first.
        let other_follows_soon = !status.has_crashed && fence.done == Some(Proof::Accounted);
        let can_keep = |max_loss| match max_loss {
            MaxLoss::None => own.report.can_begin_synchronous && other_follows_soon,
            MaxLoss::AtMost(_) => Guarantor::can_begin_with(max_loss, lease.terms()),
        };
        let is_possible = self.has(Ruleset::V15)
            && fence.restored.is_none()
            && own.report.keeps_first_bound
            && !self.has_members(group)
            && settings.stores().all(|(_, it)| can_keep(it.max_loss));
        if !is_possible {
            return None;
        }
        let is_at_rest = own.report.fence == Some(fence.index);
        let mut stores = [None].into_iter().chain(settings.others.keys().map(Some));
        let first = if is_at_rest && stores.all(other_has_all) {
            &own.report.state
        } else if settings.max_loss == MaxLoss::None && settings.others.is_empty() {
            status.synchronous_standby(plane, other, fence)?
        } else {
            return None;
        };
        Some(FirstBound {
            plane: plane.clone(),
            holder: own.holder.clone(),
            is_implied: true,
            first: place(first),
            others: settings
                .others
                .keys()
                .filter_map(|it| Some((it.clone(), place(own.store(it)?))))
                .collect(),
        })
    }

    /// Returns the most that a store loses if `to` takes over from a new primary that has failed.
    pub(super) fn first_bound(
        &self,
        group: &GroupName,
        store: Option<&ServiceName>,
        to: &PlaneName,
    ) -> Option<MaxLoss> {
        let ((settings, status), lease) = self.database(group).zip(self.tenure(group))?;
        let bound = status.first_bound.as_ref().filter(|it| it.plane != *to)?;
        let target = status.servers.get(to)?;
        // A move that nothing calls for waits until the standby follows.
        let is_due = match lease.fence_standing() {
            Some(fence) => target.report.fence == Some(fence.index),
            None => self.reported(group, &bound.plane).fails(),
        };
        let measured = status.replication.as_ref();
        let progress = measured.and_then(|it| progress_of(it, store)).filter(|_| !bound.is_implied);
        let is_given = bound.is_implied
            || (guarantee(status, lease).is_some()
                && progress.as_ref().is_none_or(|it| it.age_ms.is_none()));
        let (began, state) = (
            store.map_or(Some(&bound.first), |it| bound.others.get(it))?,
            state_of(target, store)?,
        );
        let follows = state.role == DatabaseRole::Standby
            && progress
                .is_some_and(|it| it.history != began.history && state.covers(&it.history, 0));
        if !is_due || !is_given || !(follows || has_reached(began, state)) {
            return None;
        }
        store.map_or(Some(settings.max_loss), |it| Some(settings.others.get(it)?.max_loss))
    }
}

/// Returns only what says which writes a server has.
pub(super) fn place(server: &DatabaseState) -> DatabaseState {
    DatabaseState {
        history: server.history.clone(),
        position: server.position,
        ..DatabaseState::of_role(server.role)
    }
}
