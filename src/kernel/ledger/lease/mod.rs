//! Exclusive groups: who may act, who is waited for, and how hosts are cut off.

pub(super) mod device;
pub(super) mod exclusivity;
pub(super) mod fence;
pub(super) mod proof;
pub(super) mod restore;
pub(super) mod state;
pub(super) mod unreturned;
