//! Bounds and defaults of the gateway.

use std::time::Duration;

/// Connections carried at once; a further one is refused. One holds up to [`COPY_BYTES`] in each direction, while its receiver is slow.
pub const CONNECTIONS: usize = 10_000;
/// Bytes copied at once in each direction.
pub const COPY_BYTES: usize = 32 * 1024;
/// Pipes for splicing, each with two file descriptors. While all are in use, connections copy.
pub const PIPES: usize = 64;
/// Size of such a pipe, in bytes.
pub const PIPE_BYTES: usize = 512 * 1024;
/// A plane must accept a connection within this time plus the round trip to it; after it, the other plane is tried.
pub const CONNECT: Duration = Duration::from_millis(250);
/// Time that a connection waits for the first route table if it arrives earlier.
pub const FIRST_TABLE: Duration = Duration::from_secs(2);
/// Time that a connection of an exclusive group waits for a missing lease. After it, the connection is refused.
pub const GATE: Duration = Duration::from_secs(2);
/// At most one hint per route and plane is sent in this time.
pub const HINT_EVERY: Duration = Duration::from_millis(100);
/// A peer that was silent for this time gets a TCP keepalive probe.
pub const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// Age at which a connection to a plane gets its keepalive settings. Short connections save those system calls.
pub const KEEP_ALIVE_FROM: Duration = Duration::from_secs(1);
/// Interval between two keepalive probes while no answer arrives.
pub const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(10);
/// Keepalive probes in a row without an answer after which a peer counts as dead.
pub const KEEP_ALIVE_LOST: u32 = 6;
/// Time for which a plane is skipped after it did not accept a connection in time. This applies while the other plane accepts
/// connections. Afterwards one connection tries the skipped plane.
pub const PASSED_OVER: Duration = Duration::from_secs(5);
/// A PROXY header must arrive within this time.
pub const PROXY_HEADER: Duration = Duration::from_secs(5);
/// Maximum size of a PROXY header of version 1, in bytes, with its line end.
pub const PROXY_LINE: usize = 107;
/// Interval at which refused senders of a listener are logged again.
pub const REFUSED_AGAIN: Duration = Duration::from_secs(60);
/// Maximum size of the file with the last routes, in bytes. 10,000 routes fit; a larger file is not read.
pub const STORED_BYTES: u64 = 32 << 20;
/// Listening sockets that one process hands to the next; an offer of more is refused.
pub const SOCKETS: usize = 1_024;
/// Maximum size of a line that two processes exchange during this handover, in bytes. A longer line is not read.
pub const TAKEOVER_LINE: usize = 1_024;
/// Time that each of the two processes waits for the other's next message.
pub const TAKEOVER_WORD: Duration = Duration::from_secs(5);
/// Time in which the new process must be ready to carry connections after it got the sockets. After it, the former process
/// continues.
pub const TAKEOVER_READY: Duration = Duration::from_secs(30);
/// Connections of one listener that wait to be accepted.
pub const BACKLOG: u32 = 1_024;
/// Pause after a failed `accept`, for example when file descriptors run out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Interval at which a repeated failure of `accept` is logged again.
pub const ACCEPT_AGAIN: Duration = Duration::from_secs(60);
/// Groups whose epochs are remembered. With more, only groups of the newest table and of routes that it carries are kept.
pub const GROUPS: usize = 100_000;
/// Connections to the admin port at once; a further one is closed.
pub const ADMIN_CONNECTIONS: usize = 64;
/// An admin request's header must arrive within this time. The client must then read the answer within the same time.
pub const ADMIN_PATIENCE: Duration = Duration::from_secs(5);
/// Bytes of an admin request's line and headers together; more get 431.
pub const ADMIN_HEADER_BYTES: usize = 8 * 1024;

/// Groups whose connection counts a report carries, in addition to those that are shifted or drilled. Controllers do not learn the load of
/// further groups from this gateway.
pub const COUNTED_GROUPS: usize = 200;

/// `/routes` shows the HTTP requests of the current period of this length, and of the one before it.
pub const RECENT: Duration = Duration::from_secs(30);
/// Time in which a client of an `http` listener must complete the TLS handshake.
pub const HANDSHAKE: Duration = Duration::from_secs(10);
/// Bytes of the line and the headers of an HTTP request or response. A larger request gets 431, a larger response 502.
pub const HEAD_BYTES: u32 = 64 * 1024;
/// Bytes of a body that an HTTP connection or stream buffers in one direction.
pub const HTTP_BUFFER: usize = 128 * 1024;
/// Bytes that the peer may send on one HTTP/2 stream before they are passed on. A connection allows this for each of its streams, so
/// that a slow stream holds up no other one.
pub const STREAM_WINDOW: u32 = 256 * 1024;
/// Requests at once on one HTTP/2 connection, from a client or to a plane.
pub const STREAMS: u32 = 100;
/// An unused connection to a plane is closed after this time, or up to a second later. Many servers close theirs after 5 s.
pub const POOL_IDLE: Duration = Duration::from_secs(3);
/// Time in which an HTTP/1 client may send one more request after its listener has changed or closed.
pub const LAST_REQUEST: Duration = Duration::from_secs(1);
/// Time that the other plane has for a retry, if the first one has answered with an error status. The client then gets that answer.
pub const RETRY_WAIT: Duration = Duration::from_secs(5);
/// Times that one request begins anew because its route has moved. After them, it gets 502.
pub const ROUTE_CHANGES: usize = 3;
/// A plane must complete the TLS handshake within this many times `connect_timeout`.
pub const UPSTREAM_HANDSHAKE: u32 = 4;
/// A request whose client leaves after waiting this long counts as a timeout of the plane. An earlier one counts as cancelled.
pub const GAVE_UP: Duration = Duration::from_secs(1);
/// Default time in which a plane must begin its response.
pub const RESPONSE: Duration = Duration::from_secs(60);
/// Bytes of a certificate or key file that are compared to find out whether it has changed.
pub const TLS_FILE_BYTES: u64 = 4 << 20;
/// Bytes of a request's body that are kept for an HTTP/2 plane, in case it refuses the request unread. A larger request then gets 502.
pub const REPLAY_BYTES: usize = 64 * 1024;
/// New connections on which a request is tried while a plane refuses it unread.
pub const REPLAYS: usize = 3;
