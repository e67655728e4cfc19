//! Finds a database that takes no writes, so that its fault is not charged to the groups that use it. This module
//! only reads the ledger.

use std::time::Duration;

use biplane_model::{ConcernKind, DatabaseRole, GroupName, Reason, WallTime, reasons, whole_ms};

use crate::ledger::{Ledger, Ruleset};
use crate::switchover::Kind;

/// Time in which health checks confirm an agent's error about its primary, and in which gateways forget the failures
/// from before a database's failover.
const DATABASE_SUSPECTED: Duration = Duration::from_secs(20);
/// Time after a planned move in which its callers reconnect, and their health checks rise again.
const CALLERS_RECOVER: Duration = Duration::from_secs(15);

impl Ledger {
    /// Describes a server that has the lease and has stopped. In a maintenance, its health checks still pass.
    pub(crate) fn closed_primary(&self, group: &GroupName) -> Option<Reason> {
        let ((settings, status), (plane, _)) =
            (self.database(group)?, self.tenure(group)?.active()?);
        let server = status.server(plane).filter(|it| it.role == DatabaseRole::Stopped)?;
        Some(reasons::database_not_writing(&settings.name, plane, &server.note))
    }

    /// Describes a failed database that may be why the group's users have been failing for this long.
    /// Without `needs`, it may use any but those of other teams.
    pub fn failed_database(&self, group: &GroupName, failing: Duration) -> Option<Reason> {
        let config = self.config()?;
        let settings = config.groups.get(group)?;
        let may_be_used = |it: &&GroupName| {
            if !settings.needs.is_empty() {
                return settings.needed().any(|needed| needed == *it);
            }
            config.team_of(it).is_none_or(|team| config.team_of(group) == Some(team))
        };
        self.tenures().keys().filter(may_be_used).find_map(|it| self.fault_of_database(it, failing))
    }

    /// Returns whether a group that this one needs has failed or is moving, which fails its checks on both planes.
    pub(crate) fn lacks_needed(&self, group: &GroupName) -> bool {
        let mut needed = self.settings.group(group).into_iter().flat_map(|it| it.needed());
        self.has(Ruleset::V14)
            && (self.is_paused_as_planned(group, self.wall)
                || needed.any(|it| {
                    self.in_flight(it) || self.fault_of_database(it, Duration::MAX).is_some()
                }))
    }

    /// Returns whether a pause for its own files, or the planned move of a group that it needs, explains a group's failed checks.
    pub(crate) fn is_paused_as_planned(&self, group: &GroupName, now: WallTime) -> bool {
        if self.pause(group).is_some_and(|it| now.0 < it.until.0 + whole_ms(CALLERS_RECOVER)) {
            return true;
        }
        let needed = self.settings.group(group).into_iter().flat_map(|it| it.needed());
        let mut moves = needed.filter_map(|it| self.last_switchover(it));
        moves.any(|it| {
            let last_step = it.steps.last().map_or(0, |step| step.wall.0);
            it.kind == Kind::Planned && now.0 < last_step + whole_ms(CALLERS_RECOVER)
        })
    }

    fn fault_of_database(&self, group: &GroupName, failing: Duration) -> Option<Reason> {
        let (settings, status) = self.database(group).filter(|(_, it)| it.adopted)?;
        let (name, plane) = (&settings.name, &self.routes().get(group)?.plane);
        let is_down = self.reported(group, plane).down > 0;
        // An error that no health check confirms is one of the settings, and stops no write.
        let error = status.server(plane).and_then(|it| it.concern(ConcernKind::Error));
        if let Some(error) = error.filter(|_| is_down || failing < DATABASE_SUSPECTED) {
            return Some(reasons::database_concern(name, plane, &error.text));
        }
        let failover = self.last_switchover(group).filter(|it| {
            it.kind.by_ballots()
                && it.steps.last().is_some_and(|step| self.time < step.at + DATABASE_SUSPECTED)
        });
        let failed = is_down.then_some(plane).or_else(|| Some(&failover?.from));
        self.closed_primary(group).or_else(|| Some(reasons::database_was_down(name, failed?)))
    }
}
