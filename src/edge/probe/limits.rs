//! Bounds of probing.

use std::time::Duration;

/// Health checks in progress at once, unless the settings give another number. A further one is not made.
pub const IN_FLIGHT: usize = 1_024;
/// Health checks that start in one second, unless the settings give another number. A further one is not made. This is what
/// `biplane config check` accepts plus a quarter, because intervals are stretched and shortened.
pub const A_SECOND: u32 = 25_000;
/// Bytes of an answer's body that are read; the check does not wait for the rest.
pub const BODY_BYTES: usize = 64 * 1024;
/// The same for a query of the plane comparison. A larger result is an error that `biplane compare` shows.
pub const QUERY_BYTES: usize = 1024 * 1024;
/// Maximum size of an answer's status line and headers together, in bytes, as in `curl`. A longer head does not count as an
/// answer.
pub const HEADER_BYTES: usize = 300 * 1024;
/// Headers of an answer that are examined; further ones are skipped.
pub const HEADER_COUNT: usize = 5_000;
/// Maximum size of the line before a chunk of an answer, in bytes. A longer line is not accepted as one.
pub const CHUNK_LINE_BYTES: usize = 16 * 1024;
/// Bytes of a body that a server is expected to send before it waits for an acknowledgement. This is the initial window of TCP
/// (RFC 6928), less room for certificates and headers.
pub const FIRST_FLIGHT_BYTES: usize = 8 * 1024;
/// Characters of a fault's text; a `…` replaces the rest.
pub const FAULT_CHARS: usize = 200;
/// A timeout that fires this much too late shows that this observer was suspended. It does not show that the target was silent.
pub const PAUSED: Duration = Duration::from_millis(500);
/// Longest UDP answer that a DNS query requests, in bytes (DNS Flag Day 2020).
pub const DNS_UDP_BYTES: u16 = 1232;
/// The headers of an HTTP/2 answer must have fewer bytes than this. The same limit applies to its trailers. Bytes are counted as
/// in RFC 9113, section 6.5.2.
pub const HTTP2_HEADER_BYTES: u32 = 16 * 1024;
/// Bytes of an HTTP/2 answer that may arrive before any is read. The HTTP/2 library enforces it. It is the default of RFC 9113,
/// section 6.9.2.
pub const HTTP2_WINDOW: u32 = 65_535;
/// Maximum size of a gRPC message, in bytes; a health message has two.
pub const GRPC_MESSAGE_BYTES: usize = 1024;
/// Programs that run at once; a further one is not started.
pub const PROGRAMS: usize = 32;
/// Bytes that a program may write; a program that writes more is killed.
pub const PROGRAM_BYTES: usize = 64 * 1024;
/// Bytes of a program's output that are kept; the rest is dropped.
pub const PROGRAM_WORDS: usize = 200;
/// Time for which other processes may keep the pipes of an ended program open.
pub const PIPE_GRACE: Duration = Duration::from_millis(100);
/// Files named by checks that are kept in memory. With one more, all files are read again.
pub const FILES: usize = 1_024;
/// Maximum size of a file that holds a secret, in bytes.
pub const SECRET_BYTES: usize = 4 * 1024;
/// Maximum size of a file of trusted certificates, in bytes.
pub const AUTHORITY_BYTES: usize = 1024 * 1024;
/// Time after which a file is checked for changes again.
pub const FILE_AGE: Duration = Duration::from_secs(1);
/// TLS settings with their own certificate authorities that are kept. With one more, all of them are created again.
pub const AUTHORITIES: usize = 256;
/// Time for which a connection to a public endpoint must stay open when nothing else is known about the endpoint. A proxy without
/// a server behind it closes the connection sooner.
pub const CONNECTION_STAYS: Duration = Duration::from_millis(500);
/// A path check that is not a gateway's must connect within this time. A gateway uses its `connect_timeout`.
pub const PATH_CONNECT: Duration = Duration::from_secs(2);
/// A path check must get its answer within this time after it has connected.
pub const PATH_ANSWER: Duration = Duration::from_secs(5);
