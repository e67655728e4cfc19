//! Opens a connection to a plane, and tells when the right to use it ends. Both modes of a listener use this.

use std::sync::Arc;

use biplane_edge::names::Unconnected;
use biplane_kernel::controller::RouteEntry;
use biplane_kernel::domain::{Epoch, PlaneName};
use biplane_kernel::ledger::OnSwitch;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;

use super::client::Client;
use super::gate::{Clock, Guest, Pass};
use super::lane::Lane;
use super::route::CarriedRoute;
use super::shared::Shared;
use super::{limits, proxy, traffic, upstream};

/// A connection to a plane.
pub(super) struct Link {
    pub(super) stream: TcpStream,
    /// Drop it after the stream: whoever shuts the gate then reports that the connection has ended.
    pub(super) right: Right,
    /// When connecting began. The wait for a lease comes before that.
    pub(super) began: Instant,
}

/// By what right a connection is carried.
pub(super) enum Right {
    /// The group is exclusive: by the lease, as long as that lasts.
    Lease(Pass),
    /// It is shared: as long as it is.
    Shared { _guest: Guest },
}

impl Right {
    /// Whether something may be passed on now.
    pub(super) fn allows(&self, clock: &Clock) -> bool {
        match self {
            Self::Lease(pass) => pass.allows(clock()),
            Self::Shared { .. } => true,
        }
    }
}

/// Why there is no link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unlinked {
    /// The route has changed meanwhile: begin anew.
    Moved,
    /// The group is exclusive, and this gateway has no lease at the plane.
    NoLease,
    /// This host cannot connect, which says nothing about the plane.
    Own,
    /// The plane did not accept the connection.
    Plane,
}

/// The entry that a route follows. Waits a while for the first table.
pub(super) async fn current(route: &CarriedRoute) -> Option<Arc<RouteEntry>> {
    let known = route.entry.borrow().clone();
    if known.is_some() {
        return known;
    }
    let first = async {
        let mut entries = route.entry.subscribe();
        let first = tokio::time::timeout(limits::FIRST_TABLE, entries.wait_for(Option::is_some));
        first.await.ok()?.ok()?.clone()
    };
    Box::pin(first).await
}

/// The plane to try first, and the one to try if that fails. An exclusive group has no second one.
pub(super) fn planes<'a>(
    route: &CarriedRoute,
    entry: &'a RouteEntry,
    client: &Client,
) -> (&'a PlaneName, Option<&'a PlaneName>) {
    if entry.exclusive {
        return (&entry.plane, None);
    }
    let first = traffic::plane_of(entry, client.address());
    match entry.upstream.keys().find(|plane| **plane != *first) {
        // Where planes are compared each has its clients.
        Some(other) if !entry.counts() && route.passes_over(first, entry.epoch, Instant::now) => {
            (other, Some(first))
        }
        other => (first, other),
    }
}

/// Connects to a plane of this entry, unless the route moves first.
pub(super) async fn open(
    shared: &Shared,
    (route, entry): (&CarriedRoute, &RouteEntry),
    lane: &Lane,
    client: &Client,
) -> Result<Link, Unlinked> {
    let mut entries = route.entry.subscribe();
    let link = tokio::select! {
        biased;
        link = enter_and_connect(shared, (route, entry), lane, client) => link,
        () = overtaken(&mut entries, entry.epoch) => Err(Unlinked::Moved),
    };
    // While it connected the group may have become exclusive: whoever shut the way did not see this one.
    let exclusive = entries.borrow().as_ref().is_some_and(|now| now.exclusive);
    if exclusive == entry.exclusive { link } else { Err(Unlinked::Moved) }
}

async fn enter_and_connect(
    shared: &Shared,
    (route, entry): (&CarriedRoute, &RouteEntry),
    lane: &Lane,
    client: &Client,
) -> Result<Link, Unlinked> {
    let plane = &lane.plane;
    let gate = shared.gates.of(&entry.group, plane);
    let right = if entry.exclusive {
        // In a switchover it may be about to be opened: a client that waits need not come again.
        let Some(pass) = Box::pin(gate.enter(limits::GATE)).await else {
            lane.ended("no-lease");
            return Err(Unlinked::NoLease);
        };
        Right::Lease(pass)
    } else {
        Right::Shared { _guest: gate.welcome() }
    };
    let endpoint = entry.upstream.get(plane).ok_or(Unlinked::Own)?;
    let began = Instant::now();
    let patience = lane.connect_timeout(shared.settings.load().connect_timeout);
    let connected = async {
        let mut stream = upstream::connect(&shared.names, endpoint, began + patience).await?;
        lane.connected_in(began.elapsed());
        if entry.exclusive {
            upstream::keep_little(&stream);
        }
        if let Some(version) = client.proxy_protocol.or(entry.proxy_protocol) {
            stream.write_all(&proxy::header(version, Some(client.ends))).await?;
        }
        Ok::<_, Unconnected>(stream)
    };
    let error = match connected.await {
        Ok(stream) => {
            route.answered(plane);
            return Ok(Link { stream, right, began });
        }
        Err(error) => error,
    };
    lane.ended("not-connected");
    tracing::debug!(route = %route.name, %plane, %endpoint, %error, "a plane did not accept a connection");
    if began.elapsed() >= patience {
        lane.connect_timed_out();
    }
    // One that refuses costs no time: it is asked again.
    if began.elapsed() >= patience / 2 && plane == traffic::plane_of(entry, client.address()) {
        route.was_silent(plane, entry.epoch, Instant::now());
    }
    if error.is_own() {
        return Err(Unlinked::Own);
    }
    shared.hints.send(&route.name, plane);
    Err(Unlinked::Plane)
}

/// Ends when a link must be cut: the route has left its plane with `on_switch = "cut"`, its right is over, or the gateway stops.
/// `epoch` is that of the entry that led there.
pub(super) async fn revoked(
    shared: &Shared,
    route: &CarriedRoute,
    (plane, mut epoch): (&PlaneName, Epoch),
    right: &Right,
) {
    let mut entries = route.entry.subscribe();
    let is_cut = |entry: &Option<Arc<RouteEntry>>| {
        entry.as_ref().is_some_and(|entry| {
            // The entry at `epoch` may have led here because its own plane did not answer: that alone is no reason.
            let left = entry.epoch > epoch && !entry.leads_to(plane);
            epoch = entry.epoch;
            let shared_no_more = entry.exclusive && matches!(right, Right::Shared { .. });
            (left && entry.on_switch == OnSwitch::Cut) || shared_no_more
        })
    };
    let shut = async {
        match right {
            Right::Lease(pass) => Box::pin(pass.shut()).await,
            Right::Shared { .. } => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        // The sender lives as long as the route.
        _ = entries.wait_for(is_cut) => {}
        () = shut => {}
        () = shared.stop.cancelled() => {}
    }
}

/// Ends when the route has an epoch above this one.
async fn overtaken(entries: &mut watch::Receiver<Option<Arc<RouteEntry>>>, epoch: Epoch) {
    let newer = |entry: &Option<Arc<RouteEntry>>| entry.as_ref().is_some_and(|e| e.epoch > epoch);
    // The sender lives as long as the route.
    let _ = entries.wait_for(newer).await;
}
