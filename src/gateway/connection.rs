//! Proxies one connection of a `tcp` listener from a client to a plane.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;

use biplane_kernel::domain::Epoch;
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::client::{self, Accepted};
use super::lane::Lane;
use super::link::{self, Link, LinkError, Permission};
use super::relay::{Passing, Relay, Stopped};
use super::route::CarriedRoute;
use super::settings::Listen;
use super::shared::GatewayState;
use super::traffic::Counter;
use super::when_woken::WhenWoken;
use super::{limits, upstream};

/// An open upstream connection, with the statistics of its route and plane (`lane`) and its route
/// epoch.
struct Opened {
    link: Link,
    lane: Arc<Lane>,
    /// The epoch of the route that chose this plane.
    epoch: Epoch,
    /// Measures the connection for the group's counts that controllers get. Taken when the plane
    /// first responds.
    counter: Option<Counter>,
}

/// How the copying ended.
enum End {
    Closed,
    Broken { by_plane: bool },
    Cut,
}

/// Proxies a client's connection until it ends or is cut.
pub(super) async fn carry(
    shared: &GatewayState,
    (route, listen): (&CarriedRoute, &Listen),
    mut client: Accepted,
) {
    // Box the future, so that an open connection does not retain the memory needed for connecting.
    let Some(mut opened) = Box::pin(open(shared, (route, listen), &mut client)).await else {
        return upstream::abort(client.stream);
    };
    let guard = opened.lane.opened();
    let end = copy(shared, route, &mut client.stream, &mut opened).await;
    drop(guard);
    let Opened { link: Link { stream, right, .. }, lane, counter, .. } = opened;
    let result = match end {
        End::Closed => "carried",
        End::Broken { by_plane } => {
            if by_plane && counter.is_some() {
                shared.count_failed(route);
                shared.hints.send(&route.name, &lane.plane);
            }
            "broken"
        }
        End::Cut => {
            shared.count_failed(route);
            "cut"
        }
    };
    lane.ended(result);
    if matches!(end, End::Closed) {
        if matches!(right, Permission::Lease(_)) {
            upstream::flush_on_close(&stream);
        }
        drop((stream, client));
    } else {
        upstream::abort(stream);
        upstream::abort(client.stream);
    }
    // Drop `right`, the permission to proxy, only after both connections are closed, because
    // `Gateway::shut`, which fences an exclusive group, waits for this drop. Its caller then
    // reports the traffic as stopped.
    drop(right);
}

/// Connects to the route's plane, or else to the other one. Starts over if the route changes
/// meanwhile.
async fn open(
    shared: &GatewayState,
    (route, listen): (&CarriedRoute, &Listen),
    accepted: &mut Accepted,
) -> Option<Opened> {
    let client = client::identify(accepted, route, listen).await.ok()?;
    'anew: while let Some(entry) = link::current(route).await {
        let (first, other) = link::planes(route, &entry, &client);
        for plane in std::iter::once(first).chain(other) {
            let lane = route.lane(plane);
            let mut counter = shared.counts.of(&entry, plane);
            match link::open(shared, (route, &entry), &lane, &client).await {
                Ok(link) => {
                    counter.connected(link.began);
                    return Some(Opened { link, lane, epoch: entry.epoch, counter: Some(counter) });
                }
                Err(LinkError::Moved) => continue 'anew,
                Err(LinkError::Plane) => counter.refused(),
                Err(LinkError::NoLease | LinkError::Local) => {}
            }
        }
        break;
    }
    shared.count_failed(route);
    None
}

async fn copy(
    shared: &GatewayState,
    route: &CarriedRoute,
    client: &mut TcpStream,
    opened: &mut Opened,
) -> End {
    let Opened { link: Link { stream, right, .. }, lane, epoch, counter } = opened;
    let right = &*right;
    let allows = || right.allows(&shared.clock);
    let passing = match right {
        Permission::Lease(_) => Passing::Guarded(&allows),
        Permission::Shared { .. } => Passing::Free(&shared.pipes),
    };
    let mut there = Relay::new(passing);
    let mut back = Relay::new(passing);
    let revoked = pin!(link::revoked(shared, route, (&lane.plane, *epoch), right));
    let mut revoked = WhenWoken::new(revoked);
    let mut young = pin!(Some(sleep(limits::KEEP_ALIVE_FROM)));
    let mut handshake_waits = true;
    poll_fn(|context| {
        if young.as_mut().as_pin_mut().is_some_and(|young| young.poll(context).is_ready()) {
            young.set(None);
            upstream::keep_alive(stream);
        }
        if Pin::new(&mut revoked).poll(context).is_ready() {
            return Poll::Ready(End::Cut);
        }
        let asked = there.poll(context, (client, stream), &mut |_| {
            handshake_waits = false;
            counter.iter_mut().for_each(Counter::asks);
        });
        if std::mem::take(&mut handshake_waits) {
            upstream::complete_handshake(stream);
        }
        let answered = back.poll(context, (stream, client), &mut |first| {
            if let Some(counter) = counter.take() {
                counter.answered(first);
            }
        });
        Poll::Ready(match (asked, answered) {
            (Poll::Ready(Err(Stopped::Expired)), _) | (_, Poll::Ready(Err(Stopped::Expired))) => {
                End::Cut
            }
            (Poll::Ready(Err(why)), _) => End::Broken { by_plane: why == Stopped::Receiver },
            (_, Poll::Ready(Err(why))) => End::Broken { by_plane: why == Stopped::Sender },
            (Poll::Ready(Ok(())), Poll::Ready(Ok(()))) => End::Closed,
            (Poll::Pending, _) | (_, Poll::Pending) => {
                there.pass_on_end(stream);
                back.pass_on_end(client);
                return Poll::Pending;
            }
        })
    })
    .await
}
