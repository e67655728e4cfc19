//! One PostgreSQL server, over SQL. Patroni's API does not say to which timeline a standby's
//! position belongs.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_model::Epoch;
use biplane_net::names::Names;
use tokio_postgres::config::SslMode;
use tokio_postgres::error::SqlState;
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{Client, NoTls};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::dynamic::FENCE_COMMAND;
use super::miss::{self, Miss, within};
use super::progress::Progress;
use crate::login::{Login, LoginRenewal};
use crate::postgresql::cleartext::NoCleartext;
use crate::postgresql::mark;
use crate::postgresql::process::ServerRun;

/// The server's timeline in hexadecimal. A standby has segments only of timelines that it has
/// entered, while it may have the history file of one that it cannot enter.
const TIMELINE: &str = "SELECT CASE WHEN pg_is_in_recovery()
    THEN (SELECT max(left(name, 8) COLLATE \"C\") FROM pg_ls_dir('pg_wal') name
          WHERE name ~ '^[0-9A-F]{24}$')
    ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END";

const READING: &str = "SELECT pg_is_in_recovery(),
    (SELECT system_identifier FROM pg_control_system()),
    (CASE WHEN pg_is_in_recovery()
        THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
        ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint,
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    current_setting('restore_command'),
    coalesce(pg_read_file('pg_wal/' || $1 || '.history', 0, 1048576, true), ''),
    (pg_last_wal_replay_lsn() - '0/0')::bigint,
    coalesce(pg_read_file('postmaster.pid', 0, 8192, true), ''),
    CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END";

/// The state of a running server.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub(super) is_primary: bool,
    pub(super) streaming: bool,
    pub(super) is_paused: bool,
    /// Whether Patroni has applied a fence to this server.
    pub(super) fenced: bool,
    /// Absent while the timeline changes.
    pub(super) progress: Option<Progress>,
    /// Like `progress`, but without what a standby has yet to replay. That may end in a part of a
    /// record, which a crashed primary never completes.
    pub(super) replayed: Option<Progress>,
    pub(super) run: Option<ServerRun>,
}

#[derive(Debug)]
pub(super) struct Server {
    host: String,
    port: u16,
    login: Login,
    names: Names,
    /// The connection of the last reading.
    idle: Mutex<Option<Arc<Client>>>,
    renewal: Mutex<LoginRenewal>,
}

impl Server {
    pub(super) fn new(host: &str, port: u16, login: &Login, names: &Names) -> Self {
        Self {
            host: host.to_owned(),
            port,
            login: login.clone(),
            names: names.clone(),
            idle: Mutex::default(),
            renewal: Mutex::default(),
        }
    }

    fn idle(&self) -> MutexGuard<'_, Option<Arc<Client>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens a new connection.
    pub(super) async fn connect(&self) -> Result<Client, Miss> {
        let mut config = tokio_postgres::Config::new();
        config.user(&self.login.user).dbname("postgres").application_name("biplane");
        config.options("-c search_path=pg_catalog -c statement_timeout=60s");
        if let Some(password) = self.login.read_password().map_err(Miss::failed)? {
            config.password(password);
        }
        let stream = miss::connect(&self.names, &self.host, self.port).await?;
        // A connection's task ends when its client is dropped.
        let Some(tls) = &self.login.tls else {
            let stream = NoCleartext::new(stream, config.get_password());
            let (client, connection) = config.connect_raw(stream, NoTls).await.map_err(missed)?;
            tokio::spawn(connection);
            return Ok(client);
        };
        let mut maker = MakeRustlsConnect::new(tls.client_config().map_err(Miss::failed)?);
        let tls = MakeTlsConnect::<tokio::net::TcpStream>::make_tls_connect(&mut maker, &self.host);
        config.ssl_mode(SslMode::Require);
        let connecting = config.connect_raw(stream, tls.map_err(Miss::failed)?);
        let (client, connection) = connecting.await.map_err(missed)?;
        tokio::spawn(connection);
        Ok(client)
    }

    pub(super) async fn read(&self, limit: Duration) -> Result<Reading, Miss> {
        let reading = within(limit, async {
            let idle = self.idle().clone();
            if let Some(client) = idle
                && let Ok(reading) = read(&client).await
            {
                if reading.streaming
                    && self.renewal.lock().unwrap_or_else(PoisonError::into_inner).is_due()
                {
                    *self.idle() = None;
                }
                return Ok(reading);
            }
            let client = Arc::new(self.connect().await?);
            *self.idle() = Some(Arc::clone(&client));
            read(&client).await.map_err(missed)
        });
        reading.await.inspect_err(|_| *self.idle() = None)
    }

    /// Runs statements, and waits for at most `limit`.
    pub(super) async fn execute(&self, limit: Duration, statements: &str) -> Result<(), Miss> {
        let run = async { self.connect().await?.batch_execute(statements).await.map_err(missed) };
        within(limit, run).await
    }

    /// Shuts a primary down without Patroni, in PostgreSQL's immediate mode. The connection ends
    /// with the server, so only a later reading tells whether this worked.
    pub(super) async fn halt_primary(&self, limit: Duration) {
        let statement = "DO $do$ BEGIN IF NOT pg_is_in_recovery() THEN
            COPY (SELECT WHERE false) TO PROGRAM 'read -r pid < postmaster.pid && kill -QUIT \"$pid\"';
            END IF; END $do$";
        if let Err(miss) = self.execute(limit, statement).await {
            tracing::debug!("{self} {miss}");
        }
    }

    /// Commits a drill's test row, and returns the epochs of all its rows.
    pub(super) async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, Miss> {
        let client = self.connect().await?;
        client.batch_execute(mark::BEGIN).await.map_err(missed)?;
        client.execute(mark::INSERT, &[&drill, &epoch.to_string()]).await.map_err(missed)?;
        client.execute(mark::PRUNE, &[&drill, &mark::OLD_MARKS]).await.map_err(missed)?;
        let rows = client.query(mark::SELECT, &[&drill]).await.map_err(missed)?;
        client.batch_execute("COMMIT").await.map_err(missed)?;
        Ok(rows.iter().filter_map(|row| row.try_get::<_, &str>(0).ok()?.parse().ok()).collect())
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgreSQL at {}, port {},", self.host, self.port)
    }
}

/// A server that is starting or stopping counts as one that does not answer yet.
pub(super) fn missed(error: tokio_postgres::Error) -> Miss {
    let passing =
        [SqlState::CANNOT_CONNECT_NOW, SqlState::ADMIN_SHUTDOWN, SqlState::CRASH_SHUTDOWN];
    if error.is_closed() || error.code().is_some_and(|code| passing.contains(code)) {
        return Miss::Silent;
    }
    Miss::failed(error)
}

async fn read(client: &Client) -> Result<Reading, tokio_postgres::Error> {
    let timeline = async || client.query_one(TIMELINE, &[]).await?.try_get::<_, Option<String>>(0);
    let before = timeline().await?;
    let row = client.query_one(READING, &[&before]).await?;
    let after = timeline().await?;
    // The position belongs to the timeline only if that did not change meanwhile.
    let timeline = before.filter(|it| after.as_ref() == Some(it));
    let timeline = timeline.and_then(|hex| u32::from_str_radix(&hex, 16).ok());
    let (system, file) = (row.try_get(1)?, row.try_get(5)?);
    let is_primary = !row.try_get::<_, bool>(0)?;
    let at =
        |position: Option<i64>| Progress::new(system, timeline?, file, position?.cast_unsigned());
    Ok(Reading {
        is_primary,
        streaming: row.try_get(3)?,
        is_paused: row.try_get(8)?,
        fenced: row.try_get::<_, &str>(4)? == FENCE_COMMAND,
        progress: at(row.try_get(2)?),
        replayed: at(row.try_get(if is_primary { 2 } else { 6 })?),
        run: ServerRun::parse(row.try_get(7)?),
    })
}
