//! The history behind the console's charts: traffic, health checks and health of the last day.
//!
//! Each controller keeps its own history, in memory. A tap on the kernel's thread copies the
//! measurements that the kernel gets, and a thread of its own sums them up. No decision depends on
//! the history.

mod checks;
mod gateways;
mod health;
mod history;
mod limits;
mod series;
mod tap;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwap;
use biplane_api::{Period, Recorded};
use biplane_kernel::controller::View;
use biplane_kernel::ledger::Cluster;
use biplane_model::{GroupName, Moment};
use tokio::sync::watch;

use self::checks::ChartedChecks;
use self::history::History;
use self::limits::{HEALTH_PAUSE_FACTOR, RECORD_EVERY, SAMPLES_QUEUED};
use self::tap::{Sample, Tap};
use crate::clock::Clock;
use crate::node::backend::cluster_time;
use crate::node::kernel_thread::Machine;

/// A controller's history. All clones share it.
#[derive(Clone, Debug, Default)]
pub struct Charts(Arc<Mutex<History>>);

impl Charts {
    /// Returns `machine` with a tap that feeds this history, for as long as the machine exists.
    pub(super) fn record<M: Machine>(
        &self,
        machine: M,
        views: watch::Receiver<Option<Arc<View>>>,
        clock: Clock,
    ) -> io::Result<Tap<M>> {
        let (sender, samples) = mpsc::sync_channel(SAMPLES_QUEUED);
        let checks = Arc::new(ArcSwap::default());
        let tap = Tap::new(machine, sender, Arc::clone(&checks));
        let charts = self.clone();
        let next_health = Moment::ZERO;
        let recorder = Recorder { charts, samples, checks, views, clock, next_health };
        std::thread::Builder::new().name("charts".to_owned()).spawn(move || recorder.run())?;
        Ok(tap)
    }

    pub(super) fn recorded(&self, group: &GroupName, period: Period) -> Recorded {
        self.history().recorded(group, period)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The thread that writes the history.
struct Recorder {
    charts: Charts,
    samples: Receiver<Sample>,
    /// Tells the tap which health checks to copy.
    checks: Arc<ArcSwap<ChartedChecks>>,
    views: watch::Receiver<Option<Arc<View>>>,
    clock: Clock,
    /// The earliest time for the next look at the health of all groups.
    next_health: Moment,
}

impl Recorder {
    /// Runs until the tap is dropped. The thread sleeps instead of waiting at the queue, so that the
    /// kernel's thread never has to wake it.
    fn run(mut self) {
        loop {
            std::thread::sleep(RECORD_EVERY);
            let view = self.views.borrow().clone();
            if let Some(view) = view {
                self.follow(&view);
            }
            let mut history = self.charts.history();
            for _ in 0..SAMPLES_QUEUED {
                match self.samples.try_recv() {
                    Ok(sample) => history.add(sample),
                    Err(TryRecvError::Empty) => break,
                    Err(TryRecvError::Disconnected) => return,
                }
            }
            history.forget_silent_gateways(self.clock.now());
        }
    }

    /// Brings the history's time, configuration and health up to date.
    fn follow(&mut self, view: &View) {
        let mut history = self.charts.history();
        history.advance(cluster_time(&self.views, self.clock), view.in_quorum);
        // A witness has no API, so it needs no history.
        let has_api = |config: &&Arc<Cluster>| {
            config.members.get(&view.member).is_some_and(|me| me.api_address.is_some())
        };
        let Some(config) = view.cluster.as_ref().filter(has_api) else { return };
        if let Some(checks) = history.configure(config) {
            self.checks.store(checks);
        }
        let began = self.clock.now();
        if view.in_quorum && began >= self.next_health {
            history.follow_health(&view.ledger);
            self.next_health = began + self.clock.now().since(began) * HEALTH_PAUSE_FACTOR;
        }
    }
}
