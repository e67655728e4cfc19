//! Freezes and drains.

pub(super) mod apply;
pub(super) mod drain;
pub(super) mod placed;
