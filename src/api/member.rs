//! `/v1/members/changes`: replaces or moves a controller.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{MemberWish, NewFile};
use biplane_model::MemberId;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::alarm::ReasonBody;
use super::caller::Caller;
use super::command::command;
use super::config::{checked, one_at_a_time};
use super::extract::{Payload, reason};
use super::limits::{BODY_BYTES, CONFIG_BYTES};
use super::problem::{Problem, ProblemKind};
use super::read::ReadState;

/// Body of `POST /v1/members/changes`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReplaceBody {
    /// The version of the active configuration.
    pub version: u64,
    /// The active cluster file, with the new controller in the place of the old one.
    pub text: String,
    /// Keep the new controller a learner until it is promoted.
    #[serde(default)]
    pub hold: bool,
    /// Allow the replacement of a controller that still responds.
    #[serde(default)]
    pub living: bool,
    /// Accept that the new controller shares its site with another.
    #[serde(default)]
    pub accept_site: bool,
    /// The reason for the replacement.
    #[serde(default)]
    pub reason: String,
}

/// Body of `POST /v1/members/move`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MoveBody {
    /// The version of the active configuration.
    pub version: u64,
    /// The active cluster file, with the controller's new addresses.
    pub text: String,
    /// The controller's id.
    pub member: MemberId,
    /// The reason for the move.
    #[serde(default)]
    pub reason: String,
}

/// `GET /v1/members/changes`.
pub(super) async fn changes(
    State(state): State<Arc<ApiState>>,
    seen: ReadState,
) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    let lineage = state.backend.lineage();
    seen.answer(move |_, now| {
        view.member_changes(now, lineage).ok_or_else(|| {
            let next = "wait for the first leader: see GET /v1/status";
            Problem::new(ProblemKind::Unavailable, "the cluster has no configuration yet", next)
        })
    })
    .await
}

async fn new_file(state: &ApiState, base: u64, text: String) -> Result<NewFile, Problem> {
    let (text, (cluster, _)) = checked(state, text).await?;
    Ok(NewFile { base, text, cluster: Box::new(cluster) })
}

/// `POST /v1/members/changes`.
pub(super) async fn replace(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let _turn = one_at_a_time(&state)?;
    let ReplaceBody { version, text, hold, living, accept_site, reason: why } =
        payload.json(CONFIG_BYTES).await?;
    let file = new_file(&state, version, text).await?;
    let change = MemberWish::Replace { file, hold, living, accept_site };
    command(&state, &principal, Action::Members { wish: change, reason: reason(why)? }).await
}

/// `POST /v1/members/move`.
pub(super) async fn relocate(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let _turn = one_at_a_time(&state)?;
    let MoveBody { version, text, member, reason: why } = payload.json(CONFIG_BYTES).await?;
    let change = MemberWish::Move { file: new_file(&state, version, text).await?, member };
    command(&state, &principal, Action::Members { wish: change, reason: reason(why)? }).await
}

/// `POST /v1/members/changes/promote`.
pub(super) async fn promote(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let change = MemberWish::Promote {};
    command(&state, &principal, Action::Members { wish: change, reason: reason(why)? }).await
}

/// `POST /v1/members/changes/cancel`.
pub(super) async fn cancel(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let ReasonBody { reason: why } = payload.json(BODY_BYTES).await?;
    let change = MemberWish::Cancel {};
    command(&state, &principal, Action::Members { wish: change, reason: reason(why)? }).await
}
