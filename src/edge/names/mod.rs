//! Names to addresses, and connections to them: for checks, references, upstreams, webhooks and front doors alike.
//!
//! A name means what it means to every other program on this host: `/etc/hosts` comes first, then the name servers of
//! `/etc/resolv.conf` with its search list; both files are read again when they change. Only a name server's "there is none"
//! speaks against a name. While no name server answers, the last known addresses are used, however old they are, also those that a
//! process before this one knew.

mod book;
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

pub use connect::{connect, own_fault, race};
pub use exchange::{Octets, exchange};
pub use knock::knock;
pub use resolver::{NameFault, Names, Unconnected};

#[cfg(test)]
mod tests;
