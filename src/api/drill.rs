//! `/v1/drills`: planned tests of a failover.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{Action, DrillRequest};
use biplane_kernel::drill::{DrillKind, FaultRequest, limits};
use biplane_model::{DrillId, GroupName, RuleName, whole_ms};
use serde::{Deserialize, Serialize};

use super::alarm::ReasonBody;
use super::caller::Caller;
use super::command::{accepted_at, command, rendered};
use super::extract::{Named, Payload, reason, within};
use super::limits::{BODY_BYTES, SPAN_MAX_MS};
use super::listing::{Listing, Newest};
use super::problem::{Problem, ProblemKind};
use super::read::{LAST, ReadState, confirmed, no_such, no_such_group};
use super::{ApiState, scope};

/// Body of `POST /v1/drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DrillBody {
    /// The group to drill.
    pub group: GroupName,
    /// The kind of drill.
    #[serde(default)]
    pub kind: DrillKind,
    /// Milliseconds within which the other plane must serve users. If it takes longer, the drill
    /// fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 31_536_000_000_u64)))]
    pub goal_ms: Option<u64>,
    /// Milliseconds for which the group stays on the other plane. Defaults to a minute; at most a
    /// week.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(max = 604_800_000_u64)))]
    pub stay_ms: Option<u64>,
    /// Names of the safety rules to override. The record lists those that were broken.
    #[serde(default, rename = "override", skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// For `errors` and `delay`: the percentage of the active plane's requests that is affected.
    /// Defaults to 100 for `delay`, and for `errors` to 20 or twice `max_errors`, whichever is more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 100)))]
    pub percent: Option<u8>,
    /// For `delay`: the milliseconds by which requests are delayed. Defaults to 500.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 60_000)))]
    pub delay_ms: Option<u64>,
    /// For `errors` and `delay`: the milliseconds after which the fault ends in any case. Defaults
    /// to one minute for `errors` and five for `delay`, or to `goal_ms` if that is longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1_000, max = 900_000)))]
    pub for_ms: Option<u64>,
    /// Report what would happen, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The reason for the drill.
    #[serde(default)]
    pub reason: String,
}

impl DrillBody {
    /// Returns the request for a drill of `group` with all defaults.
    pub fn new(group: GroupName) -> Self {
        Self {
            group,
            kind: DrillKind::default(),
            goal_ms: None,
            stay_ms: None,
            overrides: BTreeSet::new(),
            percent: None,
            delay_ms: None,
            for_ms: None,
            dry_run: false,
            reason: String::new(),
        }
    }
}

/// The response to a drill request that was logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillBegun {
    /// The id of the drill. Its record has the outcome, which may be a refusal.
    pub drill: DrillId,
    /// The URL of the drill; also in `Location`.
    pub url: String,
}

/// `GET /v1/drills`.
pub(super) async fn drills(Listing(newest, seen): Listing<Newest>) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(Vec::from_iter(newest.of(&view, view.drills(), |it| &it.group))))
        .await
}

/// `GET /v1/drills/{id}`; `last` is the newest.
pub(super) async fn drill(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let newest = || view.ledger.drills().kept.keys().next_back().copied();
        let wanted = if id == LAST { newest() } else { id.parse().ok() };
        wanted.and_then(|id| view.drill(id)).ok_or_else(|| no_such("drill", &id, "/v1/drills"))
    })
    .await
}

/// `POST /v1/drills`.
pub(super) async fn begin(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: DrillBody = payload.json(BODY_BYTES).await?;
    let fault = fault_of(&body)?;
    let DrillBody { group, kind, goal_ms, stay_ms, overrides, dry_run, reason: why, .. } = body;
    let usual = whole_ms(limits::STAY);
    let longest = whole_ms(limits::STAY_MAX);
    let stay_ms = stay_ms.unwrap_or(usual);
    within("stay_ms", stay_ms, 0, longest)?;
    within("goal_ms", goal_ms.unwrap_or(1), 1, SPAN_MAX_MS)?;
    let reason = reason(why)?;
    let request = DrillRequest { group, kind, goal_ms, stay_ms, overrides, fault, reason };
    if dry_run {
        scope::check(&state, &principal, &Action::Drill(request.clone()))?;
        let view = confirmed(&state, principal.name.to_string(), Action::Read).await?;
        let unknown = || no_such_group(request.group.as_str(), view.cluster.as_deref());
        let plan = view.plan_of(&request).ok_or_else(unknown)?;
        return rendered(StatusCode::OK, &plan);
    }
    command(&state, &principal, Action::Drill(request)).await
}

/// Checks the values that describe a fault.
fn fault_of(body: &DrillBody) -> Result<FaultRequest, Problem> {
    let DrillBody { kind, percent, delay_ms, for_ms, .. } = *body;
    within("percent", percent.map_or(1, u64::from), 1, 100)?;
    within("delay_ms", delay_ms.unwrap_or(1), 1, whole_ms(limits::DELAY_MAX))?;
    within("for_ms", for_ms.unwrap_or(1_000), 1_000, whole_ms(limits::FAULT_MAX))?;
    let fault = FaultRequest { percent, delay_ms, for_ms };
    if (!kind.injects() && !fault.is_default()) || (kind != DrillKind::Delay && delay_ms.is_some())
    {
        let what = format!("these values of a fault do not fit a drill of the kind `{kind}`");
        let next = "a percentage and a duration need the kind `errors` or `delay`, and a delay needs the kind `delay`";
        return Err(Problem::new(ProblemKind::Unprocessable, what, next));
    }
    Ok(fault)
}

/// Builds the response to a drill request that was logged.
pub(super) fn begun(drill: DrillId) -> Result<Response, Problem> {
    let url = format!("/v1/drills/{drill}");
    accepted_at(&url.clone(), &DrillBegun { drill, url })
}

/// `POST /v1/drills/{id}/abort`.
pub(super) async fn abort(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(id): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let none = || no_such("drill", &id, "/v1/drills");
    let drill: DrillId = id.parse().map_err(|_| none())?;
    command(&state, &principal, Action::AbortDrill { drill, reason: reason(why)? }).await
}
