//! Records that an operator finished an upgrade. The preceding entry raises the ruleset.

pub(super) mod apply;
pub(super) mod command;
