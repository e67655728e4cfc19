//! `/v1/switchovers/{id}/{what}`: an operator retries, skips, aborts, pauses or resumes a
//! switchover.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::switchover::Intervention;
use biplane_model::SwitchoverId;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::{accepted_loss, command};
use super::extract::{Named, Payload, reason};
use super::limits::BODY_BYTES;
use super::problem::{Problem, ProblemKind};
use super::read::no_such;

/// Body of `POST /v1/switchovers/{id}/{retry|skip|abort|pause|resume}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct InterveneBody {
    /// For skipping the wait for a target that lags behind: how much written data may be lost. A
    /// whole number with `ms`, `s`, `m` or `h`, or `any`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<String>,
    /// The reason for the intervention.
    #[serde(default)]
    pub reason: String,
}

macro_rules! handlers {
    ($($name:ident = $what:ident;)*) => {$(
        pub(super) async fn $name(
            State(state): State<Arc<ApiState>>,
            principal: Caller,
            Named(id): Named,
            payload: Payload,
        ) -> Result<Response, Problem> {
            intervene(&state, &principal, &id, payload, Intervention::$what).await
        }
    )*};
}

handlers! {
    retry = Retry;
    skip = Skip;
    abort = Abort;
    pause = Pause;
    resume = Resume;
}

async fn intervene(
    state: &ApiState,
    principal: &Caller,
    id: &str,
    payload: Payload,
    what: Intervention,
) -> Result<Response, Problem> {
    let body: InterveneBody = payload.json(BODY_BYTES).await?;
    let none = || no_such("switchover", id, "/v1/switchovers");
    let switchover: SwitchoverId = id.parse().map_err(|_| none())?;
    let accept_loss = accepted_loss(body.accept_loss.as_deref())?;
    if accept_loss.is_some() && what != Intervention::Skip {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            format!("{what} accepts no loss"),
            "leave `accept_loss` out, or skip",
        ));
    }
    let action = Action::Intervene { switchover, what, accept_loss, reason: reason(body.reason)? };
    command(state, principal, action).await
}
