//! What observers report, what they are asked, and how they vote.

pub(super) mod apply;
pub(super) mod changes;
pub(super) mod reports;
pub(super) mod state;
pub(super) mod verdicts;
