//! A running `http` listener: its rules, which select a route by host and path, and a backend for
//! each rule.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::failure::Failure;
use super::files::{ErrorPage, ListenerFiles};
use super::header_changes::HeaderChanges;
use super::mirror::{Mirror, Sample};
use super::pool::Pool;
use super::protocol::PlaneProtocol;
use super::request::Outgoing;
use super::rules::Rule;
use super::settings::{HttpMode, UpstreamSettings};
use super::tls::PlaneTls;
use crate::in_flight::Priority;
use crate::log_throttle::LogThrottle;
use crate::route::CarriedRoute;
use crate::settings::Listen;
use crate::shared::GatewayState;

/// The route and settings for the requests of one rule, or for those that match none.
pub(super) struct Backend {
    pub(super) route: Arc<CarriedRoute>,
    pub(super) settings: UpstreamSettings,
    pub(super) tls: Option<PlaneTls>,
    /// For copies, which have connections of their own.
    pub(super) protocol: Arc<PlaneProtocol>,
    pub(super) pool: Arc<Pool>,
    /// Present if the route is mirrored.
    pub(super) mirror: Option<Arc<Mirror>>,
    /// Picks the requests that the fault of a drill affects.
    pub(super) faulted: Sample,
    pub(super) headers: HeaderChanges,
    /// Whether a rule sets `response_timeout`, and so says how long its requests may take.
    pub(super) has_own_timeout: bool,
    pub(super) priority: Priority,
    /// Whether its requests count as users.
    pub(super) is_judged: bool,
    throttles: Mutex<BTreeMap<Failure, LogThrottle>>,
}

impl Backend {
    /// Rate-limits the log of failed requests, so that a frequent failure hides no other.
    pub(super) fn should_log(&self, failure: Failure) -> bool {
        let mut throttles = self.throttles.lock().unwrap_or_else(PoisonError::into_inner);
        throttles.entry(failure).or_default().should_log()
    }
}

/// The state shared by all connections of an `http` listener.
pub(crate) struct HttpFrontend {
    /// The rules, in order of precedence.
    rules: Vec<(Rule, Arc<Backend>)>,
    /// The backend for requests that match no rule.
    pub(super) default: Arc<Backend>,
    pub(super) tls: Option<TlsAcceptor>,
    pub(super) address: SocketAddr,
    pub(super) mode: HttpMode,
    pub(super) error_page: Option<ErrorPage>,
    pub(super) needs_request_id: bool,
    /// Cancelled when the listener closes or gets new settings. Its connections then end after
    /// their current requests.
    pub(super) over: CancellationToken,
}

impl HttpFrontend {
    /// Starts the frontend of an `http` listener, or returns `None` for a `tcp` listener. The
    /// listener's routes must already be registered in `shared`.
    pub(crate) fn start(
        shared: &GatewayState,
        listen: &Listen,
        ListenerFiles { tls, error_page }: &ListenerFiles,
        over: CancellationToken,
    ) -> Option<Arc<Self>> {
        let mode = listen.http.as_ref()?;
        let pools: BTreeMap<_, Arc<Pool>> =
            listen.routes().map(|it| (it, Arc::default())).collect();
        let mirrors = mode.upstreams.iter().filter_map(|(name, upstream)| {
            Some((name, Arc::new(Mirror::new(upstream.mirror.clone()?))))
        });
        let mirrors: BTreeMap<_, _> = mirrors.collect();
        let backend = |rule: Option<&Rule>| {
            let name = rule.map_or(&listen.route, |rule| &rule.route);
            let own = rule.map(|rule| rule.settings.clone()).unwrap_or_default();
            Arc::new(Backend {
                route: shared
                    .route(name)
                    .expect("the gateway listens for the routes of a listener"),
                settings: own.over(mode.upstreams.get(name).cloned().unwrap_or_default()),
                tls: tls.planes.get(name).cloned(),
                protocol: Arc::new(PlaneProtocol::of(mode, tls, name)),
                pool: Arc::clone(&pools[name]),
                mirror: mirrors.get(name).cloned(),
                faulted: Sample::default(),
                headers: mode.headers.then(&own.headers),
                has_own_timeout: own.response_timeout.is_some(),
                priority: own.priority.unwrap_or(listen.priority),
                is_judged: !own.unjudged,
                throttles: Mutex::default(),
            })
        };
        let rules = mode.rules.iter().map(|it| (it.clone(), backend(Some(it))));
        let mut rules: Vec<_> = rules.collect();
        rules.sort_by_key(|(rule, _)| rule.rank());
        tokio::spawn(close_idle(pools.values().map(Arc::downgrade).collect()));
        let needs_request_id = mode.request_id
            || mode.headers.use_request_id()
            || mode.rules.iter().any(|rule| rule.settings.headers.use_request_id())
            || error_page.as_ref().is_some_and(ErrorPage::uses_request_id);
        Some(Arc::new(Self {
            rules,
            default: backend(None),
            tls: tls.clients.as_ref().map(|it| Arc::new(it.server.clone()).into()),
            address: listen.address,
            mode: mode.clone(),
            error_page: error_page.clone(),
            needs_request_id,
            over,
        }))
    }

    /// Returns the backend for a request.
    pub(super) fn backend(&self, request: &Outgoing) -> &Arc<Backend> {
        if self.rules.is_empty() {
            return &self.default;
        }
        let (host, path) = (request.host_name(), request.path.path());
        let found = self.rules.iter().find(|(rule, _)| rule.matches(host, path));
        found.map_or(&self.default, |(_, backend)| backend)
    }
}

/// Periodically closes idle connections to planes, until the pools are dropped.
async fn close_idle(mut pools: Vec<Weak<Pool>>) {
    while !pools.is_empty() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        pools.retain(|pool| {
            pool.upgrade().inspect(|pool| pool.close_idle(Instant::now())).is_some()
        });
    }
}
