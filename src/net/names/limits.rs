//! Limits for resolving names and connecting.

use std::time::Duration;

/// Maximum number of a name's addresses that are tried, alternating between IPv4 and IPv6. Further
/// ones are ignored.
pub const ADDRESSES: usize = 8;
/// Maximum number of names whose addresses are cached. A further one replaces the least recently
/// used one.
pub const NAMES: usize = 1_024;
/// Maximum number of concurrent lookups. A further one waits.
pub const CONCURRENT_LOOKUPS: usize = 128;
/// Maximum number of `nameserver` lines of `/etc/resolv.conf` that are used, as in the C library.
pub const SERVERS: usize = 3;
/// Maximum number of domains of the search list that are tried. Further ones are ignored.
pub const SEARCH: usize = 32;
/// Maximum bytes of `/etc/hosts` and of `/etc/resolv.conf` that are read. Later lines are ignored.
pub const FILE_BYTES: u64 = 16 << 20;
/// Longest time for which addresses are used without a new query, even if their TTL is longer.
pub const TTL_MOST: Duration = Duration::from_secs(10);
/// Shortest time for which addresses are used without a new query, even if their TTL is shorter.
pub const TTL_LEAST: Duration = Duration::from_secs(1);
/// Longest time for which the name of a sleeping plane counts as absent without a new query, even
/// if the negative answer's TTL is longer.
pub const ABSENT_MOST: Duration = Duration::from_secs(5);
/// A name server that has not answered within this time counts as silent.
pub const SERVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which the next name server is queried too if one has not answered.
pub const NEXT_SERVER_DELAY: Duration = Duration::from_millis(250);
/// Time for which a silent name server is queried only after the others. Afterwards it is tried
/// again together with them.
pub const SILENT_SERVER_RETRY: Duration = Duration::from_secs(10);
/// Time to wait for the IPv6 addresses once the IPv4 addresses are known (RFC 8305, section 3).
pub const OTHER_FAMILY_WAIT: Duration = Duration::from_millis(50);
/// Time for which late IPv6 addresses are still cached for the next connection.
pub const OTHER_FAMILY_LATE_WAIT: Duration = Duration::from_millis(500);
/// Time after an unanswered query in which the last known addresses are used at once. No connection
/// waits for the next query.
pub const STALE_ONLY_PERIOD: Duration = Duration::from_secs(5);
/// Shortest time before a name without an answer is queried again, while older addresses are known.
pub const RETRY: Duration = Duration::from_secs(1);
/// Shortest interval between two writes of the known addresses to disk.
pub const KEEP_EVERY: Duration = Duration::from_secs(5);
/// Shortest interval between two warnings that stale addresses are in use.
pub const STALE_WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Shortest interval between two checks whether `/etc/hosts` or `/etc/resolv.conf` has changed.
pub const FILE_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A file that changed more recently than this may be incomplete. It is read at the next check.
pub const FILE_SETTLE_TIME: Duration = Duration::from_millis(100);
/// Time after which a further address is tried, or sooner when time is short (RFC 8305, section 5).
pub const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// Shortest time before a further address is tried, unless the last one has failed.
pub const ATTEMPT_DELAY_MIN: Duration = Duration::from_millis(10);
