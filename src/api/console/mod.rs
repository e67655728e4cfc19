//! The web console: its files, its login, and the overview that it shows. The page itself is in
//! `src/console/`, and uses only the API.

pub(super) mod cookie;
pub(super) mod files;
pub(super) mod links;
pub(super) mod login;
pub(super) mod overview;
pub(super) mod passes;
pub(super) mod session;
mod topology;

use std::sync::Arc;

use axum::http::{HeaderMap, HeaderValue, header};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::oidc::{self, browser::CALLBACK};
use super::{ApiState, Backend, Limits};
pub use files::ConsoleFile;
pub use links::LoginLink;
pub use login::Whoami;

/// A controller's state for its consoles.
pub(super) struct Console {
    /// A separate request limit, so that consoles never use up the permits of gateways.
    pub(super) requests: Arc<Semaphore>,
    links: links::Links,
    used_passes: passes::UsedPasses,
    logouts: session::OwnLogouts,
    /// Limits the logouts that wait for a quorum.
    unlogged: Arc<Semaphore>,
    overviews: overview::Overviews,
}

impl Console {
    pub(super) fn start(backend: Arc<dyn Backend>, limits: Limits, end: CancellationToken) -> Self {
        Self {
            requests: Arc::new(Semaphore::new(limits.console_requests)),
            links: links::Links::default(),
            used_passes: passes::UsedPasses::default(),
            logouts: session::OwnLogouts::default(),
            unlogged: Arc::new(Semaphore::new(crate::limits::UNLOGGED_LOGOUTS)),
            overviews: overview::Overviews::start(backend, limits, end),
        }
    }
}

/// Returns whether a request counts towards the console limits: it comes from a browser, or is for
/// a path that only consoles use.
pub(super) fn is_console(path: &str, headers: &HeaderMap) -> bool {
    headers.contains_key(super::site::FETCH_SITE)
        || cookie::session(headers).is_some()
        || path == "/"
        || ["/console/", "/v1/overview"].iter().any(|start| path.starts_with(start))
}

/// The Content Security Policy. Only the console's own files may run, and no other page may frame
/// or read it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
                      trusted-types 'none'";

/// Adds the security headers to a response for a browser.
pub(super) fn protect(state: &ApiState, route: &str, headers: &mut HeaderMap) {
    for (name, value) in [
        ("content-security-policy", POLICY),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "no-referrer"),
        ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    if state.sso.is_some() {
        allow_reachability_checks(state, route, headers);
    }
}

/// Lets the page find out which other consoles answer, before it carries a login there.
fn allow_reachability_checks(state: &ApiState, route: &str, headers: &mut HeaderMap) {
    if route == "/healthz" {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    } else if route == "/" || route == CALLBACK {
        let probes = oidc::consoles(state).into_values().map(|url| format!(" {url}/healthz"));
        // A policy has no syntax for IPv6 addresses.
        let probes: String = probes.filter(|url| !url.contains('[')).collect();
        let policy = POLICY.replace("connect-src 'self'", &format!("connect-src 'self'{probes}"));
        if let Ok(policy) = policy.parse() {
            headers.insert(header::CONTENT_SECURITY_POLICY, policy);
        }
    }
}
