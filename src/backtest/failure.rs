//! The error type of `biplane backtest`, which runs the detection rules over a history of metrics.

/// A backtest error, with advice for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The error message.
    pub what: String,
    /// The suggested next step.
    pub next: String,
    /// Whether the error is in the options rather than in the history.
    pub of_options: bool,
}

impl Failure {
    pub(super) fn failed(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { what: what.into(), next: next.into(), of_options: false }
    }

    pub(super) fn usage(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { of_options: true, ..Self::failed(what, next) }
    }
}
