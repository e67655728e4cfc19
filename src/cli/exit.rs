//! Exit codes, and the error type of commands, which includes a suggested next step.

use std::fmt;
use std::process::ExitCode;

use biplane_api::Problem;
use biplane_api::client::ApiError;
use biplane_config::{Faults, ReadError};
use biplane_model::ReasonKind;
use serde::Serialize;

/// The exit code of a command. A test compares it with the table in `docs/reference/exit-codes.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Done,
    /// The command was refused, or it failed.
    Failed,
    /// The command line is invalid.
    Usage,
    /// No controller is reachable. Nothing was changed.
    Unreachable,
    /// The outcome is unknown. The message says how to check it.
    Unknown,
    /// An internal error.
    Bug,
    /// This controller was replaced. A supervisor must not start it again.
    Replaced,
}

impl Exit {
    /// All exit codes, in numerical order.
    pub const ALL: [Self; 7] = [
        Self::Done,
        Self::Failed,
        Self::Usage,
        Self::Unreachable,
        Self::Unknown,
        Self::Bug,
        Self::Replaced,
    ];

    /// Returns the numeric exit status.
    pub const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Unreachable => 3,
            Self::Unknown => 4,
            Self::Bug => 70,
            Self::Replaced => 78,
        }
    }

    /// Returns a one-line description for `--help` and the documentation.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Done => "success",
            Self::Failed => "refused or failed; the message says why",
            Self::Usage => "invalid command line",
            Self::Unreachable => "no controller is reachable; nothing was changed",
            Self::Unknown => "the outcome is unknown; the message says how to check it",
            Self::Bug => "internal error of biplane",
            Self::Replaced => "this controller was replaced; do not start it again",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// Advice that names the commands which list groups, planes and switchovers.
const SHOWN_BY: &str =
    "`biplane status` lists groups and planes; `biplane switchover list` lists switchovers";

/// The API collections for which the advice in `SHOWN_BY` applies.
const NAMED: [&str; 3] = ["/v1/groups", "/v1/planes", "/v1/switchovers"];

/// Formats the exit codes for `--help`.
pub(super) fn exit_help() -> String {
    let lines = Exit::ALL.map(|exit| format!("  {:>2}  {}", exit.code(), exit.meaning()));
    format!("Exit codes:\n{}", lines.join("\n"))
}

/// The error of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// The error message.
    pub what: String,
    /// The next step; empty if `what` already contains it.
    pub next: String,
}

/// A failure as `--json` prints it, on standard error.
#[derive(Debug, Serialize)]
struct FailureJson<'a> {
    error: &'a str,
    next: &'a str,
    exit: u8,
}

impl Failure {
    /// Creates the error for a command that failed or was refused.
    pub fn failed(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { exit: Exit::Failed, what: what.into(), next: next.into() }
    }

    /// Creates the error for an invalid command line.
    pub fn usage(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { exit: Exit::Usage, what: what.into(), next: next.into() }
    }

    /// Converts the error of a mutating request. `next` is the advice to give if its outcome is
    /// unknown.
    pub(super) fn unsettled(error: ApiError, next: &str) -> Self {
        Self::in_doubt(error, "the request may or may not have taken effect", next)
    }

    /// Like `unsettled`, but `doubt` describes the unknown outcome.
    pub(super) fn in_doubt(error: ApiError, doubt: &str, next: &str) -> Self {
        let ApiError::UnknownOutcome { why, .. } = error else { return error.into() };
        Self { exit: Exit::Unknown, what: format!("{why}: {doubt}"), next: next.to_owned() }
    }

    /// Formats the error for standard error, as text or JSON.
    pub fn render(&self, json: bool) -> String {
        if !json {
            return format!("biplane: {self}");
        }
        let Self { exit, what, next } = self;
        let fields = FailureJson { error: what, next, exit: exit.code() };
        serde_json::to_string(&fields).unwrap_or_else(|_| format!("biplane: {self}"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)?;
        if self.next.is_empty() { Ok(()) } else { write!(f, "\n  next: {}", self.next) }
    }
}

impl From<Faults> for Failure {
    fn from(faults: Faults) -> Self {
        Self::failed(
            faults.to_string(),
            "correct the file, then check it with `biplane config check FILE`",
        )
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Unreadable { what, next } => Self::failed(what, next),
            ReadError::Invalid(faults) => faults.into(),
        }
    }
}

/// Advice for a cluster without a quorum.
const NO_QUORUM: &str = "start the missing controllers: `biplane status` names them";

/// Returns the API's advice, or a command in the place of a URL or a query parameter.
fn advice_for_command(problem: &Problem) -> String {
    let advice = problem.advice();
    if advice.is_kind(ReasonKind::AdviceReadStale) {
        return NO_QUORUM.to_owned();
    }
    let closest = advice.as_kind(ReasonKind::AdviceClosestName);
    let then = closest.as_ref().and_then(|it| it.field("then")).unwrap_or(&advice);
    let list = then.field_of(ReasonKind::AdviceList, "list");
    if !list.is_some_and(|list| NAMED.contains(&list.as_str())) {
        return problem.next.clone();
    }
    match closest.as_ref().and_then(|it| it.field("meant")) {
        Some(meant) => format!("did you mean `{meant}`? {SHOWN_BY}"),
        None => SHOWN_BY.to_owned(),
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        let exit = match &error {
            ApiError::Unreachable(_) => Exit::Unreachable,
            ApiError::UnknownOutcome { .. } => Exit::Unknown,
            ApiError::BadRequest(_) => Exit::Usage,
            ApiError::Problem(_) | ApiError::BadAnswer { .. } => Exit::Failed,
        };
        match error {
            ApiError::Problem(problem) => Self {
                exit,
                what: if problem.detail.is_empty() {
                    problem.title.to_string()
                } else {
                    problem.detail.clone()
                },
                next: advice_for_command(&problem),
            },
            other => Self { exit, what: other.to_string(), next: String::new() },
        }
    }
}

#[cfg(test)]
mod tests {
    use biplane_api::{Problem, ProblemKind};

    use super::*;

    #[test]
    fn exit_codes_are_distinct_and_stable() {
        let mut codes = Exit::ALL.map(Exit::code).to_vec();
        codes.dedup();
        assert_eq!(codes, [0, 1, 2, 3, 4, 70, 78]);
    }

    #[test]
    fn refusal_exits_with_1_and_keeps_the_advice() {
        let problem = Problem::new(ProblemKind::Conflict, "dwell: 20 s left", "wait, or --forced");
        let failure = Failure::from(ApiError::Problem(Box::new(problem)));
        assert_eq!(failure, Failure::failed("dwell: 20 s left", "wait, or --forced"));
        assert_eq!(failure.render(false), "biplane: dwell: 20 s left\n  next: wait, or --forced");
        let json: serde_json::Value = serde_json::from_str(&failure.render(true)).unwrap();
        assert_eq!(json["exit"], 1);
    }

    #[test]
    fn api_advice_is_kept_unless_a_command_replaces_it() {
        let next = |next: &str| {
            let problem = Problem::new(ProblemKind::NotFound, "there is none", next);
            Failure::from(ApiError::Problem(Box::new(problem))).next
        };
        assert_eq!(next("GET /v1/groups lists them all"), SHOWN_BY);
        assert_eq!(
            next("did you mean `shop`? GET /v1/groups lists them all"),
            format!("did you mean `shop`? {SHOWN_BY}")
        );
        assert_eq!(
            next("`biplane alarms` lists open alarms"),
            "`biplane alarms` lists open alarms"
        );
    }

    #[test]
    fn unknown_outcome_has_its_own_exit_code() {
        let error = ApiError::UnknownOutcome {
            why: "silent".into(),
            settle: "/v1/switchovers/last".into(),
        };
        let failure = Failure::from(error);
        assert_eq!(failure.exit, Exit::Unknown);
        assert!(failure.what.contains("/v1/switchovers/last"), "{failure}");
    }

    #[test]
    fn unreachable_cluster_has_its_own_exit_code() {
        assert_eq!(Failure::from(ApiError::Unreachable(Vec::new())).exit, Exit::Unreachable);
    }
}
