//! `/v1/asks` and `/v1/alarms`: approval requests (asks) and alarms, which wait for an operator.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_model::{AlarmId, AskId};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::command;
use super::extract::{Named, Payload, reason};
use super::limits::BODY_BYTES;
use super::problem::Problem;
use super::read::{ReadState, no_such};

/// Body of a request that takes only a reason, such as approving a request or acknowledging an
/// alarm.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReasonBody {
    /// The reason for the action, or what is being done about an alarm.
    #[serde(default)]
    pub reason: String,
}

/// `GET /v1/asks`.
pub(super) async fn asks(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.asks())).await
}

/// `GET /v1/asks/{id}`.
pub(super) async fn ask(Named(id): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let known = id.parse::<AskId>().ok().and_then(|id| view.ask(id));
        known.ok_or_else(|| no_such("ask", &id, "/v1/asks"))
    })
    .await
}

/// `GET /v1/alarms`.
pub(super) async fn alarms(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.alarms())).await
}

/// `POST /v1/asks/{id}/approve`.
pub(super) async fn approve(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(id): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    answer(&state, &principal, &id, payload, true).await
}

/// `POST /v1/asks/{id}/deny`.
pub(super) async fn deny(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(id): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    answer(&state, &principal, &id, payload, false).await
}

async fn answer(
    state: &ApiState,
    principal: &Caller,
    id: &str,
    payload: Payload,
    approve: bool,
) -> Result<Response, Problem> {
    let body: ReasonBody = payload.json(BODY_BYTES).await?;
    let ask: AskId = id.parse().map_err(|_| no_such("ask", id, "/v1/asks"))?;
    let action = Action::Answer { ask, approve, reason: reason(body.reason)? };
    command(state, principal, action).await
}

/// `POST /v1/alarms/{id}/ack`.
pub(super) async fn acknowledge(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(id): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let body: ReasonBody = payload.json(BODY_BYTES).await?;
    let alarm: AlarmId = id.parse().map_err(|_| no_such("alarm", &id, "/v1/alarms"))?;
    let action = Action::Acknowledge { alarm, reason: reason(body.reason)? };
    command(&state, &principal, action).await
}
