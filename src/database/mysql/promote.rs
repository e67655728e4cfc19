//! Makes the server the primary.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::record::Phase;
use super::session::Session;
use super::snapshot::Snapshot;
use super::{Mysql, POLL, fence, semisync};
use crate::engine::EngineError;

/// Time for which the locks of a MySQL replica's clients may hold up its promotion.
const LOCK_TIME: Duration = Duration::from_secs(1);

/// Returns whether a thread that applies the relay log waits for a lock, such as that of a dump.
async fn waits_for_lock(session: &mut Session) -> Result<bool, EngineError> {
    let query = "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_STATE LIKE \
         'Waiting for%lock' AND (NAME LIKE 'thread/sql/replica%' OR NAME LIKE 'thread/sql/slave%')";
    Ok(!session.rows(query).await?.is_empty())
}

/// Ends the sessions of backups and dumps. Under their locks, a replica can neither stop nor accept writes.
async fn end_backups(session: &mut Session) -> Result<(), EngineError> {
    let query = "SELECT DISTINCT PROCESSLIST_ID AS id FROM performance_schema.metadata_locks \
        JOIN performance_schema.threads ON THREAD_ID = OWNER_THREAD_ID \
        WHERE OBJECT_TYPE IN ('BACKUP LOCK', 'GLOBAL', 'COMMIT') AND LOCK_TYPE = 'SHARED' AND PROCESSLIST_ID <> CONNECTION_ID()";
    while let Some(holder) = session.rows(query).await?.first() {
        session.kill(holder.number("id")).await?;
        sleep(POLL).await;
    }
    Ok(())
}

impl Mysql {
    pub(super) async fn promote(&self, commits_wait: bool) -> Result<(), EngineError> {
        if matches!(self.record.read()?.phase, Phase::Cloning { .. }) {
            let text = "the server is being cloned, and its data is incomplete: \
                 let it finish while the other server is the primary";
            return Err(EngineError(text.to_owned()));
        }
        let session = &mut self.start_step().await?;
        // Without the plugin, the agent withdraws the first bound, and the next attempt needs none.
        self.note_semisync(session).await?;
        let snapshot = Snapshot::read(session).await?;
        self.remember(&snapshot)?;
        if !snapshot.is_writable {
            semisync::release(session).await?;
        }
        if snapshot.channel.is_some() {
            end_backups(session).await?;
            self.apply_relay_log(session).await?;
            // Another may have begun meanwhile.
            end_backups(session).await?;
        }
        self.record.update(|record| record.is_promoting = true)?;
        if snapshot.channel.is_some() {
            // With its channel, this server would fetch the old primary's lost writes on its return.
            detach(session).await?;
        }
        self.record.update(|record| {
            (record.source, record.fork, record.phase) = (None, None, Phase::Settled);
        })?;
        // Its data is now the original.
        self.note_missing_rows(None)?;
        // Any earlier, it would hold up the applier. Enabling it again would release the commits that wait.
        if commits_wait && semisync::Waiting::read(session).await?.is_none() {
            semisync::enable(session).await?;
        }
        if !snapshot.is_writable {
            session.run("SET GLOBAL read_only = OFF").await?;
        }
        Ok(())
    }

    /// Stops receiving, and waits until every complete transaction in the relay log is applied.
    async fn apply_relay_log(&self, session: &mut Session) -> Result<(), EngineError> {
        session.run("STOP REPLICA IO_THREAD").await?;
        let mut has_started = false;
        let (mut last_left, mut stalled_since) = (0, Instant::now());
        loop {
            let snapshot = Snapshot::read(session).await?;
            let Some(channel) = &snapshot.channel else { return Ok(()) };
            let left = channel.received.minus(&snapshot.executed).count();
            if left == 0 {
                return Ok(());
            }
            let delay = match channel.status.number("SQL_Delay") {
                0 => String::new(),
                seconds => format!(", with a SOURCE_DELAY of {seconds} s"),
            };
            self.progress.set(format!("applying the relay log{delay}; transactions left: {left}"));
            if std::mem::replace(&mut last_left, left) != left {
                stalled_since = Instant::now();
            } else if stalled_since.elapsed() >= LOCK_TIME && waits_for_lock(session).await? {
                fence::end_clients(session).await?;
                stalled_since = Instant::now();
            }
            if channel.is_applying() {
                sleep(POLL).await;
            } else if has_started {
                let stopped = || "the applier was stopped: see SHOW REPLICA STATUS".to_owned();
                return Err(EngineError(channel.applier_error().unwrap_or_else(stopped)));
            } else {
                session.run("START REPLICA SQL_THREAD").await?;
                has_started = true;
            }
        }
    }
}

/// Removes the replication channel and its relay log.
pub(super) async fn detach(session: &mut Session) -> Result<(), EngineError> {
    // If the relay log ends within a transaction, STOP REPLICA waits a minute for the rest. A
    // killed applier rolls that transaction back at once.
    let query = "SELECT PROCESSLIST_ID AS id FROM performance_schema.threads \
         WHERE NAME IN ('thread/sql/replica_sql', 'thread/sql/slave_sql')";
    for applier in session.rows(query).await? {
        session.kill(applier.number("id")).await?;
    }
    while !session.rows(query).await?.is_empty() {
        sleep(POLL / 4).await;
    }
    session.run("STOP REPLICA").await?;
    Ok(session.run("RESET REPLICA ALL").await?)
}
