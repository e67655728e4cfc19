//! The conditions (guards) and safety rules that can block a switchover.

pub(super) mod rules;
pub(super) mod snapshot;
