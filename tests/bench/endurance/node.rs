//! One node of the endurance benchmark: the production kernel with its store, audit log and journal
//! on real files, but without sockets.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::limits::LOG_ENTRIES;
use biplane_kernel::controller::{Boot, Controller, Input, Output, View};
use biplane_kernel::ledger::Cluster;
use biplane_model::{MemberId, Moment};
use biplane_runtime::node::journal_recorder::JournalRecorder;
use biplane_runtime::node::journal_thread::{JournalSettings, JournalThread};
use biplane_storage::audit::{AUDIT_DIR, Archive};
use biplane_storage::journal::JOURNAL_DIR;
use biplane_storage::{Identity, RedbStore, STORE_FILE, Store as _, open_dir};

/// Size limit of the audit log. Like the journal's, it is small enough for many rotations.
pub(super) const AUDIT_MIB: u64 = 16;
/// Size limit of the replay journal.
pub(super) const JOURNAL_MIB: u64 = 8;
/// Virtual time pauses while more than this many records wait for the journal. A real node's inputs
/// arrive more slowly than its disk writes them. Without the pause, the load on the machine would
/// determine the journal's size.
const NOTES_WAITING: usize = 256;
/// Timeout for the journal's thread to make progress, even on a slow disk.
const JOURNAL_LIMIT: Duration = Duration::from_secs(120);

/// The storage sizes of one node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sizes {
    pub(super) store: u64,
    pub(super) snapshot: u64,
    pub(super) entries: u64,
    pub(super) audit: u64,
    pub(super) journal: u64,
}

impl Sizes {
    /// Returns the maximum of each size.
    pub(super) fn or(self, other: Self) -> Self {
        Self {
            store: self.store.max(other.store),
            snapshot: self.snapshot.max(other.snapshot),
            entries: self.entries.max(other.entries),
            audit: self.audit.max(other.audit),
            journal: self.journal.max(other.journal),
        }
    }
}

/// The parts of a node that end with its process.
struct NodeProcess {
    controller: Controller,
    store: RedbStore,
    archive: Archive,
    scribe: JournalRecorder,
    journal: JournalThread,
}

/// A node, which may be running or down.
pub(super) struct Node {
    id: MemberId,
    dir: PathBuf,
    cluster: Arc<Cluster>,
    text: Arc<str>,
    life: Option<NodeProcess>,
    /// The number of times that its process has started.
    pub(super) lives: u32,
    pub(super) wake: Moment,
    pub(super) view: Option<Arc<View>>,
    snapshot: u64,
    /// The first and last index of the log on disk.
    log: (u64, u64),
}

impl Node {
    /// Creates a stopped node whose data is in `dir`.
    pub(super) fn new(id: MemberId, dir: PathBuf, cluster: &Arc<Cluster>, text: &str) -> Self {
        Self {
            id,
            dir,
            cluster: Arc::clone(cluster),
            text: Arc::from(text),
            life: None,
            lives: 0,
            wake: Moment::ZERO,
            view: None,
            snapshot: 0,
            log: (1, 0),
        }
    }

    pub(super) const fn lives(&self) -> bool {
        self.life.is_some()
    }

    pub(super) fn controller(&self) -> Option<&Controller> {
        self.life.as_ref().map(|life| &life.controller)
    }

    /// Starts the process. Returns the time until it had applied all entries known to be committed,
    /// and its first outputs.
    pub(super) fn start(&mut self, now: Moment) -> (Duration, Vec<Output>) {
        let began = Instant::now();
        let identity = Identity {
            cluster: self.cluster.name.to_string(),
            member: self.id,
            members: self.cluster.members.keys().copied().collect(),
        };
        let mut store = open_dir(&self.dir, &identity).unwrap();
        let recovered = store.recover().unwrap();
        let commit = recovered.hard_state.commit;
        let floor = recovered.floor().0;
        self.log = (
            recovered.entries.first().map_or(floor + 1, |entry| entry.index),
            recovered.entries.last().map_or(floor, |entry| entry.index),
        );
        let boot = Boot {
            me: self.id,
            founders: None,
            cluster: Arc::clone(&self.cluster),
            text: Arc::clone(&self.text),
            certificate_until: None,
            recovered,
            seed: 7,
            log_entries: LOG_ENTRIES,
            ruleset: biplane_kernel::ledger::RULESET,
            raise: biplane_kernel::controller::Raise::AtOnce,
            learned: Arc::default(),
        };
        let controller = Controller::start(now, boot.clone()).unwrap();
        let settings = JournalSettings::new(&self.dir, JOURNAL_MIB).expect("it may take room");
        let (scribe, journal) = JournalThread::start(settings, now, boot).unwrap();
        let archive = Archive::open(&self.dir, AUDIT_MIB << 20).unwrap();
        self.life = Some(NodeProcess { controller, store, archive, scribe, journal });
        self.lives += 1;
        self.wake = now;
        let outputs = self.handle(now, Input::TimePassed);
        let applied = self.controller().expect("it lives").ledger().index();
        assert!(
            applied >= commit,
            "{applied} of {commit} entries are applied after the first turn"
        );
        (began.elapsed(), outputs)
    }

    /// Kills the process. Its files remain.
    pub(super) fn kill(&mut self) {
        let Some(NodeProcess { scribe, journal, .. }) = self.life.take() else { return };
        self.view = None;
        drop(scribe);
        journal.join();
    }

    /// Handles an input and journals it, as the production kernel thread does.
    pub(super) fn handle(&mut self, now: Moment, input: Input) -> Vec<Output> {
        let Some(life) = &mut self.life else { return Vec::new() };
        life.scribe.takes(now, &input);
        life.controller.handle(now, input);
        let mut outputs = Vec::new();
        while let Some(output) = life.controller.poll() {
            life.scribe.gives(&output);
            outputs.push(output);
        }
        life.scribe.turned(now, || life.controller.copy());
        let began = Instant::now();
        while life.scribe.waiting() > NOTES_WAITING {
            assert!(began.elapsed() < JOURNAL_LIMIT, "the journal's thread takes nothing");
            std::thread::yield_now();
        }
        outputs
    }

    /// Writes a batch to the disk.
    pub(super) fn persist(&mut self, batch: &PersistBatch) {
        if let Some(snapshot) = &batch.snapshot {
            self.snapshot = snapshot.data.len() as u64;
        }
        if let Some(first) = batch.first_index {
            self.log.0 = first;
        }
        if let Some(last) = batch.entries.last() {
            self.log.1 = last.index;
        }
        self.life.as_mut().expect("it just spoke").store.persist(batch).unwrap();
    }

    /// Appends an applied entry to the audit log.
    pub(super) fn note(&mut self, record: &biplane_kernel::ledger::AuditRecord) {
        self.life.as_mut().expect("it just spoke").archive.append(record).unwrap();
    }

    /// Returns the current storage sizes.
    pub(super) fn sizes(&self) -> Sizes {
        Sizes {
            store: std::fs::metadata(self.dir.join(STORE_FILE)).unwrap().len(),
            snapshot: self.snapshot,
            entries: (self.log.1 + 1).saturating_sub(self.log.0),
            audit: bytes_in(&self.dir.join(AUDIT_DIR)),
            journal: bytes_in(&self.dir.join(JOURNAL_DIR)),
        }
    }
}

fn bytes_in(dir: &Path) -> u64 {
    let Ok(files) = std::fs::read_dir(dir) else { return 0 };
    // The journal's thread may be deleting a file at this moment.
    files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
}
