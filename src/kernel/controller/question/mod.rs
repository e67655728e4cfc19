//! When observers are asked about a group.

pub(super) mod ask;
pub(super) mod standby;
pub(super) mod times;
