//! Freezes of groups, and exclusions (drains) of planes.

pub(super) mod apply;
pub(super) mod drain;
pub(super) mod placed;
pub(super) mod rewind;
