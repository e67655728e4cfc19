//! The pure kernel: the cluster's state and decisions, as a deterministic function of its inputs.
//!
//! The modules form the layers that `docs/architecture.md` describes, and are declared from the
//! lowest up. A module imports only from lower layers, and never from its own.

// The unit tests share a file with the crate in `tests`, which imports by this name.
#[cfg(test)]
extern crate self as biplane_kernel;

pub mod consensus;
pub mod driver;
pub mod experiment;
pub mod health;
pub mod insight;
pub mod lease;
pub mod rotation;
pub mod schedule;
pub mod zone;

pub mod served;

pub mod drill;
pub mod policy;
pub mod shift;
pub mod switchover;

pub mod ledger;

pub mod controller;
