//! Copies a sample of safe requests to the standby plane.
//!
//! A copy starts when the active plane has answered or failed the original, and runs in a task of
//! its own. It has its own connection, and passes none of the code that counts users' traffic or
//! judges servers.

use std::io;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use biplane_io::probe::PathConnection;
use biplane_model::{Endpoint, PlaneName, RoundTrip, RouteEntry, ServiceName};
use futures_util::FutureExt as _;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::header::{HeaderName, HeaderValue};
use hyper::rt::Executor as _;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tokio_util::either::Either;

use super::attempt::Exchange;
use super::plane;
use super::pool::Tasks;
use super::protocol::PlaneProtocol;
use super::request::{Kind, Outgoing};
use super::rules::PathPrefix;
use super::settings::MirrorSettings;
use super::upload::RequestBody;
use super::visit::pattern_of;
use crate::destination::Destination;
use crate::lane::RequestOutcome;
use crate::mirrored::Pair;
use crate::route::CarriedRoute;
use crate::shared::GatewayState;
use crate::{limits, proxy, upstream};

/// The header that marks a copy. Its value is the name of the gateway.
const MARK: HeaderName = HeaderName::from_static("biplane-mirror");

/// The mirroring of one route on one listener.
pub(super) struct Mirror {
    settings: MirrorSettings,
    protocol: PlaneProtocol,
    sample: Sample,
    /// The time until which the copies so far use up `per_second`.
    paid_until: Mutex<Instant>,
    in_flight: Arc<Semaphore>,
    /// Spreads the copies over the servers of a plane.
    turn: AtomicUsize,
}

/// Picks a share of a stream of requests.
#[derive(Debug, Default)]
pub(crate) struct Sample(AtomicU64);

impl Sample {
    /// Returns whether the next request is among `percent`. The count is scrambled, because every
    /// n-th request may always be for the same page.
    pub(crate) fn picks(&self, percent: u8) -> bool {
        const ODD: u64 = 0x9E37_79B9_7F4A_7C15;
        let mixed = self.0.fetch_add(1, Ordering::Relaxed).wrapping_mul(ODD);
        ((mixed ^ (mixed >> 32)).wrapping_mul(ODD) >> 32) % 100 < u64::from(percent)
    }
}

impl Mirror {
    pub(super) fn new(settings: MirrorSettings, protocol: PlaneProtocol) -> Self {
        Self {
            settings,
            protocol,
            sample: Sample::default(),
            paid_until: Mutex::new(Instant::now()),
            in_flight: Arc::new(Semaphore::new(limits::MIRROR_IN_FLIGHT)),
            turn: AtomicUsize::new(0),
        }
    }

    /// Decides whether a request may be copied. `is_trusted` says whether its client is one
    /// of `trusted_proxies`.
    pub(super) fn select(&self, request: &mut Outgoing, is_trusted: bool) {
        let is_copy = request.headers.contains_key(MARK);
        if is_copy && !is_trusted {
            // A service may skip its side effects for a copy, so users must not pose as one.
            request.headers.remove(MARK);
        }
        *request.is_sampled.get_mut() = !is_copy
            && request.is_safe()
            && request.kind == Kind::Plain
            && self.listed(request.path.path()).is_some();
    }

    /// Returns the longest of `paths` that allows a copy of this path.
    fn listed(&self, path: &str) -> Option<&PathPrefix> {
        let MirrorSettings { paths, except, .. } = &self.settings;
        if !is_normal(path) || except.iter().any(|it| it.matches(path)) {
            return None;
        }
        paths.iter().filter(|it| it.matches(path)).max()
    }

    /// Returns a slot for a copy, unless the rate or the number in flight is at its limit.
    fn admit(&self, now: Instant) -> Option<OwnedSemaphorePermit> {
        const SECOND: Duration = Duration::from_secs(1);
        let slot = Arc::clone(&self.in_flight).try_acquire_owned().ok()?;
        let mut paid_until = self.paid_until.lock().unwrap_or_else(PoisonError::into_inner);
        let next = (*paid_until).max(now) + SECOND / self.settings.per_second.max(1);
        (next <= now + SECOND).then(|| {
            *paid_until = next;
            slot
        })
    }
}

/// Returns whether a server reads the path as it is written. `/api/../logout` is not below `/api`.
fn is_normal(path: &str) -> bool {
    let mut escapes =
        path.split('%').skip(1).map(|rest| u8::from_str_radix(rest.get(..2)?, 16).ok());
    let is_needless = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/\\".contains(&byte);
    path.starts_with('/')
        && !path.contains("//")
        && !path.contains(['\\', ';'])
        && !path.split('/').any(|segment| matches!(segment, "." | ".."))
        && escapes.all(|byte| byte.is_some_and(|byte| !is_needless(byte)))
}

/// Returns the plane that has no users and is neither down nor excluded, if the group may use both.
fn idle_plane(entry: &RouteEntry) -> Option<&PlaneName> {
    let other = entry.upstream.keys().find(|plane| **plane != entry.plane)?;
    let is_usable = !entry.down.contains(other) && !entry.excluded.contains(other);
    (is_usable && !entry.exclusive && !entry.leads_to(other)).then_some(other)
}

fn count(route: &ServiceName, plane: &PlaneName, result: &'static str) {
    let (route, plane) = (route.to_string(), plane.to_string());
    metrics::counter!("biplane_gateway_mirrored_requests_total", "route" => route, "plane" => plane, "result" => result)
        .increment(1);
}

impl Exchange<'_> {
    /// Starts a copy of a sampled request after its first attempt. Failed attempts are copied too:
    /// otherwise a fault of both planes would look like one of the standby.
    pub(super) fn mirror(&self, plane: &PlaneName, active: RequestOutcome) {
        let Some(mirror) = &self.backend.mirror else { return };
        if self.request.is_sampled.swap(false, Ordering::Relaxed)
            && *plane == self.entry.plane
            && active != RequestOutcome::Cancelled
            && !self.has_login
            && !self.entry.no_fallback
            && self.is_picked(mirror, active)
            && let Some(copy) = self.copy(mirror, active)
        {
            self.session.shared().upstreams.tasks.spawn(copy.run());
        }
    }

    /// An isolation drill needs a few copies of every page that works, and no others.
    fn is_picked(&self, mirror: &Mirror, active: RequestOutcome) -> bool {
        let Some(isolation) = self.entry.isolation else {
            return mirror.sample.picks(mirror.settings.percent);
        };
        let page = || pattern_of(self.request.path.path());
        let copies = &self.session.shared().under_cut;
        matches!(active, RequestOutcome::Status(..400, _))
            && isolation
                .round
                .is_some_and(|it| copies.is_due(it, &self.entry.group, &page(), Instant::now()))
    }

    fn copy(&self, mirror: &Arc<Mirror>, active: RequestOutcome) -> Option<MirroredRequest> {
        let Self { session, backend, entry, request, .. } = *self;
        let shared = session.shared();
        let standby = idle_plane(entry)?;
        let Some(slot) = mirror.admit(Instant::now()) else {
            count(&backend.route.name, standby, "skipped");
            return None;
        };
        let position = mirror.turn.fetch_add(1, Ordering::Relaxed) % entry.servers(standby).count();
        let lane = backend.route.lane(standby);
        let to = Destination { entry: Arc::clone(entry), lane, position };
        let mut copied = request.for_server(session, backend, &to, backend.settings.http2).ok()?;
        let gateway = HeaderValue::try_from(shared.settings.load().name.as_str()).ok()?;
        copied.headers_mut().insert(MARK, gateway);
        let path = request.path.path();
        let mut paths = vec![mirror.listed(path)?.to_string(), pattern_of(path)];
        paths.dedup();
        // A page that is slow on the active plane may be slow on the standby too.
        let grace = if entry.isolation.is_some() {
            limits::UNDER_CUT_TIMEOUT
        } else {
            limits::MIRROR_TIMEOUT
        };
        let time_limit = grace + 2 * active.wait().unwrap_or_default();
        let version = session.client.proxy_protocol.or(entry.proxy_protocol);
        Some(MirroredRequest {
            request: copied,
            active,
            paths,
            _slot: slot,
            path: StandbyPath {
                shared: Arc::clone(shared),
                mirror: Arc::clone(mirror),
                route: Arc::clone(&backend.route),
                to,
                proxy_header: version.map(|it| proxy::header(it, Some(session.client.ends))),
                time_limit: time_limit.min(backend.settings.response_timeout),
            },
        })
    }
}

/// A copy that has yet to be sent.
struct MirroredRequest {
    request: Request<RequestBody>,
    /// The outcome of the original.
    active: RequestOutcome,
    /// The names under which the result is recorded. The last one is the page's.
    paths: Vec<String>,
    path: StandbyPath,
    _slot: OwnedSemaphorePermit,
}

impl MirroredRequest {
    async fn run(self) {
        let Self { request, active, paths, path, _slot } = self;
        let StandbyPath { shared, route, to, .. } = &path;
        let tasks =
            Tasks { cut: shared.stop.child_token(), tracker: shared.upstreams.tasks.clone() };
        let _closes_connection = tasks.cut.clone().drop_guard();
        let compare = async {
            let standby = match path.send(request, &tasks).await {
                Ok((response, wait)) => {
                    let labels =
                        [("route", route.name.to_string()), ("plane", to.plane().to_string())];
                    metrics::histogram!("biplane_gateway_mirror_duration_seconds", &labels)
                        .record(wait);
                    let status = RequestOutcome::Status(response.status().as_u16(), wait);
                    if breaks_off(response).await { RequestOutcome::Error } else { status }
                }
                Err(CopyError::Local) => return count(&route.name, to.plane(), "skipped"),
                Err(CopyError::Plane) => RequestOutcome::Error,
            };
            let pair = Pair { active, standby };
            count(&route.name, to.plane(), pair.agreement().label());
            match to.entry.isolation.and_then(|it| it.round).zip(paths.last()) {
                Some((round, page)) => shared.under_cut.record(round, &to.entry.group, page, pair),
                None => shared.mirrored.record(&to.entry, to.plane(), &paths, pair),
            }
        };
        tokio::select! {
            biased;
            () = path.withdrawn() => {}
            () = compare => {}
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

/// The reason why a copy got no response.
enum CopyError {
    /// This host could not send it, which says nothing about the plane.
    Local,
    Plane,
}

/// How a copy reaches the standby plane.
struct StandbyPath {
    shared: Arc<GatewayState>,
    mirror: Arc<Mirror>,
    route: Arc<CarriedRoute>,
    /// The server to try first.
    to: Destination,
    proxy_header: Option<Vec<u8>>,
    /// The time in which the plane must begin its response.
    time_limit: Duration,
}

impl StandbyPath {
    /// Completes when the plane may get no more copies, or the gateway stops.
    async fn withdrawn(&self) {
        let mut entries = self.route.entry.subscribe();
        let is_idle = |now: &Arc<RouteEntry>| {
            self.to.is_current(now)
                && idle_plane(now).is_some()
                && now.isolation == self.to.entry.isolation
        };
        tokio::select! {
            () = entries.wait_for(|now| !now.as_ref().is_some_and(is_idle)).map(drop) => {}
            () = self.shared.stop.cancelled() => {}
        }
    }

    /// Returns the head of the response, and the time that it took. Connecting is left out of that
    /// time, since most of the users' requests find an open connection.
    async fn send(
        &self,
        request: Request<RequestBody>,
        tasks: &Tasks,
    ) -> Result<(Response<Incoming>, Duration), CopyError> {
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
            Ok(Ok(response)) => Ok((response, began.elapsed())),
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
                self.mirror.protocol.secure(stream, self.to.plane(), server).await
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_that_a_server_would_rewrite_is_not_copied() {
        for path in ["/api/../out", "/api/%2e%2E/out", "/api//out", "/%6fut", "/out;a", "/%", "*"] {
            assert!(!is_normal(path), "{path}");
        }
        assert!(is_normal("/") && is_normal("/api/v1.2/a%20b"));
    }

    #[test]
    fn results_are_grouped_without_ids() {
        let patterns = ["/", "/api/v2/cart/items", "/users/7/", "/o/9f86d081", "/to/ann@a.test"];
        assert_eq!(patterns.map(pattern_of), ["/", "/api/v2/cart", "/users/*", "/o/*", "/to/*"]);
    }

    #[test]
    fn sample_has_its_share_of_each_page_in_a_regular_pattern() {
        let sample = Sample::default();
        let mut picked = [0; 4];
        for request in 0..40_000 {
            picked[request % 4] += u32::from(sample.picks(5));
        }
        assert!(picked.iter().all(|count| (400..600).contains(count)), "{picked:?}");
    }
}
