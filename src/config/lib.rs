//! Parses configuration files into validated settings (layer F6 in `docs/architecture.md`).
//!
//! The parsers report all errors (faults) of a file at once, each with its file, line, a caret and
//! a suggested correction.
//!
//! `cluster.toml` is the same on every controller and is stored in the replicated log. The other
//! files are local.

mod agent;
mod client;
pub mod cluster;
mod console;
mod driver;
mod duration;
mod fault;
mod files;
mod host;
mod http_mode;
mod kernel_gate;
mod lifecycle;
pub mod limits;
mod listen;
mod member_lines;
mod oidc;
mod place;
mod proxy;
mod pull;
mod reader;
mod renamed;
mod secondaries;
mod syntax;
mod taken;
mod text;

#[cfg(test)]
mod tests;

pub use agent::{AgentDatabase, AgentSettings, Hooks, KillHooksBy, parse_agent};
pub use client::{ClientSettings, Credential, parse_client};
pub use cluster::{Checked, parse_cluster};
pub use driver::{DriverSettings, parse_driver};
pub use duration::duration;
pub use fault::{Fault, Faults, Position};
pub use files::{
    GatewaySettings, LocalNotify, LogSettings, NodeSettings, ObserverSettings, parse_gateway,
    parse_node, parse_observer,
};
pub use lifecycle::BackupSettings;
pub use member_lines::with_members_of;
pub use place::line_of;
pub use pull::PullSettings;
pub use renamed::{current_key, key_in_use};
pub use secondaries::SecondarySettings;
pub use text::text_of;
