//! One-time login links. The controller that made a link holds its token in memory until the link
//! is used or expires.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use biplane_net::identity::token_hash;
use serde::{Deserialize, Serialize};

use crate::ApiState;
use crate::admit::bearer;
use crate::command::rendered;
use crate::limits::{LOGIN_LINK_LASTS, LOGIN_LINKS};
use crate::oidc::{is_ticket, own_console};
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;

/// The response to `POST /v1/login/links`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LoginLink {
    /// The one-time code for `POST /v1/login`.
    pub code: String,
    /// The path that logs a browser in at this controller.
    pub path: String,
    /// For a single sign-on login, the origin of this controller's console.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// Milliseconds for which the link is valid.
    pub valid_ms: u64,
}

struct Link {
    /// The hash of the link's code.
    hash: String,
    token: String,
    made: Instant,
}

/// The unused links, oldest first.
#[derive(Default)]
pub(super) struct Links(Mutex<VecDeque<Link>>);

impl Links {
    fn valid(&self, now: Instant) -> MutexGuard<'_, VecDeque<Link>> {
        let mut links = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        links.retain(|link| now.saturating_duration_since(link.made) < LOGIN_LINK_LASTS);
        links
    }

    fn add(&self, code: &str, token: &str, now: Instant) {
        let mut links = self.valid(now);
        if links.len() >= LOGIN_LINKS {
            links.pop_front();
        }
        links.push_back(Link { hash: token_hash(code), token: token.to_owned(), made: now });
    }

    /// Removes the link with this code, and returns its token.
    pub(super) fn redeem(&self, code: &str, now: Instant) -> Option<String> {
        let mut links = self.valid(now);
        let hash = token_hash(code);
        let place = links.iter().position(|link| link.hash == hash)?;
        links.remove(place).map(|link| link.token)
    }
}

/// `POST /v1/login/links`. It needs a bearer token, not a cookie, so that no script in the page can
/// pass its login on.
pub(crate) async fn create(
    State(state): State<Arc<ApiState>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let token = bearer(&headers).ok().flatten().ok_or_else(|| {
        let next = "send a token in the Authorization header; an admin creates one with `biplane token create`";
        Problem::new(ProblemKind::Unprocessable, "a login link needs a token", next)
    })?;
    let mut entropy = [0; 16];
    getrandom::fill(&mut entropy).map_err(|error| internal(&error.to_string()))?;
    let code = hex::encode(entropy);
    state.console.links.add(&code, token, Instant::now());
    let valid_ms = LOGIN_LINK_LASTS.as_secs() * 1_000;
    let origin = own_console(&state).filter(|_| is_ticket(token)).map(|url| url.to_string());
    rendered(StatusCode::OK, &LoginLink { path: format!("/#login={code}"), code, origin, valid_ms })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_link_is_single_use_and_expires() {
        let links = Links::default();
        let now = Instant::now();
        links.add("first", "token", now);
        links.add("second", "token", now);
        assert_eq!(links.redeem("other", now), None);
        assert_eq!(links.redeem("first", now).as_deref(), Some("token"));
        assert_eq!(links.redeem("first", now), None);
        assert_eq!(links.redeem("second", now + LOGIN_LINK_LASTS), None);
    }

    #[test]
    fn login_link_over_limit_evicts_oldest() {
        let links = Links::default();
        let now = Instant::now();
        (0..=LOGIN_LINKS).for_each(|code| links.add(&code.to_string(), "token", now));
        assert_eq!(["0", "1"].map(|code| links.redeem(code, now).is_some()), [false, true]);
    }
}
