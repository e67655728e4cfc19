//! Sends one request to one plane, and counts its outcome.
//!
//! A *login* is NTLM or Negotiate authentication, which applies to a whole connection to a plane. A
//! *hedge* sends a slow request to the other plane too.

use std::error::Error as _;
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use biplane_kernel::controller::RouteEntry;
use biplane_kernel::domain::PlaneName;
use hyper::body::Incoming;
use hyper::http::uri::Scheme;
use hyper::{Response, StatusCode};
use tokio::time::{Instant, timeout, timeout_at};

use super::body::Upload;
use super::failure::Failure;
use super::front::Backend;
use super::pool::{Checkout, Connection, Owner};
use super::request::{Kind, Outgoing};
use super::session::Session;
use super::{headers, login, plane};
use crate::lane::{Lane, RequestOutcome};
use crate::limits;
use crate::link::LinkError;

/// The head of a plane's response, and the connection on which its body arrives.
pub(super) struct PlaneResponse {
    pub(super) response: Response<Incoming>,
    pub(super) connection: Checkout,
}

/// The result of an attempt.
pub(super) type Outcome = Result<PlaneResponse, Failure>;

/// A request together with the route entry under which it is sent.
pub(super) struct Exchange<'a> {
    pub(super) session: &'a Session,
    pub(super) backend: &'a Backend,
    pub(super) entry: &'a Arc<RouteEntry>,
    pub(super) request: &'a Outgoing,
    /// Whether the request depends on a login, which is valid on one plane only.
    pub(super) has_login: bool,
    /// The outcome to record for the attempt that loses a hedge.
    pub(super) loser: OnceLock<RequestOutcome>,
}

/// Counts an attempt exactly once, even if it is dropped.
struct AttemptCounter<'a> {
    exchange: &'a Exchange<'a>,
    lane: Arc<Lane>,
    began: Instant,
    counted: bool,
}

impl AttemptCounter<'_> {
    /// Records the outcome. `None` means that the attempt reveals nothing about the plane.
    fn finish(&mut self, served: Option<RequestOutcome>, now: Instant) {
        self.counted = true;
        let Some(served) = served else { return };
        let Exchange { session, entry, .. } = self.exchange;
        self.lane.served(served, now);
        if served != RequestOutcome::Cancelled {
            session.shared().counts.count(entry, &self.lane.plane, served.wait());
        }
    }
}

impl Drop for AttemptCounter<'_> {
    fn drop(&mut self) {
        if self.counted {
            return;
        }
        let now = Instant::now();
        let exchange = self.exchange;
        let uploading = exchange.request.upload.as_ref().is_some_and(|it| it.progress().waits);
        let gave_up =
            !uploading && now - exchange.waits_since(self.began) >= limits::ABANDONED_AFTER;
        let served = if gave_up { RequestOutcome::Timeout } else { RequestOutcome::Cancelled };
        self.finish(Some(exchange.loser.get().copied().unwrap_or(served)), now);
    }
}

impl Exchange<'_> {
    /// Sends the request to a plane, and counts the result.
    pub(super) async fn attempt(&self, plane: &PlaneName) -> Outcome {
        let lane = self.backend.route.lane(plane);
        let began = Instant::now();
        let mut count = AttemptCounter { exchange: self, lane, began, counted: false };
        let outcome = self.send(&count.lane, began).await;
        let now = Instant::now();
        let served = match &outcome {
            Ok(answer) => {
                let status = self.status_of(&answer.response).as_u16();
                Some(RequestOutcome::Status(status, now - self.waits_since(began)))
            }
            Err(Failure::Unreachable | Failure::Broken) => Some(RequestOutcome::Error),
            Err(Failure::Timeout) => Some(RequestOutcome::Timeout),
            Err(Failure::Moved | Failure::BodyBroken | Failure::BodyStalled) => {
                Some(RequestOutcome::Cancelled)
            }
            Err(_) => None,
        };
        count.finish(served, now);
        if matches!(outcome, Err(Failure::Broken | Failure::Timeout)) {
            self.session.shared().hints.send(&self.backend.route.name, plane);
        }
        outcome
    }

    /// Returns the status to count for a response. A gRPC server that fails at once responds 200,
    /// with the failure in `grpc-status`.
    fn status_of(&self, response: &Response<Incoming>) -> StatusCode {
        let grpc = self.request.kind == Kind::Grpc;
        let code = grpc.then(|| response.headers().get("grpc-status")).flatten();
        match code.map(|code| code.as_bytes()) {
            // The gRPC codes UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS.
            Some(b"2" | b"4" | b"13" | b"14" | b"15") => StatusCode::INTERNAL_SERVER_ERROR,
            _ => response.status(),
        }
    }

    /// Returns when the wait for the plane began. Time spent uploading does not count against the
    /// plane.
    fn waits_since(&self, began: Instant) -> Instant {
        self.request.upload.as_ref().map_or(began, |upload| upload.progress().at.max(began))
    }

    async fn send(&self, lane: &Arc<Lane>, began: Instant) -> Outcome {
        let Self { session, backend, entry, request, .. } = *self;
        let http2 = match request.kind {
            Kind::Plain => backend.settings.http2,
            Kind::Grpc => true,
            Kind::WebSocket => false,
        };
        // A PROXY header ties a connection to one client.
        let proxied = session.client.proxy_protocol.or(entry.proxy_protocol).is_some();
        let pooled = !proxied && !request.logs_in && request.kind != Kind::WebSocket;
        // A login from one HTTP/2 stream must not serve the next stream, which may be another
        // user's.
        let may_use_login = request.logs_in || !request.multiplexed;
        let own = may_use_login.then(|| session.logins.take(&backend.route, &lane.plane, http2));
        let reused = match own.flatten() {
            Some(connection) => Box::pin(self.when_ready(connection)).await,
            None if pooled => backend.pool.take((entry, &lane.plane), http2, began),
            None => None,
        };
        if let Some(connection) = reused {
            match self.ask(connection, http2, (began, true)).await {
                // The plane may have closed the reused connection because it was idle or old.
                Err(Failure::Broken | Failure::Unreachable) if request.may_be_sent() => {}
                outcome => return outcome,
            }
        }
        Box::pin(self.send_on_new_connection(lane, http2, pooled)).await
    }

    /// Waits for the client's pinned connection to finish its previous request, because no other
    /// connection has the login.
    async fn when_ready(&self, mut connection: Connection) -> Option<Checkout> {
        let patience = self.session.shared().settings.load().connect_timeout;
        let ready = timeout(patience, connection.ready()).await.unwrap_or(false);
        ready.then(|| self.for_this_client(connection))
    }

    fn for_this_client(&self, connection: Connection) -> Checkout {
        let logins = Arc::clone(&self.session.logins);
        let route = Arc::clone(&self.backend.route);
        Checkout::new(connection, Owner::Client(logins, route))
    }

    async fn send_on_new_connection(&self, lane: &Arc<Lane>, http2: bool, pooled: bool) -> Outcome {
        let Self { session, backend, entry, .. } = *self;
        for _ in 0..limits::REPLAYS {
            let connected = plane::connect((session, backend), (entry, lane), http2).await;
            let connection = connected.map_err(|why| match why {
                LinkError::Moved => Failure::Moved,
                LinkError::NoLease => Failure::NoLease,
                LinkError::Local => Failure::Overloaded,
                LinkError::Plane => Failure::Unreachable,
            })?;
            let connection = if pooled {
                backend.pool.adopt(connection)
            } else if self.request.logs_in {
                self.for_this_client(connection)
            } else {
                Checkout::new(connection, Owner::Request)
            };
            match self.ask(connection, http2, (Instant::now(), false)).await {
                Err(Failure::Unreachable) => {}
                outcome => return outcome,
            }
        }
        Err(Failure::Unreachable)
    }

    /// Sends the request on a connection, and waits for the head of the response. `Unreachable`
    /// means that the plane has not processed the request.
    async fn ask(
        &self,
        mut checkout: Checkout,
        http2: bool,
        (began, reused): (Instant, bool),
    ) -> Outcome {
        let Self { backend, entry, request, .. } = *self;
        let connection = checkout.connection();
        let endpoint = entry.upstream.get(&connection.plane).ok_or(Failure::NoRoute)?;
        let scheme = || if backend.tls.is_some() { Scheme::HTTPS } else { Scheme::HTTP };
        let sent = connection.send(request.for_plane(endpoint, http2.then(scheme))?);
        let answered = self.in_time(pin!(sent), began).await?;
        let (why, unread) = match answered {
            Ok(mut response) => {
                checkout.answered();
                if request.logs_in && request.multiplexed && !login::is_challenge(&response) {
                    checkout.close_afterwards();
                }
                let hop = headers::remove_hop_by_hop(response.headers_mut());
                let switches = response.status() == StatusCode::SWITCHING_PROTOCOLS;
                let may_switch = hop.websocket && request.kind == Kind::WebSocket;
                if !hop.unknown_coding && (may_switch || !switches) {
                    return Ok(PlaneResponse { response, connection: checkout });
                }
                ("it chose an unknown transfer coding or protocol".to_owned(), false)
            }
            Err(mut error) => {
                let unsent = error.take_message().is_some();
                let error = error.into_error();
                (error.to_string(), (unsent || is_refusal(&error)) && request.take_back())
            }
        };
        let connection = checkout.connection();
        if connection.tasks.cut.is_cancelled() {
            return Err(Failure::Moved);
        }
        if request.upload.as_ref().is_some_and(|upload| upload.progress().broken) {
            return Err(Failure::BodyBroken);
        }
        if unread {
            return Err(Failure::Unreachable);
        }
        if !(reused && request.may_be_sent()) && backend.told.should_log() {
            let route = &backend.route.name;
            let plane = &connection.plane;
            tracing::warn!(%route, %plane, "a plane sent no valid response: {why}; if this lasts, check `protocol` and `tls` in [upstreams.{route}]");
        }
        Err(Failure::Broken)
    }

    /// Waits for the response for at most `response_timeout`, which restarts with each chunk of an
    /// upload.
    async fn in_time<F: Future + Unpin>(
        &self,
        mut response: F,
        began: Instant,
    ) -> Result<F::Output, Failure> {
        if self.request.kind == Kind::Grpc {
            return Ok(response.await);
        }
        let deadline = || self.waits_since(began) + self.backend.settings.response_timeout;
        loop {
            if let Ok(response) = timeout_at(deadline(), &mut response).await {
                return Ok(response);
            }
            if deadline() <= Instant::now() {
                let progress = self.request.upload.as_ref().map(Upload::progress);
                let stalled = progress.is_some_and(|progress| progress.waits);
                return Err(if stalled { Failure::BodyStalled } else { Failure::Timeout });
            }
        }
    }
}

/// Returns whether an HTTP/2 server signalled that it has not processed the request (RFC 9113,
/// section 8.7). A server does so whenever it closes a connection that has reached its request
/// limit.
fn is_refusal(error: &hyper::Error) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<h2::Error>());
    cause.filter(|cause| cause.is_remote()).is_some_and(|cause| match cause.reason() {
        Some(h2::Reason::NO_ERROR) => cause.is_go_away(),
        Some(h2::Reason::REFUSED_STREAM) => cause.is_reset(),
        _ => false,
    })
}
