//! The single binary for all integration tests: those that need real processes, or that inspect the
//! whole source tree.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::unwrap_in_result,
    clippy::print_stdout,
    reason = "tests watch real processes on a real clock, and panic when a step fails"
)]

mod alerts;
mod backtest;
mod chaos;
mod chart;
mod cluster;
mod config;
mod console;
mod demo;
mod devices;
mod drivers;
mod evidence;
mod exits;
mod faults;
mod hostile;
mod library;
mod manual;
mod peers;
mod picture;
mod process;
mod reference;
mod room;
mod runner;
mod simulate;
mod tidy;
mod timers;
mod units;
mod world;
