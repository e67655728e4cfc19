//! Collects what users get, and the evidence that they are served badly while the health checks
//! pass.

pub(super) mod alarm;
pub(super) mod errors;
pub(super) mod outages;
pub(super) mod records;
pub(super) mod slow;
pub(super) mod vanished;
pub(super) mod way_in;

#[cfg(test)]
mod tests;
