//! The limits of the API.

use std::time::Duration;

use biplane_kernel::consensus::limits::PROPOSAL_BYTES;

/// The limits of one API server. A node runs with [`Limits::default`]; tests use smaller values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of open connections. A further one is closed immediately.
    pub connections: usize,
    /// Maximum number of open connections from one address.
    pub connections_per_address: usize,
    /// Maximum number of concurrent requests. A further one gets 503.
    pub requests: usize,
    /// Maximum bytes of responses that are built but not yet sent. Only responses larger than
    /// [`UNCOUNTED_BYTES`] count. A response that does not fit is replaced by 503. Data that
    /// several responses share is counted once.
    pub answer_bytes: usize,
    /// Maximum number of concurrent watchers. A further one gets 503.
    pub watchers: usize,
    /// Maximum number of open console connections. They count towards neither of the other
    /// connection limits. One address may have half of them. A further one gets 503.
    pub console_connections: usize,
    /// Maximum number of concurrent console requests, in addition to other requests. A further one
    /// gets 503.
    pub console_requests: usize,
    /// Maximum number of consoles that follow the overview at once. A further one gets 503. They do
    /// not count as watchers.
    pub consoles: usize,
    /// Timeout for a TLS handshake.
    pub handshake: Duration,
    /// Timeout for the header of a request. It also runs from the previous response, so it limits
    /// how long a connection may be idle.
    pub header: Duration,
    /// Timeout for the body of a request.
    pub body: Duration,
    /// A client that reads nothing of its response for this time is disconnected.
    pub write_stall: Duration,
    /// Timeout for the kernel's reply. After it, the outcome is unknown.
    pub ask: Duration,
    /// Timeout for a reply that needs no other controller. After it, the last published state is
    /// used.
    pub look: Duration,
    /// Maximum number of failed logins from one address that get 401 and are logged within
    /// [`FAILED_LOGINS_WITHIN`]. Further ones get 429. A valid token is still accepted.
    pub failed_logins: u32,
    /// Interval of the comment lines that keep an idle watch open.
    pub keep_alive: Duration,
    /// Maximum number of changes that a watcher may lag behind before it is disconnected.
    pub watch_backlog: usize,
    /// A controller that has no quorum for this time disconnects its watchers, so that they move to
    /// another one. The time is longer than any election.
    pub cut_off_grace: Duration,
    /// Time that connections have to finish when the controller stops.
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

/// Maximum size of a request's line and headers together, in bytes. More gets 431.
pub const HEADER_BYTES: usize = 16 * 1024;
/// Maximum number of headers in a request. More gets 431.
pub const HEADER_COUNT: usize = 64;
/// Maximum size of a request's body, in bytes. More gets 413.
pub const BODY_BYTES: usize = 64 * 1024;
/// Maximum size of a gateway's report, in bytes. A report names every group, and 10,000 groups fit.
pub const REPORT_BYTES: usize = 1024 * 1024;
/// The milliseconds that a chart covers if the request names no start.
pub(super) const CHART_DEFAULT_MS: u64 = 3_600_000;
/// Maximum number of switchovers and drills in a chart. The newest are shown.
pub(super) const CHART_MARKS: usize = 200;
/// Maximum length of each list in the addresses of a group.
pub(super) const ADDRESSES_LISTED: usize = 50;
/// Longest time for which a group may be frozen or a plane excluded, in milliseconds: one year.
pub const SPAN_MAX_MS: u64 = 365 * 24 * 3600 * 1000;
/// Maximum length of a database's maintenance, in milliseconds. It can be extended.
pub const MAINTENANCE_MAX_MS: u64 = 7 * 24 * 3600 * 1000;
/// Maximum size of a configuration in a request, in bytes of JSON. A log entry can hold this size.
pub const CONFIG_BYTES: usize = 24 * 1024 * 1024;
/// Maximum size of a configuration in the dry run of a role other than `admin`, in bytes of JSON. The
/// comparison runs on the kernel's thread.
pub const CONFIG_DIFF_BYTES: usize = 1024 * 1024;
/// Maximum size of a response, or of an event of a watch, that a client accepts, in bytes. It is
/// 2.5 times the largest log entry. A page of the audit log encodes an entry as JSON once more,
/// which at most doubles it. The route table is at most 2.5 times as large as the configuration,
/// which fits into one entry.
pub const ANSWER_BYTES: usize = PROPOSAL_BYTES / 2 * 5 + (1 << 20);
/// Responses up to this size, in bytes, do not count towards [`Limits::answer_bytes`]. The limits
/// of requests and connections bound them.
pub const UNCOUNTED_BYTES: usize = 64 * 1024;
/// Maximum length of a reason that the API accepts, in characters. Only the first `REASON_MAX` are
/// stored.
pub const REASON_CHARS: usize = 1_024;
/// Time window of [`Limits::failed_logins`].
pub const FAILED_LOGINS_WITHIN: Duration = Duration::from_secs(60);
/// Maximum number of addresses whose failed logins are tracked at once.
pub const FAILED_LOGIN_ADDRESSES: usize = 4_096;
/// Maximum length of an idempotency key, in characters.
pub const KEY_CHARS: usize = 128;
/// Maximum number of routes that may change at once with one event each. With more, watchers get
/// the whole table instead.
pub const ROUTE_EVENTS: usize = 64;
/// The operating system drops a connection after this time without an acknowledgement
/// (`TCP_USER_TIMEOUT`).
pub const PEER_DEAD: Duration = Duration::from_secs(20);
/// Pause after a failed `accept`, for example when file descriptors run out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Interval at which a repeated failure of `accept` is logged again.
pub const ACCEPT_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum size of the body of a login, in bytes. More gets 413. Browsers store no cookie for a
/// longer token.
pub const LOGIN_BYTES: usize = 2_000;
/// Time for which a logout waits until the log has it.
pub const LOGOUT_ANSWER: Duration = Duration::from_secs(3);
/// Pause after which it is offered to the log again.
pub const LOGOUT_RETRY: Duration = Duration::from_secs(2);
/// Maximum number of logouts that one controller keeps offering. A further one is offered once.
pub const UNLOGGED_LOGOUTS: usize = 256;
/// Time for which a login with a token lasts.
pub const LOGIN_LASTS: Duration = Duration::from_secs(12 * 3600);
/// Maximum number of unused login links on one controller. A further one replaces the oldest.
pub const LOGIN_LINKS: usize = 64;
/// Time for which a login link is valid.
pub const LOGIN_LINK_LASTS: Duration = Duration::from_secs(10 * 60);
/// Interval at which open consoles are notified that their data is current.
pub const OVERVIEW_TICK: Duration = Duration::from_secs(1);
/// Shortest pause between two overviews that are sent to consoles.
pub const OVERVIEW_PAUSE: Duration = Duration::from_millis(50);
/// Time added to the pause between two overviews for each open console, because every console is
/// sent every overview.
pub const OVERVIEW_PAUSE_EACH: Duration = Duration::from_micros(500);
/// Time in which a person must finish a login at the identity provider.
pub const LOGIN_FLOW_LASTS: Duration = Duration::from_secs(15 * 60);
/// Maximum size of the value of one cookie, in bytes. Browsers drop cookies above 4,096 bytes.
pub const COOKIE_BYTES: usize = 3_800;
/// Maximum size of the ticket of a single sign-on login, in bytes. It holds the controller's
/// certificate chain, and fills up to three cookies.
pub const TICKET_BYTES: usize = 3 * COOKIE_BYTES;
/// A ticket may be dated this far ahead of the clock of the controller that checks it.
pub const TICKET_CLOCK_SKEW: Duration = Duration::from_secs(5 * 60);
/// Time for which a pass can carry a browser's login to another controller.
pub const PASS_LASTS: Duration = Duration::from_secs(30 * 60);
/// Number of used passes that a controller remembers, and refuses a second time.
pub const USED_PASSES: usize = 4_096;
/// Timeout for one request to the identity provider.
pub const PROVIDER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent requests to the identity provider. A further one waits.
pub const PROVIDER_REQUESTS: usize = 16;
/// Maximum size of a response of the identity provider, in bytes.
pub const PROVIDER_ANSWER_BYTES: usize = 1024 * 1024;
/// Maximum length of a text of the identity provider in a message, in characters.
pub const PROVIDER_TEXT_CHARS: usize = 400;
/// Time for which the identity provider's discovery document and keys are reused. It is short, so
/// that the console sends nobody to a provider that is down.
pub const PROVIDER_METADATA_LASTS: Duration = Duration::from_secs(10);
