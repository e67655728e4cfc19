//! Decides when an open connection to a plane must be cut.

use std::future::pending;
use std::time::Duration;

use biplane_model::{Epoch, OnSwitch, PlaneName, RouteEntry};
use tokio::time::{Instant, sleep_until};

use crate::destination::Destination;
use crate::link::Permission;
use crate::liveness::watch_silence;
use crate::route::CarriedRoute;
use crate::shared::GatewayState;

/// Completes when a connection must be cut: its route says so, its permission has ended, or the
/// gateway stops.
///
/// `set_suspect` is called when the server has stopped answering probes, and when it answers again.
/// It may only have a full accept queue, so the caller lets TCP decide on each connection.
pub(crate) async fn revoked(
    shared: &GatewayState,
    route: &CarriedRoute,
    to: &Destination,
    right: &Permission,
    set_suspect: impl Fn(bool),
) {
    let shut = async {
        match right {
            Permission::Lease(pass) => Box::pin(pass.shut()).await,
            Permission::Shared { .. } => pending().await,
        }
    };
    tokio::select! {
        biased;
        why = cut_by_route(shared, route, to, right, set_suspect) => {
            if to.lane.cut_log.should_log() {
                tracing::info!(route = %route.name, plane = %to.plane(), "cuts connections to a plane: {why}");
            }
        }
        () = shut => {}
        () = shared.stop.cancelled() => {}
    }
}

/// Completes with the reason once the route requires a cut.
async fn cut_by_route(
    shared: &GatewayState,
    route: &CarriedRoute,
    to: &Destination,
    right: &Permission,
    set_suspect: impl Fn(bool),
) -> &'static str {
    let mut entries = route.entry.subscribe();
    let mut history = History::new(to);
    let mut suspect = false;
    let mut silence = None;
    loop {
        if let Some(entry) = entries.borrow_and_update().as_deref() {
            if entry.exclusive && matches!(right, Permission::Shared { .. }) {
                return "the group has become exclusive";
            }
            if let Some(why) = history.follow(entry, to) {
                return why;
            }
            silence = needs_probes(entry, to).then(|| watch_silence(&shared.names, to));
        }
        if suspect != silence.as_mut().is_some_and(|it| *it.borrow_and_update()) {
            suspect = !suspect;
            set_suspect(suspect);
        }
        let probed = async {
            match &mut silence {
                Some(silence) => Box::pin(silence.changed()).await,
                None => pending().await,
            }
        };
        let excluded = async {
            match history.drain_deadline(|| shared.settings.load().drain_timeout) {
                Some(deadline) => Box::pin(sleep_until(deadline)).await,
                None => pending().await,
            }
        };
        tokio::select! {
            biased;
            // This cannot fail, because the sender lives as long as the route.
            _ = entries.changed() => {}
            Ok(()) = probed => {}
            () = excluded => return "they have drained for `drain_timeout`",
        }
    }
}

/// The changes to a connection's route since the connection was opened.
struct History {
    epoch: Epoch,
    /// Whether the route has moved away from the connection's plane.
    left: bool,
    was_failed_standby: bool,
    draining_since: Option<Instant>,
}

impl History {
    fn new(to: &Destination) -> Self {
        let was_failed_standby = is_failed_standby(&to.entry, to.plane());
        Self { epoch: to.entry.epoch, left: false, was_failed_standby, draining_since: None }
    }

    /// Takes note of the route's current entry. Returns the reason if it cuts the connection.
    ///
    /// A connection may have fallen back to the standby because the active plane refused it. So only
    /// changes after its opening count.
    fn follow(&mut self, entry: &RouteEntry, to: &Destination) -> Option<&'static str> {
        if entry.epoch > std::mem::replace(&mut self.epoch, entry.epoch) {
            self.left = !entry.leads_to(to.plane());
            if self.left && entry.on_switch == OnSwitch::Cut {
                return Some("a switchover has left it");
            }
        }
        let failed = is_failed_standby(entry, to.plane());
        if !std::mem::replace(&mut self.was_failed_standby, failed) && failed {
            return Some("it is down, and not the active plane");
        }
        let drains = self.left || is_removed(entry, to);
        self.draining_since = drains.then(|| self.draining_since.unwrap_or_else(Instant::now));
        None
    }

    fn drain_deadline(&self, timeout: impl FnOnce() -> Duration) -> Option<Instant> {
        self.draining_since.map(|since| since + timeout())
    }
}

/// Returns whether a plane is down, and its clients would reconnect to one that is not.
fn is_failed_standby(entry: &RouteEntry, plane: &PlaneName) -> bool {
    entry.down.contains(plane) && !entry.leads_to(plane) && !entry.down.contains(&entry.plane)
}

fn is_removed(entry: &RouteEntry, to: &Destination) -> bool {
    !std::ptr::eq(entry, &*to.entry) && !entry.servers(to.plane()).any(|it| it == to.server())
}

/// Returns whether a server may be off without a switchover following. The controllers do not
/// report on single servers, and a failed health check of the active plane may be wrong.
fn needs_probes(entry: &RouteEntry, to: &Destination) -> bool {
    entry.down.contains(to.plane())
        || is_removed(entry, to)
        || entry.more_servers.contains_key(to.plane())
}
