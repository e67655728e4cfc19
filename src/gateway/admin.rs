//! The admin port: the gateway's status for operators, load balancers and Prometheus.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use biplane_kernel::shift::Tally;
use biplane_model::{Endpoint, Epoch, GatewayName, GroupName, OnSwitch, PlaneName, ServiceName};
use biplane_net::accept::{Slot, accept_loop};
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{ALLOW, CONTENT_TYPE};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde::Serialize;
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::lane::Lane;
use super::limits;
use super::shared::{GatewayState, RoutesFrom};

/// The response to `GET /routes`.
#[derive(Serialize)]
struct RoutesShown<'a> {
    gateway: &'a GatewayName,
    /// Seconds since a controller last confirmed the routes. Absent while one confirms them.
    #[serde(skip_serializing_if = "Option::is_none")]
    unconfirmed_s: Option<u64>,
    /// `disk` if the routes were read from the disk, otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<&'static str>,
    routes: BTreeMap<&'a ServiceName, RouteShown>,
}

/// The status of one route. It has no plane until the first route table arrives.
#[derive(Serialize)]
struct RouteShown {
    group: Option<GroupName>,
    plane: Option<PlaneName>,
    epoch: Option<Epoch>,
    on_switch: Option<OnSwitch>,
    /// For an exclusive group: whether this gateway holds the lease on the active plane, so that
    /// connections pass.
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<bool>,
    /// The state of the packet-filter fence (kernel gate) for this group and plane: `open`,
    /// `closed` or `failed`. Absent without a fence.
    #[serde(skip_serializing_if = "Option::is_none")]
    kernel_gate: Option<&'static str>,
    /// During a gradual shift: the percentage of clients that are sent to the other plane.
    #[serde(skip_serializing_if = "Option::is_none")]
    share: Option<u8>,
    /// Open connections by plane.
    open: BTreeMap<PlaneName, usize>,
    /// Recent HTTP requests by plane.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    requests: BTreeMap<PlaneName, RequestsShown>,
    /// The servers that have failed, on planes that have several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    avoided_servers: Vec<Endpoint>,
}

/// The HTTP requests to one plane in the last 30 to 60 s.
#[derive(Serialize)]
struct RequestsShown {
    total: u64,
    failed: u64,
    /// The percentage of successful requests, rounded down.
    success_percent: u64,
    /// Time until the head of a successful response, in microseconds: the median and the 99th
    /// percentile.
    p50_us: Option<u64>,
    p99_us: Option<u64>,
}

impl From<Tally> for RequestsShown {
    fn from(tally: Tally) -> Self {
        Self {
            total: tally.all(),
            failed: tally.failed,
            success_percent: tally.answered * 100 / tally.all().max(1),
            p50_us: tally.waits.within_us(50),
            p99_us: tally.waits.within_us(99),
        }
    }
}

/// Serves the admin port until the gateway stops.
pub(super) async fn serve(shared: Arc<GatewayState>, listener: Arc<TcpListener>) {
    let silent = shared.admin_closed.clone();
    silent
        .run_until_cancelled(accept(&listener, Arc::new(move |path| answer(&shared, path))))
        .await;
}

/// A response on the admin port of a process other than a gateway. See `serve_pages`.
#[derive(Debug)]
pub enum Page {
    /// Status 200, with plain text.
    Text(String),
    /// Status 200, with JSON.
    Json(String),
    /// Status 503.
    Unavailable(String),
    /// Status 404.
    NotFound(&'static str),
}

/// Serves the admin port of a process other than a gateway, with the same limits. `page` maps a
/// path to its response. Runs until the future is dropped.
pub async fn serve_pages(
    listener: TcpListener,
    page: impl Fn(&str) -> Page + Send + Sync + 'static,
) {
    accept(
        &listener,
        Arc::new(move |path| match page(path) {
            Page::Text(body) => text(StatusCode::OK, body),
            Page::Json(body) => typed(StatusCode::OK, "application/json", body),
            Page::Unavailable(body) => text(StatusCode::SERVICE_UNAVAILABLE, body),
            Page::NotFound(body) => text(StatusCode::NOT_FOUND, body.to_owned()),
        }),
    )
    .await;
}

/// A function that maps a path to its response.
type Pages = dyn Fn(&str) -> Response<Full<Bytes>> + Send + Sync;

async fn accept(listener: &TcpListener, answer: Arc<Pages>) {
    let serve = |(stream, _), slot: Option<Slot>| {
        let Some(slot) = slot else { return };
        let answer = Arc::clone(&answer);
        tokio::spawn(async move {
            let service = service_fn(|request| {
                let answer = refusal(&request).unwrap_or_else(|| answer(request.uri().path()));
                async { Ok::<_, Infallible>(answer) }
            });
            let connection = hyper::server::conn::http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(limits::ADMIN_TIMEOUT)
                .max_buf_size(limits::ADMIN_HEADER_BYTES)
                // The read buffer may grow beyond `max_buf_size`, so limit the header too.
                .max_header_size(limits::ADMIN_HEADER_BYTES)
                // One request per connection, so that no idle client holds one of the few slots.
                .keep_alive(false)
                .serve_connection(TokioIo::new(stream), service);
            // Protocol errors are visible to the client, so they are not logged.
            let _ = tokio::time::timeout(limits::ADMIN_TIMEOUT * 2, connection).await;
            drop(slot);
        });
    };
    accept_loop(|| listener.accept(), limits::ADMIN_CONNECTIONS, serve).await;
}

fn refusal(request: &Request<Incoming>) -> Option<Response<Full<Bytes>>> {
    if request.method() != Method::GET && request.method() != Method::HEAD {
        let mut refused = text(StatusCode::METHOD_NOT_ALLOWED, "only GET\n".to_owned());
        refused.headers_mut().insert(ALLOW, hyper::header::HeaderValue::from_static("GET, HEAD"));
        return Some(refused);
    }
    None
}

fn answer(shared: &GatewayState, path: &str) -> Response<Full<Bytes>> {
    match path {
        "/healthz" => text(StatusCode::OK, "ok\n".to_owned()),
        "/readyz" => ready(shared),
        "/routes" => routes(shared),
        "/metrics" => text(StatusCode::OK, (shared.metrics)()),
        path => match path.strip_prefix("/routes/").and_then(|rest| rest.split_once('/')) {
            Some((route, plane)) => leads_to(shared, route, plane),
            None => {
                let known = "not found; there are /healthz, /readyz, /routes, /routes/ROUTE/PLANE and /metrics\n";
                text(StatusCode::NOT_FOUND, known.to_owned())
            }
        },
    }
}

/// Serves `/routes/ROUTE/PLANE`: 200 if the route leads to the plane, otherwise 503. A load
/// balancer can use it as a health check to follow the route.
fn leads_to(shared: &GatewayState, route: &str, plane: &str) -> Response<Full<Bytes>> {
    let routes = Arc::clone(&shared.routes.borrow());
    let Some(carried) = routes.get(route) else {
        let known: Vec<&str> = routes.keys().map(ServiceName::as_str).collect();
        let why = format!("this gateway has no route `{route}`; it has: {}\n", known.join(", "));
        return text(StatusCode::NOT_FOUND, why);
    };
    let Some(entry) = carried.entry.borrow().clone() else {
        return text(StatusCode::SERVICE_UNAVAILABLE, format!("no route yet for {route}\n"));
    };
    let Some((plane, _)) = entry.upstream.get_key_value(plane) else {
        let known: Vec<&str> = entry.upstream.keys().map(PlaneName::as_str).collect();
        let why = format!("{route} has no plane `{plane}`; it has: {}\n", known.join(", "));
        return text(StatusCode::NOT_FOUND, why);
    };
    let leads = entry.leads_to(plane);
    let status = if leads { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    text(status, format!("{route} leads to {}\n", entry.plane))
}

fn text(status: StatusCode, body: String) -> Response<Full<Bytes>> {
    typed(status, "text/plain; charset=utf-8", body)
}

fn typed(status: StatusCode, kind: &'static str, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static(kind));
    response
}

/// Serves `/readyz`: the gateway is ready once any listener has a route. All gateways of a site load
/// a new listener at once, so waiting for its route would take the others' users out of service.
/// The alarm `gateway-behind` tells of a route that the configuration lacks.
fn ready(shared: &GatewayState) -> Response<Full<Bytes>> {
    let waiting = shared.unknown_routes();
    let waiting: Vec<&str> = waiting.iter().map(ServiceName::as_str).collect();
    let lacking =
        (!waiting.is_empty()).then(|| format!("no route yet for: {}", waiting.join(", ")));
    let serves = shared.routes.borrow().values().any(|route| route.entry.borrow().is_some());
    if let Some(why) = lacking.as_ref().filter(|_| !serves) {
        return text(StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"));
    }
    let source = shared.source();
    let old = source.age().map(|age| {
        let from = if matches!(source, RoutesFrom::Disk(_)) { ", read from the disk" } else { "" };
        format!("no controller has confirmed the routes for {} s{from}", age.as_secs())
    });
    let parts: Vec<String> = ["ok".to_owned()].into_iter().chain(old).chain(lacking).collect();
    text(StatusCode::OK, format!("{}\n", parts.join("; ")))
}

fn routes(shared: &GatewayState) -> Response<Full<Bytes>> {
    let routes = Arc::clone(&shared.routes.borrow());
    let shown = routes.iter().map(|(name, route)| {
        let entry = route.entry.borrow().clone();
        let lanes = route.lanes();
        let open = |lane: &Arc<Lane>| Some((lane.plane.clone(), lane.open()?));
        let requests =
            |lane: &Arc<Lane>| Some((lane.plane.clone(), lane.recent(Instant::now())?.into()));
        let shown = RouteShown {
            group: entry.as_ref().map(|entry| entry.group.clone()),
            plane: entry.as_ref().map(|entry| entry.plane.clone()),
            epoch: entry.as_ref().map(|entry| entry.epoch),
            on_switch: entry.as_ref().map(|entry| entry.on_switch),
            share: entry.as_ref().map(|entry| entry.share).filter(|share| *share > 0),
            kernel_gate: entry.as_ref().and_then(|entry| {
                shared.kernel_gate.get().and_then(|shown| shown(&entry.group, &entry.plane))
            }),
            lease: entry
                .filter(|entry| entry.exclusive)
                .map(|entry| shared.gates.of(&entry.group, &entry.plane).is_open((shared.clock)())),
            open: lanes.iter().filter_map(open).collect(),
            avoided_servers: lanes.iter().flat_map(|lane| lane.servers.avoided()).collect(),
            requests: lanes.iter().filter_map(requests).collect(),
        };
        (name, shown)
    });
    let settings = shared.settings.load();
    let source = shared.source();
    let shown = RoutesShown {
        gateway: &settings.name,
        unconfirmed_s: source.age().map(|age| age.as_secs()),
        from: matches!(source, RoutesFrom::Disk(_)).then_some("disk"),
        routes: shown.collect(),
    };
    match serde_json::to_string(&shown) {
        Ok(body) => typed(StatusCode::OK, "application/json", body),
        Err(error) => text(StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")),
    }
}
