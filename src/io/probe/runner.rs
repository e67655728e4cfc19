//! Runs probes, with limits on their concurrency and rate.

use std::path::PathBuf;
use std::sync::Arc;

use biplane_kernel::health::limits::CONNECTION_KEPT;
use biplane_model::{
    MetricSample, Moment, ProbeFault, ProbeId, ProbeOrder, ProbeResult, ProbeTarget,
};
use biplane_net::names::{Names, Unconnected};
use biplane_net::secret_hosts::SecretHosts;
use rustls::RootCertStore;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::ask::{ProbeEnv, TcpCriterion, immediate_result};
use super::backlog::ProbeBacklog;
use super::exec::Programs;
use super::files::Files;
use super::kept::KeptConnections;
use super::limits;
use super::meters::Meters;
use super::rate::Rate;
use super::tls::Tls;

/// The limits and permissions of a probe runner.
#[derive(Clone, Debug)]
pub struct ProbeSettings {
    /// Maximum number of concurrent probes.
    pub in_flight: usize,
    /// Maximum number of probes started per second.
    pub a_second: u32,
    /// Directories from which checks may run programs. If empty, no program runs.
    pub exec: Vec<PathBuf>,
    /// Directories from which checks may read secrets to send.
    pub secrets: Vec<PathBuf>,
    /// The hosts to which checks may send them.
    pub secret_hosts: SecretHosts,
}

impl Default for ProbeSettings {
    fn default() -> Self {
        let in_flight = limits::IN_FLIGHT;
        let a_second = limits::A_SECOND;
        let secret_hosts = SecretHosts::Any;
        Self { in_flight, a_second, exec: Vec::new(), secrets: Vec::new(), secret_hosts }
    }
}

/// Starts probes on a tokio runtime and sends their results to a channel. Dropping the runner
/// cancels its probes.
pub struct ProbeRunner {
    world: Arc<RunnerState>,
    /// The probes that wait for their start. Each holds a permit, which bounds the queue.
    queue: mpsc::UnboundedSender<Queued>,
    _tasks: [AbortOnDropHandle<()>; 2],
}

/// A probe that waits for its start.
struct Queued {
    order: ProbeOrder,
    ordered: Moment,
    _permit: OwnedSemaphorePermit,
}

/// State shared by the runner and its probe tasks.
struct RunnerState {
    senses: Arc<ProbeEnv>,
    results: mpsc::Sender<ProbeResult>,
    room: Arc<Semaphore>,
    rate: Rate,
    backlog: ProbeBacklog,
}

impl std::fmt::Debug for ProbeRunner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let room = self.world.room.available_permits();
        f.debug_struct("ProbeRunner").field("room", &room).finish_non_exhaustive()
    }
}

impl ProbeRunner {
    /// Creates a runner that reads the time from `now`, resolves names with `names` and sends
    /// results to `results`. Certificates are verified against the system's roots.
    ///
    /// # Panics
    /// Panics outside a tokio runtime. Probes run on the runtime of the caller.
    pub fn new(
        settings: ProbeSettings,
        now: impl Fn() -> Moment + Send + Sync + 'static,
        results: mpsc::Sender<ProbeResult>,
        names: Names,
    ) -> Self {
        Self::build(settings, Box::new(now), results, names, Tls::new(None))
    }

    /// Like `new`, but trusts `roots` instead of the system's roots.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn with_roots(
        settings: ProbeSettings,
        now: impl Fn() -> Moment + Send + Sync + 'static,
        results: mpsc::Sender<ProbeResult>,
        names: Names,
        roots: RootCertStore,
    ) -> Self {
        let tls = Tls::new(Some(Arc::new(roots)));
        Self::build(settings, Box::new(now), results, names, tls)
    }

    fn build(
        settings: ProbeSettings,
        now: Box<dyn Fn() -> Moment + Send + Sync>,
        results: mpsc::Sender<ProbeResult>,
        names: Names,
        tls: Tls,
    ) -> Self {
        let room = Arc::new(Semaphore::new(settings.in_flight.min(Semaphore::MAX_PERMITS)));
        let rate = Rate::new(settings.a_second);
        let programs = Programs::new(settings.exec);
        let files = Files::new(settings.secrets);
        let (secret_hosts, meters) = (settings.secret_hosts, Meters::default());
        let kept = KeptConnections::new();
        let senses =
            Arc::new(ProbeEnv { now, names, tls, programs, files, secret_hosts, meters, kept });
        let backlog = ProbeBacklog::default();
        let world = Arc::new(RunnerState { senses, results, room, rate, backlog });
        let (queue, queued) = mpsc::unbounded_channel();
        let dispatcher = tokio::spawn(dispatch(Arc::clone(&world), queued));
        let sweeper = tokio::spawn(close_old_connections(Arc::clone(&world.senses)));
        Self { world, queue, _tasks: [dispatcher, sweeper].map(AbortOnDropHandle::new) }
    }

    /// Starts a probe and returns immediately. May be called from any thread. The result arrives
    /// within the target's timeout plus the allowance for network latency (see `travel`), unless
    /// the result channel is full or the runner is overloaded.
    pub fn start(&self, order: ProbeOrder) {
        let Ok(permit) = Arc::clone(&self.world.room).try_acquire_owned() else {
            return self.refuse(&order, "too many probes in flight on this host");
        };
        let ordered = (self.world.senses.now)();
        if !self.world.rate.try_admit(ordered) {
            return self.refuse(&order, "too many probes in a second on this host");
        }
        // Fails only while the runtime shuts down.
        let _ = self.queue.send(Queued { order, ordered, _permit: permit });
    }

    /// Returns a handle that runs single checks outside the runner's concurrency and rate limits.
    pub fn checks(&self) -> Checks {
        Checks(Arc::clone(&self.world.senses))
    }

    /// Returns a handle that shows whether the runner keeps up.
    pub fn backlog(&self) -> ProbeBacklog {
        self.world.backlog.clone()
    }

    fn refuse(&self, order: &ProbeOrder, why: &str) {
        self.world.backlog.on_skipped();
        let began = (self.world.senses.now)();
        let result = immediate_result(order.id, began, Err(ProbeFault::NotProbed(why.to_owned())));
        self.world.senses.meters.record(&order.target, &result);
        // If the channel is full, the result is lost, and the kernel times the probe out.
        let _ = self.world.results.try_send(result);
    }
}

/// Starts the queued probes, a few at a time, and lets those in flight proceed in between. So an
/// overloaded runner starts probes late. If it started them all, each would take longer than its
/// timeout, and healthy targets would count as down.
async fn dispatch(world: Arc<RunnerState>, mut queue: mpsc::UnboundedReceiver<Queued>) {
    let (mut running, mut batch) = (JoinSet::new(), Vec::new());
    while queue.recv_many(&mut batch, limits::STARTED_AT_ONCE).await > 0 {
        while running.try_join_next().is_some() {}
        for queued in batch.drain(..) {
            running.spawn(run_queued(Arc::clone(&world), queued));
        }
        tokio::task::yield_now().await;
    }
}

async fn close_old_connections(env: Arc<ProbeEnv>) {
    loop {
        tokio::time::sleep(CONNECTION_KEPT).await;
        env.kept.close_old(Instant::now());
    }
}

async fn run_queued(world: Arc<RunnerState>, queued: Queued) {
    let Queued { order, ordered, .. } = &queued;
    world.backlog.on_started((world.senses.now)().since(*ordered));
    let result = world.senses.carry_out(order).await;
    world.senses.meters.record(&order.target, &result);
    // Fails only if the receiver was dropped.
    let _ = world.results.send(result).await;
}

/// Runs a single check for a caller that awaits its outcome.
#[derive(Clone)]
pub struct Checks(Arc<ProbeEnv>);

impl std::fmt::Debug for Checks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Checks").finish_non_exhaustive()
    }
}

/// The reason why a public endpoint failed its check.
#[derive(Debug, thiserror::Error)]
pub enum FrontDoorError {
    /// The configured check failed.
    #[error(transparent)]
    Check(#[from] ProbeFault),
    /// This node cannot run the configured check, and a plain connection failed.
    #[error(transparent)]
    Connect(Unconnected),
}

impl Checks {
    /// Runs a check. Completes within the target's timeout plus the allowance for network latency.
    ///
    /// # Errors
    /// Returns the reason why the check failed.
    pub async fn check(self, target: ProbeTarget) -> Result<(), ProbeFault> {
        self.run(&target, TcpCriterion::Accepted).await
    }

    /// Runs a Prometheus query and returns its samples, each with the values of the two given
    /// labels. Completes within the target's timeout plus the allowance for network latency.
    ///
    /// # Errors
    /// Returns the reason why the query failed.
    pub async fn query(
        self,
        target: ProbeTarget,
        labels: [String; 2],
    ) -> Result<Vec<MetricSample>, ProbeFault> {
        self.0.query(&target, labels).await
    }

    /// Checks a public endpoint (front door). An endpoint that accepts a connection and closes it
    /// at once fails.
    ///
    /// # Errors
    /// Returns the reason why the check failed.
    pub async fn front_door(self, target: ProbeTarget) -> Result<(), FrontDoorError> {
        let outcome = self.run(&target, TcpCriterion::StaysOpen).await;
        let Err(ProbeFault::NotProbed(why)) = outcome else {
            return Ok(outcome?);
        };
        // A problem of this node does not count against the endpoint.
        let endpoint = &target.endpoint;
        tracing::warn!(
            %endpoint,
            "this host cannot run the configured check of the public endpoint, so it checks only the connection: {why}"
        );
        let deadline = Instant::now() + target.timeout;
        let connected = self.0.names.connect(endpoint, deadline).await;
        connected.map(drop).map_err(FrontDoorError::Connect)
    }

    async fn run(&self, target: &ProbeTarget, taken: TcpCriterion) -> Result<(), ProbeFault> {
        let result = self.0.probe(ProbeId(0), target, taken).await;
        self.0.meters.record(target, &result);
        result.outcome
    }
}
