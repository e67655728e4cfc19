//! One connection, from a client to a plane.

use std::sync::Arc;

use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;

use super::client::{self, Client};
use super::gate::{Guest, Pass};
use super::guarded::{self, Copied};
use super::listener::Entry;
use super::route::CarriedRoute;
use super::shared::Shared;
use super::traffic;
use super::upstream::{self, Upstream};
use super::{limits, proxy};
use crate::edge::names::Unconnected;
use crate::kernel::controller::RouteEntry;
use crate::kernel::domain::{Epoch, PlaneName};
use crate::kernel::ledger::OnSwitch;

type Entries = watch::Receiver<Option<Arc<RouteEntry>>>;

/// A connected plane, the epoch of the route that led there, and by what right.
struct Link {
    upstream: Upstream,
    plane: PlaneName,
    epoch: Epoch,
    right: Right,
}

/// By what right a connection is carried.
enum Right {
    /// The group is exclusive: by the lease, as long as that lasts.
    Lease(Pass),
    /// It is shared: as long as it is.
    Shared { _guest: Guest },
}

/// How the copying ended.
enum End {
    Closed,
    Broken,
    Cut,
}

/// Carries a client's connection until it ends or is cut.
pub(super) async fn carry(shared: Arc<Shared>, entry: Entry, mut client: TcpStream) {
    upstream::settle(&client);
    let Entry { route, listen } = entry;
    let Ok(ends) = client::ends(&mut client, &route, &listen).await else {
        return upstream::abort(client);
    };
    let guest = Client { ends, proxy_protocol: listen.proxy_protocol };
    let mut entries = route.entry.subscribe();
    let Some(link) = open(&shared, &route, &mut entries, &guest).await else {
        shared.count_failed(&route);
        return upstream::abort(client);
    };
    let Link { mut upstream, plane, epoch, right } = link;
    let mut kinds = route.entry.subscribe();
    let guard = route.opened(&plane);
    let end = {
        let copying = copy(&shared, &mut client, &mut upstream, &right);
        tokio::select! {
            end = copying => end,
            () = cut(&mut entries, &plane, epoch) => End::Cut,
            () = over(&mut kinds, &right) => End::Cut,
            () = shared.stop.cancelled() => End::Cut,
        }
    };
    drop(guard);
    match end {
        End::Closed => {
            upstream.keep_the_rest();
            route.ended(&plane, "carried");
        }
        End::Broken => {
            if upstream.broke_unanswered() {
                shared.count_failed(&route);
                shared.hints.send(&route.name, &plane);
            }
            route.ended(&plane, "broken");
            upstream.abort();
            upstream::abort(client);
        }
        End::Cut => {
            shared.count_failed(&route);
            route.ended(&plane, "cut");
            upstream.abort();
            upstream::abort(client);
        }
    }
    // Both connections have ended by now: whoever shuts the gate may say so.
    drop(right);
}

async fn copy(
    shared: &Shared,
    client: &mut TcpStream,
    upstream: &mut Upstream,
    right: &Right,
) -> End {
    let Right::Lease(pass) = right else {
        let size = limits::COPY_BYTES;
        let copied = copy_bidirectional_with_sizes(client, upstream, size, size).await;
        return if copied.is_ok() { End::Closed } else { End::Broken };
    };
    match guarded::copy(client, upstream, (pass, &shared.clock)).await {
        Ok(Copied::All) => End::Closed,
        Ok(Copied::Expired) => End::Cut,
        Err(_) => End::Broken,
    }
}

/// Ends when the right does: the gate was shut behind it, or the group is shared no more.
async fn over(kinds: &mut Entries, right: &Right) {
    match right {
        Right::Lease(pass) => pass.shut().await,
        Right::Shared { .. } => {
            let exclusive =
                |entry: &Option<Arc<RouteEntry>>| entry.as_ref().is_some_and(|e| e.exclusive);
            if kinds.wait_for(exclusive).await.is_err() {
                std::future::pending().await
            }
        }
    }
}

/// Connects to the route's plane, or else to the other one. Begins anew when the route moves meanwhile.
async fn open(
    shared: &Shared,
    route: &CarriedRoute,
    entries: &mut Entries,
    client: &Client,
) -> Option<Link> {
    loop {
        let first = tokio::time::timeout(limits::FIRST_TABLE, entries.wait_for(Option::is_some));
        let entry = first.await.ok()?.ok()?.clone()?;
        tokio::select! {
            biased;
            link = connect_either(shared, route, &entry, client) => {
                // While it connected the group may have become exclusive: whoever shut the way did not see this one.
                let now = entries.borrow().as_ref().is_some_and(|now| now.exclusive);
                if now == entry.exclusive {
                    return link;
                }
            }
            () = overtaken(entries, entry.epoch) => {}
        }
    }
}

async fn connect_either(
    shared: &Shared,
    route: &CarriedRoute,
    entry: &RouteEntry,
    client: &Client,
) -> Option<Link> {
    let (plane, epoch) = (&entry.plane, entry.epoch);
    if entry.exclusive {
        // In a switchover it may be about to be opened: a client that waits need not come again.
        let gate = shared.gates.of(&entry.group, plane);
        let Some(pass) = gate.enter(limits::GATE).await else {
            route.ended(plane, "no-lease");
            return None;
        };
        let upstream = connect(shared, route, entry, (plane, client)).await?;
        upstream.keep_little();
        return Some(Link { upstream, plane: plane.clone(), epoch, right: Right::Lease(pass) });
    }
    let first = traffic::plane_of(entry, client.ends.map(|ends| ends.source.ip()));
    let other = entry.upstream.keys().filter(|plane| *plane != first);
    let mut planes: Vec<&PlaneName> = std::iter::once(first).chain(other).collect();
    // Where planes are compared each has its clients.
    if !entry.counts() && route.passes_over(first, epoch, Instant::now()) {
        planes.rotate_left(1);
    }
    for plane in planes {
        let right = Right::Shared { _guest: shared.gates.of(&entry.group, plane).welcome() };
        let began = Instant::now();
        if let Some(upstream) = connect(shared, route, entry, (plane, client)).await {
            route.answered(plane);
            return Some(Link { upstream, plane: plane.clone(), epoch, right });
        }
        // One that refuses costs no time: it is asked again.
        if plane == first && began.elapsed() >= shared.settings.load().connect_timeout / 2 {
            route.was_silent(plane, epoch, Instant::now());
        }
    }
    None
}

async fn connect(
    shared: &Shared,
    route: &CarriedRoute,
    entry: &RouteEntry,
    (plane, client): (&PlaneName, &Client),
) -> Option<Upstream> {
    let endpoint = entry.upstream.get(plane)?;
    let mut counter = shared.counts.of(entry, plane);
    let patience = shared.settings.load().connect_timeout;
    let connected = async {
        let mut upstream = Upstream::connect(&shared.names, endpoint, patience).await?;
        if let Some(version) = client.proxy_protocol.or(entry.proxy_protocol) {
            upstream.introduce(&proxy::header(version, client.ends)).await?;
        }
        Ok(upstream)
    };
    match connected.await {
        Ok(mut upstream) => {
            counter.connected();
            upstream.count(counter);
            Some(upstream)
        }
        Err::<_, Unconnected>(error) => {
            route.ended(plane, "not-connected");
            tracing::debug!(route = %route.name, %plane, %endpoint, %error, "a plane did not accept a connection");
            if !error.is_own() {
                shared.hints.send(&route.name, plane);
                counter.refused();
            }
            None
        }
    }
}

/// Ends when the route has an epoch above this one.
async fn overtaken(entries: &mut Entries, epoch: Epoch) {
    let newer = |entry: &Option<Arc<RouteEntry>>| entry.as_ref().is_some_and(|e| e.epoch > epoch);
    if entries.wait_for(newer).await.is_err() {
        std::future::pending().await
    }
}

/// Ends when the route leaves `plane` and says that old connections are cut. The route at `epoch` led here,
/// directly or because its own plane did not answer: that alone is no reason.
async fn cut(entries: &mut Entries, plane: &PlaneName, mut epoch: Epoch) {
    loop {
        overtaken(entries, epoch).await;
        let entry = entries.borrow_and_update().clone();
        let Some(entry) = entry else { continue };
        if !entry.leads_to(plane) && entry.on_switch == OnSwitch::Cut {
            return;
        }
        epoch = entry.epoch;
    }
}
