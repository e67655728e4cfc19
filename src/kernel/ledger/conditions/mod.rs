//! The conditions (guards) and safety rules that can block a switchover.

mod room;
pub(super) mod rules;
pub(super) mod snapshot;
