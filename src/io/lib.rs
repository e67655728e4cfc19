//! The effects that the kernel asks for, on real sockets and processes: health checks, DNS answers,
//! notifications, messages between controllers, hooks and fences. It makes no decisions.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "this crate does I/O, so it may use real clocks, sleeps and hash maps"
)]

pub mod agent;
pub mod device;
pub mod dns;
pub mod notify;
pub mod orphans;
pub mod packet_filter;
pub mod probe;
pub mod telemetry;
pub mod transport;
