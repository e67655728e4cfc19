//! Login, logout and `whoami`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use biplane_model::{AccessRole, GroupName, Principal, PrincipalName, TeamName, WallTime};
use serde::{Deserialize, Serialize};

use super::cookie;
use super::session::{self, Credential, Login, Session};
use crate::admit::{
    KeyRule, Peer, authenticate, bearer, has_token, reject_login, wait_for_local_state,
};
use crate::command::rendered;
use crate::extract::Payload;
use crate::limits::{LOGIN_BYTES, LOGIN_LASTS};
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;
use crate::signing::after;
use crate::site::refuse_foreign;
use crate::{ApiState, scope};

/// Body of `POST /v1/login`.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "lowercase")]
pub(crate) enum LoginBody {
    /// An API token of a viewer, proposer, operator or admin.
    Token(String),
    /// A code from `POST /v1/login/links`.
    Code(String),
}

/// `GET /v1/whoami`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Whoami {
    /// The name in records and events.
    pub name: PrincipalName,
    /// The caller's role.
    pub role: AccessRole,
    /// The groups that the caller may act on, including those of `teams`. All, if both are empty.
    pub groups: BTreeSet<GroupName>,
    /// The teams on whose groups the caller may act.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
    /// The expiry of the token, login or certificate. Null if there is none, and for tokens in a
    /// controller's own file.
    pub expires: Option<WallTime>,
    /// Whether the caller authenticated with a client certificate. There is no logout then.
    pub certificate: bool,
    /// Whether the caller logged in by single sign-on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sso: bool,
    /// The cluster time, by which `expires` is judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now: Option<WallTime>,
}

/// Describes the owner of a credential, whose use may end earlier, at `session_ends`.
pub(crate) fn whoami_of(
    state: &ApiState,
    principal: Principal,
    credential: &Credential,
    session_ends: Option<WallTime>,
) -> Whoami {
    let Principal { name, role, groups, teams } = scope::resolved(state, principal);
    let (own_end, sso) = match credential {
        Credential::Person(ticket) => (Some(ticket.expires), true),
        Credential::Token(_) => {
            let view = state.backend.view().borrow().clone();
            (view.and_then(|view| view.ledger.tokens().get(&name)?.expires), false)
        }
    };
    let expires = own_end.into_iter().chain(session_ends).min();
    Whoami {
        name,
        role,
        groups,
        teams,
        expires,
        certificate: false,
        sso,
        now: Some(state.backend.wall()),
    }
}

/// Builds the response that gives a browser a new session and its key.
pub(crate) fn logged_in(
    state: &ApiState,
    request: &HeaderMap,
    login: Login,
    principal: Principal,
) -> Result<Response, Problem> {
    let mut entropy = [0; 32];
    getrandom::fill(&mut entropy).map_err(|error| internal(&error.to_string()))?;
    let key = hex::encode(entropy);
    let mut response = with_cookie(state, request, login, principal, &key)?;
    response.headers_mut().extend(key.try_into().ok().map(|key| (session::KEY, key)));
    Ok(response)
}

fn with_cookie(
    state: &ApiState,
    request: &HeaderMap,
    login: Login,
    principal: Principal,
    key: &str,
) -> Result<Response, Problem> {
    let who = whoami_of(state, principal, &login.credential, Some(login.expires));
    let mut response = rendered(StatusCode::OK, &who)?;
    let left = Duration::from_millis(login.expires.0.saturating_sub(state.backend.wall().0));
    for cookie in cookie::set(request, &Session::sign(state, login, key)?, left) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    Ok(response)
}

/// Returns the session by which a request authenticates.
fn session_of(state: &ApiState, headers: &HeaderMap) -> Option<Session> {
    Session::of(state, headers).filter(|_| !headers.contains_key(header::AUTHORIZATION))?.ok()
}

/// `GET /v1/whoami`.
pub(crate) async fn whoami(
    State(state): State<Arc<ApiState>>,
    Extension(principal): Extension<Principal>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    if let Some(Session { login, .. }) = session_of(&state, &headers) {
        return rendered(
            StatusCode::OK,
            &whoami_of(&state, principal, &login.credential, Some(login.expires)),
        );
    }
    let token = bearer(&headers).ok().flatten().unwrap_or_default();
    let credential = Credential::of_bearer(&state, token)
        .map_err(|why| reject_login(&state, Some(&peer), why))?;
    let mut who = whoami_of(&state, principal, &credential, None);
    if !has_token(&headers) {
        who.certificate = true;
        who.expires = peer.certified.and_then(|(_, until)| until);
    }
    rendered(StatusCode::OK, &who)
}

/// `GET /v1/login`. A request without credentials gets 204, so that opening the console does not
/// count as a failed login.
pub(crate) async fn state(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    if !has_token(&headers) && peer.certified.is_none() {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    wait_for_local_state(&state).await?;
    let principal = authenticate(&state, &headers, Some(&peer), KeyRule::Required);
    let principal = principal.map_err(|why| reject_login(&state, Some(&peer), why))?;
    // Renew the session of the read-only role `viewer`, so that a wall display stays logged in.
    // Roles that can make changes must log in again, and so must the holder of a ticket.
    if principal.role == AccessRole::Viewer
        && let Some(Session { login, .. }) = session_of(&state, &headers)
        && matches!(login.credential, Credential::Token(_))
        && let Some(key) = session::key(&headers)
    {
        let login = Login { expires: after(state.backend.wall(), LOGIN_LASTS), ..login };
        return with_cookie(&state, &headers, login, principal, key);
    }
    whoami(State(state), Extension(principal), Extension(peer), headers).await
}

/// `POST /v1/login`.
pub(crate) async fn login(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    payload: Payload,
) -> Result<Response, Problem> {
    let body = payload.json(LOGIN_BYTES).await?;
    refuse_foreign(&axum::http::Method::POST, &headers)?;
    wait_for_local_state(&state).await?;
    let refuse = |why: String, next: &str| {
        let problem = reject_login(&state, Some(&peer), why);
        if problem.status == 401 { Problem { next: next.to_owned(), ..problem } } else { problem }
    };
    let token = match body {
        // A token pasted from a file or a message may have a byte order mark or whitespace.
        LoginBody::Token(token) => token.trim_start_matches('\u{feff}').trim().to_owned(),
        LoginBody::Code(code) => {
            state.console.links.redeem(&code, Instant::now()).ok_or_else(|| {
                let why = "this link was already used, has expired, or is for another controller";
                refuse(why.to_owned(), "run `biplane console` for a new link, or enter a token")
            })?
        }
    };
    let next = "check the token, or ask an admin for one: `biplane token create`";
    let credential = Credential::of_bearer(&state, &token).map_err(|why| refuse(why, next))?;
    let principal = credential.owner(&state).map_err(|why| refuse(why, next))?;
    if principal.role == AccessRole::Gateway {
        let why = format!("`{}` is a token for gateways, and opens no console", principal.name);
        let next = "use the token of a viewer, a proposer, an operator or an admin";
        return Err(Problem::new(ProblemKind::Forbidden, why, next));
    }
    logged_in(&state, &headers, Login::begin(&state, credential)?, principal)
}

/// `POST /v1/logout`.
pub(crate) async fn logout(
    State(state): State<Arc<ApiState>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    refuse_foreign(&axum::http::Method::POST, &headers)?;
    wait_for_local_state(&state).await?;
    if let Some(Ok(session)) = Session::of(&state, &headers) {
        session.login.end(&state).await;
    }
    Ok((StatusCode::NO_CONTENT, [(header::SET_COOKIE, cookie::clear(&headers))]).into_response())
}
