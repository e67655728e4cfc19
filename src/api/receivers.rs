//! `/v1/receivers`: whether controllers can deliver alarms.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use biplane_model::NotifyName;
use serde::{Deserialize, Serialize};

use super::caller::Caller;
use super::command::rendered;
use super::extract::Named;
use super::problem::Problem;
use super::read::{ReadState, no_such};
use super::{ApiState, scope};

/// The result of `POST /v1/receivers/{name}/test`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReceiverTest {
    /// Why the receiver did not accept the test alarm or its end. Null if it accepted both.
    pub fault: Option<String>,
}

/// `GET /v1/receivers`.
pub(super) async fn list(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, now| Ok(view.receivers(now))).await
}

/// `POST /v1/receivers/{name}/test`.
pub(super) async fn test(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
) -> Result<Response, Problem> {
    scope::check_receiver(&state, &principal, &name)?;
    let unknown = || no_such("receiver", &name, "/v1/receivers");
    let receiver = NotifyName::new(&name).map_err(|_| unknown())?;
    let test = state.backend.test_receiver(receiver).ok_or_else(unknown)?;
    tracing::info!(receiver = %name, by = %principal.name, "sends a test alarm");
    rendered(StatusCode::OK, &test.await)
}
