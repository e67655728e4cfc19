//! An agent's databases. Each step of the state machine goes to a built-in engine, or to the
//! user's hooks.
//!
//! - `steps`: the steps that change the server, and the rule that nothing changes before adoption.
//! - `queries`: `state` and `mark`, which run beside those steps.
//! - `stored`: what the guard and the agent's next process need on disk.
//! - `topology`: the servers' addresses, as far as they may get the login.
//! - `peer`: the exchange with the other plane's agent.
//! - `problems`: where `agent.toml` and the cluster file disagree.
//! - `preflight`: the checks of `biplane database check`.
//! - `storage`: the test that the server's disks take writes.
//! - `review`: the same checks, repeated while the agent runs.
//! - `orders`: maintenance, restarts and rebuilds, and the engine's upkeep between them.

mod orders;
mod peer;
mod preflight;
mod problems;
mod queries;
mod review;
mod steps;
mod storage;
mod stored;
mod topology;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use biplane_database::{Engine, EngineContext, EngineSettings};
use biplane_io::agent::{AgentStoreError, DatabaseFiles};
use biplane_kernel::lease::{DatabaseEntry, HookKind, LeaseEntry};
use biplane_model::{Address, EngineKind, GroupName, PlaneName};
use biplane_net::secret_hosts::SecretHosts;
use tokio::time::Instant;

use crate::config::AgentSettings;
pub(super) use peer::{PeerAsker, answer_peer};
pub use preflight::{PreflightError, preflight};
pub(super) use problems::mismatch;
use review::Review;
pub(super) use steps::Extent;
pub(super) use stored::LeaseRecords;
use tokio::sync::{RwLock, watch};

use super::hooks::HookRunner;

/// The databases of an agent, each under the name of its group.
pub(super) type Databases = BTreeMap<GroupName, Arc<Database>>;

/// The database server on this host.
#[derive(Debug)]
pub(super) struct Database {
    group: GroupName,
    plane: PlaneName,
    /// `None` if the user's hooks control the server.
    engine: Option<Arc<dyn Engine>>,
    /// The engine that `agent.toml` names.
    kind: EngineKind,
    secret_hosts: SecretHosts,
    hooks: Arc<HookRunner>,
    pub(super) files: DatabaseFiles,
    /// The group's last entry in the lease table.
    entry: watch::Sender<Option<LeaseEntry>>,
    /// Whether this process has written the marker of adoption.
    adoption_stored: AtomicBool,
    /// Whether the guard can read the current lease.
    lease_stored: AtomicBool,
    /// The last failure of a step that is retried, until such a step succeeds.
    failure: Mutex<Option<(HookKind, String)>>,
    review: Mutex<Review>,
    /// The reason why the server's disks take no writes, if they do not.
    unwritable: Mutex<Option<String>>,
    /// The start of the test write in progress.
    writing_since: Mutex<Option<Instant>>,
    /// Whether the last reading showed a primary.
    was_primary: AtomicBool,
    /// Held for reading by each step that changes the server.
    steps: RwLock<()>,
    /// The index of the last order that this process has carried out.
    obeyed: Mutex<Option<u64>>,
}

/// Opens the databases in `settings`. This changes nothing on disk.
pub(super) fn open(settings: &AgentSettings, hooks: &Arc<HookRunner>) -> Databases {
    let mut databases = Databases::new();
    for (group, database) in &settings.databases {
        let files = DatabaseFiles::new(&settings.data_dir, group);
        let context =
            EngineContext { plane: settings.plane.clone(), directory: files.engine_dir() };
        let database = Database {
            group: group.clone(),
            plane: settings.plane.clone(),
            engine: database.engine.clone().map(|engine| engine.open(context)),
            kind: database.engine.as_ref().map_or(EngineKind::Hooks, EngineSettings::kind),
            secret_hosts: settings.secret_hosts.clone(),
            hooks: Arc::clone(hooks),
            entry: watch::Sender::new(files.entry().ok().flatten()),
            files,
            adoption_stored: AtomicBool::new(false),
            lease_stored: AtomicBool::new(true),
            failure: Mutex::default(),
            review: Mutex::default(),
            unwritable: Mutex::default(),
            writing_since: Mutex::default(),
            was_primary: AtomicBool::new(false),
            steps: RwLock::default(),
            obeyed: Mutex::default(),
        };
        databases.insert(group.clone(), Arc::new(database));
    }
    databases
}

/// Creates the directories of all databases.
pub(super) fn create_directories(databases: &Databases) -> Result<(), AgentStoreError> {
    databases.values().try_for_each(|database| database.files.create())
}

impl Database {
    /// Records the group's entry in a new lease table.
    fn follow_entry(&self, entry: Option<&LeaseEntry>) {
        // A controller that has no state yet sends an empty table.
        if entry.is_some() && self.entry.borrow().as_ref() != entry {
            self.entry.send_replace(entry.cloned());
        }
    }

    /// Returns what the cluster file says about the database.
    fn cluster(&self) -> Option<Box<DatabaseEntry>> {
        self.entry.borrow().as_ref()?.database.clone()
    }
}

fn other_plane<'a>(
    addresses: &'a BTreeMap<PlaneName, Address>,
    own: &PlaneName,
) -> Option<(&'a PlaneName, &'a Address)> {
    addresses.iter().find(|(plane, _)| *plane != own)
}
