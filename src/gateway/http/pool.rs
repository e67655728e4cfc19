//! The pool of reusable connections to planes.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_model::PlaneName;
use futures_util::FutureExt as _;
use futures_util::future::select;
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http1, http2};
use hyper::rt::Executor;
use hyper::{Request, Response};
use thread_local::ThreadLocal;
use tokio::time::{Instant, Sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::login::Logins;
use super::upload::RequestBody;
use crate::destination::Destination;
use crate::limits;
use crate::route::CarriedRoute;
use crate::when_woken::WhenWoken;

/// Maximum number of pooled connections that are examined for one request. An HTTP/1 connection
/// that was just returned may not be ready yet.
const MAX_CANDIDATES: usize = 8;

/// Runs the tasks of one connection to a plane. They own its socket, and end when the connection is
/// cut.
#[derive(Clone, Debug)]
pub(super) struct Tasks {
    pub(super) cut: CancellationToken,
    pub(super) tracker: TaskTracker,
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for Tasks {
    fn execute(&self, task: F) {
        let cut = WhenWoken::new(Box::pin(self.cut.clone().cancelled_owned()));
        self.tracker.spawn(select(cut, Box::pin(task)).map(drop));
    }
}

/// The state that the requests on one HTTP/2 connection share.
pub(super) struct Streams {
    /// Returns the number of concurrent streams that the server allows at present.
    pub(super) allowed: Box<dyn Fn() -> usize + Send + Sync>,
    /// Set after a request got no response: the connection may be dead, so new requests avoid it.
    pub(super) retired: AtomicBool,
}

/// Sends requests on a connection.
pub(super) enum Sender {
    Http1(http1::SendRequest<RequestBody>),
    /// Each request in flight holds a clone of the `Arc`.
    Http2(http2::SendRequest<RequestBody>, Arc<Streams>),
}

/// A handle to a connection to a plane.
pub(super) struct Connection {
    pub(super) sender: Sender,
    /// After any change of the route, new requests get new connections.
    pub(super) to: Destination,
    pub(super) tasks: Tasks,
    /// When the last response began. The server's keep-alive time has run since then at most.
    pub(super) used: Instant,
    /// Limits the wait for a response. Postponing a timer needs no lock, unlike starting one.
    timer: Option<Pin<Box<Sleep>>>,
}

impl Connection {
    pub(super) fn new(sender: Sender, to: Destination, tasks: Tasks, used: Instant) -> Box<Self> {
        Box::new(Self { sender, to, tasks, used, timer: None })
    }

    /// Returns a future that completes at `deadline`.
    pub(super) fn timer(&mut self, deadline: Instant) -> Pin<&mut Sleep> {
        if let Some(timer) = &mut self.timer {
            timer.as_mut().reset(deadline);
        }
        self.timer.get_or_insert_with(|| Box::pin(sleep_until(deadline))).as_mut()
    }

    /// Sends a request. The future yields the head of the response.
    #[expect(clippy::result_large_err, reason = "hyper hands back a request that it has not sent")]
    pub(super) fn send(
        &mut self,
        request: Request<RequestBody>,
    ) -> impl Future<Output = Result<Response<Incoming>, TrySendError<Request<RequestBody>>>> + use<>
    {
        match &mut self.sender {
            Sender::Http1(sender) => sender.try_send_request(request).left_future(),
            Sender::Http2(sender, _) => sender.try_send_request(request).right_future(),
        }
    }

    /// Waits until the previous request has ended. Returns whether the connection can take another
    /// one.
    pub(super) async fn ready(&mut self) -> bool {
        match &mut self.sender {
            Sender::Http1(sender) => sender.ready().await.is_ok(),
            Sender::Http2(sender, _) => sender.ready().await.is_ok(),
        }
    }

    pub(super) const fn is_http2(&self) -> bool {
        matches!(self.sender, Sender::Http2(..))
    }

    pub(super) fn is_closed(&self) -> bool {
        match &self.sender {
            Sender::Http1(sender) => sender.is_closed(),
            Sender::Http2(sender, it) => sender.is_closed() || it.retired.load(Ordering::Relaxed),
        }
    }

    /// Returns the number of requests in flight on a pooled HTTP/2 connection.
    fn streams(&self) -> usize {
        match &self.sender {
            Sender::Http1(_) => 0,
            Sender::Http2(_, streams) => Arc::strong_count(streams) - 1,
        }
    }

    /// Returns whether a pooled connection can take a request without making it wait.
    fn has_room(&self) -> bool {
        match &self.sender {
            Sender::Http1(sender) => sender.is_ready(),
            Sender::Http2(_, it) => self.streams() < (it.allowed)().min(limits::STREAMS as usize),
        }
    }

    /// Returns another handle for a concurrent request, or `None` for HTTP/1.
    fn share(&self) -> Option<Box<Self>> {
        let Sender::Http2(sender, streams) = &self.sender else { return None };
        let sender = Sender::Http2(sender.clone(), Arc::clone(streams));
        Some(Self::new(sender, self.to.clone(), self.tasks.clone(), self.used))
    }
}

/// The pooled connections to one server. The most recently returned is last.
#[derive(Default)]
#[expect(clippy::vec_box, reason = "a request moves its connection many times")]
struct ServerConnections {
    /// Idle HTTP/1 connections.
    http1: Vec<Box<Connection>>,
    /// HTTP/2 connections, idle or in use.
    http2: Vec<Box<Connection>>,
}

/// The connections of each plane, by the position of their server. No two threads share its cache line.
#[derive(Default)]
#[repr(align(128))]
struct Planes(BTreeMap<PlaneName, Vec<ServerConnections>>);

impl Planes {
    fn of(&mut self, to: &Destination) -> &mut ServerConnections {
        let servers = self.0.entry(to.plane().clone()).or_default();
        if servers.len() <= to.position {
            servers.resize_with(to.position + 1, ServerConnections::default);
        }
        &mut servers[to.position]
    }

    fn close_idle(&mut self, now: Instant) {
        for kept in self.0.values_mut().flatten().flat_map(|it| [&mut it.http1, &mut it.http2]) {
            kept.retain_mut(|it| {
                if it.streams() > 0 {
                    it.used = now;
                }
                !it.is_closed() && now.saturating_duration_since(it.used) < limits::POOL_IDLE
            });
        }
    }
}

/// The pooled connections of one route. The gateway's `connections` setting limits their number.
#[derive(Default)]
pub(super) struct Pool {
    /// Each thread uses the connections that it has opened, because their tasks run on it.
    planes: ThreadLocal<Mutex<Planes>>,
    /// The time until which the connections that `affords_new_connection` allowed use up its rate.
    paid_until: Mutex<Option<Instant>>,
}

impl Pool {
    fn planes(&self) -> MutexGuard<'_, Planes> {
        self.planes.get_or_default().lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a usable connection may be replaced, within [`limits::NEW_CONNECTIONS`].
    pub(super) fn affords_new_connection(&self, now: Instant) -> bool {
        const SECOND: Duration = Duration::from_secs(1);
        let mut paid_until = self.paid_until.lock().unwrap_or_else(PoisonError::into_inner);
        let next = paid_until.map_or(now, |it| it.max(now)) + SECOND / limits::NEW_CONNECTIONS;
        let affords = next <= now + SECOND;
        if affords {
            *paid_until = Some(next);
        }
        affords
    }

    /// Returns an idle HTTP/1 connection, if the best one is `acceptable`.
    pub(super) fn take_http1(
        self: &Arc<Self>,
        to: &Destination,
        acceptable: impl FnOnce(&Connection) -> bool,
    ) -> Option<Checkout> {
        let mut planes = self.planes();
        let idle = &mut planes.of(to).http1;
        let usable = |it: &Connection| it.to.is_current(&to.entry) && !it.is_closed();
        while idle.pop_if(|it| !usable(it)).is_some() {}
        let from_end =
            idle.iter().rev().take(MAX_CANDIDATES).position(|it| usable(it) && it.has_room())?;
        // A rejected connection is closed, since the request's new one takes its place.
        let connection = idle.remove(idle.len() - 1 - from_end);
        acceptable(&connection).then(|| Checkout::new(connection, Owner::Pool(Arc::clone(self))))
    }

    /// Returns an HTTP/2 connection that has room for another stream.
    pub(super) fn take_http2(self: &Arc<Self>, to: &Destination, now: Instant) -> Option<Checkout> {
        let mut planes = self.planes();
        let open = &mut planes.of(to).http2;
        open.retain(|it| it.to.is_current(&to.entry) && !it.is_closed());
        let connection = open.iter_mut().find(|it| it.has_room())?;
        connection.used = now;
        Some(Checkout::new(connection.share()?, Owner::Pool(Arc::clone(self))))
    }

    /// Checks out a new connection, which will then belong to the pool.
    pub(super) fn adopt(self: &Arc<Self>, connection: Box<Connection>) -> Checkout {
        if let Some(shared) = connection.share() {
            self.planes().of(&connection.to).http2.push(shared);
        }
        Checkout::new(connection, Owner::Pool(Arc::clone(self)))
    }

    /// Closes the connections that were not used for [`limits::POOL_IDLE`].
    pub(super) fn close_idle(&self, now: Instant) {
        for planes in &self.planes {
            planes.lock().unwrap_or_else(PoisonError::into_inner).close_idle(now);
        }
    }
}

/// The owner to which a connection returns after a request.
pub(super) enum Owner {
    /// The connection has no other owner, and closes after the request.
    Request,
    /// Like `Request`, but the connection is cut, because the server does not want the rest of the
    /// upload.
    RefusedUpload,
    /// The pool that all clients of the route share.
    Pool(Arc<Pool>),
    /// The client that has logged in on the connection.
    Client(Arc<Logins>, Arc<CarriedRoute>),
}

/// A connection that is in use by a request. If the request is dropped midway, hyper closes an
/// HTTP/1 connection, and the pool discards it.
pub(super) struct Checkout {
    connection: Option<Box<Connection>>,
    pub(super) owner: Owner,
    answered: bool,
}

impl Checkout {
    pub(super) const fn new(connection: Box<Connection>, owner: Owner) -> Self {
        Self { connection: Some(connection), owner, answered: false }
    }

    /// Records that the head of the response has arrived.
    pub(super) fn answered(&mut self, now: Instant) {
        self.answered = true;
        self.used = now;
    }
}

impl Deref for Checkout {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        self.connection.as_ref().expect("it is there until the drop")
    }
}

impl DerefMut for Checkout {
    fn deref_mut(&mut self) -> &mut Connection {
        self.connection.as_mut().expect("it is there until the drop")
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        match (&self.owner, &connection.sender) {
            (Owner::Pool(pool), Sender::Http1(sender)) if self.answered && !sender.is_closed() => {
                pool.planes().of(&connection.to).http1.push(connection);
            }
            (Owner::Pool(_), Sender::Http2(_, streams)) if !self.answered => {
                streams.retired.store(true, Ordering::Relaxed);
            }
            (Owner::Client(logins, route), _) if self.answered => {
                logins.keep(Arc::clone(route), connection)
            }
            (Owner::RefusedUpload, _) => connection.tasks.cut.cancel(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_connections_are_limited_for_each_second() {
        let (pool, start) = (Pool::default(), Instant::now());
        let allowed = |ms| {
            (0..999)
                .filter(|_| pool.affords_new_connection(start + Duration::from_millis(ms)))
                .count()
        };
        assert_eq!([0, 0, 500, 60_000].map(allowed), [100, 0, 50, 100]);
    }
}
