//! The client of the admin API, for the command line, gateways and the demo.
//!
//! It knows several controllers and uses whichever answers. A request that might have been carried out
//! is repeated elsewhere only if repeating is harmless: GET, PUT, or POST with an idempotency key.

mod answer;
mod census;
mod compare;
mod connection;
mod error;
mod events;
mod gate;
mod newest;
mod reload;
mod round;
mod settle;
mod sse;
mod stream;
mod watch;

#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use axum::http::{Method, Request, Response, Uri, header};
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use answer::Answer;
pub use census::Census;
pub use error::ApiError;
pub use events::{EventNews, EventWatch};
pub use gate::Gate;
pub use newest::NewestLog;
pub use watch::{Watch, WatchEvent};

use answer::{Attempt, AttemptFault, read_all, read_json};
use biplane_kernel::domain::{Address, EventId};
use compare::Comparison;
use connection::{Connection, SendFault};

use super::parties::{PARTY, TRUSTS};
use super::problem::Problem;
use crate::identity::{Current, Trust};
use crate::names::Names;

/// The entity tag that every state has.
pub const ANY: &str = "*";

/// Most idle connections that a client keeps. Between distant sites, renewals of leases overlap, and a new connection costs two
/// round trips.
const IDLE_MAX: usize = 4;

/// How long a client waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientTimes {
    /// For TCP and TLS together.
    pub connect: Duration,
    /// For the whole answer to a request; longer than the cluster's own request timeout.
    pub answer: Duration,
    /// A watch that is silent for this long is given up: three keep-alives of the server.
    pub silence: Duration,
    /// First pause after no controller let the client watch; doubled up to `backoff_max`.
    pub backoff_min: Duration,
    /// Longest pause.
    pub backoff_max: Duration,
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

/// Who is asked, and what lets a client in.
#[derive(Clone)]
struct Access {
    controllers: Vec<Address>,
    tls: Option<Arc<rustls::ClientConfig>>,
    /// The authorities of `tls`, if the owner has named them.
    trust: Trust,
    /// Which gateway or agent asks, as in [`PARTY`].
    party: Option<String>,
    token: String,
    /// What whoever is not let in does about it.
    credential: Option<String>,
}

/// Talks to whichever controller answers. Cheap to share in an [`Arc`].
pub struct ApiClient {
    access: ArcSwap<Access>,
    names: Names,
    times: ClientTimes,
    /// The controller that answered last.
    preferred: AtomicUsize,
    /// Connections that are kept for the next requests, oldest first.
    idle: Mutex<Vec<(Address, Connection)>>,
    /// Changes when it gets other authorities or another token.
    adopted: Current<()>,
    /// What it knows of restores.
    newest: NewestLog,
    /// Present if it looks for restores before its first request.
    comparison: Option<Arc<Comparison>>,
}

impl fmt::Debug for ApiClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiClient")
            .field("controllers", &self.access.load().controllers)
            .finish_non_exhaustive()
    }
}

/// One request, ready to be sent more than once.
struct Order {
    method: Method,
    path: Uri,
    body: Bytes,
    key: Option<String>,
    /// Entity tag that must still hold.
    condition: Option<String>,
    /// The last event that was heard.
    after: Option<String>,
}

impl Order {
    fn harmless_to_repeat(&self) -> bool {
        self.method != Method::POST || self.key.is_some()
    }
}

impl ApiClient {
    /// A client of these controllers. Their certificates must name their addresses. `tls` is `None`
    /// in tests only.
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
            idle: Mutex::default(),
            adopted: Current::new(()),
            newest: NewestLog::default(),
            comparison: None,
        }
    }

    /// The same, of this controller only.
    #[must_use]
    pub fn of(&self, controller: impl Into<Address>) -> Self {
        let controllers = vec![controller.into()];
        let access = Access { controllers, ..Access::clone(&self.access.load()) };
        let (names, comparison) = (self.names.clone(), self.comparison.clone());
        let alone = Self::with_access(access).with_times(self.times).sharing(&self.newest);
        Self { names, comparison, ..alone }
    }

    /// The controllers that it asks.
    pub fn controllers(&self) -> Vec<Address> {
        self.access.load().controllers.clone()
    }

    /// How many controllers it knows.
    fn count(&self) -> usize {
        self.access.load().controllers.len()
    }

    /// The same, for people who are not let in: where what says who asks stands on this machine, and what to do about it. The
    /// controllers cannot know.
    #[must_use]
    pub fn with_credential(self, told: String) -> Self {
        let access = Access { credential: Some(told), ..Access::clone(&self.access.load()) };
        self.access.store(Arc::new(access));
        self
    }

    /// The same, waiting other times.
    #[must_use]
    pub fn with_times(mut self, times: ClientTimes) -> Self {
        self.times = times;
        self
    }

    /// Reads a resource. `path` starts with `/` and may hold a query.
    pub async fn get_json<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        self.get(path).await.map(|answer| answer.body)
    }

    /// Reads a resource, headers included.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Answer<T>, ApiError> {
        read_json(self.send(order(Method::GET, path, Bytes::new(), None)?).await?)
    }

    /// Reads a text: `/metrics`, `/healthz`, `/readyz`.
    pub async fn get_text(&self, path: &str) -> Result<String, ApiError> {
        let answer = self.send(order(Method::GET, path, Bytes::new(), None)?).await?;
        Ok(String::from_utf8_lossy(&answer.body).into_owned())
    }

    /// Sends a command. Without a `key` it is sent to one controller only, once.
    /// An answer without a body reads as `null`: ask for `()`.
    pub async fn post_json<B, T>(
        &self,
        path: &str,
        body: &B,
        key: Option<&str>,
    ) -> Result<Answer<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        read_json(self.send(order(Method::POST, path, write_json(body)?, key)?).await?)
    }

    /// The same for what has this entity tag, or [`ANY`].
    pub async fn post_json_over<B, T>(
        &self,
        path: &str,
        body: &B,
        tag: &str,
        key: Option<&str>,
    ) -> Result<Answer<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::POST, path, write_json(body)?, key)?;
        read_json(self.send(Order { condition: Some(tag.to_owned()), ..order }).await?)
    }

    /// Puts a resource.
    pub async fn put_json<B>(&self, path: &str, body: &B) -> Result<(), ApiError>
    where
        B: Serialize + Sync,
    {
        self.send(order(Method::PUT, path, write_json(body)?, None)?).await.map(|_| ())
    }

    /// Puts a resource, and reads what is said of it. A controller that has not answered within `patience` is still heard, and the
    /// next one is asked too.
    pub async fn put_json_for<B, T>(
        &self,
        path: &str,
        body: &B,
        patience: Duration,
    ) -> Result<T, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::PUT, path, write_json(body)?, None)?;
        read_json(self.round(&order, patience).await?).map(|answer: Answer<T>| answer.body)
    }

    /// Removes a resource.
    pub async fn delete(&self, path: &str) -> Result<(), ApiError> {
        self.send(order(Method::DELETE, path, Bytes::new(), None)?).await.map(|_| ())
    }

    /// Puts a resource in the place of the one with this entity tag.
    pub async fn put_json_over<B, T>(
        &self,
        path: &str,
        body: &B,
        tag: &str,
    ) -> Result<Answer<T>, ApiError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let order = order(Method::PUT, path, write_json(body)?, None)?;
        read_json(self.send(Order { condition: Some(tag.to_owned()), ..order }).await?)
    }

    /// Follows the route table. The watch goes on for ever, whichever controllers live.
    pub fn watch(self: &Arc<Self>) -> Watch {
        Watch::start(Arc::clone(self))
    }

    /// Follows events, from those after `last` on; from now on, if none is named.
    pub const fn events(self: Arc<Self>, last: Option<EventId>) -> EventWatch {
        EventWatch::new(self, last)
    }

    /// One round over the controllers.
    async fn send(&self, order: Order) -> Result<Answer<Bytes>, ApiError> {
        self.round(&order, Duration::MAX).await
    }

    fn helped_error(&self, error: ApiError) -> ApiError {
        match error {
            ApiError::Problem(problem) => ApiError::Problem(Box::new(self.helped(*problem))),
            error => error,
        }
    }

    /// A problem with what to do about it here.
    fn helped(&self, problem: Problem) -> Problem {
        match &self.access.load().credential {
            Some(told) if problem.status == 401 => Problem { next: told.clone(), ..problem },
            _ => problem,
        }
    }

    /// Why a controller does not let itself be followed, in its words.
    async fn refusal(&self, response: Response<Incoming>) -> String {
        let status = response.status();
        let body = read_all(response.into_body(), self.times.answer).await.unwrap_or_default();
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) => format!("it answers {status}: {}", self.helped(problem)),
            Err(_) => format!("it answers {status}"),
        }
    }

    /// The controllers, starting with the one that answered last.
    fn in_turn(&self) -> impl Iterator<Item = (usize, Address)> + use<> {
        let first = self.preferred.load(Ordering::Relaxed);
        let turn: Vec<_> = self.access.load().controllers.iter().cloned().enumerate().collect();
        let count = turn.len();
        turn.into_iter().cycle().skip(first).take(count)
    }

    async fn attempt(&self, controller: &Address, order: &Order) -> Attempt<Answer<Bytes>> {
        // A kept connection may be closing at the other end: it is for what can be repeated, and when it
        // breaks a fresh one is tried. A silent controller is not asked twice.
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
            Some(comparison) => Box::pin(self.open_compared(comparison, controller)).await,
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
        order: &Order,
    ) -> Attempt<Answer<Bytes>> {
        let request = self.request(controller, order).map_err(AttemptFault::Unusable)?;
        let response =
            connection.send(request, self.times.answer).await.map_err(AttemptFault::Failed)?;
        let (head, body) = response.into_parts();
        // Whatever an old controller did with the request, this cluster has not seen it.
        let old = |why| AttemptFault::Failed(SendFault::NotSent(why));
        self.newest.judge(&head.headers).map_err(old)?;
        let body = read_all(body, self.times.answer).await?;
        if connection.usable() {
            self.keep_idle(controller.clone(), connection);
        }
        let (status, headers) = (head.status.as_u16(), head.headers);
        Ok(Answer { controller: controller.clone(), status, headers, body })
    }

    fn request(&self, controller: &Address, order: &Order) -> Result<Request<Full<Bytes>>, String> {
        let mut request = Request::builder()
            .method(order.method.clone())
            .uri(order.path.clone())
            .header(header::HOST, controller.to_string());
        // Without a token it is the certificate that says who asks.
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
        if idle.len() >= IDLE_MAX {
            idle.remove(0);
        }
        idle.push((controller, connection));
    }
}

fn order(method: Method, path: &str, body: Bytes, key: Option<&str>) -> Result<Order, ApiError> {
    let path: Uri =
        path.parse().map_err(|error| ApiError::BadRequest(format!("`{path}`: {error}")))?;
    Ok(Order { method, path, body, key: key.map(str::to_owned), condition: None, after: None })
}

fn write_json<B: Serialize>(body: &B) -> Result<Bytes, ApiError> {
    serde_json::to_vec(body)
        .map(Bytes::from)
        .map_err(|error| ApiError::BadRequest(error.to_string()))
}
