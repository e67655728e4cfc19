//! Makes a route's new connections and requests wait while planned work would fail them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_kernel::ledger::limits::USERS_HELD;
use biplane_model::UserHold;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout_at};

use super::limits;

/// The hold of one route.
#[derive(Debug)]
pub(super) struct Hold {
    period: watch::Sender<Option<Period>>,
    /// Whether there is a period. Requests read this without a lock.
    is_set: AtomicBool,
    room: Semaphore,
    /// Each running request has a clone.
    running: Arc<()>,
}

#[derive(Clone, Copy, Debug)]
struct Period {
    id: u64,
    from: Instant,
    until: Instant,
    /// Whether the requests from before it have finished.
    is_drained: bool,
}

/// A guard for a request or a new connection that a planned move should let finish.
#[derive(Debug)]
pub(super) struct Running {
    _counted: Arc<()>,
}

impl Default for Hold {
    fn default() -> Self {
        let (period, is_set, running) = Default::default();
        Self { period, is_set, room: Semaphore::new(limits::HELD), running }
    }
}

impl Hold {
    /// Follows the route table. Returns whether a new hold has begun.
    pub(super) fn follow(&self, order: Option<UserHold>) -> bool {
        if self.period.borrow().map(|it| it.id) == order.map(|it| it.id) {
            return false;
        }
        let span = |ms| Duration::from_millis(ms).min(USERS_HELD);
        self.period.send_replace(order.map(|UserHold { id, after_ms, for_ms }| {
            let from = Instant::now() + span(after_ms);
            Period { id, from, until: from + span(for_ms), is_drained: false }
        }));
        self.is_set.store(order.is_some(), Ordering::SeqCst);
        order.is_some_and(|it| it.after_ms == 0)
    }

    /// Waits until the route is not held. Returns `None` at once if too many wait.
    pub(super) async fn pass(&self) -> Option<Running> {
        if self.is_set.load(Ordering::SeqCst) {
            Box::pin(self.wait()).await
        } else {
            Some(self.run())
        }
    }

    fn run(&self) -> Running {
        Running { _counted: Arc::clone(&self.running) }
    }

    fn current(&self) -> Option<Period> {
        self.period.borrow().filter(|it| (it.from..it.until).contains(&Instant::now()))
    }

    async fn wait(&self) -> Option<Running> {
        let mut changes = self.period.subscribe();
        let Some(first) = self.current() else { return Some(self.run()) };
        let _place = self.room.try_acquire().ok()?;
        let (late, latest) = (first.from.elapsed(), first.from + USERS_HELD);
        while let Some(period) = self.current()
            && timeout_at(period.until.min(latest), changes.changed()).await.is_ok()
        {}
        // All at once, they would open a burst of database connections, and fail the health checks.
        let running = self.run();
        sleep(late / limits::RELEASE_PACE).await;
        Some(running)
    }

    /// Completes when no request runs any more, or the hold has ended.
    pub(super) async fn drain(&self) {
        while self.current().is_some() {
            // A request that has just read `is_set` is counted by then.
            sleep(limits::DRAIN_POLL).await;
            if Arc::strong_count(&self.running) == 1 {
                return self
                    .period
                    .send_modify(|period| period.iter_mut().for_each(|it| it.is_drained = true));
            }
        }
    }

    /// Returns the ID of the hold, if the requests from before it have finished.
    pub(super) fn drained(&self) -> Option<u64> {
        self.period.borrow().filter(|it| it.is_drained).map(|it| it.id)
    }
}
