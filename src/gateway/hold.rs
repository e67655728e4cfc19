//! Makes a route's new connections and requests wait while a move or planned work would fail them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use biplane_kernel::controller::limits::REQUESTS_FINISH_BEFORE_RESTART;
use biplane_kernel::ledger::limits::USERS_HELD_FOR_RESTART;
use biplane_model::UserHold;
use futures_util::future::BoxFuture;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::budget::{Resource, Room, Share};
use super::limits;

/// The hold of one route.
#[derive(Debug)]
pub(super) struct Hold {
    order: Mutex<Option<Order>>,
    /// Present while users wait. It has no permits until their release begins.
    queue: ArcSwapOption<Semaphore>,
    /// Limits the number of those who wait.
    room: Semaphore,
    /// Each running request has a clone.
    running: Arc<()>,
    /// Whether the route's database or application is about to stop.
    is_stopping: watch::Sender<bool>,
    closing: watch::Sender<Closing>,
}

/// The responses that are closed, because the application would wait for them before it stops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Closing {
    #[default]
    Nothing,
    /// Event streams and tunnels, whose clients connect again.
    Streams,
    /// Also any response of unknown length that has not ended in the time for running requests.
    Endless,
}

/// The traffic on a connection, as far as it shows that a session is idle.
#[derive(Debug, Default)]
pub(super) struct Activity {
    has_moved: AtomicBool,
    awaits_server: AtomicBool,
}

impl Activity {
    pub(super) fn client_sent(&self) {
        self.awaits_server.store(true, Ordering::Relaxed);
    }

    pub(super) fn server_sent(&self) {
        self.awaits_server.store(false, Ordering::Relaxed);
        self.has_moved.store(true, Ordering::Relaxed);
    }

    async fn stays_idle(&self) -> bool {
        self.has_moved.store(false, Ordering::Relaxed);
        sleep(limits::SESSION_IDLE).await;
        !self.has_moved.load(Ordering::Relaxed) && !self.awaits_server.load(Ordering::Relaxed)
    }
}

/// The hold that the route table has.
#[derive(Debug)]
struct Order {
    id: u64,
    /// Whether the requests from before it have finished.
    is_drained: bool,
    _release: DropGuard,
}

/// A guard for a request or a new connection that a planned move should let finish.
#[derive(Debug, Default)]
pub(super) struct Running {
    _counted: Arc<()>,
    /// Lets the next one in the queue go on.
    turn: Option<OwnedSemaphorePermit>,
    /// How often this user has waited for a plane that accepts nobody.
    pauses: u8,
}

impl Running {
    /// Lets the next one in the queue go on, although this connection stays open.
    pub(super) fn end_turn(&mut self) {
        self.turn = None;
    }
}

impl Default for Hold {
    fn default() -> Self {
        let (order, queue, running, is_stopping, closing) = Default::default();
        Self {
            order,
            queue,
            room: Semaphore::new(Room::HELD.total()),
            running,
            is_stopping,
            closing,
        }
    }
}

impl Hold {
    /// Follows the route table. `on_drained` is called when no request runs any more in a new hold.
    pub(super) fn follow(
        self: &Arc<Self>,
        wanted: Option<UserHold>,
        is_database: bool,
        on_drained: impl FnOnce() + Send + 'static,
    ) {
        let mut order = self.order();
        if order.as_ref().map(|it| it.id) == wanted.map(|it| it.id) {
            return;
        }
        let Some(UserHold { id, after_ms, for_ms, closes_streams }) = wanted else {
            return *order = None;
        };
        let (this, queue, ended) =
            (Arc::clone(self), Arc::new(Semaphore::new(0)), CancellationToken::new());
        if after_ms == 0 {
            // The users of the hold before must not slip through between the two.
            self.queue.store(Some(Arc::clone(&queue)));
        }
        *order = Some(Order { id, is_drained: false, _release: ended.clone().drop_guard() });
        let [after, longest] =
            [after_ms, for_ms].map(|ms| Duration::from_millis(ms).min(USERS_HELD_FOR_RESTART));
        tokio::spawn(async move {
            let mut usually_running = 0;
            let holding = async {
                sleep(after).await;
                this.queue.store(Some(Arc::clone(&queue)));
                usually_running = this.running();
                if closes_streams {
                    this.closing.send_replace(Closing::Streams);
                }
                if is_database || closes_streams {
                    this.is_stopping.send_replace(true);
                    sleep(limits::SESSION_IDLE).await;
                }
                this.drain(id).await;
                on_drained();
                std::future::pending::<()>().await;
            };
            let closing = async {
                sleep(after + REQUESTS_FINISH_BEFORE_RESTART).await;
                if closes_streams {
                    this.closing.send_replace(Closing::Endless);
                }
            };
            let holding = futures_util::future::join(holding, closing);
            // The gateway has its own time limit, so users are released even if no controller
            // answers.
            let _ = timeout(after + longest, ended.run_until_cancelled(holding)).await;
            this.is_stopping.send_replace(false);
            this.closing.send_replace(Closing::Nothing);
            this.release(&queue, usually_running).await;
        });
    }

    /// Waits until the route is not held. Returns `None` at once if there is no place for this share.
    pub(super) async fn pass(&self, share: &Share) -> Option<Running> {
        let turn = match self.queue.load_full() {
            Some(queue) => {
                if !share.may_take(Resource::Held, Room::HELD, self.waiting()) {
                    return None;
                }
                let _place = self.room.try_acquire().ok()?;
                Box::pin(self.wait(queue)).await
            }
            None => None,
        };
        Some(Running { _counted: Arc::clone(&self.running), turn, pauses: 0 })
    }

    pub(super) fn is_held(&self) -> bool {
        self.queue.load().is_some()
    }

    /// Waits for the next attempt of a user whom no plane has accepted, and for a hold that has begun meanwhile.
    /// Returns `false` if there is no place for this share, or this user has tried often enough.
    pub(super) async fn pause(&self, share: &Share, running: &mut Running) -> bool {
        if running.pauses >= limits::UNREACHABLE_RETRIES
            || !share.may_take(Resource::Held, Room::HELD, self.waiting())
        {
            return false;
        }
        let Ok(place) = self.room.try_acquire() else { return false };
        // A planned move must not wait for a user who waits for it.
        let pauses = std::mem::take(running).pauses + 1;
        sleep(limits::UNREACHABLE_RETRY).await;
        drop(place);
        let Some(again) = self.pass(share).await else { return false };
        *running = Running { pauses, ..again };
        true
    }

    /// Completes when a connection to a database that is about to stop is idle, and should be closed.
    /// The server would send an error first, behind which a pool's check does not see the end.
    pub(super) async fn idle_before_stop(&self, activity: &Activity) {
        let mut is_stopping = self.is_stopping.subscribe();
        while is_stopping.wait_for(|it| *it).await.is_ok() {
            // The move waits for this connection as for a running request.
            let _counted = Arc::clone(&self.running);
            while *is_stopping.borrow() {
                if activity.stays_idle().await && *is_stopping.borrow() {
                    return;
                }
            }
        }
    }

    /// Completes when responses of this kind must end.
    pub(super) fn closes(&self, kind: Closing) -> BoxFuture<'static, ()> {
        let mut closing = self.closing.subscribe();
        Box::pin(async move {
            if closing.wait_for(|it| *it >= kind).await.is_err() {
                std::future::pending().await
            }
        })
    }

    /// Returns the ID of the hold, if the requests from before it have finished.
    pub(super) fn drained(&self) -> Option<u64> {
        self.order().as_ref().filter(|it| it.is_drained).map(|it| it.id)
    }

    /// Waits in one queue, and in that of one more hold, if a second database has begun to move.
    async fn wait(&self, queue: Arc<Semaphore>) -> Option<OwnedSemaphorePermit> {
        let turn = Arc::clone(&queue).acquire_owned().await.ok();
        let Some(next) = self.queue.load_full().filter(|it| !Arc::ptr_eq(it, &queue)) else {
            return turn;
        };
        drop(turn);
        next.acquire_owned().await.ok()
    }

    async fn drain(&self, id: u64) {
        // A request that has just found no queue is counted by then.
        sleep(limits::DRAIN_POLL).await;
        while self.running() > 0 {
            sleep(limits::DRAIN_POLL).await;
        }
        self.order().iter_mut().filter(|it| it.id == id).for_each(|it| it.is_drained = true);
    }

    /// Lets only a few run at a time, and more only while the queue does not shrink. The application
    /// has lost its database connections, and would open one for each request of a burst.
    async fn release(&self, queue: &Arc<Semaphore>, usually_running: usize) {
        let (mut waiting, end) = (self.waiting(), Instant::now() + limits::RELEASE_WITHIN);
        let mut at_a_time = limits::RELEASED_AT_FIRST.max(2 * usually_running).max(waiting / 16);
        queue.add_permits(at_a_time);
        while queue.available_permits() == 0 && Instant::now() < end {
            sleep(limits::RELEASE_STEP).await;
            if std::mem::replace(&mut waiting, self.waiting()) <= waiting {
                let more = at_a_time / 8;
                queue.add_permits(more);
                at_a_time += more;
            }
        }
        // A newer hold may have installed its queue meanwhile, and keeps it.
        self.queue.rcu(|current| current.clone().filter(|it| !Arc::ptr_eq(it, queue)));
        queue.close();
    }

    fn waiting(&self) -> usize {
        Room::HELD.total() - self.room.available_permits()
    }

    fn running(&self) -> usize {
        Arc::strong_count(&self.running) - 1
    }

    fn order(&self) -> MutexGuard<'_, Option<Order>> {
        self.order.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
