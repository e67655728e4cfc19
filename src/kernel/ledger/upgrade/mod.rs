//! Raises the ruleset, and records that an operator finished an upgrade.

pub(super) mod apply;
pub(super) mod command;
