//! Limits and defaults of the DNS server and client.

use std::time::Duration;

/// Maximum number of threads that answer UDP.
pub const MAX_THREADS: usize = 64;

/// Nice value of the DNS server's threads (nice(2)). The threads that make decisions get the
/// processor first.
pub(super) const NICE: i32 = 5;

/// The UDP payload that the server advertises, and its longest UDP answer, in octets. It fits one
/// unfragmented packet on nearly every network (DNS Flag Day 2020).
pub const UDP_PAYLOAD: u16 = 1232;
/// The longest UDP answer to a query without EDNS, in octets. EDNS cannot ask for less (RFC 6891,
/// section 6.2.3).
pub(super) const UDP_CLASSIC: u16 = 512;
/// The longest answer over TCP, in octets.
pub(super) const TCP_PAYLOAD: u16 = u16::MAX;
/// The longest query accepted over UDP or TCP, in octets. A longer one is cut off (UDP) or ends the
/// connection (TCP).
pub(super) const MAX_QUERY: usize = 4096;
/// Maximum number of UDP messages that a thread receives or sends with one system call.
pub(super) const BATCH: usize = 32;
/// After a batched receive returns only one UDP message, this many are received one by one. A plain
/// receive is cheaper while messages do not queue up.
pub(super) const SINGLES: u8 = 31;

/// TTL of the record that answers an ANY query, in seconds (RFC 8482, section 4.2).
pub(super) const ANY_TTL: u32 = 3600;

/// The code that keeps the zones current sends a heartbeat. Without one for this long, as after a
/// suspension of the process, the zones may be stale. Queries are not answered from them until the
/// next heartbeat.
pub(super) const PULSE_MISSED: Duration = Duration::from_secs(3);

/// Interval at which an idle UDP thread checks whether it should stop.
pub(super) const TICK: Duration = Duration::from_millis(100);
/// Pause after a socket error that does not concern a single peer. It prevents a busy loop.
pub(super) const ERROR_PAUSE: Duration = Duration::from_millis(20);
/// Receive buffer requested from the operating system for each UDP socket, in octets.
pub(super) const RECEIVE_BUFFER: usize = 1 << 20;

/// Maximum number of UDP answers that one network gets per second from each thread. This is enough
/// for one controller that verifies 10,000 groups at once. Beyond it, [`RATE_SLIP`] applies.
pub(super) const RATE_PER_NETWORK: u32 = 10_000;
/// Beyond the rate limit, one in this many answers is sent truncated, so that a real client retries
/// over TCP. The others are dropped.
pub(super) const RATE_SLIP: u32 = 2;
/// Maximum number of networks that each thread tracks for rate limiting. A further one replaces
/// another.
pub(super) const RATE_BUCKETS: usize = 1 << 14;
/// Seconds for which a server cookie is valid (RFC 9018, section 4.3: one hour).
pub(super) const COOKIE_LIFE: u32 = 3600;
/// Seconds that a server cookie may be ahead of the local clock (RFC 9018, section 4.3: five
/// minutes).
pub(super) const COOKIE_AHEAD: u32 = 300;
/// Maximum octets of a server's name that NSID returns (RFC 5001). The rest is omitted.
pub(super) const NSID_MAX: usize = 63;

/// Maximum number of TCP connections at once.
pub const MAX_TCP_CONNECTIONS: usize = 512;
/// Maximum number of TCP connections at once from one address.
pub(super) const MAX_TCP_PER_ADDRESS: usize = 64;
/// Maximum number of pending TCP connections that the operating system holds.
pub(super) const TCP_BACKLOG: i32 = 256;
/// A TCP connection must deliver a whole query, or accept a whole answer, within this time. RFC
/// 7766, section 6.2.3, recommends a few seconds.
pub(super) const TCP_IDLE: Duration = Duration::from_secs(10);
/// Timeout for a query or an answer over TCP while more than half of the connections are in use.
pub(super) const TCP_IDLE_BUSY: Duration = Duration::from_secs(2);

/// Size of each of the two buffers, for queries and for answers, that an idle TCP connection keeps,
/// in octets.
pub(super) const TCP_BUFFER: usize = 2048;

/// Number of attempts to find a port that is free for both UDP and TCP, when any port is allowed.
pub(super) const PORT_TRIES: usize = 32;

/// Maximum number of zone transfers at once. A further one gets SERVFAIL.
pub(super) const MAX_TRANSFERS: usize = 32;
/// A secondary must accept a whole zone transfer within this time.
pub(super) const TRANSFER_TIME: Duration = Duration::from_secs(120);
/// Maximum octets of records in one message of a zone transfer, unless single records are longer.
pub(super) const TRANSFER_MESSAGE: usize = 16 << 10;
/// Maximum number of changes of each zone that are retained for IXFR. A secondary that is further
/// behind gets the whole zone.
pub(super) const HISTORY_CHANGES: usize = 100;
/// Maximum size of the changes that are retained for IXFR, in octets for each zone.
pub(super) const HISTORY_BYTES: usize = 4 << 20;
/// A secondary must answer a NOTIFY message within this time.
pub(super) const NOTIFY_WAIT: Duration = Duration::from_secs(1);
/// Pause before a failed NOTIFY message is repeated. It doubles with each failure.
pub(super) const NOTIFY_PAUSE: Duration = Duration::from_millis(250);
/// Maximum pause before a failed NOTIFY message is repeated.
pub(super) const NOTIFY_PAUSE_MAX: Duration = Duration::from_secs(8);
/// Interval between two NOTIFY messages for a zone that does not change.
pub(super) const NOTIFY_INTERVAL: Duration = Duration::from_secs(30);
/// Maximum number of unanswered NOTIFY messages for each address.
pub(super) const NOTIFY_AT_ONCE: usize = 8;
