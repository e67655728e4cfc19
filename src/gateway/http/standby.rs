//! Sends a copy of a safe request to the other plane. A copy has its own connection, and passes none of
//! the code that counts users' traffic or judges servers.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use biplane_io::probe::PathConnection;
use biplane_model::{Endpoint, PlaneName, RoundTrip, RouteEntry};
use futures_util::FutureExt as _;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::header::{HeaderName, HeaderValue};
use hyper::rt::Executor as _;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, timeout};
use tokio_util::either::Either;

use super::attempt::Exchange;
use super::plane;
use super::pool::Tasks;
use super::protocol::PlaneProtocol;
use super::upload::RequestBody;
use crate::destination::Destination;
use crate::lane::RequestOutcome;
use crate::route::CarriedRoute;
use crate::shared::GatewayState;
use crate::{limits, proxy, upstream};

/// The header that marks a copy. Its value is the name of the gateway.
pub(super) const MARK: HeaderName = HeaderName::from_static("biplane-mirror");

/// A copy that has yet to be sent.
pub(super) struct CopiedRequest {
    request: Request<RequestBody>,
    path: StandbyPath,
}

impl Exchange<'_> {
    /// Returns a copy of the request for a plane. `turn` selects the server to try first.
    pub(super) fn copy_for(
        &self,
        plane: &PlaneName,
        turn: usize,
        time_limit: Duration,
    ) -> Option<CopiedRequest> {
        let Self { session, backend, entry, request, .. } = *self;
        let shared = session.shared();
        let (lane, position) = (backend.route.lane(plane), turn % entry.servers(plane).count());
        let to = Destination { entry: Arc::clone(entry), lane: Arc::clone(lane), position };
        let mut copied = request.for_server(session, backend, &to, backend.settings.http2).ok()?;
        let gateway = HeaderValue::try_from(shared.settings.load().name.as_str()).ok()?;
        copied.headers_mut().insert(MARK, gateway);
        let version = session.client.proxy_protocol.or(entry.proxy_protocol);
        let path = StandbyPath {
            shared: Arc::clone(shared),
            protocol: Arc::clone(&backend.protocol),
            route: Arc::clone(&backend.route),
            to,
            proxy_header: version.map(|it| proxy::header(it, Some(session.client.ends))),
            time_limit: time_limit.min(backend.settings.response_timeout),
        };
        Some(CopiedRequest { request: copied, path })
    }
}

impl CopiedRequest {
    /// Sends the copy, and reads its response. Returns `None` if that says nothing about the plane,
    /// because this host has failed, or the route has changed or is no longer `wanted`.
    pub(super) async fn send(self, wanted: impl Fn(&RouteEntry) -> bool) -> Option<RequestOutcome> {
        let Self { request, path } = self;
        let StandbyPath { shared, route, to, .. } = &path;
        let tasks =
            Tasks { cut: shared.stop.child_token(), tracker: shared.upstreams.tasks.clone() };
        let _closes_connection = tasks.cut.clone().drop_guard();
        let outcome = async {
            match path.send(request, &tasks).await {
                Ok(Head { response, wait }) => {
                    let status = RequestOutcome::Status(response.status().as_u16(), wait);
                    Some(if breaks_off(response).await { RequestOutcome::Error } else { status })
                }
                Err(CopyError::Local) => None,
                Err(CopyError::Plane) => Some(RequestOutcome::Error),
            }
        };
        let mut entries = route.entry.subscribe();
        let goes_on = |now: &Arc<RouteEntry>| to.is_current(now) && !now.exclusive && wanted(now);
        tokio::select! {
            biased;
            () = entries.wait_for(|now| !now.as_ref().is_some_and(goes_on)).map(drop) => None,
            () = shared.stop.cancelled() => None,
            outcome = outcome => outcome,
        }
    }
}

/// Reads a body, so that the server does its whole work, and returns whether it breaks off. One that
/// is too long or too slow to be read to its end does not.
async fn breaks_off(response: Response<Incoming>) -> bool {
    let (mut body, mut read) = (response.into_body(), 0);
    let discard = async {
        while read < limits::MIRROR_BODY_BYTES
            && let Some(frame) = body.frame().await
        {
            let Ok(frame) = frame else { return true };
            read += frame.data_ref().map_or(0, bytes::Bytes::len);
        }
        false
    };
    timeout(limits::MIRROR_TIMEOUT, discard).await.unwrap_or(false)
}

/// The head of a copy's response.
struct Head {
    response: Response<Incoming>,
    /// Without the time to connect, since most of the users' requests find an open connection.
    wait: Duration,
}

/// The reason why a copy got no response.
enum CopyError {
    /// This host could not send it, which says nothing about the plane.
    Local,
    Plane,
}

/// How a copy reaches its plane.
struct StandbyPath {
    shared: Arc<GatewayState>,
    protocol: Arc<PlaneProtocol>,
    route: Arc<CarriedRoute>,
    /// The server to try first.
    to: Destination,
    proxy_header: Option<Vec<u8>>,
    /// The time in which the plane must begin its response.
    time_limit: Duration,
}

impl StandbyPath {
    async fn send(&self, request: Request<RequestBody>, tasks: &Tasks) -> Result<Head, CopyError> {
        let (stream, http2) = match self.connect().await? {
            PathConnection::Raw(stream) => (Either::Left(stream), false),
            PathConnection::Plain { stream, http2 } => (Either::Left(stream), http2),
            PathConnection::Tls { stream, http2 } => (Either::Right(stream), http2),
        };
        let (stream, began) = (TokioIo::new(stream), Instant::now());
        let response = async {
            if http2 {
                let (mut sender, connection) = http2::handshake(tasks.clone(), stream).await?;
                tasks.execute(connection.map(drop));
                sender.send_request(request).await
            } else {
                let (mut sender, connection) = plane::http1_client().handshake(stream).await?;
                tasks.execute(connection.map(drop));
                sender.send_request(request).await
            }
        };
        match timeout(self.time_limit, response).await {
            Ok(Ok(response)) => Ok(Head { response, wait: began.elapsed() }),
            Ok(Err(_)) | Err(_) => Err(CopyError::Plane),
        }
    }

    /// Connects to the first server that accepts, as a user's request would.
    async fn connect(&self) -> Result<PathConnection, CopyError> {
        let servers = self.to.entry.servers(self.to.plane());
        let count = servers.clone().count();
        let in_turn: Vec<&Endpoint> = servers.cycle().skip(self.to.position).take(count).collect();
        let time_limit = self.shared.settings.load().connect_timeout + RoundTrip::SUPPORTED;
        for server in in_turn {
            let deadline = Instant::now() + time_limit;
            let mut stream = match upstream::connect(&self.shared.names, server, deadline).await {
                Ok(stream) => stream,
                Err(error) if error.is_own() => return Err(CopyError::Local),
                Err(_) => continue,
            };
            let secured = async {
                stream.write_all(self.proxy_header.as_deref().unwrap_or_default()).await?;
                self.protocol.secure(stream, self.to.plane(), server).await
            };
            let secured: Result<io::Result<_>, _> =
                timeout(time_limit * limits::UPSTREAM_HANDSHAKE, secured).await;
            if let Ok(Ok(connection)) = secured {
                return Ok(connection);
            }
        }
        Err(CopyError::Plane)
    }
}
