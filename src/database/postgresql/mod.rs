//! The engine for one PostgreSQL server at each site, with physical streaming replication.
//! `docs/guides/postgresql.md` describes it for users.
//!
//! The steps:
//! - `state`, `stop`, `promote`, `follow`, `synchronous`, `mark`, `preflight`: one step each.
//! - `fork`, `rejoin`, `copy`: the parts of `follow` that count lost transactions, and discard them.
//! - `renumber`: the part of `promote` that keeps a timeline above all earlier ones.
//! - `archive`, `slots`, `closed`: the WAL archive, replication slots, and starts by other programs.
//! - `concerns`, `survey`, `needs`: the checks that are made with each state, those shared with Patroni, and those of
//!   a standby's host.
//!
//! Their parts:
//! - `layout`, `files`, `configuration`, `overrides`: the server's programs and files.
//! - `process`, `start`: its processes.
//! - `control`, `timeline`, `wal`: what its data directory says about its history.
//! - `session`, `primary`, `conninfo`, `cleartext`: connections, of the agent and of PostgreSQL's own tools.
//! - `record`: what the engine must remember when the agent is killed.

mod archive;
pub(crate) mod cleartext;
mod closed;
pub(crate) mod concerns;
mod configuration;
mod conninfo;
mod control;
mod copy;
pub(crate) mod files;
mod follow;
mod fork;
mod layout;
pub(crate) mod left_behind;
pub(crate) mod mark;
mod needs;
mod overrides;
mod preflight;
mod primary;
pub(crate) mod process;
mod promote;
mod record;
mod rejoin;
mod renumber;
mod session;
mod slots;
mod start;
mod state;
mod stop;
pub(crate) mod survey;
mod synchronous;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;
mod wal;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use biplane_model::{Concern, DatabaseState, Epoch, LocalFacts};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use self::record::Records;
use self::state::Observer;
use self::timeline::Lsn;
use crate::engine::{
    Engine, EngineContext, EngineError, Finding, Ports, Replication, Scope, Topology,
};
use crate::login::Login;

pub(crate) use self::layout::directories_of;

type Result<T, E = EngineError> = std::result::Result<T, E>;

/// The time between two looks at something that a switchover waits for.
const POLL: Duration = Duration::from_millis(10);

/// The settings of a PostgreSQL server in `agent.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostgresqlSettings {
    /// A superuser that exists on both servers.
    pub login: Login,
    pub data_dir: PathBuf,
    /// The systemd unit that runs the server. Without one, the agent starts `postgres` itself.
    pub unit: Option<String>,
    /// The directory with PostgreSQL's programs, if it is not in a usual place.
    pub bin_dir: Option<PathBuf>,
    /// `postgresql.conf`, if it is neither in `data_dir` nor where Debian keeps it.
    pub config_file: Option<PathBuf>,
    /// The database to which the agent connects, and in which drills write their rows.
    pub database: String,
    /// A program and its arguments, which fill the empty data directory from a backup. Without one,
    /// a fresh copy comes from the primary.
    pub restore: Vec<String>,
    /// The unlogged tables, the databases with such tables, and the logical slots that a move may lose.
    pub disposable: Vec<String>,
}

impl PostgresqlSettings {
    /// The default of `database`.
    pub const DATABASE: &str = "postgres";
}

/// The server of this host. Each step adds its methods in its own module.
#[derive(Debug)]
struct Server {
    settings: PostgresqlSettings,
    records: Records,
    observer: Mutex<Observer>,
    /// Held while `synchronous_standby_names` changes.
    changing_synchronous: Mutex<()>,
    /// Whether every commit would wait for a synchronous standby, when a step last looked.
    can_wait: AtomicBool,
    /// Held while the agent runs `archive_command`.
    archiving: Mutex<()>,
    /// The end of the WAL before a planned stop whose shutdown has not ended by itself. The standby
    /// may then lack the shutdown's checkpoint, although it has every commit.
    before_unfinished_stop: Mutex<Option<Lsn>>,
    /// The end of the last checkpoint for a planned move.
    checkpointed_at: Mutex<Option<Instant>>,
    /// Whether a stop has left the server to send its last WAL.
    is_left_to_drain: AtomicBool,
    /// Whether the server did not answer the last reading of its state.
    hangs: AtomicBool,
    /// The position that the standby had confirmed at the last reading, or 0.
    confirmed: AtomicU64,
    replication: Replication,
}

impl Server {
    fn data_dir(&self) -> &Path {
        &self.settings.data_dir
    }

    /// Returns the path of a file in the data directory.
    fn file(&self, name: impl AsRef<Path>) -> PathBuf {
        self.settings.data_dir.join(name)
    }
}

#[derive(Debug)]
pub(crate) struct Postgresql(Arc<Server>);

impl Postgresql {
    pub(crate) fn new(mut settings: PostgresqlSettings, context: EngineContext) -> Self {
        // PostgreSQL's programs run in another working directory than the agent.
        let optional = settings.bin_dir.iter_mut().chain(&mut settings.config_file);
        for path in optional.chain([&mut settings.data_dir]) {
            if let Ok(absolute) = std::path::absolute(&path) {
                *path = absolute;
            }
        }
        Self(Arc::new(Server {
            settings,
            records: Records::new(context.directory),
            observer: Mutex::default(),
            changing_synchronous: Mutex::default(),
            can_wait: AtomicBool::new(false),
            archiving: Mutex::default(),
            before_unfinished_stop: Mutex::default(),
            checkpointed_at: Mutex::default(),
            is_left_to_drain: AtomicBool::new(false),
            hangs: AtomicBool::new(false),
            confirmed: AtomicU64::new(0),
            replication: Replication::default(),
        }))
    }
}

#[async_trait]
impl Engine for Postgresql {
    async fn state(&self) -> DatabaseState {
        self.0.state().await
    }

    fn local_facts(&self) -> LocalFacts {
        let confirmed = self.0.confirmed.load(Ordering::SeqCst);
        LocalFacts {
            confirmed: (confirmed > 0).then_some(confirmed),
            can_begin_synchronous: self.0.can_wait.load(Ordering::SeqCst),
            ..LocalFacts::default()
        }
    }

    async fn fence(&self) -> Result<()> {
        self.0.fence().await
    }

    async fn deactivate(&self) -> Result<()> {
        self.0.deactivate().await
    }

    async fn activate(&self, topology: &Topology) -> Result<()> {
        self.0.activate(topology).await
    }

    async fn follow(&self, topology: &Topology, discard: Option<&str>) -> Result<()> {
        self.0.follow(topology, discard).await
    }

    async fn set_synchronous(&self, on: bool) -> Result<()> {
        self.0.set_synchronous(on).await
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>> {
        self.0.mark(drill, epoch).await
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        self.0.preflight(topology, Scope::Both).await
    }

    async fn review(&self, topology: &Topology) -> Vec<Finding> {
        self.0.preflight(topology, Scope::Own).await
    }

    fn replication(&self) -> Option<watch::Receiver<Option<Ports>>> {
        Some(self.0.replication.watch())
    }

    fn has_process(&self) -> Option<bool> {
        Some(self.0.postmaster().ok()?.is_some_and(|it| it.phase != process::Phase::Stopping))
    }

    fn runs_replaced_program(&self) -> bool {
        self.0.runs_replaced_program()
    }

    fn directories(&self) -> Vec<PathBuf> {
        directories_of(self.0.data_dir())
    }

    async fn archive_failure(&self) -> Option<Concern> {
        concerns::of_archiver(&self.0.connect_local().await.ok()?.client, Duration::ZERO)
            .await
            .ok()?
    }

    async fn left_behind(&self) -> Vec<Finding> {
        let found = async { self.0.left_behind(&self.0.connect_local().await?.client).await };
        found.await.unwrap_or_else(left_behind::LeftBehind::unknown)
    }

    async fn prepare_move(&self) -> Result<()> {
        self.0.prepare_move().await
    }

    async fn enforce_bounds(&self) -> Result<()> {
        let server = &self.0;
        let rotated = server.rotate_log();
        if server.postmaster()?.is_none_or(|it| it.phase != process::Phase::Ready) {
            return rotated;
        }
        server.drop_oversized_slots(&server.connect_local().await?).await.and(rotated)
    }

    async fn tend(&self, topology: &Topology) -> Result<()> {
        let server = &self.0;
        if server.postmaster()?.is_none_or(|it| it.phase != process::Phase::Ready) {
            return Ok(());
        }
        let session = server.connect_local().await?;
        let is_standby = session.is_in_recovery().await?;
        let closed = server.close_to_packages(!is_standby);
        // A promotion may have been interrupted before it gave the settings back.
        let restored = if is_standby {
            Ok(())
        } else {
            server.end_overrides().and_then(|()| server.remove_login_from_data())
        };
        let bounded = server.bound_slots(&session).await.and(restored);
        server.tend_archive(&session, is_standby, topology).await.and(closed).and(bounded)
    }

    fn hand_over(&self) -> Result<()> {
        self.0.close_to_packages(false)
    }

    async fn stop_standby(&self) -> Result<()> {
        self.0.stop_standby().await
    }

    async fn give_up_data(&self, topology: &Topology, _: Option<&str>) -> Result<()> {
        self.0.give_up_data(topology).await
    }
}
