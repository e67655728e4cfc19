//! Makes the server a standby of the other plane's server.

use std::time::Duration;

use biplane_model::Address;
use tokio::time::{Instant, sleep};

use super::primary::Primary;
use super::process::Phase;
use super::record::{Comparison, Flag, Rejoin, Remedy};
use super::session::Session;
use super::synchronous::STANDBY_NAME;
use super::timeline::{Relation, history_file_name};
use super::{POLL, Result, Server, files};
use crate::engine::{EngineError, Topology};

/// Time in which a PostgreSQL standby with nothing to replay must begin to stream.
const STREAM_TIME: Duration = Duration::from_secs(12);

/// Time that PostgreSQL gets for a clean shutdown before a rewind.
const STANDBY_SHUTDOWN_TIME: Duration = Duration::from_secs(60);

/// Time between two connections to a standby that does not stream yet.
const WAKE_INTERVAL: Duration = Duration::from_millis(500);

/// A restore to a point in time leaves one of these behind. A standby would stop there, or promote
/// itself.
const RECOVERY_TARGETS: [&str; 5] = [
    "recovery_target",
    "recovery_target_lsn",
    "recovery_target_name",
    "recovery_target_time",
    "recovery_target_xid",
];

impl Server {
    pub(super) async fn follow(&self, topology: &Topology, discard: Option<&str>) -> Result<()> {
        if self.records.is_set(Flag::Promoting)? {
            // A promotion cannot be called off.
            self.halt().await?;
            self.end_overrides()?;
            self.records.clear(Flag::Promoting)?;
        }
        let rejoin = self.records.load::<Rejoin>()?;
        let whole = rejoin.is_none() && !self.is_empty()?;
        let standby = whole && self.has_standby_data()?;
        let was_primary = whole && !standby;
        if was_primary && self.postmaster()?.is_none() {
            self.close_for_good(true)?;
        }
        let primary = match self.primary_at(&topology.other).await {
            Ok(primary) => primary,
            Err(why) if standby => return self.stand_by_alone(why).await,
            Err(why) => return Err(why),
        };
        self.inherit_connection_settings(&primary).await?;
        if !whole {
            self.resume_rejoin(topology, &primary, rejoin).await?;
        } else if !(standby && self.runs_behind(&primary).await?) {
            if standby {
                self.shut_down(STANDBY_SHUTDOWN_TIME).await?;
            } else {
                self.await_archiver().await;
                self.halt().await?;
                self.close_for_good(true)?;
                if let Err(error) = self.archive_last_segments(&primary).await {
                    tracing::warn!(%error, "the former primary's last WAL is not archived");
                }
            }
            self.reconcile(topology, &primary, standby, discard).await?;
        }
        if standby && primary.waits_for_another_name && self.start_with_own_connection().await? {
            // Under our name, the standby would confirm no commit, and each would wait for ever.
            return Err(EngineError(
                "the standby keeps its own connection, because the primary has its own \
                 synchronous_standby_names: remove that setting, and set max_loss = \"none\" in \
                 the cluster file"
                    .into(),
            ));
        }
        self.stream_from(&primary).await?;
        self.prepare_commits(topology.commits_wait).await
    }

    pub(super) async fn stop_standby(&self) -> Result<()> {
        if self.records.load::<Rejoin>()?.is_some() || !self.has_standby_data()? {
            return Err(EngineError("the server is no standby yet".into()));
        }
        self.shut_down(STANDBY_SHUTDOWN_TIME).await
    }

    /// Keeps a standby running while no primary can be reached. Its connection stays as it is,
    /// because PostgreSQL would give its password to any server at a new address.
    async fn stand_by_alone(&self, why: EngineError) -> Result<()> {
        if self.records.load::<Comparison>()?.is_some_and(|comparison| comparison.waits) {
            return Err(why);
        }
        if self.start_with_own_connection().await? {
            // Our login may not work, and the primary may wait for the standby's present name.
            return Err(why);
        }
        Ok(())
    }

    /// Starts a standby without changing its `primary_conninfo`, and returns whether an
    /// administrator wrote that.
    async fn start_with_own_connection(&self) -> Result<bool> {
        self.write_standby_signal()?;
        let conninfo = self.start_recovery().await?.setting("primary_conninfo").await?;
        Ok(!conninfo.is_empty() && !conninfo.contains(STANDBY_NAME))
    }

    /// Returns whether a standby runs, and has nothing that the primary lacks.
    async fn runs_behind(&self, primary: &Primary) -> Result<bool> {
        if self.postmaster()?.is_none_or(|postmaster| postmaster.phase == Phase::Stopping) {
            return Ok(false);
        }
        let own = self.progress(&self.wait_until_ready().await?).await?;
        Ok(own.standby
            && match own.lineage.relation_to(&primary.lineage) {
                // The primary is asked again, because it has written more since.
                Relation::Same => own.position <= self.primary_at(&primary.address).await?.position,
                Relation::Ancestor(end) => own.position <= end,
                Relation::Diverged(_) | Relation::Unrelated => false,
            })
    }

    /// Removes from a stopped server what the primary lacks, if that is allowed.
    async fn reconcile(
        &self,
        topology: &Topology,
        primary: &Primary,
        standby: bool,
        discard: Option<&str>,
    ) -> Result<()> {
        let Some(comparison) = self.compare(primary, standby).await? else { return Ok(()) };
        if comparison.waits && discard != Some(&comparison.fork.id) {
            let what = match comparison.fork.transactions {
                Some(1) => "1 transaction".to_owned(),
                Some(count) => format!("{count} transactions"),
                None => "an unknown number of transactions".to_owned(),
            };
            return Err(EngineError(format!(
                "this server has {what} that the primary lacks: `biplane database rejoin` lets it \
                 discard them"
            )));
        }
        if comparison.remedy != Remedy::Nothing {
            return self.begin_rejoin(topology, primary, &comparison.remedy).await;
        }
        // With this file, a promotion never reuses the number of the primary's timeline.
        if !primary.history.is_empty() {
            let path = self.file("pg_wal").join(history_file_name(primary.lineage.current.number));
            let (history, owner) = (primary.history.as_bytes(), Some(self.owner()?));
            files::write_with_mode(&path, history, owner, self.file_mode())?;
        }
        Ok(())
    }

    /// Points the server at `other`, and starts or reloads it. A reload restarts only the WAL
    /// receiver, and only if its settings have changed.
    pub(super) async fn start_standby(&self, other: &Address) -> Result<Session> {
        self.write_standby_signal()?;
        let conninfo =
            self.conninfo(other, STANDBY_NAME, &self.login_directory()?, self.owner()?)?;
        self.configure(&[("primary_conninfo", &conninfo)])?;
        self.remove_login_from_data()?;
        self.start_recovery().await
    }

    /// Starts or reloads a server that has `standby.signal`.
    async fn start_recovery(&self) -> Result<Session> {
        self.prepare_recovery()?;
        if !self.records.is_set(Flag::Synchronous)? {
            self.stop_waiting_for_standby()?;
        }
        self.start().await?;
        self.wait_until_ready().await
    }

    /// Makes a recovery accept connections, and go on to the end of the WAL.
    pub(super) fn prepare_recovery(&self) -> Result<()> {
        self.configure(&[("recovery_target_timeline", "latest"), ("hot_standby", "on")])?;
        for target in RECOVERY_TARGETS {
            if self.configured(target)?.is_some() {
                self.configure(&[(target, "")])?;
            }
        }
        Ok(())
    }

    async fn stream_from(&self, primary: &Primary) -> Result<()> {
        if self.postmaster()?.is_some() {
            let session = self.wait_until_ready().await?;
            let conninfo = session.setting("primary_conninfo").await?;
            self.keep_connection_settings(&conninfo)?;
            if !conninfo.contains(STANDBY_NAME) {
                // Do not replace a login that works with one that does not.
                self.try_replication(&self.programs()?, &primary.address).await?;
                // Then one reload changes both settings, and the WAL receiver restarts only once.
                self.configure_slot(&session, primary).await?;
            }
        }
        let mut session = self.start_standby(&primary.address).await?;
        self.arrange_slots(&session, primary).await?;
        self.save_own_files()?;
        let (mut deadline, mut last) = (Instant::now() + STREAM_TIME, None);
        let mut connected = Instant::now();
        loop {
            // Up to version 15, the postmaster can sleep through the request for a new WAL
            // receiver. A connection wakes it.
            if connected.elapsed() > WAKE_INTERVAL {
                (session, connected) = (self.connect_local().await?, Instant::now());
            }
            let own = self.progress(&session).await?;
            // A receiver also says that it streams just before the primary refuses it.
            let sql = format!(
                "SELECT FROM pg_stat_replication WHERE application_name = '{STANDBY_NAME}' \
                 AND flush_lsn IS NOT NULL"
            );
            let listed = !primary.session.rows(&sql).await?.is_empty();
            if own.streaming && listed && own.lineage == primary.lineage {
                self.end_overrides()?;
                return self.records.clear(Flag::Restored);
            }
            let reached = Some((own.position, own.backlog));
            if std::mem::replace(&mut last, reached) != reached {
                deadline = Instant::now() + STREAM_TIME;
            }
            if Instant::now() < deadline {
                sleep(POLL * 5).await;
            } else if own.position < primary.oldest {
                return Err(EngineError(
                    "the primary no longer has the WAL that this standby needs: run `biplane \
                     database rebuild`"
                        .into(),
                ));
            } else {
                self.try_replication(&self.programs()?, &primary.address).await?;
                return Err(EngineError(
                    "the standby does not stream: see PostgreSQL's log".into(),
                ));
            }
        }
    }
}
