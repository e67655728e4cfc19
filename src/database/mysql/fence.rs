//! Stops all writes: by `super_read_only` if the server cooperates, and otherwise by killing it.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::session::{Cause, Failure, Purpose, Session};
use super::snapshot::Snapshot;
use super::{Mysql, POLL, semisync};
use crate::engine::EngineError;

/// How long a server may take to stop its writes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Haste {
    /// The time that running statements get before their sessions are ended.
    grace: Duration,
    /// The time after which the server is killed.
    limit: Duration,
}

impl Haste {
    pub(super) const FENCE: Self = Self { grace: POLL, limit: Duration::from_millis(700) };
    pub(super) const DEACTIVATE: Self =
        Self { grace: Duration::from_millis(500), limit: Duration::from_secs(3) };
}

impl Mysql {
    pub(super) async fn stop_writes(&self, haste: Haste) -> Result<(), EngineError> {
        let close = async {
            match self.close(haste.grace).await {
                // Another process's fence ends a session that has not named its purpose yet.
                Err(failure) if failure.cause != Cause::Refused => self.close(haste.grace).await,
                closed => closed,
            }
        };
        let failure = match timeout(haste.limit, close).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(failure)) => failure,
            Err(_) => Failure::timeout(&self.settings.local),
        };
        if self.record.read().is_ok_and(|record| record.is_read_only()) {
            return Ok(());
        }
        match self.process() {
            Ok(Some(process)) => {
                tracing::warn!("killing mysqld to stop its writes: {}", failure.text);
                process.kill().await
            }
            Ok(None) if failure.cause == Cause::Refused => Ok(()),
            Ok(None) => Err(EngineError(format!(
                "{}, and no mysqld uses its data directory: check `data_dir`",
                failure.text
            ))),
            Err(error) => Err(EngineError(format!("{}; {error}", failure.text))),
        }
    }

    async fn close(&self, grace: Duration) -> Result<(), Failure> {
        let mut session = self.connect(Purpose::Control).await?;
        end_steps(&mut session).await?;
        let snapshot = Snapshot::read(&mut session).await?;
        if snapshot.is_writable {
            // If the rest fails, an earlier life as a standby must not spare the server.
            self.remember(&snapshot)?;
        }
        if !snapshot.is_closed {
            let mut closer = self.connect(Purpose::Control).await?;
            let id = closer.id();
            tokio::select! {
                closed = closer.run("SET GLOBAL super_read_only = ON") => closed?,
                Err(failure) = clear_the_way(&mut session, id, grace) => return Err(failure),
            }
            // The session may be in the middle of a statement.
            session = closer;
        }
        if snapshot.as_standby().is_none() {
            end_clients(&mut session).await?;
        }
        Ok(())
    }
}

/// Removes what the session `closer` waits for: running writes, table locks, and commits that wait
/// for the standby.
async fn clear_the_way(
    session: &mut Session,
    closer: u64,
    grace: Duration,
) -> Result<Infallible, Failure> {
    sleep(grace).await;
    let is_queued = format!(
        "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_ID = {closer} \
         AND PROCESSLIST_STATE IN ('Waiting for global read lock', 'Waiting for commit lock')"
    );
    loop {
        let is_queued = !session.rows(&is_queued).await?.is_empty();
        end_clients(session).await?;
        // New writes queue behind the closer, and all earlier ones have lost their clients. So
        // the commits that are released here are never acknowledged.
        if is_queued {
            semisync::release(session).await?;
        }
        sleep(POLL).await;
    }
}

/// Ends the sessions of applications and of running events. Replicas keep theirs.
pub(super) async fn end_clients(session: &mut Session) -> Result<(), Failure> {
    let query = format!(
        "SELECT ID AS id FROM information_schema.PROCESSLIST \
         WHERE USER NOT IN ('system user', 'event_scheduler', 'unauthenticated user') \
         AND COMMAND NOT IN ('Binlog Dump', 'Binlog Dump GTID', 'Daemon', 'Killed') \
         AND ID <> CONNECTION_ID() AND ID NOT IN ({})",
        sessions_for(Purpose::Control)
    );
    for client in session.rows(&query).await? {
        session.kill(client.number("id")).await?;
    }
    Ok(())
}

/// Ends the sessions of other steps, and waits until they are gone. A statement that a dropped step
/// has sent could otherwise take effect later.
pub(super) async fn end_steps(session: &mut Session) -> Result<(), Failure> {
    let query = format!("{} AND PROCESSLIST_ID <> CONNECTION_ID()", sessions_for(Purpose::Step));
    loop {
        let steps = session.rows(&query).await?;
        if steps.is_empty() {
            return Ok(());
        }
        for step in steps {
            session.kill(step.number("id")).await?;
        }
        sleep(POLL / 4).await;
    }
}

fn sessions_for(purpose: Purpose) -> String {
    format!(
        "SELECT PROCESSLIST_ID AS id FROM performance_schema.threads \
         JOIN performance_schema.user_variables_by_thread USING (THREAD_ID) \
         WHERE VARIABLE_NAME = 'biplane' AND VARIABLE_VALUE = '{}' AND PROCESSLIST_ID IS NOT NULL",
        purpose.as_str()
    )
}

/// Returns whether the server shows the purpose of `session`, a control session. A fence depends on
/// that.
pub(super) async fn shows_purposes(session: &mut Session) -> Result<bool, Failure> {
    Ok(!session.rows(&sessions_for(Purpose::Control)).await?.is_empty())
}
