//! Limits and timeouts of health checks.

use std::time::Duration;

/// Default maximum number of concurrent health checks. A check beyond it is skipped.
pub const IN_FLIGHT: usize = 1_024;
/// Default maximum number of health checks started per second. A check beyond it is skipped. The
/// value is a quarter above the rate that `biplane config check` accepts, because check intervals
/// have jitter.
pub const A_SECOND: u32 = 25_000;
/// Maximum number of connections that health checks with `keep_alive` keep, or half of the limit of
/// open files if that is less. Further checks connect for each probe.
pub(crate) const KEPT_CONNECTIONS: usize = 8_192;
/// Number of health checks that start before those in flight get their turn.
pub(crate) const STARTED_AT_ONCE: usize = 16;
/// Maximum size of the result of a query for the plane comparison, in bytes. A larger result is an
/// error that `biplane compare` shows.
pub const QUERY_BYTES: usize = 1024 * 1024;
/// Maximum size of a response's status line and headers together, in bytes, as in `curl`. A longer
/// head fails the check.
pub const HEADER_BYTES: usize = 300 * 1024;
/// Maximum number of response headers that are examined. Further headers are skipped.
pub const HEADER_COUNT: usize = 5_000;
/// Maximum size of the chunk-size line in a chunked response, in bytes. A longer line fails the
/// check.
pub const CHUNK_LINE_BYTES: usize = 16 * 1024;
/// Number of body bytes that a server is expected to send before it waits for an acknowledgement.
/// This is the initial window of TCP (RFC 6928), less room for certificates and headers.
pub const FIRST_FLIGHT_BYTES: usize = 8 * 1024;
/// Maximum number of characters in the message of a failed check. A `…` replaces the rest.
pub const FAULT_CHARS: usize = 200;
/// A timeout that fires more than this late means that the observer was suspended. It does not
/// count against the target.
pub const PAUSED: Duration = Duration::from_millis(500);
/// Maximum size of a UDP response that a DNS check advertises, in bytes (DNS Flag Day 2020).
pub const DNS_UDP_BYTES: u16 = 1232;
/// The headers of an HTTP/2 response must have fewer bytes than this. The same limit applies to its
/// trailers. Bytes are counted as in RFC 9113, section 6.5.2.
pub const HTTP2_HEADER_BYTES: u32 = 16 * 1024;
/// HTTP/2 flow-control window: the number of response bytes that may arrive before any is read. The
/// HTTP/2 library enforces it. It is the default of RFC 9113, section 6.9.2.
pub const HTTP2_WINDOW: u32 = 65_535;
/// Maximum size of a gRPC message, in bytes. A health response needs two bytes.
pub const GRPC_MESSAGE_BYTES: usize = 1024;
/// Maximum number of programs that run at once. A further check is skipped, and a further hook
/// waits.
pub const PROGRAMS: usize = 32;
/// Maximum number of bytes that a program may write. A program that writes more is killed.
pub const PROGRAM_BYTES: usize = 64 * 1024;
/// Number of bytes retained from each output stream of a program. The rest is dropped.
pub const PROGRAM_WORDS: usize = 200;
/// Time to wait for a program's pipes to close after it has exited. Other processes may hold them
/// open.
pub const PIPE_GRACE: Duration = Duration::from_millis(100);
/// Maximum number of cached secret and CA files. One more clears the cache.
pub const FILES: usize = 1_024;
/// Maximum size of a file that holds a secret, in bytes.
pub const SECRET_BYTES: usize = 4 * 1024;
/// Maximum size of a file of trusted certificates, in bytes.
pub const AUTHORITY_BYTES: usize = 1024 * 1024;
/// Time after which a cached file is checked for changes.
pub const FILE_AGE: Duration = Duration::from_secs(1);
/// Maximum number of cached TLS configurations, one for each set of certificate authorities and
/// protocol. One more clears the cache.
pub const AUTHORITIES: usize = 256;
/// Time for which a connection must stay open to pass a TCP check of a public endpoint. A proxy
/// without a backend closes the connection sooner.
pub const CONNECTION_STAYS: Duration = Duration::from_millis(500);
/// Connect timeout for a path check. A gateway uses its own `connect_timeout` instead.
pub const PATH_CONNECT: Duration = Duration::from_secs(2);
/// Timeout for the response to a path check, counted from the connection.
pub const PATH_ANSWER: Duration = Duration::from_secs(5);
