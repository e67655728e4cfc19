//! Sends one request to one server: finds a connection, and waits for the head of the response.

use std::error::Error as _;
use std::pin::pin;
use std::sync::Arc;

use biplane_kernel::served::Answer;
use biplane_model::PlaneName;
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, EXPECT, HeaderValue};
use hyper::{Request, Response, StatusCode};
use tokio::time::{Instant, timeout};

use super::abandoned::Outlasting;
use super::attempt::{Exchange, Outcome, PlaneResponse};
use super::failure::Failure;
use super::headers::{self, Coding};
use super::pool::{Checkout, Connection, Owner};
use super::record::AttemptRecord;
use super::request::Kind;
use super::settings::Reuse;
use super::upload::{self, RequestBody, Upload};
use super::{login, plane};
use crate::destination::Destination;
use crate::in_flight::Slot;
use crate::limits;
use crate::link::LinkError;
use crate::servers::ServerFault;

const CHECK_PROTOCOL: &str = "if this lasts, check `protocol` and `tls`";
const REUSE_LESS: &str =
    "if the server is healthy, it may close connections without notice: write reuse = \"safe\"";

/// Whether a connection has carried a request before. Only then can the server have closed it as idle.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Age {
    New,
    Reused,
}

impl Exchange<'_> {
    const fn uses_http2(&self) -> bool {
        match self.request.kind {
            Kind::Plain => self.backend.settings.http2,
            Kind::Grpc => true,
            Kind::Upgrade => false,
        }
    }

    fn uses_pool(&self) -> bool {
        let Self { session, backend, entry, request, .. } = *self;
        // A PROXY header ties a connection to one client.
        let proxied = session.client.proxy_protocol.or(entry.proxy_protocol).is_some();
        let reuses = match backend.settings.reuse {
            Reuse::Auto | Reuse::All => true,
            Reuse::Safe => request.is_safe(),
            Reuse::None => false,
        };
        reuses && !proxied && !request.logs_in && request.kind != Kind::Upgrade
    }

    fn pooled_connection(&self, to: &Destination, now: Instant) -> Option<Checkout> {
        let pool = self.uses_pool().then_some(&self.backend.pool)?;
        if self.uses_http2() {
            return pool.take_http2(to, now);
        }
        // An HTTP/1 server closes an idle connection without notice. A request that crosses the close
        // is lost unless it can be repeated.
        let safe = self.request.is_safe();
        let auto = self.backend.settings.reuse == Reuse::Auto;
        pool.take_http1(to, |idle| {
            safe || (now - idle.used <= limits::POOL_FRESH
                && !(auto && pool.affords_new_connection(now)))
        })
    }

    /// Returns whether a request that failed on a reused connection is sent again on a new one: the
    /// server may have closed the connection because it was idle or old.
    fn needs_new_connection(&self, outcome: &Outcome, sent_at: Instant) -> bool {
        let is_stale = match outcome {
            Err(Failure::Unreachable) => true,
            Err(Failure::Broken) => sent_at.elapsed() < limits::CROSSED_CLOSE,
            _ => false,
        };
        is_stale && self.request.may_be_sent()
    }

    /// Sends the request to a server, and records what that says about the server's health.
    pub(super) async fn send(&self, to: &Destination, slot: &Slot, now: Instant) -> Outcome {
        let new_record = || self.request.record.as_ref().map(|record| record.attempt(to));
        let mut record = new_record();
        let outcome = 'sent: {
            if let Some(connection) = self.pooled_connection(to, now) {
                let outcome = self.ask(connection, slot, now, Age::Reused).await;
                if !self.needs_new_connection(&outcome, now) {
                    break 'sent outcome;
                }
                record.inspect(|record| record.ended(status_of(&outcome)));
                record = new_record();
            }
            // The future of a new connection is large, and most requests never need it.
            Box::pin(self.send_on_new_connection(to, slot, record.as_ref())).await
        };
        match &outcome {
            Ok(answer) if !answer.is_error => to.succeeded(),
            Ok(_) | Err(Failure::Broken | Failure::Timeout) => to.failed(ServerFault::Request),
            Err(_) => {}
        }
        record.inspect(|record| record.ended(status_of(&outcome)));
        outcome
    }

    /// Sends the request on the connection on which its client has logged in. Returns `None` if the
    /// request needs another one.
    pub(super) async fn send_with_login(&self, plane: &PlaneName, slot: &Slot) -> Option<Outcome> {
        let Self { session, backend, request, .. } = *self;
        // A login from one HTTP/2 stream must not serve the next stream, which may be another
        // user's.
        if request.is_multiplexed() && !request.logs_in {
            return None;
        }
        let mut connection = session.logins.take(&backend.route, plane, self.uses_http2())?;
        let time_limit = session.shared().settings.load().connect_timeout;
        timeout(time_limit, connection.ready()).await.ok().filter(|ready| *ready)?;
        let record = request.record.as_ref().map(|record| record.attempt(&connection.to));
        let now = Instant::now();
        let outcome = self.ask(self.for_this_client(connection), slot, now, Age::Reused).await;
        record.inspect(|record| record.ended(status_of(&outcome)));
        (!self.needs_new_connection(&outcome, now)).then_some(outcome)
    }

    fn for_this_client(&self, connection: Box<Connection>) -> Checkout {
        let logins = Arc::clone(&self.session.logins);
        let route = Arc::clone(&self.backend.route);
        Checkout::new(connection, Owner::Client(logins, route))
    }

    async fn send_on_new_connection(
        &self,
        to: &Destination,
        slot: &Slot,
        record: Option<&AttemptRecord<'_>>,
    ) -> Outcome {
        let Self { session, backend, .. } = *self;
        for _ in 0..limits::REPLAYS {
            let connected =
                plane::connect(session, &self.request.share, backend, to, self.uses_http2()).await;
            let connection = connected.map_err(|why| match why {
                LinkError::Moved => Failure::Moved,
                LinkError::NoLease => Failure::NoLease,
                LinkError::Local => Failure::Overloaded,
                LinkError::Plane => Failure::Unreachable,
            })?;
            record.inspect(|record| record.connected());
            let connection = if self.uses_pool() {
                backend.pool.adopt(connection)
            } else if self.request.logs_in {
                self.for_this_client(connection)
            } else {
                Checkout::new(connection, Owner::Request)
            };
            match self.ask(connection, slot, Instant::now(), Age::New).await {
                Err(Failure::Unreachable) => {}
                outcome => return outcome,
            }
        }
        to.failed(ServerFault::Refused);
        self.log_no_response(to, "it refused the request on new connections", CHECK_PROTOCOL);
        Err(Failure::Unreachable)
    }

    fn request_for(&self, connection: &Connection) -> Result<Request<RequestBody>, Failure> {
        let Self { session, backend, request, has_login, .. } = *self;
        let mut sent =
            request.for_server(session, backend, &connection.to, connection.is_http2())?;
        // Only hyper's HTTP/1 client reports `100 Continue`. A login needs its connection again, and
        // so must send its body whatever the response is.
        if !connection.is_http2()
            && !has_login
            && request.upload.as_ref().is_some_and(Upload::awaits_continue)
        {
            sent.headers_mut().insert(EXPECT, HeaderValue::from_static("100-continue"));
            let time_limit = session.shared().settings.load().connect_timeout;
            upload::await_continue(&mut sent, connection.to.lane.connect_timeout(time_limit));
        }
        Ok(sent)
    }

    /// Sends the request on a connection, and waits for the head of the response. `Unreachable`
    /// means that the plane has not processed the request.
    async fn ask(
        &self,
        mut connection: Checkout,
        slot: &Slot,
        began: Instant,
        age: Age,
    ) -> Outcome {
        let request = self.request;
        let sent = self.request_for(&connection)?;
        let sent = connection.send(sent);
        // With HTTP/2, dropping the request resets its stream, so the server can stop its work.
        let sent = pin!(if slot.is_limited() && !connection.is_http2() {
            let (tasks, time_limit) =
                (connection.tasks.clone(), self.backend.settings.response_timeout);
            Outlasting::new(Box::pin(sent), slot.clone(), tasks, time_limit).left_future()
        } else {
            sent.right_future()
        });
        let mut error = match self.in_time(sent, &mut connection, began).await? {
            Ok(response) => return self.accept(response, connection),
            Err(error) => error,
        };
        let unread =
            (error.take_message().is_some() || is_refusal(error.error())) && request.take_back();
        if connection.tasks.cut.is_cancelled() {
            return Err(Failure::Moved);
        }
        if request.upload.as_ref().is_some_and(|upload| upload.progress().broken) {
            return Err(Failure::BodyBroken);
        }
        if unread {
            return Err(Failure::Unreachable);
        }
        let error = error.error();
        let crossed_close =
            age == Age::Reused && !error.is_parse() && began.elapsed() < limits::CROSSED_CLOSE;
        if !(crossed_close && request.may_be_sent()) {
            let advice = if crossed_close { REUSE_LESS } else { CHECK_PROTOCOL };
            self.log_no_response(&connection.to, &error.to_string(), advice);
        }
        Err(Failure::Broken)
    }

    /// Prepares the head of a response for the client, and decides what becomes of its connection.
    fn accept(&self, mut response: Response<Incoming>, mut connection: Checkout) -> Outcome {
        let (request, status) = (self.request, response.status());
        let hop = headers::remove_hop_by_hop(response.headers_mut());
        let switches = status == StatusCode::SWITCHING_PROTOCOLS;
        let may_switch = || {
            request.kind == Kind::Upgrade
                && !hop.upgrade.as_ref().is_some_and(headers::tunnels_http)
        };
        if hop.coding == Coding::Unknown || (switches && !may_switch()) {
            self.log_no_response(
                &connection.to,
                "it chose an unknown transfer coding or protocol",
                CHECK_PROTOCOL,
            );
            return Err(Failure::Broken);
        }
        if switches || (status == StatusCode::UPGRADE_REQUIRED && !request.is_multiplexed()) {
            headers::add_upgrade(response.headers_mut(), hop.upgrade);
        }
        if status == StatusCode::NO_CONTENT {
            // HTTP/2 clients would miss the announced bytes.
            response.headers_mut().remove(CONTENT_LENGTH);
        }
        headers::deduplicate_length(response.headers_mut());
        connection.answered(Instant::now());
        let is_refused = |upload: &Upload| {
            upload.awaits_continue()
                || (status >= StatusCode::MULTIPLE_CHOICES && !upload.has_ended())
        };
        let may_cut = !connection.is_http2() && !self.has_login && !switches;
        let completes_login =
            request.logs_in && request.is_multiplexed() && !login::is_challenge(&response);
        if may_cut && request.upload.as_ref().is_some_and(is_refused) {
            connection.owner = Owner::RefusedUpload;
        } else if hop.closes || completes_login {
            connection.owner = Owner::Request;
        }
        let is_rate_limited =
            self.visit.as_ref().is_some_and(|it| it.is_rate_limited(status.as_u16()));
        let listed = &self.backend.settings.retry_statuses;
        let is_error = (listed.contains(&status.as_u16()) && !is_rate_limited)
            || (self.is_sample_on(connection.to.plane())
                && Answer::of_status(status.as_u16(), listed) != Answer::Success);
        let (ahead, slot) = (None, Slot::default());
        Ok(Box::new(PlaneResponse { response, connection, ahead, slot, is_rate_limited, is_error }))
    }

    fn log_no_response(&self, to: &Destination, why: &str, advice: &str) {
        if to.lane.response_log.should_log() {
            let route = &self.backend.route.name;
            tracing::warn!(%route, plane = %to.plane(), server = %to.server(), "a plane sent no valid response: {why}; {advice} in [upstreams.{route}]");
        }
    }

    /// Waits for the response for at most `response_timeout`, which restarts with each chunk of an
    /// upload. A client may pause its upload for `idle_timeout`, if that is longer.
    async fn in_time<F: Future + Unpin>(
        &self,
        mut response: F,
        connection: &mut Connection,
        began: Instant,
    ) -> Result<F::Output, Failure> {
        if self.request.kind == Kind::Grpc && !self.backend.has_own_timeout {
            return Ok(response.await);
        }
        let time_limit = self.backend.settings.response_timeout;
        let mut deadline = began + time_limit;
        loop {
            tokio::select! {
                biased;
                response = &mut response => return Ok(response),
                () = connection.timer(deadline) => {}
            }
            let paused = self.request.upload.as_ref().is_some_and(|it| it.progress().waits);
            let limit = if paused {
                time_limit.max(self.session.front.mode.idle_timeout)
            } else {
                time_limit
            };
            let now = Instant::now();
            deadline = (self.waits_since(began) + limit).min(now + time_limit);
            if deadline <= now {
                return Err(if paused { Failure::BodyStalled } else { Failure::Timeout });
            }
        }
    }
}

fn status_of(outcome: &Outcome) -> Result<StatusCode, Failure> {
    outcome.as_ref().map(|answer| answer.response.status()).map_err(|failure| *failure)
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
