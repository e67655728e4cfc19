//! The agent process: the I/O around the lease state machine. It carries out the state machine's
//! outputs and makes no decisions of its own.
//!
//! A fenced epoch is one whose lease the controllers have revoked. The agent records it on disk,
//! and never renews it.

mod access;
mod database;
mod disk;
mod files;
mod group;
mod guard;
mod hand_over;
mod hooks;
mod isolation;
mod late_units;
mod listen;
mod reload;
mod responder;
mod unheld;
mod units;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_api::client::{KnownControllers, NewestLog, Watch, WatchEvent};
use biplane_io::agent::{AgentStoreError, FenceStore, NoCgroup, PeerKey, WatchdogError};
use biplane_io::packet_filter::{GateError, KernelGate};
use biplane_io::telemetry::Metrics;
use biplane_kernel::lease::{
    Agent, AgentInput, AgentOutput, Holder, HookKind, LeaseEntry, LeaseRecord, PeerRequest,
    ProcessState, Run,
};
use biplane_model::{Concern, ConcernKind, Epoch, GroupName, HolderName, Moment};
use biplane_net::identity::IdentityError;

use crate::config::AgentSettings;
use database::{Extent, PeerAsker};
pub use database::{PreflightError, preflight};
use disk::DiskWatch;
pub use files::FileStore;
use files::Pauser;
use futures_util::FutureExt as _;
use group::{Groups, Stop};
use guard::GuardKeeper;
pub use guard::{GuardInput, run_guard};
pub use hand_over::hand_over;
use hooks::{HookOrder, HookRunner};
use listen::listen;
use reload::Addition;
pub use reload::AgentSource;
use responder::{AgentResponder, Held};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use unheld::UnholdableGroups;
pub(crate) use units::list_of_units;
use watchdog::AgentWatchdog;

use crate::clock::Clock;
use crate::controller_addresses;
use crate::holder_client::{HolderClient, LastRequestError, OccupiedGroups};
use crate::limits::{AGENT_ANSWER, AGENT_INPUTS, AGENT_POLL_EVERY, LAST_COPY, LEASE_ANSWER};
use crate::packet_filter as kernel_gate;
use crate::previous_runs::PreviousRuns;
use crate::service;

/// An error that prevents an agent from starting.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The CA certificate cannot be loaded.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The API token cannot be read.
    #[error(
        "no token in {file} (`token` in agent.toml): {why}; `biplane token create {name} --role gateway --group GROUP` prints one"
    )]
    Token {
        /// The path of the token file.
        file: String,
        why: String,
        /// The agent's name.
        name: HolderName,
    },
    /// The stored state, which records the fenced epochs, cannot be used.
    #[error(transparent)]
    Kept(#[from] AgentStoreError),
    /// The configuration requires a cgroup for hooks, but none is available.
    #[error("hooks cannot be killed as a cgroup: {0}; or write kill_hooks_by = \"process-group\"")]
    Cgroup(#[from] NoCgroup),
    /// The watchdog device cannot be used.
    #[error(transparent)]
    Watchdog(#[from] WatchdogError),
    /// The packet-filter fence cannot be set up.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// The listener for applications cannot be bound.
    #[error("cannot listen at {at}: {why}; {next}")]
    Listen {
        at: String,
        why: std::io::Error,
        /// Advice for the operator.
        next: String,
    },
}

/// Runs an agent until `stop` is cancelled. Its services then keep running under the guard, for the
/// agent's next process. After SIGINT or `systemctl stop`, it stops those without a database before it returns.
///
/// On SIGHUP, the agent takes up the groups that were added to its file. `metrics` is the process's
/// recorder, if it has one.
pub fn run(
    settings: AgentSettings,
    source: AgentSource,
    metrics: Option<Metrics>,
    stop: CancellationToken,
) -> crate::Process<'static, AgentError> {
    Box::pin(async move {
        let running = RunningAgent::start(settings.clone(), &source, metrics).await?;
        let (sender, additions) = mpsc::channel(1);
        let (mut file, path) = (running.file.subscribe(), source.path.clone());
        running.spawn(async move {
            loop {
                let settings = Arc::clone(&file.borrow_and_update());
                hand_over::install(settings, path.clone()).await;
                if file.changed().await.is_err() {
                    return;
                }
            }
        });
        running.spawn(reload::watch(source, settings, sender));
        running.until(stop, additions).await;
        Ok(())
    })
}

/// The state of a started agent.
#[derive(Debug)]
struct RunningAgent {
    settings: Arc<AgentSettings>,
    machine: Arc<Mutex<Agent>>,
    kept: Arc<Mutex<FenceStore>>,
    earlier: Arc<PreviousRuns>,
    hooks: Arc<HookRunner>,
    /// The settings as the last reload has left them.
    file: watch::Sender<Arc<AgentSettings>>,
    held: Held,
    responder: Arc<AgentResponder>,
    /// The last lease table.
    leases: Option<BTreeMap<GroupName, LeaseEntry>>,
    /// Cancelled when a guard with further groups takes over.
    guard_replaced: CancellationToken,
    disk: DiskWatch,
    peers: BTreeMap<GroupName, Arc<PeerAsker>>,
    watchdog: Arc<AgentWatchdog>,
    gate: Option<KernelGate>,
    /// The groups already logged as not covered by the watchdog.
    unwatched: BTreeSet<GroupName>,
    unheld: Arc<UnholdableGroups>,
    holder_client: Arc<HolderClient>,
    inputs: mpsc::Receiver<AgentInput>,
    input_sender: mpsc::Sender<AgentInput>,
    kills: BTreeMap<GroupName, CancellationToken>,
    tasks: TaskTracker,
    /// Cancels the tasks that serve applications and talk to the controllers.
    end: CancellationToken,
    wake: Moment,
}

impl RunningAgent {
    async fn start(
        settings: AgentSettings,
        source: &AgentSource,
        metrics: Option<Metrics>,
    ) -> Result<Self, AgentError> {
        let settings = Arc::new(settings);
        let kept = FenceStore::open(&settings.data_dir)?;
        let hooks = Arc::new(HookRunner::open(Arc::clone(&settings)).await?);
        let groups = group::open(&settings, &hooks, |_| true);
        let mut started = Self::start_with(kept, hooks, &groups, metrics).await;
        match &mut started {
            Ok(agent) => agent.start_guard(Arc::clone(&settings), source, &groups).await,
            Err(why) => {
                // This process held the lock on the data directory, so no other agent would stop
                // services left by an earlier run.
                tracing::error!(
                    "the agent cannot start, and stops services that an earlier agent may have left running: {why}"
                );
                fence_all(&settings, &groups).await;
            }
        }
        started
    }

    async fn start_with(
        mut kept: FenceStore,
        hooks: Arc<HookRunner>,
        groups: &Groups,
        metrics: Option<Metrics>,
    ) -> Result<Self, AgentError> {
        let settings = hooks.settings();
        let held = with_groups(Held::default(), groups, &settings)?;
        let watchdog = Arc::new(AgentWatchdog::new(settings.watchdog.clone())?);
        let newest = NewestLog::default();
        newest.remember(settings.groups.keys().filter_map(|group| kept.fenced(group)));
        let known = KnownControllers::load(settings.controllers.clone(), Some(&settings.data_dir));
        let client = |answer| {
            let client = access::client(&settings, answer);
            client.map(|client| Arc::new(client.sharing(&newest).learning(&known)))
        };
        let (follows, speaks) = (client(AGENT_ANSWER)?, client(LEASE_ANSWER)?);
        let run = new_run();
        let holder = Holder { name: settings.name.clone(), run };
        // Block all traffic that the configuration names, even if an earlier process left it open.
        let gate = kernel_gate::start_closed(settings.kernel_gate.as_ref(), &holder).await?;
        let now = Clock.now();
        let mut machine =
            Agent::new(&holder, &settings.plane, BTreeMap::new(), settings.first_fence, now);
        if let Some((_, timeout)) = settings.watchdog {
            machine = machine.with_watchdog(timeout);
        }
        // Its first turn has only asked for the next.
        while machine.poll().is_some() {}
        let unmanaged = find_unmanaged(groups).await;
        for group in groups.keys() {
            add_to_machine(&mut machine, group, &settings, &held, &kept);
        }
        unmanaged.iter().for_each(|group| machine.spare_processes(group));
        machine.handle(now, AgentInput::TimePassed);
        for group in groups.keys() {
            let Some(right) = machine.right(group, now) else { continue };
            tracing::info!(%group, epoch = %right.epoch, "this agent takes over the running service");
            if let Some(gate) = &gate {
                gate.starts(&(group.clone(), settings.plane.clone()), Some(right.epoch));
            }
        }
        let machine = Arc::new(Mutex::new(machine));
        let (into, inputs) = mpsc::channel(AGENT_INPUTS);
        let tasks = TaskTracker::new();
        let end = CancellationToken::new();
        let unheld = Arc::new(UnholdableGroups::default());
        let last_error = LastRequestError::default();
        let occupied = OccupiedGroups::default();
        let disk = DiskWatch::default();
        let responder = Arc::new(AgentResponder {
            disk: disk.clone(),
            machine: Arc::clone(&machine),
            name: settings.name.clone(),
            plane: settings.plane.clone(),
            hooks: Arc::clone(&hooks),
            data_dir: settings.data_dir.clone(),
            held: Arc::new(Mutex::new(held.clone())),
            occupied: Arc::clone(&occupied),
            watchdog: Arc::clone(&watchdog),
            gate: gate.clone(),
            unheld: Arc::clone(&unheld),
            last_error: LastRequestError::clone(&last_error),
            metrics,
        });
        listen(&settings, Arc::clone(&responder), &tasks, &end).await?;
        // Record this run after the last step that can fail, but before any controller learns of
        // it. The next process must know about it.
        let after = kept.begin(run)?;
        let kept = Arc::new(Mutex::new(kept));
        let earlier = Arc::new(PreviousRuns::new(Arc::clone(&kept), after.clone()));
        let file = watch::Sender::new(Arc::clone(&settings));
        let followed = follow(follows.watch(), into.clone(), file.subscribe(), Arc::clone(&unheld));
        tasks.spawn(end.clone().run_until_cancelled_owned(followed));
        let addresses =
            controller_addresses::keep_current(known, Arc::clone(&follows), "agent.toml");
        tasks.spawn(end.clone().run_until_cancelled_owned(addresses));
        tasks.spawn(isolation::run(Arc::clone(&settings), Arc::clone(&follows), end.clone()));
        let reloaded = access::keep_current(Arc::clone(&settings), [follows, Arc::clone(&speaks)]);
        tasks.spawn(end.clone().run_until_cancelled_owned(reloaded));
        let tests = disk.clone().keep_testing(settings.data_dir.clone());
        tasks.spawn(end.clone().run_until_cancelled_owned(tests));
        if let Some(why) = GuardKeeper::children_die().filter(|_| !groups.is_empty()) {
            tracing::warn!("a restart of this agent stops its services: {why}");
        }
        tracing::info!(holder = %holder, plane = %settings.plane, "the agent has started: it runs the fence hooks first");
        let mut agent = Self {
            holder_client: Arc::new(HolderClient {
                client: speaks,
                holder,
                host: settings.host.clone(),
                after,
                gateway: false,
                gate: gate.clone(),
                last_error,
                occupied,
                retry_after_ms: HolderClient::default_retry_after(),
                requests: Mutex::default(),
            }),
            settings,
            machine,
            kept,
            earlier,
            hooks,
            file,
            held,
            responder,
            leases: None,
            guard_replaced: CancellationToken::new(),
            disk,
            peers: BTreeMap::new(),
            watchdog,
            gate,
            unwatched: BTreeSet::new(),
            unheld,
            inputs,
            input_sender: into,
            kills: BTreeMap::new(),
            tasks,
            end,
            wake: now,
        };
        agent.spawn_tasks_of(groups);
        Ok(agent)
    }

    fn spawn_tasks_of(&mut self, groups: &Groups) {
        for (name, group) in groups {
            self.spawn(Arc::clone(group).keep_tending());
            let Some((database, key)) = group.database.as_ref().zip(self.held.key.clone()) else {
                continue;
            };
            self.spawn(Arc::clone(database).store_entries());
            self.spawn(
                Arc::clone(database)
                    .mark_drills(Arc::clone(&self.machine), self.input_sender.clone()),
            );
            self.spawn(Arc::clone(database).keep_reviewing());
            self.spawn(Arc::clone(database).keep_tending());
            self.spawn(hand_over::keep_updating(
                Arc::clone(&self.settings),
                name.clone(),
                Arc::clone(database),
            ));
            self.spawn(Arc::clone(database).keep_testing_storage());
            let (machine, inputs) = (Arc::clone(&self.machine), self.input_sender.clone());
            let pauser =
                Pauser::new(name.clone(), &database.files, machine, inputs, self.end.clone());
            self.spawn(Arc::clone(database).copy_files(Arc::new(pauser)));
            self.peers.insert(
                name.clone(),
                Arc::new(PeerAsker::new(Arc::clone(database), key, self.gate.clone())),
            );
        }
    }

    /// Keeps a guard running. An earlier one exits when it sees this one.
    async fn start_guard(
        &mut self,
        settings: Arc<AgentSettings>,
        source: &AgentSource,
        groups: &Groups,
    ) {
        if groups.is_empty() {
            return;
        }
        std::mem::take(&mut self.guard_replaced).cancel();
        let keeper = GuardKeeper::start(settings, source, groups).await;
        let kept = self.guard_replaced.clone().run_until_cancelled_owned(keeper.keep_running());
        self.spawn(async move { _ = kept.await });
    }

    /// Takes up the groups that a reload has added. The others keep their leases.
    async fn add_groups(&mut self, Addition { file, source }: Addition) -> Result<(), AgentError> {
        let settings = Arc::new(file.clone());
        let added = group::open(&file, &self.hooks, |name| !self.held.groups.contains_key(name));
        let held = with_groups(self.held.clone(), &added, &settings)?;
        if self.settings.listen.is_none() {
            let only_tcp = AgentSettings { socket: None, ..file.clone() };
            listen(&only_tcp, Arc::clone(&self.responder), &self.tasks, &self.end).await?;
        }
        self.start_guard(Arc::clone(&settings), &source, &held.groups).await;
        let unmanaged = find_unmanaged(&added).await;
        self.hooks.set_settings(Arc::clone(&settings));
        for name in added.keys() {
            tracing::info!(group = %name, "the agent takes up this group");
            add_to_machine(&mut locked(&self.machine), name, &file, &held, &locked(&self.kept));
        }
        unmanaged.iter().for_each(|group| locked(&self.machine).spare_processes(group));
        locked(&self.responder.held).clone_from(&held);
        (self.settings, self.held) = (settings, held);
        self.file.send_replace(Arc::new(file));
        self.spawn_tasks_of(&added);
        Ok(())
    }

    async fn until(mut self, stop: CancellationToken, mut additions: mpsc::Receiver<Addition>) {
        let mut leaves = false;
        let mut interrupt = signal(SignalKind::interrupt()).ok();
        // Maximum time between clock checks and between keep-alives to the service manager.
        let look =
            service::watched_every().map_or(AGENT_POLL_EVERY, |every| every.min(AGENT_POLL_EVERY));
        let mut alive = service::watched_every().map(|every| (Clock.now(), every));
        service::ready();
        loop {
            self.carry_out();
            if let Some((at, every)) = alive.filter(|(at, _)| *at <= Clock.now()) {
                service::alive();
                alive = Some((at.max(Clock.now()) + every, every));
            }
            if leaves && locked(&self.machine).is_over() {
                break;
            }
            // Tokio's timers do not count time in suspend, but leases do, so cap the sleep.
            let wait = self.wake.since(Clock.now()).min(look);
            let input = tokio::select! {
                () = stop.cancelled(), if !leaves => {
                    leaves = true;
                    service::stopping();
                    let is_interrupted = interrupt.as_mut().is_some_and(|it| it.recv().now_or_never().is_some());
                    self.farewell(is_interrupted).await
                }
                Some(input) = self.inputs.recv() => input,
                Some(addition) = additions.recv(), if !leaves => {
                    if let Err(why) = self.add_groups(addition).await {
                        tracing::error!("the new groups need a restart, after this is repaired: {why}");
                    }
                    self.leases.clone().map_or(AgentInput::TimePassed, AgentInput::Followed)
                }
                () = tokio::time::sleep(wait) => AgentInput::TimePassed,
            };
            let follows = matches!(input, AgentInput::Followed(_));
            if let AgentInput::Followed(leases) = &input {
                self.leases = Some(leases.clone());
                self.holder_client.follow(leases);
                for (group, database) in &self.held.databases {
                    database.follow_and_review(leases.get(group));
                }
                for (name, group) in &self.held.groups {
                    group
                        .units()
                        .zip(leases.get(name))
                        .inspect(|(units, entry)| units.follow(entry));
                }
            }
            if let AgentInput::HookEnded {
                group,
                hook: HookKind::Fence | HookKind::Deactivate,
                well: true,
            } = &input
                && let Some(group) = self.held.groups.get(group)
            {
                group.lease.remove();
            }
            for (name, units) in
                self.held.groups.iter().filter_map(|(name, it)| Some((name, it.units()?)))
            {
                locked(&self.machine).note_units(name, &units.facts());
            }
            // The clock must be read after the input was received.
            locked(&self.machine).handle(Clock.now(), input);
            if follows {
                self.warn_about_unwatched_groups();
            }
            self.unheld.check_stored_epochs(
                &locked(&self.machine),
                &self.settings.data_dir,
                Clock.now(),
            );
        }
        let last_copies = futures_util::future::join_all(
            self.held.databases.values().map(|it| it.await_last_copies()),
        );
        if tokio::time::timeout(LAST_COPY, last_copies).await.is_err() {
            tracing::warn!(
                "the last copy of the files has not ended within {LAST_COPY:?}, and is given up"
            );
        }
        self.end.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        self.hooks.close();
        if let Some(socket) = &self.settings.socket {
            let _ = std::fs::remove_file(socket);
        }
        let handed_over = self.lease_records();
        if handed_over.is_empty() {
            tracing::info!("the agent has stopped its services");
        } else {
            self.watchdog.release();
        }
        for (group, record) in handed_over {
            if record.stopped_by() == Moment::NEVER {
                tracing::info!(%group, "the service keeps running: its lease has no end");
                continue;
            }
            let left = record.stop_at().since(Clock.now());
            tracing::info!(%group, ?left, "the service keeps running: the guard stops it unless an agent takes over in time");
        }
    }

    /// Returns the input that ends this process. A service may keep running only under a guard.
    async fn farewell(&self, is_interrupted: bool) -> AgentInput {
        // No next process comes, so the files need their last copy from this one.
        let is_last =
            !FileStore::all(&self.settings).is_empty() && hand_over::is_shutting_down().await;
        let hands_over = !is_last
            && GuardKeeper::children_die().is_none()
            && self.held.groups.values().all(|it| it.lease.check_stored().is_ok())
            && guard::runs(&self.settings.data_dir);
        if !hands_over {
            return AgentInput::Leave;
        }
        if !is_interrupted && !hand_over::is_stopped_for_good().await {
            return AgentInput::Restart;
        }
        // Without a guarantee, a primary's lease has no end, so the guard would never stop it.
        let runs_alone = |(group, record): &(&GroupName, LeaseRecord)| {
            self.held.databases.contains_key(*group) && record.stopped_by() == Moment::NEVER
        };
        if self.lease_records().iter().any(runs_alone) {
            AgentInput::Leave
        } else {
            AgentInput::HandOver
        }
    }

    /// Returns the leases of the services that may be running.
    fn lease_records(&self) -> Vec<(&GroupName, LeaseRecord)> {
        let machine = locked(&self.machine);
        self.held
            .groups
            .keys()
            .filter_map(|group| Some((group, machine.lease_record(group)?)))
            .collect()
    }

    /// Runs `task` until it ends, or the agent does.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(self.end.clone().run_until_cancelled_owned(task));
    }

    /// Logs each group that the watchdog has stopped covering since the last call.
    fn warn_about_unwatched_groups(&mut self) {
        let machine = locked(&self.machine);
        let unwatched = machine.groups().filter(|group| machine.is_watched(group) == Some(false));
        let unwatched: BTreeSet<GroupName> = unwatched.cloned().collect();
        drop(machine);
        for group in unwatched.difference(&self.unwatched) {
            tracing::warn!(%group, "the watchdog does not cover this group: watchdog_timeout must be less than the lease's length, and more than length − stop");
        }
        self.unwatched = unwatched;
    }

    fn carry_out(&mut self) {
        // The guard must know of a lease before anything is started under it.
        for (group, record) in self.lease_records() {
            self.held.groups[group].lease.store(record);
        }
        loop {
            let output = locked(&self.machine).poll();
            match output {
                None => return,
                Some(AgentOutput::WaitUntil(at)) => self.wake = at,
                Some(AgentOutput::Run { group, hook, epoch, reason, by, commits_wait }) => {
                    self.run_hook(HookOrder { group, hook, epoch, reason, by, commits_wait });
                }
                Some(AgentOutput::Kill { group }) => {
                    if let Some(kill) = self.kills.get(&group) {
                        kill.cancel();
                    }
                }
                Some(AgentOutput::Pet { by }) => self.watchdog.pet(by),
                Some(AgentOutput::Disarm) => self.watchdog.disarm(),
                Some(AgentOutput::ReadState { group }) => self.read_state(group),
                Some(AgentOutput::AskPeer(request)) => self.ask_peer(*request),
                Some(AgentOutput::Keep { group, epoch }) => self.persist_fenced_epoch(group, epoch),
                Some(AgentOutput::Processes(reports)) => {
                    let reports = reports.into_iter().map(|(name, report)| {
                        let error =
                            self.held.groups.get(&name).and_then(|group| match report.state {
                                ProcessState::FenceFailed => group.fence_error(),
                                _ => group.error(),
                            });
                        (name, report.with_error(error))
                    });
                    self.send_to_controllers(AgentOutput::Processes(reports.collect()));
                }
                Some(outgoing) => self.send_to_controllers(outgoing),
            }
        }
    }

    fn read_state(&self, group: GroupName) {
        let Some(database) = self.held.databases.get(&group).cloned() else { return };
        let into = self.input_sender.clone();
        let disk = self.disk.concern();
        let units = self.held.groups.get(&group).and_then(|it| it.problem());
        let units = units.map(|why| Concern::new(ConcernKind::Error, why, ""));
        self.spawn(async move {
            let mut state = database.noted_state().await;
            state.concerns.extend(disk.into_iter().chain(units));
            let (local, stores) = (database.local_facts(), database.store_reports());
            let _ = into
                .send(AgentInput::ServerRead { group, state: Box::new(state), local, stores })
                .await;
        });
    }

    fn ask_peer(&self, request: PeerRequest) {
        let Some(peer) = self.peers.get(&request.group).cloned() else { return };
        let into = self.input_sender.clone();
        self.spawn(async move {
            if let Some(reply) = peer.ask(request).await {
                let _ = into.send(AgentInput::PeerReplied(Box::new(reply))).await;
            }
        });
    }

    fn run_hook(&mut self, order: HookOrder) {
        let HookOrder { group, hook, epoch, .. } = order.clone();
        let kill = CancellationToken::new();
        let into = self.input_sender.clone();
        if hook != HookKind::Asynchronous {
            self.kills.insert(group.clone(), kill.clone());
        }
        let parts = self.held.groups.get(&group).cloned();
        let stop = match &*locked(&self.machine) {
            machine if machine.spares_processes(&group) => Stop::Spared,
            machine if machine.are_processes_stopped(&group) => Stop::Done,
            _ => Stop::All,
        };
        let extent =
            if locked(&self.machine).is_revoked(&group) { Extent::Site } else { Extent::OwnServer };
        let stops = matches!(hook, HookKind::Deactivate | HookKind::Fence);
        let gate = self.gate.clone().filter(|_| stops);
        let way = (group.clone(), self.settings.plane.clone());
        if let (Some(gate), HookKind::Activate) = (&self.gate, hook) {
            gate.starts(&way, epoch);
        }
        self.tasks.spawn(async move {
            let well = match parts {
                Some(parts) => parts.run(order, extent, stop, kill).await,
                None => false,
            };
            // A service counts as stopped only once the packet-filter fence blocks its traffic.
            let well = well
                && match gate {
                    Some(gate) => gate.close(way).await.is_ok(),
                    None => true,
                };
            let _ = into.send(AgentInput::HookEnded { group, hook, well }).await;
        });
    }

    /// Persists the fenced epoch, retrying until it succeeds. The stop is not reported to the
    /// controllers before that.
    fn persist_fenced_epoch(&self, group: GroupName, epoch: Epoch) {
        let kept = Arc::clone(&self.kept);
        let into = self.input_sender.clone();
        let end = self.end.clone();
        self.tasks.spawn(end.run_until_cancelled_owned(async move {
            loop {
                let kept = Arc::clone(&kept);
                let name = group.clone();
                let write = move || locked(&kept).keep(&name, epoch);
                match tokio::task::spawn_blocking(write).await {
                    Ok(Ok(())) => break,
                    Ok(Err(error)) => {
                        tracing::error!(%group, "cannot save which epoch was fenced: {error}; trying again")
                    }
                    Err(error) => tracing::error!(%group, "cannot save which epoch was fenced: {error}; trying again"),
                }
                tokio::time::sleep(AGENT_ANSWER).await;
            }
            let _ = into.send(AgentInput::Kept { group, epoch }).await;
        }));
    }

    /// Sends a request to the controllers. The state machine repeats requests that get no response.
    fn send_to_controllers(&self, outgoing: AgentOutput) {
        let speaker = Arc::clone(&self.holder_client);
        let into = self.input_sender.clone();
        let end = self.end.clone();
        let settings = Arc::clone(&self.settings);
        let earlier = Arc::clone(&self.earlier);
        self.tasks.spawn(end.run_until_cancelled_owned(async move {
            let plane = &settings.plane;
            if let Some(input) = speaker.send_request(plane, outgoing).await {
                let seats = settings.groups.keys().map(|group| (plane.clone(), group.clone()));
                earlier.handle_response(plane, &input, &seats.collect()).await;
                let _ = into.send(input).await;
            }
        }));
    }
}

/// Returns the groups whose units run, although no agent has started them.
async fn find_unmanaged(groups: &Groups) -> Vec<GroupName> {
    let looks = groups
        .iter()
        .map(async |(name, group)| group.units()?.find_unmanaged().await.then(|| name.clone()));
    futures_util::future::join_all(Vec::from_iter(looks)).await.into_iter().flatten().collect()
}

/// Fences every group in turn, except one whose lease lasts and whose guard runs.
async fn fence_all(settings: &AgentSettings, groups: &Groups) {
    for (group, parts) in groups {
        if parts.lease.lasts() && guard::runs(&settings.data_dir) {
            tracing::warn!(%group, "the service keeps running until its lease ends");
            continue;
        }
        let (hook, reason) = (HookKind::Fence, "the agent cannot start");
        let by = Clock.now() + settings.first_fence;
        let order =
            HookOrder { group: group.clone(), hook, epoch: None, reason, by, commits_wait: false };
        let kill = CancellationToken::new();
        let fence = parts.run(order, Extent::OwnServer, parts.stop_without_lease(), kill.clone());
        within(settings.first_fence, &kill, fence).await;
    }
}

/// Waits for `step`, and cancels `kill` if that takes longer than `time_limit`.
async fn within<T>(
    time_limit: Duration,
    kill: &CancellationToken,
    step: impl Future<Output = T>,
) -> T {
    tokio::pin!(step);
    if let Ok(result) = tokio::time::timeout(time_limit, &mut step).await {
        return result;
    }
    kill.cancel();
    step.await
}

/// Adds `groups` to `held`, and creates what they need on disk.
fn with_groups(
    mut held: Held,
    groups: &Groups,
    settings: &AgentSettings,
) -> Result<Held, AgentError> {
    for (name, group) in groups {
        held.groups.insert(name.clone(), Arc::clone(group));
        group.lease.files.create()?;
        let Some(database) = &group.database else { continue };
        database.create_directories()?;
        held.databases.insert(name.clone(), Arc::clone(database));
    }
    if held.key.is_none() && !held.databases.is_empty() {
        held.key = Some(Arc::new(PeerKey::open(&settings.data_dir)?));
    }
    Ok(held)
}

fn add_to_machine(
    machine: &mut Agent,
    group: &GroupName,
    file: &AgentSettings,
    held: &Held,
    kept: &FenceStore,
) {
    let (fenced, key) =
        (kept.fenced(group), held.key.as_deref().map(PeerKey::public).unwrap_or_default());
    machine.add_group(
        group,
        fenced,
        held.databases.get(group).map(|it| it.setup(key, fenced.is_some())),
    );
    let parts = &held.groups[group];
    // What a hook has started may have ended with the last process.
    if let Some(record) = parts
        .lease
        .record()
        .filter(|_| parts.units().is_some() || GuardKeeper::children_die().is_none())
    {
        machine.adopt_service(group, &record);
    }
    if let Some(rule) = file.groups.get(group).and_then(|it| it.check_rule) {
        machine.add_check(group, rule);
    }
    if let Some(application) = file.applications.get(group) {
        machine.add_processes(group, application.limits);
    }
    if let Some(units) = parts.units() {
        machine.note_units(group, &units.facts());
    }
}

/// Returns a run id of 128 random bits, so that the controllers can tell any two processes apart,
/// even if they have the same holder name.
fn new_run() -> Run {
    let bytes = Clock.entropy();
    let mut first = [0; 16];
    first.copy_from_slice(&bytes[..16]);
    Run(u128::from_le_bytes(first))
}

fn locked<T>(machine: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    machine.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Forwards lease updates from the controllers to the state machine.
async fn follow(
    mut watch: Watch,
    into: mpsc::Sender<AgentInput>,
    file: watch::Receiver<Arc<AgentSettings>>,
    unheld: Arc<UnholdableGroups>,
) {
    let mut lost = false;
    while let Some(event) = watch.next().await {
        match event {
            WatchEvent::Table(table) => {
                if std::mem::take(&mut lost) {
                    tracing::info!("connected to a controller again");
                }
                let file = Arc::clone(&file.borrow());
                unheld.judge(&Vec::from_iter(file.groups.keys().cloned()), &table);
                unheld.judge_databases(&file, &table);
                let _ = into.send(AgentInput::Followed(table.leases)).await;
            }
            // Only full route tables carry leases.
            WatchEvent::Route { .. } | WatchEvent::Names(_) => {}
            WatchEvent::Lost { controller, why } => {
                if !std::mem::replace(&mut lost, true) {
                    tracing::warn!(%controller, "lost a controller: {why}; trying others. Without one, leases expire");
                }
            }
        }
    }
}
