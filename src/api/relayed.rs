//! Relays the name table (the routes that DNS names follow) from a gateway to a controller that is
//! cut off from the others.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_kernel::controller::{NameTable, Offer};
use serde::{Deserialize, Serialize};

use super::caller::Caller;
use super::command::{local_view, rendered};
use super::extract::Payload;
use super::limits::REPORT_BYTES;
use super::problem::Problem;
use super::{ApiState, report_scope};

/// Body of `PUT /v1/gateways/{name}/names`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NamesBody {
    /// The revision of the table that the gateway received from a controller with a quorum.
    pub revision: u64,
    /// The whole table, if the controller has requested it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<NameTable>,
}

/// The response to `PUT /v1/gateways/{name}/names`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct NamesWanted {
    /// Whether this controller wants the table, because it is cut off and has an older one.
    pub wanted: bool,
    /// Whether to offer the table again soon: this controller has an older one, but does not
    /// consider itself cut off.
    #[serde(default)]
    pub again: bool,
}

/// `PUT /v1/gateways/{name}/names`.
pub(super) async fn names(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let NamesBody { revision, table } = payload.json(REPORT_BYTES).await?;
    let offer = if report_scope::covers_all_names(&principal, &*local_view(&state)?) {
        state.backend.names(revision, table.as_ref())
    } else {
        Offer::Known
    };
    rendered(
        StatusCode::OK,
        &NamesWanted { wanted: offer == Offer::Wanted, again: offer == Offer::Later },
    )
}
