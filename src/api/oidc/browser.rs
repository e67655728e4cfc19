//! The console's login by the code flow. The controller stores nothing between the two requests, so
//! any controller under the same host name can finish what another began.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use biplane_model::MemberName;
use biplane_net::identity::token_hash;
use openidconnect::{CsrfToken, Nonce, PkceCodeVerifier, RedirectUrl};
use serde::{Deserialize, Serialize};

use super::provider::CodeFlow;
use super::{ConsoleUrl, consoles, failed, issue, ready, refused};
use crate::ApiState;
use crate::admit::Peer;
use crate::command::rendered;
use crate::console::cookie;
use crate::console::login::logged_in;
use crate::console::session::{Credential, Login};
use crate::extract::Payload;
use crate::limits::BODY_BYTES;
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;
use crate::site::refuse_foreign;

/// The path to which the provider sends the browser back. It serves the console, whose script posts
/// the code.
pub(crate) const CALLBACK: &str = "/login/callback";

/// The response to `GET /v1/login/oidc`.
#[derive(Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct OidcOffer {
    /// The host name of the identity provider.
    provider: String,
    /// The origin of each controller's console.
    consoles: BTreeMap<MemberName, String>,
}

/// The response to `POST /v1/login/oidc`.
#[derive(Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct OidcBegun {
    /// The provider's login page.
    url: String,
}

/// Body of `POST /v1/login/oidc/finish`: the parameters with which the browser came back.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct OidcCodeBody {
    /// The authorization code.
    code: String,
    /// The state, which must belong to this browser's cookie.
    state: String,
}

/// `GET /v1/login/oidc`.
pub(crate) async fn offer(State(state): State<Arc<ApiState>>) -> Result<Response, Problem> {
    let Some(sso) = &state.sso else { return Ok(StatusCode::NO_CONTENT.into_response()) };
    let provider = sso.settings.issuer.host().to_owned();
    let consoles =
        consoles(&state).into_iter().map(|(name, url)| (name, url.to_string())).collect();
    rendered(StatusCode::OK, &OidcOffer { provider, consoles })
}

/// `POST /v1/login/oidc`.
pub(crate) async fn begin(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    refuse_foreign(&Method::POST, &headers)?;
    let sso = ready(&state).await?;
    let mut entropy = [0; 32];
    getrandom::fill(&mut entropy).map_err(|error| internal(&error.to_string()))?;
    let secret = hex::encode(entropy);
    let url = sso.provider.begin_code_flow(code_flow(&secret, &headers)?).await;
    let url = url.map_err(|error| failed(&state, &peer, error))?.into();
    let mut response = rendered(StatusCode::OK, &OidcBegun { url })?;
    response.headers_mut().append(header::SET_COOKIE, cookie::set_flow(Some(&secret)));
    Ok(response)
}

/// `POST /v1/login/oidc/finish`.
pub(crate) async fn finish(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: OidcCodeBody = payload.json(BODY_BYTES).await?;
    refuse_foreign(&Method::POST, &headers)?;
    let sso = ready(&state).await?;
    let flow = cookie::flow(&headers).map(|secret| code_flow(&secret, &headers)).transpose()?;
    let flow = flow.filter(|flow| *flow.state.secret() == body.state).ok_or_else(|| {
        let why = "this login did not begin in this browser, took too long, or was begun again";
        refused(&state, &peer, why.to_owned())
    })?;
    let account = sso.provider.finish_code_flow(&flow, &body.code).await;
    let account = account.map_err(|error| failed(&state, &peer, error))?;
    let ticket = issue(&state, sso, &account)?;
    let (principal, login) =
        (ticket.principal.clone(), Login::begin(&state, Credential::Person(ticket))?);
    let mut response = logged_in(&state, &headers, login, principal)?;
    response.headers_mut().append(header::SET_COOKIE, cookie::set_flow(None));
    Ok(response)
}

/// Derives the values of a code flow from the secret in the browser's cookie.
fn code_flow(secret: &str, headers: &HeaderMap) -> Result<CodeFlow, Problem> {
    let derived = |purpose: &str| token_hash(&format!("{purpose} {secret}"));
    // The provider accepts only registered redirect URIs, so the client may name any. `Origin` is
    // right even if a reverse proxy has changed `Host`.
    let text = |name| headers.get(name)?.to_str().ok();
    let origin = text(header::ORIGIN).and_then(|origin| origin.parse::<ConsoleUrl>().ok());
    let origin = origin.or_else(|| format!("https://{}", text(header::HOST)?).parse().ok());
    let redirect = origin.and_then(|origin| RedirectUrl::new(format!("{origin}{CALLBACK}")).ok());
    let redirect = redirect.ok_or_else(|| {
        Problem::new(
            ProblemKind::Malformed,
            "the request names no valid host",
            "send a Host header",
        )
    })?;
    Ok(CodeFlow {
        redirect,
        state: CsrfToken::new(derived("state")),
        nonce: Nonce::new(derived("nonce")),
        verifier: PkceCodeVerifier::new(derived("verifier")),
    })
}
