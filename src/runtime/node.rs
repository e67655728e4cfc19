//! A controller process (node): the kernel's runtime and the servers around it.

pub mod audit_thread;
pub mod backend;
pub(crate) mod backups;
pub(crate) mod boot;
pub mod charts;
pub mod check_authorities;
pub(crate) mod cluster_file;
pub mod console_certificate;
pub(crate) mod credentials;
pub(crate) mod disk_room;
pub mod dns;
pub(crate) mod dns_gauges;
pub mod effects;
pub mod events;
pub mod following;
pub mod gauges;
pub(crate) mod identity;
pub mod inbox;
pub mod journal_recorder;
pub mod journal_thread;
pub mod kernel_thread;
pub(crate) mod known_names;
pub(crate) mod learned;
pub(crate) mod listener;
pub mod outputs;
mod overload;
pub mod parties;
pub mod parts;
pub mod persist_thread;
pub(crate) mod pull;
pub(crate) mod raise_backup;
pub mod replies;
pub(crate) mod roster;
pub(crate) mod routes;
pub mod secrets;
pub mod shell;
mod sleeping_names;
pub mod test_alarm;
mod threads;
pub(crate) mod upkeep;
pub(crate) mod visitors;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use arc_swap::{ArcSwap, ArcSwapOption};
use biplane_api::{self as api, ApiSettings, Backend as _};
use biplane_config::ClusterText;
use biplane_io::dns::{DnsServer, Published, Transfers, ask_epoch};
use biplane_io::probe::{ProbeRunner, Programs};
use biplane_io::telemetry::Metrics;
use biplane_io::transport::{Transport, TransportSettings};
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Member};
use biplane_model::{Incarnation, Lineage, MemberName, NotifyName};
use biplane_net::headers::HeaderError;
use biplane_net::identity::{CompanyError, IdentityError, peer_observer, token_hash};
use biplane_net::names::Names;
use biplane_storage::{StoreError, WatchedStore};
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use self::backend::NodeBackend;
use self::boot::{boot, open_store};
use self::credentials::ReloadableCredentials;
use self::dns::{start_dns, stop_dns};
use self::effects::{AskDns, Tools};
use self::following::{Follower, ZonePublisher};
use self::identity::IntegrityChecks;
use self::journal_thread::JournalSettings;
use crate::clock::Clock;
use crate::config::NodeSettings;
use crate::limits::{DESCRIPTORS, FULL_PAUSE, INCOMING, PROBED, WATCH_KEEP_ALIVE};
pub use listener::Listener;

use self::listener::help;
use self::outputs::Publish;
use self::parties::Parties;
use self::parts::{NodeParts, check_certificate_against_log};
use self::pull::{self as node_pull, Pull};
use self::shell::{Shell, ShellError, ShellParts};
use self::threads::Threads;
use crate::descriptors;
use crate::path_checks::controller::ControllerChecks;
use crate::service;

/// An error that prevents a controller from starting, or makes it exit.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The controller is not in the cluster file.
    #[error("the cluster file has no controller `{0}`: check `controller` in controller.toml")]
    NoMember(MemberName),
    /// `controller.toml` configures a server, but the cluster file makes this member a witness.
    #[error(
        "controller.toml has `{key}`, and controller `{member}` is a witness, which serves neither DNS nor the API: remove it"
    )]
    Witness {
        member: MemberName,
        /// The offending key of `controller.toml`.
        key: &'static str,
    },
    /// A certificate, key or token file cannot be used.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A password or a header for a receiver of alarms cannot be used.
    #[error("[notify.{name}] in controller.toml: {error}")]
    Receiver { name: NotifyName, error: HeaderError },
    /// The token or the authority of a receiver of alarms cannot be used.
    #[error(
        "{why}: put what the receiver has issued into that file, or correct `{key}` in [notify.{name}] of controller.toml"
    )]
    ReceiverFile { name: NotifyName, key: &'static str, why: String },
    /// The proxy's password cannot be used.
    #[error("`basic_auth` in [proxy] of controller.toml: {0}")]
    Proxy(HeaderError),
    /// The console's certificate cannot be used.
    #[error("{0}")]
    Console(CompanyError),
    /// The TSIG keys of the secondaries cannot be used.
    #[error("{0}")]
    Secondaries(dns::SecondariesError),
    /// The store cannot be opened.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The disk was full and has space again, which needs a restart.
    #[error(
        "the disk was full and has free space again: this process exits, so that its supervisor restarts it. Without a supervisor, start the controller again"
    )]
    RoomAgain,
    /// The controller has been removed from the cluster.
    #[error(
        "this controller was replaced, or its admission was cancelled, or its cluster was restored: it never starts again. Disable its service, and remove its data directory"
    )]
    Replaced,
    /// A listener cannot be bound.
    #[error("cannot listen at {address} for {}: {error}. {}", listener.0, help(error, listener))]
    Listen { listener: Listener, address: SocketAddr, error: io::Error },
    /// The threads of the pull interfaces cannot be started.
    #[error("cannot start the threads of the pull interfaces: {0}")]
    PullThreads(io::Error),
    /// The kernel's runtime cannot be started.
    #[error(transparent)]
    Shell(#[from] ShellError),
}

/// The API server of a running controller.
#[derive(Debug)]
struct Api {
    address: SocketAddr,
    task: JoinHandle<()>,
    threads: Threads,
}

/// A running controller.
#[derive(Debug)]
pub struct Node {
    shell: Shell,
    dns: Option<Arc<DnsServer>>,
    api: Option<Api>,
    pull: Option<Pull>,
    stop: CancellationToken,
    /// Keeps the DNS answers current while the kernel is behind.
    _follower: Option<AbortOnDropHandle<()>>,
    /// The background tasks: the cache of host names, the watch for overload, and those of
    /// `start_background_tasks`.
    _tasks: Vec<AbortOnDropHandle<()>>,
    _probe_threads: Threads,
    /// Tracks which client uses which certificate or token.
    parties: Arc<Parties>,
    /// Whether the disk is full.
    full: watch::Receiver<bool>,
}

/// Runs a controller until `stop` is cancelled, then shuts it down gracefully. `text` is the source
/// of the cluster file. See [`crate::shutdown`] for `stop`.
/// The `[notify]` tables of `file`, from which `settings` were read, are reloaded.
pub fn run<'a>(
    file: &'a Path,
    settings: &'a NodeSettings,
    cluster: Arc<Cluster>,
    text: Arc<str>,
    metrics: Option<Metrics>,
    stop: CancellationToken,
) -> crate::Process<'a, NodeError> {
    // Reload only a regular file, because a pipe can be read only once.
    let file = Some(file).filter(|file| file.is_file());
    Box::pin(run_until_stopped(file, settings, cluster, text, metrics, stop))
}

async fn run_until_stopped(
    node_file: Option<&Path>,
    settings: &NodeSettings,
    cluster: Arc<Cluster>,
    text: Arc<str>,
    metrics: Option<Metrics>,
    stop: CancellationToken,
) -> Result<(), NodeError> {
    descriptors::raise_limit("this controller", DESCRIPTORS);
    if roster::was_replaced(&settings.data_dir) {
        return Err(NodeError::Replaced);
    }
    let parts = NodeParts { text, ..NodeParts::read(settings, cluster, metrics)? };
    let data_dir = parts.data_dir.clone();
    let certificates = parts.certificates.clone();
    let console = parts.console.clone().map(|it| tokio::spawn(it.keep_current()));
    let _console = console.map(AbortOnDropHandle::new);
    let secrets =
        parts.secrets.clone().keep_current(node_file.map(Path::to_owned), parts.transfers.clone());
    let _secrets = AbortOnDropHandle::new(tokio::spawn(secrets));
    let reloaded = ReloadableCredentials::of(&parts);
    let node = match Node::start(parts).await {
        // A supervisor restarts the process at once, and would fill the log while the disk is full.
        Err(NodeError::Store(error)) if error.is_full() => {
            tracing::error!("{error}");
            let _ = stop.run_until_cancelled(tokio::time::sleep(FULL_PAUSE)).await;
            return Err(error.into());
        }
        started => started?,
    };
    let views = node.shell.backend().view();
    let file = cluster_file::watch(settings.cluster.clone(), node.shell.inbox(), views);
    let _file = AbortOnDropHandle::new(tokio::spawn(file));
    let reporting =
        credentials::report_to_kernel(reloaded, Arc::clone(&node.parties), node.shell.backend());
    let _certificates = [tokio::spawn(certificates.keep_current()), tokio::spawn(reporting)]
        .map(AbortOnDropHandle::new);
    service::ready();
    let alive = service::watch(Arc::new(node.shell.backend()));
    let alive = AbortOnDropHandle::new(tokio::spawn(alive));
    let room = disk_room::wait_for_space_after_full(&data_dir, node.full.clone());
    let rosters = node.shell.transport().rosters();
    let ended = tokio::select! {
        () = stop.cancelled() => Ok(()),
        _ = room => Err(NodeError::RoomAgain),
        () = rosters.replaced() => {
            if let Err(error) = roster::note_replaced(&data_dir) {
                tracing::warn!("cannot note the replacement in {}: {error}", data_dir.display());
            }
            Err(NodeError::Replaced)
        }
    };
    service::stopping();
    drop(alive);
    let learned = node.view().borrow().as_ref().map(|view| Arc::clone(&view.learned));
    node.leave().await;
    if let Some(learned) = learned {
        learned::save(&data_dir, learned).await;
    }
    ended
}

impl Node {
    /// Opens the store, binds all listeners and starts the kernel.
    pub async fn start(parts: NodeParts) -> Result<Self, NodeError> {
        let (controller, clock) = (parts.member.clone(), Clock);
        let me = controller.id;
        let (store, recovered, founders) = open_store(&parts).await?;
        let joins = founders.is_empty();
        // DNS listens before the kernel has a state. Its zones are awaited, so resolvers get
        // SERVFAIL and turn to another controller.
        let published = Arc::new(ArcSwap::from_pointee(Published {
            cut_off_since: Some(Instant::now()),
            awaited: parts.cluster.zones.keys().cloned().collect(),
            ..Published::default()
        }));
        let dns = start_dns(&parts, Arc::clone(&published))?;
        let zones = Arc::new(ZonePublisher::new(me, Arc::clone(&published)));
        let in_force: ActiveConfig = Arc::default();
        let (transport, incoming) =
            start_transport(&parts, store.lineage()?, Arc::clone(&in_force)).await?;
        let (results, probed) = mpsc::channel(PROBED);
        let names = Names::of_system();
        let settings = parts.probes.clone();
        let name_store = tokio::spawn(names.clone().keep_in(parts.data_dir.clone()));
        let probe_threads = Threads::for_probes().map_err(ShellError::Thread)?;
        let runner = {
            // The runner spawns its tasks on the runtime that is current when it is created.
            let _runtime = probe_threads.handle().enter();
            ProbeRunner::new(settings, move || clock.now(), results, names.clone())
        };
        let tools = tools(&parts, &runner, &names);
        let backlog = runner.backlog();
        let incarnation = recovered.incarnation;
        let (report_full, full) = watch::channel(false);
        let store = WatchedStore::new(store, &parts.data_dir)?;
        let store_check = store.check();
        let shell = Shell::start(ShellParts {
            boot: boot(&parts, recovered, founders),
            clock,
            write: writer(store, report_full),
            transport,
            incoming,
            prober: Box::new(move |order| runner.start(order)),
            probed,
            tools: tools.clone(),
            publish: publisher(Arc::clone(&zones), in_force, parts.transfers.clone()),
            metrics: parts.metrics.clone(),
            audit: (parts.audit_mib > 0).then(|| (parts.data_dir.clone(), parts.audit_mib << 20)),
            journal: JournalSettings::new(&parts.data_dir, parts.journal_mib),
        })?;
        let parties = Arc::new(Parties::new(&parts, shell.transport().guests()));
        let identity = IntegrityChecks {
            name: controller.name.clone(),
            store: store_check,
            clones: shell.transport().clones(),
            parties: Arc::clone(&parties),
        };
        let background = start_background_tasks(&parts, &shell, tools.clone(), identity, joins);
        let overload = tokio::spawn(overload::watch(shell.inbox(), backlog));
        let tasks = background.chain([name_store, overload].map(AbortOnDropHandle::new)).collect();
        let stop = CancellationToken::new();
        let follower = Follower {
            desk: Arc::clone(&zones),
            inbox: shell.inbox(),
            tls: parts.certificates.follow.clone(),
            names: names.clone(),
        };
        let follower = dns.is_some().then(|| AbortOnDropHandle::new(tokio::spawn(follower.run())));
        let serve = async {
            let pull = node_pull::start(&parts, &shell, names.clone())?;
            let backend = NodeBackend {
                desk: Some(zones),
                parties: Some(Arc::clone(&parties)),
                tools: Some(tools),
                ..shell.backend()
            };
            Ok((pull, start_api(&parts, &shell, backend, names, stop.clone()).await?))
        };
        // The kernel's thread runs by now, so a listener that cannot be bound must stop it.
        let (pull, api) = match serve.await {
            Ok(started) => started,
            Err(error) => {
                shell.stop().await;
                stop_dns(dns).await;
                return Err(error);
            }
        };
        if let Some(dns) = &dns {
            tokio::spawn(dns_gauges::write(Arc::downgrade(dns)));
        }
        let node = Self {
            shell,
            dns,
            api,
            pull,
            stop,
            parties,
            full,
            _follower: follower,
            _tasks: tasks,
            _probe_threads: probe_threads,
        };
        node.log_started(&controller, &parts.cluster, incarnation);
        Ok(node)
    }

    fn log_started(&self, controller: &Member, cluster: &Cluster, incarnation: Incarnation) {
        tracing::info!(
            member = %controller.id,
            name = %controller.name,
            cluster = %cluster.name,
            incarnation = incarnation.0,
            members_at = %self.shell.transport().address(),
            dns_at = self.dns.as_ref().map(|dns| tracing::field::display(dns.local_addr())),
            api_at = self.api.as_ref().map(|api| tracing::field::display(api.address)),
            role = controller.role.as_str(),
            "controller started"
        );
    }

    /// Returns a receiver of the last published view.
    pub fn view(&self) -> watch::Receiver<Option<Arc<View>>> {
        self.shell.view()
    }

    /// Returns the address of the DNS server, if there is one.
    pub fn dns_address(&self) -> Option<SocketAddr> {
        self.dns.as_ref().map(|dns| dns.local_addr())
    }

    /// Hands over leadership, closes the listeners and stops. This takes a few seconds at most.
    pub async fn leave(self) {
        if !self.shell.hand_over().await {
            tracing::warn!(
                "stopping before another controller leads: the others will elect a leader"
            );
        }
        let Self { shell, dns, api, pull, stop, .. } = self;
        drop(pull);
        stop.cancel();
        // The API's task cannot fail. If it panicked, shutdown must continue anyway.
        if let Some(api) = api {
            let _ = api.task.await;
            drop(api.threads);
        }
        shell.stop().await;
        stop_dns(dns).await;
        tracing::info!("controller stopped");
    }
}

/// The active configuration, as this controller last published it.
type ActiveConfig = Arc<ArcSwapOption<Cluster>>;

async fn start_transport(
    parts: &NodeParts,
    lineage: Lineage,
    in_force: ActiveConfig,
) -> Result<(Transport, mpsc::Receiver<biplane_io::transport::Incoming>), NodeError> {
    let address = parts.member_listen;
    let peers =
        parts.cluster.members.values().map(|it| roster::peer(it, &parts.cluster.name)).collect();
    let settings = TransportSettings {
        me: parts.member.id,
        cluster: parts.cluster.name.to_string(),
        listen: address,
        peers,
        tls: parts.certificates.member.clone(),
        identify: Arc::clone(&parts.identify),
        lineage,
        observers: Arc::new(move |chain| {
            let cluster = in_force.load_full()?;
            let observers = cluster.observers.values().map(|other| (other.id, &other.name));
            peer_observer(chain, observers, cluster.name.as_str())
        }),
    };
    let (sender, incoming) = mpsc::channel(INCOMING);
    let transport = Transport::start(settings, sender)
        .await
        .map_err(|error| NodeError::Listen { listener: Listener::MEMBERS, address, error })?;
    Ok((transport, incoming))
}

/// Starts the API server. Returns `None` if this controller serves no API.
async fn start_api(
    parts: &NodeParts,
    shell: &Shell,
    backend: NodeBackend,
    names: Names,
    stop: CancellationToken,
) -> Result<Option<Api>, NodeError> {
    let Some(address) = parts.api_listen else { return Ok(None) };
    let (tokens, named) = (parts.secrets.tokens.clone(), parts.secrets.tokens.clone());
    let settings = ApiSettings {
        listen: address,
        tls: Some(parts.certificates.api.clone()),
        company_tls: parts.console.as_ref().map(|console| console.tls.clone()),
        check_token: Arc::new(move |hash, now| tokens.get().check(hash, now)),
        own: parts.certificates.own.clone(),
        has_token: Arc::new(move |name| named.get().has(name)),
        hash_token: token_hash,
        check_certificate: check_certificate_against_log(
            Arc::clone(&parts.check_certificate),
            shell.view(),
        ),
        sso: parts.secrets.single_sign_on(names),
        read_config: Arc::new(read_config),
        with_members_of: biplane_config::with_members_of,
        limits: api::Limits {
            keep_alive: parts.api_limits.keep_alive.min(WATCH_KEEP_ALIVE),
            ..parts.api_limits
        },
    };
    let failed = |error| NodeError::Listen { listener: Listener::API, address, error };
    let threads = Threads::for_api().map_err(failed)?;
    let served = threads.handle().spawn(api::serve(settings, Arc::new(backend), stop));
    let served = served.await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
    let (address, task) = served.map_err(failed)?;
    Ok(Some(Api { address, task, threads }))
}

/// Starts the tasks that run beside the kernel: identity checks, certificate expiries, name
/// resolution, links to controllers, path checks and upkeep.
fn start_background_tasks(
    parts: &NodeParts,
    shell: &Shell,
    tools: Tools,
    identity: IntegrityChecks,
    joins: bool,
) -> impl Iterator<Item = AbortOnDropHandle<()>> + use<> {
    let names = known_names::keep_resolved(tools.names.clone(), shell.backend().view());
    let sleeping = sleeping_names::follow(tools.names.clone(), shell.view());
    let rosters = shell.transport().rosters();
    let links =
        roster::follow(shell.view(), Arc::new(parts.cluster.without_groups()), joins, rosters);
    let paths =
        ControllerChecks::new(shell.view(), tools, parts.transfers.clone(), parts.pull.is_some());
    let expiries = ReloadableCredentials::of(parts).report_expiries(
        shell.transport().guests(),
        shell.view(),
        paths.report(),
    );
    let identity = identity.run(paths.report());
    let tasks = [
        tokio::spawn(identity),
        tokio::spawn(expiries),
        tokio::spawn(names),
        tokio::spawn(sleeping),
        tokio::spawn(links),
        tokio::spawn(paths.run(shell.inbox())),
    ];
    tasks.map(AbortOnDropHandle::new).into_iter().chain(upkeep::start(parts, shell))
}

/// Parses a submitted configuration. Errors name the files of its directory, or else the usual name,
/// `cluster.toml`.
fn read_config(text: &str) -> Result<(Cluster, Vec<String>), String> {
    match ClusterText::received("cluster.toml", text.to_owned()).parse() {
        Ok(checked) => Ok((checked.cluster, checked.warnings)),
        Err(faults) => Err(faults.to_string()),
    }
}

/// Returns the function that writes batches to `store`. It sets `full` when the disk is full.
fn writer(mut store: WatchedStore, full: watch::Sender<bool>) -> shell::WriteBatch {
    Box::new(move |batch| {
        store.persist(batch).map_err(|error| {
            if error.is_full() {
                full.send_replace(true);
            }
            error.to_string()
        })
    })
}

fn tools(parts: &NodeParts, runner: &ProbeRunner, names: &Names) -> Tools {
    let checks = runner.checks();
    let doors = runner.checks();
    let queries = runner.checks();
    Tools {
        names: names.clone(),
        ask_dns: asker(),
        check: Arc::new(move |target| with_error_text(checks.clone().check(target))),
        front_door: Arc::new(move |target| with_error_text(doors.clone().front_door(target))),
        query: Arc::new(move |target, labels| {
            with_error_text(queries.clone().query(target, labels))
        }),
        notifier: parts.secrets.notifier.clone(),
        time: biplane_net::identity::Current::new(Default::default()),
        programs: Programs::new(parts.probes.exec.clone()),
        devices: parts.devices.clone(),
    }
}

/// Boxes a check, and turns its error into the text that the kernel stores in a receipt.
fn with_error_text<T, E: std::error::Error>(
    check: impl Future<Output = Result<T, E>> + Send + 'static,
) -> BoxFuture<'static, Result<T, String>> {
    Box::pin(async move { check.await.map_err(|error| error.to_string()) })
}

fn asker() -> AskDns {
    Arc::new(|server, name, timeout| {
        Box::pin(async move { ask_epoch(server, &name, timeout).await })
    })
}

/// Returns the function that publishes views. It runs on the kernel's thread and must not block.
fn publisher(
    zones: Arc<ZonePublisher>,
    in_force: ActiveConfig,
    transfers: Option<Arc<Transfers>>,
) -> Publish {
    Box::new(move |view| {
        in_force.store(view.cluster.clone());
        match &transfers {
            Some(transfers) => transfers.commit(&view.zones, || zones.show(view)),
            None => zones.show(view),
        }
    })
}

#[cfg(test)]
mod tests;
