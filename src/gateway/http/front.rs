//! A running `http` listener: its rules, which select a route by host and path, and a backend for
//! each of its routes.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::pool::Pool;
use super::rules::Rule;
use super::settings::UpstreamSettings;
use super::tls::{PlaneTls, Tls};
use crate::client::LogThrottle;
use crate::route::CarriedRoute;
use crate::settings::Listen;
use crate::shared::GatewayState;

/// One route of a listener.
pub(super) struct Backend {
    pub(super) route: Arc<CarriedRoute>,
    pub(super) settings: UpstreamSettings,
    pub(super) tls: Option<PlaneTls>,
    pub(super) pool: Arc<Pool>,
    /// Rate-limits the log of failed requests.
    pub(super) told: LogThrottle,
}

/// The state shared by all connections of an `http` listener.
pub(crate) struct HttpFrontend {
    /// The rules, in order of precedence.
    rules: Vec<(Rule, Arc<Backend>)>,
    /// The backend for requests that match no rule.
    pub(super) default: Arc<Backend>,
    pub(super) tls: Option<TlsAcceptor>,
    pub(super) idle_timeout: Duration,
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
        tls: &Tls,
        over: CancellationToken,
    ) -> Option<Arc<Self>> {
        let mode = listen.http.as_ref()?;
        let backend = |name| {
            let backend = Backend {
                route: shared
                    .route(name)
                    .expect("the gateway listens for the routes of a listener"),
                settings: mode.upstreams.get(name).cloned().unwrap_or_default(),
                tls: tls.planes.get(name).cloned(),
                pool: Arc::default(),
                told: LogThrottle::default(),
            };
            (name, Arc::new(backend))
        };
        let backends: BTreeMap<_, _> = listen.routes().map(backend).collect();
        let rule = |rule: &Rule| (rule.clone(), Arc::clone(&backends[&rule.route]));
        let mut rules: Vec<_> = mode.rules.iter().map(rule).collect();
        rules.sort_by_key(|(rule, _)| rule.rank());
        tokio::spawn(close_idle(backends.values().map(|it| Arc::downgrade(&it.pool)).collect()));
        Some(Arc::new(Self {
            rules,
            default: Arc::clone(&backends[&listen.route]),
            tls: tls.clients.clone().map(TlsAcceptor::from),
            idle_timeout: mode.idle_timeout,
            over,
        }))
    }

    /// Returns the backend for a request.
    pub(super) fn backend(&self, host: &str, path: &str) -> &Backend {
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
