//! The set of controllers (members), and how one is replaced or changes its address.

pub(super) mod apply;
pub(super) mod command;
pub(super) mod plan;
pub(super) mod roster;
pub(super) mod state;
