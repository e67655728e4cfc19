//! Helpers with which tests and campaigns (the long suites of `tests/campaign`) run real clusters.
//! This crate depends on none of the product's crates, so changes to them do not rebuild it.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::unwrap_in_result,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "tests watch real processes on a real clock and print what they find"
)]

pub mod chromium;
pub mod cluster;
pub mod namespace;
pub mod network;
pub mod preload;
pub mod process;
pub mod round;
pub mod wait;
