//! Converts a response to a value or an error.

use std::time::Duration;

use axum::http::{HeaderMap, Method};
use biplane_model::Address;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body as _, Incoming};
use serde::de::DeserializeOwned;

use super::super::limits::ANSWER_BYTES;
use super::super::problem::Problem;
use super::PreparedRequest;
use super::connection::SendFault;
use super::error::ApiError;
use super::settle::{settled_by, unusable};

/// A successful response.
#[derive(Clone, Debug)]
pub struct ApiResponse<T> {
    /// The controller that sent it.
    pub controller: Address,
    /// The HTTP status, which is always a success.
    pub status: u16,
    /// The headers, such as `location`, `etag`, `biplane-node`, `biplane-applied` and
    /// `biplane-stale`.
    pub headers: HeaderMap,
    pub body: T,
}

/// The reason why one controller gave no usable response.
pub(super) enum AttemptFault {
    Failed(SendFault),
    Unusable(String),
}

pub(super) type Attempt<T> = Result<T, AttemptFault>;

pub(super) async fn read_all(body: Incoming, within: Duration) -> Attempt<Bytes> {
    let too_long = || AttemptFault::Unusable(format!("it is longer than {ANSWER_BYTES} bytes"));
    if body.size_hint().lower() > ANSWER_BYTES as u64 {
        return Err(too_long());
    }
    let failed = match tokio::time::timeout(within, Limited::new(body, ANSWER_BYTES).collect())
        .await
    {
        Ok(Ok(collected)) => return Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<http_body_util::LengthLimitError>() => return Err(too_long()),
        Ok(Err(error)) => SendFault::Sent(error.to_string()),
        Err(_) => SendFault::Silent("the answer stopped arriving".to_owned()),
    };
    Err(AttemptFault::Failed(failed))
}

pub(super) fn judge(
    order: &PreparedRequest,
    answer: ApiResponse<Bytes>,
) -> Result<ApiResponse<Bytes>, ApiError> {
    match answer.status {
        200..300 => Ok(answer),
        // The write failed after it had started, so it may have taken effect.
        500 if order.method != Method::GET => {
            let why = format!("{} had an internal error", answer.controller);
            Err(ApiError::UnknownOutcome { why, settle: settled_by(order.path.path()) })
        }
        _ => Err(read_problem(order, answer)),
    }
}

pub(super) fn read_problem(order: &PreparedRequest, answer: ApiResponse<Bytes>) -> ApiError {
    let ApiResponse { controller, status, body, .. } = answer;
    match serde_json::from_slice::<Problem>(&body) {
        Ok(Problem { status: 504, detail, settle, .. }) => ApiError::UnknownOutcome {
            why: detail,
            settle: settle.map_or_else(|| settled_by(order.path.path()), String::from),
        },
        Ok(problem) => ApiError::Problem(Box::new(problem)),
        Err(_) => unusable(order, controller, format!("status {status} without an explanation")),
    }
}

pub(super) fn read_json<T: DeserializeOwned>(
    answer: ApiResponse<Bytes>,
) -> Result<ApiResponse<T>, ApiError> {
    let ApiResponse { controller, status, headers, body } = answer;
    let text: &[u8] = if body.is_empty() { b"null" } else { &body };
    match serde_json::from_slice(text) {
        Ok(body) => Ok(ApiResponse { controller, status, headers, body }),
        Err(error) => Err(ApiError::BadAnswer { controller, why: error.to_string() }),
    }
}
