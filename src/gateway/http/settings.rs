//! The settings of an `http` listener.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_model::Network;
use biplane_model::{Endpoint, PlaneName, RouteEntry, ServiceName};
use biplane_net::identity::CompanyFiles;
use hyper::http::uri::Authority;

use super::header_changes::HeaderChanges;
use super::rules::{PathPrefix, Rule};
use crate::in_flight::Priority;
use crate::limits;

/// The settings that an `http` listener has in addition to those of a `tcp` listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpMode {
    /// Rules that select routes by host and path, in any order.
    pub rules: Vec<Rule>,
    /// The server certificates. If there are any, clients must use TLS.
    pub certificates: Vec<CompanyFiles>,
    /// The files of the certificates that come by ACME, each with its key. They may not exist yet.
    pub acme_files: Vec<PathBuf>,
    /// Whether TLS clients are not offered HTTP/2.
    pub http1_only: bool,
    /// A client's connection is closed after this long without a request.
    pub idle_timeout: Duration,
    /// Upstream settings for the routes that do not use the defaults.
    pub upstreams: BTreeMap<ServiceName, UpstreamSettings>,
    /// The HTTP proxies whose `X-Forwarded-For` and `X-Forwarded-Proto` are believed.
    pub trusted_proxies: Vec<Network>,
    /// The port to which users without TLS are redirected.
    pub redirect_to_https: Option<u16>,
    /// The directory into which an ACME client writes its challenges.
    pub acme_webroot: Option<PathBuf>,
    /// The file that users get when no plane has answered.
    pub error_page: Option<PathBuf>,
    /// Whether requests and responses get `X-Request-Id`.
    pub request_id: bool,
    pub headers: HeaderChanges,
}

impl HttpMode {
    /// Creates the settings of a listener that only passes requests on.
    pub fn new(idle_timeout: Duration) -> Self {
        Self {
            rules: Vec::new(),
            certificates: Vec::new(),
            acme_files: Vec::new(),
            http1_only: false,
            idle_timeout,
            upstreams: BTreeMap::new(),
            trusted_proxies: Vec::new(),
            redirect_to_https: None,
            acme_webroot: None,
            error_page: None,
            request_id: false,
            headers: HeaderChanges::default(),
        }
    }

    pub(crate) fn trusts(&self, address: IpAddr) -> bool {
        self.trusted_proxies.iter().any(|proxy| proxy.contains(address))
    }

    /// Describes the settings for a route that cannot take effect with this entry.
    pub(crate) fn unused_settings(&self, route: &ServiceName, entry: &RouteEntry) -> Vec<String> {
        let upstream = self.upstreams.get(route);
        let mut rules = self.rules.iter().filter(|rule| rule.route == *route);
        let hedges = upstream.is_some_and(|it| it.hedge_after.is_some())
            || rules.any(|rule| rule.settings.hedge_after.is_some());
        let mut unused = Vec::new();
        if hedges && entry.exclusive {
            unused.push(
                "`hedge_after` has no effect, because the group is exclusive: remove it".to_owned(),
            );
        }
        if entry.exclusive && upstream.is_some_and(|it| it.mirror.is_some()) {
            unused.push(
                "`mirror` has no effect, because the group is exclusive: remove it".to_owned(),
            );
        }
        if let Some(PlaneHost::ByPlane(hosts)) = upstream.map(|it| &it.host) {
            let unknown = hosts.keys().filter(|plane| !entry.upstream.contains_key(*plane));
            unused.extend(unknown.map(|it| {
                format!(
                    "`host` in [upstreams.{route}] names `{it}`, which is not a plane: correct it"
                )
            }));
        }
        unused
    }

    /// Returns the paths of all certificates, keys and CA files.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        let own = self.certificates.iter().flat_map(|it| [it.certificate.as_path(), &it.key]);
        own.chain(self.upstreams.values().filter_map(|it| it.tls.as_ref()?.ca.as_deref()))
    }
}

/// How the requests of a route reach its planes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpstreamSettings {
    /// Whether all requests use HTTP/2. gRPC calls always do.
    pub http2: bool,
    /// `None` for plain TCP.
    pub tls: Option<UpstreamTls>,
    /// A plane must begin its response within this time.
    pub response_timeout: Duration,
    /// Whether a safe request that failed is retried on the other plane.
    pub retry: bool,
    /// The statuses that count as a failure for `retry`.
    pub retry_statuses: Vec<u16>,
    /// A safe request that has no response after this time is also sent to the other plane.
    pub hedge_after: Option<Duration>,
    pub host: PlaneHost,
    pub reuse: Reuse,
    /// `None` if the standby plane gets no copies of requests.
    pub mirror: Option<MirrorSettings>,
}

/// The safe requests of which the standby plane gets copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorSettings {
    /// The paths whose requests have no side effects.
    pub paths: Vec<PathPrefix>,
    /// Exceptions from `paths`.
    pub except: Vec<PathPrefix>,
    /// The share of these requests that is copied.
    pub percent: u8,
    /// The most copies a second, for each listener.
    pub per_second: u32,
}

impl UpstreamSettings {
    /// Returns the name that a server's certificate must have.
    pub(super) fn server_name(&self, plane: &PlaneName, server: &Endpoint) -> String {
        let named = self.tls.as_ref().and_then(|tls| tls.server_name.as_deref());
        let host = || Some(self.host.of(plane)?.host().trim_matches(['[', ']']));
        named.or_else(host).unwrap_or(&server.host).to_owned()
    }
}

impl Default for UpstreamSettings {
    fn default() -> Self {
        Self {
            http2: false,
            tls: None,
            response_timeout: limits::RESPONSE,
            retry: true,
            retry_statuses: vec![500, 502, 503, 504],
            hedge_after: None,
            host: PlaneHost::OfClient,
            reuse: Reuse::Auto,
            mirror: None,
        }
    }
}

/// How the certificate of a plane is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpstreamTls {
    /// The CA file. `None` uses the system's authorities.
    pub ca: Option<PathBuf>,
    /// The name that the certificate must match. `None` uses the plane's `Host` if one is set,
    /// and otherwise the server's host.
    pub server_name: Option<String>,
}

/// The `Host` header that planes get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlaneHost {
    OfClient,
    Same(Authority),
    /// A plane without an entry gets the client's.
    ByPlane(BTreeMap<PlaneName, Authority>),
}

impl PlaneHost {
    pub(super) fn of(&self, plane: &PlaneName) -> Option<&Authority> {
        match self {
            Self::OfClient => None,
            Self::Same(host) => Some(host),
            Self::ByPlane(hosts) => hosts.get(plane),
        }
    }
}

/// The requests that share connections to a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reuse {
    /// Like `Safe` for HTTP/1, until new connections would use up too many ports.
    Auto,
    All,
    /// Only those that can be repeated if the server closes the connection at that moment.
    Safe,
    None,
}

/// The settings of a rule. `None` keeps the value in the route's [`UpstreamSettings`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleSettings {
    pub response_timeout: Option<Duration>,
    pub retry: Option<bool>,
    pub retry_statuses: Option<Vec<u16>>,
    pub hedge_after: Option<Duration>,
    /// Applied after the listener's.
    pub headers: HeaderChanges,
    /// `None` keeps the listener's.
    pub priority: Option<Priority>,
    /// Whether the rule has `judge = false`, so that its requests do not count as users.
    pub unjudged: bool,
}

impl RuleSettings {
    /// Returns the settings for the rule's requests. A path with a timeout of its own has other
    /// response times, so it does not inherit `hedge_after`.
    pub fn over(&self, route: UpstreamSettings) -> UpstreamSettings {
        let retry = self.retry.unwrap_or(route.retry);
        let inherited_hedge =
            route.hedge_after.filter(|_| retry && self.response_timeout.is_none());
        UpstreamSettings {
            response_timeout: self.response_timeout.unwrap_or(route.response_timeout),
            retry,
            retry_statuses: self.retry_statuses.clone().unwrap_or(route.retry_statuses),
            hedge_after: self.hedge_after.or(inherited_hedge),
            ..route
        }
    }
}
