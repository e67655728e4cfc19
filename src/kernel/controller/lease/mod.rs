//! Exclusive groups: leases, fencing devices and replication lag.

pub(super) mod contacts;
pub(super) mod devices;
pub(super) mod fence;
pub(super) mod holders;
pub(super) mod lags;
pub(super) mod last_renewal;
pub(super) mod waits;
