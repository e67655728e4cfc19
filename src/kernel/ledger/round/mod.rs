//! The observers' reports, confirmation rounds (questions) and health votes (ballots).

pub(super) mod apply;
pub(super) mod changes;
pub(super) mod reports;
pub(super) mod state;
pub(super) mod verdicts;
