//! Database engines. An engine carries out an agent's steps on
//! one server: it reads the state, stops writes, promotes and follows. When a step runs is decided
//! by the agent's state machine, `biplane_kernel::lease::Agent`.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the I/O layer may use real clocks, sleeps and hash maps"
)]

mod engine;
pub mod files;
mod login;
pub mod mysql;
mod packages;
pub mod patroni;
pub mod postgresql;
mod replay;
mod tool;

pub use engine::{
    Engine, EngineContext, EngineError, EngineSettings, Finding, Ports, Severity, Topology,
};
pub use login::{Login, Tls};
