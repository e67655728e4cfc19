//! `/v1/backup` and `/v1/upgrade`.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{Backup, Ledger};
use biplane_model::MemberName;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::command;
use super::extract::Payload;
use super::limits::BODY_BYTES;
use super::problem::{Problem, ProblemKind};
use super::read::{ReadState, internal};

/// Body of `POST /v1/upgrade/finish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FinishBody {
    /// The ruleset to put in force. Every controller must support it.
    pub ruleset: u32,
    /// Controllers that are lost, and so cannot report which rulesets they support.
    #[serde(default)]
    pub lost: BTreeSet<MemberName>,
}

/// `GET /v1/backup`.
pub(super) async fn backup(
    State(state): State<Arc<ApiState>>,
    seen: ReadState,
) -> Result<Response, Problem> {
    let backup = Backup::of(Ledger::clone(&seen.view().ledger), state.backend.wall());
    let backup = backup.ok_or_else(|| {
        let next = "start a majority of the controllers, and try again";
        Problem::new(ProblemKind::Unavailable, "the cluster has no configuration yet", next)
    })?;
    let packed = tokio::task::spawn_blocking(move || backup.to_bytes()).await;
    let mut response = seen.with(packed.map_err(|error| internal(&error.to_string()))?, None);
    let binary = HeaderValue::from_static("application/octet-stream");
    response.headers_mut().insert(header::CONTENT_TYPE, binary);
    Ok(response)
}

/// `GET /v1/upgrade`.
pub(super) async fn upgrade(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, now| Ok(view.upgrade_status(now))).await
}

/// `POST /v1/upgrade/finish`.
pub(super) async fn finish(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let FinishBody { ruleset, lost } = payload.json(BODY_BYTES).await?;
    command(&state, &principal, Action::FinishUpgrade { ruleset, lost }).await
}
