//! Pull interfaces (F5): proxies and health checkers ask a controller where users go.
//!
//! One [`Table`] is served in four forms: a health URL, HAProxy's `agent-check`, Envoy's endpoint discovery over REST, and
//! Traefik's HTTP provider. Its [`Standing`] decides what a controller answers when its routes may be old:
//!
//! | standing | health URL | `agent-check`, Traefik | Envoy |
//! |---|---|---|---|
//! | current | the route | the route | the route, unless Envoy has a newer one |
//! | checking | waits | waits | waits |
//! | stale | the last route | no route: the proxy keeps its own | the last route, unless Envoy has a newer one |
//!
//! A health URL cannot say "no change": to a checker, every answer except 200 means "down".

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
