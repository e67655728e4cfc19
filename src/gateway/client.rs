//! Whose connection it is.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use biplane_kernel::ledger::ProxyProtocol;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::limits;
use super::proxy::{self, Ends, ProxyFault};
use super::route::CarriedRoute;
use super::settings::Listen;

/// A connection that a listener has accepted.
#[derive(Debug)]
pub(super) struct Accepted {
    pub(super) stream: TcpStream,
    /// The address of its other end.
    pub(super) peer: SocketAddr,
}

/// A client, as planes are told of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Client {
    /// As the proxy before the listener tells, or else as the socket does.
    pub(super) ends: Ends,
    /// What its listener says of telling; else the route does.
    pub(super) proxy_protocol: Option<ProxyProtocol>,
}

impl Client {
    /// Its own address.
    pub(super) const fn address(&self) -> IpAddr {
        self.ends.source.ip()
    }
}

/// This connection is not carried.
#[derive(Debug)]
pub(super) struct Refused;

/// When a refusal was logged last, by route there is one.
#[derive(Debug, Default)]
pub(super) struct Told(Mutex<Option<Instant>>);

impl Told {
    /// Whether it is time to say it again.
    pub(super) fn again(&self) -> bool {
        let mut told = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let again = told.is_none_or(|at| at.elapsed() >= limits::REFUSED_AGAIN);
        if again {
            *told = Some(Instant::now());
        }
        again
    }
}

/// Finds out whose connection this is. Reads the PROXY header, if the listener expects one.
pub(super) async fn identify(
    Accepted { stream, peer }: &mut Accepted,
    route: &CarriedRoute,
    listen: &Listen,
) -> Result<Client, Refused> {
    let client = |ends| Client { ends, proxy_protocol: listen.proxy_protocol };
    let told = || {
        listen.proxy_protocol.is_some()
            || route.entry.borrow().as_ref().is_none_or(|it| it.proxy_protocol.is_some())
    };
    // The system call is saved where no plane will learn its result.
    let needed = !listen.proxies.is_empty() || listen.http.is_some() || told();
    let local = needed.then(|| stream.local_addr().ok()).flatten();
    let own = Ends::new(*peer, local.unwrap_or(listen.address));
    if listen.proxies.is_empty() {
        return Ok(client(own));
    }
    let refuse = |result, why: &dyn std::fmt::Display| {
        route.refused(result);
        if route.told.again() {
            let (route, at) = (&route.name, listen.address);
            let from = own.source.ip();
            tracing::warn!(%route, %at, %from, "refused a connection: {why}");
        }
        Refused
    };
    if !listen.proxies.iter().any(|proxy| proxy.contains(own.source.ip())) {
        let why = "its sender is not in `proxies` of this listener in gateway.toml";
        return Err(refuse("sender", &why));
    }
    match Box::pin(proxy::read(stream, limits::PROXY_HEADER)).await {
        Ok(told) => Ok(client(told.unwrap_or(own))),
        // Whoever looks whether the port is open says nothing.
        Err(ProxyFault::Ended(_)) => {
            route.refused("no-header");
            Err(Refused)
        }
        Err(why) => Err(refuse("no-header", &why)),
    }
}
