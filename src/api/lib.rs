//! The admin API (`/v1`, JSON over HTTP/1.1 and TLS) and its client.
//!
//! - Every node accepts every request. Reads are linearizable; `?stale=true` reads from this node
//!   alone.
//! - Errors are problem+json (RFC 9457) and say what to do next.
//! - Everything is bounded: see [`Limits`] and the constants in `limits`.
//! - `/healthz`, `/readyz`, `/metrics`, and the console's files and login need no token; everything
//!   else does.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "this crate does I/O, so it may use real clocks, sleeps and hash maps"
)]

mod addresses;
mod admit;
mod alarm;
mod audit;
mod backend;
mod caller;
mod chart;
pub mod client;
mod command;
mod comparison;
mod config;
mod connection_limit;
mod console;
mod database;
mod drill;
mod evacuation;
mod events;
mod extract;
mod files;
mod holder;
mod intervene;
mod lifecycle;
pub mod limits;
mod listing;
mod login_rate;
mod member;
mod move_order;
mod oidc;
#[cfg(all(test, feature = "schemas"))]
mod openapi;
mod outage;
mod parties;
mod paths;
mod problem;
mod read;
mod reauthorize;
mod receivers;
mod relayed;
mod report_scope;
mod response_memory;
mod roles;
mod route;
mod routes;
mod schema;
mod scope;
mod server;
mod shift;
mod signing;
mod site;
mod site_drill;
mod stall;
pub mod summary;
#[cfg(test)]
mod tests;
mod token;
mod watch;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::{Router, middleware};
use biplane_model::{Principal, WallTime, reasons};
use biplane_net::identity::{ApiTls, CompanyTls, Current, OwnCertificate, TokenError};
use rustls::pki_types::CertificateDer;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

pub use alarm::ReasonBody;
pub use backend::{Backend, ReadModel, Records};
pub use chart::{
    Chart, ChartHealth, ChartMark, ChartSeries, ChartValues, HealthPeriod, MarkKind, Period,
    Recorded,
};
pub use command::{
    AcceptedBody, AskedBody, CertifyBody, DrainBody, FreezeBody, SwitchBody, WorkBody,
};
pub use config::{ConfigBody, ConfigOrigin, ConfigWish, ConfiguredBody, ReadConfig};
pub use console::{ConsoleFile, LoginLink, Whoami};
pub use database::{MaintenanceBody, RejoinBody, StandbyBody};
pub use drill::{DrillBegun, DrillBody};
pub use evacuation::{EvacuateBody, EvacuationBegun, EvacuationPlan};
pub use events::EventsBody;
pub use files::{FilesAnswers, FilesBody, HandOverBody, HandOverCause};
pub use holder::{
    LeasesBody, ProcessesBody, RegisterBody, RenewBody, ReturnBody, StoresReportBody,
};
pub use intervene::InterveneBody;
pub use lifecycle::FinishBody;
pub use limits::Limits;
pub use member::{MoveBody, ReplaceBody};
pub use move_order::MoveOrder;
pub use oidc::{
    ConsoleUrl, CurrentOutbound, DeviceLogin, DeviceLoginBody, DeviceLoginState, Grant, Issuer,
    OidcSettings, SingleSignOn,
};
pub use parties::{PartiesBody, Visit};
pub use problem::{Problem, ProblemKind};
pub use read::ServiceInGroup;
pub use receivers::ReceiverTest;
pub use relayed::{NamesBody, NamesWanted};
pub use roles::page as roles_page;
pub use route::Route;
pub use routes::ROUTES;
pub use server::serve;
pub use shift::{ShiftBegun, ShiftBody};
pub use site_drill::SiteDrillBody;
pub use token::{NewToken, TokenShown};
pub use watch::RouteChange;

/// Checks the hash of a token against this node's configuration file at the given time. Returns its owner, or
/// the reason for rejection.
pub type CheckToken = Arc<dyn Fn(&str, WallTime) -> Result<Principal, TokenError> + Send + Sync>;

/// Returns whether this node's configuration file has a token with a name.
pub type HasToken = Arc<dyn Fn(&biplane_model::PrincipalName) -> bool + Send + Sync>;

/// Hashes a token into the form that the replicated log stores.
pub type HashToken = fn(&str) -> String;

/// Maps a client's verified certificate chain to its principal and expiry time.
pub type CheckCertificate =
    Arc<dyn Fn(&[CertificateDer<'_>]) -> Option<(Principal, Option<WallTime>)> + Send + Sync>;

/// The settings of the API server.
#[derive(Clone)]
pub struct ApiSettings {
    pub listen: SocketAddr,
    /// The server's certificate. `None` serves plain HTTP, and is for tests only.
    pub tls: Option<Current<ApiTls>>,
    /// Signs logins.
    pub own: Current<Arc<OwnCertificate>>,
    /// A second certificate, for browsers.
    pub company_tls: Option<Current<CompanyTls>>,
    /// Authenticates the tokens in this node's configuration file. Must compare in constant time.
    pub check_token: CheckToken,
    pub has_token: HasToken,
    pub hash_token: HashToken,
    /// Authenticates client certificates.
    pub check_certificate: CheckCertificate,
    /// Logs people in by OpenID Connect, if that is configured.
    pub sso: Option<Arc<SingleSignOn>>,
    /// Parses a cluster file that a client sends.
    pub read_config: ReadConfig,
    /// Returns the first cluster file with its `[members]` replaced by those of the second.
    pub with_members_of: fn(&str, &str) -> Option<String>,
    pub limits: Limits,
}

impl fmt::Debug for ApiSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiSettings")
            .field("listen", &self.listen)
            .field("tls", &self.tls.is_some())
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

/// State shared by all handlers.
struct ApiState {
    backend: Arc<dyn Backend>,
    own: Current<Arc<OwnCertificate>>,
    check_token: CheckToken,
    has_token: HasToken,
    hash_token: HashToken,
    sso: Option<Arc<SingleSignOn>>,
    login_limiter: login_rate::LoginLimiter,
    read_config: ReadConfig,
    with_members_of: fn(&str, &str) -> Option<String>,
    /// Ensures that only one configuration is parsed at a time.
    configuring: Semaphore,
    /// The same for the dry runs of other roles than `admin`, which must not delay a real change.
    comparing: Arc<Semaphore>,
    limits: Limits,
    requests: Arc<Semaphore>,
    response_memory: response_memory::ResponseMemory,
    /// A cache of the rendered forms of stored configurations.
    config_cache: tokio::sync::Mutex<config::ConfigCache>,
    hub: watch::Hub,
    console: console::Console,
}

impl ApiState {
    fn new(settings: &ApiSettings, backend: Arc<dyn Backend>, shutdown: CancellationToken) -> Self {
        let limits = settings.limits;
        Self {
            console: console::Console::start(Arc::clone(&backend), limits, shutdown.clone()),
            hub: watch::Hub::start(Arc::clone(&backend), limits, shutdown),
            backend,
            own: settings.own.clone(),
            check_token: Arc::clone(&settings.check_token),
            has_token: Arc::clone(&settings.has_token),
            hash_token: settings.hash_token,
            sso: settings.sso.clone(),
            login_limiter: login_rate::LoginLimiter::new(limits.failed_logins),
            read_config: Arc::clone(&settings.read_config),
            with_members_of: settings.with_members_of,
            configuring: Semaphore::new(1),
            comparing: Arc::new(Semaphore::new(1)),
            limits,
            requests: Arc::new(Semaphore::new(limits.requests)),
            response_memory: response_memory::ResponseMemory::new(limits.answer_bytes),
            config_cache: tokio::sync::Mutex::default(),
        }
    }
}

fn router(state: &Arc<ApiState>) -> Router {
    ROUTES
        .iter()
        .fold(Router::new(), |router, route| router.route(route.path, route.handler.clone()))
        .fallback(no_such_path)
        .method_not_allowed_fallback(wrong_method)
        .layer(middleware::from_fn_with_state(Arc::clone(state), admit::admit))
        .with_state(Arc::clone(state))
}

async fn no_such_path(uri: axum::http::Uri) -> Problem {
    let next = "the API lives under /v1, for example GET /v1/status";
    Problem::of_reasons(ProblemKind::NotFound, &reasons::no_such_path(&uri.path()), &next)
}

async fn wrong_method(method: axum::http::Method, uri: axum::http::Uri) -> Problem {
    let why = format!("{} does not take {method}", uri.path());
    Problem::new(
        ProblemKind::MethodNotAllowed,
        why,
        "the Allow header lists the methods that it takes",
    )
}
