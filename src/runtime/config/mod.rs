//! Parses the local files of processes, such as `controller.toml` and `gateway.toml`.

mod acme;
mod agent;
mod client;
mod console;
mod driver;
mod files;
mod hosts;
mod http_mode;
mod in_flight;
mod lifecycle;
mod listen;
mod listen_address;
mod oidc;
mod packet_filter;
mod proxy;
mod pull;
mod secondaries;
#[cfg(test)]
mod tests;

pub(crate) use acme::AcmeSettings;
pub use agent::{AgentDatabase, AgentSettings, Hooks, IsolationSettings, KillHooksBy, parse_agent};
pub(crate) use agent::{ApplicationSettings, StoreEngine, StoreSettings};
pub use client::{ClientSettings, Credential, parse_client};
pub use driver::{DriverSettings, parse_driver};
pub use files::{
    GatewaySettings, LocalNotify, LogSettings, NodeSettings, ObserverSettings, parse_gateway,
    parse_node, parse_observer,
};
pub use lifecycle::BackupSettings;
pub use pull::PullSettings;
pub use secondaries::SecondarySettings;
