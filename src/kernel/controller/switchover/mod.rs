//! Switchovers, at the leader: when to decide, each step, and whether the world followed.

pub(super) mod approvals;
pub(super) mod awaited;
pub(super) mod decide;
pub(super) mod dns_behind;
pub(super) mod drive;
pub(super) mod followers;
pub(super) mod hooks;
pub(super) mod losses;
pub(super) mod plan;
pub(super) mod precheck;
pub(super) mod steps;
pub(super) mod verify;
pub(crate) mod witnesses;
