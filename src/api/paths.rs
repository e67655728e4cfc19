//! Readiness, and the reports of gateways and drivers about their paths to the planes.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::CarrierReport;
use biplane_model::GroupName;

use super::caller::Caller;
use super::command::{
    just_started, local_view, marked_if_cut_off, queued_or_busy, rendered, reports_for_itself,
};
use super::extract::{Named, Payload};
use super::limits::REPORT_BYTES;
use super::problem::Problem;
use super::read::{ReadState, no_such_group};
use super::{ApiState, report_scope};

/// `GET /v1/readiness`.
pub(super) async fn all(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, now| Ok(view.readiness(now))).await
}

/// `GET /v1/readiness/{name}`.
pub(super) async fn one(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, now| {
        let readiness = GroupName::new(&name).ok().and_then(|it| view.group_readiness(now, &it));
        readiness.ok_or_else(|| no_such_group(&name, view.cluster.as_deref()))
    })
    .await
}

/// `PUT /v1/gateways/{name}/paths`.
pub(super) async fn report(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let mut report: CarrierReport = payload.json(REPORT_BYTES).await?;
    reports_for_itself(&name, &report.gateway)?;
    let view = local_view(&state)?;
    report_scope::check_name(&principal, &view, &report.gateway)?;
    report_scope::limit_paths(&principal, &view, &mut report);
    let checks = view.carrier_checks(&report).ok_or_else(just_started)?;
    queued_or_busy(state.backend.paths(report))?;
    rendered(StatusCode::OK, &checks).map(|response| marked_if_cut_off(response, &view))
}
