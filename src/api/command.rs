//! Write endpoints: operators' commands, and gateways' reports and hints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use biplane_kernel::controller::{
    Action, DataPlaneHint, GatewayReport, Response as Reply, SwitchKind, SwitchRequest, View,
};
use biplane_kernel::experiment::Observation;
use biplane_kernel::ledger::Cluster;
use biplane_kernel::shift::Traffic;
use biplane_kernel::switchover::AcceptedLoss;
use biplane_model::{
    AccessRole, AskId, Epoch, GatewayName, GroupName, Incarnation, PlaneName, RuleName, ServiceName,
};
use serde::{Deserialize, Serialize};

use super::alarm::ReasonBody;
use super::caller::{Caller, reply};
use super::config::configured;
use super::drill::begun;
use super::extract::{Condition, Named, Payload, if_match, reason};
use super::holder::LeasesBody;
use super::limits::{BODY_BYTES, REPORT_BYTES, SPAN_MAX_MS};
use super::problem::{Problem, ProblemKind};
use super::read::STALE;
use super::read::{json_bytes, no_such_group, no_such_plane};
use super::{ApiState, report_scope};

/// Body of `POST /v1/groups/{name}/switch`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SwitchBody {
    /// The target plane. Defaults to the standby plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<PlaneName>,
    /// `planned` or `forced`.
    #[serde(default)]
    pub kind: SwitchKind,
    /// Report what would happen, and change nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// The group's epoch as the operator last saw it. An alternative to `If-Match`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// For a forced switch of an exclusive group whose target lags behind: how much written data
    /// may be lost. A whole number with `ms`, `s`, `m` or `h`, or `any`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<String>,
    /// For a forced switch of a database whose primary gave no guarantee and does not answer: confirms that its host
    /// is off. If that is wrong, both planes write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub host_is_off: bool,
    /// Names of the safety rules to override. The record lists those that were broken.
    #[serde(default, rename = "override", skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// The reason for the switch.
    #[serde(default)]
    pub reason: String,
}

/// Body of `POST /v1/freeze` and `/v1/groups/{name}/freeze`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FreezeBody {
    /// True to freeze, false to thaw.
    pub on: bool,
    /// The reason for the change.
    #[serde(default)]
    pub reason: String,
    /// The duration of the freeze, in milliseconds. If absent, it lasts until the group is thawed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 31_536_000_000_u64)))]
    pub for_ms: Option<u64>,
    /// Also abort running switchovers whose route has not changed yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub abort: bool,
}

/// Body of `POST /v1/planes/{name}/drain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DrainBody {
    /// True to exclude the plane as a target, false to lift the exclusion.
    pub on: bool,
    /// The reason for the change.
    #[serde(default)]
    pub reason: String,
    /// The duration of the exclusion, in milliseconds. If absent, it lasts until it is lifted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 31_536_000_000_u64)))]
    pub for_ms: Option<u64>,
}

/// Body of `POST /v1/sites/{name}/work`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct WorkBody {
    /// How long the work lasts, in milliseconds. If absent, the work ends now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 31_536_000_000_u64)))]
    pub for_ms: Option<u64>,
    /// The purpose of the work, as the events will show it.
    #[serde(default)]
    pub reason: String,
}

/// The response to an accepted switch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AcceptedBody {
    /// The id of the switchover.
    pub switchover: String,
    /// Whether an earlier request with the same idempotency key created the switchover.
    pub repeated: bool,
    /// The URL of the switchover; also in `Location`.
    pub url: String,
}

/// Body of `POST /v1/groups/{name}/certify-fenced`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CertifyBody {
    /// The plane on whose hosts the service is certified to have stopped.
    pub plane: PlaneName,
    /// The fence that is certified: `lease.fence.index` of the group. Defaults to the current
    /// fence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
    /// How the operator knows that the service has stopped.
    #[serde(default)]
    pub reason: String,
}

/// The response to a command that needs another operator's approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AskedBody {
    /// The id of the approval request.
    pub ask: AskId,
    /// The URL of the approval request; also in `Location`.
    pub url: String,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct ReportBody {
    gateway: GatewayName,
    incarnation: Incarnation,
    groups: BTreeMap<GroupName, Epoch>,
    connections_failed: u64,
    /// Failed connections by group. Groups without any are omitted.
    #[serde(default)]
    lost: BTreeMap<GroupName, u64>,
    /// The outcomes of each group's connections since its route changed.
    #[serde(default)]
    traffic: BTreeMap<GroupName, Traffic>,
    /// For each group with `max_errors`, what its users get on each plane.
    #[serde(default)]
    users: BTreeMap<GroupName, Vec<Observation>>,
    /// For each group with users, what they have got since the process started.
    #[serde(default)]
    served: BTreeMap<GroupName, biplane_kernel::served::ServedReport>,
    /// For each held group whose running requests have finished, the ID of the hold.
    #[serde(default)]
    drained: BTreeMap<GroupName, u64>,
}

#[derive(Debug, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct HintBody {
    gateway: GatewayName,
    route: ServiceName,
    plane: PlaneName,
}

/// `POST /v1/groups/{name}/switch`.
pub(super) async fn switch(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let request = read_switch(&state, &principal, &name, payload).await?;
    command(&state, &principal, Action::Switch(request)).await
}

/// `POST /v1/groups/{name}/propose`.
pub(super) async fn propose(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let request = read_switch(&state, &principal, &name, payload).await?;
    let proposer = principal.role == AccessRole::Proposer;
    let request = SwitchRequest { proposed: true, proposer, ..request };
    command(&state, &principal, Action::Switch(request)).await
}

async fn read_switch(
    state: &ApiState,
    principal: &Caller,
    name: &str,
    payload: Payload,
) -> Result<SwitchRequest, Problem> {
    let group = group_name(state, name)?;
    let condition = if_match(&payload.headers)?;
    let body: SwitchBody = payload.json(BODY_BYTES).await?;
    let epoch = match condition {
        Condition::Tag(epoch) => Some(epoch),
        Condition::Any | Condition::Absent => body.epoch,
    };
    if condition == Condition::Absent && epoch.is_none() && !body.dry_run {
        let why = "a switch must name the group's current epoch";
        let next = "send back the ETag of GET /v1/groups/{name}, for example If-Match: \"1.7\"; or send If-Match: * for any epoch";
        return Err(Problem::new(ProblemKind::NoCondition, why, next));
    }
    if let (Some(a), Some(b)) = (epoch, body.epoch)
        && a != b
    {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            format!("If-Match says epoch {a}, the body says {b}"),
            "send one of them, or the same twice",
        ));
    }
    let accept_loss = accepted_loss(body.accept_loss.as_deref())?;
    if accept_loss.is_some() && body.kind != SwitchKind::Forced {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            "a planned switch never loses data: it waits for its target, or goes back",
            "leave `accept_loss` out, or send kind = forced",
        ));
    }
    if body.host_is_off && body.kind != SwitchKind::Forced {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            "a planned switch needs the old host, which hands over its last writes",
            "leave `host_is_off` out, or send kind = forced",
        ));
    }
    Ok(SwitchRequest {
        accept_loss,
        host_is_off: body.host_is_off,
        overrides: Arc::new(body.overrides),
        group,
        to: body.to,
        kind: body.kind,
        epoch,
        dry_run: body.dry_run,
        reason: reason(body.reason)?,
        idempotency_key: principal.key.clone(),
        proposed: false,
        proposer: false,
    })
}

/// Parses `accept_loss`, the data loss that the operator accepts.
pub(super) fn accepted_loss(text: Option<&str>) -> Result<Option<AcceptedLoss>, Problem> {
    let parsed = text.map(str::parse::<AcceptedLoss>).transpose();
    parsed.map_err(|why| {
        let next = "correct the value, and send the request again";
        Problem::new(ProblemKind::Unprocessable, format!("`accept_loss`: {why}"), next)
    })
}

/// `POST /v1/groups/{name}/certify-fenced`.
pub(super) async fn certify(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let CertifyBody { plane, fence, reason: why } = payload.json(BODY_BYTES).await?;
    let action = Action::Certify { group, plane, fence, reason: reason(why)? };
    command(&state, &principal, action).await
}

/// `POST /v1/groups/{name}/freeze`.
pub(super) async fn freeze_group(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let groups = vec![group];
    let body: FreezeBody = payload.json(BODY_BYTES).await?;
    let action = freeze(groups, body)?;
    command(&state, &principal, action).await
}

/// `POST /v1/freeze`: all groups.
pub(super) async fn freeze_all(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: FreezeBody = payload.json(BODY_BYTES).await?;
    let action = freeze(Vec::new(), body)?;
    command(&state, &principal, action).await
}

fn freeze(groups: Vec<GroupName>, body: FreezeBody) -> Result<Action, Problem> {
    let FreezeBody { on, reason: why, for_ms, abort } = body;
    let for_ms = span(on, for_ms)?;
    if abort && !on {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            "`abort` works only with a freeze, and this request ends one",
            "leave `abort` out, or send on = true",
        ));
    }
    Ok(Action::Freeze { groups, on, reason: reason(why)?, for_ms, abort })
}

/// Validates the duration of something that is switched `on`, or off.
fn span(on: bool, for_ms: Option<u64>) -> Result<Option<u64>, Problem> {
    if for_ms.is_some() && !on {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            "`for_ms` cannot be used when something is ended",
            "leave `for_ms` out",
        ));
    }
    for_ms.map(valid_span).transpose()
}

/// Accepts a duration above zero, and of at most a year.
fn valid_span(ms: u64) -> Result<u64, Problem> {
    if ms == 0 || ms > SPAN_MAX_MS {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            format!("`for_ms` is {ms}: it must be from 1 to {SPAN_MAX_MS}, a year"),
            "leave it out for no time limit",
        ));
    }
    Ok(ms)
}

/// `POST /v1/planes/{name}/drain`.
pub(super) async fn drain(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let DrainBody { on, reason: why, for_ms } = payload.json(BODY_BYTES).await?;
    let plane = plane_name(&state, &name)?;
    let for_ms = span(on, for_ms)?;
    let action = Action::Drain { plane, on, reason: reason(why)?, for_ms };
    command(&state, &principal, action).await
}

/// `POST /v1/sites/{name}/work`.
pub(super) async fn work(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let WorkBody { for_ms, reason: why } = payload.json(BODY_BYTES).await?;
    let site = biplane_model::SiteName::new(&name)
        .map_err(|_| super::read::no_such("site", &name, "/v1/status"))?;
    let action =
        Action::Work { site, for_ms: for_ms.map(valid_span).transpose()?, reason: reason(why)? };
    command(&state, &principal, action).await
}

/// `PUT /v1/gateways/{name}`.
pub(super) async fn report(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: ReportBody = payload.json(REPORT_BYTES).await?;
    reports_for_itself(&name, &body.gateway)?;
    let ReportBody {
        gateway,
        incarnation,
        groups,
        connections_failed,
        lost,
        traffic,
        users,
        served,
        drained,
    } = body;
    let mut report = GatewayReport {
        gateway,
        incarnation,
        groups,
        connections_failed,
        lost,
        traffic,
        users,
        served,
        drained,
        credential: None,
    };
    let view = local_view(&state)?;
    report_scope::check_name(&principal, &view, &report.gateway)?;
    report_scope::limit_report(&principal, &mut report);
    queued_or_busy(state.backend.gateway(report)).map(|response| marked_if_cut_off(response, &view))
}

/// `POST /v1/gateways/{name}/remove`.
pub(super) async fn remove_gateway(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let name = GatewayName::new(&name)
        .map_err(|_| super::read::no_such("gateway", &name, "/v1/gateways"))?;
    command(&state, &principal, Action::RemoveGateway { name, reason: reason(why)? }).await
}

/// `POST /v1/hints`.
pub(super) async fn hint(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let HintBody { gateway, route, plane } = payload.json(BODY_BYTES).await?;
    if !report_scope::covers_route(&principal, &*local_view(&state)?, &route) {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    queued_or_busy(state.backend.hint(DataPlaneHint { gateway, route, plane }))
}

/// Refuses a report whose path and body name different gateways.
pub(super) fn reports_for_itself(in_path: &str, in_body: &GatewayName) -> Result<(), Problem> {
    if in_body.as_str() == in_path {
        return Ok(());
    }
    Err(Problem::new(
        ProblemKind::Unprocessable,
        format!("the path says gateway `{in_path}`, the body says `{in_body}`"),
        "send the same name in both: a gateway may only report for itself",
    ))
}

pub(super) fn queued_or_busy(taken: bool) -> Result<Response, Problem> {
    if taken {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let why = "this controller's queue is full";
    Err(Problem::new(
        ProblemKind::Busy,
        why,
        "try again in a second, or send it to another controller",
    ))
}

/// Tells the sender of a report if this node has no quorum. The report then does not reach the
/// leader, which would soon take its sender for lost.
pub(super) fn marked_if_cut_off(mut response: Response, view: &View) -> Response {
    if !view.in_quorum {
        response.headers_mut().insert(STALE, HeaderValue::from_static("true"));
    }
    response
}

pub(super) fn group_name(state: &ApiState, name: &str) -> Result<GroupName, Problem> {
    GroupName::new(name).map_err(|_| no_such_group(name, cluster(state).as_deref()))
}

/// Parses the plane name in a request path.
pub(super) fn plane_name(state: &ApiState, name: &str) -> Result<PlaneName, Problem> {
    PlaneName::new(name).map_err(|_| no_such_plane(name, cluster(state).as_deref()))
}

/// Returns the state that this node published last, however old.
pub(super) fn local_view(state: &ApiState) -> Result<Arc<View>, Problem> {
    state.backend.view().borrow().clone().ok_or_else(just_started)
}

pub(super) fn just_started() -> Problem {
    let why = "this controller has no configuration yet: it has just started";
    Problem::new(ProblemKind::Unavailable, why, "ask another controller, or try again")
}

/// Returns the configuration that this node published last.
fn cluster(state: &ApiState) -> Option<Arc<Cluster>> {
    state.backend.view().borrow().as_ref().and_then(|view| view.cluster.clone())
}

/// Sends a command to the kernel and converts its reply to an HTTP response.
pub(super) async fn command(
    state: &ApiState,
    principal: &Caller,
    action: Action,
) -> Result<Response, Problem> {
    answer(reply(state, principal, action).await?)
}

pub(super) fn answer(reply: Reply) -> Result<Response, Problem> {
    match reply {
        Reply::Accepted { switchover, repeated } => accepted(switchover, repeated),
        Reply::Done | Reply::Read(_) => Ok(StatusCode::NO_CONTENT.into_response()),
        Reply::Asked { ask } => approval_required(ask),
        Reply::Drill { drill } => begun(drill),
        Reply::Evacuation { evacuation } => super::evacuation::begun(evacuation),
        Reply::Shift { shift } => super::shift::begun(shift),
        Reply::Configured { version, changed } => configured(version, changed),
        Reply::ConfigPlan(plan) => rendered(StatusCode::OK, &plan),
        Reply::Plan(plan) => rendered(StatusCode::OK, &plan),
        Reply::Leases { refused } => rendered(StatusCode::OK, &LeasesBody::from(refused)),
        Reply::Renewed(answers) => rendered(StatusCode::OK, &answers),
        Reply::Refused(refusal) => Err(refusal.into()),
        Reply::Unknown { settle } => Err(Problem::unknown_outcome(&settle)),
    }
}

fn approval_required(ask: AskId) -> Result<Response, Problem> {
    let url = format!("/v1/asks/{ask}");
    accepted_at(&url.clone(), &AskedBody { ask, url })
}

fn accepted(switchover: String, repeated: bool) -> Result<Response, Problem> {
    let url = format!("/v1/switchovers/{switchover}");
    accepted_at(&url.clone(), &AcceptedBody { switchover, repeated, url })
}

/// Builds a 202 response for a command that is in the log and can be followed at `url`.
pub(super) fn accepted_at<T: Serialize>(url: &str, body: &T) -> Result<Response, Problem> {
    let location = HeaderValue::from_str(url);
    let mut response = rendered(StatusCode::ACCEPTED, body)?;
    if let Ok(location) = location {
        response.headers_mut().insert(header::LOCATION, location);
    }
    Ok(response)
}

pub(super) fn rendered<T: Serialize>(status: StatusCode, value: &T) -> Result<Response, Problem> {
    let json = serde_json::to_vec(value).map_err(|error| {
        Problem::new(ProblemKind::Internal, error.to_string(), "report this with the log")
    })?;
    Ok(json_bytes(status, json.into()))
}
