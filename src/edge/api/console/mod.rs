//! The web console: its files, its login, and the overview that it shows. The page itself is in `page/`, and uses only the API.

pub(super) mod cookie;
mod files;
mod links;
mod login;
mod overview;

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::routing::{get, post};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::operation::{self, Operation, of};
use super::{ApiState, Backend, Limits};
use crate::kernel::controller::Overview;
pub use links::LoginLink;
use login::LoginBody;
pub use login::Whoami;

/// What a controller keeps for its consoles.
pub(super) struct Console {
    /// Their requests never take the places of gateways.
    pub(super) requests: Arc<Semaphore>,
    links: links::Links,
    overviews: overview::Overviews,
}

impl Console {
    pub(super) fn start(backend: Arc<dyn Backend>, limits: Limits, end: CancellationToken) -> Self {
        Self {
            requests: Arc::new(Semaphore::new(limits.console_requests)),
            links: links::Links::default(),
            overviews: overview::Overviews::start(backend, limits, end),
        }
    }
}

/// Whether a request counts towards the limits of consoles: it comes from a browser, or asks for what only consoles use.
pub(super) fn is_console(path: &str, headers: &HeaderMap) -> bool {
    headers.contains_key(super::site::FETCH_SITE)
        || cookie::token(headers).is_some()
        || path == "/"
        || ["/console/", "/v1/overview"].iter().any(|start| path.starts_with(start))
}

/// Only the console's own files may run, and no other page may frame or read it.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
                      trusted-types 'none'";

/// Adds the security headers to an answer for a browser.
pub(super) fn protect(headers: &mut HeaderMap) {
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
}

pub(super) fn routes() -> Router<Arc<ApiState>> {
    Router::new()
        .route("/", get(files::page))
        .route("/console/{file}", get(files::file))
        .route("/v1/login", get(login::state).post(login::login))
        .route("/v1/login/links", post(links::create))
        .route("/v1/logout", post(login::logout))
        .route("/v1/whoami", get(login::whoami))
        .route("/v1/overview", get(overview::read))
        .route("/v1/overview/watch", get(overview::watch))
}

/// What the OpenAPI document says of these routes.
pub(super) const OPERATIONS: &[Operation] = &[
    operation::get("/", "The web console", &[(200, "The page.", None), UNCHANGED]),
    operation::get(
        "/console/{file}",
        "A script, style sheet or icon of the console",
        &[(200, "The file.", None), UNCHANGED],
    ),
    Operation {
        problems: &[401, 429, 503],
        ..operation::get(
            "/v1/login",
            "The current login. Unlike whoami, this answers without an error before the login",
            &[(200, "Who it is.", Some(of::<Whoami>)), (204, "Nobody is logged in.", None)],
        )
    },
    operation::put(
        "POST",
        "/v1/login",
        "Log in with a token or a one-time code. The answer sets a cookie that holds the token and works at every controller",
        Some((of::<LoginBody>, true)),
        &[(200, "Who is logged in.", Some(of::<Whoami>))],
        &[400, 401, 403, 429, 503],
    ),
    operation::put(
        "POST",
        "/v1/login/links",
        "Create a code that logs in once with the bearer token of this request, at this controller",
        None,
        &[(200, "The link.", Some(of::<LoginLink>))],
        &[422],
    ),
    operation::put(
        "POST",
        "/v1/logout",
        "Remove the cookie. The token stays valid",
        None,
        &[(204, "The cookie is removed.", None)],
        &[403],
    ),
    operation::get(
        "/v1/whoami",
        "The name, role and groups of this token or certificate",
        &[(200, "Who it is.", Some(of::<Whoami>))],
    ),
    operation::get(
        "/v1/overview",
        "A summary of the cluster, and one page of the groups. Its size does not grow with the cluster",
        &[(200, "The overview.", Some(of::<Overview>))],
    ),
    operation::get(
        "/v1/overview/watch",
        "The overview as server-sent events, also without a quorum: `overview` at first and after each change, and `tick` \
         with the controller's clock (`now`), `applied` and `cut_off_ms` every second",
        &[(200, "The stream.", None)],
    ),
];

const UNCHANGED: (u16, &str, Option<operation::Shape>) = (304, "It has not changed.", None);
