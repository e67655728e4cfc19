//! Determines the client of an accepted connection, from the socket or a PROXY header.

use std::net::{IpAddr, SocketAddr};

use biplane_model::ProxyProtocol;
use tokio::net::TcpStream;

use super::limits;
use super::proxy::{self, Ends, ProxyFault};
use super::route::{CarriedRoute, Refusal};
use super::settings::Listen;

/// A connection that a listener has accepted.
#[derive(Debug)]
pub(super) struct Accepted {
    pub(super) stream: TcpStream,
    /// The remote address of the socket.
    pub(super) peer: SocketAddr,
}

/// A client, as it is reported to the planes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Client {
    /// The source and destination addresses: from the PROXY header if there is one, otherwise from
    /// the socket.
    pub(super) ends: Ends,
    /// The listener's setting for sending a PROXY header upstream. If `None`, the route's setting
    /// applies.
    pub(super) proxy_protocol: Option<ProxyProtocol>,
}

impl Client {
    /// Returns the client's IP address.
    pub(super) const fn address(&self) -> IpAddr {
        self.ends.source.ip()
    }
}

/// The connection was refused.
#[derive(Debug)]
pub(super) struct Refused;

/// Identifies the client of a connection. Reads the PROXY header if the listener expects one.
pub(super) async fn identify(
    Accepted { stream, peer }: &mut Accepted,
    route: &CarriedRoute,
    listen: &Listen,
) -> Result<Client, Refused> {
    let client = |ends| Client { ends, proxy_protocol: listen.proxy_protocol };
    let from_header = || {
        listen.proxy_protocol.is_some()
            || route.entry.borrow().as_ref().is_none_or(|it| it.proxy_protocol.is_some())
    };
    // Skip the system call if no plane will receive the local address.
    let needed = !listen.proxies.is_empty() || listen.http.is_some() || from_header();
    let local = needed.then(|| stream.local_addr().ok()).flatten();
    let own = Ends::new(*peer, local.unwrap_or(listen.address));
    if listen.proxies.is_empty() {
        return Ok(client(own));
    }
    let refuse = |result, why: &dyn std::fmt::Display| {
        if route.refused(result) {
            let route = &route.name;
            let at = listen.address;
            let from = own.source.ip();
            tracing::warn!(%route, %at, %from, "refused a connection: {why}");
        }
        Refused
    };
    if !listen.proxies.iter().any(|proxy| proxy.contains(own.source.ip())) {
        let why = "its sender is not in `proxies` of this listener in gateway.toml";
        return Err(refuse(Refusal::Sender, &why));
    }
    match Box::pin(proxy::read(stream, limits::PROXY_HEADER)).await {
        Ok(from_header) => Ok(client(from_header.unwrap_or(own))),
        // Port checks connect and close without sending anything, so do not log this.
        Err(ProxyFault::Ended(_)) => {
            route.count_refused(Refusal::NoHeader, 1);
            Err(Refused)
        }
        Err(why) => Err(refuse(Refusal::NoHeader, &why)),
    }
}
