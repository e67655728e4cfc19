//! A browser's session: a controller's signed statement that somebody has logged in.
//!
//! The statement is in a cookie, which no script can read, but which browsers send to every port of the host. So it opens
//! the API only together with a *key*, which the page keeps for its own origin. A login writes nothing to the log, and needs no quorum.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::{HeaderMap, HeaderName};
use biplane_kernel::controller::{Action, Response as Reply};
use biplane_kernel::ledger::{Logouts, RULESET, SessionId, TokenChange};
use biplane_model::{Principal, PrincipalName, WallTime};
use biplane_net::identity::token_hash;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::cookie;
use crate::ApiState;
use crate::admit::owner_of_hash;
use crate::limits::{LOGIN_LASTS, LOGOUT_ANSWER, LOGOUT_RETRY};
use crate::oidc::{self, Ticket};
use crate::problem::Problem;
use crate::read::internal;
use crate::signing::{self, Signature, after};

/// The header with a session's key. A login's response has it, and the page sends it with each request.
pub(crate) const KEY: HeaderName = HeaderName::from_static("biplane-session-key");
const PREFIX: &str = "bps_";

/// What somebody has logged in with. A session ends with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Credential {
    /// The hash of a token, which opens nothing.
    Token(String),
    Person(Ticket),
}

impl Credential {
    /// Takes a token, or checks a ticket.
    pub(crate) fn of_bearer(state: &ApiState, token: &str) -> Result<Self, String> {
        if oidc::is_ticket(token) {
            return oidc::check_ticket(state, token).map(Self::Person);
        }
        Ok(Self::Token((state.hash_token)(token)))
    }

    /// Returns the owner, or why the credential is not valid now.
    pub(crate) fn owner(&self, state: &ApiState) -> Result<Principal, String> {
        match self {
            Self::Token(hash) => owner_of_hash(state, hash),
            Self::Person(ticket) => Ok(oidc::check_person(state, ticket.clone())?.principal),
        }
    }
}

/// What a login keeps when a pass carries it to another controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Login {
    pub(crate) id: SessionId,
    pub(crate) credential: Credential,
    pub(crate) expires: WallTime,
}

impl Login {
    pub(crate) fn begin(state: &ApiState, credential: Credential) -> Result<Self, Problem> {
        let began = state.backend.wall();
        let random = getrandom::u64().map_err(|error| internal(&error.to_string()))?;
        let expires = match &credential {
            Credential::Token(_) => after(began, LOGIN_LASTS),
            Credential::Person(ticket) => ticket.expires,
        };
        Ok(Self { id: SessionId { began, random }, credential, expires })
    }

    fn longest(&self, state: &ApiState) -> Duration {
        match self.credential {
            Credential::Token(_) => LOGIN_LASTS,
            Credential::Person(_) => oidc::lifetime(state),
        }
    }

    /// Returns the owner, or why the login has ended.
    pub(crate) fn owner(&self, state: &ApiState) -> Result<Principal, String> {
        let owner = self.credential.owner(state)?;
        let name = &owner.name;
        if self.expires <= state.backend.wall() {
            return Err(format!(
                "the login of `{name}` has expired: it was valid until {}",
                self.expires
            ));
        }
        let is_logged = state
            .backend
            .view()
            .borrow()
            .as_ref()
            .is_some_and(|it| it.ledger.has_logged_out(name, self.id));
        if is_logged
            || state.console.logouts.all().get(name).is_some_and(|it| it.has_ended(self.id))
        {
            return Err(format!("`{name}` has logged out"));
        }
        Ok(owner)
    }

    /// Ends the login here at once, and at the other controllers as soon as there is a quorum.
    pub(super) async fn end(&self, state: &Arc<ApiState>) {
        let Ok(Principal { name, .. }) = self.owner(state) else { return };
        let (session, now) = (self.id, state.backend.wall());
        // A viewer's other cookie may have been renewed until now.
        let until = self.expires.max(after(now, LOGIN_LASTS));
        {
            let mut logouts = state.console.logouts.all();
            logouts.retain(|_, it| !it.are_needless(now));
            logouts.entry(name.clone()).or_default().add(session, until);
        }
        // Past that limit, a caller that floods this controller waits for the others no longer.
        let permit = Arc::clone(&state.console.unlogged).try_acquire_owned();
        let state = Arc::clone(state);
        let logged = tokio::spawn(async move {
            while !log_logout(&state, &name, session, until).await
                && permit.is_ok()
                && state.backend.wall() < until
            {
                sleep(LOGOUT_RETRY).await;
            }
        });
        let _ = timeout(LOGOUT_ANSWER, logged).await;
    }
}

/// Returns whether the log has the logout.
async fn log_logout(
    state: &ApiState,
    name: &PrincipalName,
    session: SessionId,
    until: WallTime,
) -> bool {
    if state.backend.view().borrow().as_ref().is_none_or(|it| it.ledger.ruleset() < RULESET) {
        return false;
    }
    let action =
        Action::Token { name: name.clone(), change: TokenChange::LogOut { session, until } };
    let reply =
        timeout(state.limits.ask, state.backend.command(name.to_string(), action, None)).await;
    matches!(reply, Ok(Reply::Done))
}

/// The logouts at this controller, which count before the log has them.
#[derive(Default)]
pub(super) struct OwnLogouts(Mutex<BTreeMap<PrincipalName, Logouts>>);

impl OwnLogouts {
    fn all(&self) -> MutexGuard<'_, BTreeMap<PrincipalName, Logouts>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The content of the cookie.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Session {
    pub(crate) login: Login,
    key_hash: String,
    signature: Signature,
}

impl Session {
    /// Returns the text for a cookie that works together with `key`.
    pub(super) fn sign(state: &ApiState, login: Login, key: &str) -> Result<String, Problem> {
        let session = Self { login, key_hash: token_hash(key), signature: Signature::now(state)? };
        signing::sign(&state.own.get(), PREFIX, &session)
    }

    /// Returns the authentic session in a request's cookie, if it has one. It may have ended.
    pub(crate) fn of(state: &ApiState, headers: &HeaderMap) -> Option<Result<Self, String>> {
        let text = cookie::session(headers)?;
        Some(signing::read(state, PREFIX, &text, |it: &Self| it.signature).map(|mut session| {
            // The holder of an expired certificate can backdate, but only this far.
            let signed = session.signature.signed;
            session.login.expires =
                session.login.expires.min(after(signed, session.login.longest(state)));
            session
        }))
    }

    pub(crate) fn has_key(&self, headers: &HeaderMap) -> bool {
        key(headers).is_some_and(|key| token_hash(key) == self.key_hash)
    }
}

pub(super) fn key(headers: &HeaderMap) -> Option<&str> {
    headers.get(KEY)?.to_str().ok()
}
