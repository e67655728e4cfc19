//! Why a history cannot be judged.

/// What is wrong, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// What happened.
    pub what: String,
    /// The next step.
    pub next: String,
    /// Whether an option is wrong, and not the history.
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
