//! Exports a controller's state as metrics.

use std::sync::Arc;

use biplane_io::telemetry::names::{FRAMES_DROPPED, FRAMES_SENT, MEMBERS_CONNECTED};
use biplane_io::telemetry::{
    LABELLED_GROUPS, Metrics, StatusGauges, UPKEEP_INTERVAL, begin_counters,
};
use biplane_io::transport::Transport;
use biplane_kernel::controller::View;
use biplane_model::Moment;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::limits::GAUGES_EVERY;
use crate::node::inbox::Inbox;

/// The sources of the gauges.
#[derive(Debug)]
pub struct Gauges {
    /// The copy of its state (view) that the kernel published last.
    pub view: watch::Receiver<Option<Arc<View>>>,
    /// Connections to the other controllers.
    pub transport: Arc<Transport>,
    /// The kernel's queue.
    pub inbox: Inbox,
    /// The process's metrics.
    pub metrics: Option<Metrics>,
}

impl Gauges {
    /// Keeps the gauges current until `stop` is cancelled. Those of the cluster's status cost as
    /// much as `biplane status`, so they are computed only for a scrape. Without `metrics`, scrapes
    /// are unknown, and they are computed periodically.
    pub async fn run(self, stop: CancellationToken) {
        begin_counters();
        let mut status = Some(StatusCollector::new(self.view.clone()));
        if let Some(metrics) = &self.metrics
            && let Some(mut status) = status.take()
        {
            metrics.before_render(move || status.collect());
        }
        let mut turn = tokio::time::interval(GAUGES_EVERY);
        turn.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut upkeep = tokio::time::interval(UPKEEP_INTERVAL);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = turn.tick() => {}
                _ = upkeep.tick() => {
                    if let Some(metrics) = &self.metrics {
                        metrics.run_upkeep();
                    }
                    continue;
                }
            }
            self.write_links();
            self.inbox.write_gauges();
            status.iter_mut().for_each(StatusCollector::collect);
        }
    }

    fn write_links(&self) {
        let mut connected = 0_u32;
        for (peer, state) in self.transport.peers() {
            connected += u32::from(state.connected);
            let peer = peer.to_string();
            metrics::counter!(FRAMES_SENT, "peer" => peer.clone()).absolute(state.sent_frames);
            metrics::counter!(FRAMES_DROPPED, "peer" => peer).absolute(state.dropped_frames);
        }
        metrics::gauge!(MEMBERS_CONNECTED).set(connected);
    }
}

/// Sets the gauges of the cluster's status from the last view.
struct StatusCollector {
    view: watch::Receiver<Option<Arc<View>>>,
    gauges: StatusGauges,
    /// Limits the cost of frequent scrapes while views change quickly.
    not_before: Moment,
}

impl StatusCollector {
    fn new(mut view: watch::Receiver<Option<Arc<View>>>) -> Self {
        view.mark_changed();
        Self { view, gauges: StatusGauges::default(), not_before: Moment::ZERO }
    }

    fn collect(&mut self) {
        let now = Clock.now();
        if now < self.not_before || !self.view.has_changed().unwrap_or(false) {
            return;
        }
        let Some(view) = self.view.borrow_and_update().clone() else { return };
        let (status, further) = view.gauge_status(now, LABELLED_GROUPS);
        self.gauges.record(&status, &further);
        self.not_before = now + GAUGES_EVERY / 2;
    }
}
