//! The runtime, which runs the kernel on tokio with real
//! clocks and I/O.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "the runtime supplies real time and randomness to the kernel"
)]

pub mod agent;
pub mod certificates;
pub mod clock;
pub mod config;
mod controller_addresses;
mod descriptors;
pub mod driver;
#[cfg(test)]
mod fixture;
pub mod gateway;
mod holder_client;
pub mod limits;
pub mod node;
pub mod observer;
mod packet_filter;
mod path_checks;
mod previous_runs;
mod reload;
mod service;
pub mod shutdown;

/// The future that runs a server process to its end. It is boxed because Rust compiles an
/// `async fn` in the crate that polls it. Otherwise the servers would be compiled with the CLI
/// crate, after each change there and at its lower optimisation level.
pub type Process<'a, E> = futures_util::future::LocalBoxFuture<'a, Result<(), E>>;
