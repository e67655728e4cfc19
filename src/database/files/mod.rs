//! The engine `files`: an application's directories live in one Btrfs subvolume, whose snapshots go to the standby.
//!
//! Copies are numbered within a history. A standby's position is its last whole and synced copy. The source's is that
//! of its last snapshot if Btrfs proves that nothing has changed since, and otherwise that of the next one.
//!
//! | modules | job |
//! |---|---|
//! | `state`, `roles` | what the agent reads, and the changes between source and standby |
//! | `confirm`, `order` | the gateways' responses and a database's commits that wait for a copy |
//! | `send`, `link`, `pace`, `outgoing`, `receive`, `wire` | a copy, and its connection |
//! | `stream`, `owners`, `deep`, `staging`, `local` | what a copy needs beside the stream of `btrfs send` |
//! | `volume`, `backing`, `place`, `pool` | where the files are: the layout, its disk, its mounts and its snapshots |
//! | `requests`, `moving`, `sets` | the commands of `biplane files` |
//! | `upkeep`, `past` | room, and which copies are kept |
//! | `reach`, `writers` | data that no copy has |
//! | `mirror`, `tree`, `mounts`, `sys` | the file system's side |

mod backing;
mod confirm;
mod deep;
mod link;
mod local;
mod mirror;
mod mounts;
mod moving;
mod order;
mod outgoing;
mod owners;
mod pace;
mod past;
mod place;
mod pool;
mod reach;
mod receive;
mod requests;
mod roles;
mod send;
mod sets;
mod settings;
mod staging;
mod state;
mod stream;
mod sys;
mod tree;
mod upkeep;
mod volume;
mod wire;
mod writers;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fmt, io};

use async_trait::async_trait;
use biplane_model::{
    Address, DatabaseState, Epoch, FilesRequest, LocalFacts, MaxLoss, WallTime, whole_ms,
};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::engine::{Engine, EngineError, Finding, Severity, Topology};
pub use order::Order;
pub use requests::ask;
pub use settings::{CopiedPath, FilesSettings, OwnersBy, is_of_the_host};
use state::{Attachment, Status, Writes};
use tree::About as _;
use volume::Volume;

/// The file with a drill's test rows, at the top of a snapshot.
const DRILL_FILE: &str = "drill";

/// A store's settings and lease, from the controllers' lease table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreEntry {
    pub own: Address,
    pub other: Address,
    pub max_loss: MaxLoss,
    /// Whether this plane has the lease.
    pub is_active: bool,
    /// Whether an agent has run the group under a lease. Until then, nothing is copied.
    pub is_adopted: bool,
    /// Whether a planned move waits for a fresh copy.
    pub is_awaited: bool,
    /// Whether a former source sets its own files aside without asking.
    pub rejoins: bool,
    /// Whether the controllers know that no gateway has confirmed those files.
    pub is_unconfirmed: bool,
    /// An operator's request that this host has not answered, with its log index.
    pub order: Option<(u64, FilesRequest)>,
}

/// The processes that use a store's files.
#[async_trait]
pub trait Application: fmt::Debug + Send + Sync {
    /// Stops them until `resume`, which must follow even if this fails.
    async fn pause(&self) -> Result<(), String>;

    fn resume(&self);
}

/// One store of files on this host.
#[derive(Debug)]
pub struct Files {
    this: Weak<Self>,
    settings: FilesSettings,
    /// The store's part of the agent's `data_dir`.
    directory: PathBuf,
    status: Mutex<Status>,
    /// Tells the tasks that `status` has work for them.
    changes: watch::Sender<()>,
    /// Held while `live`, the role in the record or the mounts change. It is taken after `moving`.
    changing: Mutex<()>,
    /// Held while files move into or out of what lies beneath the mounts.
    moving: Mutex<()>,
    incoming: receive::Slot,
    application: OnceLock<Arc<dyn Application>>,
    /// Held while an operator's request changes something.
    asked: tokio::sync::Mutex<()>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn now() -> WallTime {
    WallTime(whole_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()))
}

impl From<io::Error> for EngineError {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

/// Ends the long work of other threads when the agent stops.
struct Stops<'a>(&'a Files);

impl Drop for Stops<'_> {
    fn drop(&mut self) {
        self.0.status().has_stopped = true;
    }
}

impl Files {
    /// This does no I/O.
    pub fn open(settings: FilesSettings, directory: PathBuf) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            settings,
            directory: std::path::absolute(&directory).unwrap_or(directory),
            status: Mutex::default(),
            changes: watch::Sender::default(),
            changing: Mutex::default(),
            moving: Mutex::default(),
            incoming: receive::Slot::default(),
            application: OnceLock::new(),
            asked: tokio::sync::Mutex::default(),
        })
    }

    pub fn set_entry(&self, entry: Option<StoreEntry>) {
        if self.status().entry != entry {
            self.change(|it| it.entry = entry);
        }
    }

    /// Mounts the volume, and sends and receives copies, until the future is dropped. Only the agent runs this, and not its guard.
    pub async fn run(self: Arc<Self>, application: Arc<dyn Application>) {
        let _stops = Stops(&self);
        self.application.get_or_init(|| application);
        tokio::join!(
            self.keep_tending(),
            self.keep_room(),
            self.keep_sending(),
            self.keep_listening(),
            self.keep_surveying(),
            self.keep_watching_writers(),
            self.keep_answering(),
            self.keep_obeying(),
        );
    }

    /// Returns the time that the last complete copy from this host took.
    pub fn copy_time(&self) -> Option<Duration> {
        self.status().sending.took
    }

    fn status(&self) -> MutexGuard<'_, Status> {
        locked(&self.status)
    }

    /// Changes the status, and wakes the tasks.
    fn change<T>(&self, change: impl FnOnce(&mut Status) -> T) -> T {
        let result = change(&mut self.status());
        self.changes.send_replace(());
        result
    }

    /// Waits until `find` returns something.
    async fn until<T>(&self, find: impl Fn(&Status) -> Option<T>) -> T {
        let mut changes = self.changes.subscribe();
        loop {
            if let Some(found) = find(&self.status()) {
                return found;
            }
            // The sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }

    /// Runs `work` on another thread. It completes even if the future is dropped.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let files = self.this.upgrade().ok_or(io::ErrorKind::Interrupted)?;
        tokio::task::spawn_blocking(move || work(&files)).await?
    }

    /// Fails once the agent stops, so that long work ends.
    fn check_running(&self) -> io::Result<()> {
        if self.status().has_stopped {
            return Err(io::Error::new(io::ErrorKind::Interrupted, "the agent stops"));
        }
        Ok(())
    }

    fn volume(&self) -> Option<Arc<Volume>> {
        self.status().volume().cloned()
    }

    fn write_mark(&self, drill: &str, epoch: Epoch) -> io::Result<BTreeSet<Epoch>> {
        let file = self.source_volume()?.pool.live().join(DRILL_FILE);
        let (drill, text) =
            (format!("{drill} "), std::fs::read_to_string(&file).unwrap_or_default());
        let rows = text.lines().filter_map(|it| it.strip_prefix(&drill)?.parse().ok());
        let epochs = BTreeSet::from_iter(rows.chain([epoch]));
        let text = String::from_iter(epochs.iter().map(|it| format!("{drill}{it}\n")));
        biplane_files::write_through(&file, &file.with_extension("next"), text.as_bytes())
            .about(file)?;
        Ok(epochs)
    }
}

#[async_trait]
impl Engine for Files {
    async fn state(&self) -> DatabaseState {
        self.read_state().await
    }

    /// Files cannot refuse a write, so the caller repeats this once the application has stopped. It changes nothing on
    /// disk: the next process of the agent fences too, unless it takes the application over.
    async fn fence(&self) -> Result<(), EngineError> {
        self.change(|it| {
            (it.writes, it.sending.is_wanted) = (Writes::Closed(it.sending.next), true)
        });
        Ok(())
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.fence().await
    }

    async fn activate(&self, topology: &Topology) -> Result<(), EngineError> {
        self.change(|status| {
            (status.is_following, status.is_forked) = (false, false);
            status.confirmations.activated_at = Some(Instant::now());
            status.confirmations.waits = Some(topology.commits_wait);
        });
        self.incoming.abandon().await;
        self.blocking(Self::take_over).await?;
        self.change(|it| it.writes = Writes::Open);
        Ok(())
    }

    /// A former source becomes the standby only with the first whole copy that the other plane sends.
    async fn follow(&self, _: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        if self.status().writes == Writes::Open {
            self.fence().await?;
        }
        let is_forked = self.change(|status| {
            (status.is_following, status.permitted) = (true, discard.map(str::to_owned));
            status.is_forked &= !status.may_rejoin();
            status.is_forked
        });
        self.blocking(Self::attach).await?;
        if is_forked {
            return Err(EngineError("this host has files of its own".to_owned()));
        }
        Ok(())
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        self.change(|it| it.confirmations.waits = Some(on));
        Ok(())
    }

    fn local_facts(&self) -> LocalFacts {
        LocalFacts { can_begin_synchronous: true, ..LocalFacts::default() }
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        let drill = drill.to_owned();
        Ok(self.blocking(move |files| files.write_mark(&drill, epoch)).await?)
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        let finding = |severity, text: String, advice: &str| Finding {
            severity,
            text,
            advice: advice.to_owned(),
        };
        let mut findings = self.review(topology).await;
        for path in self.settings.paths.iter().filter(|it| !it.path.is_dir()) {
            let advice = "correct `paths`, unless this is the standby, whose agent creates it";
            findings.push(finding(
                Severity::Warning,
                format!("{} is no directory", path.name),
                advice,
            ));
        }
        findings.push(match wire::greet(&self.settings, &topology.other).await {
            Ok(_) => finding(
                Severity::Ok,
                format!("the agent at {} has the same key and paths", topology.other),
                "",
            ),
            Err(why) => finding(
                Severity::Warning,
                why,
                "start that agent with the same `key` and `paths`, and open its port to this host",
            ),
        });
        findings
    }

    async fn review(&self, _: &Topology) -> Vec<Finding> {
        let host = self.blocking(|_| backing::check_host()).await.err().map(EngineError::from);
        let errors = host.into_iter().chain(wire::Key::read(&self.settings.key).err());
        errors
            .map(|it| Finding { severity: Severity::Error, text: it.0, advice: String::new() })
            .collect()
    }

    /// A test write in the volume would make an idle host commit without end, so `unwritable` speaks for it.
    fn directories(&self) -> Vec<PathBuf> {
        match &self.status().attachment {
            Attachment::Mounted(volume) => {
                Vec::from_iter(volume.backing.directory_of_image().map(PathBuf::from))
            }
            Attachment::None => self.settings.paths.iter().map(|it| it.path.clone()).collect(),
            Attachment::Unknown | Attachment::Failed(_) => Vec::new(),
        }
    }

    fn unwritable(&self) -> Option<String> {
        self.status().unwritable.clone()
    }
}

#[cfg(test)]
mod tests;
