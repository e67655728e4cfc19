//! Semi-synchronous replication that never falls back to asynchronous.

use super::session::{Failure, Row, Session};
use crate::engine::EngineError;

/// The time that a commit waits for the standby, in milliseconds: 49 days, close to the largest
/// value. The odd number tells Biplane's setting from an administrator's.
const TIMEOUT_MS: u64 = 4_294_967_052;

/// The state of a primary that Biplane has told to wait for the standby.
#[derive(Clone, Copy, Debug)]
pub(super) struct Waiting {
    /// The number of sessions whose commits wait now.
    pub(super) sessions: u64,
    /// The number of connected replicas that acknowledge transactions.
    pub(super) replicas: u64,
}

impl Waiting {
    /// Returns `None` unless all of Biplane's settings are in force.
    pub(super) async fn read(session: &mut Session) -> Result<Option<Self>, Failure> {
        let variables = variables(session).await?;
        if !(is_ours(&variables)
            && variables.is_on("rpl_semi_sync_source_enabled")
            && variables.is_on("rpl_semi_sync_source_wait_no_replica")
            && variables.text("rpl_semi_sync_source_wait_point") == "AFTER_SYNC")
        {
            return Ok(None);
        }
        let status = status(session).await?;
        Ok(status.is_on("Rpl_semi_sync_source_status").then(|| Self {
            sessions: status.number("Rpl_semi_sync_source_wait_sessions"),
            replicas: status.number("Rpl_semi_sync_source_clients"),
        }))
    }
}

async fn variables(session: &mut Session) -> Result<Row, Failure> {
    session.variables("SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync%'").await
}

pub(super) async fn status(session: &mut Session) -> Result<Row, Failure> {
    session.variables("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync%'").await
}

pub(super) async fn is_installed(session: &mut Session) -> Result<bool, Failure> {
    Ok(variables(session).await?.has("rpl_semi_sync_source_enabled"))
}

fn is_ours(variables: &Row) -> bool {
    variables.number("rpl_semi_sync_source_timeout") == TIMEOUT_MS
}

/// Makes each commit wait for the standby. Nothing is persisted: a restarted server is fenced.
pub(super) async fn turn_on(session: &mut Session) -> Result<(), EngineError> {
    if Waiting::read(session).await?.is_some() {
        return Ok(());
    }
    let before = status(session).await?;
    if !before.has("Rpl_semi_sync_source_status") {
        let advice = "run INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'";
        return Err(EngineError(format!("max_loss = \"none\" needs a plugin: {advice}")));
    }
    let replicas = "SELECT 1 FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'";
    if before.number("Rpl_semi_sync_source_clients") == 0
        && !session.rows(replicas).await?.is_empty()
    {
        let text = "the standby does not acknowledge transactions, so every commit would hang: \
             run `biplane database check` on its host";
        return Err(EngineError(text.to_owned()));
    }
    enable(session).await
}

/// Like `turn_on`, for a server that has no standby yet.
pub(super) async fn enable(session: &mut Session) -> Result<(), EngineError> {
    // A server that has fallen back waits again only after it was turned off.
    release(session).await?;
    let settings = format!(
        "SET GLOBAL rpl_semi_sync_source_timeout = {TIMEOUT_MS}, \
         GLOBAL rpl_semi_sync_source_wait_no_replica = ON, \
         GLOBAL rpl_semi_sync_source_wait_for_replica_count = 1, \
         GLOBAL rpl_semi_sync_source_wait_point = 'AFTER_SYNC'"
    );
    session.run(&settings).await?;
    session.run("SET GLOBAL rpl_semi_sync_source_enabled = ON").await?;
    let failed = || EngineError("commits do not wait for the standby: see MySQL's log".to_owned());
    Waiting::read(session).await?.map(drop).ok_or_else(failed)
}

/// Undoes `turn_on`, and leaves an administrator's own setting alone.
pub(super) async fn turn_off(session: &mut Session) -> Result<(), EngineError> {
    if is_ours(&variables(session).await?) {
        release(session).await?;
    }
    Ok(())
}

/// Lets commits pass without a replica, also if an administrator made them wait.
pub(super) async fn release(session: &mut Session) -> Result<(), Failure> {
    let variables = variables(session).await?;
    if variables.is_on("rpl_semi_sync_source_enabled") {
        session.run("SET GLOBAL rpl_semi_sync_source_enabled = OFF").await?;
    }
    if is_ours(&variables) {
        session.run("SET GLOBAL rpl_semi_sync_source_timeout = DEFAULT").await?;
    }
    Ok(())
}

/// Lets a replica acknowledge transactions if it has the plugin, also after a restart. Returns
/// whether this is a change, which takes effect when the replica next connects.
pub(super) async fn prepare_replica(session: &mut Session) -> Result<bool, Failure> {
    const ENABLED: &str = "rpl_semi_sync_replica_enabled";
    // As a source, this server would make its own applier wait for a replica.
    release(session).await?;
    let variables = variables(session).await?;
    let is_off = variables.has(ENABLED) && !variables.is_on(ENABLED);
    if is_off {
        session.run(&format!("SET PERSIST {ENABLED} = ON")).await?;
    }
    Ok(is_off)
}
