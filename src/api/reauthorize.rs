//! Periodic re-authentication of the client of a streaming response.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderMap, header};
use axum::response::Response;
use biplane_kernel::rotation::PartyKind;
use biplane_model::Principal;
use bytes::Bytes;
use hyper::body::Frame;

use super::ApiState;
use super::admit::{KeyRule, Peer, authenticate};
use super::console::session;
use super::parties::Visit;

/// The credentials with which a streaming request was authenticated.
pub(super) struct StreamCredentials {
    state: Arc<ApiState>,
    principal: Principal,
    headers: HeaderMap,
    peer: Option<Peer>,
    /// Set for a gateway or an agent, whose watch may be its only request for a long time.
    visit: Option<Visit>,
}

impl StreamCredentials {
    /// Captures the credentials of an authenticated request. Returns `None` on a route without
    /// authentication.
    pub(super) fn of(state: &Arc<ApiState>, request: &Request) -> Option<Self> {
        let principal = request.extensions().get::<Principal>()?.clone();
        let peer = request.extensions().get::<Peer>().cloned();
        // Retain only the headers that carry credentials.
        let mut headers = HeaderMap::new();
        for name in [header::AUTHORIZATION, header::COOKIE, header::HOST, session::KEY] {
            for value in request.headers().get_all(&name) {
                headers.append(&name, value.clone());
            }
        }
        let visit = Visit::of(&principal, request.headers(), peer.as_ref());
        let visit = Some(Visit { outdated: None, ..visit })
            .filter(|visit| visit.party.kind != PartyKind::Client);
        Some(Self { state: Arc::clone(state), principal, headers, peer, visit })
    }

    /// Wraps a response so that it ends soon after its credentials become invalid. They are checked
    /// once per keep-alive interval, since the stream sends a frame at least that often.
    pub(super) fn watch_over(self, response: Response) -> Response {
        let looked = Instant::now();
        response.map(|inner| Body::new(ReauthorizingBody { inner, leave: self, looked }))
    }

    fn holds(&self) -> bool {
        let is = authenticate(&self.state, &self.headers, self.peer.as_ref(), KeyRule::Required);
        // A stream only reads, so the groups of its principal may change.
        is.is_ok_and(|is| is.name == self.principal.name && is.role == self.principal.role)
    }
}

struct ReauthorizingBody {
    inner: Body,
    leave: StreamCredentials,
    looked: Instant,
}

impl HttpBody for ReauthorizingBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        if polled.is_pending() || self.looked.elapsed() < self.leave.state.limits.keep_alive {
            return polled;
        }
        self.looked = Instant::now();
        if self.leave.holds() {
            if let Some(visit) = self.leave.visit.clone() {
                self.leave.state.backend.visited(visit);
            }
            return polled;
        }
        tracing::info!(name = %self.leave.principal.name, "a watch was closed: its token or certificate is no longer valid");
        Poll::Ready(None)
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::{AccessRole, PrincipalName};
    use tokio_util::sync::CancellationToken;

    use super::super::Limits;
    use super::super::tests::fixture::{Node, settings};
    use super::*;

    #[tokio::test]
    async fn only_credential_headers_are_retained() {
        let settings = settings("127.0.0.1:0".parse().unwrap(), Limits::default(), None);
        let state = ApiState::new(&settings, Node::with_table(1, "east"), CancellationToken::new());
        let mut request = Request::get("/v1/watch").header("authorization", "Bearer a");
        for number in 0..60 {
            request = request.header(format!("x-{number}"), "y".repeat(200));
        }
        let mut request = request.header("authorization", "Bearer b").body(Body::empty()).unwrap();
        let name = PrincipalName::new("ann").unwrap();
        let role = AccessRole::Admin;
        request.extensions_mut().insert(Principal::new(name, role));
        let leave = StreamCredentials::of(&Arc::new(state), &request).expect("it was let in");
        let kept: Vec<_> =
            leave.headers.iter().map(|(name, value)| (name.as_str(), value)).collect();
        assert_eq!(kept.len(), 2, "{kept:?}");
        assert!(kept.iter().all(|(name, _)| *name == "authorization"), "{kept:?}");
    }
}
