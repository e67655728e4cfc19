//! Pull interfaces, through which proxies and health checkers poll a controller for the routes.
//!
//! One [`Table`] is served in four forms: a health URL, HAProxy's `agent-check`, Envoy's endpoint
//! discovery over REST, and Traefik's HTTP provider. Its freshness ([`Standing`]) determines the
//! response when the routes may be outdated:
//!
//! | standing | health URL | `agent-check`, Traefik | Envoy |
//! |---|---|---|---|
//! | current | the route | the route | the route, unless Envoy has a newer one |
//! | checking | waits | waits | waits |
//! | stale | the last route | no route: the proxy keeps its own | the last route, unless Envoy has a newer one |
//!
//! A health URL cannot express "no change": to a checker, every status except 200 means "down".

mod agent;
mod envoy;
mod health;
mod http;
mod limits;
mod server;
mod standing;
mod table;
#[cfg(test)]
mod tests;
mod traefik;

pub use server::{Allows, Interfaces, Snapshot, bind};
pub use standing::{Contact, Standing};
pub use table::{Lease, Placement, Table};
