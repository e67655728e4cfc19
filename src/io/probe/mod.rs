//! Runs a health check (a [`biplane_model::ProbeOrder`]) on real sockets and reports its
//! result.
//!
//! A failure caused by this node (out of sockets, no name server, not scheduled in time) is
//! `NotProbed`, so that an unhealthy observer does not report its targets as unhealthy.

mod ask;
mod backlog;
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
mod kept;
pub mod limits;
mod meters;
mod odd;
mod path;
mod progress;
mod prometheus;
mod public;
mod rate;
mod runner;
mod sent;
mod tls;
mod travel;
mod verify;

pub use backlog::ProbeBacklog;
pub use certificate::certificate_end;
pub use exec::{HookError, Programs};
pub use history::{History, HistoryError, RangeResult, RangeSeries};
pub use http::is_probe;
pub use path::{PathConnection, PathProber, local_addresses, unconnected};
pub use public::public_handshake;
pub use runner::{Checks, FrontDoorError, ProbeRunner, ProbeSettings};

#[cfg(test)]
mod tests;
