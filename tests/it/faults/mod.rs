//! Regression tests for faults that users ran into, each reproduced with the real binary.

mod checks;
mod decide;
mod detect;
mod follow;
mod gateway;
mod names;
mod notices;
mod secondaries;
pub(crate) mod teams;
mod zone;
