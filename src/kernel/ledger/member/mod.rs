//! Who the controllers are, and how one is replaced or moved.

pub(super) mod apply;
pub(super) mod command;
pub(super) mod plan;
pub(super) mod roster;
pub(super) mod state;
