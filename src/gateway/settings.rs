//! What a gateway is started with.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use biplane_kernel::domain::{GatewayName, Incarnation, ServiceName};
use biplane_kernel::ledger::ProxyProtocol;

use super::http::HttpMode;
use super::limits;
use super::network::Network;

/// One address at which a gateway takes connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listen {
    /// Where. Port 0 takes a free one.
    pub address: SocketAddr,
    /// For which route. In `http` mode it gets the requests that match no rule.
    pub route: ServiceName,
    /// Proxies that stand before this listener: each of their connections begins with a PROXY header, and nobody else may connect.
    /// Without any, everybody may, and no header is looked for.
    pub proxies: Vec<Network>,
    /// How the plane is told whose connection it is; as the route says where this is absent.
    pub proxy_protocol: Option<ProxyProtocol>,
    /// Whether it listens though this host does not have the address yet.
    pub free_bind: bool,
    /// The settings of `http` mode; none in `tcp` mode.
    pub http: Option<HttpMode>,
}

impl Listen {
    /// Without a proxy before or behind it.
    pub const fn new(address: SocketAddr, route: ServiceName) -> Self {
        Self {
            address,
            route,
            proxies: Vec::new(),
            proxy_protocol: None,
            free_bind: false,
            http: None,
        }
    }

    /// Its own route, and those of its rules. One may come twice.
    pub fn routes(&self) -> impl Iterator<Item = &ServiceName> {
        let rules = self.http.iter().flat_map(|http| &http.rules);
        std::iter::once(&self.route).chain(rules.map(|rule| &rule.route))
    }
}

/// A gateway's own settings; what it carries where comes from the route table.
#[derive(Clone, Debug)]
pub struct GatewaySettings {
    /// Its name, in hints and reports.
    pub name: GatewayName,
    /// Of this process.
    pub incarnation: Incarnation,
    /// Where it listens, and for which route.
    pub listeners: Vec<Listen>,
    /// Where it answers `/healthz`, `/readyz`, `/routes` and `/metrics`; nowhere if absent.
    pub admin: Option<SocketAddr>,
    /// A plane must take a connection within this, or the other one is tried.
    pub connect_timeout: Duration,
    /// Connections carried at once.
    pub connections: usize,
}

impl GatewaySettings {
    /// Defaults: no listener yet, admin port 127.0.0.1:7460.
    pub fn new(name: GatewayName, incarnation: Incarnation) -> Self {
        Self {
            name,
            incarnation,
            listeners: Vec::new(),
            admin: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 7460))),
            connect_timeout: limits::CONNECT,
            connections: limits::CONNECTIONS,
        }
    }
}

/// Why a gateway did not start.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// A port could not be taken.
    #[error("cannot listen on {address} for {what}: {source}; {}", next(source, key))]
    Bind {
        /// Which address.
        address: SocketAddr,
        /// A route's name, or `admin`.
        what: String,
        /// Where it is written.
        key: String,
        /// What the system said.
        source: io::Error,
    },
    /// A certificate, key or authority of an `http` listener cannot be used.
    #[error("the listener at {address} cannot use TLS: {why}")]
    Tls {
        /// Of the listener.
        address: SocketAddr,
        /// Which file, why, and what to do.
        why: String,
    },
    /// Whoever started this process gave it a socket that has the port, at another address.
    #[error(
        "cannot listen on {wanted}: this process was given a socket at {address}, which has the port. Write {wanted} as \
         `ListenStream` into the socket unit, or {address} into gateway.toml"
    )]
    Given {
        /// Where that socket is.
        address: SocketAddr,
        /// Which address gateway.toml names.
        wanted: SocketAddr,
    },
}

/// What to do about it.
fn next(source: &io::Error, key: &str) -> String {
    match source.kind() {
        io::ErrorKind::AddrNotAvailable => format!(
            "this host does not have the address ({key} in gateway.toml). If the address is added later, for example by keepalived, write \
             `free_bind = true` beside it, or set net.ipv4.ip_nonlocal_bind=1 (sysctl)"
        ),
        io::ErrorKind::PermissionDenied => format!(
            "ports below 1024 ({key} in gateway.toml) need root, or AmbientCapabilities=CAP_NET_BIND_SERVICE in the unit"
        ),
        _ => format!(
            "choose another address ({key} in gateway.toml: each gateway of a host needs its own), or stop the process that uses it"
        ),
    }
}
