//! Connects a gateway to the cluster: it follows the route table of any live controller, and
//! reports its observations to the controllers.

pub(crate) mod files;
pub(crate) mod lease;
pub mod life;
pub(crate) mod parts;
mod pauses;
pub(crate) mod relay;
mod renewal;
pub(crate) mod stored;
pub(crate) mod ties;
mod unleased;
mod withdrawal;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use biplane_api::client::{ApiClient, ClientTimes, KnownControllers, NewestLog};
use biplane_gateway::{Gateway, GatewayError, Sockets, Successor};
use biplane_io::agent::AgentStoreError;
use biplane_io::packet_filter::{GateError, KernelGate};
use biplane_kernel::controller::RouteTable;
use biplane_kernel::lease::LeaseEntry;
use biplane_model::{GroupName, Incarnation};
use biplane_net::identity::Current;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::files::FilesInUse;
pub use self::files::watched_certificates;
use self::lease::{GatewayLeases, GatewayLocation};
pub use self::renewal::acme_challenges;
use self::renewal::{FirstOrder, Renewal};
use crate::clock::Clock;
pub use crate::gateway::parts::{GatewayParts, GatewayStartError};
use std::collections::BTreeSet;

use self::relay::{NameTableReceiver, Relay, relay_to_controllers};
use self::stored as gateway_stored;
use self::ties::{CancellableTask, follow, forward_hints, render, report, upkeep};
use crate::holder_client::HolderClient;
use crate::limits::{
    DEREGISTER_TIMEOUT, HINT_ANSWER, HINTS, LEASE_ANSWER, REPORT_ANSWER, REPORT_CONNECT,
    TAKEOVER_REQUESTS, WATCH_SILENCE,
};
use crate::path_checks::carrier;
use crate::path_checks::gateway::GatewayCarrier;
use crate::{controller_addresses, packet_filter as kernel_gate, service};

/// Free bytes that a gateway's data directory must have before a new process takes over.
const MIN_FREE_BYTES: usize = 64 << 10;

/// A gateway with its connections to the controllers.
#[derive(Debug)]
pub struct RunningGateway {
    gateway: Arc<Gateway>,
    parts: GatewayParts,
    files: Current<FilesInUse>,
    /// Why the routes on disk are not current, if they are not.
    unsaved: Current<Option<String>>,
    /// Why the gateway gets no certificate by ACME, if it does not.
    not_renewed: Current<Option<String>>,
    renewal: Option<CancellableTask>,
    /// The task that reports the followed routes. It ends before the gateway signs off.
    reporting: Option<CancellableTask>,
    /// The task that checks and reports the paths. It ends before the ports close, because the
    /// controllers know this gateway's addresses from the listeners of its last report.
    checks: Option<CancellableTask>,
    /// Cancels the tasks that run only while the gateway accepts connections, such as reports,
    /// leases and hints (notices to the controllers that connections to a plane fail).
    stop: CancellationToken,
    tasks: TaskTracker,
    /// The task that follows the routes. It runs as long as a connection is open.
    following: CancellableTask,
    /// The tasks that relay the DNS name table (the route that each name follows) to every
    /// controller, so that one that is cut off from the others can still answer DNS.
    name_relay: CancellableTask,
    /// The name table as last received from the controllers.
    names: NameTableReceiver,
    /// The task that saves the routes to disk.
    stored: Option<CancellableTask>,
    followed: watch::Receiver<Arc<RouteTable>>,
    /// All API clients. The first one sends reports.
    clients: Vec<Arc<ApiClient>>,
    kernel_gate: Arc<OnceLock<KernelGate>>,
    /// The client for lease requests, once the gateway holds leases.
    holder_client: Option<Arc<HolderClient>>,
}

impl RunningGateway {
    /// Binds the ports, accepts connections and starts following routes. Needs a tokio runtime. If
    /// no controller is reachable, it serves the stored routes, or nothing until a controller
    /// responds.
    pub fn start(parts: GatewayParts) -> Result<Self, GatewayStartError> {
        let mut running = Self::prepare(parts, &mut Sockets::default())?;
        running.begin();
        running.hold_leases()?;
        Ok(running)
    }

    /// Binds the ports, or adopts the `given` sockets, and starts following routes.
    pub(super) fn prepare(
        parts: GatewayParts,
        given: &mut Sockets,
    ) -> Result<Self, GatewayStartError> {
        let newest = NewestLog::default();
        let known = KnownControllers::load(parts.controllers.clone(), parts.data_dir.as_deref());
        let client = |answer| {
            let times = ClientTimes {
                connect: REPORT_CONNECT,
                answer,
                silence: WATCH_SILENCE,
                ..ClientTimes::default()
            };
            Arc::new(parts.client().with_times(times).sharing(&newest).learning(&known))
        };
        let reports = client(REPORT_ANSWER);
        let watching = client(REPORT_ANSWER);
        let hints = client(HINT_ANSWER);
        let leases = client(LEASE_ANSWER);

        let mut settings = parts.settings.clone();
        // The incarnation identifies this process, and grows with every start unless the wall clock
        // goes back. The controllers accept a lower one once the higher one has stopped reporting.
        settings.incarnation = Incarnation(Clock.wall().0);
        let (first, source) = gateway_stored::initial_routes(parts.stored().as_ref());
        newest.remember(first.routes.values().map(|route| route.epoch));
        let (table, followed) = watch::channel(Arc::new(first));
        let (hint_sender, hint_queue) = mpsc::channel(HINTS);
        let path = format!("/v1/gateways/{}", settings.name);
        let kernel_gate = Arc::new(OnceLock::new());
        let render = render(parts.metrics.clone(), Arc::clone(&kernel_gate));
        let ways = (followed.clone(), hint_sender);
        let gateway = Gateway::prepare(settings, given, ways, render, || Clock.now())?;
        let gateway = Arc::new(gateway);
        gateway.told_by(source);
        let files = Current::new(FilesInUse::read(&parts));
        let (unsaved, not_renewed) = (Current::new(None), Current::new(None));

        let stop = CancellationToken::new();
        let tasks = TaskTracker::new();
        if let Some(dir) = parts.data_dir.clone() {
            tasks.spawn(stop.clone().run_until_cancelled_owned(gateway.names().keep_in(dir)));
        }
        let (relay, names) = Relay::new();
        let following =
            CancellableTask::start(follow(watching.watch(), table, Arc::clone(&gateway), relay));
        let telling = relay_names_to_controllers(&reports, &parts, &names);
        let reporting =
            Some(CancellableTask::start(report(Arc::clone(&gateway), Arc::clone(&reports), path)));
        let checks = carrier::run(
            GatewayCarrier::new(
                Arc::clone(&gateway),
                files.clone(),
                unsaved.clone(),
                not_renewed.clone(),
            ),
            Arc::clone(&reports),
        );
        let checks = Some(CancellableTask::start(checks));
        let addresses =
            controller_addresses::keep_current(known, Arc::clone(&reports), "gateway.toml");
        tasks.spawn(stop.clone().run_until_cancelled_owned(addresses));
        let pass_on = forward_hints(hint_queue, Arc::clone(&hints));
        tasks.spawn(stop.clone().run_until_cancelled_owned(pass_on));
        tasks.spawn(stop.clone().run_until_cancelled_owned(upkeep(parts.metrics.clone())));
        let clients = vec![reports, watching, hints, leases];
        let stored = None;
        let speaker = None;
        Ok(Self {
            gateway,
            parts,
            files,
            unsaved,
            not_renewed,
            renewal: None,
            reporting,
            checks,
            stop,
            tasks,
            following,
            name_relay: telling,
            names,
            stored,
            followed,
            clients,
            kernel_gate,
            holder_client: speaker,
        })
    }

    /// Starts accepting connections.
    pub(super) fn begin(&self) {
        self.gateway.begin();
        for (address, route) in self.gateway.listening() {
            tracing::info!(%route, %address, "gateway listens");
        }
    }

    /// Starts or restarts the renewal of certificates. Only one process of a gateway may run it.
    async fn renew_certificates(&mut self, first: FirstOrder) {
        if let Some(before) = self.renewal.take() {
            before.end().await;
        }
        let Some((settings, challenges)) =
            self.parts.acme.clone().zip(self.parts.settings.challenges.clone())
        else {
            return self.not_renewed.set(None);
        };
        let renewal = Renewal {
            settings,
            account: challenges.account,
            names: self.gateway.names(),
            fault: self.not_renewed.clone(),
        };
        self.renewal = Some(CancellableTask::start(renewal.run(first)));
    }

    /// Starts holding leases and saving routes. Only one process of a gateway may do this.
    pub(super) fn hold_leases(&mut self) -> Result<(), GatewayStartError> {
        let GatewayParts { host, data_dir, .. } = &self.parts;
        let stand = GatewayLocation { host: host.clone(), data_dir: data_dir.clone() };
        let client = Arc::clone(&self.clients[self.clients.len() - 1]);
        let gate = self.parts.kernel_gate.as_ref();
        let leases = GatewayLeases::new(Arc::clone(&self.gateway), client, gate, stand)?;
        if let Some(gate) = leases.gate() {
            let shown = gate.clone();
            self.gateway.show_gate(move |group, plane| {
                Some(shown.status(&(group.clone(), plane.clone()))?.as_str())
            });
            let _ = self.kernel_gate.set(gate);
        }
        self.holder_client = Some(leases.holder_client());
        let run = leases.run(self.followed.clone());
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(run));
        self.keep_routes();
        Ok(())
    }

    /// Retries `hold_leases` if it failed before, for example because the disk was full.
    pub(super) fn hold_leases_again(&mut self) {
        if self.holder_client.is_none() && self.hold_leases().is_ok() {
            tracing::info!("its data_dir can be used: exclusive groups are served, too");
        }
    }

    /// Returns whether a packet-filter fence (kernel gate) is configured.
    pub(super) const fn has_kernel_gate(&self) -> bool {
        self.parts.kernel_gate.is_some()
    }

    /// Checks that the data directory is writable.
    ///
    /// # Errors
    ///
    /// Fails if a test file cannot be written or removed.
    pub(super) fn can_write(&self) -> Result<(), GatewayStartError> {
        let Some(dir) = &self.parts.data_dir else { return Ok(()) };
        let file = dir.join("room");
        let written = std::fs::write(&file, [0; MIN_FREE_BYTES]);
        let removed = std::fs::remove_file(&file);
        let failed = |why| GatewayStartError::Kept(AgentStoreError::File { file, why });
        written.and(removed).map_err(failed)
    }

    fn keep_routes(&mut self) {
        let keep = |stored| {
            CancellableTask::start(gateway_stored::save_routes(
                Arc::clone(&self.gateway),
                self.followed.clone(),
                stored,
                self.unsaved.clone(),
            ))
        };
        self.stored = self.parts.stored().map(keep);
    }

    /// Installs the packet-filter fence, if one is configured, so that the traffic it names is
    /// dropped.
    pub(super) async fn make_kernel_gate(&self) -> Result<(), GateError> {
        match self.kernel_gate.get() {
            Some(gate) => kernel_gate::install_with_retries(gate).await,
            None => Ok(()),
        }
    }

    /// Tries a changed token or CA file on a controller, because a bad one would lose the leases.
    /// A CA file that changes together with `controllers` is taken on trust.
    pub(super) async fn may_adopt(&self, parts: &GatewayParts) -> Result<(), String> {
        let changed = match (parts.trust != self.parts.trust, parts.token != self.parts.token) {
            (true, true) => "`ca` and `token` give",
            (false, true) => "`token` gives",
            (true, false) if parts.controllers == self.parts.controllers => "`ca` gives",
            (_, false) => return Ok(()),
        };
        let tried = self.clients[0].may_adopt(&parts.client()).await;
        tried.map_err(|error| format!("its changed {changed} no access to a controller: {error}"))
    }

    /// Applies new settings, except those that need a new process.
    ///
    /// # Errors
    ///
    /// Fails if a port cannot be bound. Nothing has changed in that case.
    pub(super) async fn change(&mut self, mut parts: GatewayParts) -> Result<(), GatewayError> {
        self.gateway.change(parts.settings.clone())?;
        self.files.set(FilesInUse::read(&parts));
        parts.settings.name = self.parts.settings.name.clone();
        let client = parts.client();
        self.clients.iter().for_each(|own| own.adopt(&client));
        let GatewayParts { kernel_gate, host, data_dir, .. } = self.parts.clone();
        let other = parts.authority != self.parts.authority;
        let telling = relay_names_to_controllers(&self.clients[0], &parts, &self.names);
        std::mem::replace(&mut self.name_relay, telling).end().await;
        let orders_differ = (&parts.acme, &parts.settings.challenges)
            != (&self.parts.acme, &self.parts.settings.challenges);
        self.parts = GatewayParts { kernel_gate, host, data_dir, ..parts };
        if orders_differ {
            self.renew_certificates(FirstOrder::AtOnce).await;
        }
        // The file of stored routes is tied to the cluster's CA. If the CA has changed, restart the
        // task that writes the file.
        if other && let Some(before) = self.stored.take() {
            before.end().await;
            self.keep_routes();
        }
        Ok(())
    }

    /// Records why changed files are not in use. Reports to the controllers carry that reason until
    /// a reload succeeds.
    pub(super) fn report_rejected(&self, why: String) {
        self.files.set(FilesInUse { rejected: Some(why), ..self.files.get() });
    }

    pub fn gateway(&self) -> &Gateway {
        &self.gateway
    }

    /// Returns a shared handle. Drop it promptly, because the gateway shuts down only when no
    /// handle is left.
    pub(super) fn gateway_handle(&self) -> Arc<Gateway> {
        Arc::clone(&self.gateway)
    }

    /// Stops accepting connections, drains the open ones and shuts down.
    pub async fn leave(mut self) {
        if let Some(reporting) = self.reporting.take() {
            reporting.end().await;
        }
        let own = withdrawal::own_in_dns(&self.gateway, &self.parts.public_addresses);
        // Deregister, so that the next switchover does not wait for this gateway. If that fails,
        // the controllers notice its silence.
        let path = format!("/v1/gateways/{}", self.parts.settings.name);
        let last = self.gateway.farewell();
        let _ = timeout(DEREGISTER_TIMEOUT, self.clients[0].put_json(&path, &last)).await;
        let is_withdrawn =
            !own.is_empty() && withdrawal::await_withdrawal(&self.gateway, &own).await;
        self.stop_checks().await;
        if is_withdrawn {
            withdrawal::close_during_hold(&self.gateway).await;
        }
        self.stop_tasks().await;
        let exclusive = self.gateway.exclusive();
        let Self { gateway, parts, following, name_relay: telling, holder_client: speaker, .. } =
            self;
        telling.end().await;
        following.end().await;
        if let Some(gateway) = Arc::into_inner(gateway) {
            gateway.shut_down(parts.stop_timeout).await;
            resign(speaker.as_deref(), exclusive).await;
        }
        tracing::info!("gateway stopped");
    }

    /// Hands over to a successor that has the sockets and is ready. This process stops accepting,
    /// returns its leases, and serves its open connections until they end or time out.
    pub(super) async fn hand_over(mut self, successor: Successor, stop: &CancellationToken) {
        let pid = successor.pid;
        self.stop_checks().await;
        self.gateway.close().await;
        // This must precede the successor's ready message, because the service manager trusts only
        // its main process.
        service::successor(pid);
        let handed_over = tokio::task::spawn_blocking(move || successor.go()).await;
        if let Ok(Err(error)) = handed_over {
            tracing::error!(pid, "the process that takes over is gone: {error}");
        }
        if !self.gateway.exclusive().is_empty()
            && self.parts.settings.listeners.iter().any(|it| it.http.is_some())
        {
            let _ = timeout(TAKEOVER_REQUESTS, self.gateway.drained()).await;
        }
        self.stop_tasks().await;
        let exclusive = self.gateway.exclusive();
        let table = Arc::clone(&self.followed.borrow());
        let leased = |group| table.leases.get(group).is_none_or(LeaseEntry::binds_gateways);
        let routes = self.gateway.followed().routes;
        for entry in routes.values().filter(|entry| entry.exclusive && leased(&entry.group)) {
            for plane in entry.upstream.keys() {
                self.gateway.shut(&entry.group, plane).await;
            }
        }
        resign(self.holder_client.as_deref(), exclusive).await;
        let open = self.gateway.connections();
        let time_limit = self.parts.drain_timeout;
        tracing::info!(
            pid,
            open,
            "another process has taken over; open connections have {} s to end",
            time_limit.as_secs()
        );
        tokio::select! {
            () = self.gateway.drained() => {}
            () = tokio::time::sleep(time_limit) => {}
            never = withdrawal::leave_databases_at_next_stop(&self.gateway) => match never {},
            () = stop.cancelled() => {
                let _ = timeout(self.parts.stop_timeout, self.gateway.drained()).await;
            }
        }
        let cut = self.gateway.connections();
        self.name_relay.end().await;
        self.following.end().await;
        if let Some(gateway) = Arc::into_inner(self.gateway) {
            gateway.shut_down(Duration::ZERO).await;
        }
        tracing::info!(cut, "gateway stopped: another process had taken over");
    }

    /// Stops all tasks except those that follow routes and relay names.
    async fn stop_checks(&mut self) {
        if let Some(checks) = self.checks.take() {
            checks.end().await;
        }
    }

    async fn stop_tasks(&mut self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        for task in
            [self.reporting.take(), self.checks.take(), self.renewal.take(), self.stored.take()]
                .into_iter()
                .flatten()
        {
            task.end().await;
        }
    }
}

/// Starts relaying the DNS name table to each controller.
fn relay_names_to_controllers(
    reports: &Arc<ApiClient>,
    parts: &GatewayParts,
    names: &NameTableReceiver,
) -> CancellableTask {
    let path = format!("/v1/gateways/{}/names", parts.settings.name);
    CancellableTask::start(relay_to_controllers(names.clone(), Arc::clone(reports), path))
}

/// Returns the leases of these groups to the controllers.
async fn resign(speaker: Option<&HolderClient>, exclusive: BTreeSet<GroupName>) {
    let Some(speaker) = speaker.filter(|_| !exclusive.is_empty()) else { return };
    // Unless the packet filter is closed, traffic may still pass, so fencing must wait for the
    // leases to expire.
    if close_packet_filter(speaker.gate.as_ref()).await {
        // If the request is lost, fencing waits until the last lease has expired.
        let _ = timeout(DEREGISTER_TIMEOUT, speaker.resign(exclusive)).await;
    }
}

/// Closes the packet-filter fence for every group and plane, and returns whether that succeeded.
async fn close_packet_filter(gate: Option<&KernelGate>) -> bool {
    let Some(gate) = gate else { return true };
    for (way, _) in gate.ways() {
        if gate.close(way).await.is_err() {
            return false;
        }
    }
    true
}
