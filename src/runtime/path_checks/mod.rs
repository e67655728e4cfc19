//! Checks the paths by which users reach the planes, and reports the results to the kernel, which
//! evaluates them.
//!
//! Gateways and drivers check their upstreams (`carrier`). Controllers check everything else
//! (`controller`).

pub(super) mod carrier;
mod certificates;
pub(super) mod controller;
pub(super) mod gateway;
mod secondaries;
mod senders;
pub(super) mod target;
mod ways_in;
