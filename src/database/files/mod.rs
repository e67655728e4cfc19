//! The engine `files`: directories that rsync copies from the active plane to the standby.
//!
//! Copies are numbered. The source's position is the number of the next one, and the standby's that of the last
//! complete one. So a standby that has reached a position has every write from before it was read. A copy is
//! no snapshot: it may also have some later writes, and not others.
//!
//! - `send` and `receive`: the two sides of a copy.
//! - `wire` and `rsync`: their connection, and the programs at its ends.
//! - `tree`: one directory, and the rule that only what both hosts had may be deleted.
//! - `record`: the history and positions on disk.

mod receive;
mod record;
mod rsync;
mod send;
mod settings;
mod tree;
mod wire;

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use async_trait::async_trait;
use biplane_model::{
    Address, Concern, ConcernKind, DatabaseRole, DatabaseState, Epoch, Fork, MaxLoss,
};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use crate::engine::{Engine, EngineError, Finding, Severity, Topology};
use record::Record;
pub use send::restore;
pub use settings::{CopiedPath, FilesSettings};
pub use tree::SetAside;
use tree::{DRILL_FILE, Nanos, OWN, Shared, Tree};
use wire::Purpose;

/// Maximum number of times that files of one directory are set aside. Further copies are refused.
const SETS_MAX: usize = 1_000;
/// Time between two looks at the markers and at what is set aside.
const INSPECT_EVERY: Duration = Duration::from_secs(1);

/// A store's settings and lease, from the controllers' lease table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreEntry {
    pub own: Address,
    pub other: Address,
    pub max_loss: MaxLoss,
    /// Whether this plane has the lease.
    pub is_active: bool,
    /// Whether no plane has it.
    pub is_moving: bool,
    /// Whether an agent has run the group under a lease. Until then, nothing is copied.
    pub is_adopted: bool,
    /// The planned move that waits for a fresh copy.
    pub catch_up: Option<u64>,
    /// Whether a former source sets its own files aside without asking.
    pub rejoins: bool,
}

/// Whether the application may write to this host's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Writes {
    /// So a new process begins, because it may take over a running application.
    #[default]
    Open,
    /// The copy with this number is the first that begins after the last write.
    Closed(u64),
}

/// The state that ends with the process.
#[derive(Debug, Default)]
struct Live {
    writes: Writes,
    /// Whether the agent has made this host the standby since it was last activated.
    is_following: bool,
    /// The fork that an operator has let this host set aside.
    permitted: Option<String>,
    is_forked: bool,
    /// The number of files that were set aside since this history's first copy began.
    set_aside_in_rejoin: u64,
    /// The start of the last copy that this host has admitted.
    last_copy: Option<Instant>,
    /// The time that the last complete copy from this host took.
    copy_time: Option<Duration>,
    /// The error of the last copy from this host.
    failure: Option<String>,
    cannot_listen: Option<String>,
    /// Why the key cannot be used. The other host then sees only a closed connection.
    unusable_key: Option<String>,
    /// The paths that are empty on the source, and not here.
    emptied: BTreeSet<String>,
    /// The problem of a directory that has lost its marker.
    unmarked: Option<String>,
    set_aside: Vec<SetAside>,
}

/// The right to write into one directory.
#[derive(Debug, Default)]
struct Slot {
    /// Locked during a transfer. `None` if the directory must be surveyed first.
    shared: tokio::sync::Mutex<Option<Shared>>,
    /// Ends the running transfer.
    interruptions: watch::Sender<()>,
}

/// One store of files on this host.
#[derive(Debug)]
pub struct Files {
    this: Weak<Self>,
    settings: FilesSettings,
    /// Holds the record.
    directory: PathBuf,
    trees: Vec<Tree>,
    slots: Vec<Slot>,
    /// The record as it is on disk.
    record: Mutex<Result<Record, EngineError>>,
    /// Held while the record changes.
    changing: Mutex<()>,
    live: Mutex<Live>,
    entry: watch::Sender<Option<StoreEntry>>,
    /// Begins a new copy at once.
    hurry: Notify,
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

fn trees(settings: &FilesSettings) -> Vec<Tree> {
    // rsync runs in another working directory, and takes a relative backup directory to lie below its target.
    let tree = |it: &CopiedPath| Tree {
        name: it.name.clone(),
        root: std::path::absolute(&it.path).unwrap_or_else(|_| it.path.clone()),
    };
    settings.paths.iter().map(tree).collect()
}

/// Returns all that this host has set aside, the oldest of each directory first.
pub fn set_aside(settings: &FilesSettings) -> io::Result<Vec<SetAside>> {
    Ok(trees(settings).iter().map(Tree::set_aside).collect::<io::Result<Vec<_>>>()?.concat())
}

fn new_id() -> String {
    use std::hash::{BuildHasher as _, RandomState};
    format!("{:016x}", RandomState::new().hash_one(Nanos::now().0))
}

impl Files {
    /// Reads the record in `directory`, and changes nothing.
    pub fn open(settings: FilesSettings, directory: PathBuf) -> Arc<Self> {
        let trees = trees(&settings);
        Arc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            slots: trees.iter().map(|_| Slot::default()).collect(),
            trees,
            record: Mutex::new(Record::read(&directory)),
            settings,
            directory,
            changing: Mutex::default(),
            live: Mutex::default(),
            entry: watch::Sender::default(),
            hurry: Notify::new(),
        })
    }

    pub fn set_entry(&self, entry: Option<StoreEntry>) {
        self.entry.send_if_modified(|known| std::mem::replace(known, entry.clone()) != entry);
    }

    /// Sends and receives copies, until the future is dropped. Only the agent runs this, and not its guard.
    pub async fn run(self: Arc<Self>) {
        let inspections = async {
            loop {
                self.inspect().await;
                sleep(INSPECT_EVERY).await;
            }
        };
        tokio::join!(self.keep_sending(), self.keep_listening(), inspections);
    }

    /// Returns the time that the last complete copy from this host took.
    pub fn copy_time(&self) -> Option<Duration> {
        self.live(|it| it.copy_time)
    }

    /// Checks that the directories are those that were copied, so that no application starts on an empty mount point.
    pub async fn check_directories(&self) -> Result<(), EngineError> {
        self.inspect().await;
        self.live(|it| it.unmarked.clone()).map_or(Ok(()), |why| Err(EngineError(why)))
    }

    fn live<T>(&self, with: impl FnOnce(&mut Live) -> T) -> T {
        with(&mut self.live.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn read_record(&self) -> Result<Record, EngineError> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn record(&self) -> Option<Record> {
        self.read_record().ok()
    }

    /// Changes the record on disk, and then in memory. It completes even if the future is dropped.
    async fn change_record<T: Send + 'static>(
        &self,
        change: impl FnOnce(&Self, &mut Record) -> Result<T, EngineError> + Send + 'static,
    ) -> Result<T, EngineError> {
        let files = self.this.upgrade().ok_or_else(|| EngineError("the agent stops".to_owned()))?;
        let work = move || {
            let _changing = files.changing.lock().unwrap_or_else(PoisonError::into_inner);
            let before = files.read_record().or_else(|_| Record::read(&files.directory))?;
            let mut record = before.clone();
            let result = change(&files, &mut record)?;
            if record != before {
                record.write(&files.directory)?;
            }
            *files.record.lock().unwrap_or_else(PoisonError::into_inner) = Ok(record);
            Ok(result)
        };
        tokio::task::spawn_blocking(work).await.map_err(|error| EngineError(error.to_string()))?
    }

    /// Returns why a directory is not the one that the record describes, unless an operator has accepted it.
    fn lost_marker(tree: &Tree, record: &Record) -> Option<String> {
        let (known, name) = (record.paths.get(&tree.name)?, &tree.name);
        tree.marker().is_none_or(|it| !it.is_empty() && it != known.marker).then(|| {
            format!("{name} is not mounted, or has been replaced: mount it, or accept it as it is with `mkdir -p {name}/{OWN}; rm -f {name}/{OWN}/id`")
        })
    }

    /// Gives a new or accepted directory its marker. Nothing in it is known to be on the other host.
    /// Returns whether it has replaced an earlier one.
    fn check_marker(&self, tree: &Tree, record: &mut Record) -> Result<bool, String> {
        if let Some(why) = Self::lost_marker(tree, record) {
            return Err(why);
        }
        if record.paths.get(&tree.name).is_some_and(|it| Some(&it.marker) == tree.marker().as_ref())
        {
            return Ok(false);
        }
        if !tree.root.is_dir() {
            return Err(format!("{} is no directory: create it, or correct `paths`", tree.name));
        }
        let marker = new_id();
        tree.write_marker(&marker)
            .map_err(|error| format!("cannot write {}/{OWN}: {error}", tree.name))?;
        record.paths.retain(|name, _| self.trees.iter().any(|it| it.name == *name));
        Ok(record
            .paths
            .insert(tree.name.clone(), record::PathRecord { marker, ..Default::default() })
            .is_some())
    }

    /// Like `check_marker`, for all directories of a source.
    fn check_markers(&self, record: &mut Record) -> Result<(), EngineError> {
        let replaced = self
            .trees
            .iter()
            .map(|tree| self.check_marker(tree, record))
            .collect::<Result<Vec<_>, _>>();
        if replaced.map_err(EngineError)?.contains(&true) {
            // In an unrelated history, the standby sets aside whatever this host lacks.
            record.promote(new_id(), &self.settings.names());
        }
        Ok(())
    }

    fn take_over(&self, record: &mut Record) -> Result<(), EngineError> {
        self.check_markers(record)?;
        if record.source.is_none() {
            record.promote(new_id(), &self.settings.names());
        }
        Ok(())
    }

    /// Adds files that a rejoin has set aside. The number is reported once it is final.
    fn count_fork(&self, record: &mut Record, set_aside: u64) {
        let all = self.live(|it| {
            it.set_aside_in_rejoin += set_aside;
            it.set_aside_in_rejoin
        });
        let is_complete = record.complete(&self.settings.names()).is_some();
        if let Some(fork) =
            record.fork.as_mut().filter(|it| is_complete && it.transactions.is_none())
        {
            let places =
                self.trees.iter().map(|it| it.own("set-aside")).filter(|it| all > 0 && it.is_dir());
            let places = Vec::from_iter(places.map(|it| it.display().to_string()));
            (fork.transactions, fork.saved) =
                (Some(all), (!places.is_empty()).then(|| places.join(", ")));
        }
    }

    /// Returns whether a former source has changed files since its last copy, and must ask before it sets them aside.
    async fn waits_for_permission(&self, record: &Record) -> Result<bool, EngineError> {
        let rejoins = self.entry.borrow().as_ref().is_some_and(|it| it.rejoins);
        let Some(id) = record.source.as_ref().map(|it| record.fork_id(it)).filter(|_| !rejoins)
        else {
            return Ok(false);
        };
        let (is_permitted, is_forked) = self.live(|it| (it.permitted == Some(id), it.is_forked));
        if is_permitted || is_forked {
            return Ok(!is_permitted);
        }
        let (trees, paths) = (self.trees.clone(), record.paths.clone());
        let has_own = blocking(move || {
            let surveys = trees.iter().map(|it| {
                Ok(it
                    .survey(paths.get(&it.name).map(|it| it.shared_until).unwrap_or_default())?
                    .has_own)
            });
            Ok(surveys.collect::<io::Result<Vec<_>>>()?.contains(&true))
        });
        let has_own = has_own
            .await
            .map_err(|error| EngineError(format!("the standby cannot read its files: {error}")))?;
        self.live(|it| it.is_forked = has_own);
        Ok(has_own)
    }

    async fn inspect(&self) {
        let (trees, record) = (self.trees.clone(), self.record().unwrap_or_default());
        let key = self.settings.key.clone();
        let found = blocking(move || {
            let unusable_key = wire::read_seed(&key).err().map(|error| error.0);
            let sets =
                Vec::from_iter(trees.iter().flat_map(|it| it.set_aside().unwrap_or_default()));
            Ok((trees.iter().find_map(|it| Self::lost_marker(it, &record)), sets, unusable_key))
        });
        if let Ok(found) = found.await {
            self.live(|it| (it.unmarked, it.set_aside, it.unusable_key) = found);
        }
    }

    fn concerns(&self, live: &Live) -> Vec<Concern> {
        let mut concerns = Vec::new();
        concerns.extend(live.unmarked.iter().map(|why| Concern::new(ConcernKind::Loss, why, "")));
        concerns.extend(live.cannot_listen.iter().map(|why| {
            Concern::new(ConcernKind::Error, why, "free that port, or change `endpoints`")
        }));
        // No error, because a standby's complete copy can take over without the key.
        concerns.extend(live.unusable_key.iter().map(|why| {
            Concern::new(ConcernKind::Warning, why, "give both hosts the same file as `key`")
        }));
        concerns.extend(live.emptied.iter().map(|path| {
            let text = format!("{path} is empty on the active plane, so this host keeps its files");
            Concern::new(ConcernKind::Warning, text, "a switchover would bring them back")
        }));
        if !live.set_aside.is_empty() {
            let text = "files that only this host had are set aside";
            concerns.push(Concern::new(
                ConcernKind::Warning,
                text,
                "run `biplane files list /etc/biplane/agent.toml` there",
            ));
        }
        let limit = self.entry.borrow().as_ref().map(|it| it.max_loss.span());
        if live.writes == Writes::Open
            && live.copy_time.zip(limit).is_some_and(|(took, limit)| took * 4 > limit)
        {
            let text = "a copy takes more than a quarter of `max_loss`";
            concerns.push(Concern::new(
                ConcernKind::Warning,
                text,
                "raise `max_loss` and `within`, or exclude files",
            ));
        }
        concerns
    }

    /// Files that come back are writes, so they end with the application's. A standby's copy goes on.
    fn interrupt_restores(&self) {
        if self.record().is_some_and(|it| it.source.is_some()) {
            self.slots.iter().for_each(|it| it.interruptions.send_replace(()));
        }
    }

    /// Ends all transfers into this host's directories, and waits for them.
    async fn interrupt(&self) {
        self.slots.iter().for_each(|it| it.interruptions.send_replace(()));
        for slot in &self.slots {
            *slot.shared.lock().await = None;
        }
    }
}

#[async_trait]
impl Engine for Files {
    async fn state(&self) -> DatabaseState {
        let record = match self.read_record() {
            Ok(record) => record,
            Err(error) => return DatabaseState { note: Some(error.0), ..DatabaseState::default() },
        };
        let entry = self.entry.borrow().clone();
        let complete = record.complete(&self.settings.names());
        self.live(|live| {
            let is_active = entry.as_ref().is_some_and(|it| it.is_active);
            let (role, position) = match (&record.source, live.writes) {
                (Some(source), Writes::Open) => (DatabaseRole::Primary, Some(source.next)),
                (Some(_), Writes::Closed(_)) if live.is_forked => (DatabaseRole::Forked, None),
                (Some(_), Writes::Closed(last)) => (DatabaseRole::Stopped, Some(last)),
                // Before the first copy, only the lease says which host has the real files.
                (None, Writes::Open) if record.history.is_empty() && is_active => {
                    (DatabaseRole::Primary, None)
                }
                (None, _) if record.history.is_empty() => (DatabaseRole::Stopped, None),
                // A part of a copy, or a directory without its marker, must not be promoted.
                (None, _) if complete.is_none() || live.unmarked.is_some() => {
                    (DatabaseRole::Rejoining, None)
                }
                (None, _) => (DatabaseRole::Standby, complete),
            };
            let fork = match &record.source {
                Some(source) => live.is_forked.then(|| Fork {
                    id: record.fork_id(source),
                    transactions: None,
                    saved: None,
                }),
                None => record.fork.clone().map(|it| Fork {
                    saved: it.saved.filter(|_| !live.set_aside.is_empty()),
                    ..it
                }),
            };
            let is_recent =
                |(at, limit): (Instant, &StoreEntry)| at.elapsed() < limit.max_loss.span();
            let note = match role {
                DatabaseRole::Rejoining => Some("its first copy is not complete".to_owned()),
                _ if live.is_following => None,
                _ => live.failure.as_ref().map(|why| format!("the last copy failed: {why}")),
            };
            DatabaseState {
                role,
                history: record.history.clone(),
                position,
                streaming: role == DatabaseRole::Standby
                    && live.is_following
                    && live.last_copy.zip(entry.as_ref()).is_some_and(is_recent),
                fork,
                note,
                concerns: self.concerns(live),
                ..DatabaseState::default()
            }
        })
    }

    /// Files cannot refuse a write, so the caller repeats this once the application has stopped. It changes nothing on
    /// disk: the next process of the agent fences too, unless it takes the application over.
    async fn fence(&self) -> Result<(), EngineError> {
        let next = self.record().and_then(|it| it.source).map_or(0, |it| it.next);
        self.live(|it| it.writes = Writes::Closed(next));
        self.interrupt_restores();
        self.hurry.notify_one();
        Ok(())
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.fence().await
    }

    async fn activate(&self, _: &Topology) -> Result<(), EngineError> {
        self.live(|live| {
            live.is_following = false;
            live.is_forked = false;
            live.failure = None;
        });
        // No copy from the former source may still write when the application starts.
        self.interrupt().await;
        self.change_record(Self::take_over).await?;
        self.live(|it| (it.writes, it.emptied) = (Writes::Open, BTreeSet::new()));
        self.hurry.notify_one();
        Ok(())
    }

    /// A former source becomes the standby only with the first copy that the other plane sends.
    async fn follow(&self, _: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        if self.live(|it| it.writes) == Writes::Open {
            self.fence().await?;
        }
        let id = self.record().and_then(|record| Some(record.fork_id(record.source.as_ref()?)));
        self.live(|live| {
            (live.is_following, live.permitted) = (true, discard.map(str::to_owned));
            live.is_forked &= id.is_some()
                && live.permitted != id
                && self.entry.borrow().as_ref().is_none_or(|it| !it.rejoins);
            if live.is_forked {
                Err(EngineError("this host has files of its own".to_owned()))
            } else {
                Ok(())
            }
        })
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        if on {
            Err(EngineError("files cannot be copied synchronously".to_owned()))
        } else {
            Ok(())
        }
    }

    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        let Some(file) = self.trees.first().map(|it| it.root.join(DRILL_FILE)) else {
            return Ok(BTreeSet::new());
        };
        let (drill, shown) = (format!("{drill} "), file.display().to_string());
        let marked = blocking(move || {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let rows = text.lines().filter_map(|it| it.strip_prefix(&drill)?.parse().ok());
            let epochs = BTreeSet::from_iter(rows.chain([epoch]));
            let text = String::from_iter(epochs.iter().map(|it| format!("{drill}{it}\n")));
            biplane_files::write_through(
                &file,
                &file.with_file_name(OWN).join("drill.next"),
                text.as_bytes(),
            )?;
            Ok(epochs)
        });
        marked.await.map_err(|error| EngineError(format!("cannot write {shown}: {error}")))
    }

    async fn preflight(&self, topology: &Topology) -> Vec<Finding> {
        let finding = |severity, text: String, advice: &str| Finding {
            severity,
            text,
            advice: advice.to_owned(),
        };
        let mut findings = self.review(topology).await;
        for tree in self.trees.iter().filter(|it| !it.root.is_dir()) {
            let advice = "correct `paths`, unless this is the standby, whose agent creates it";
            findings.push(finding(
                Severity::Warning,
                format!("{} is no directory", tree.name),
                advice,
            ));
        }
        if let Err(why) = self.check_directories().await {
            findings.push(finding(Severity::Error, why.0, ""));
        }
        let path = self.trees.first().map(|it| it.name.as_str()).unwrap_or_default();
        findings.push(match send::transfer(&self.settings, &topology.other, path, Purpose::Check, None).await {
            Ok(()) => finding(Severity::Ok, format!("the agent at {} has the same key and paths", topology.other), ""),
            Err(why) => finding(Severity::Warning, why, "start that agent with the same `key` and `paths`, and open its port to this host"),
        });
        findings
    }

    async fn review(&self, _: &Topology) -> Vec<Finding> {
        let rsync = crate::tool::output(crate::tool::command("rsync").arg("--version")).await;
        let errors =
            [(rsync.err(), "install rsync"), (wire::Key::read(&self.settings.key).err(), "")];
        let finding = |(error, advice): (Option<EngineError>, &str)| {
            Some(Finding { severity: Severity::Error, text: error?.0, advice: advice.to_owned() })
        };
        errors.into_iter().filter_map(finding).collect()
    }

    fn directories(&self) -> Vec<PathBuf> {
        self.trees.iter().map(|it| it.root.clone()).collect()
    }
}

#[cfg(test)]
mod tests;
