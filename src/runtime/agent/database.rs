//! An agent's databases. Each step of the state machine goes to a built-in engine, or to the
//! user's hooks.
//!
//! - `steps`: the steps that change the server, and the rule that nothing changes before adoption.
//! - `queries`: `state` and `mark`, which run beside those steps.
//! - `stores`: several stores as one engine. `hook_engine` is that of one with hooks.
//! - `stored`: what the agent's next process needs on disk.
//! - `topology`: the servers' addresses, as far as they may get the login.
//! - `peer`: the exchange with the other plane's agent.
//! - `problems`: where `agent.toml` and the cluster file disagree.
//! - `preflight`: the checks of `biplane database check`.
//! - `storage`: the test that the server's disks take writes.
//! - `review`: the same checks, repeated while the agent runs.
//! - `orders`: maintenance, restarts and rebuilds, and the engine's upkeep between them.

mod hook_engine;
mod orders;
mod peer;
mod preflight;
mod problems;
mod queries;
mod review;
mod steps;
mod storage;
mod stored;
mod stores;
mod topology;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use biplane_database::files::Application;
use biplane_database::{Engine, EngineContext, EngineSettings};
use biplane_io::agent::{AgentStoreError, DatabaseFiles};
use biplane_kernel::lease::{DatabaseEntry, HookKind, LeaseEntry, StoreReports};
use biplane_model::{Address, EngineKind, GroupName, PlaneName};
use biplane_net::secret_hosts::SecretHosts;
use tokio::time::Instant;

use crate::config::{AgentSettings, Hooks};
use hook_engine::HookEngine;
pub(super) use peer::{PeerAsker, answer_peer};
pub use preflight::{PreflightError, preflight};
pub(super) use problems::mismatch;
use queries::Preparation;
use review::Review;
pub(super) use steps::Extent;
use stores::Stores;
pub(super) use stores::store_directory;
use tokio::sync::{RwLock, watch};

use super::guard::GuardedLease;
use super::hooks::HookRunner;
use super::locked;

/// The databases of an agent, each under the name of its group.
pub(super) type Databases = BTreeMap<GroupName, Arc<Database>>;

/// The database server on this host.
#[derive(Debug)]
pub(super) struct Database {
    group: GroupName,
    plane: PlaneName,
    /// `None` if the user's hooks control the server.
    engine: Option<Arc<dyn Engine>>,
    /// The same engine, if it stands for several stores.
    stores: Option<Arc<Stores>>,
    /// The engine that `agent.toml` names.
    kind: EngineKind,
    secret_hosts: SecretHosts,
    hooks: Arc<HookRunner>,
    pub(super) files: DatabaseFiles,
    lease: Arc<GuardedLease>,
    /// The group's last entry in the lease table.
    entry: watch::Sender<Option<LeaseEntry>>,
    /// Whether this process has written the marker of adoption.
    adoption_stored: AtomicBool,
    /// The error of the last `fence`, if it failed.
    fence_error: Mutex<Option<String>>,
    /// The last failure of a step that is retried, until such a step succeeds.
    failure: Mutex<Option<(HookKind, String)>>,
    review: Mutex<Review>,
    /// The reason why the server's disks take no writes, if they do not.
    unwritable: Mutex<Option<String>>,
    /// The start of the test write in progress.
    writing_since: Mutex<Option<Instant>>,
    /// Whether the last reading showed a primary.
    was_primary: AtomicBool,
    /// Whether the last step was a `follow` that succeeded.
    has_followed: AtomicBool,
    /// Held for reading by each step that changes the server.
    steps: RwLock<()>,
    /// The index of the last order that this process has carried out.
    obeyed: Mutex<Option<u64>>,
    preparation: Mutex<Option<Preparation>>,
}

impl Database {
    /// Opens the group's stores, if it has any. This changes nothing on disk. The engine keeps its files in
    /// `directory`, or else in the agent's `data_dir`.
    pub(super) fn open(
        settings: &AgentSettings,
        group: &GroupName,
        hooks: &Arc<HookRunner>,
        lease: Arc<GuardedLease>,
        directory: Option<PathBuf>,
    ) -> Option<Self> {
        let (database, files) =
            (settings.databases.get(group)?, DatabaseFiles::new(&settings.data_dir, group));
        let context = EngineContext {
            plane: settings.plane.clone(),
            directory: directory.unwrap_or_else(|| files.engine_dir()),
        };
        let entry = watch::Sender::new(files.entry().ok().flatten());
        let stores = settings.stores.get(group).map(|stores| {
            let hook_engine =
                |own: &Hooks| HookEngine::new(group.clone(), own.clone(), Arc::clone(hooks));
            Arc::new(Stores::open(
                stores,
                &context,
                hook_engine,
                settings.secret_hosts.clone(),
                entry.subscribe(),
            ))
        });
        let engine = match &stores {
            Some(stores) => Some(Arc::<Stores>::clone(stores) as Arc<dyn Engine>),
            None => database.engine.clone().map(|engine| engine.open(context)),
        };
        Some(Self {
            group: group.clone(),
            plane: settings.plane.clone(),
            engine,
            stores,
            kind: database.engine.as_ref().map_or(EngineKind::Hooks, EngineSettings::kind),
            secret_hosts: settings.secret_hosts.clone(),
            hooks: Arc::clone(hooks),
            entry,
            files,
            adoption_stored: AtomicBool::new(false),
            lease,
            fence_error: Mutex::default(),
            failure: Mutex::default(),
            review: Mutex::default(),
            unwritable: Mutex::default(),
            writing_since: Mutex::default(),
            was_primary: AtomicBool::new(false),
            has_followed: AtomicBool::new(false),
            steps: RwLock::default(),
            preparation: Mutex::default(),
            obeyed: Mutex::default(),
        })
    }

    pub(super) fn create_directories(&self) -> Result<(), AgentStoreError> {
        self.files.create()?;
        self.stores.iter().flat_map(|it| it.names()).try_for_each(|name| {
            let file = store_directory(&self.files.engine_dir(), name);
            std::fs::create_dir_all(&file).map_err(|why| AgentStoreError::File { file, why })
        })
    }

    /// Returns what the last state says about each store, if the controllers know of more than a server.
    pub(super) fn store_reports(&self) -> StoreReports {
        let is_known = self
            .cluster()
            .is_some_and(|it| !it.others.is_empty() || it.engine == EngineKind::Files);
        self.stores.as_ref().filter(|_| is_known).map(|it| it.reports()).unwrap_or_default()
    }

    /// Runs until the future is dropped.
    pub(super) async fn copy_files(self: Arc<Self>, application: Arc<dyn Application>) {
        if let Some(stores) = &self.stores {
            stores.copy_files(&application).await;
        }
    }

    pub(super) fn fence_error(&self) -> Option<String> {
        locked(&self.fence_error).clone()
    }

    /// Checks that the application can start on its files.
    pub(super) async fn prepare_start(&self) -> Result<(), String> {
        let Some(stores) = &self.stores else { return Ok(()) };
        stores.prepare_start().await.map_err(|error| error.0)
    }

    /// Waits until a response that the application has given at `answered_at` may reach its user.
    pub(super) async fn confirm(&self, answered_at: Instant) -> Result<(), String> {
        let stores = self.stores.as_ref().ok_or("agent.toml has no files in this group")?;
        stores.confirm(answered_at).await.map_err(|error| error.0)
    }

    pub(super) async fn await_last_copies(&self) {
        if let Some(stores) = &self.stores {
            stores.await_last_copies().await;
        }
    }

    /// Only now is the position of files final, because they cannot refuse a write.
    pub(super) async fn on_processes_stopped(&self) {
        if let Some(stores) = self.stores.as_ref().filter(|_| self.is_adopted()) {
            stores.close_files().await;
        }
    }

    /// Records the group's entry in a new lease table.
    fn follow_entry(&self, entry: Option<&LeaseEntry>) {
        // A controller that has no state yet sends an empty table.
        if entry.is_some() && self.entry.borrow().as_ref() != entry {
            let discard = |entry: Option<&LeaseEntry>| entry?.database.as_ref()?.discard.clone();
            let before = self.entry.send_replace(entry.cloned());
            // The last `follow` has asked for this permission.
            if discard(entry).is_some() && discard(before.as_ref()).is_none() {
                locked(&self.failure).take_if(|(hook, _)| *hook == HookKind::Follow);
            }
            self.stores.iter().for_each(|it| it.pass_entry_on());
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
