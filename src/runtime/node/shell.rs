//! The runtime around a controller's kernel (the shell): its thread, disk, peer links, health
//! checks and effects. `node` adds the servers.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use biplane_io::notify::TimeSource;
use biplane_io::telemetry::Metrics;
use biplane_io::transport::{Incoming, Transport};
use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::{Boot, Controller, Input, StartError, View};
use biplane_model::ProbeResult;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use crate::clock::Clock;
use crate::limits::{HAND_OVER, PROBES_GATHERED, PROBES_IN_TURN, WALL_CLOCK_EVERY};
use crate::node::audit_thread::AuditThread;
use crate::node::backend::{NodeBackend, audit_reads};
use crate::node::charts::Charts;
use crate::node::effects::{Effects, Tools};
use crate::node::events::Events;
use crate::node::gauges::Gauges;
use crate::node::inbox::Inbox;
use crate::node::journal_thread::{JournalSettings, JournalThread};
use crate::node::kernel_thread::KernelThread;
use crate::node::outputs::{NodeOutputs, Prober, Publish};
use crate::node::persist_thread::PersistThread;
use crate::node::replies::Replies;
use crate::shutdown::handed_over;

/// Makes a batch durable before it returns. Errors are human-readable. It is not called again after
/// the first.
pub type WriteBatch = Box<dyn FnMut(&PersistBatch) -> Result<(), String> + Send>;

/// The components from which a `Shell` is started.
pub struct ShellParts {
    /// The kernel's boot input.
    pub boot: Boot,
    pub clock: Clock,
    /// Writes to the store.
    pub write: WriteBatch,
    /// Connections to the other controllers.
    pub transport: Transport,
    /// Messages from the other controllers.
    pub incoming: mpsc::Receiver<Incoming>,
    /// Starts health checks.
    pub prober: Prober,
    /// The results of health checks.
    pub probed: mpsc::Receiver<ProbeResult>,
    /// The services that carry out effects.
    pub tools: Tools,
    /// Publishes views to the DNS server.
    pub publish: Publish,
    /// The process's metrics, if it has any.
    pub metrics: Option<Metrics>,
    /// The settings of the replay journal, if it is enabled.
    pub journal: Option<JournalSettings>,
    /// The directory and size limit of the audit log, if it is enabled.
    pub audit: Option<(PathBuf, u64)>,
}

impl std::fmt::Debug for ShellParts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Parts").field("me", &self.boot.me).finish_non_exhaustive()
    }
}

/// An error that prevents the kernel's runtime from starting.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// The stored state is inconsistent.
    #[error(
        "this controller cannot start from its data directory: {0}. Leave it stopped and keep the directory for analysis; the other two continue without it. To have three controllers again, run `biplane controller replace`"
    )]
    Contradiction(StartError),
    /// A thread cannot be spawned.
    #[error("cannot start a thread for this controller: {0}")]
    Thread(#[from] std::io::Error),
}

/// A running kernel with its threads and tasks. Dropping it stops them eventually, and
/// [`Self::stop`] waits for that.
#[derive(Debug)]
pub struct Shell {
    inbox: Inbox,
    replies: Replies,
    view: watch::Receiver<Option<Arc<View>>>,
    clock: Clock,
    request_timeout: Duration,
    metrics: Option<Metrics>,
    transport: Arc<Transport>,
    kernel: KernelThread,
    persist: PersistThread,
    journal: Option<JournalThread>,
    audit: Option<AuditThread>,
    data_dir: Option<PathBuf>,
    charts: Charts,
    stop: DropGuard,
    tasks: TaskTracker,
}

impl Shell {
    /// Starts the kernel. Needs a tokio runtime.
    pub fn start(parts: ShellParts) -> Result<Self, ShellError> {
        let ShellParts { boot, clock, write, transport, incoming, prober, probed, .. } = parts;
        let ShellParts { tools, publish, metrics, journal, audit, .. } = parts;
        let request_timeout = boot.cluster.timing.request_timeout;
        let started = clock.now();
        // Starting the kernel consumes `boot`, and a replay must start from the same.
        let kept = journal.is_some().then(|| boot.clone());
        let controller = Controller::start(started, boot).map_err(ShellError::Contradiction)?;
        let (recorder, journal) = match journal.zip(kept) {
            Some((settings, boot)) => JournalThread::start(settings, started, boot)
                .map(|(recorder, thread)| (Some(recorder), Some(thread)))?,
            None => (None, None),
        };
        let data_dir = audit.as_ref().map(|(dir, _)| dir.clone());
        let (audit_queue, audit) = match audit {
            Some((dir, limit)) => AuditThread::start(&dir, limit)
                .map(|(queue, thread)| (Some(queue), Some(thread)))?,
            None => (None, None),
        };
        let inbox = Inbox::new();
        let replies = Replies::default();
        let transport = Arc::new(transport);
        let (view_sender, view) = watch::channel(None);
        let views = view.clone();
        tools.time.set(TimeSource::new(move || super::backend::cluster_time(&views, clock)));
        let (queue, persist) = PersistThread::start(inbox.clone(), write)?;
        let outputs = NodeOutputs {
            persist: queue,
            transport: Arc::clone(&transport),
            prober,
            effects: Effects::start(&Handle::current(), inbox.clone(), tools),
            replies: replies.clone(),
            view: view_sender,
            publish,
            audit: audit_queue,
            events: Events::start()?,
        };
        let charts = Charts::default();
        let controller = charts.record(controller, view.clone(), clock)?;
        let kernel = KernelThread::start(inbox.clone(), clock, controller, outputs, recorder)?;

        let stop = CancellationToken::new();
        let tasks = TaskTracker::new();
        let gauges = Gauges {
            view: view.clone(),
            transport: Arc::clone(&transport),
            inbox: inbox.clone(),
            metrics: metrics.clone(),
        };
        tasks.spawn(gauges.run(stop.clone()));
        let until_stop = |task: BoxFuture<'static, ()>| {
            tasks.spawn(stop.clone().run_until_cancelled_owned(task));
        };
        until_stop(Box::pin(forward_peer_messages(incoming, inbox.clone())));
        until_stop(Box::pin(carry_results(probed, inbox.clone())));
        until_stop(Box::pin(feed_wall_clock(inbox.clone(), clock)));
        tasks.close();
        Ok(Self {
            inbox,
            replies,
            view,
            clock,
            request_timeout,
            metrics,
            transport,
            kernel,
            persist,
            journal,
            audit,
            data_dir,
            charts,
            stop: stop.drop_guard(),
            tasks,
        })
    }

    /// Returns a backend for the API.
    pub fn backend(&self) -> NodeBackend {
        NodeBackend {
            inbox: self.inbox.clone(),
            replies: self.replies.clone(),
            view: self.view.clone(),
            clock: self.clock,
            patience: self.request_timeout * 2 + Duration::from_secs(1),
            data_dir: self.data_dir.clone(),
            audit_reads: audit_reads(),
            metrics: self.metrics.clone(),
            caught_up: Arc::default(),
            desk: None,
            parties: None,
            tools: None,
            lineage: self.transport().lineage(),
            charts: self.charts.clone(),
        }
    }

    /// Returns the kernel's input queue.
    pub fn inbox(&self) -> Inbox {
        self.inbox.clone()
    }

    /// Returns a receiver of the last published view.
    pub fn view(&self) -> watch::Receiver<Option<Arc<View>>> {
        self.view.clone()
    }

    pub fn transport(&self) -> &Transport {
        &self.transport
    }

    /// Hands over leadership if this controller leads, waiting at most [`HAND_OVER`]. Returns
    /// `false` on a timeout.
    pub async fn hand_over(&self) -> bool {
        self.inbox.stopping();
        handed_over(self.view.clone(), HAND_OVER).await
    }

    /// Stops everything. When this returns, the kernel's last batch is on disk.
    pub async fn stop(self) {
        let Self { kernel, persist, journal, audit, stop, tasks, transport, .. } = self;
        drop(stop);
        tasks.wait().await;
        transport.stop().await;
        let threads = move || {
            kernel.stop();
            persist.join();
            if let Some(journal) = journal {
                journal.join();
            }
            if let Some(audit) = audit {
                audit.join();
            }
        };
        // The kernel and persist threads abort the process themselves if they panic.
        let _ = tokio::task::spawn_blocking(threads).await;
    }
}

/// Forwards messages from other controllers to the kernel, with back-pressure (see `limits`).
async fn forward_peer_messages(mut incoming: mpsc::Receiver<Incoming>, inbox: Inbox) {
    while let Some(news) = incoming.recv().await {
        let input = match news {
            Incoming::Frame { from, frame } => Input::Peer { from, frame },
            Incoming::Unreachable(controller) => Input::PeerUnreachable(controller),
            Incoming::BulkSent { to, delivered } => Input::BulkSent { to, delivered },
        };
        inbox.peer(input).await;
    }
}

/// Forwards health check results to the kernel.
async fn carry_results(mut probed: mpsc::Receiver<ProbeResult>, inbox: Inbox) {
    let mut results = Vec::new();
    while probed.recv_many(&mut results, PROBES_IN_TURN).await > 0 {
        inbox.probed_many(results.drain(..)).await;
        if probed.is_empty() {
            tokio::time::sleep(PROBES_GATHERED).await;
        }
    }
}

async fn feed_wall_clock(inbox: Inbox, clock: Clock) {
    let mut turn = tokio::time::interval(WALL_CLOCK_EVERY);
    turn.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        turn.tick().await;
        inbox.wall_clock(clock.wall());
    }
}

#[cfg(test)]
mod tests;
