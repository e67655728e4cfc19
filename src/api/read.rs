//! Read endpoints. Reads are linearizable, unless `?stale=true` requests this node's local state.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use biplane_kernel::controller::{
    Action, Explanation, Response as Reply, ServiceStatus, SwitchoverRecord, View,
};
use biplane_kernel::ledger::Cluster;
use biplane_model::{GroupName, Moment, Principal, nearest, reasons};
use bytes::Bytes;
use serde::Serializer as _;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::admit::add_node_headers;
use super::backend::ReadModel;
use super::extract::Named;
use super::listing::{Listing, Newest};
use super::problem::{Problem, ProblemKind};

/// The alias for the newest switchover, drill or other record in a path.
pub(super) const LAST: &str = "last";
/// The response header that marks data as possibly stale.
pub(super) const STALE: HeaderName = HeaderName::from_static("biplane-stale");

/// A service, and the group it moves with: `GET /v1/services`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceInGroup {
    /// The group.
    pub group: GroupName,
    /// The service.
    #[serde(flatten)]
    pub service: ServiceStatus,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadQuery {
    #[serde(default)]
    stale: bool,
}

/// A function that renders a body and its entity tag.
type Render =
    dyn FnOnce(&dyn ReadModel, Moment) -> Result<(Vec<u8>, Option<String>), Problem> + Send;

/// The state that a read request is served from.
pub(super) struct ReadState {
    view: Arc<View>,
    shows: Arc<dyn ReadModel>,
    now: Moment,
    stale: bool,
}

impl FromRequestParts<Arc<ApiState>> for ReadState {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<ApiState>) -> Result<Self, Problem> {
        let Query(query) =
            Query::<ReadQuery>::from_request_parts(parts, state).await.map_err(|error| {
                let next = "the only parameter of a read is stale=true";
                Problem::new(ProblemKind::Malformed, error.body_text(), next)
            })?;
        Self::read(state, parts, query.stale).await
    }
}

/// Returns this node's current state or, if its kernel does not reply in time, the last published
/// one.
async fn local_view(state: &ApiState, principal: String) -> Result<Arc<View>, Problem> {
    let asked = state.backend.ask(principal, Action::Look);
    if let Ok(Reply::Read(view)) = tokio::time::timeout(state.limits.look, asked).await {
        return Ok(view);
    }
    let last = state.backend.view().borrow().clone();
    last.ok_or_else(|| {
        let why = "this controller has no state to show yet: it has just started";
        Problem::new(ProblemKind::Unavailable, why, "ask another controller, or try again")
    })
}

/// Returns a state that includes everything acknowledged before the request arrived.
pub(super) async fn confirmed(
    state: &ApiState,
    principal: String,
    action: Action,
) -> Result<Arc<View>, Problem> {
    let next = reasons::advice_read_stale();
    let asked = state.backend.ask(principal, action);
    match tokio::time::timeout(state.limits.ask, asked).await {
        Ok(Reply::Read(view)) => Ok(view),
        Ok(Reply::Refused(refusal)) => Err(refusal.into()),
        Ok(Reply::Unknown { .. }) | Err(_) => Err(Problem::of_reasons(
            ProblemKind::Unavailable,
            &"no majority confirmed this read in time",
            &next,
        )),
        Ok(other) => {
            tracing::error!(?other, "a read was answered by something else: this is a bug");
            Err(Problem::of_reasons(
                ProblemKind::Internal,
                &"the kernel answered another question",
                &next,
            ))
        }
    }
}

/// Returns the kernel action for a read of `path`. A read of `/v1/explain` also queries every
/// observer.
fn read_action(path: &str, state: &ApiState) -> Action {
    let Some(name) = path.strip_prefix("/v1/explain/") else { return Action::Read };
    let group = if name == LAST {
        let view = state.backend.view().borrow().clone();
        view.and_then(|view| Some(view.ledger.switchovers().values().next_back()?.group.clone()))
    } else {
        GroupName::new(name).ok()
    };
    group.map_or(Action::Read, Action::Explain)
}

impl ReadState {
    /// Gets the state for a request: a linearizable one or, if `stale`, this node's local one.
    pub(super) async fn read(
        state: &ApiState,
        parts: &Parts,
        stale: bool,
    ) -> Result<Self, Problem> {
        let principal = parts.extensions.get::<Principal>();
        let principal = principal.map_or_else(String::new, |it| it.name.to_string());
        let view = if stale {
            local_view(state, principal).await?
        } else {
            confirmed(state, principal, read_action(parts.uri.path(), state)).await?
        };
        let shows = state.backend.shows(Arc::clone(&view));
        Ok(Self { view, shows, now: state.backend.now(), stale })
    }

    pub(super) const fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// Renders a response on a blocking thread, because ten thousand groups would stall the threads
    /// that serve sockets.
    pub(super) async fn answer<T, F>(self, make: F) -> Result<Response, Problem>
    where
        T: Serialize,
        F: FnOnce(&dyn ReadModel, Moment) -> Result<T, Problem> + Send + 'static,
    {
        self.answer_tagged(move |shows, now| make(shows, now).map(|value| (value, None))).await
    }

    /// Like `answer`, with an entity tag.
    pub(super) async fn answer_tagged<T, F>(self, make: F) -> Result<Response, Problem>
    where
        T: Serialize,
        F: FnOnce(&dyn ReadModel, Moment) -> Result<(T, Option<String>), Problem> + Send + 'static,
    {
        self.render(Box::new(move |shows, now| {
            let (value, tag) = make(shows, now)?;
            Ok((serde_json::to_vec(&value).map_err(unwritten)?, tag))
        }))
        .await
    }

    /// Like `answer`, for a function that serializes the data as it produces it.
    async fn render(self, write: Box<Render>) -> Result<Response, Problem> {
        let shows = Arc::clone(&self.shows);
        let now = self.now;
        let rendered = tokio::task::spawn_blocking(move || write(shows.as_ref(), now));
        let (json, tag) = rendered.await.map_err(|error| internal(&error.to_string()))??;
        Ok(self.with(json, tag))
    }

    /// Builds a response from JSON that was already rendered from this state.
    pub(super) fn with(self, json: impl Into<Bytes>, tag: Option<String>) -> Response {
        let mut response = json_bytes(StatusCode::OK, json.into());
        let headers = response.headers_mut();
        add_node_headers(headers, &self.view);
        if self.stale {
            headers.insert(STALE, HeaderValue::from_static("true"));
        }
        if let Some(tag) = tag.and_then(|tag| HeaderValue::from_str(&format!("\"{tag}\"")).ok()) {
            headers.insert(header::ETAG, tag);
        }
        response
    }
}

/// Builds a JSON response from bytes.
pub(super) fn json_bytes(status: StatusCode, json: Bytes) -> Response {
    let kind = (header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    (status, [kind], json).into_response()
}

fn unwritten(error: serde_json::Error) -> Problem {
    internal(&error.to_string())
}

pub(super) fn internal(why: &str) -> Problem {
    tracing::error!(why, "an answer could not be rendered: this is a bug");
    Problem::new(
        ProblemKind::Internal,
        "the answer could not be created",
        "report this with the log",
    )
}

/// Returns the 404 problem "there is no KIND called NAME".
pub(super) fn no_such(kind: &str, name: &str, list: &str) -> Problem {
    no_such_of(kind, name, list, [])
}

/// Like `no_such`, and suggests the closest known name.
pub(super) fn no_such_of<'a>(
    kind: &str,
    name: &str,
    list: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Problem {
    let mut next = reasons::advice_list(&list);
    if let Some(meant) = nearest(&name.trim().to_lowercase(), known) {
        next = reasons::advice_closest_name(&meant, &next);
    }
    Problem::of_reasons(
        ProblemKind::NotFound,
        &format!("there is no {kind} called `{name}`"),
        &next,
    )
}

/// Returns the 404 problem for an unknown group.
pub(super) fn no_such_group(name: &str, config: Option<&Cluster>) -> Problem {
    let known = config.into_iter().flat_map(|config| config.groups.keys());
    no_such_of("group", name, "/v1/groups", known.map(GroupName::as_str))
}

/// Returns the 404 problem for an unknown plane.
pub(super) fn no_such_plane(name: &str, config: Option<&Cluster>) -> Problem {
    let known = config.into_iter().flat_map(|config| &config.planes);
    no_such_of("plane", name, "/v1/planes", known.map(|plane| plane.name.as_str()))
}

pub(super) async fn status(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(shows.status(now))).await
}

pub(super) async fn groups(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(shows.status(now).groups)).await
}

pub(super) async fn planes(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(shows.status(now).planes)).await
}

pub(super) async fn members(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(shows.status(now).members)).await
}

pub(super) async fn gateways(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(shows.status(now).gateways)).await
}

pub(super) async fn routes(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, _| Ok(shows.route_table())).await
}

pub(super) async fn group(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    seen.answer_tagged(move |shows, now| {
        let group = explain_group(shows, now, &name)?.group;
        let tag = group.epoch.to_string();
        Ok((group, Some(tag)))
    })
    .await
}

pub(super) async fn services(seen: ReadState) -> Result<Response, Problem> {
    seen.answer(|shows, now| Ok(all_services(shows, now).collect::<Vec<_>>())).await
}

pub(super) async fn service(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    seen.answer(move |shows, now| {
        let mut all: Vec<ServiceInGroup> = all_services(shows, now).collect();
        let found = all.iter().position(|it| it.service.name.as_str() == name);
        found.map(|place| all.swap_remove(place)).ok_or_else(|| {
            let known = all.iter().map(|it| it.service.name.as_str());
            no_such_of("service", &name, "/v1/services", known)
        })
    })
    .await
}

pub(super) async fn openapi() -> Response {
    let document = include_str!("../../docs/reference/openapi.json");
    ([(header::CONTENT_TYPE, "application/json")], document).into_response()
}

pub(super) async fn months(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.ledger.months_until(view.wall))).await
}

pub(super) async fn switchovers(
    Listing(newest, seen): Listing<Newest>,
) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.render(Box::new(move |shows, _| {
        let mut json = Vec::new();
        serde_json::Serializer::new(&mut json)
            .collect_seq(newest.of(&view, shows.switchovers(), |record| &record.group))
            .map_err(unwritten)?;
        Ok((json, None))
    }))
    .await
}

pub(super) async fn switchover(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    seen.answer(move |shows, _| {
        if id == LAST {
            return last_switchover(shows);
        }
        shows.switchover(&id).ok_or_else(|| no_such("switchover", &id, "/v1/switchovers"))
    })
    .await
}

pub(super) async fn explain(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    seen.answer(move |shows, now| {
        if name == LAST {
            let group = last_switchover(shows)?.group;
            return explain_group(shows, now, group.as_str());
        }
        explain_group(shows, now, &name)
    })
    .await
}

/// `GET /healthz`: the process is alive.
pub(super) async fn healthz() -> &'static str {
    "ok\n"
}

/// `GET /readyz`: the node can serve requests.
pub(super) async fn readyz(State(state): State<Arc<ApiState>>) -> Response {
    match state.backend.ready() {
        Ok(()) => "ready\n".into_response(),
        Err(why) => {
            let next = "GET /v1/status?stale=true says more; another controller may be ready";
            Problem::new(ProblemKind::Unavailable, format!("not ready: {why}"), next)
                .into_response()
        }
    }
}

/// `GET /metrics`: the Prometheus text format, version 0.0.4.
pub(super) async fn metrics(State(state): State<Arc<ApiState>>) -> Response {
    let kind = (header::CONTENT_TYPE, HeaderValue::from_static("text/plain; version=0.0.4"));
    ([kind], state.backend.metrics()).into_response()
}

fn explain_group(shows: &dyn ReadModel, now: Moment, name: &str) -> Result<Explanation, Problem> {
    let known = GroupName::new(name).ok().and_then(|group| shows.explain(now, &group));
    known.ok_or_else(|| {
        let groups = shows.status(now).groups;
        let known = groups.iter().map(|group| group.name.as_str());
        no_such_of("group", name, "/v1/groups", known)
    })
}

fn last_switchover(shows: &dyn ReadModel) -> Result<SwitchoverRecord, Problem> {
    shows.switchovers().next().ok_or_else(|| {
        let next = "the first switchover creates one";
        Problem::new(ProblemKind::NotFound, "there was no switchover yet", next)
    })
}

fn all_services(shows: &dyn ReadModel, now: Moment) -> impl Iterator<Item = ServiceInGroup> {
    shows.status(now).groups.into_iter().flat_map(|group| {
        let name = group.name;
        group
            .services
            .into_iter()
            .map(move |service| ServiceInGroup { group: name.clone(), service })
    })
}
