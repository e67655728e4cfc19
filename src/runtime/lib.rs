//! The runtime (layer F7), which runs the kernel on tokio with real clocks and I/O.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "the shell around the kernel: real clocks, real entropy"
)]

pub mod agent;
mod api_threads;
pub mod audit_thread;
pub mod backend;
mod backups;
pub mod certificates;
pub mod clock;
mod cluster_file;
pub mod console_certificate;
mod credentials;
mod descriptors;
mod disk_room;
mod dns_gauges;
pub mod driver;
pub mod effects;
pub mod events;
#[cfg(test)]
mod fixture;
pub mod following;
pub mod gateway;
mod gateway_lease;
pub mod gateway_life;
mod gateway_parts;
mod gateway_stored;
mod gateway_ties;
pub mod gauges;
mod holder_client;
pub mod inbox;
pub mod journal_recorder;
pub mod journal_thread;
mod kernel_gate;
pub mod kernel_thread;
mod known_names;
mod learned;
pub mod limits;
pub mod node;
mod node_boot;
pub mod node_dns;
mod node_listener;
pub mod node_parts;
mod node_pull;
mod node_routes;
pub mod observer;
pub mod outputs;
pub mod parties;
mod path_checks;
pub mod persist_thread;
mod previous_runs;
mod raise_backup;
mod relay;
mod reload;
pub mod replies;
mod roster;
mod service;
pub mod shell;
pub mod shutdown;
mod upkeep;
mod visitors;

/// The future that runs a server process to its end. It is boxed because Rust compiles an
/// `async fn` in the crate that polls it. Otherwise the servers would be compiled with the CLI
/// crate, after each change there and at its lower optimisation level.
pub type Process<'a, E> = futures_util::future::LocalBoxFuture<'a, Result<(), E>>;
