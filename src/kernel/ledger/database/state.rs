//! The replicated state of a group's database.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{
    Collect as _, Concern, ConcernKind, DatabaseState, EngineKind, GroupName, LedgerTime,
    PlaneName, Promotions, ServiceName, WallTime,
};
use serde::{Deserialize, Serialize};

use super::files::AskedFiles;
use super::first_bound::FirstBound;
use super::kept::KeptGuarantee;
use super::members::Claim;
use super::order::GivenOrder;
use super::pause::Pause;
use super::promotions::{UnreportedLease, UnstartedServer};
use crate::lease::{
    Database, DatabaseEntry, DatabaseReport, Holder, Rejoin, ReplicationReport, StoreProgress,
    StoreReports, Unconfirmed,
};
use crate::ledger::Ledger;

/// A report, with its author and the time at which it was logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logged<T> {
    pub report: T,
    pub holder: Holder,
    pub at: LedgerTime,
    pub wall: WallTime,
    /// The reports about each store, from the same log entry. Since ruleset 14.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stores: StoreReports,
}

impl<T> Logged<T> {
    pub(crate) fn store(&self, name: &ServiceName) -> Option<&DatabaseState> {
        Some(&self.stores.get(name)?.state)
    }

    pub(crate) fn progress(&self, name: &ServiceName) -> Option<&StoreProgress> {
        self.stores.get(name)?.progress.as_ref()
    }
}

/// The logged state of a group's database. Since ruleset 12.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseStatus {
    /// The last report of each plane's agent.
    pub servers: BTreeMap<PlaneName, Logged<DatabaseReport>>,
    /// The standby's progress, from the last report that had it. It outlasts the primary, and ends
    /// when the other plane gets the lease.
    pub replication: Option<Logged<ReplicationReport>>,
    /// The plane that last reported a primary under a lease, with that primary's history.
    #[serde(default)]
    pub last_primary: Option<(PlaneName, String)>,
    /// The last stop of the application by one of its stores. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<Pause>,
    /// See [`DatabaseEntry::adopted`].
    pub adopted: bool,
    /// See [`DatabaseEntry::promise`].
    pub promise: Duration,
    /// See [`DatabaseEntry::discard`].
    pub discard: Option<String>,
    /// The operator's order in force. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<GivenOrder>,
    /// The last guarantee, from a start of either server until one runs as the primary. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<KeptGuarantee>,
    /// The bound of a lease whose standby does not follow yet. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) first_bound: Option<FirstBound>,
    /// Whether the last primary has stopped while it had the lease. Since ruleset 14.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_crashed: bool,
    /// See [`DatabaseEntry::promotions`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) promotions: Option<Promotions>,
    /// The leases since `last_primary` under which a server may have been promoted. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) unreported: Vec<UnreportedLease>,
    /// The server that has taken the lease over from the other plane, as it was before. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unstarted: Option<Box<UnstartedServer>>,
    /// The agent that may give a guarantee, if a plane can have several. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) claim: Option<Claim>,
    /// When an election inside a Patroni site last ended with a primary. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) elected_at: Option<LedgerTime>,
    /// The last question to the group's files. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<Box<AskedFiles>>,
    /// See [`DatabaseEntry::unconfirmed`]. It ends when that plane follows. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unconfirmed: Option<Unconfirmed>,
    /// What `last_primary` would leave behind. Its reports no longer say that once it has stopped. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) left_behind: Vec<String>,
}

impl DatabaseStatus {
    /// Returns the last reported state of a plane's server.
    pub fn server(&self, plane: &PlaneName) -> Option<&DatabaseState> {
        Some(&self.servers.get(plane)?.report.state)
    }

    /// Returns the first concern of a kind on either server, with that server's plane.
    pub fn concern(&self, kind: ConcernKind) -> Option<(&PlaneName, &Concern)> {
        self.servers.iter().find_map(|(plane, it)| Some((plane, it.report.state.concern(kind)?)))
    }
}

impl Ledger {
    /// Returns the settings and the state of a group's database, or `None` if it has none.
    pub fn database(&self, group: &GroupName) -> Option<(&Database, &DatabaseStatus)> {
        let settings = self.settings.group(group)?.database.as_deref()?;
        Some((settings, self.groups().get(group)?.database.as_deref()?))
    }

    /// Returns a database's part of the lease table.
    pub(crate) fn database_entry(&self, group: &GroupName) -> Option<DatabaseEntry> {
        let (settings, status) = self.database(group)?;
        let keys = status.servers.iter().map(|(plane, it)| (plane.clone(), it.report.key.clone()));
        let drill = self.drills().running_for(group).filter(|it| it.data.is_some());
        Some(DatabaseEntry {
            name: settings.name.clone(),
            engine: settings.engine,
            endpoints: settings.endpoints.clone(),
            agents: settings.agents.clone(),
            keys: keys.filter(|(_, key)| !key.is_empty()).collect_map(),
            max_loss: settings.max_loss,
            peer: settings.peer,
            promise: status.promise,
            adopted: status.adopted,
            discard: status.discard.clone(),
            drill: drill.map(|it| it.id.to_string()),
            order: status.order.as_ref().map(|it| it.order.clone()),
            kept: status.kept.as_ref().and_then(KeptGuarantee::bound),
            has_first_bound: status.first_bound.is_some(),
            may_run_alone: self.allows_lone_primary(group),
            promotions: status.promotions.clone(),
            catch_up: self.catching_up(group),
            others: settings.others.clone(),
            files_rejoin: settings.engine == EngineKind::Files && settings.rejoin == Rejoin::Auto,
            files_order: status
                .files
                .as_ref()
                .and_then(|it| it.open_order())
                .cloned()
                .map(Box::new),
            unconfirmed: status.unconfirmed.clone(),
        })
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own.
pub(crate) struct DatabaseKey(pub(super) ());
