//! Every bound of the API, in one table.

use std::time::Duration;

use biplane_kernel::consensus::limits::PROPOSAL_BYTES;

/// Bounds of one API server. [`Limits::default`] is what a node runs with; tests make them smaller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Connections open at once; a further one is closed immediately.
    pub connections: usize,
    /// Connections open at once from one address.
    pub connections_per_address: usize,
    /// Requests being answered at once; a further one gets 503.
    pub requests: usize,
    /// Bytes of answers that are made but not sent yet. Only answers larger than [`UNCOUNTED_BYTES`] count. An answer that does
    /// not fit gets 503. Data that several answers share is counted once.
    pub answer_bytes: usize,
    /// Watchers at once; a further one gets 503.
    pub watchers: usize,
    /// Connections of consoles open at once. They count towards neither of the other limits of connections. One address may
    /// have half of them. A further one gets 503.
    pub console_connections: usize,
    /// Requests of consoles being answered at once, in addition to the others; a further one gets 503.
    pub console_requests: usize,
    /// Consoles that follow the overview at once; a further one gets 503. They do not count as watchers.
    pub consoles: usize,
    /// A TLS handshake must end within this time.
    pub handshake: Duration,
    /// The header of a request must arrive within this time. The time also counts from the previous answer, so an idle connection
    /// is kept no longer than this.
    pub header: Duration,
    /// The body of a request must arrive within this time.
    pub body: Duration,
    /// A client that reads nothing of its answer for this time is disconnected.
    pub write_stall: Duration,
    /// Time to wait for the kernel's answer; after it the outcome is unknown.
    pub ask: Duration,
    /// Time to wait for an answer that needs no other controller. After it, the last published state is shown.
    pub look: Duration,
    /// Failed logins of one address that are answered and logged within [`FAILED_LOGINS_WITHIN`]. Further ones get 429. A valid
    /// token is still accepted.
    pub failed_logins: u32,
    /// Interval of the comment lines that keep an idle watch open.
    pub keep_alive: Duration,
    /// Changes that a watcher may lag behind; with more it is disconnected.
    pub watch_backlog: usize,
    /// A controller without quorum for this time sends its watchers to another one. The time is longer than any election.
    pub cut_off_grace: Duration,
    /// Time that connections have to end when the controller stops.
    pub shutdown_grace: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 6_144,
            connections_per_address: 256,
            requests: 256,
            answer_bytes: 128 * 1024 * 1024,
            watchers: 256,
            console_connections: 2_048,
            console_requests: 256,
            consoles: 512,
            handshake: Duration::from_secs(5),
            header: Duration::from_secs(10),
            body: Duration::from_secs(10),
            write_stall: Duration::from_secs(10),
            ask: Duration::from_secs(30),
            look: Duration::from_secs(1),
            failed_logins: 10,
            keep_alive: Duration::from_secs(5),
            watch_backlog: 256,
            cut_off_grace: Duration::from_secs(5),
            shutdown_grace: Duration::from_secs(2),
        }
    }
}

/// Bytes of a request's line and headers together; more get 431.
pub const HEADER_BYTES: usize = 16 * 1024;
/// Headers of a request; more get 431.
pub const HEADER_COUNT: usize = 64;
/// Bytes of a request's body; more get 413.
pub const BODY_BYTES: usize = 64 * 1024;
/// Maximum size of a gateway's report, in bytes. A report names every group, and 10,000 groups fit.
pub const REPORT_BYTES: usize = 1024 * 1024;
/// Longest time for which a group may be frozen or a plane excluded, in milliseconds: one year.
pub const SPAN_MAX_MS: u64 = 365 * 24 * 3600 * 1000;
/// Maximum size of a configuration in a request, in bytes of JSON. A log entry can hold this size.
pub const CONFIG_BYTES: usize = 24 * 1024 * 1024;
/// Maximum size of an answer, or of an event of a watch, that a client accepts, in bytes. The largest answer is a page of the
/// audit log with the largest entry. The entry's text is encoded as JSON once more, which at most doubles each character. The
/// route table has at most 2.5 times the bytes of the settings, which are such an entry too.
pub const ANSWER_BYTES: usize = PROPOSAL_BYTES / 2 * 5 + (1 << 20);
/// Answers up to this size, in bytes, do not count towards [`Limits::answer_bytes`]. The limits of requests and connections bound
/// them.
pub const UNCOUNTED_BYTES: usize = 64 * 1024;
/// Maximum length of a reason, in characters.
pub const REASON_CHARS: usize = 1_024;
/// Time window of [`Limits::failed_logins`].
pub const FAILED_LOGINS_WITHIN: Duration = Duration::from_secs(60);
/// Addresses whose failed logins are counted at once.
pub const KNOCKERS: usize = 4_096;
/// Maximum length of an idempotency key, in characters.
pub const KEY_CHARS: usize = 128;
/// Routes that may change at once with one event each. With more, watchers get the whole table instead.
pub const ROUTE_EVENTS: usize = 64;
/// The operating system drops a connection after this time without an acknowledgement (`TCP_USER_TIMEOUT`).
pub const PEER_DEAD: Duration = Duration::from_secs(20);
/// Pause after a failed `accept`, for example when file descriptors run out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Interval at which a repeated failure of `accept` is logged again.
pub const ACCEPT_AGAIN: Duration = Duration::from_secs(60);
/// Bytes of the body of a login; more get 413. Browsers store no cookie for a longer token.
pub const LOGIN_BYTES: usize = 2_000;
/// Time for which a browser keeps the console's cookie.
pub const LOGIN_LASTS: Duration = Duration::from_secs(12 * 3600);
/// Unused login links of one controller. One more replaces the oldest.
pub const LOGIN_LINKS: usize = 64;
/// Time for which a login link is valid.
pub const LOGIN_LINK_LASTS: Duration = Duration::from_secs(10 * 60);
/// Interval at which open consoles are told that their data is current.
pub const OVERVIEW_TICK: Duration = Duration::from_secs(1);
/// Shortest pause between two overviews that are sent to consoles.
pub const OVERVIEW_PAUSE: Duration = Duration::from_millis(50);
/// Each open console makes that pause longer by this time, because each is sent every overview.
pub const OVERVIEW_PAUSE_EACH: Duration = Duration::from_micros(500);
