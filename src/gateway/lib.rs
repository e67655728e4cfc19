//! The gateway: carries TCP connections or HTTP requests to the plane that the route table names, and tells the controllers
//! what it sees.
//!
//! It follows the table and never goes back: of each group it keeps the highest epoch it has seen. While
//! nobody tells it anything it stays with the last route. When a connect fails it tries the other plane:
//! both planes of a shared group may serve.
//!
//! Of an exclusive group it carries to the route's plane alone, and only while it holds the group's lease there: whoever runs it
//! opens and shuts [`Gateway::open`] and [`Gateway::shut`]. An open way has an end, which is looked at before each piece of
//! [`limits::COPY_BYTES`] is passed on; nothing is spliced.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "like the edge, it touches the outside world: clocks and sleeps are allowed here"
)]

mod admin;
mod client;
mod connection;
mod follow;
mod gate;
mod hints;
mod http;
mod lane;
pub mod limits;
mod link;
mod listener;
mod network;
mod path_check;
mod pipes;
mod proxy;
mod relay;
mod route;
mod running;
mod settings;
mod shared;
mod sockets;
mod stored;
mod takeover;
mod traffic;
mod upstream;
mod when_woken;

pub use admin::{Page, serve_pages};
pub use http::{HostPattern, HttpMode, PathPrefix, Rule, Tls, UpstreamSettings, UpstreamTls};
pub use network::Network;
pub use running::Gateway;
pub use settings::{GatewayError, GatewaySettings, Listen};
pub use shared::RoutesFrom;
pub use sockets::Sockets;
pub use stored::{StoredFault, StoredRoutes};
pub use takeover::{Predecessor, Successor, TakeoverDesk, TakeoverFault, hand_over};

#[cfg(test)]
mod tests;
