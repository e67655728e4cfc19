//! Resolves names and connects to them, for example for health checks, upstreams, webhooks and
//! public endpoints.
//!
//! A name resolves as it does for every other program on this host: `/etc/hosts` first, then the
//! name servers of `/etc/resolv.conf` with its search list. Both files are reloaded when they
//! change. A name is treated as non-existent only after a negative answer from a name server. While
//! no name server responds, the last known addresses are used, however old they are, including
//! those that an earlier process stored.
//!
//! `hickory-resolver` sends the queries and interprets the responses; see `client`.

mod book;
mod client;
mod connect;
mod exchange;
mod files;
mod hosts;
mod kept;
mod knock;
pub mod limits;
mod lookup;
mod resolv;
mod resolver;
mod servers;
mod sources;

pub use connect::{connect, connect_to_send, own_fault, race, refused_everywhere};
pub use exchange::{Octets, exchange};
pub use knock::knock;
pub use knock::knock_at;
pub use resolver::{NameFault, Names, Unconnected};

#[cfg(test)]
mod tests;
