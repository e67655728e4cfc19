//! The client of the admin API, for the command line, gateways and the demo.
//!
//! The client knows several controllers and uses the first that responds. A request that might have
//! been executed is retried on another controller only if that is harmless: for any method but
//! POST, or for a POST with an idempotency key.
//!
//! A watch is a stream of changes that a controller sends as server-sent events. A problem is an
//! error response (RFC 9457).

mod answer;
mod compare;
mod connection;
mod error;
mod events;
mod known;
mod newest;
mod reload;
mod round;
mod settle;
mod shared;
mod sse;
mod stream;
mod watch;

#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use axum::http::{Method, Request, Response, Uri, header};
use backon::{BackoffBuilder as _, ExponentialBuilder};
use biplane_model::{Address, EventId};
use biplane_net::identity::{Current, Trust};
use biplane_net::names::Names;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use answer::ApiResponse;
pub use error::ApiError;
pub use events::{EventUpdate, EventWatch};
pub use known::KnownControllers;
pub use newest::NewestLog;
pub use shared::SharedConnections;
pub use watch::{Watch, WatchEvent};

use answer::{Attempt, AttemptFault, read_all, read_json};
use compare::Comparison;
use connection::{Connection, SendFault};
use known::Order;

use super::parties::{OUTDATED, PARTY, TRUSTS};
use super::problem::Problem;

/// The entity tag that matches any state.
pub const ANY: &str = "*";

/// Maximum number of idle connections that a client keeps. Between distant sites, lease renewals
/// overlap, and a new connection costs two round trips.
const IDLE_MAX: usize = 4;

/// The timeouts of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientTimes {
    /// Timeout for the TCP and TLS handshakes together.
    pub connect: Duration,
    /// Timeout for the head of a response, and again for its body. It is longer than the cluster's
    /// own request timeout.
    pub answer: Duration,
    /// A watch that receives nothing for this long is abandoned. The default is three of the
    /// server's keep-alives.
    pub silence: Duration,
    /// The first pause after all controllers have failed to serve a watch. It doubles up to
    /// `backoff_max`.
    pub backoff_min: Duration,
    /// The maximum of that pause.
    pub backoff_max: Duration,
}

impl ClientTimes {
    /// Returns the pause of a watch after `rounds` rounds in which every controller has failed.
    fn pause_after(&self, rounds: u32) -> Duration {
        let pauses = ExponentialBuilder::new().with_min_delay(self.backoff_min);
        let pauses = pauses.with_max_delay(self.backoff_max).with_max_times(16).build();
        pauses.take(rounds as usize).last().unwrap_or(self.backoff_min)
    }
}

impl Default for ClientTimes {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(2),
            answer: Duration::from_secs(15),
            silence: Duration::from_secs(15),
            backoff_min: Duration::from_millis(100),
            backoff_max: Duration::from_secs(3),
        }
    }
}

/// The controllers and the credentials of a client.
#[derive(Clone)]
struct Access {
    controllers: Vec<Address>,
    tls: Option<Arc<rustls::ClientConfig>>,
    /// The authorities in `tls`, if they were set with `trusting`.
    trust: Trust,
    /// The gateway or agent that this client acts for, as in [`PARTY`].
    party: Option<String>,
    token: String,
    /// Advice that replaces the suggested next step (`next`) of a 401 problem.
    credential: Option<String>,
}

/// An API client that fails over between controllers. Cheap to share in an [`Arc`].
pub struct ApiClient {
    access: ArcSwap<Access>,
    names: Names,
    times: ClientTimes,
    /// The index of the controller to try first, usually the one that responded last.
    preferred: AtomicUsize,
    idle: shared::Idle,
    /// Set if other clients use the same connections.
    shared: Option<SharedConnections>,
    /// Signals when the client gets other authorities or another token.
    adopted: Current<()>,
    /// The highest log index seen, which identifies controllers from before a restore.
    newest: NewestLog,
    /// Set if the client checks all controllers for a restore before its first request.
    comparison: Option<Arc<Comparison>>,
    /// Set if the client learns the controllers' addresses.
    known: Option<KnownControllers>,
    /// Whether the client is for one controller, and so uses no learned address.
    pinned: bool,
}

impl fmt::Debug for ApiClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiClient")
            .field("controllers", &self.access.load().controllers)
            .finish_non_exhaustive()
    }
}

/// A request that can be sent more than once.
struct PreparedRequest {
    method: Method,
    path: Uri,
    body: Bytes,
    key: Option<String>,
    /// The entity tag for `If-Match`.
    condition: Option<String>,
    /// The id for `Last-Event-ID`.
    after: Option<String>,
}

impl PreparedRequest {
    fn harmless_to_repeat(&self) -> bool {
        self.method != Method::POST || self.key.is_some()
    }
}

impl ApiClient {
    /// Creates a client for these controllers. Their certificates must name their addresses. `tls`
    /// is `None` only in tests.
    pub fn new<A: Into<Address>>(
        controllers: Vec<A>,
        tls: Option<Arc<rustls::ClientConfig>>,
        token: String,
    ) -> Self {
        let controllers = controllers.into_iter().map(Into::into).collect();
        Self::with_access(Access {
            controllers,
            tls,
            trust: Trust::default(),
            party: None,
            token,
            credential: None,
        })
    }

    fn with_access(access: Access) -> Self {
        Self {
            access: ArcSwap::from_pointee(access),
            names: Names::of_system(),
            times: ClientTimes::default(),
            preferred: AtomicUsize::new(0),
            idle: shared::Idle::default(),
            shared: None,
            adopted: Current::new(()),
            newest: NewestLog::default(),
            comparison: None,
            known: None,
            pinned: false,
        }
    }

    /// Returns a client with the same settings that uses only this controller.
    #[must_use]
    pub fn of(&self, controller: impl Into<Address>) -> Self {
        let controllers = vec![controller.into()];
        let access = Access { controllers, ..Access::clone(&self.access.load()) };
        let names = self.names.clone();
        let comparison = self.comparison.clone();
        let mut alone = Self::with_access(access).with_times(self.times).sharing(&self.newest);
        if let Some(connections) = &self.shared {
            alone = alone.through(connections);
        }
        Self { names, comparison, known: self.known.clone(), pinned: true, ..alone }
    }

    /// Returns all addresses of the controllers, including learned ones.
    pub fn controllers(&self) -> Vec<Address> {
        let Order { current, fallback } = self.address_order();
        [current, fallback].concat()
    }

    /// Returns the number of addresses.
    fn count(&self) -> usize {
        self.controllers().len()
    }

    /// Sets the advice shown for a 401: where the credential is on this machine, and how to fix it.
    /// The controllers cannot know that.
    #[must_use]
    pub fn with_credential(self, advice: String) -> Self {
        let access = Access { credential: Some(advice), ..Access::clone(&self.access.load()) };
        self.access.store(Arc::new(access));
        self
    }

    /// Sets the timeouts.
    #[must_use]
    pub fn with_times(mut self, times: ClientTimes) -> Self {
        self.times = times;
        self
    }

    /// Reads a resource. `path` starts with `/` and may include a query.
    pub async fn get_json<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        self.get(path).await.map(|answer| answer.body)
    }

    /// Reads a resource, headers included.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<ApiResponse<T>, ApiError> {
        read_json(self.send(order(Method::GET, path, Bytes::new(), None)?).await?)
    }

    /// Reads a plain-text resource: `/metrics`, `/healthz` or `/readyz`.
    pub async fn get_text(&self, path: &str) -> Result<String, ApiError> {
        let answer = self.send(order(Method::GET, path, Bytes::new(), None)?).await?;
        Ok(String::from_utf8_lossy(&answer.body).into_owned())
    }

    /// Sends a command. Without a `key`, it is never repeated once a controller may have executed
    /// it. An empty response body is parsed as `null`, so use `()` for `T`.
    pub async fn post_json<B, T>(
        &self,
        path: &str,
        body: &B,
        key: Option<&str>,
    ) -> Result<ApiResponse<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        read_json(self.send(order(Method::POST, path, write_json(body)?, key)?).await?)
    }

    /// Like `post_json`, conditional on this entity tag or [`ANY`].
    pub async fn post_json_over<B, T>(
        &self,
        path: &str,
        body: &B,
        tag: &str,
        key: Option<&str>,
    ) -> Result<ApiResponse<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::POST, path, write_json(body)?, key)?;
        read_json(self.send(PreparedRequest { condition: Some(tag.to_owned()), ..order }).await?)
    }

    /// Sends a PUT request and ignores the response body.
    pub async fn put_json<B>(&self, path: &str, body: &B) -> Result<(), ApiError>
    where
        B: Serialize + Sync,
    {
        self.send(order(Method::PUT, path, write_json(body)?, None)?).await.map(|_| ())
    }

    /// Sends a PUT request and parses the response. If a controller has not responded within
    /// `time_limit`, the request also goes to the next one, and the first response wins.
    pub async fn put_json_for<B, T>(
        &self,
        path: &str,
        body: &B,
        time_limit: Duration,
    ) -> Result<T, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::PUT, path, write_json(body)?, None)?;
        read_json(self.round(&order, time_limit).await?).map(|answer: ApiResponse<T>| answer.body)
    }

    /// Sends a DELETE request.
    pub async fn delete(&self, path: &str) -> Result<(), ApiError> {
        self.send(order(Method::DELETE, path, Bytes::new(), None)?).await.map(|_| ())
    }

    /// Sends a PUT request that is conditional on this entity tag.
    pub async fn put_json_over<B, T>(
        &self,
        path: &str,
        body: &B,
        tag: &str,
    ) -> Result<ApiResponse<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::PUT, path, write_json(body)?, None)?;
        read_json(self.send(PreparedRequest { condition: Some(tag.to_owned()), ..order }).await?)
    }

    /// Watches the route table. The watch never ends, and moves between controllers as they fail.
    pub fn watch(self: &Arc<Self>) -> Watch {
        Watch::start(Arc::clone(self))
    }

    /// Watches the events after `last`, or only new events if it is `None`.
    pub const fn events(self: Arc<Self>, last: Option<EventId>) -> EventWatch {
        EventWatch::new(self, last)
    }

    /// Tries each controller at most once, without hedging.
    async fn send(&self, order: PreparedRequest) -> Result<ApiResponse<Bytes>, ApiError> {
        self.round(&order, Duration::MAX).await
    }

    fn error_with_advice(&self, error: ApiError) -> ApiError {
        match error {
            ApiError::Problem(problem) => ApiError::Problem(Box::new(self.with_advice(*problem))),
            error => error,
        }
    }

    /// Adds this client's own advice to a 401 problem.
    fn with_advice(&self, problem: Problem) -> Problem {
        match &self.access.load().credential {
            Some(advice) if problem.status == 401 => Problem { next: advice.clone(), ..problem },
            _ => problem,
        }
    }

    /// Returns a controller's reason for refusing a watch.
    async fn refusal(&self, response: Response<Incoming>) -> String {
        let status = response.status();
        let body = read_all(response.into_body(), self.times.answer).await.unwrap_or_default();
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) => format!("it answers {status}: {}", self.with_advice(problem)),
            Err(_) => format!("it answers {status}"),
        }
    }

    /// Returns the controllers, starting with the preferred one. Fallback addresses come last,
    /// unless one is preferred.
    fn in_turn(&self) -> impl Iterator<Item = (usize, Address)> + use<> {
        let first = self.preferred.load(Ordering::Relaxed);
        let Order { current, fallback } = self.address_order();
        let fallback_from = current.len();
        let mut turn: Vec<_> = current.into_iter().chain(fallback).enumerate().collect();
        turn.sort_by_key(|(index, _)| (*index != first, *index >= fallback_from, *index < first));
        turn.into_iter()
    }

    /// Prefers the address after the one at `index`. Wraps around before the fallback addresses.
    fn prefer_next(&self, index: usize) {
        let next = Some(index + 1).filter(|next| *next < self.address_order().current.len());
        self.preferred.store(next.unwrap_or(0), Ordering::Relaxed);
    }

    async fn attempt(
        &self,
        controller: &Address,
        order: &PreparedRequest,
    ) -> Attempt<ApiResponse<Bytes>> {
        let unsent = |why| AttemptFault::Failed(SendFault::NotSent(why));
        let _permit = self.permit(controller).await.map_err(unsent)?;
        // The server may be closing an idle connection, so use one only for a repeatable request,
        // and retry on a new connection if it breaks. A controller that timed out is not tried
        // twice.
        let mut sent = false;
        if order.harmless_to_repeat()
            && let Some(kept) = self.take_idle(controller)
        {
            match self.on_connection(controller, kept, order).await {
                Err(AttemptFault::Failed(SendFault::NotSent(_))) => {}
                Err(AttemptFault::Failed(SendFault::Sent(_))) => sent = true,
                attempt => return attempt,
            }
        }
        match self.open(controller).await {
            Ok(connection) => self.on_connection(controller, connection, order).await,
            Err(why) if sent => Err(AttemptFault::Failed(SendFault::Sent(why))),
            Err(why) => Err(AttemptFault::Failed(SendFault::NotSent(why))),
        }
    }

    async fn open(&self, controller: &Address) -> Result<Connection, String> {
        match &self.comparison {
            Some(_) => Box::pin(self.open_compared(controller)).await,
            None => self.connect(controller).await,
        }
    }

    async fn connect(&self, controller: &Address) -> Result<Connection, String> {
        let tls = self.access.load().tls.clone();
        Connection::open(controller, &self.names, tls.as_ref(), self.times.connect).await
    }

    async fn on_connection(
        &self,
        controller: &Address,
        mut connection: Connection,
        order: &PreparedRequest,
    ) -> Attempt<ApiResponse<Bytes>> {
        let request = self.request(controller, order).map_err(AttemptFault::Unusable)?;
        let response =
            connection.send(request, self.times.answer).await.map_err(AttemptFault::Failed)?;
        let (head, body) = response.into_parts();
        // Treat the request as unsent: a controller from before a restore is not part of the
        // current cluster.
        let old = |why| AttemptFault::Failed(SendFault::NotSent(why));
        self.newest.judge(&head.headers).map_err(old)?;
        self.learn(&head.headers);
        let body = read_all(body, self.times.answer).await?;
        if connection.usable() {
            self.keep_idle(controller.clone(), connection);
        }
        let status = head.status.as_u16();
        let headers = head.headers;
        Ok(ApiResponse { controller: controller.clone(), status, headers, body })
    }

    fn request(
        &self,
        controller: &Address,
        order: &PreparedRequest,
    ) -> Result<Request<Full<Bytes>>, String> {
        let mut request = Request::builder()
            .method(order.method.clone())
            .uri(order.path.clone())
            .header(header::HOST, controller.to_string());
        // Without a token, the client certificate authenticates the request.
        let access = self.access.load();
        if !access.token.is_empty() {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", access.token));
        }
        let trusts: Vec<_> = access.trust.fingerprints().iter().map(ToString::to_string).collect();
        if !trusts.is_empty() {
            request = request.header(TRUSTS, trusts.join(","));
        }
        if let Some(party) = &access.party {
            request = request.header(PARTY, party);
            if self.known.as_ref().is_some_and(KnownControllers::is_outdated) {
                request = request.header(OUTDATED, "controllers");
            }
        }
        if !order.body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        if let Some(key) = &order.key {
            request = request.header(super::extract::IDEMPOTENCY_KEY, key);
        }
        if let Some(tag) = &order.condition {
            let tag = if tag == ANY { tag.clone() } else { format!("\"{tag}\"") };
            request = request.header(header::IF_MATCH, tag);
        }
        if let Some(id) = &order.after {
            request = request.header(super::events::LAST_EVENT_ID, id);
        }
        request.body(Full::new(order.body.clone())).map_err(|error| error.to_string())
    }

    fn take_idle(&self, controller: &Address) -> Option<Connection> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|(_, connection)| connection.usable());
        let newest = idle.iter().rposition(|(address, _)| address == controller)?;
        Some(idle.remove(newest).1)
    }

    fn keep_idle(&self, controller: Address, connection: Connection) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let most = if self.shared.is_some() { shared::SHARED_IDLE_MAX } else { IDLE_MAX };
        if idle.len() >= most {
            idle.remove(0);
        }
        idle.push((controller, connection));
    }
}

fn order(
    method: Method,
    path: &str,
    body: Bytes,
    key: Option<&str>,
) -> Result<PreparedRequest, ApiError> {
    let path: Uri =
        path.parse().map_err(|error| ApiError::BadRequest(format!("`{path}`: {error}")))?;
    Ok(PreparedRequest {
        method,
        path,
        body,
        key: key.map(str::to_owned),
        condition: None,
        after: None,
    })
}

fn write_json<B: Serialize>(body: &B) -> Result<Bytes, ApiError> {
    serde_json::to_vec(body)
        .map(Bytes::from)
        .map_err(|error| ApiError::BadRequest(error.to_string()))
}
