//! The `http` mode of a listener. Each request is routed separately, so keep-alive clients follow a
//! switchover with their next request.
//!
//! | file | responsibility |
//! |---|---|
//! | `server`, `frames`, `session` | a client's connection: TLS, HTTP version, idle timeout |
//! | `http1`, `client_io`, `target` | an HTTP/1 connection, which has buffers only during a request |
//! | `front`, `rules`, `files` | a listener, and the selection of a route by host and path |
//! | `handler` | one request, from its arrival to its response |
//! | `request`, `upload`, `body`, `grpc`, `tunnel` | the forwarded request and response |
//! | `confirm` | the wait of a write's response for the standby's files |
//! | `buffers` | the memory of a body |
//! | `headers`, `claims`, `forwarded`, `header_changes` | hop-by-hop headers, trusted proxies, configured headers |
//! | `local`, `failure` | the gateway's own responses |
//! | `record` | a request's line in the access log |
//! | `forward` | choosing the planes for a request: retries and hedging |
//! | `visit`, `paths` | a request's entry in the record of what users get, and the name of its path |
//! | `abandoned` | the slot of a request whose client has left |
//! | `attempt`, `send` | one request to one plane, and to one of its servers |
//! | `inject` | the failures and delays of a drill |
//! | `mirror`, `standby` | copies of requests for the standby plane |
//! | `pool`, `plane`, `socket` | connections to planes, under the same leases and cuts as in `tcp` mode |
//! | `login` | connections to planes that are pinned to the client that authenticated on them |

mod abandoned;
mod attempt;
mod body;
mod buffers;
mod claims;
mod client_io;
mod confirm;
mod failure;
mod files;
mod forward;
mod forwarded;
mod frames;
mod front;
mod grpc;
mod handler;
mod header_changes;
mod headers;
mod http1;
mod inject;
mod local;
mod login;
mod mirror;
mod paths;
mod plain_end;
mod plane;
mod pool;
mod protocol;
mod record;
mod request;
mod rules;
mod send;
mod server;
mod session;
mod settings;
mod socket;
mod standby;
mod target;
mod tls;
mod tunnel;
mod upload;
mod visit;

pub use files::ListenerFiles;
pub(super) use front::HttpFrontend;
pub use header_changes::{HeaderChange, HeaderChanges, HeaderError};
pub(super) use mirror::Sample;
pub(super) use paths::PathNames;
pub(super) use protocol::PlaneProtocol;
pub use rules::{HostPattern, PathPrefix, Rule};
pub(super) use server::serve;
pub use settings::{
    HttpMode, MirrorSettings, PlaneHost, Reuse, RuleSettings, UpstreamSettings, UpstreamTls,
};
pub use tls::{Tls, TlsError};
