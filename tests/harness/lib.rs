//! Helpers with which tests and campaigns (the long suites of `tests/campaign`) run real clusters.
//! A campaign adds only its servers, its faults and its judge. `tests/pyharness` is the same for
//! Python.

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
pub mod installation;
pub mod namespace;
pub mod network;
pub mod ports;
pub mod preload;
pub mod process;
pub mod retry;
pub mod round;
pub mod wait;
