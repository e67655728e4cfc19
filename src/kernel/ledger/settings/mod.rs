//! The cluster's configuration: its types, its replacement, and the differences between two
//! versions.

pub(super) mod apply;
pub(super) mod as_written;
pub(super) mod cluster;
pub(super) mod comparison;
pub(super) mod diff;
pub(super) mod effects;
pub(super) mod kept;
mod removed;
mod ruleset;
mod splits;
mod succession;
pub(super) mod unproven;
