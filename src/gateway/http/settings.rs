//! The settings of an `http` listener.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_edge::identity::CompanyFiles;
use biplane_kernel::domain::ServiceName;

use super::rules::Rule;
use crate::limits;

/// The settings that an `http` listener has in addition to those of a `tcp` listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpMode {
    /// Rules that select routes by host and path, in any order.
    pub rules: Vec<Rule>,
    /// The server certificates. If there are any, clients must use TLS.
    pub certificates: Vec<CompanyFiles>,
    /// A client's connection is closed after this long without a request.
    pub idle_timeout: Duration,
    /// Upstream settings for the routes that do not use the defaults.
    pub upstreams: BTreeMap<ServiceName, UpstreamSettings>,
}

impl HttpMode {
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
        }
    }
}

/// How the certificate of a plane is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpstreamTls {
    /// The CA file. `None` uses the system's authorities.
    pub ca: Option<PathBuf>,
    /// The name that the certificate must match. `None` uses the upstream's host.
    pub server_name: Option<String>,
}
