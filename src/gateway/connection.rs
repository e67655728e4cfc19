//! Proxies one connection of a `tcp` listener from a client to a plane.

use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use biplane_kernel::served::plane_index;
use biplane_model::{Endpoint, PlaneName, ServiceName};
use futures_util::future::select;
use serde::Serialize;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::access_log::Millis;
use super::budget::Charge;
use super::client::{self, Accepted, Client};
use super::destination::Destination;
use super::hold::{Activity, Running};
use super::in_flight::{Claim, Priority, Slot};
use super::link::{self, Link, LinkError, Permission};
use super::relay::{Passing, Relay, Stopped};
use super::revoke::revoked;
use super::route::CarriedRoute;
use super::servers::Tried;
use super::settings::Listen;
use super::shared::ConnectionSlot;
use super::tcp_visit::TcpVisit;
use super::when_woken::WhenWoken;
use super::{limits, upstream};

/// An open connection to a plane.
struct Opened {
    link: Link,
    to: Destination,
    /// Measures the connection for the group's counts that controllers get. Taken when the plane
    /// first responds.
    counter: Option<Box<TcpVisit>>,
    _slot: Slot,
    /// Dropped after a moment: a connection that lasts is a pool's, and has no end to wait for.
    running: Option<Running>,
}

/// How the copying ended.
enum End {
    Closed,
    Broken { by_plane: bool },
    Cut,
}

/// A connection's line in the access log.
#[derive(Serialize)]
struct LogLine<'a> {
    client: IpAddr,
    listener: SocketAddr,
    route: &'a ServiceName,
    plane: Option<&'a PlaneName>,
    server: Option<&'a Endpoint>,
    result: &'static str,
    duration_ms: Millis,
}

/// Proxies a client's connection until it ends or is cut.
pub(super) async fn carry(
    (route, listen): (&CarriedRoute, &Listen),
    mut client: Accepted,
    place: ConnectionSlot,
) {
    let began = Instant::now();
    // Box the future, so that an open connection does not retain the memory needed for connecting.
    let opening = Box::pin(async {
        let client = client::identify(&mut client, route, listen).await.ok()?;
        let place = place.pass_to(listen.holder(client.address()), route)?;
        let opened =
            place.cut.run_until_cancelled(open(&place, route, &client, listen.priority)).await;
        Some((client.address(), opened.flatten(), place))
    });
    let Some((address, opened, place)) = opening.await else {
        return upstream::abort(client.stream);
    };
    let shared = &place.shared;
    let log = |to: Option<&Destination>, result| {
        if let Some(log) = &*shared.access_log.load() {
            log.write(&LogLine {
                client: address,
                listener: listen.address,
                route: &route.name,
                plane: to.map(Destination::plane),
                server: to.map(Destination::server),
                result,
                duration_ms: Millis(began.elapsed()),
            });
        }
    };
    let Some(mut opened) = opened else {
        log(None, "not-connected");
        return upstream::abort(client.stream);
    };
    let guard = opened.to.lane.opened();
    let end = copy(&place, route, &mut client.stream, &mut opened).await;
    drop(guard);
    let Opened { link: Link { stream, right, .. }, to, counter, .. } = opened;
    let result = match end {
        End::Closed => "carried",
        End::Broken { by_plane } => {
            if by_plane && counter.is_some() {
                shared.count_failed(route);
                shared.hints.send(&route.name, to.plane());
            }
            "broken"
        }
        End::Cut => {
            shared.count_failed(route);
            "cut"
        }
    };
    to.lane.ended(result);
    log(Some(&to), result);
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
    place: &ConnectionSlot,
    route: &CarriedRoute,
    client: &Client,
    priority: Priority,
) -> Option<Opened> {
    let shared = &*place.shared;
    let Some(mut running) = route.hold.pass(&place.charge.share).await else {
        shared.count_failed(route);
        return None;
    };
    'anew: while let Some(entry) = link::current(route).await {
        let (first, other) =
            link::planes(route, &entry, client.address(), None, link::Access::MayWrite);
        let mut visit = TcpVisit::new(shared, &route.name, &entry, first, client.address());
        for plane in std::iter::once(first).chain(other) {
            let Ok(slot) = route.slot(plane, || Claim { priority, client: None }).await else {
                visit.shed();
                if other.is_some_and(|other| link::is_available(&entry, other)) {
                    continue;
                }
                break;
            };
            let lane = route.lane(plane);
            let mut tried = Tried::default();
            let mut refused = false;
            while let Some(to) = Destination::next(&entry, lane, &mut tried) {
                match link::open(shared, route, &to, client).await {
                    Ok(link) => {
                        to.succeeded();
                        visit.connected(plane_index(&entry, plane), link.began);
                        return Some(Opened {
                            link,
                            to,
                            counter: Some(visit),
                            _slot: slot,
                            running: Some(running),
                        });
                    }
                    Err(LinkError::Moved) => {
                        visit.discard();
                        continue 'anew;
                    }
                    Err(LinkError::NoLease) => break,
                    Err(LinkError::Plane) => refused = true,
                    Err(LinkError::Local) => {}
                }
            }
            if refused && route.awaits_failover(&entry) {
                drop(slot);
                if Box::pin(route.hold.pause(&place.charge.share, &mut running)).await {
                    visit.discard();
                    continue 'anew;
                }
            }
            if refused {
                visit.refused(plane_index(&entry, plane));
            }
        }
        visit.dropped();
        break;
    }
    shared.count_failed(route);
    None
}

async fn copy(
    place: &ConnectionSlot,
    route: &CarriedRoute,
    client: &mut TcpStream,
    opened: &mut Opened,
) -> End {
    let Opened { link: Link { stream, right, .. }, to, counter, running, .. } = opened;
    let (shared, right) = (&*place.shared, &*right);
    let mut buffers = Charge::of_buffer(&place.charge.share, 0);
    let allows = || right.allows(&shared.clock);
    let passing = match right {
        // Splicing would move bytes without a look at the lease.
        Permission::Lease(_) => Passing::Guarded(&allows),
        Permission::Shared { .. } => Passing::Free(&shared.pipes),
    };
    let mut there = Relay::new(passing);
    let mut back = Relay::new(passing);
    let suspect = AtomicBool::new(false);
    let mut was_suspect = false;
    let revoked =
        pin!(revoked(shared, route, to, right, |is| suspect.store(is, Ordering::Relaxed)));
    let gives_way = pin!(place.cut.cancelled());
    let mut revoked = WhenWoken::new(select(revoked, gives_way));
    let mut young = pin!(Some(sleep(limits::KEEP_ALIVE_FROM)));
    let mut handshake_waits = true;
    let activity = Activity::default();
    let idle = to.entry.exclusive.then(|| Box::pin(route.hold.idle_before_stop(&activity)));
    let mut idle = idle.map(WhenWoken::new);
    poll_fn(|context| {
        // Most connections end soon, so only those that last pay for setting up keep-alive.
        if young.as_mut().as_pin_mut().is_some_and(|young| young.poll(context).is_ready()) {
            young.set(None);
            *running = None;
            upstream::keep_alive(stream);
        }
        if Pin::new(&mut revoked).poll(context).is_ready() {
            return Poll::Ready(End::Cut);
        }
        if was_suspect != suspect.load(Ordering::Relaxed) {
            was_suspect = !was_suspect;
            young.set(None);
            *running = None;
            upstream::set_suspect(stream, was_suspect);
        }
        let asked = there.poll(context, (client, stream), &mut |_| {
            handshake_waits = false;
            activity.client_sent();
            counter.iter_mut().for_each(|visit| visit.asks());
        });
        // The client has sent nothing that could carry the handshake's last packet, and a server
        // that speaks first waits for it.
        if std::mem::take(&mut handshake_waits) {
            upstream::complete_handshake(stream);
        }
        let answered = back.poll(context, (stream, client), &mut |first| {
            activity.server_sent();
            if let Some(mut visit) = counter.take() {
                visit.answered(first);
                running.iter_mut().for_each(Running::end_turn);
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
                buffers.resize(there.buffered() + back.buffered());
                there.pass_on_end(stream);
                back.pass_on_end(client);
                let idle = idle.as_mut().map_or(Poll::Pending, |it| Pin::new(it).poll(context));
                return idle.map(|()| End::Closed);
            }
        })
    })
    .await
}
