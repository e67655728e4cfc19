//! `/v1/audit`: the applied entries of the replicated log, chained by hashes.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Query, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use serde::Deserialize;

use super::ApiState;
use super::command::rendered;
use super::problem::{Problem, ProblemKind};
use super::read::ReadState;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct FromQuery {
    #[serde(default)]
    from: u64,
}

/// The `from` parameter: the index of the first entry to return.
pub(super) struct From(u64);

impl FromRequestParts<Arc<ApiState>> for From {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<ApiState>) -> Result<Self, Problem> {
        let Query(query) =
            Query::<FromQuery>::from_request_parts(parts, state).await.map_err(|error| {
                let next = "the one parameter is from=INDEX";
                Problem::new(ProblemKind::Malformed, error.body_text(), next)
            })?;
        Ok(Self(query.from))
    }
}

/// `GET /v1/audit`: one page of this node's audit log.
pub(super) async fn page(
    State(state): State<Arc<ApiState>>,
    From(from): From,
) -> Result<Response, Problem> {
    let page = state.backend.audit(from).await.map_err(|why| {
        let next = "ask another controller, because each one keeps the whole audit log; and check this controller's disk";
        Problem::new(
            ProblemKind::Unavailable,
            format!("the audit log cannot be read: {why}"),
            next,
        )
    })?;
    rendered(StatusCode::OK, &page)
}

/// `GET /v1/audit/head`: the current head of the hash chain.
pub(super) async fn head(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.ledger.audit().stands())).await
}
