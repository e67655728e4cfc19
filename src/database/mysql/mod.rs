//! The engine for MySQL 8.0.26 and later, with one server on each plane and replication by GTID.
//!
//! The option file has `super_read_only = ON`, so a server starts fenced, and only `activate` opens
//! it. A history is the UUID of the server that writes, and a position is a number of transactions.
//!
//! - `state`, `fence`, `promote`, `follow`, `semisync`, `mark`, `preflight`: the steps.
//! - `concerns`, `tables`: writes that replication or a clone would not carry.
//! - `fork` and `clone`: saving and discarding the transactions that the primary lacks.
//! - `session`, `snapshot`, `gtid`: talking to a server.
//! - `process`, `record`, `binlog`: the server's process, and what outlives it.

mod binlog;
mod clone;
mod concerns;
mod encryption;
mod fence;
mod follow;
mod fork;
mod gtid;
mod kept;
mod mark;
mod missing;
mod preflight;
mod process;
mod promote;
mod record;
mod semisync;
mod session;
mod settings;
mod snapshot;
mod state;
mod tables;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use biplane_model::{DatabaseState, Epoch, LocalFacts};
use tokio::sync::watch;

use self::fence::Haste;
use self::record::RecordFile;
use self::session::{Failure, Purpose, Session};
pub use self::settings::{LocalServer, MysqlSettings, Start};
use crate::engine::{
    Engine, EngineContext, EngineError, Finding, Ports, Replication, Scope, Topology,
};

/// The pause between two looks at something that a step waits for.
const POLL: Duration = Duration::from_millis(20);

/// Controls one MySQL server.
#[derive(Debug)]
pub(crate) struct Mysql {
    settings: MysqlSettings,
    directory: PathBuf,
    record: RecordFile,
    watch: tokio::sync::Mutex<state::Watch>,
    counter: tokio::sync::Mutex<binlog::Counter>,
    progress: Progress,
    /// Whether the server answered the last reading as the primary.
    is_open: AtomicBool,
    /// Whether it answered the last reading as a former primary that refuses writes.
    is_closed: AtomicBool,
    /// Whether it had the plugin for commits that wait, when a step last looked.
    has_semisync: AtomicBool,
    replication: Replication,
}

impl Mysql {
    pub(crate) fn new(settings: MysqlSettings, context: EngineContext) -> Self {
        // Operators read the path of a saved fork without knowing the agent's working directory.
        let directory = std::path::absolute(&context.directory).unwrap_or(context.directory);
        Self {
            settings,
            record: RecordFile::new(&directory),
            directory,
            watch: tokio::sync::Mutex::default(),
            counter: tokio::sync::Mutex::default(),
            progress: Progress::default(),
            is_open: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            has_semisync: AtomicBool::new(false),
            replication: Replication::default(),
        }
    }

    async fn connect(&self, purpose: Purpose) -> Result<Session, Failure> {
        Session::local(&self.settings.login, &self.settings.local, purpose).await
    }

    async fn note_semisync(&self, session: &mut Session) -> Result<(), EngineError> {
        self.has_semisync.store(semisync::is_installed(session).await?, Ordering::SeqCst);
        Ok(())
    }
}

#[async_trait]
impl Engine for Mysql {
    async fn state(&self) -> DatabaseState {
        self.read_state().await.bounded()
    }

    async fn fence(&self) -> Result<(), EngineError> {
        self.stop_writes(Haste::FENCE).await
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.stop_writes(Haste::DEACTIVATE).await
    }

    async fn activate(&self, topology: &Topology) -> Result<(), EngineError> {
        let _clear = ClearOnDrop(&self.progress);
        self.promote(topology.commits_wait).await
    }

    async fn follow(&self, topology: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        let _clear = ClearOnDrop(&self.progress);
        self.become_standby(&topology.other, discard).await?;
        self.note_semisync(&mut self.connect(Purpose::Client).await?).await
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        let session = &mut self.begin_step().await?;
        self.note_semisync(session).await?;
        if on { semisync::turn_on(session).await } else { semisync::turn_off(session).await }
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        mark::write(&mut self.connect(Purpose::Client).await?, drill, epoch).await
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        preflight::run(self, topology, Scope::Both).await
    }

    async fn review(&self, topology: &Topology) -> Vec<Finding> {
        preflight::run(self, topology, Scope::Own).await
    }

    fn local_facts(&self) -> LocalFacts {
        // Without a restart, an administrator has made the server read-only on purpose.
        let awaits_opening = self.is_closed.load(Ordering::SeqCst)
            && self.record.read().is_ok_and(|it| it.writer != self.process_id());
        let can_begin_synchronous = self.has_semisync.load(Ordering::SeqCst);
        LocalFacts { awaits_opening, can_begin_synchronous, ..LocalFacts::default() }
    }

    fn replication(&self) -> Option<watch::Receiver<Option<Ports>>> {
        Some(self.replication.watch())
    }

    fn has_process(&self) -> Option<bool> {
        self.process().ok().map(|it| it.is_some())
    }

    fn directories(&self) -> Vec<PathBuf> {
        Vec::from_iter(self.data_dir().ok().flatten())
    }

    async fn stop_standby(&self) -> Result<(), EngineError> {
        let Some(process) = self.process()? else { return Ok(()) };
        process.shut_down().await
    }

    async fn give_up_data(
        &self,
        topology: &Topology,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        let _clear = ClearOnDrop(&self.progress);
        self.give_up(&topology.other, discard).await
    }
}

/// The activity of the running step, for the `note` of the state.
#[derive(Debug, Default)]
struct Progress(Mutex<Option<String>>);

impl Progress {
    fn set(&self, text: impl Into<String>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(text.into());
    }

    fn get(&self) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Clears the progress when a step ends or is dropped.
struct ClearOnDrop<'a>(&'a Progress);

impl Drop for ClearOnDrop<'_> {
    fn drop(&mut self) {
        *self.0.0.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}
