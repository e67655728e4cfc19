//! `GET /v1/watch`: the route table and its changes as server-sent events (WHATWG HTML, section
//! 9.2).
//!
//! One task renders each change once, regardless of the number of watchers. A watcher first gets
//! the whole table, and then the changes. The name table (the routes that DNS names follow) is sent
//! too, so that gateways can relay it to controllers that are cut off. A watcher that lags behind
//! is disconnected, and gets the whole table again when it reconnects.

mod follower;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse as _, Response};
use biplane_model::{RouteEntry, ServiceName};
use bytes::Bytes;
use follower::Follower;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, broadcast, watch};
use tokio::time::{Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::ApiState;
use super::backend::Backend;
use super::limits::Limits;
use super::problem::{Problem, ProblemKind};

/// The content type of a watch response.
pub(super) const MEDIA_TYPE: &str = "text/event-stream";
/// Name of the event that carries a [`RouteTable`].
pub(super) const TABLE: &str = "table";
/// Name of the event that carries a [`RouteChange`].
pub(super) const ROUTE: &str = "route";

/// Name of the event that carries a [`biplane_kernel::controller::NameTable`]. It follows the
/// `table` or `route` events of each change.
pub(super) const NAMES: &str = "names";

/// Time that a watcher waits for the first route table after the controller starts.
const FIRST_TABLE: Duration = Duration::from_secs(1);

pub(super) const KEEP_ALIVE: Bytes = Bytes::from_static(b": alive\n\n");

/// One changed route, as an event carries it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteChange {
    pub name: ServiceName,
    /// The new state of the route.
    pub entry: RouteEntry,
    /// The revision of the table that this change belongs to.
    pub revision: u64,
}

/// Renders the table's changes once for all watchers.
pub(super) struct Hub {
    current: watch::Receiver<RenderedTable>,
    serving: watch::Receiver<bool>,
    frames: broadcast::Sender<Frame>,
    watchers: Arc<Semaphore>,
    shutdown: CancellationToken,
}

/// The newest whole table, rendered as an event. `number` counts the changes that this hub has
/// rendered.
#[derive(Clone, Default)]
struct RenderedTable {
    number: u64,
    table: Option<Bytes>,
}

#[derive(Clone)]
struct Frame {
    number: u64,
    bytes: Bytes,
}

impl Hub {
    /// Starts the task that follows the views (snapshots of this controller's state) that the
    /// kernel publishes. It ends at shutdown.
    pub(super) fn start(
        backend: Arc<dyn Backend>,
        limits: Limits,
        shutdown: CancellationToken,
    ) -> Self {
        let (current_tx, current) = watch::channel(RenderedTable::default());
        let (serving_tx, serving) = watch::channel(true);
        let (frames, _) = broadcast::channel(limits.watch_backlog.max(1));
        let follower = Follower::new(backend, limits, current_tx, serving_tx, frames.clone());
        tokio::spawn(follower.run(shutdown.clone()));
        let watchers = Arc::new(Semaphore::new(limits.watchers));
        Self { current, serving, frames, watchers, shutdown }
    }

    /// Takes a slot for a route or event watcher. Fails if none is free, or the node has lost its
    /// quorum.
    pub(super) fn place(&self, limits: &Limits) -> Result<WatcherSlot, Problem> {
        let permit = Arc::clone(&self.watchers).try_acquire_owned().map_err(|_| {
            let why = format!("this controller already serves {} watchers", limits.watchers);
            Problem::new(ProblemKind::Busy, why, "watch another controller")
        })?;
        if !*self.serving.borrow() {
            let next = "watch another controller; GET /v1/routes?stale=true shows this controller's last known routes";
            let why = "this controller has lost the quorum";
            return Err(Problem::new(ProblemKind::Unavailable, why, next));
        }
        Ok(WatcherSlot::take(permit))
    }

    /// Returns the token whose cancellation ends every watch.
    pub(super) fn shutdown(&self) -> CancellationToken {
        self.shutdown.clone()
    }

    async fn join(&self, state: &ApiState) -> Result<Watcher, Problem> {
        let limits = &state.limits;
        let place = self.place(limits)?;
        // Subscribe before reading the table, so that the table includes every change sent before
        // the subscription.
        let frames = self.frames.subscribe();
        let (number, table) = self.table(state.backend.as_ref()).await?;
        Ok(Watcher {
            first: Some(table),
            number,
            frames,
            serving: self.serving.clone(),
            keep_alive: keep_alive(limits),
            shutdown: self.shutdown.clone(),
            _place: place,
        })
    }

    /// Returns the newest table. Just after the start, waits briefly for it to be rendered.
    async fn table(&self, backend: &dyn Backend) -> Result<(u64, Bytes), Problem> {
        let view = backend.view().borrow().clone();
        if view.is_some_and(|view| view.cluster.is_some()) {
            let mut current = self.current.clone();
            let made = current.wait_for(|current| current.table.is_some());
            // On a timeout or shutdown, the check below finds no table and reports that.
            let _ = tokio::time::timeout(FIRST_TABLE, made).await;
        }
        let RenderedTable { number, table } = self.current.borrow().clone();
        let table = table.ok_or_else(|| {
            let why = "this controller knows no routes yet";
            Problem::new(ProblemKind::Unavailable, why, "watch another controller, or try again")
        })?;
        Ok((number, table))
    }
}

struct Watcher {
    first: Option<Bytes>,
    number: u64,
    frames: broadcast::Receiver<Frame>,
    serving: watch::Receiver<bool>,
    keep_alive: Interval,
    shutdown: CancellationToken,
    _place: WatcherSlot,
}

/// A watcher's slot, which is counted in the `biplane_watchers` gauge.
pub(super) struct WatcherSlot {
    _permit: OwnedSemaphorePermit,
}

impl WatcherSlot {
    fn take(permit: OwnedSemaphorePermit) -> Self {
        metrics::gauge!("biplane_watchers").increment(1.0);
        Self { _permit: permit }
    }
}

impl Drop for WatcherSlot {
    fn drop(&mut self) {
        metrics::gauge!("biplane_watchers").decrement(1.0);
    }
}

impl Watcher {
    /// Returns the next chunk, or `None` when the watch is over.
    async fn next(&mut self) -> Option<Bytes> {
        if let Some(first) = self.first.take() {
            return Some(first);
        }
        loop {
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => return None,
                _ = self.serving.wait_for(|serving| !*serving) => return None,
                frame = self.frames.recv() => match frame {
                    Ok(frame) if frame.number <= self.number => {}
                    Ok(frame) => {
                        self.keep_alive.reset();
                        return Some(frame.bytes);
                    }
                    Err(broadcast::error::RecvError::Lagged(missed)) => {
                        tracing::info!(missed, "a slow watcher is disconnected");
                        return None;
                    }
                    Err(broadcast::error::RecvError::Closed) => return None,
                },
                _ = self.keep_alive.tick() => return Some(KEEP_ALIVE),
            }
        }
    }
}

/// `GET /v1/watch`.
pub(super) async fn watch(State(state): State<Arc<ApiState>>) -> Result<Response, Problem> {
    let watcher = state.hub.join(&state).await?;
    let events = stream::unfold(watcher, |mut it| async move { Some((it.next().await?, it)) });
    Ok(event_stream(Box::pin(events)))
}

/// Returns the keep-alive timer of a stream. The stream must reset it whenever it sends something.
pub(super) fn keep_alive(limits: &Limits) -> Interval {
    let mut interval = tokio::time::interval(limits.keep_alive);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval.reset();
    interval
}

/// Builds a response of server-sent events.
pub(super) fn event_stream(events: BoxStream<'static, Bytes>) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE)),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        // Close the connection after the watch, so that its slot is freed at once.
        (header::CONNECTION, HeaderValue::from_static("close")),
    ];
    (headers, Body::from_stream(events.map(Ok::<_, Infallible>))).into_response()
}
