//! The gateway's settings and start-up errors.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use biplane_model::Network;
use biplane_model::{GatewayName, Incarnation, ProxyProtocol, RouteEntry, ServiceName};
use biplane_net::acme::AccountKey;

use super::access_log::AccessLogTarget;
use super::budget::Holder;
use super::http::HttpMode;
use super::in_flight::{InFlight, LimitSettings, Priority};
use super::limits;
use super::memory::MemoryLimit;

/// The settings of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listen {
    /// The address to bind. Port 0 picks a free port.
    pub address: SocketAddr,
    /// The listener's route. In `http` mode it gets the requests that match no rule.
    pub route: ServiceName,
    /// The proxies in front of this listener. Only they may connect, and each connection must begin
    /// with a PROXY header. If empty, any client may connect and no header is expected.
    pub proxies: Vec<Network>,
    /// The PROXY protocol version to send to planes. If `None`, the route's setting applies.
    pub proxy_protocol: Option<ProxyProtocol>,
    /// Whether to bind even if this host does not have the address yet.
    pub free_bind: bool,
    /// The priority of its connections, or of the requests whose rule has none.
    pub priority: Priority,
    /// The settings of `http` mode, or `None` in `tcp` mode.
    pub http: Option<HttpMode>,
}

impl Listen {
    /// Returns whom a connection from this address is charged to.
    pub(super) fn holder(&self, address: IpAddr) -> Holder {
        let address = address.to_canonical();
        let is_proxy = self.proxies.iter().any(|it| it.contains(address))
            || self.http.as_ref().is_some_and(|it| it.trusts(address));
        if is_proxy { Holder::Proxies } else { Holder::client(address) }
    }

    /// Creates a `tcp` listener with no PROXY protocol settings.
    pub const fn new(address: SocketAddr, route: ServiceName) -> Self {
        Self {
            address,
            route,
            proxies: Vec::new(),
            proxy_protocol: None,
            free_bind: false,
            priority: Priority::Normal,
            http: None,
        }
    }

    /// Returns the listener's route and the routes of its rules. May contain duplicates.
    pub fn routes(&self) -> impl Iterator<Item = &ServiceName> {
        let rules = self.http.iter().flat_map(|http| &http.rules);
        std::iter::once(&self.route).chain(rules.map(|rule| &rule.route))
    }
}

/// The ACME challenges that every `http` listener answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Challenges {
    pub names: BTreeSet<String>,
    pub account: AccountKey,
}

/// A gateway's local settings. The upstreams come from the route table.
#[derive(Clone, Debug)]
pub struct GatewaySettings {
    /// The gateway's name in hints and reports.
    pub name: GatewayName,
    /// The incarnation of this process.
    pub incarnation: Incarnation,
    pub listeners: Vec<Listen>,
    pub challenges: Option<Challenges>,
    /// The limits on requests in flight. No route is in two of them.
    pub limits: Vec<LimitSettings>,
    /// The address that serves `/healthz`, `/readyz`, `/routes` and `/metrics`. `None` disables it.
    pub admin: Option<SocketAddr>,
    /// Timeout for connecting to a plane, after which the other plane is tried.
    pub connect_timeout: Duration,
    /// Maximum number of concurrent connections.
    pub connections: usize,
    /// Time for which connections may stay on a plane that their route has left.
    pub drain_timeout: Duration,
    /// `None` for no access log.
    pub access_log: Option<AccessLogTarget>,
    pub memory: MemoryLimit,
    /// The number of threads that serve clients.
    pub threads: usize,
}

impl GatewaySettings {
    /// Creates default settings: no listeners, and the admin port at 127.0.0.1:7460.
    pub fn new(name: GatewayName, incarnation: Incarnation) -> Self {
        Self {
            name,
            incarnation,
            listeners: Vec::new(),
            challenges: None,
            limits: Vec::new(),
            admin: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 7460))),
            connect_timeout: limits::CONNECT,
            connections: limits::CONNECTIONS,
            drain_timeout: limits::DRAIN,
            access_log: None,
            memory: MemoryLimit::of_process(),
            threads: 1,
        }
    }

    /// Logs the settings that do not fit a route. `gateway.toml` alone does not show this.
    pub(crate) fn warn_of_unused(&self, route: &ServiceName, entry: &RouteEntry) {
        let modes = self.listeners.iter().filter_map(|listen| listen.http.as_ref());
        let unused: BTreeSet<_> =
            modes.flat_map(|mode| mode.unused_settings(route, entry)).collect();
        for why in unused {
            tracing::warn!(%route, "gateway.toml: {why}");
        }
        if let Some(InFlight::ByPlane(planes)) =
            self.limits.iter().find(|it| it.routes.contains(route)).map(|it| &it.in_flight)
        {
            for unknown in planes.keys().filter(|plane| !entry.upstream.contains_key(*plane)) {
                tracing::warn!(%route, "gateway.toml: `in_flight` in [[limits]] names `{unknown}`, which is not a plane: correct it");
            }
        }
        let in_tcp_mode = |listen: &Listen| listen.route == *route && listen.http.is_none();
        if let Some(sticky) = &entry.affinity.sticky
            && self.listeners.iter().any(in_tcp_mode)
        {
            tracing::warn!(%route, "a listener in tcp mode cannot read the {sticky}, so it tells users apart by address and pins nobody; write mode = \"http\" in gateway.toml");
        }
    }
}

/// An error in starting or reconfiguring a gateway.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// A port could not be bound.
    #[error("cannot listen on {address} for {what}: {source}; {}", bind_advice(source, key))]
    Bind {
        address: SocketAddr,
        /// The route's name, or a description of the admin port.
        what: String,
        /// The key in `gateway.toml` that sets the address.
        key: String,
        source: io::Error,
    },
    /// A certificate, key or authority of an `http` listener cannot be used.
    #[error("the listener at {address} cannot use TLS: {why}")]
    Tls {
        /// The listener's address.
        address: SocketAddr,
        /// A message that names the file, the problem and the remedy.
        why: crate::TlsError,
    },
    /// Another file or directory that the settings name cannot be used.
    #[error("cannot use {}: {source}; correct it, or `{key}` in gateway.toml", path.display())]
    File { key: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot start a thread: {0}; raise the limits of this process")]
    Thread(io::Error),
    /// The process inherited a socket with the same port but another address.
    #[error(
        "cannot listen on {wanted}: this process was given a socket at {address}, which has the port. Write {wanted} as \
         `ListenStream` into the socket unit, or {address} into gateway.toml"
    )]
    Given {
        /// The address of the inherited socket.
        address: SocketAddr,
        /// The address in `gateway.toml`.
        wanted: SocketAddr,
    },
}

/// Returns advice for a bind error.
fn bind_advice(source: &io::Error, key: &str) -> String {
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
