//! The leases of exclusive groups: the active plane, the holders that a fence waits for, and
//! fencing devices.

pub(super) mod application;
pub(super) mod device;
pub(super) mod exclusivity;
pub(super) mod fence;
pub(super) mod proof;
pub(super) mod restore;
pub(super) mod state;
pub(super) mod unreturned;
