//! The commands on a group's database: rejoin, maintenance, restart and rebuild.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::lease::OrderWish;
use biplane_model::{DATABASE_TEXT, PlaneName};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::{command, group_name, plane_name};
use super::extract::{Named, Payload, reason};
use super::limits::{BODY_BYTES, MAINTENANCE_MAX_MS};
use super::problem::{Problem, ProblemKind};

/// Body of `POST /v1/groups/{name}/rejoin`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RejoinBody {
    /// The id of the fork, from `database.servers` of the group. The permission covers no other
    /// fork.
    pub fork: String,
    /// The reason for the permission.
    #[serde(default)]
    pub reason: String,
}

/// `POST /v1/groups/{name}/rejoin`.
pub(super) async fn rejoin(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let RejoinBody { fork, reason: why } = payload.json(BODY_BYTES).await?;
    if fork.len() > DATABASE_TEXT {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            format!("`fork` is longer than {DATABASE_TEXT} bytes"),
            "send the id that GET /v1/groups/{name} shows",
        ));
    }
    command(&state, &principal, Action::Rejoin { group, fork, reason: reason(why)? }).await
}

/// Body of `POST /v1/groups/{name}/maintenance`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MaintenanceBody {
    /// True to begin or change the maintenance. False ends it, or calls off a restart or rebuild.
    pub on: bool,
    /// The plane of the server. Absent for both servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// The duration in milliseconds. Required if `on` is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 604_800_000)))]
    pub for_ms: Option<u64>,
    /// The reason for the change.
    #[serde(default)]
    pub reason: String,
}

/// Body of `POST /v1/groups/{name}/restart-standby` and `rebuild-standby`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct StandbyBody {
    /// The reason for the order.
    #[serde(default)]
    pub reason: String,
}

/// `POST /v1/groups/{name}/maintenance`.
pub(super) async fn maintain(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    let group = group_name(&state, &name)?;
    let MaintenanceBody { on, plane, for_ms, reason: why } = payload.json(BODY_BYTES).await?;
    let plane = plane.map(|it| plane_name(&state, it.as_str())).transpose()?;
    let wish = match (on, for_ms) {
        (true, Some(for_ms @ 1..=MAINTENANCE_MAX_MS)) => OrderWish::Maintain { plane, for_ms },
        (false, None) if plane.is_none() => OrderWish::End,
        (true, _) => {
            let what = "a maintenance needs an end within seven days";
            let next = format!("send `for_ms`, from 1 to {MAINTENANCE_MAX_MS}");
            return Err(Problem::new(ProblemKind::Unprocessable, what, next));
        }
        (false, _) => {
            let what = "a maintenance ends at once, and for both servers";
            let next = "leave `for_ms` and `plane` out";
            return Err(Problem::new(ProblemKind::Unprocessable, what, next));
        }
    };
    command(&state, &principal, Action::Order { group, wish, reason: reason(why)? }).await
}

/// `POST /v1/groups/{name}/restart-standby`.
pub(super) async fn restart(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    order(&state, &principal, &name, payload, OrderWish::Restart).await
}

/// `POST /v1/groups/{name}/rebuild-standby`.
pub(super) async fn rebuild(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
    payload: Payload,
) -> Result<Response, Problem> {
    order(&state, &principal, &name, payload, OrderWish::Rebuild).await
}

async fn order(
    state: &Arc<ApiState>,
    principal: &Caller,
    name: &str,
    payload: Payload,
    wish: OrderWish,
) -> Result<Response, Problem> {
    let group = group_name(state, name)?;
    let StandbyBody { reason: why } = payload.json(BODY_BYTES).await?;
    command(state, principal, Action::Order { group, wish, reason: reason(why)? }).await
}
