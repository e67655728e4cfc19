//! Middleware around every request: authentication, authorization, the limit on concurrent
//! requests, and common response headers.

use std::net::{IpAddr, Ipv4Addr};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Instant;

use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use biplane_kernel::controller::View;
use biplane_model::{Fingerprint, PersonId, Principal, Reason, WallTime, reasons};
use futures_util::FutureExt as _;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;

use super::ApiState;
use super::console::session::{self, Credential, Session};
use super::console::{self, cookie};
use super::extract::read_body;
use super::login_rate::LoginFailure;
use super::parties::Visit;
use super::problem::{Problem, ProblemKind};
use super::reauthorize::StreamCredentials;
use super::site::refuse_foreign;
use super::{roles, scope};

/// The response header that names the responding node.
pub(super) const NODE: &str = "biplane-node";
/// The response header with the Raft index that the response reflects.
pub(super) const APPLIED: &str = "biplane-applied";
/// The response header that lists the API addresses of all controllers, separated by commas.
pub(super) const CONTROLLERS: &str = "biplane-controllers";

/// The route label for a path that the router does not know.
const NO_ROUTE: &str = "none";

/// The client at the other end of a connection.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) address: IpAddr,
    /// The principal that the client's certificate names, and the certificate's expiry.
    pub(super) certified: Option<(Principal, Option<WallTime>)>,
    /// The authority that signed that certificate.
    pub(super) signer: Option<Fingerprint>,
    /// When the expiry of that certificate's chain raises an alarm.
    pub(super) alarm_from: Option<WallTime>,
}

/// The middleware around every route and the fallbacks.
pub(super) async fn admit(
    State(state): State<Arc<ApiState>>,
    mut request: Request,
    next: Next,
) -> Response {
    let began = Instant::now();
    let method = request.method().clone();
    let route = request
        .extensions()
        .get::<MatchedPath>()
        .map_or_else(|| NO_ROUTE.to_owned(), |path| path.as_str().to_owned());
    let headers = request.headers();
    let is_console = console::is_console(request.uri().path(), headers);
    let by_cookie =
        !headers.contains_key(header::AUTHORIZATION) && cookie::session(headers).is_some();
    // A page at another port can cause a request without the key, which must not end a login.
    let removal = (by_cookie && headers.contains_key(session::KEY)).then(|| cookie::clear(headers));
    // A login is authenticated by its body. If it fails, the cookie of an earlier login may still
    // be valid.
    let logs_in =
        method == Method::POST && route.starts_with("/v1/login") && roles::is_open(&route);
    let entered = if roles::is_open(&route) {
        Ok(None)
    } else {
        enter(&state, &mut request, &route, is_console).await.map(Some)
    };
    let authenticated = matches!(entered, Ok(Some(_)));
    let mut response = match entered {
        Err(problem) => problem.into_response(),
        Ok(entered) => {
            let leave = StreamCredentials::of(&state, &request);
            let answer = AssertUnwindSafe(next.run(request)).catch_unwind().await;
            let answer = answer.unwrap_or_else(|_| panic_response(&method, &route));
            match (entered, leave) {
                (Some(_), Some(leave)) if is_event_stream(&answer) => leave.watch_over(answer),
                (permit, _) => state.response_memory.send(answer, permit).await,
            }
        }
    };
    let view = state.backend.view().borrow().clone();
    if let Some(view) = view {
        add_node_headers(response.headers_mut(), &view);
        if authenticated {
            announce_controllers(response.headers_mut(), &view);
        }
    }
    if is_console {
        console::protect(&state, &route, response.headers_mut());
    }
    // Clear a rejected cookie, or every later request of this browser would count as a failed
    // login.
    if let Some(removal) = removal
        && !logs_in
        && matches!(response.status().as_u16(), 401 | 429)
    {
        response.headers_mut().insert(header::SET_COOKIE, removal);
    }
    let status = response.status().as_u16().to_string();
    metrics::counter!("biplane_api_requests_total",
        "method" => method_label(&method), "route" => route, "status" => status)
    .increment(1);
    metrics::histogram!("biplane_api_request_seconds").record(began.elapsed().as_secs_f64());
    response
}

/// Path prefixes that are authenticated against this node's own state, as with `stale=true`.
/// Gateways must keep working without a quorum, and their reports change no route. Watches (streams
/// of changes) and the console must open without a quorum too.
const LOCAL_AUTH_PATHS: [&str; 7] = [
    "/v1/routes",
    "/v1/gateways/",
    "/v1/hints",
    "/v1/events/watch",
    "/v1/overview/watch",
    "/v1/login/",
    "/v1/whoami",
];

/// Waits until this node has a state to check tokens against, however old.
pub(super) async fn wait_for_local_state(state: &ApiState) -> Result<(), Problem> {
    wait_for_tokens(state, &Method::GET, &Uri::from_static("/v1/whoami")).await
}

/// Waits until this node's state is recent enough to authenticate the request. Tokens are stored in
/// the replicated log, so a process that has just started must catch up first. Otherwise it would
/// accept revoked tokens and reject new ones.
async fn wait_for_tokens(state: &ApiState, method: &Method, uri: &Uri) -> Result<(), Problem> {
    let reads = matches!(*method, Method::GET | Method::HEAD);
    let stale =
        reads && uri.query().is_some_and(|words| words.split('&').any(|word| word == "stale=true"));
    let known = if stale || LOCAL_AUTH_PATHS.iter().any(|path| uri.path().starts_with(path)) {
        let mut view = state.backend.view();
        let shown = tokio::time::timeout(state.limits.look, view.wait_for(Option::is_some)).await;
        shown.is_ok_and(|view| view.is_ok())
    } else {
        state.backend.caught_up().await
    };
    if known {
        return Ok(());
    }
    let why = "no quorum: this controller cannot reach a majority, so it cannot check tokens; nothing was changed";
    let next = if reads {
        reasons::advice_read_stale()
    } else {
        "ask another controller, or try again when a majority of the controllers runs and is connected".into()
    };
    Err(Problem::of_reasons(ProblemKind::Unavailable, &why, &next))
}

/// Authenticates and authorizes a request, and then takes a permit for it.
async fn enter(
    state: &ApiState,
    request: &mut Request,
    route: &str,
    is_console: bool,
) -> Result<OwnedSemaphorePermit, Problem> {
    wait_for_tokens(state, request.method(), request.uri()).await?;
    let peer = request.extensions().get::<Peer>().cloned();
    let key = if route == "/v1/whoami" { KeyRule::Optional } else { KeyRule::Required };
    let principal = authenticate(state, request.headers(), peer.as_ref(), key)
        .map_err(|why| reject_login(state, peer.as_ref(), why))?;
    refuse_foreign(request.method(), request.headers())?;
    state.backend.visited(Visit::of(&principal, request.headers(), peer.as_ref()));
    let allowed = authorize(&principal, request.method(), route)?;
    let (room, limit, whose) = if is_console {
        (&state.console.requests, state.limits.console_requests, " of consoles")
    } else {
        (&state.requests, state.limits.requests, "")
    };
    let permit = Arc::clone(room).try_acquire_owned().map_err(|_| {
        Problem::new(
            ProblemKind::Busy,
            format!("this controller is already answering {limit} requests{whose}"),
            "try again in a second, or ask another controller",
        )
    })?;
    if let Allowed::DryRun { otherwise, bytes } = allowed {
        let body = read_body(std::mem::take(request.body_mut()), bytes, state.limits.body).await;
        let body = body.map_err(|problem| match problem.status == 413 {
            true => {
                let why =
                    format!("only an admin can compare a configuration of more than {bytes} bytes");
                Problem::new(ProblemKind::TooLarge, why, "use a token with the role `admin`")
            }
            false => problem,
        })?;
        if !serde_json::from_slice::<DryRun>(&body).is_ok_and(|body| body.dry_run) {
            return Err(otherwise);
        }
        *request.body_mut() = body.into();
    }
    request.extensions_mut().insert(scope::resolved(state, principal));
    Ok(permit)
}

/// The access that a role has to a route.
enum Allowed {
    Everything,
    /// Only dry runs are allowed. Any other request is refused with `otherwise`.
    DryRun {
        otherwise: Problem,
        /// The size limit of the body.
        bytes: usize,
    },
}

/// The part of a body that makes a request a dry run.
#[derive(Deserialize)]
struct DryRun {
    dry_run: bool,
}

/// Checks that the principal's role may use the route. Any authenticated caller passes for an
/// unknown path or method.
fn authorize(principal: &Principal, method: &Method, route: &str) -> Result<Allowed, Problem> {
    let Some(row) = roles::row_of(method, route) else {
        // The router is built from the same table, so it responds with 404 or 405.
        return Ok(Allowed::Everything);
    };
    if row.roles.contains(&principal.role) {
        return Ok(Allowed::Everything);
    }
    let may: Vec<&str> = row.roles.iter().map(|role| role.as_str()).collect();
    let refusal = Problem::new(
        ProblemKind::Forbidden,
        format!(
            "`{}` has the role {}, but {} {} needs one of: {}",
            principal.name,
            principal.role,
            row.method,
            row.path,
            may.join(", ")
        ),
        match PersonId::in_name(principal.name.as_str()) {
            Some(_) => "ask an admin for such a role at the identity provider, and log in again",
            None => "use a token of such a role; an admin creates one with `biplane token create`",
        },
    );
    if !row.dry_run.contains(&principal.role) {
        return Err(refusal);
    }
    let next = format!("ask for a dry run, or {}", refusal.next);
    Ok(Allowed::DryRun { otherwise: Problem { next, ..refusal }, bytes: row.dry_run_bytes })
}

/// Counts a failed login and returns the problem to respond with. The failure is logged unless the
/// address has failed too often.
pub(super) fn reject_login(
    state: &ApiState,
    peer: Option<&Peer>,
    why: impl Into<Reason>,
) -> Problem {
    let why = why.into();
    let from = peer.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.address);
    metrics::counter!("biplane_api_logins_failed_total").increment(1);
    let next = "send `Authorization: Bearer TOKEN`; `biplane init` wrote the first token, and an admin makes others with `biplane \
                token create`";
    // Also past the limit: a new leader counts from zero, and would otherwise raise no alarm.
    state.backend.login_failed(from);
    match state.login_limiter.failed(from, Instant::now()) {
        LoginFailure::Tolerated => {
            tracing::warn!(%from, "a login to the API failed: {why}");
            Problem::of_reasons(ProblemKind::Unauthorized, &why, &next)
        }
        knock => {
            if knock == LoginFailure::FirstOverLimit {
                tracing::warn!(%from, "failed logins continue; they are not logged for a while");
            }
            let why = reasons::too_many_logins(&from.to_string(), &why);
            let next = "wait a minute; a valid token is still accepted";
            Problem::of_reasons(ProblemKind::TooManyFailures, &why, &next)
        }
    }
}

/// Whether a session's cookie needs its key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyRule {
    Required,
    /// The request only asks whose cookie it is.
    Optional,
}

/// Returns the principal of a request, or the reason why authentication failed.
pub(super) fn authenticate(
    state: &ApiState,
    headers: &HeaderMap,
    peer: Option<&Peer>,
    key: KeyRule,
) -> Result<Principal, Reason> {
    if let Some(token) = bearer(headers)? {
        return Ok(Credential::of_bearer(state, token)?.owner(state)?);
    }
    if let Some(session) = Session::of(state, headers).transpose()? {
        if key == KeyRule::Required && !session.has_key(headers) {
            return Err("the cookie of a login came without the key that its page keeps".into());
        }
        return Ok(session.login.owner(state)?);
    }
    let certified = peer.and_then(|peer| peer.certified.clone());
    let (principal, until) = certified.ok_or_else(reasons::no_credentials)?;
    if let Some(until) = until.filter(|until| *until <= state.backend.wall()) {
        return Err(format!("the certificate of `{}` expired: {until}", principal.name).into());
    }
    Ok(unless_revoked(state, principal)?)
}

/// Returns whether a request carries a token, valid or not. If it does, its client certificate is
/// ignored.
pub(super) fn has_token(headers: &HeaderMap) -> bool {
    headers.contains_key(header::AUTHORIZATION) || cookie::session(headers).is_some()
}

fn unless_revoked(state: &ApiState, principal: Principal) -> Result<Principal, String> {
    let view = state.backend.view().borrow().clone();
    let known = view.as_ref().and_then(|view| view.ledger.tokens().get(&principal.name));
    if known.is_some_and(|token| token.revoked.is_some()) {
        return Err(format!("`{}` was revoked", principal.name));
    }
    Ok(principal)
}

/// Returns the owner of the token with this hash, or the reason why it is rejected.
pub(super) fn owner_of_hash(state: &ApiState, hash: &str) -> Result<Principal, String> {
    let view = state.backend.view().borrow().clone();
    let tokens = view.as_ref().map(|view| view.ledger.tokens());
    let logged = tokens.and_then(|tokens| {
        let mut found = None;
        for (name, token) in tokens.iter() {
            if same(&token.hash, hash) {
                found = Some((name, token));
            }
        }
        found
    });
    let now = state.backend.wall();
    if let Some((name, token)) = logged {
        if token.revoked.is_some() {
            return Err(format!("the token of `{name}` was revoked"));
        }
        if let Some(until) = token.expires.filter(|until| *until <= now) {
            return Err(format!("the token of `{name}` has expired: it was valid until {until}"));
        }
        let name = name.clone();
        let role = token.role;
        let (groups, teams) = (token.groups.clone(), token.teams.clone());
        return Ok(Principal { name, role, groups, teams });
    }
    unless_revoked(state, (state.check_token)(hash, now).map_err(|error| error.to_string())?)
}

/// Compares two hashes in constant time.
fn same(a: &str, b: &str) -> bool {
    a.len() == b.len() && a.bytes().zip(b.bytes()).fold(0, |differs, (a, b)| differs | (a ^ b)) == 0
}

/// Returns the bearer token, if the request has one.
pub(super) fn bearer(headers: &HeaderMap) -> Result<Option<&str>, String> {
    let mut values = headers.get_all(header::AUTHORIZATION).iter();
    let value = values.next();
    let second = values.next();
    let Some(value) = value else { return Ok(None) };
    if second.is_some() {
        return Err("there is more than one Authorization header".to_owned());
    }
    let text = value.to_str().map_err(|_| "the Authorization header is not text")?;
    match text.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Some(token.trim())),
        _ => Err("the Authorization header holds no bearer token".to_owned()),
    }
}

/// Builds the response for a handler that panicked. A panic fails one request, not the connection
/// or the node.
fn panic_response(method: &Method, route: &str) -> Response {
    tracing::error!(%method, route, "a request ended in a panic: this is a bug, please report it");
    Problem::new(
        ProblemKind::Internal,
        "the request failed because of a bug in this program",
        "report this with the controller's log; another controller may answer",
    )
    .into_response()
}

/// Adds the node name and the applied index, unless the handler has set them.
pub(super) fn add_node_headers(headers: &mut HeaderMap, view: &View) {
    if headers.contains_key(NODE) {
        return;
    }
    let known = view.cluster.as_ref().and_then(|cluster| cluster.members.get(&view.member));
    let node =
        known.map_or_else(|| view.member.to_string(), |controller| controller.name.to_string());
    if let Ok(value) = HeaderValue::from_str(&node) {
        headers.insert(NODE, value);
    }
    headers.insert(APPLIED, HeaderValue::from(view.applied));
}

/// Tells the client where the controllers are. A node without a quorum may have missed a change of
/// address, so it adds no header.
fn announce_controllers(headers: &mut HeaderMap, view: &View) {
    let Some(cluster) = view.cluster.as_ref().filter(|_| view.in_quorum) else { return };
    let addresses =
        cluster.members.values().filter_map(|controller| controller.api_address.as_ref());
    let addresses: Vec<_> = addresses.map(ToString::to_string).collect();
    if let Ok(value) = HeaderValue::from_str(&addresses.join(", ")) {
        headers.insert(CONTROLLERS, value);
    }
}

fn method_label(method: &Method) -> &'static str {
    match method.as_str() {
        "GET" => "GET",
        "POST" => "POST",
        "PUT" => "PUT",
        "HEAD" => "HEAD",
        "DELETE" => "DELETE",
        _ => "other",
    }
}

fn is_event_stream(response: &Response) -> bool {
    response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind == super::watch::MEDIA_TYPE)
}
