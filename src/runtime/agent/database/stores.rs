//! Presents the stores of one group to the agent as one engine (see `biplane_kernel::lease::Store`).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use biplane_database::files::{Application, Files, Order, StoreEntry};
use biplane_database::{Engine, EngineContext, EngineError, EngineSettings, Finding, Topology};
use biplane_kernel::lease::{FilesReply, HookKind, LeaseEntry, Rejoin, StoreReport, StoreReports};
use biplane_model::{
    Concern, DatabaseRole, DatabaseState, EngineKind, Epoch, LocalFacts, MaxLoss, PlaneName,
    Promotions, ServiceName, whole_ms,
};
use biplane_net::secret_hosts::SecretHosts;
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::Instant;

use super::hook_engine::HookEngine;
use super::other_plane;
use super::topology::NoTopology;
use crate::agent::hooks::HookOrder;
use crate::agent::locked;
use crate::config::{StoreEngine, StoreSettings};

/// The roles, from the one that is least ready to serve.
const BY_READINESS: [DatabaseRole; 7] = [
    DatabaseRole::Unresponsive,
    DatabaseRole::Unknown,
    DatabaseRole::Forked,
    DatabaseRole::Rejoining,
    DatabaseRole::Stopped,
    DatabaseRole::Standby,
    DatabaseRole::Primary,
];

#[derive(Debug)]
struct Member {
    name: ServiceName,
    kind: EngineKind,
    engine: Arc<dyn Engine>,
    files: Option<Arc<Files>>,
    hooks: Option<Arc<HookEngine>>,
}

#[derive(Debug)]
pub(super) struct Stores {
    /// Never empty. The first is the group's `Database`.
    members: Vec<Member>,
    plane: PlaneName,
    secret_hosts: SecretHosts,
    entry: watch::Receiver<Option<LeaseEntry>>,
    /// The stores' part of the last `state`.
    reports: Mutex<StoreReports>,
}

/// Returns a store's own directory, which lies beside that of the group's first engine.
pub(in crate::agent) fn store_directory(first: &Path, store: &ServiceName) -> PathBuf {
    first.with_file_name(format!("store-{store}"))
}

impl Stores {
    /// `context` is that of the first store if it is a server. The others get directories beside it.
    pub(super) fn open(
        settings: &[StoreSettings],
        context: &EngineContext,
        hook_engine: impl Fn(&crate::config::Hooks) -> HookEngine,
        secret_hosts: SecretHosts,
        entry: watch::Receiver<Option<LeaseEntry>>,
    ) -> Self {
        let member = |(place, StoreSettings { name, engine }): (usize, &StoreSettings)| {
            let own = store_directory(&context.directory, name);
            let (name, kind) = (name.clone(), engine.kind());
            match engine {
                StoreEngine::BuiltIn(EngineSettings::Files(settings)) => {
                    let files = Files::open(settings.clone(), own);
                    Member {
                        name,
                        kind,
                        engine: Arc::<Files>::clone(&files),
                        files: Some(files),
                        hooks: None,
                    }
                }
                StoreEngine::BuiltIn(settings) => {
                    let directory = if place == 0 { context.directory.clone() } else { own };
                    let engine =
                        settings.clone().open(EngineContext { directory, ..context.clone() });
                    Member { name, kind, engine, files: None, hooks: None }
                }
                StoreEngine::Hooks(hooks) => {
                    let hooks = Arc::new(hook_engine(hooks));
                    Member {
                        name,
                        kind,
                        engine: Arc::<HookEngine>::clone(&hooks),
                        files: None,
                        hooks: Some(hooks),
                    }
                }
            }
        };
        let members = settings.iter().enumerate().map(member).collect();
        let stores = Self {
            members,
            plane: context.plane.clone(),
            secret_hosts,
            entry,
            reports: Mutex::default(),
        };
        stores.pass_entry_on();
        stores
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &ServiceName> {
        self.members.iter().map(|it| &it.name)
    }

    pub(super) fn reports(&self) -> StoreReports {
        locked(&self.reports).clone()
    }

    /// Tells the hooks for which step the next call is.
    pub(super) fn begin(&self, order: &HookOrder) {
        self.members.iter().filter_map(|it| it.hooks.as_ref()).for_each(|it| it.begin(order));
    }

    /// Returns whether a store implements this step.
    pub(super) fn can(&self, hook: HookKind) -> bool {
        self.members.iter().any(|it| it.can(hook))
    }

    /// Sends and receives files, ahead of the databases' commits, until the future is dropped.
    pub(super) async fn copy_files(&self, application: &Arc<dyn Application>) {
        let files = Vec::from_iter(self.files().map(|(_, it)| Arc::clone(it)));
        let copies = files.iter().map(|it| Arc::clone(it).run(Arc::clone(application)));
        let orders = self.members.iter().enumerate().filter_map(|(place, member)| {
            let (name, replication) = (&member.name, member.engine.replication()?);
            let max_loss = move || Some(self.topology_of(place)?.max_loss);
            Some(Order { files: &files, name, replication, max_loss }.keep())
        });
        tokio::join!(join_all(copies), join_all(orders));
    }

    /// Checks that the application can start on its files.
    pub(super) async fn prepare_start(&self) -> Result<(), EngineError> {
        self.all(self.known().filter_map(|(it, _)| Some((it, it.files.as_ref()?.prepare_start()))))
            .await
    }

    /// Waits until a response that the application has given at `answered_at` may reach its user.
    pub(super) async fn confirm(&self, answered_at: Instant) -> Result<(), EngineError> {
        self.all(
            self.known().filter_map(|(it, _)| Some((it, it.files.as_ref()?.confirm(answered_at)))),
        )
        .await
    }

    pub(super) async fn await_last_copies(&self) {
        join_all(self.files().map(|(_, files)| files.await_last_copy())).await;
    }

    fn files(&self) -> impl Iterator<Item = (usize, &Arc<Files>)> {
        self.members.iter().enumerate().filter_map(|(place, it)| Some((place, it.files.as_ref()?)))
    }

    /// Passes the lease table's last entry on.
    pub(super) fn pass_entry_on(&self) {
        let entry = self.entry.borrow().clone();
        for (place, files) in self.files() {
            let of_store =
                entry.as_ref().zip(self.topology_of(place)).and_then(|(entry, topology)| {
                    let database = entry.database.as_ref()?;
                    let other = database.others.get(&self.members[place].name);
                    Some(StoreEntry {
                        own: topology.own,
                        other: topology.other,
                        max_loss: topology.max_loss,
                        is_active: entry.plane.as_ref() == Some(&self.plane),
                        is_adopted: database.adopted,
                        is_awaited: database.catch_up.is_some(),
                        order: (database.files_order.as_deref())
                            .filter(|it| {
                                it.question.store == self.members[place].name
                                    && it.question.is_for(&self.plane)
                            })
                            .map(|it| (it.index, it.question.request.clone())),
                        is_unconfirmed: (database.unconfirmed.as_ref())
                            .is_some_and(|it| it.includes(&self.plane, &self.members[place].name)),
                        rejoins: other
                            .map_or(database.files_rejoin, |it| it.rejoin == Rejoin::Auto),
                    })
                });
            files.set_entry(of_store);
        }
        for (member, topology) in
            self.known().filter(|(it, topology)| self.check_hosts(it, topology).is_ok())
        {
            member.hooks.iter().for_each(|it| it.set_topology(&topology));
        }
    }

    /// Notes that no process writes files any more.
    pub(super) async fn close_files(&self) {
        join_all(self.files().map(|(_, files)| files.fence())).await;
    }

    /// Returns the addresses of the store at `place`, if the cluster file has it.
    fn topology_of(&self, place: usize) -> Option<Topology> {
        let (entry, member) = (self.entry.borrow(), &self.members[place]);
        let database = entry.as_ref()?.database.as_ref()?;
        let (kind, endpoints, max_loss, promotions) = if place == 0 {
            (
                database.engine,
                &database.endpoints,
                database.max_loss,
                database.promotions.clone().unwrap_or_default(),
            )
        } else {
            let store = database.others.get(&member.name)?;
            (store.engine, &store.endpoints, store.max_loss, Promotions::default())
        };
        let (own, (_, other)) = (endpoints.get(&self.plane)?, other_plane(endpoints, &self.plane)?);
        (kind == member.kind).then(|| Topology {
            own: own.clone(),
            other: other.clone(),
            max_loss,
            promotions,
            commits_wait: max_loss == MaxLoss::None && database.catch_up.is_some(),
        })
    }

    /// Returns the stores that the cluster file has. So `agent.toml` can get a new one first.
    fn known(&self) -> impl Iterator<Item = (&Member, Topology)> {
        self.members
            .iter()
            .enumerate()
            .filter_map(|(place, it)| Some((it, self.topology_of(place)?)))
    }

    /// Files go only to a host that has their key. Any other store sends its login.
    fn check_hosts(&self, member: &Member, topology: &Topology) -> Result<(), EngineError> {
        let mut hosts =
            [&topology.own, &topology.other].into_iter().filter(|_| member.files.is_none());
        Ok(hosts
            .try_for_each(|it| self.secret_hosts.check(&it.endpoint()))
            .map_err(NoTopology::from)?)
    }

    fn first(&self) -> &dyn Engine {
        self.members[0].engine.as_ref()
    }

    /// Says which store a text is about, unless that is the first, whose name operators see anyway.
    fn named(&self, member: &Member, text: &str) -> String {
        if member.name == self.members[0].name {
            text.to_owned()
        } else {
            format!("{}: {text}", member.name)
        }
    }

    /// Waits for all steps, so that one failure does not hold the other stores back. Returns the first error.
    async fn all<'a>(
        &self,
        steps: impl Iterator<Item = (&'a Member, impl Future<Output = Result<(), EngineError>>)>,
    ) -> Result<(), EngineError> {
        let (members, steps): (Vec<_>, Vec<_>) = steps.unzip();
        let mut results = members.into_iter().zip(join_all(steps).await);
        results.try_for_each(|(member, result)| {
            result.map_err(|error| EngineError(self.named(member, &error.0)))
        })
    }

    async fn findings(&self, occasion: Occasion) -> Vec<Finding> {
        let mut all = Vec::new();
        for (member, topology) in Vec::from_iter(self.known()) {
            let found = match self.check_hosts(member, &topology) {
                Err(error) => vec![Finding {
                    severity: biplane_database::Severity::Error,
                    text: error.0,
                    advice: String::new(),
                }],
                Ok(()) if occasion == Occasion::Review => member.engine.review(&topology).await,
                Ok(()) => member.engine.preflight(&topology).await,
            };
            all.extend(
                found.into_iter().map(|it| Finding { text: self.named(member, &it.text), ..it }),
            );
        }
        all
    }
}

/// The method of `Engine` that asks for findings.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    Preflight,
    Review,
}

impl Member {
    fn can(&self, hook: HookKind) -> bool {
        self.hooks.as_ref().is_none_or(|it| it.has(hook))
    }
}

#[async_trait]
impl Engine for Stores {
    async fn state(&self) -> DatabaseState {
        let others = self.known().map(|(it, _)| it).filter(|it| it.name != self.members[0].name);
        let members = Vec::from_iter(self.members.first().into_iter().chain(others));
        let states = join_all(members.iter().map(|it| it.engine.state())).await;
        let mut joint = DatabaseState { concerns: Vec::new(), ..states[0].clone() };
        joint.role = BY_READINESS
            .into_iter()
            .find(|role| states.iter().any(|it| it.role == *role))
            .unwrap_or_default();
        joint.streaming = states.iter().all(|it| it.streaming);
        // One permission discards one fork, so they are asked for in turn.
        joint.fork = states
            .iter()
            .find(|it| it.role == DatabaseRole::Forked)
            .unwrap_or(&states[0])
            .fork
            .clone();
        let notes = members
            .iter()
            .zip(&states)
            .filter_map(|(member, it)| Some(self.named(member, it.note.as_ref()?)));
        joint.note = Some(Vec::from_iter(notes).join("; ")).filter(|it| !it.is_empty());
        let mut reports = StoreReports::new();
        for (member, mut state) in members.into_iter().zip(states) {
            joint.concerns.extend(
                state
                    .concerns
                    .drain(..)
                    .map(|it| Concern { text: self.named(member, &it.text), ..it }),
            );
            let copy_ms = member.files.as_ref().and_then(|it| it.copy_time()).map(whole_ms);
            let answer = member.files.as_ref().and_then(|it| it.answer());
            let reply = answer.map(|(index, answer)| Box::new(FilesReply { index, answer }));
            reports.insert(
                member.name.clone(),
                StoreReport { reply, ..StoreReport::new(state.bounded(), copy_ms) },
            );
        }
        *locked(&self.reports) = reports;
        joint
    }

    async fn fence(&self) -> Result<(), EngineError> {
        self.all(self.members.iter().map(|it| (it, it.engine.fence()))).await
    }

    async fn deactivate(&self) -> Result<(), EngineError> {
        self.all(self.members.iter().map(|it| (it, it.engine.deactivate()))).await
    }

    async fn activate(&self, first: &Topology) -> Result<(), EngineError> {
        // A server that has started has written, so whatever can fail is tried before.
        self.all(
            self.known().filter_map(|(it, _)| Some((it, it.files.as_ref()?.check_directories()))),
        )
        .await?;
        // The controllers conclude from the first store that none of the others was promoted.
        let waits = |it: &Topology| first.commits_wait && it.max_loss == MaxLoss::None;
        self.first().activate(&Topology { commits_wait: waits(first), ..first.clone() }).await?;
        for (member, topology) in
            Vec::from_iter(self.known().filter(|(it, _)| it.name != self.members[0].name))
        {
            let activated = member
                .engine
                .activate(&Topology { commits_wait: waits(&topology), ..topology })
                .await;
            activated.map_err(|error| EngineError(self.named(member, &error.0)))?;
        }
        Ok(())
    }

    async fn follow(&self, _: &Topology, discard: Option<&str>) -> Result<(), EngineError> {
        let follow = |(member, topology): (&'_ Member, Topology)| {
            let (allowed, engine) =
                (self.check_hosts(member, &topology), Arc::clone(&member.engine));
            async move {
                allowed?;
                engine.follow(&topology, discard).await
            }
        };
        self.all(self.known().map(|it| (it.0, follow(it)))).await
    }

    async fn set_synchronous(&self, on: bool) -> Result<(), EngineError> {
        // A store that waits may have got a time in `max_loss` since it was told to.
        let waiting = self.reports();
        let takes_part = |(place, member): &(usize, &Member)| {
            let may_lose = self.topology_of(*place).is_none_or(|it| it.max_loss != MaxLoss::None);
            let waits = waiting.get(&member.name).is_some_and(|it| it.state.synchronous);
            !may_lose || (!on && waits)
        };
        let members = Vec::from_iter(self.members.iter().enumerate().filter(takes_part));
        self.all(members.into_iter().map(|(_, it)| (it, it.engine.set_synchronous(on)))).await
    }

    /// A test row has arrived only if every store has it.
    async fn mark(&self, drill: &str, epoch: Epoch) -> Result<BTreeSet<Epoch>, EngineError> {
        let mut common: Option<BTreeSet<Epoch>> = None;
        for member in
            Vec::from_iter(self.known().map(|(it, _)| it).filter(|it| it.can(HookKind::Mark)))
        {
            let marks = member
                .engine
                .mark(drill, epoch)
                .await
                .map_err(|error| EngineError(self.named(member, &error.0)))?;
            common = Some(common.map_or_else(|| marks.clone(), |known| &known & &marks));
        }
        Ok(common.unwrap_or_default())
    }

    async fn preflight(&self, _: &Topology) -> Vec<Finding> {
        self.findings(Occasion::Preflight).await
    }

    async fn review(&self, _: &Topology) -> Vec<Finding> {
        self.findings(Occasion::Review).await
    }

    fn local_facts(&self) -> LocalFacts {
        let mut synchronous = self.known().filter(|(_, it)| it.max_loss == MaxLoss::None);
        let can_begin_synchronous =
            synchronous.all(|(it, _)| it.engine.local_facts().can_begin_synchronous);
        LocalFacts { can_begin_synchronous, ..self.first().local_facts() }
    }

    fn has_process(&self) -> Option<bool> {
        self.first().has_process()
    }

    fn runs_replaced_program(&self) -> bool {
        self.members.iter().any(|it| it.engine.runs_replaced_program())
    }

    fn directories(&self) -> Vec<PathBuf> {
        self.members.iter().flat_map(|it| it.engine.directories()).collect()
    }

    fn unwritable(&self) -> Option<String> {
        self.members.iter().find_map(|it| it.engine.unwritable())
    }

    async fn archive_failure(&self) -> Option<Concern> {
        join_all(self.members.iter().map(|it| it.engine.archive_failure()))
            .await
            .into_iter()
            .flatten()
            .next()
    }

    async fn left_behind(&self) -> Vec<Finding> {
        let mut all = Vec::new();
        for member in &self.members {
            let found = member.engine.left_behind().await.into_iter();
            all.extend(found.map(|it| Finding { text: self.named(member, &it.text), ..it }));
        }
        all
    }

    async fn prepare_move(&self) -> Result<(), EngineError> {
        self.all(self.known().map(|(it, _)| (it, it.engine.prepare_move()))).await
    }

    async fn enforce_bounds(&self) -> Result<(), EngineError> {
        self.all(self.known().map(|(it, _)| (it, it.engine.enforce_bounds()))).await
    }

    async fn tend(&self, _: &Topology) -> Result<(), EngineError> {
        let allowed = self.known().filter(|(it, topology)| self.check_hosts(it, topology).is_ok());
        self.all(allowed.map(|(it, topology)| (it, async move { it.engine.tend(&topology).await })))
            .await
    }

    fn hand_over(&self) -> Result<(), EngineError> {
        self.members.iter().try_for_each(|it| it.engine.hand_over())
    }

    async fn stop_standby(&self) -> Result<(), EngineError> {
        let replaced = self.members[1..].iter().filter(|it| it.engine.runs_replaced_program());
        self.all(replaced.map(|it| (it, it.engine.stop_standby()))).await?;
        self.first().stop_standby().await
    }

    async fn give_up_data(
        &self,
        topology: &Topology,
        discard: Option<&str>,
    ) -> Result<(), EngineError> {
        self.first().give_up_data(topology, discard).await
    }
}
