//! The gateway: proxies TCP connections or HTTP requests to the plane that the route table names,
//! and reports what it observes to the controllers.
//!
//! It keeps the highest epoch that it has seen for each group, and never returns to an older route.
//! Without updates it keeps the last route. If connecting fails, it tries the other plane of a shared
//! group, as far as `link::planes` allows.
//!
//! For an exclusive group it connects only to the route's plane, and only while it holds the
//! group's lease there. The runtime controls this with [`Gateway::open`] and [`Gateway::shut`]. The
//! lease's expiry is checked before each chunk of [`limits::COPY_BYTES`] is forwarded, so these
//! connections are never spliced.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the gateway does I/O, so it may use real clocks and sleeps"
)]

mod access_log;
mod admin;
mod budget;
mod client;
mod connection;
mod destination;
mod fault;
mod follow;
mod gate;
mod hints;
mod hold;
mod http;
mod in_flight;
mod lane;
pub mod limits;
mod link;
mod listener;
mod liveness;
mod log_throttle;
mod memory;
mod mirrored;
mod page_checks;
mod path_check;
mod pipes;
mod proxy;
mod records;
mod relay;
mod revoke;
mod route;
mod running;
mod servers;
mod settings;
mod shared;
mod sockets;
mod stored;
mod takeover;
mod tcp_visit;
mod threads;
mod under_cut;
mod upstream;
mod when_woken;

pub use access_log::AccessLogTarget;
pub use admin::{Page, serve_pages};
pub use http::{
    HeaderChange, HeaderChanges, HeaderError, HostPattern, HttpMode, ListenerFiles, MirrorSettings,
    PathPrefix, PlaneHost, Reuse, Rule, RuleSettings, Tls, TlsError, UpstreamSettings, UpstreamTls,
};
pub use in_flight::{InFlight, LimitSettings, Priority};
pub use memory::MemoryLimit;
pub use running::Gateway;
pub use settings::{Challenges, GatewayError, GatewaySettings, Listen};
pub use shared::RoutesFrom;
pub use sockets::Sockets;
pub use stored::{StoredFault, StoredRoutes};
pub use takeover::{Predecessor, Successor, TakeoverFault, TakeoverListener, hand_over};
pub use threads::scheduler;

#[cfg(test)]
mod tests;
