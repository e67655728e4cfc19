//! `/v1/groups/{name}/rejoin`: an operator lets a forked database server discard its transactions.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_model::DATABASE_TEXT;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::{command, group_name, reaches};
use super::extract::{Named, Payload, reason};
use super::limits::BODY_BYTES;
use super::problem::{Problem, ProblemKind};

/// Body of `POST /v1/groups/{name}/rejoin`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
    reaches(&principal, &group)?;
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
