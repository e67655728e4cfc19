//! The databases of exclusive groups: their agents' reports, and what a switchover would lose.

pub(super) mod apply;
pub(super) mod kept;
pub(super) mod loss;
pub(super) mod order;
pub(super) mod state;
pub(super) mod takeover;
