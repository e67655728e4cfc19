//! `/v1/evacuations`: moves all groups off a plane.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{Action, View};
use biplane_kernel::ledger::limits::{EVACUATION_WATCH, EVACUATION_WATCH_MAX};
use biplane_kernel::ledger::{RefusalReason, STANDBY_SINCE};
use biplane_kernel::switchover::Kind;
use biplane_model::{EvacuationId, GroupName, PlaneName, whole_ms};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::alarm::ReasonBody;
use super::caller::Caller;
use super::command::{accepted_at, command, local_view, plane_name, rendered};
use super::extract::{Named, Payload, reason, within};
use super::limits::BODY_BYTES;
use super::move_order::MoveOrder;
use super::problem::Problem;
use super::read::{LAST, ReadState, confirmed, no_such, no_such_plane};

/// Default number of groups that leave a plane at a time in an evacuation.
const AT_ONCE: u32 = 10;
/// Maximum number of warnings in the dry run of an evacuation.
const WARNINGS: usize = 100;

/// Body of `POST /v1/planes/{name}/evacuate`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct EvacuateBody {
    /// The number of groups that move at a time. Defaults to 10; at most 500.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 500)))]
    pub at_once: Option<u32>,
    /// The evacuation stops if users are served worse, until this many milliseconds after its last move.
    /// Defaults to 30,000. With 0, it never stops by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(max = 86_400_000)))]
    pub watch_ms: Option<u64>,
    /// Report what would happen, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The reason for the evacuation.
    #[serde(default)]
    pub reason: String,
}

/// The result of a dry run, with advice from the dependency graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EvacuationPlan {
    /// The plane that would be evacuated, and excluded as a target.
    pub plane: PlaneName,
    /// Groups that would leave the plane.
    pub leave: BTreeSet<GroupName>,
    /// Groups that would stay, each with the reason.
    pub stay: BTreeMap<GroupName, String>,
    /// Reasons why the evacuation cannot begin at present. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub obstacles: Vec<String>,
    /// Warnings for the operator, for example that a frozen group would leave too. Absent if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    #[serde(flatten)]
    pub advice: MoveOrder,
}

/// The response to an evacuation request that was logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EvacuationBegun {
    /// The id of the evacuation.
    pub evacuation: EvacuationId,
    /// The URL of the evacuation; also in `Location`.
    pub url: String,
}

/// `GET /v1/evacuations`.
pub(super) async fn evacuations(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let kept = view.ledger.evacuations().values().rev();
        Ok(kept.map(|it| it.shown()).collect::<Vec<_>>())
    })
    .await
}

/// `GET /v1/evacuations/{id}`; `last` is the newest.
pub(super) async fn evacuation(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let kept = view.ledger.evacuations();
        let newest = || kept.keys().next_back().copied();
        let wanted: Option<EvacuationId> = if id == LAST { newest() } else { id.parse().ok() };
        let found = wanted.and_then(|id| kept.get(&id)).map(|it| it.shown());
        found.ok_or_else(|| no_such("evacuation", &id, "/v1/evacuations"))
    })
    .await
}

/// `POST /v1/planes/{name}/evacuate`.
pub(super) async fn begin(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let EvacuateBody { at_once, watch_ms, dry_run, reason: why } = payload.json(BODY_BYTES).await?;
    let plane = plane_name(&state, &name)?;
    let at_once = at_once.unwrap_or(AT_ONCE);
    within("at_once", at_once.into(), 1, 500)?;
    within("watch_ms", watch_ms.unwrap_or(0), 0, whole_ms(EVACUATION_WATCH_MAX))?;
    let reason = reason(why)?;
    if dry_run {
        let view = confirmed(&state, principal.name.to_string(), Action::Read).await?;
        return rendered(StatusCode::OK, &plan(&view, plane)?);
    }
    let can_watch = local_view(&state).is_ok_and(|view| view.ledger.ruleset() >= STANDBY_SINCE);
    let action = match watch_ms.or_else(|| can_watch.then(|| whole_ms(EVACUATION_WATCH))) {
        None | Some(0) => Action::Evacuate { plane, at_once, reason },
        Some(watch_ms) => Action::EvacuateWatching { plane, at_once, watch_ms, reason },
    };
    command(&state, &principal, action).await
}

fn plan(view: &View, plane: PlaneName) -> Result<EvacuationPlan, Problem> {
    if view.cluster.as_ref().is_none_or(|config| config.plane_index(&plane).is_none()) {
        return Err(no_such_plane(plane.as_str(), view.cluster.as_deref()));
    }
    let ledger = &view.ledger;
    let mut leave = BTreeSet::new();
    let mut stay = BTreeMap::new();
    let to = view.cluster.as_ref().and_then(|config| config.other_plane(&plane));
    for (group, why) in ledger.evacuation_plan(&plane) {
        match why.or_else(|| view.unreachable(&group, to?)) {
            Some(why) => drop(stay.insert(group, why)),
            None => drop(leave.insert(group)),
        }
    }
    let against = ledger.against_evacuation(&plane);
    let obstacles = against.iter().flat_map(RefusalReason::each).collect();
    let warnings = leave.iter().flat_map(|group| {
        to.map(|to| ledger.passed_over(group, to, Kind::Planned)).unwrap_or_default()
    });
    let capacity: BTreeSet<_> =
        leave.iter().filter_map(|group| view.capacity_warning(group, to?)).collect();
    let warnings = warnings
        .map(|it| it.to_string())
        .chain(to.into_iter().flat_map(|to| view.open_findings(to)))
        .chain(capacity)
        .take(WARNINGS)
        .collect();
    let site = view.cluster.as_ref().and_then(|config| config.plane_site(&plane));
    let advice = site.map(|site| MoveOrder::new(&view.dependencies().edges, &leave, site));
    Ok(EvacuationPlan {
        plane,
        leave,
        stay,
        obstacles,
        warnings,
        advice: advice.unwrap_or_default(),
    })
}

/// Builds the response to an evacuation request that was logged.
pub(super) fn begun(evacuation: EvacuationId) -> Result<Response, Problem> {
    let url = format!("/v1/evacuations/{evacuation}");
    accepted_at(&url.clone(), &EvacuationBegun { evacuation, url })
}

/// `POST /v1/evacuations/abort`.
pub(super) async fn abort(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    command(&state, &principal, Action::AbortEvacuation { reason: reason(why)? }).await
}

/// `POST /v1/evacuations/back`.
pub(super) async fn back(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    command(&state, &principal, Action::ReturnEvacuation { reason: reason(why)? }).await
}
