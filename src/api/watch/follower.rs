//! Follows the published views and renders each change of the route table once.
//!
//! Watchers are the clients of `/v1/watch`. The name table holds the routes that DNS names follow.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_kernel::controller::{NameTable, RouteTable, View};
use bytes::Bytes;
use serde::Serialize;
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;

use super::super::backend::Backend;
use super::super::limits::{Limits, ROUTE_EVENTS};
use super::{Frame, NAMES, ROUTE, RenderedTable, RouteChange, TABLE};

/// Pause after rendering the route table for watchers, as a multiple of the rendering time. A table
/// of 10,000 routes that changes constantly then costs at most a quarter of a core. Tables that
/// render quickly are sent without a pause.
const RENDER_PAUSE: u32 = 3;
const SHORT_PAUSE: Duration = Duration::from_millis(1);

/// The task that feeds the `Hub`.
pub(super) struct Follower {
    backend: Arc<dyn Backend>,
    limits: Limits,
    current: watch::Sender<RenderedTable>,
    serving: watch::Sender<bool>,
    frames: broadcast::Sender<Frame>,
    last: Option<(RouteTable, NameTable)>,
    number: u64,
    cut_off_since: Option<Instant>,
}

impl Follower {
    pub(super) fn new(
        backend: Arc<dyn Backend>,
        limits: Limits,
        current: watch::Sender<RenderedTable>,
        serving: watch::Sender<bool>,
        frames: broadcast::Sender<Frame>,
    ) -> Self {
        let last = None;
        let number = 0;
        let cut_off_since = None;
        Self { backend, limits, current, serving, frames, last, number, cut_off_since }
    }

    pub(super) async fn run(mut self, shutdown: CancellationToken) {
        let mut views = self.backend.view();
        views.mark_changed();
        loop {
            let serving = *self.serving.borrow();
            let grace = self.cut_off_since.filter(|_| serving);
            let grace = grace.map(|since| since + self.limits.cut_off_grace);
            tokio::select! {
                () = shutdown.cancelled() => return,
                changed = views.changed() => if changed.is_err() { return },
                () = until(grace) => {
                    self.serving.send_replace(false);
                    continue;
                }
            }
            let view = views.borrow_and_update().clone();
            let Some(view) = view else { continue };
            self.note_quorum(view.in_quorum);
            // There are no routes to send until a configuration is in force.
            if view.cluster.is_none() {
                continue;
            }
            let began = Instant::now();
            self.follow(view).await;
            let pause = began.elapsed() * RENDER_PAUSE;
            if pause > SHORT_PAUSE {
                tokio::select! {
                    () = shutdown.cancelled() => return,
                    () = tokio::time::sleep(pause) => {}
                }
            }
        }
    }

    /// Renders a view on a blocking thread, and publishes its changes.
    async fn follow(&mut self, view: Arc<View>) {
        let shows = self.backend.shows(view);
        if self.last.as_ref().is_some_and(|(last, _)| last.revision == shows.revision()) {
            return;
        }
        let last = self.last.take();
        let rendered = tokio::task::spawn_blocking(move || {
            let table = shows.route_table();
            let names = shows.names();
            let news = last.as_ref().is_none_or(|(last, _)| *last != table).then(|| {
                let whole = event(TABLE, table.revision, &table);
                let change = last.as_ref().and_then(|(last, _)| changes(last, &table));
                let named = last.as_ref().map(|(_, last)| names.since(last));
                let change = change.unwrap_or_else(|| whole.clone());
                (with_names(change, named.as_ref().unwrap_or(&names)), with_names(whole, &names))
            });
            ((table, names), news)
        });
        match rendered.await {
            Ok((table, news)) => {
                self.last = Some(table);
                if let Some((change, whole)) = news {
                    self.publish(change, whole);
                }
            }
            Err(error) => {
                tracing::error!(%error, "the route table could not be rendered: this is a bug");
            }
        }
    }

    fn publish(&mut self, bytes: Bytes, whole: Bytes) {
        self.number += 1;
        self.current.send_replace(RenderedTable { number: self.number, table: Some(whole) });
        // An error only means that there is no watcher.
        let _ = self.frames.send(Frame { number: self.number, bytes });
    }

    fn note_quorum(&mut self, in_quorum: bool) {
        if in_quorum {
            self.cut_off_since = None;
            self.serving.send_if_modified(|serving| !std::mem::replace(serving, true));
        } else {
            self.cut_off_since.get_or_insert_with(Instant::now);
        }
    }
}

async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment.into()).await,
        None => std::future::pending().await,
    }
}

/// Returns one event for each changed route, or `None` if the whole table must be sent instead.
fn changes(old: &RouteTable, new: &RouteTable) -> Option<Bytes> {
    let gone = |routes: &BTreeMap<_, _>| old.routes.keys().any(|name| !routes.contains_key(name));
    let changed: Vec<_> =
        new.routes.iter().filter(|(name, entry)| old.routes.get(*name) != Some(*entry)).collect();
    if old.leases != new.leases
        || changed.is_empty()
        || changed.len() > ROUTE_EVENTS
        || gone(&new.routes)
    {
        return None;
    }
    let revision = new.revision;
    let mut text = Vec::new();
    for (name, entry) in changed {
        let change = RouteChange { name: name.clone(), entry: entry.clone(), revision };
        text.extend_from_slice(&event(ROUTE, revision, &change));
    }
    Some(Bytes::from(text))
}

/// Appends a `names` event to the route events, unless the name table has no zone.
fn with_names(routes: Bytes, names: &NameTable) -> Bytes {
    if names.serials.is_empty() {
        return routes;
    }
    [routes, event(NAMES, names.revision, names)].concat().into()
}

fn event<T: Serialize>(name: &str, id: u64, data: &T) -> Bytes {
    // Compact JSON has no line breaks, so one `data` line is enough.
    let data = serde_json::to_string(data).expect("maps with text keys always render as JSON");
    Bytes::from(format!("event: {name}\nid: {id}\ndata: {data}\n\n"))
}
