//! Path checks: the gateway tests a plane over the path that users would take. A check is not
//! counted as a user, and needs no lease.

use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use biplane_io::probe::{PathConnection, PathProber, unconnected};
use biplane_kernel::controller::{PathCheck, PathResult};
use biplane_model::{Endpoint, PlaneName, ProxyProtocol, RoundTrip, RouteEntry};
use biplane_net::names::{Unconnected, knock};
use futures_util::future::OptionFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, sleep};

use super::http::PlaneProtocol;
use super::shared::GatewayState;
use super::{limits, proxy, upstream};

/// How the listener of a route connects to planes.
#[derive(Clone, Debug, Default)]
pub(super) struct Dialing {
    /// The listener's PROXY protocol setting, which overrides the route's.
    pub(super) proxy_protocol: Option<ProxyProtocol>,
    /// `None` for a `tcp` listener.
    pub(super) http: Option<PlaneProtocol>,
}

/// Checks one plane of a route, and the way to the agent that confirms its writes. Also returns the address that
/// accepted the connection.
pub(super) async fn check(
    shared: &GatewayState,
    prober: &PathProber,
    entry: &RouteEntry,
    plane: &PlaneName,
    dialing: &Dialing,
    check: &PathCheck,
) -> (PathResult, Option<IpAddr>) {
    let servers = check_servers(shared, prober, entry, plane, dialing, check);
    let Some(agent) = entry.confirmers.get(plane).filter(|_| dialing.http.is_some()) else {
        return servers.await;
    };
    let time_limit = shared.settings.load().connect_timeout + RoundTrip::SUPPORTED;
    let endpoint = agent.endpoint();
    let ((result, peer), knocked) =
        tokio::join!(servers, knock(&shared.names, &endpoint, time_limit));
    let Err(error) = knocked else { return (result, peer) };
    let fault = unconnected(&error);
    // A standby's application refuses connections, and an agent that does not run has its own alarm.
    if !result.passed() && (result != PathResult::Refused || fault == PathResult::Refused) {
        return (result, peer);
    }
    let why = format!(
        "writes would fail, because the gateway cannot reach the agent at {agent}: {fault}"
    );
    (PathResult::Unreachable(why), peer)
}

/// A plane passes if any of its servers does, and none belongs to the other plane.
async fn check_servers(
    shared: &GatewayState,
    prober: &PathProber,
    entry: &RouteEntry,
    plane: &PlaneName,
    dialing: &Dialing,
    check: &PathCheck,
) -> (PathResult, Option<IpAddr>) {
    let gated = shared.kernel_gate.get().is_some_and(|gate| gate(&entry.group, plane).is_some());
    let servers = entry.servers(plane).filter(|_| !gated || *plane == entry.plane);
    let http = dialing.http.as_ref();
    let path = Path { plane, header: dialing.proxy_protocol.or(entry.proxy_protocol), http };
    let check = &http.map_or_else(|| check.clone(), |http| http.with_host(check, plane));
    let mut checks = FuturesUnordered::new();
    for (position, server) in servers.enumerate() {
        checks.push(
            async move { (position, check_server(shared, prober, server, path, check).await) },
        );
    }
    let mut of_first =
        (PathResult::Skipped("its packet filter blocks the standby plane".to_owned()), None);
    let mut passed = None;
    let mut others_until = pin!(None);
    loop {
        let (position, (result, peer)) = tokio::select! {
            next = checks.next() => match next {
                Some(next) => next,
                None => break,
            },
            Some(()) = OptionFuture::from(others_until.as_mut().as_pin_mut()) => break,
        };
        if result == PathResult::OtherPlane {
            return (result, peer);
        } else if result.passed() && passed.is_none() {
            // The report is about the route's `upstream`, so it must not name another server.
            passed = Some((result, peer.filter(|_| !entry.more_servers.contains_key(plane))));
            let wait =
                if check.other_plane.is_some() { limits::OTHER_SERVERS } else { Duration::ZERO };
            others_until.set(Some(sleep(wait)));
        } else if position == 0 {
            of_first = (result, peer);
        }
    }
    passed.unwrap_or(of_first)
}

/// Checks the server of a plane whose turn it is.
pub(super) async fn check_one_server(
    shared: &GatewayState,
    prober: &PathProber,
    entry: &RouteEntry,
    (plane, turn): (&PlaneName, usize),
    dialing: &Dialing,
    check: &PathCheck,
) -> PathResult {
    let http = dialing.http.as_ref();
    let path = Path { plane, header: dialing.proxy_protocol.or(entry.proxy_protocol), http };
    let check = &http.map_or_else(|| check.clone(), |http| http.with_host(check, plane));
    let servers = entry.servers(plane);
    let Some(server) = servers.clone().nth(turn % servers.count().max(1)) else {
        return PathResult::Skipped("the plane has no server".to_owned());
    };
    check_server(shared, prober, server, path, check).await.0
}

/// How users' connections reach the servers of one plane.
#[derive(Clone, Copy)]
struct Path<'a> {
    plane: &'a PlaneName,
    header: Option<ProxyProtocol>,
    http: Option<&'a PlaneProtocol>,
}

async fn check_server(
    shared: &GatewayState,
    prober: &PathProber,
    endpoint: &Endpoint,
    path: Path<'_>,
    check: &PathCheck,
) -> (PathResult, Option<IpAddr>) {
    // Use the longest timeout that a user's connection could get, because a plane without users has
    // no measured round trip.
    let time_limit = shared.settings.load().connect_timeout + RoundTrip::SUPPORTED;
    let peer = match knock(&shared.names, endpoint, time_limit).await {
        Ok(peer) => Some(peer),
        Err(error) => return (unconnected(&error), None),
    };
    let connect = || dial(shared, endpoint, path, time_limit);
    if check.http.is_none() && path.http.is_some_and(PlaneProtocol::uses_tls) {
        return (connect().await.err().unwrap_or(PathResult::Passed), peer);
    }
    (prober.converse(endpoint, check, connect).await, peer)
}

async fn dial(
    shared: &GatewayState,
    endpoint: &Endpoint,
    Path { plane, header, http }: Path<'_>,
    time_limit: Duration,
) -> Result<PathConnection, PathResult> {
    let connected = async {
        let mut stream =
            upstream::connect(&shared.names, endpoint, Instant::now() + time_limit).await?;
        if let Some(version) = header {
            stream.write_all(&proxy::header(version, None)).await?;
        }
        Ok::<_, Unconnected>(stream)
    };
    let stream = connected.await.map_err(|error| unconnected(&error))?;
    let Some(http) = http else { return Ok(PathConnection::Raw(stream)) };
    let secured = tokio::time::timeout(
        time_limit * limits::UPSTREAM_HANDSHAKE,
        http.secure(stream, plane, endpoint),
    );
    let secured = secured.await.unwrap_or_else(|late| Err(late.into()));
    secured.map_err(|error| {
        PathResult::Unreachable(format!("TLS: {error}; see [upstreams] in gateway.toml"))
    })
}
