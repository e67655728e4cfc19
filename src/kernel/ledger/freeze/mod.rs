//! Freezes of groups, and exclusions (drains) of planes.

pub(super) mod apply;
pub(super) mod exclusion;
pub(super) mod restriction;
pub(super) mod rewind;
pub(super) mod work;
