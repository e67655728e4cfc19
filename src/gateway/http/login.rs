//! Connections to planes that carry a login.
//!
//! NTLM and Negotiate authenticate a connection, not a request: the plane serves every later
//! request on it as that user. Such a connection is therefore pinned to one client connection, and
//! never enters the shared pool.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_model::PlaneName;
use hyper::header::{
    AUTHORIZATION, HeaderMap, HeaderName, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION, WWW_AUTHENTICATE,
};
use hyper::{Response, StatusCode};

use super::headers;
use super::pool::Connection;
use crate::route::CarriedRoute;

/// The authentication schemes that servers may apply to a whole connection.
const SCHEMES: [&str; 4] = ["NTLM", "Negotiate", "Nego2", "Kerberos"];

/// Returns the tokens that follow one of the [`SCHEMES`] in the headers `names`.
fn tokens(all: &HeaderMap, names: [HeaderName; 2]) -> impl Iterator<Item = &[u8]> {
    names.into_iter().flat_map(|name| headers::items(all, name)).filter_map(|item| {
        SCHEMES.iter().find_map(|scheme| {
            let (start, token) = item.split_at_checked(scheme.len())?;
            start.eq_ignore_ascii_case(scheme.as_bytes()).then_some(token)
        })
    })
}

/// Returns whether a request with these headers may authenticate its connection.
pub(super) fn is_attempted(headers: &HeaderMap) -> bool {
    // Most requests have neither header, and looking through a few names is faster than hashing two.
    headers.keys().any(|name| matches!(*name, AUTHORIZATION | PROXY_AUTHORIZATION))
        && tokens(headers, [AUTHORIZATION, PROXY_AUTHORIZATION]).next().is_some()
}

/// Returns whether the response is a challenge, whose reply the plane expects on the same
/// connection.
pub(super) fn is_challenge<B>(response: &Response<B>) -> bool {
    let refusals = [StatusCode::UNAUTHORIZED, StatusCode::PROXY_AUTHENTICATION_REQUIRED];
    let mut tokens = tokens(response.headers(), [WWW_AUTHENTICATE, PROXY_AUTHENTICATE]);
    refusals.contains(&response.status()) && tokens.any(|token| !token.is_empty())
}

/// A connection that waits for the next request of its client.
struct Idle {
    route: Arc<CarriedRoute>,
    connection: Box<Connection>,
}

impl Idle {
    fn leads_to(&self, route: &CarriedRoute, plane: &PlaneName) -> bool {
        self.route.name == route.name && self.connection.to.plane() == plane
    }

    /// Returns whether the connection is open and its route has not changed since it was opened.
    fn is_usable(&self) -> bool {
        let current = self.route.entry.borrow();
        current.as_ref().is_some_and(|entry| self.connection.to.is_current(entry))
            && !self.connection.is_closed()
    }
}

/// The logged-in connections of one client connection, at most one for each route and plane. They
/// close with the client's connection.
#[derive(Default)]
pub(super) struct Logins(Mutex<Vec<Idle>>);

impl Logins {
    fn usable(&self) -> MutexGuard<'_, Vec<Idle>> {
        let mut idle = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(Idle::is_usable);
        idle
    }

    /// Closes the connections whose route has changed.
    pub(super) fn close_outdated(&self) {
        drop(self.usable());
    }

    /// Returns whether the client has logged in on a plane of this route.
    pub(super) fn has(&self, route: &CarriedRoute) -> bool {
        self.usable().iter().any(|idle| idle.route.name == route.name)
    }

    /// Takes the client's connection to this plane, if it uses the wanted HTTP version.
    pub(super) fn take(
        &self,
        route: &CarriedRoute,
        plane: &PlaneName,
        http2: bool,
    ) -> Option<Box<Connection>> {
        let mut idle = self.usable();
        let fits = |it: &Idle| it.leads_to(route, plane) && it.connection.is_http2() == http2;
        let at = idle.iter().position(fits)?;
        Some(idle.swap_remove(at).connection)
    }

    /// Stores a connection for the client's next request.
    pub(super) fn keep(&self, route: Arc<CarriedRoute>, connection: Box<Connection>) {
        let mut idle = self.usable();
        idle.retain(|it| !it.leads_to(&route, connection.to.plane()));
        idle.push(Idle { route, connection });
    }
}
