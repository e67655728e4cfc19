//! Where an application asks: may I act, at which epoch, and for how long? It is answered by a clock that is read for this answer;
//! who asks begins nothing after what it was told has passed.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;

use biplane_kernel::domain::{Epoch, GroupName, HolderName, PlaneName};
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde::{Deserialize, Serialize};
use tokio::net::{TcpListener, UnixListener};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::limits::{ASK_BYTES, ASK_PATIENCE, ASKERS};
use super::watchdog::WatchdogState;
use crate::stream::Stream;

const PLAIN: &str = "text/plain; charset=utf-8";

/// The answer to `GET /may-act/GROUP`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MayAct {
    /// The group.
    pub group: GroupName,
    /// The plane of this agent.
    pub plane: PlaneName,
    /// Whether it may act now.
    pub may_act: bool,
    /// At which epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// For so many milliseconds from when this was answered nothing speaks against it; afterwards, ask again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
    /// Where the agent stands: `stopped`, `starting`, `acting`, `stopping`.
    pub phase: String,
}

/// The answer to `GET /ready/GROUP`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ready {
    /// The group.
    pub group: GroupName,
    /// The plane of this agent.
    pub plane: PlaneName,
    /// Whether the service acts here and is well, or would be started here.
    pub ready: bool,
    /// Why not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// The answer to `GET /status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AgentStatus {
    /// The agent's name.
    pub name: HolderName,
    /// Its plane.
    pub plane: PlaneName,
    /// Why no controller takes what it says, and what to do; absent while one does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// What is killed of a hook at its deadline: `cgroup` or `process-group`.
    pub kill_hooks_by: &'static str,
    /// Its watchdog device.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watchdog: Option<WatchdogStatus>,
    /// Its groups.
    pub groups: Vec<GroupStatus>,
}

/// A watchdog device.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WatchdogStatus {
    /// Its path.
    pub device: PathBuf,
    /// What the agent's file says of its time.
    pub timeout_ms: u64,
    /// How it stands.
    pub state: WatchdogState,
}

/// One group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupStatus {
    /// As `GET /may-act/GROUP` shows it.
    #[serde(flatten)]
    pub may: MayAct,
    /// Why this agent never acts for it, and what to do: the cluster has no such exclusive group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// What the hook `check` said last, while it acts: `well` or `failing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<&'static str>,
    /// Whether the watchdog watches it while it acts; absent without one, and before the terms are known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub watched: Option<bool>,
    /// What the kernel gate does with the group's packets: `open`, `closed`, or `failed`; absent where none is named for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kernel_gate: Option<&'static str>,
}

/// Who knows.
pub trait Asked: Send + Sync + 'static {
    /// What of one group; nothing where the agent does not hold it.
    fn may_act(&self, group: &GroupName) -> Option<MayAct>;
    /// Whether its service could act here, or does; nothing where the agent does not hold it.
    fn ready(&self, group: &GroupName) -> Option<Ready>;
    /// What of all.
    fn all(&self) -> Vec<MayAct>;
    /// How the agent itself stands.
    fn status(&self) -> AgentStatus;
    /// The text for `/metrics`.
    fn metrics(&self) -> String;
}

/// Answers over HTTP until it is stopped.
pub async fn serve_tcp(asked: Arc<dyn Asked>, listener: TcpListener, stop: CancellationToken) {
    let room = Arc::new(Semaphore::new(ASKERS));
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, _)) => serve_one(&asked, Box::new(stream), &room),
            Err(_) => tokio::time::sleep(ASK_PATIENCE / 20).await,
        }
    }
}

/// The same over a Unix socket.
pub async fn serve_unix(asked: Arc<dyn Asked>, listener: UnixListener, stop: CancellationToken) {
    let room = Arc::new(Semaphore::new(ASKERS));
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, _)) => serve_one(&asked, Box::new(stream), &room),
            Err(_) => tokio::time::sleep(ASK_PATIENCE / 20).await,
        }
    }
}

fn serve_one(asked: &Arc<dyn Asked>, stream: Stream, room: &Arc<Semaphore>) {
    let Ok(permit) = Arc::clone(room).try_acquire_owned() else { return };
    let asked = Arc::clone(asked);
    tokio::spawn(async move {
        let service = service_fn(|request| {
            let answer = answer(asked.as_ref(), &request);
            async { Ok::<_, Infallible>(answer) }
        });
        let connection = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(ASK_PATIENCE)
            .max_buf_size(ASK_BYTES)
            .max_header_size(ASK_BYTES)
            .keep_alive(false)
            .serve_connection(TokioIo::new(stream), service);
        // What an application did wrong is the application's to find out.
        let _ = tokio::time::timeout(ASK_PATIENCE * 2, connection).await;
        drop(permit);
    });
}

fn answer(asked: &dyn Asked, request: &Request<Incoming>) -> Response<Full<Bytes>> {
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

/// With a status too, for those who ask with a shell, and for checks.
fn answer_of<T: Serialize>(known: Option<T>, yes: impl Fn(&T) -> bool) -> Response<Full<Bytes>> {
    match known {
        Some(said) if yes(&said) => json(StatusCode::OK, &said),
        Some(said) => json(StatusCode::SERVICE_UNAVAILABLE, &said),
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
    response.headers_mut().insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static(kind));
    response
}
