//! The leader's side of switchovers: deciding, driving each step, and verifying the result.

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
mod silent_source;
pub(super) mod steps;
mod user_hold;
pub(super) mod verify;
pub(super) mod wake;
pub(crate) mod witnesses;
