//! `/v1/site-drills`: the drills of a whole plane, and the reports of the agents that make their cut.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{Action, Response as Reply};
use biplane_kernel::drill::{CrossingReport, SiteDrillKind, SiteDrillWish, limits};
use biplane_model::{PlaneName, whole_ms};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::{Caller, reply};
use super::command::{
    accepted_at, answer, just_started, local_view, marked_if_cut_off, plane_name, queued_or_busy,
    rendered,
};
use super::drill::DrillBegun;
use super::extract::{Named, Payload, reason, within};
use super::limits::{BODY_BYTES, REPORT_BYTES};
use super::problem::{Problem, ProblemKind};
use super::read::{LAST, ReadState, confirmed, no_such, no_such_plane};

/// Body of `POST /v1/site-drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SiteDrillBody {
    /// The kind of drill.
    pub kind: SiteDrillKind,
    /// The plane to test. Defaults to the one with fewer groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// The length of the test in milliseconds. Defaults to one minute for `isolation` and ten for
    /// `site`. At most an hour under a cut, and otherwise a week.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 10_000, max = 604_800_000_u64)))]
    pub stay_ms: Option<u64>,
    /// For `site`: the milliseconds for which 10 % and then 50 % of the users are kept on the plane.
    /// Defaults to 15,000. With 0, each group moves at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(max = 3_600_000)))]
    pub step_ms: Option<u64>,
    /// For `site`: also cut the plane off from the other one during the test.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
    /// Report what would happen, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The reason for the drill.
    #[serde(default)]
    pub reason: String,
}

/// `GET /v1/site-drills`.
pub(super) async fn all(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        Ok(Vec::from_iter(view.ledger.site_drills().values().rev().map(|it| it.shown())))
    })
    .await
}

/// `GET /v1/site-drills/{id}`; `last` is the newest.
pub(super) async fn one(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let kept = view.ledger.site_drills();
        let wanted = if id == LAST { kept.keys().next_back().copied() } else { id.parse().ok() };
        let found = wanted.and_then(|id| kept.get(&id)).map(|it| it.shown());
        found.ok_or_else(|| no_such("drill", &id, "/v1/site-drills"))
    })
    .await
}

/// `POST /v1/site-drills`.
pub(super) async fn begin(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: SiteDrillBody = payload.json(BODY_BYTES).await?;
    let usual = SiteDrillWish::of(body.kind);
    let wish = SiteDrillWish {
        kind: body.kind,
        plane: body.plane.map(|plane| plane_name(&state, plane.as_str())).transpose()?,
        stay_ms: body.stay_ms.unwrap_or(usual.stay_ms),
        step_ms: body.step_ms.unwrap_or(usual.step_ms),
        cuts: body.cut || usual.cuts,
        reason: reason(body.reason)?,
    };
    within(
        "stay_ms",
        wish.stay_ms,
        whole_ms(limits::SITE_STAY_MIN),
        whole_ms(wish.longest_stay()),
    )?;
    within("step_ms", wish.step_ms, 0, whole_ms(limits::SITE_STEP_MAX))?;
    if body.dry_run {
        let view = confirmed(&state, principal.name.to_string(), Action::Read).await?;
        let unknown = |plane: &PlaneName| no_such_plane(plane.as_str(), view.cluster.as_deref());
        let plan = view
            .site_drill_plan(&wish)
            .map_err(|_| wish.plane.as_ref().map_or_else(just_started, unknown))?;
        return rendered(StatusCode::OK, &plan);
    }
    match reply(&state, &principal, Action::SiteDrill(wish)).await? {
        Reply::Drill { drill } => {
            let url = format!("/v1/site-drills/{drill}");
            accepted_at(&url.clone(), &DrillBegun { drill, url })
        }
        other => answer(other),
    }
}

/// `GET /v1/dependencies`.
pub(super) async fn dependencies(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.dependencies())).await
}

/// `PUT /v1/agents/{name}/crossings`. A cut affects every group on the host, so the token must cover all.
pub(super) async fn report(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let report: CrossingReport = payload.json(REPORT_BYTES).await?;
    super::scope::check_all(&state, &principal)?;
    if report.agent.as_str() != name {
        let what = format!("the report is that of `{}`, but the path names `{name}`", report.agent);
        return Err(Problem::new(ProblemKind::Unprocessable, what, "use the same name in both"));
    }
    let view = local_view(&state)?;
    let config = view.cluster.as_deref().ok_or_else(just_started)?;
    let order = view.cut_order(&report.plane);
    let order = order.ok_or_else(|| no_such_plane(report.plane.as_str(), Some(config)))?;
    queued_or_busy(state.backend.crossings(report))?;
    rendered(StatusCode::OK, &order).map(|response| marked_if_cut_off(response, &view))
}
