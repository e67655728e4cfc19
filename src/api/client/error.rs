//! The errors of the API client.

use biplane_model::Address;

use super::super::problem::Problem;

/// The reason why a request failed. [`ApiError::UnknownOutcome`] and [`ApiError::BadAnswer`] leave
/// open whether a write happened; the others mean that it did not.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApiError {
    /// No controller could be reached, so nothing changed.
    #[error("no controller answers: {}; check that one of them runs, and that `controllers` and `ca` are those of this cluster", tried(.0))]
    Unreachable(Vec<(Address, String)>),
    /// A controller responded with an error, so nothing changed.
    #[error("{0}")]
    Problem(Box<Problem>),
    /// The request was sent, and its outcome is unknown.
    #[error("{why}: the change may or may not have happened; ask GET {settle}")]
    UnknownOutcome {
        /// The failure that was observed.
        why: String,
        /// The API path that tells the outcome.
        settle: String,
    },
    /// The response does not belong to this API, or exceeds the client's size limit.
    #[error("{controller} sent an invalid answer: {why}")]
    BadAnswer { controller: Address, why: String },
    /// The request itself cannot be sent.
    #[error("the request cannot be sent: {0}")]
    BadRequest(String),
}

impl ApiError {
    /// Returns the HTTP status, if a controller sent one.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Problem(problem) => Some(problem.status),
            Self::UnknownOutcome { .. } => Some(504),
            _ => None,
        }
    }
}

fn tried(addresses: &[(Address, String)]) -> String {
    if addresses.is_empty() {
        return "none is configured".to_owned();
    }
    // If all attempts failed for the same reason, state it once.
    let (_, first) = &addresses[0];
    if addresses.iter().all(|(_, why)| why == first) {
        let all: Vec<_> = addresses.iter().map(|(address, _)| address.to_string()).collect();
        return format!("{} ({first})", all.join(", "));
    }
    let each: Vec<_> =
        addresses.iter().map(|(address, why)| format!("{address} ({why})")).collect();
    each.join(", ")
}
