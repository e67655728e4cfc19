//! What every connection and child program needs: name resolution, certificates and TLS, the HTTP
//! client for outside services, and process groups.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "this crate does I/O, so it may use real clocks, sleeps and hash maps"
)]

pub mod accept;
pub mod acme;
pub mod headers;
pub mod identity;
pub mod listening;
pub mod names;
pub mod outbound;
pub mod program;
pub mod secret_hosts;
mod secrets;
pub mod signature;
pub mod stream;
