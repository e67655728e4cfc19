//! Errors as `application/problem+json` (RFC 9457). Each says what to do next.

use std::borrow::Cow;
use std::fmt;

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use biplane_kernel::controller::{Refusal, RefusalKind};
use biplane_model::{Field, Reason, Reasons};
use serde::{Deserialize, Serialize};

/// An error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Problem {
    /// A URI for programs: `urn:biplane:problem:WORD`.
    #[serde(rename = "type")]
    pub kind: Cow<'static, str>,
    /// A summary that is the same for every problem of this type.
    pub title: Box<str>,
    /// The HTTP status.
    pub status: u16,
    /// A description of this occurrence of the problem.
    #[serde(default)]
    pub detail: String,
    /// The suggested next step.
    #[serde(default)]
    pub next: String,
    /// If the outcome of the request is unknown, the URL that tells it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settle: Option<Box<str>>,
    /// The structured form of `detail` and `next`, where they have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reasons: Option<Box<Reasons>>,
}

/// The kinds of problems that the API returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// 400.
    Malformed,
    /// 401.
    Unauthorized,
    /// 403.
    Forbidden,
    /// 404.
    NotFound,
    /// 405.
    MethodNotAllowed,
    /// 408.
    SlowRequest,
    /// 409.
    Conflict,
    /// 412.
    StaleEpoch,
    /// 412.
    StaleConfiguration,
    /// 428.
    NoCondition,
    /// 413.
    TooLarge,
    /// 415.
    NotJson,
    /// 422.
    Unprocessable,
    /// 429.
    TooManyFailures,
    /// 500.
    Internal,
    /// 503: this node cannot serve the request at present; another may.
    Unavailable,
    /// 503: too many concurrent requests.
    Busy,
    /// 504: the change may or may not have happened.
    UnknownOutcome,
}

impl ProblemKind {
    const fn row(self) -> (u16, &'static str, &'static str) {
        match self {
            Self::Malformed => (400, "urn:biplane:problem:malformed", "The request is malformed"),
            Self::Unauthorized => {
                (401, "urn:biplane:problem:unauthorized", "Authentication required")
            }
            Self::Forbidden => (403, "urn:biplane:problem:forbidden", "Permission denied"),
            Self::NotFound => (404, "urn:biplane:problem:not-found", "Not found"),
            Self::MethodNotAllowed => {
                (405, "urn:biplane:problem:method-not-allowed", "Method not allowed")
            }
            Self::SlowRequest => {
                (408, "urn:biplane:problem:slow-request", "The request took too long to arrive")
            }
            Self::Conflict => {
                (409, "urn:biplane:problem:conflict", "The current state does not allow this")
            }
            Self::StaleEpoch => {
                (412, "urn:biplane:problem:stale-epoch", "The epoch is no longer current")
            }
            Self::StaleConfiguration => (
                412,
                "urn:biplane:problem:stale-configuration",
                "Another configuration is in force",
            ),
            Self::NoCondition => {
                (428, "urn:biplane:problem:no-condition", "The request needs an If-Match header")
            }
            Self::TooLarge => (413, "urn:biplane:problem:too-large", "The body is too large"),
            Self::NotJson => (415, "urn:biplane:problem:not-json", "The body must be JSON"),
            Self::Unprocessable => {
                (422, "urn:biplane:problem:unprocessable", "The request is invalid")
            }
            Self::TooManyFailures => {
                (429, "urn:biplane:problem:too-many-failures", "Too many failed logins")
            }
            Self::Internal => (500, "urn:biplane:problem:internal", "Internal error"),
            Self::Unavailable => {
                (503, "urn:biplane:problem:unavailable", "This controller cannot answer now")
            }
            Self::Busy => (503, "urn:biplane:problem:busy", "Too many requests at once"),
            Self::UnknownOutcome => {
                (504, "urn:biplane:problem:unknown-outcome", "The outcome is unknown")
            }
        }
    }
}

impl Problem {
    /// Creates a problem. `detail` says what is wrong, and `next` what to do.
    pub fn new(kind: ProblemKind, detail: impl Into<String>, next: impl Into<String>) -> Self {
        let (status, uri, title) = kind.row();
        Self {
            kind: Cow::Borrowed(uri),
            title: title.into(),
            status,
            detail: detail.into(),
            next: next.into(),
            settle: None,
            reasons: None,
        }
    }

    /// Like `new`, for texts that a client may act on.
    pub(crate) fn of_reasons(kind: ProblemKind, detail: &dyn Field, next: &dyn Field) -> Self {
        let reasons = Reasons::of("detail", detail).and("next", next);
        Self {
            reasons: (!reasons.is_empty()).then(|| Box::new(reasons)),
            ..Self::new(kind, detail.reason().to_string(), next.reason().to_string())
        }
    }

    /// Returns `detail` in a form whose kind can be asked for.
    pub fn cause(&self) -> Reason {
        self.reason_of("detail", &self.detail)
    }

    /// Returns `next` in a form whose kind can be asked for.
    pub fn advice(&self) -> Reason {
        self.reason_of("next", &self.next)
    }

    fn reason_of(&self, field: &str, text: &str) -> Reason {
        let none = Reasons::default();
        self.reasons.as_deref().unwrap_or(&none).reason(field, text)
    }

    /// Creates the problem for a write whose outcome is unknown. The URL `settle` tells the outcome
    /// later.
    pub fn unknown_outcome(settle: &str) -> Self {
        let detail = "no answer in time: the change may or may not have happened";
        let next = format!(
            "read GET {settle} to find out; you may repeat the request with the same Idempotency-Key"
        );
        Self { settle: Some(settle.into()), ..Self::new(ProblemKind::UnknownOutcome, detail, next) }
    }
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        let kind = match refusal.kind {
            RefusalKind::NotFound => ProblemKind::NotFound,
            RefusalKind::StaleEpoch => ProblemKind::StaleEpoch,
            RefusalKind::StaleConfiguration => ProblemKind::StaleConfiguration,
            RefusalKind::Conflict => ProblemKind::Conflict,
            RefusalKind::Unprocessable => ProblemKind::Unprocessable,
            RefusalKind::Unavailable => ProblemKind::Unavailable,
        };
        let reasons = refusal.why.kind().map(|_| Box::new(Reasons::of("detail", &refusal.why)));
        Self { reasons, ..Self::new(kind, refusal.why.to_string(), refusal.next) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = if self.detail.is_empty() { self.title.as_ref() } else { &self.detail };
        f.write_str(text)?;
        if self.next.is_empty() { Ok(()) } else { write!(f, "; {}", self.next) }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let body = serde_json::to_vec(&self).unwrap_or_default();
        let mut response = (status, body).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
        match self.status {
            401 => {
                headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
            }
            429 => {
                headers.insert(header::RETRY_AFTER, HeaderValue::from_static("60"));
            }
            503 => {
                headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
            }
            _ => {}
        }
        response
    }
}
