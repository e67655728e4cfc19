//! The agent's HTTP endpoint, where an application asks whether it may be active, at which epoch
//! and for how long. Each response is based on a fresh reading of the clock. The application must
//! start no work after the returned time has passed.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_model::{DatabaseState, Epoch, GroupName, HolderName, PlaneName};
use biplane_net::accept::{Slot, accept_loop};
use biplane_net::stream::Stream;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde::{Deserialize, Serialize};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::confirm;
use super::limits::{APP_CONNECTIONS, APP_REQUEST_BYTES, APP_REQUEST_TIMEOUT};
use super::peer::{self, Signed};
use super::watchdog::WatchdogState;

const PLAIN: &str = "text/plain; charset=utf-8";

/// The response to `GET /may-act/GROUP`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MayAct {
    pub group: GroupName,
    /// The plane of this agent.
    pub plane: PlaneName,
    /// Whether the service may be active on this host at this moment.
    pub may_act: bool,
    /// The epoch at which the service may be active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// Milliseconds from this response for which the permission holds. The application must ask
    /// again afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
    /// The agent's phase: `stopped`, `starting`, `acting` or `stopping`.
    pub phase: String,
}

/// The response to `GET /ready/GROUP`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ready {
    pub group: GroupName,
    /// The plane of this agent.
    pub plane: PlaneName,
    /// Whether the service is active and healthy on this host, or could be started here.
    pub ready: bool,
    /// The reason why the service is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Whether that is the agent's verdict on an application, which the status 500 tells observers.
    #[serde(skip)]
    pub is_verdict: bool,
}

/// The response to `GET /status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AgentStatus {
    pub name: HolderName,
    pub plane: PlaneName,
    /// The reason why no controller accepts the agent's requests, with a remedy. Absent while one
    /// does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The unit that is killed when a hook reaches its deadline: `cgroup` or `process-group`.
    pub kill_hooks_by: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watchdog: Option<WatchdogStatus>,
    /// Whether the agent's guard runs. Absent without a group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard: Option<bool>,
    pub groups: Vec<GroupStatus>,
}

/// The status of a watchdog device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WatchdogStatus {
    pub device: PathBuf,
    /// The timeout stated in the agent's configuration file.
    pub timeout_ms: u64,
    pub state: WatchdogState,
}

/// The status of one group of an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupStatus {
    /// The same fields as in `GET /may-act/GROUP`.
    #[serde(flatten)]
    pub may: MayAct,
    /// Set if the cluster has no such exclusive group, so that this agent never runs it. Includes a
    /// remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The last result of the `check` hook while the service is active: `well` or `failing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<&'static str>,
    /// Whether the watchdog covers the group while it is active. Absent without a watchdog, and
    /// until the lease terms are known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watched: Option<bool>,
    /// The state of the group's packet-filter fence: `open`, `closed` or `failed`. Absent if none
    /// is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kernel_gate: Option<&'static str>,
    /// The last state of the group's database server, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseState>,
}

/// The source of the data that the agent's HTTP endpoint serves.
pub trait AgentStatusSource: Send + Sync + 'static {
    /// Returns whether a group may be active. `None` if the agent does not manage the group.
    fn may_act(&self, group: &GroupName) -> Option<MayAct>;
    /// Returns for how long `may_act` should be put off, because the agent may be about to start.
    fn time_to_start(&self, _group: &GroupName) -> Duration {
        Duration::ZERO
    }
    /// Returns whether a group's service is or could be active here. `None` if the agent does not
    /// manage the group.
    fn ready(&self, group: &GroupName) -> Option<Ready>;
    /// Returns `may_act` for every group.
    fn all(&self) -> Vec<MayAct>;
    /// Returns the status of the agent.
    fn status(&self) -> AgentStatus;
    /// Returns the text for `/metrics`.
    fn metrics(&self) -> String;
    /// Answers the other agent of a database. `None` if the request is not about one of this
    /// agent's databases.
    fn peer(&self, _request: &Signed) -> Option<Signed> {
        None
    }
    /// Waits until a response that the group's application has given at `answered_at` may reach its user. An
    /// error says why it never may.
    fn confirm(
        &self,
        _group: &GroupName,
        _answered_at: Instant,
    ) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Err("it has no files".to_owned()) })
    }
}

/// Serves HTTP on a TCP listener until `stop` is cancelled.
pub async fn serve_tcp(
    asked: Arc<dyn AgentStatusSource>,
    listener: TcpListener,
    stop: CancellationToken,
) {
    let serve = |(stream, _), slot: Option<Slot>| {
        if let Some(slot) = slot {
            tokio::spawn(serve_any_version(Arc::clone(&asked), stream, slot));
        }
    };
    stop.run_until_cancelled(accept_loop(|| listener.accept(), APP_CONNECTIONS, serve)).await;
}

/// Gateways speak HTTP/2, and all others HTTP/1.
async fn serve_any_version(asked: Arc<dyn AgentStatusSource>, stream: TcpStream, slot: Slot) {
    let mut first = [0; confirm::PREFACE.len()];
    let Ok(Ok(_)) = tokio::time::timeout(APP_REQUEST_TIMEOUT, stream.peek(&mut first)).await else {
        return;
    };
    if first != confirm::PREFACE {
        return serve_one(&asked, Box::new(stream), Some(slot));
    }
    // The connection works without this option.
    let _ = stream.set_nodelay(true);
    confirm::serve(asked, stream).await;
}

/// Serves HTTP on a Unix socket until `stop` is cancelled.
pub async fn serve_unix(
    asked: Arc<dyn AgentStatusSource>,
    listener: UnixListener,
    stop: CancellationToken,
) {
    let serve = |(stream, _), slot| serve_one(&asked, Box::new(stream), slot);
    stop.run_until_cancelled(accept_loop(|| listener.accept(), APP_CONNECTIONS, serve)).await;
}

fn serve_one(asked: &Arc<dyn AgentStatusSource>, stream: Stream, slot: Option<Slot>) {
    let Some(slot) = slot else { return };
    let asked = Arc::clone(asked);
    tokio::spawn(async move {
        let is_in_use = AtomicBool::new(false);
        let service = service_fn(|request: Request<Incoming>| async {
            await_start(asked.as_ref(), request.uri().path(), &is_in_use).await;
            let mut response = route(asked.as_ref(), request).await;
            // Only the other agent of a database keeps its connection, as it polls every 250 ms.
            if response.headers().contains_key(peer::SIGNATURE) {
                is_in_use.store(true, Ordering::Relaxed);
            } else {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, Infallible>(response)
        });
        let connection = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(APP_REQUEST_TIMEOUT)
            .max_buf_size(APP_REQUEST_BYTES)
            .max_header_size(APP_REQUEST_BYTES)
            .serve_connection(TokioIo::new(stream), service);
        tokio::pin!(connection);
        // Connection errors are the application's problem, so they are ignored.
        while tokio::time::timeout(APP_REQUEST_TIMEOUT * 2, &mut connection).await.is_err()
            && is_in_use.swap(false, Ordering::Relaxed)
        {}
        drop(slot);
    });
}

/// Patroni asks `/may-act` as soon as it has elected a member, and gives up the election after one refusal.
async fn await_start(asked: &dyn AgentStatusSource, path: &str, is_in_use: &AtomicBool) {
    let Some(Ok(group)) = path.strip_prefix("/may-act/").map(GroupName::new) else { return };
    let began = Instant::now();
    while began.elapsed() < asked.time_to_start(&group) {
        is_in_use.store(true, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn route(asked: &dyn AgentStatusSource, request: Request<Incoming>) -> Response<Full<Bytes>> {
    if request.method() != Method::POST || request.uri().path() != peer::PATH {
        return answer(asked, &request);
    }
    let (head, body) = request.into_parts();
    let Ok(request) = Signed::read(&head.headers, body).await else {
        return text(StatusCode::BAD_REQUEST, "the body is incomplete or too large\n");
    };
    let Some(reply) = asked.peer(&request) else {
        return text(StatusCode::NOT_FOUND, "this agent has no such database\n");
    };
    let signature = HeaderValue::try_from(reply.signature).expect("Base64 is a valid header");
    let mut response = typed(StatusCode::OK, "application/json", reply.body);
    response.headers_mut().insert(peer::SIGNATURE, signature);
    response
}

fn answer(asked: &dyn AgentStatusSource, request: &Request<Incoming>) -> Response<Full<Bytes>> {
    if request.method() != Method::GET && request.method() != Method::HEAD {
        return text(StatusCode::METHOD_NOT_ALLOWED, "only GET\n");
    }
    let path = request.uri().path();
    let of = |name: &str| GroupName::new(name).ok();
    if let Some(name) = path.strip_prefix("/may-act/") {
        let known = of(name).and_then(|group| asked.may_act(&group));
        return answer_of(known, |may| may.may_act);
    }
    if let Some(name) = path.strip_prefix("/ready/") {
        let known = of(name).and_then(|group| asked.ready(&group));
        if let Some(verdict) = known.as_ref().filter(|it| it.is_verdict) {
            return json(StatusCode::INTERNAL_SERVER_ERROR, verdict);
        }
        return answer_of(known, |ready| ready.ready);
    }
    match path {
        "/healthz" => text(StatusCode::OK, "ok\n"),
        "/may-act" => json(StatusCode::OK, &asked.all()),
        "/status" => json(StatusCode::OK, &asked.status()),
        "/metrics" => typed(StatusCode::OK, PLAIN, asked.metrics().into()),
        _ => {
            let known = "there are /may-act, /may-act/GROUP, /ready/GROUP, /status, /metrics and /healthz\n";
            text(StatusCode::NOT_FOUND, known)
        }
    }
}

/// Builds a JSON response whose status also gives the result (200 or 503), for shell scripts and
/// health checks.
fn answer_of<T: Serialize>(known: Option<T>, yes: impl Fn(&T) -> bool) -> Response<Full<Bytes>> {
    match known {
        Some(answer) if yes(&answer) => json(StatusCode::OK, &answer),
        Some(answer) => json(StatusCode::SERVICE_UNAVAILABLE, &answer),
        None => text(StatusCode::NOT_FOUND, "this agent has no group of that name\n"),
    }
}

fn json<T: Serialize>(status: StatusCode, value: &T) -> Response<Full<Bytes>> {
    let body = serde_json::to_vec(value).expect("names, numbers and words are all JSON");
    typed(status, "application/json", body.into())
}

fn text(status: StatusCode, words: &'static str) -> Response<Full<Bytes>> {
    typed(status, PLAIN, Bytes::from_static(words.as_bytes()))
}

fn typed(status: StatusCode, kind: &'static str, body: Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
