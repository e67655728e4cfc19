//! The databases of exclusive groups: their agents' reports, and what a switchover would lose.

pub(super) mod alone;
pub(super) mod apply;
pub(super) mod catch_up;
pub(super) mod failed;
pub(super) mod files;
mod first_bound;
mod kept;
pub(super) mod loss;
pub(super) mod members;
pub(super) mod order;
pub(super) mod pause;
pub(super) mod promotions;
pub(super) mod state;
pub(super) mod takeover;
