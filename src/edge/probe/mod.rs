//! Probing: carries out a [`biplane_kernel::domain::ProbeOrder`] on real sockets and says what came of it.
//!
//! What fails for reasons of this node (out of sockets, no name server, not scheduled in time) is
//! `NotProbed`, so that a sick observer does not call its targets sick.

mod ask;
mod certificate;
mod dns;
mod exec;
mod fault;
mod files;
mod grpc;
mod history;
mod http;
mod http1;
mod http2;
pub mod limits;
mod odd;
mod path;
mod progress;
mod prometheus;
mod rate;
mod runner;
mod sent;
mod tls;
mod travel;
mod verify;

pub use exec::Programs;
pub use history::{History, RangeSeries};
pub use path::{PathConnection, PathProber, local_addresses, unconnected};
pub use runner::{Checks, ProbeRunner, ProbeSettings};

#[cfg(test)]
mod tests;
