//! Opens connections to planes, for both `tcp` and `http` listeners.

use std::net::IpAddr;
use std::sync::Arc;

use biplane_model::{Epoch, PlaneName, RouteEntry};
use biplane_net::names::Unconnected;
use hyper::HeaderMap;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;

use super::client::Client;
use super::destination::Destination;
use super::gate::{Clock, Pass, SharedPass};
use super::route::CarriedRoute;
use super::servers::ServerFault;
use super::shared::GatewayState;
use super::{limits, proxy, upstream};

mod sticky;

/// A connection to a plane.
pub(super) struct Link {
    pub(super) stream: TcpStream,
    /// Must be dropped after `stream`, because `Gateway::shut` waits for this drop when it shuts
    /// the gate that fences an exclusive group's traffic. Its caller then reports the connection as
    /// ended.
    pub(super) right: Permission,
    /// When connecting began, after any wait for a lease.
    pub(super) began: Instant,
}

/// The permission under which a connection is proxied.
pub(super) enum Permission {
    /// The group is exclusive. The permission ends with the lease.
    Lease(Pass),
    /// The group is shared. The permission ends if it becomes exclusive.
    Shared { _guest: SharedPass },
}

impl Permission {
    /// Returns whether data may be forwarded at this moment.
    pub(super) fn allows(&self, clock: &Clock) -> bool {
        match self {
            Self::Lease(pass) => pass.allows(clock()),
            Self::Shared { .. } => true,
        }
    }
}

/// The reason why no connection to a plane was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkError {
    /// The route changed meanwhile, so the caller must start over.
    Moved,
    /// The group is exclusive, and this gateway has no lease on the plane.
    NoLease,
    /// A local error, which does not count against the plane.
    Local,
    /// The plane did not accept the connection.
    Plane,
}

/// Returns the route's current entry. Waits a limited time for the first route table.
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

/// What a user may do on a plane. A connection in `tcp` mode may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Reads,
    MayWrite,
}

/// Returns the plane that gets a user whom `first` has failed. An exclusive group has none, and `fallback = false`
/// forbids it.
fn fallback<'a>(entry: &'a RouteEntry, first: &PlaneName, access: Access) -> Option<&'a PlaneName> {
    if entry.exclusive || entry.no_fallback {
        return None;
    }
    let other = entry.upstream.keys().find(|plane| *plane != first)?;
    // Nobody may ever read what the standby stores without a move.
    let is_meant = access == Access::Reads || entry.both_planes_write || entry.leads_to(other);
    (is_meant && !entry.excluded.contains(other)).then_some(other)
}

/// Returns the plane to try first, and the fallback. `headers` are those of the request, in `http` mode.
pub(super) fn planes<'a>(
    route: &CarriedRoute,
    entry: &'a RouteEntry,
    client: IpAddr,
    headers: Option<&HeaderMap>,
    access: Access,
) -> (&'a PlaneName, Option<&'a PlaneName>) {
    if entry.exclusive {
        return (&entry.plane, None);
    }
    let sticky = entry.affinity.sticky.as_ref().filter(|_| entry.share > 0);
    let key = sticky.zip(headers).and_then(|(sticky, headers)| sticky::value(sticky, headers));
    let first = entry.plane_of_user(client, key);
    match fallback(entry, first, access) {
        // While a shift or drill compares the planes, each plane must get its own clients, so
        // neither is skipped.
        Some(other) if !entry.counts() && route.should_skip(first, entry.epoch, Instant::now) => {
            (other, Some(first))
        }
        other => (first, other),
    }
}

/// Returns whether a plane may get users whom their own plane could serve in the end.
pub(super) fn is_available(entry: &RouteEntry, plane: &PlaneName) -> bool {
    let is_cut_off = entry.isolation.is_some() && *plane != entry.plane;
    !entry.down.contains(plane) && !entry.excluded.contains(plane) && !is_cut_off
}

/// Connects to a server, unless the route moves first.
pub(super) async fn open(
    shared: &GatewayState,
    route: &CarriedRoute,
    to: &Destination,
    client: &Client,
) -> Result<Link, LinkError> {
    let entry = &to.entry;
    let mut entries = route.entry.subscribe();
    let connect = async {
        let has_alternative =
            to.has_siblings() || fallback(entry, to.plane(), Access::MayWrite).is_some();
        let mut attempts = if has_alternative { 1 } else { limits::CONNECTS_TO_BUSY_PLANE };
        loop {
            let (began, heard) = (Instant::now(), to.lane.times_heard());
            let link = enter_and_connect(shared, route, to, client).await;
            attempts -= 1;
            // A plane that answers others meanwhile is busy, or a full link has lost the packet.
            let is_busy = matches!(link, Err(LinkError::Plane))
                && began.elapsed() >= shared.settings.load().connect_timeout
                && to.lane.times_heard() != heard;
            if !is_busy || attempts == 0 {
                return link;
            }
        }
    };
    let link = tokio::select! {
        biased;
        link = connect => link,
        () = overtaken(&mut entries, entry.epoch) => Err(LinkError::Moved),
    };
    // If the group became exclusive while connecting, the wait for the gate to empty may have
    // missed this connection.
    let exclusive = entries.borrow().as_ref().is_some_and(|now| now.exclusive);
    if exclusive == entry.exclusive { link } else { Err(LinkError::Moved) }
}

async fn enter_and_connect(
    shared: &GatewayState,
    route: &CarriedRoute,
    to: &Destination,
    client: &Client,
) -> Result<Link, LinkError> {
    let Destination { entry, lane, .. } = to;
    let plane = &lane.plane;
    let gate = shared.gates.of(&entry.group, plane);
    let right = if entry.exclusive {
        // During a switchover the gate may be about to open, so wait instead of making the client
        // reconnect.
        let Some(pass) = Box::pin(gate.enter(limits::GATE)).await else {
            lane.ended("no-lease");
            return Err(LinkError::NoLease);
        };
        Permission::Lease(pass)
    } else {
        Permission::Shared { _guest: gate.enter_shared() }
    };
    let endpoint = to.server();
    let began = Instant::now();
    let time_limit = lane.connect_timeout(shared.settings.load().connect_timeout);
    let connected = async {
        let mut stream = upstream::connect(&shared.names, endpoint, began + time_limit).await?;
        lane.connected_in(began.elapsed());
        if entry.exclusive {
            upstream::limit_unsent_data(&stream);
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
    if lane.connect_log.should_log() {
        let route = &route.name;
        tracing::warn!(%route, %plane, %endpoint, "cannot connect to a server: {error}; if `biplane status` shows the plane up, check `upstream` in [routes.{route}] and the network of this host");
    }
    if began.elapsed() >= time_limit {
        lane.connect_timed_out();
    }
    let slow = began.elapsed() >= time_limit / 2;
    to.failed(if slow { ServerFault::Silent } else { ServerFault::Refused });
    // Skip only a plane that was slow to fail. Trying one that refuses at once costs no time.
    let all_silent = || entry.servers(plane).all(|server| lane.servers.is_silent(server));
    if slow && entry.leads_to(plane) && (!to.has_siblings() || all_silent()) {
        route.record_connect_timeout(plane, entry.epoch, Instant::now());
    }
    if error.is_own() {
        return Err(LinkError::Local);
    }
    if entry.exclusive {
        route.record_unreachable(entry.epoch);
    }
    shared.hints.send(&route.name, plane);
    Err(LinkError::Plane)
}

/// Completes when the route has a higher epoch than `epoch`.
async fn overtaken(entries: &mut watch::Receiver<Option<Arc<RouteEntry>>>, epoch: Epoch) {
    let newer = |entry: &Option<Arc<RouteEntry>>| entry.as_ref().is_some_and(|e| e.epoch > epoch);
    // This cannot fail, because the sender lives as long as the route.
    let _ = entries.wait_for(newer).await;
}
