//! What a gateway tells of the zones' names: a controller that no other one reaches follows them by way of it.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{NameTable, Offer};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::command::rendered;
use super::extract::Payload;
use super::limits::REPORT_BYTES;
use super::problem::Problem;

/// Body of `PUT /v1/gateways/{name}/names`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NamesBody {
    /// The revision of the table that the gateway has from a controller that is in touch.
    pub revision: u64,
    /// The whole table, for a controller that said that it wants it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<NameTable>,
}

/// The answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct NamesWanted {
    /// Whether this controller is out of touch and knows an older table.
    pub wanted: bool,
    /// Whether to ask again soon: it knows an older table, and is in touch as far as it knows.
    #[serde(default)]
    pub again: bool,
}

/// `PUT /v1/gateways/{name}/names`.
pub(super) async fn names(
    State(state): State<Arc<ApiState>>,
    payload: Payload,
) -> Result<Response, Problem> {
    let NamesBody { revision, table } = payload.json(REPORT_BYTES).await?;
    let offer = state.backend.names(revision, table.as_ref());
    rendered(
        StatusCode::OK,
        &NamesWanted { wanted: offer == Offer::Wanted, again: offer == Offer::Later },
    )
}
