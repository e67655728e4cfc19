//! A gateway's background tasks, which receive routes from the controllers and send them reports
//! and hints.

use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use biplane_api::client::{ApiClient, Watch, WatchEvent};
use biplane_gateway::{Gateway, RoutesFrom};
use biplane_io::packet_filter::KernelGate;
use biplane_io::telemetry::names::GATEWAY_ROUTES_AGE;
use biplane_io::telemetry::{Metrics, UPKEEP_INTERVAL};
use biplane_kernel::controller::{DataPlaneHint, RouteTable};
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

use crate::gateway::relay::Relay;
use crate::limits::REPORT_EVERY;
use crate::packet_filter as kernel_gate;

/// A task that can be cancelled and awaited.
#[derive(Debug)]
pub(crate) struct CancellableTask(CancellationToken, tokio::task::JoinHandle<Option<()>>);

impl CancellableTask {
    /// Spawns `task`, which runs until `end` is called.
    pub(crate) fn start(task: impl Future<Output = ()> + Send + 'static) -> Self {
        let stop = CancellationToken::new();
        Self(stop.clone(), tokio::spawn(stop.run_until_cancelled_owned(task)))
    }

    /// Cancels the task and waits until it has released everything it held.
    pub(crate) async fn end(self) {
        self.0.cancel();
        let _ = self.1.await;
    }
}

/// Returns a function that renders `/metrics`.
pub(crate) fn render(
    metrics: Option<Metrics>,
    gate: Arc<OnceLock<KernelGate>>,
) -> impl Fn() -> String + Send + Sync + 'static {
    move || {
        if let Some(gate) = gate.get() {
            kernel_gate::observe(gate);
        }
        metrics.as_ref().map(Metrics::render).unwrap_or_default()
    }
}

/// Updates the route table from the controllers. The proxy itself rejects older epochs.
pub(crate) async fn follow(
    mut watch: Watch,
    table: watch::Sender<Arc<RouteTable>>,
    gateway: Arc<Gateway>,
    relay: Relay,
) {
    let mut lost = false;
    while let Some(event) = watch.next().await {
        let before = gateway.source();
        match event {
            WatchEvent::Table(whole) => {
                if let RoutesFrom::Disk(_) = before {
                    tracing::info!(
                        revision = whole.revision,
                        "a controller answers: its routes replace those from the disk"
                    );
                }
                gateway.told_by(RoutesFrom::Controller);
                if std::mem::take(&mut lost) {
                    tracing::info!(revision = whole.revision, "connected to a controller again");
                }
                table.send_replace(Arc::new(whole));
            }
            WatchEvent::Route { name, entry, revision } => table.send_modify(|table| {
                let table = Arc::make_mut(table);
                table.revision = revision;
                table.routes.insert(name, entry);
            }),
            WatchEvent::Names(names) => relay.apply_update(names),
            WatchEvent::Lost { controller, why } => {
                relay.lost();
                if before == RoutesFrom::Controller {
                    gateway.told_by(RoutesFrom::Lost(SystemTime::now()));
                }
                // Log once per outage, not for each attempt.
                if !std::mem::replace(&mut lost, true) {
                    tracing::warn!(%controller, "lost a controller: {why}; the last routes stay in use. Trying others");
                }
            }
        }
    }
}

/// Reports the routes that the gateway follows, periodically and whenever they change.
pub(crate) async fn report(gateway: Arc<Gateway>, client: Arc<ApiClient>, path: String) {
    let mut changes = gateway.changes();
    let mut reached = true;
    loop {
        changes.mark_unchanged();
        let age = gateway.source().age().unwrap_or_default();
        metrics::gauge!(GATEWAY_ROUTES_AGE).set(age.as_secs_f64());
        let sent = client.put_json(&path, &gateway.next_report()).await;
        if sent.is_ok() != reached {
            reached = sent.is_ok();
            match sent {
                Ok(()) => tracing::info!("a controller receives this gateway's reports again"),
                Err(error) => {
                    tracing::warn!("no controller receives this gateway's reports: {error}")
                }
            }
        }
        // Wait for a change or the interval. The sender lives as long as the gateway.
        let _ = timeout(REPORT_EVERY, changes.changed()).await;
    }
}

/// Sends hints about failing planes to one controller, which informs the others. A lost hint is not
/// retried, because the gateway produces more if the problem lasts.
pub(crate) async fn forward_hints(
    mut hints: mpsc::Receiver<DataPlaneHint>,
    client: Arc<ApiClient>,
) {
    while let Some(hint) = hints.recv().await {
        let sent = client.post_json::<_, Option<serde_json::Value>>("/v1/hints", &hint, None).await;
        if let Err(error) = sent {
            tracing::debug!("a report of a failed plane was lost: {error}");
        }
    }
}

/// Runs the periodic upkeep of the metrics recorder.
pub(crate) async fn upkeep(metrics: Option<Metrics>) {
    let Some(metrics) = metrics else { return };
    let mut turn = interval(UPKEEP_INTERVAL);
    turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        turn.tick().await;
        metrics.run_upkeep();
    }
}
