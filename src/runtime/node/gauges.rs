//! Exports a controller's state as metrics.

use std::sync::Arc;

use biplane_edge::telemetry::names::{FRAMES_DROPPED, FRAMES_SENT, MEMBERS_CONNECTED};
use biplane_edge::telemetry::{
    LABELLED_GROUPS, Metrics, StatusGauges, UPKEEP_INTERVAL, begin_counters,
};
use biplane_edge::transport::Transport;
use biplane_kernel::controller::View;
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
    /// Connections to the other members.
    pub transport: Arc<Transport>,
    /// The kernel's queue.
    pub inbox: Inbox,
    /// The process's metrics.
    pub metrics: Option<Metrics>,
}

impl Gauges {
    /// Updates all gauges periodically until `stop` is cancelled. Updating on every published view
    /// would be too costly, because ten thousand groups may move at once.
    pub async fn run(mut self, stop: CancellationToken) {
        begin_counters();
        let mut gauges = StatusGauges::default();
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
            let news = self.view.has_changed().unwrap_or(false);
            let view = self.view.borrow_and_update().clone();
            if let (true, Some(view)) = (news, view) {
                let (status, further) = view.gauge_status(Clock.now(), LABELLED_GROUPS);
                gauges.record(&status, &further);
            }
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
