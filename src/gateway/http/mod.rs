//! The `http` mode of a listener: each request is routed by itself, so keep-alive clients follow a switchover with their next request.
//!
//! | file | job |
//! |---|---|
//! | `server`, `session` | a client's connection: TLS, HTTP/1.1 or HTTP/2, idle time |
//! | `front`, `rules` | host and path select a route |
//! | `request`, `headers`, `body` | the request and the response, as they are passed on |
//! | `forward` | which planes get a request: retries and hedging |
//! | `attempt` | one request to one plane |
//! | `pool`, `plane` | connections to planes, under the same leases and cuts as in `tcp` mode |
//! | `login` | connections to planes that belong to one client, because it has logged in on them |

mod attempt;
mod body;
mod failure;
mod forward;
mod front;
mod headers;
mod login;
mod plane;
mod pool;
mod protocol;
mod request;
mod rules;
mod server;
mod session;
mod settings;
mod tls;

pub(super) use front::Front;
pub(super) use protocol::PlaneProtocol;
pub use rules::{HostPattern, PathPrefix, Rule};
pub(super) use server::serve;
pub use settings::{HttpMode, UpstreamSettings, UpstreamTls};
pub use tls::Tls;
