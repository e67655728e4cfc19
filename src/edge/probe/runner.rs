//! Runs probes, a bounded number at once.

use std::path::PathBuf;
use std::sync::Arc;

use biplane_kernel::domain::{
    MetricSample, Moment, ProbeFault, ProbeId, ProbeOrder, ProbeResult, ProbeTarget, ProbeTimings,
};
use rustls::RootCertStore;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::ask::{Senses, Taken, finished};
use super::exec::Programs;
use super::files::Files;
use super::rate::Rate;
use super::tls::Tls;
use super::{fault, limits};
use crate::names::Names;

/// How much a runner may do, and what.
#[derive(Clone, Debug)]
pub struct ProbeSettings {
    /// Probes in flight at once.
    pub in_flight: usize,
    /// Probes that start in one second.
    pub a_second: u32,
    /// Directories from which checks may run programs; none: no program runs.
    pub exec: Vec<PathBuf>,
    /// Directories from which checks may send what a file holds.
    pub secrets: Vec<PathBuf>,
}

impl Default for ProbeSettings {
    fn default() -> Self {
        let (in_flight, a_second) = (limits::IN_FLIGHT, limits::A_SECOND);
        Self { in_flight, a_second, exec: Vec::new(), secrets: Vec::new() }
    }
}

/// Starts probes on a tokio runtime and sends their results. Probes end when it is dropped.
pub struct ProbeRunner {
    world: Arc<World>,
    runtime: Handle,
    stop: CancellationToken,
    _stop_on_drop: DropGuard,
}

/// What every probe shares.
struct World {
    senses: Arc<Senses>,
    results: mpsc::Sender<ProbeResult>,
    room: Arc<Semaphore>,
    rate: Rate,
}

impl std::fmt::Debug for ProbeRunner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let room = self.world.room.available_permits();
        f.debug_struct("ProbeRunner").field("room", &room).finish_non_exhaustive()
    }
}

impl ProbeRunner {
    /// Probes within `settings`, timed by `now`; results go to `results`. Names are resolved by `names`, and certificates are
    /// held against the system's roots.
    ///
    /// # Panics
    /// Outside of a tokio runtime; probes run on the one it is called in.
    pub fn new(
        settings: ProbeSettings,
        now: impl Fn() -> Moment + Send + Sync + 'static,
        results: mpsc::Sender<ProbeResult>,
        names: Names,
    ) -> Self {
        Self::build(settings, Box::new(now), results, names, Tls::new(None))
    }

    /// The same with these roots instead of the system's.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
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
        let senses = Arc::new(Senses { now, names, tls, programs, files });
        let stop = CancellationToken::new();
        Self {
            world: Arc::new(World { senses, results, room, rate }),
            runtime: Handle::current(),
            _stop_on_drop: stop.clone().drop_guard(),
            stop,
        }
    }

    /// Starts a probe and returns at once; may be called from any thread. Its result comes within the
    /// target's timeout plus the travel time, unless results are not taken from the channel.
    pub fn start(&self, order: ProbeOrder) {
        let Ok(permit) = Arc::clone(&self.world.room).try_acquire_owned() else {
            return self.refuse(&order, "too many probes in flight on this node");
        };
        if !self.world.rate.lets((self.world.senses.now)()) {
            return self.refuse(&order, "too many probes in a second on this node");
        }
        let world = Arc::clone(&self.world);
        let stop = self.stop.clone();
        self.runtime.spawn(async move {
            let probe = async {
                let result = world.senses.probe(order.id, &order.target, Taken::IsEnough).await;
                count(&order.target, &result);
                // Fails only when nobody wants results any more.
                let _ = world.results.send(result).await;
            };
            stop.run_until_cancelled(probe).await;
            drop(permit);
        });
    }

    /// What runs a check by itself.
    pub fn checks(&self) -> Checks {
        Checks(Arc::clone(&self.world.senses))
    }

    fn refuse(&self, order: &ProbeOrder, why: &str) {
        let began = (self.world.senses.now)();
        let result = finished(order.id, began, Err(ProbeFault::NotProbed(why.to_owned())));
        count(&order.target, &result);
        // A full channel loses it; the prober gives the probe up in its own time.
        let _ = self.world.results.try_send(result);
    }
}

/// Runs checks one by one, for whoever waits for what comes of one.
#[derive(Clone)]
pub struct Checks(Arc<Senses>);

impl std::fmt::Debug for Checks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Checks").finish_non_exhaustive()
    }
}

impl Checks {
    /// Ends within the target's timeout plus the travel time.
    ///
    /// # Errors
    /// Why it does not pass, in words.
    pub async fn check(self, target: ProbeTarget) -> Result<(), String> {
        self.run(&target, Taken::IsEnough).await.map_err(|fault| fault.to_string())
    }

    /// The samples of a query of Prometheus, each with these two labels. Ends within the target's timeout plus the travel time.
    ///
    /// # Errors
    /// Why there is no result, in words.
    pub async fn query(
        self,
        target: ProbeTarget,
        labels: [String; 2],
    ) -> Result<Vec<MetricSample>, String> {
        self.0.query(&target, labels).await.map_err(|fault| fault.to_string())
    }

    /// Whether a front door is open: one that takes a connection and closes it at once is not.
    ///
    /// # Errors
    /// Why it is not, in words.
    pub async fn front_door(self, target: ProbeTarget) -> Result<(), String> {
        let outcome = self.run(&target, Taken::MustStay).await;
        let Err(ProbeFault::NotProbed(why)) = outcome else {
            return outcome.map_err(|fault| fault.to_string());
        };
        // What this node lacks says nothing of the door.
        let endpoint = &target.endpoint;
        tracing::warn!(
            %endpoint,
            "this node cannot run the configured check of the public endpoint, so it checks only the connection: {why}"
        );
        let deadline = Instant::now() + target.timeout;
        let connected = self.0.names.connect(endpoint, deadline).await;
        connected.map(drop).map_err(|error| error.to_string())
    }

    async fn run(&self, target: &ProbeTarget, taken: Taken) -> Result<(), ProbeFault> {
        let result = self.0.probe(ProbeId(0), target, taken).await;
        count(target, &result);
        result.outcome
    }
}

fn count(target: &ProbeTarget, result: &ProbeResult) {
    let kind = target.kind.word();
    let class = fault::class(&result.outcome);
    metrics::counter!("biplane_probes_total", "kind" => kind, "result" => class).increment(1);
    metrics::histogram!("biplane_probe_seconds", "kind" => kind, "result" => class)
        .record(result.timings.total.as_secs_f64());
    let ProbeTimings { connect, tls, first_byte, .. } = result.timings;
    for (stage, took) in [("connect", connect), ("tls", tls), ("first_byte", first_byte)] {
        // Zero: the probe did not come through this stage.
        if !took.is_zero() {
            metrics::histogram!("biplane_probe_stage_seconds", "kind" => kind, "stage" => stage)
                .record(took.as_secs_f64());
        }
    }
}
