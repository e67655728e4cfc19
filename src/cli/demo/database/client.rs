//! The demo's database client. It inserts numbered rows through the gateway, one in each
//! transaction, and remembers which were acknowledged. It knows nothing of Biplane.

use std::collections::BTreeSet;
use std::error::Error as _;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};
use tokio_postgres::types::FromSqlOwned;
use tokio_postgres::{Client, Config, NoTls};
use tokio_util::task::AbortOnDropHandle;

use super::writes::{Write, Writes};
use crate::demo::ports::{Block, PLANES};

/// The superuser of the demo's servers.
pub(super) const USER: &str = "biplane";
/// The database in which the client writes.
pub(super) const DATABASE: &str = "postgres";

/// Pause after each write of the demo's database client, and after each failed connection.
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout for each login and each statement of the demo's database client.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// Number of rows after which the demo's database client stops, which takes some hours.
const MAX_ROWS: i64 = 1_000_000;

/// A password that `Debug` does not show.
#[derive(Clone)]
pub(super) struct Password(pub(super) String);

impl std::fmt::Debug for Password {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Password")
    }
}

/// A connection to a server, or to the gateway. It closes on drop.
#[derive(Debug)]
pub(super) struct Session {
    client: Client,
    _connection: AbortOnDropHandle<Result<(), tokio_postgres::Error>>,
}

impl Session {
    pub(super) async fn open(address: SocketAddr, password: &Password) -> Result<Self, String> {
        let mut config = Config::new();
        config.hostaddr(address.ip()).port(address.port());
        config.user(USER).password(&password.0).dbname(DATABASE);
        let (client, connection) = in_time(config.connect(NoTls)).await?;
        Ok(Self { client, _connection: AbortOnDropHandle::new(tokio::spawn(connection)) })
    }

    /// Runs a statement, and returns the first column of its rows.
    async fn column<T: FromSqlOwned>(&self, sql: &str) -> Result<Vec<T>, String> {
        let rows = in_time(self.client.query_typed(sql, &[])).await?;
        rows.iter().map(|row| row.try_get(0).map_err(|error| error.to_string())).collect()
    }

    pub(super) async fn create_table(&self) -> Result<(), String> {
        let sql = "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY)";
        in_time(self.client.batch_execute(sql)).await
    }

    /// Returns the numbers of all rows.
    pub(super) async fn rows(&self) -> Result<BTreeSet<i64>, String> {
        Ok(self.column("SELECT id FROM orders").await?.into_iter().collect())
    }

    /// Returns the id of the process that streams this server's WAL to its standby.
    pub(super) async fn wal_sender(&self) -> Result<i32, String> {
        let senders = self.column("SELECT pid FROM pg_stat_replication WHERE state = 'streaming'");
        senders.await?.pop().ok_or_else(|| "no standby streams".to_owned())
    }

    /// Commits one row, and returns the plane of the server that acknowledged it.
    async fn insert(&self, id: i64) -> Option<usize> {
        let sql = format!("INSERT INTO orders VALUES ({id}) RETURNING inet_server_addr()");
        let server: IpAddr = self.column(&sql).await.ok()?.pop()?;
        (0..PLANES.len()).find(|plane| server == Block::plane(*plane))
    }
}

async fn in_time<T>(
    answer: impl Future<Output = Result<T, tokio_postgres::Error>>,
) -> Result<T, String> {
    let answer = timeout(ANSWER_TIMEOUT, answer).await;
    let answer = answer.map_err(|_| "PostgreSQL did not answer in time".to_owned())?;
    answer.map_err(|error| error.source().map_or_else(|| error.to_string(), ToString::to_string))
}

/// The writing client. It stops on drop.
#[derive(Debug)]
pub(super) struct Writer {
    began: Instant,
    writes: Arc<Mutex<Writes>>,
    task: Option<AbortOnDropHandle<()>>,
}

impl Writer {
    /// Creates a client that does not write yet.
    pub(super) fn new() -> Self {
        Self { began: Instant::now(), writes: Arc::default(), task: None }
    }

    pub(super) fn start(&mut self, gateway: SocketAddr, password: Password) {
        let (began, writes) = (self.began, Arc::clone(&self.writes));
        self.task = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            let mut session = None;
            for id in 1..=MAX_ROWS {
                let open = match session.take() {
                    Some(open) => open,
                    None => connect(gateway, &password).await,
                };
                let plane = open.insert(id).await;
                lock(&writes).push(Write { id, at: began.elapsed(), plane });
                session = plane.map(|_| open);
                sleep(WRITE_INTERVAL).await;
            }
        })));
    }

    pub(super) fn stop(&mut self) {
        self.task = None;
    }

    /// Returns the time on the clock of the writes.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Returns the writes so far. The client waits while the result is held.
    pub(super) fn writes(&self) -> MutexGuard<'_, Writes> {
        lock(&self.writes)
    }
}

fn lock(writes: &Mutex<Writes>) -> MutexGuard<'_, Writes> {
    writes.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Connects, however many attempts that takes.
async fn connect(address: SocketAddr, password: &Password) -> Session {
    loop {
        match Session::open(address, password).await {
            Ok(session) => return session,
            Err(_) => sleep(WRITE_INTERVAL).await,
        }
    }
}
