//! Collects evidence that users are served badly while the health checks pass.

pub(super) mod errors;
pub(super) mod slow;
pub(super) mod way_in;
