//! The record that a person finished an upgrade. The entry before it raises the ruleset.

pub(super) mod apply;
pub(super) mod command;
