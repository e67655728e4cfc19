//! Decides whether a fence must wait for a primary that runs without a lease. Since ruleset 15.

use biplane_model::{DatabaseRole, GroupName, PlaneName};

use crate::lease::DatabaseReport;
use crate::ledger::lease::fence::set_lone_primary;
use crate::ledger::{Cluster, Ledger, Ruleset};

impl Ledger {
    /// Returns whether the group's settings let a primary without a guarantee outlast its lease.
    pub(super) fn allows_lone_primary(&self, group: &GroupName) -> bool {
        self.has(Ruleset::V15)
            && self
                .database(group)
                .is_some_and(|(settings, status)| settings.peer && status.adopted)
            && !self.has_members(group)
    }

    /// Returns whether the plane with the lease may go on without it.
    pub(crate) fn may_run_alone(&self, group: &GroupName) -> bool {
        let was_allowed = self.last_tenure(group).is_some_and(|it| it.was_allowed_alone);
        let is_bound = self
            .database(group)
            .is_some_and(|(_, status)| status.has_guarantee() || status.has_implied_bound());
        (was_allowed || self.allows_lone_primary(group)) && !is_bound
    }

    /// Returns the plane other than `to` if its agent has not reported since a restore. The backup does not
    /// show where a primary runs.
    pub(crate) fn silent_since_restore(
        &self,
        group: &GroupName,
        to: &PlaneName,
    ) -> Option<&PlaneName> {
        let fence = self.tenure(group)?.fence_standing()?;
        if fence.restored.is_none() || !self.allows_lone_primary(group) {
            return None;
        }
        let other = self.settings.other_plane(to)?;
        let reported = self.database(group)?.1.servers.get(other).and_then(|it| it.report.fence);
        (reported != Some(fence.index)).then_some(other)
    }

    /// Returns whether a move to `to` needs a person to confirm that the other host is off, as far as the log can tell.
    pub(crate) fn needs_host_off(&self, group: &GroupName, to: &PlaneName) -> bool {
        let Some(((_, status), lease)) = self.database(group).zip(self.tenure(group)) else {
            return false;
        };
        let Some((plane, _)) = lease.active() else {
            return lease.awaits_lone_primary() || self.silent_since_restore(group, to).is_some();
        };
        // An agent that lives would have reported its server, or its application.
        self.may_run_alone(group)
            && self.is_database_down(group, plane)
            && status.server(plane).is_some_and(|it| it.role == DatabaseRole::Primary)
            && self.broken_application(group).is_none()
    }
}

/// Notes in each lease what the settings allow, before `new` replaces them.
pub(crate) fn remember_lone_primaries(ledger: &mut Ledger, new: &Cluster) {
    let is_possible = |group: &&GroupName| {
        // Without its database, the log accepts no further withdrawal.
        let stays = new.groups.get(*group).is_some_and(|it| it.database.is_some());
        if stays { ledger.allows_lone_primary(group) } else { ledger.may_run_alone(group) }
    };
    for group in Vec::from_iter(ledger.tenures().keys().filter(is_possible).cloned()) {
        if let Some(lease) = ledger.leases.tenure_mut(&group) {
            lease.was_allowed_alone = true;
        }
    }
}

/// Ends the wait if a report shows that the fenced plane's agent has obeyed.
pub(super) fn review_lone_primary(ledger: &mut Ledger, group: &GroupName, report: &DatabaseReport) {
    let fence = ledger.tenure(group).and_then(|it| it.fence_standing());
    if fence.is_some_and(|it| it.plane == report.plane && report.fence == Some(it.index)) {
        set_lone_primary(ledger, group, false);
    }
}
