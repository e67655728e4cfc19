//! Collects a request's line for the access log.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_model::{DrillId, Endpoint, PlaneName, ServiceName};
use hyper::StatusCode;
use hyper::header::{REFERER, USER_AGENT};
use serde::Serialize;
use tokio::time::Instant;

use super::failure::Failure;
use super::request::Outgoing;
use super::session::Session;
use crate::access_log::{AccessLog, Millis};
use crate::destination::Destination;

/// The status that nginx has made customary for a client that left before its response.
const CLIENT_LEFT: u16 = 499;

#[derive(Serialize)]
struct RequestFields {
    method: String,
    scheme: &'static str,
    host: Option<String>,
    target: String,
    protocol: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    referer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_agent: Option<String>,
}

/// One request to one server. Without a status or an error, the gateway stopped waiting for it.
#[derive(Serialize)]
struct Attempt {
    plane: PlaneName,
    /// Absent if a drill failed the attempt before it had a server.
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<Endpoint>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Failure>,
    #[serde(skip_serializing_if = "Option::is_none")]
    connect_ms: Option<Millis>,
    #[serde(skip_serializing_if = "Option::is_none")]
    response_ms: Option<Millis>,
}

#[derive(Serialize)]
struct Fields {
    client: IpAddr,
    listener: SocketAddr,
    #[serde(flatten)]
    request: Option<RequestFields>,
    status: u16,
    bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Failure>,
    #[serde(skip_serializing_if = "Option::is_none")]
    drill: Option<DrillId>,
    route: ServiceName,
    plane: Option<PlaneName>,
    server: Option<Endpoint>,
    retries: usize,
    response_ms: Option<Millis>,
    duration_ms: Millis,
    attempts: Vec<Attempt>,
}

/// A request's line. It is written when this is dropped, so also if the client leaves.
pub(super) struct Record {
    log: Arc<AccessLog>,
    began: Instant,
    fields: Mutex<Fields>,
}

impl Record {
    fn new(session: &Session, route: &ServiceName) -> Option<Box<Self>> {
        let log = session.shared().access_log.load_full()?;
        let fields = Fields {
            client: session.client.address(),
            listener: session.front.address,
            request: None,
            status: CLIENT_LEFT,
            bytes: 0,
            error: None,
            drill: None,
            route: route.clone(),
            plane: None,
            server: None,
            retries: 0,
            response_ms: None,
            duration_ms: Millis(Duration::ZERO),
            attempts: Vec::new(),
        };
        Some(Box::new(Self { log, began: Instant::now(), fields: Mutex::new(fields) }))
    }

    /// Returns `None` if the gateway has no access log.
    pub(super) fn begin(
        session: &Session,
        route: &ServiceName,
        request: &Outgoing,
    ) -> Option<Box<Self>> {
        let record = Self::new(session, route)?;
        let header = |name| {
            request.headers.get(name).map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned())
        };
        record.fields().client = request.user.address;
        record.fields().request = Some(RequestFields {
            method: request.method.to_string(),
            scheme: request.user.scheme(),
            host: request.host.as_ref().map(ToString::to_string),
            target: request.path.as_str().to_owned(),
            protocol: format!("{:?}", request.version),
            request_id: request.id_text().map(str::to_owned),
            referer: header(REFERER),
            user_agent: header(USER_AGENT),
        });
        Some(record)
    }

    /// Logs a request of which nothing is known but its error.
    pub(super) fn log_unparsed(session: &Session, failure: Failure) {
        if let Some(record) = Self::new(session, &session.front.default.route.name) {
            record.set_error(Some(failure));
            record.responded(failure.response().0, None);
        }
    }

    fn fields(&self) -> MutexGuard<'_, Fields> {
        self.fields.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn attempt(&self, to: &Destination) -> AttemptRecord<'_> {
        self.add_attempt(to.plane().clone(), Some(to.server().clone()))
    }

    pub(super) fn failed_by_drill(&self, plane: &PlaneName) {
        self.add_attempt(plane.clone(), None).ended(Err(Failure::Drill));
    }

    pub(super) fn set_drill(&self, drill: DrillId) {
        self.fields().drill = Some(drill);
    }

    fn add_attempt(&self, plane: PlaneName, server: Option<Endpoint>) -> AttemptRecord<'_> {
        let attempts = &mut self.fields().attempts;
        attempts.push(Attempt {
            plane,
            server,
            status: None,
            error: None,
            connect_ms: None,
            response_ms: None,
        });
        AttemptRecord { record: self, index: attempts.len() - 1, began: Instant::now() }
    }

    pub(super) fn set_error(&self, error: Option<Failure>) {
        self.fields().error = error;
    }

    /// Records the head of the response. `from` is `None` for one of the gateway's own.
    pub(super) fn responded(&self, status: StatusCode, from: Option<&Destination>) {
        let mut fields = self.fields();
        fields.status = status.as_u16();
        fields.response_ms = Some(Millis(self.began.elapsed()));
        (fields.plane, fields.server) =
            from.map(|it| (it.plane().clone(), it.server().clone())).unzip();
    }

    pub(super) fn sent(&self, bytes: u64) {
        self.fields().bytes += bytes;
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let mut fields = self.fields();
        fields.duration_ms = Millis(self.began.elapsed());
        fields.retries = fields.attempts.len().saturating_sub(1);
        self.log.write(&*fields);
    }
}

/// The part of a line that belongs to one attempt.
pub(super) struct AttemptRecord<'a> {
    record: &'a Record,
    index: usize,
    began: Instant,
}

impl AttemptRecord<'_> {
    pub(super) fn connected(&self) {
        self.record.fields().attempts[self.index].connect_ms = Some(Millis(self.began.elapsed()));
    }

    pub(super) fn ended(&self, outcome: Result<StatusCode, Failure>) {
        let attempt = &mut self.record.fields().attempts[self.index];
        attempt.status = outcome.ok().map(u16::from);
        attempt.error = outcome.err();
        attempt.response_ms = Some(Millis(self.began.elapsed()));
    }
}
