//! Lets the standby catch up before a planned move stops the primary. This module only reads the ledger.
//! Since ruleset 14.

use std::time::Duration;

use biplane_model::{
    ConcernKind, DatabaseRole, EngineKind, GroupName, PlaneName, Reason, ServiceName, reasons,
};

use crate::lease::Store;
use crate::ledger::{Ledger, Ruleset};
use crate::switchover::{State, Step, Switchover};

/// Age in milliseconds up to which the standby's last known position counts as caught up. Polling and one round
/// trip take that long.
const CAUGHT_UP_MS: u64 = 1_500;

impl Ledger {
    /// Returns the log index of the planned move that is about to stop the group's database.
    pub(crate) fn catching_up(&self, group: &GroupName) -> Option<u64> {
        self.database(group).filter(|(_, it)| it.adopted && self.has(Ruleset::V14))?;
        let last = self.last_switchover(group)?;
        let is_lossless = last.graceful() && last.handover.accepted_loss.is_none();
        (last.state == State::Prechecking && is_lossless).then_some(last.id.index)
    }

    /// Returns the time that the last copy of the group's files took, if it has any.
    pub(crate) fn copy_time(&self, group: &GroupName) -> Option<Duration> {
        let stores = self.database(group)?.1.replication.as_ref()?.stores.values();
        stores.filter_map(|it| it.copy_ms).max().map(Duration::from_millis)
    }

    /// Returns whether a fenced plane still lives, and is sending `to` the last copy of its files.
    pub(crate) fn last_copy_is_coming(&self, group: &GroupName, to: &PlaneName) -> bool {
        let fence = self.tenure(group).and_then(|it| it.fence_standing());
        let Some(((settings, status), fence)) = self.database(group).zip(fence) else {
            return false;
        };
        let source =
            status.servers.get(&fence.plane).filter(|it| it.report.fence == Some(fence.index));
        let Some((source, target)) = source.zip(status.servers.get(to)) else { return false };
        settings.stores().filter(|(_, it)| it.engine == EngineKind::Files).any(|(name, _)| {
            let Some((source, target)) = source.store(name).zip(target.store(name)) else {
                return false;
            };
            target.streaming
                && source.position.is_some_and(|last| !target.covers(&source.history, last))
        })
    }

    /// Returns whether a planned move would stop a primary that works. No user gains from waiting for any other.
    fn stops_working_primary(&self, switchover: &Switchover) -> bool {
        let Switchover { id, group, from, .. } = switchover;
        let server = self.database(group).and_then(|(_, status)| status.server(from));
        self.catching_up(group) == Some(id.index)
            && server.is_some_and(|it| it.role == DatabaseRole::Primary)
            && self.reported(group, from).down == 0
    }

    /// Returns a store whose standby is not yet known to be close, and to have the writes from before the precheck.
    pub(crate) fn store_to_catch_up(&self, switchover: &Switchover) -> Option<&ServiceName> {
        let (settings, status) =
            self.database(&switchover.group).filter(|_| self.stops_working_primary(switchover))?;
        let precheck = switchover.steps.iter().rfind(|it| it.step != Step::Stopping);
        let began = precheck.map_or(0, |it| it.at.0);
        let measured = status.replication.as_ref();
        let has_caught_up = |name: &ServiceName, store: &Store| {
            let Some(logged) = measured else { return false };
            let age = if *name == settings.name {
                logged.report.age_ms
            } else {
                logged.progress(name).and_then(|it| it.age_ms)
            };
            // Files are as close as they get after one more copy. So are snapshots beside a database.
            let is_copied = store.engine == EngineKind::Files
                || (store.engine == EngineKind::Hooks && *name != settings.name);
            age.is_some_and(|age| (age <= CAUGHT_UP_MS || is_copied) && began + age <= logged.at.0)
        };
        let behind = settings.stores().find(|(name, store)| !has_caught_up(name, store));
        let has_guarantee = measured.is_some_and(|it| it.report.guarantee.is_some());
        behind.map(|(name, _)| name).or_else(|| (!has_guarantee).then_some(&settings.name))
    }

    /// Returns why a planned move would break the archive: a standby deletes the WAL that it has not archived.
    pub(crate) fn against_archive(&self, switchover: &Switchover) -> Option<Reason> {
        let (settings, status) =
            self.database(&switchover.group).filter(|_| self.stops_working_primary(switchover))?;
        let source =
            status.server(&switchover.from).filter(|it| it.obeyed != Some(switchover.id.index))?;
        let concern = source.concern(ConcernKind::Backup)?.to_string();
        Some(reasons::database_archive_fails(&reasons::database_concern(
            &settings.name,
            &switchover.from,
            &concern,
        )))
    }
}
