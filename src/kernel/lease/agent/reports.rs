//! Decides when an agent reports its database to the controllers. Each report is a log entry, so
//! positions and lag are reported only as often as a decision or an operator needs them.

use std::time::Duration;

use biplane_model::{Concern, ConcernKind, DatabaseRole, DatabaseState, Duty, MaxLoss, Moment};
use serde::{Deserialize, Serialize};

use super::database::POLL_INTERVAL;
use super::exchange::RETRY_INTERVAL;
use super::held::AgentGroup;
use super::writes::Writes;
use crate::lease::Phase;
use crate::lease::database::{DatabaseReport, ReplicationReport, StoreReports};

/// Minimum time between two reports that differ only in lag or progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// Time after which a report is sent although nothing has changed.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// Time after which the other agent's silence is reported, if no loss of the guarantee shows it.
const PEER_MISSED_AFTER: Duration = Duration::from_secs(30);

/// The last report of one database.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Reporter {
    /// The agent's public key.
    key: String,
    sent: Option<(DatabaseReport, Moment)>,
    #[serde(default)]
    sent_stores: StoreReports,
    /// The `seq` of the first report that had the essentials of `sent_stores`.
    #[serde(default)]
    stores_since: u64,
    accepted: bool,
}

impl Reporter {
    pub(super) const fn new(key: String) -> Self {
        Self { key, sent: None, sent_stores: StoreReports::new(), stores_since: 0, accepted: false }
    }

    /// Returns the sequence number of the last report, or 0.
    pub(super) fn seq(&self) -> u64 {
        self.sent.as_ref().map_or(0, |(report, _)| report.seq)
    }

    fn has_other_stores(&self, next: &DatabaseReport, stores: &StoreReports) -> bool {
        !store_essentials(next, &self.sent_stores).eq(store_essentials(next, stores))
            || !self
                .sent_stores
                .values()
                .map(|it| &it.reply)
                .eq(stores.values().map(|it| &it.reply))
    }

    fn is_due(
        &self,
        next: &DatabaseReport,
        stores: &StoreReports,
        refresh: Duration,
        now: Moment,
    ) -> bool {
        let Some((last, at)) = &self.sent else { return true };
        let progress = |report: &DatabaseReport| {
            let lag = report.replication.as_ref().and_then(|it| it.lag_ms);
            (report.state.note.clone(), lag.map(|ms| ms / 1_000))
        };
        let interval =
            if essentials(last) != essentials(next) || self.has_other_stores(next, stores) {
                Duration::ZERO
            } else if !self.accepted {
                RETRY_INTERVAL
            } else if progress(last) != progress(next) {
                PROGRESS_INTERVAL.min(refresh)
            } else {
                refresh
            };
        now.since(*at) >= interval
    }
}

/// Returns the part of a report on which the controllers' decisions depend.
fn essentials(report: &DatabaseReport) -> DatabaseReport {
    let position = report.state.position.filter(|_| report.fence.is_some());
    // A primary answers a planned move when it is prepared for it.
    let obeyed = report.state.obeyed.filter(|_| report.state.role != DatabaseRole::Primary);
    let state = DatabaseState { position, obeyed, note: None, ..report.state.clone() };
    let replication = report.replication.clone();
    let replication =
        replication.map(|it| ReplicationReport { position: 0, lag_ms: None, age_ms: None, ..it });
    DatabaseReport { seq: 0, state, replication, ..report.clone() }
}

fn store_essentials(
    report: &DatabaseReport,
    stores: &StoreReports,
) -> impl Iterator<Item = (DatabaseState, Option<MaxLoss>)> {
    stores.values().map(|it| {
        let position = it.state.position.filter(|_| report.fence.is_some());
        (
            DatabaseState { position, note: None, ..it.state.clone() },
            it.progress.as_ref().map(|it| it.max_loss),
        )
    })
}

impl AgentGroup {
    /// Returns the report to send now, if one is due.
    pub(super) fn database_report(
        &mut self,
        now: Moment,
    ) -> Option<(DatabaseReport, StoreReports)> {
        let vouching = self.vouching();
        let server = self.server.as_mut().filter(|it| it.local.duty != Duty::Spare)?;
        let entry = self.entry.as_ref().filter(|entry| entry.database.is_some())?;
        let guarantor = server.guarantor.as_ref();
        let guarantor = guarantor.filter(|it| self.seated && !self.hold.is_fenced(it.epoch()));
        let is_fenced = entry.fence.as_ref().is_some_and(|it| it.plane == *self.hold.plane())
            && server.fence_of_state().is_some();
        let vouching = vouching.filter(|_| {
            is_fenced
                && server.writes == Writes::Bounded
                && server.state.role == DatabaseRole::Stopped
        });
        let guarantor = guarantor.or(vouching.as_ref());
        if entry.database.as_ref().is_some_and(|database| database.drill.is_none()) {
            server.marks.clear();
        }
        let mut state = server.state.clone();
        if !matches!(self.hold.phase(), Phase::Acting { .. }) {
            server.peer_heard_at = now;
        }
        let is_given = guarantor.is_some_and(|it| it.binding().is_some());
        if is_given && now.since(server.peer_heard_at) > PEER_MISSED_AFTER {
            let text =
                "the other plane's agent does not answer, so only the controllers renew this lease";
            state.concerns.push(Concern::new(
                ConcernKind::Warning,
                text,
                "check that it runs, and its `listen` port",
            ));
        }
        let report = DatabaseReport {
            seq: server.reporter.seq() + 1,
            plane: self.hold.plane().clone(),
            state,
            fence: server.fence_of_state(),
            replication: guarantor.map(|it| it.report(now)),
            key: server.reporter.key.clone(),
            marks: server.marks.clone(),
            keeps_first_bound: server.local.duty == Duty::Sole,
            can_begin_synchronous: server.local.can_begin_synchronous,
        };
        let mut stores = server.stores.clone();
        for (name, store) in &mut stores {
            store.progress = guarantor.and_then(|it| it.report_on(name, now));
        }
        let database = entry.database.as_ref()?;
        // The last report is then that of another agent in this site.
        let is_replaced = server.local.duty == Duty::Leader
            && database.keys.get(&report.plane) != Some(&report.key);
        // A planned move holds its users once it has a fresh measurement.
        let is_prepared =
            database.catch_up.is_some() && database.catch_up == server.local.prepared_for;
        let is_awaited = is_replaced || (is_prepared && report.replication.is_some());
        let refresh = if is_awaited { POLL_INTERVAL } else { REFRESH_INTERVAL };
        if !server.has_been_read() || !server.reporter.is_due(&report, &stores, refresh, now) {
            return None;
        }
        server.reporter.sent = Some((report.clone(), now));
        if server.reporter.has_other_stores(&report, &stores) {
            server.reporter.stores_since = report.seq;
        }
        server.reporter.sent_stores.clone_from(&stores);
        server.reporter.accepted = false;
        Some((report, stores))
    }

    /// Records that the log has accepted `report`.
    pub(super) fn on_report_accepted(&mut self, report: &DatabaseReport) {
        let Some(server) = &mut self.server else { return };
        server.guarantor.iter_mut().for_each(|it| it.accepted(report));
        // Between distant or busy sites, the reply can come after the report was repeated.
        let same = |(last, _): &(DatabaseReport, Moment)| essentials(last) == essentials(report);
        let released = server.guarantor.as_ref().is_none_or(|it| !it.is_withdrawing());
        server.reporter.accepted |= released
            && report.seq >= server.reporter.stores_since
            && server.reporter.sent.as_ref().is_some_and(same);
    }
}
