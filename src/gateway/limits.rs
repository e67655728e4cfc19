//! Limits and defaults of the gateway.

use std::time::Duration;

/// Maximum number of concurrent connections. A further one is refused. Each buffers up to
/// [`COPY_BYTES`] per direction while its receiver is slow.
pub const CONNECTIONS: usize = 10_000;
/// At most this many further connections are for addresses that hold few, while others use up `connections`.
pub(crate) const RESERVED_CONNECTIONS: usize = 256;
/// Memory that a gateway needs without clients, in bytes.
pub(crate) const MEMORY_AT_REST: u64 = 32 << 20;
/// The budget of memory on a system that tells no limit and no size, in bytes.
pub(crate) const MEMORY_IF_UNKNOWN: usize = 512 << 20;
/// Estimated memory of an idle connection, in bytes.
pub(crate) const CONNECTION_BYTES: usize = 4 * 1024;
/// What TLS adds to it.
pub(crate) const TLS_BYTES: usize = 16 * 1024;
/// What a handshake may buffer.
pub(crate) const HANDSHAKE_BYTES: usize = 64 * 1024;
/// What HTTP/2 adds to it.
pub(crate) const HTTP2_BYTES: usize = 32 * 1024;
/// The first size of each of hyper's buffers, in bytes.
pub(crate) const FIRST_BUFFER: usize = 8 * 1024;
/// Estimated memory of a request and its connection to a plane, without its head, in bytes.
pub(crate) const REQUEST_BYTES: usize = 24 * 1024;
/// Estimated memory of a request that the gateway answers itself, in bytes.
pub(crate) const REFUSAL_BYTES: usize = 2 * 1024;
/// A refused request with more headers loses them at once, also for the access log.
pub(crate) const REFUSED_HEADERS: usize = 50;
/// What the unfinished headers of an HTTP/2 request may take, in bytes. One byte can stand for a whole header.
pub(crate) const OPEN_HEADERS_BYTES: usize = 640 * 1024;
/// What a header needs besides its text, in bytes.
pub(crate) const HEADER_BYTES: usize = 128;
/// Linux keeps at most this many bytes of a response that it cannot send yet. It would take megabytes.
pub(crate) const UNSENT_BYTES: u32 = 128 * 1024;
/// Time in which a connection that was cut frees what it has.
pub(crate) const CUT_TAKES: Duration = Duration::from_millis(20);
/// Interval at which the memory of sockets is read from the cgroup.
pub(crate) const SOCKETS_READ_EVERY: Duration = Duration::from_millis(200);
/// Time for which a gateway counts as full after it has turned a client away.
pub(crate) const SHORTAGE_REMEMBERED: Duration = Duration::from_secs(60);
/// In a full gateway, a transfer ends once it has made no progress for this long.
pub(crate) const STALLED: Duration = Duration::from_secs(10);
/// Maximum number of threads that serve clients. Each has connections to planes of its own.
pub const THREADS: usize = 16;
/// Maximum number of bytes copied at once in each direction.
pub const COPY_BYTES: usize = 32 * 1024;
/// Maximum number of pipes for splicing, each with two file descriptors. While all are in use,
/// connections copy instead.
pub const PIPES: usize = 64;
/// Size of a pipe for splicing, in bytes.
pub const PIPE_BYTES: usize = 512 * 1024;
/// Default connect timeout, to which the round trip to the plane is added. After it, the other
/// plane is tried.
pub const CONNECT: Duration = Duration::from_millis(250);
/// Maximum number of attempts to connect to a plane that has no alternative, while it answers others.
pub(crate) const CONNECTS_TO_BUSY_PLANE: u32 = 10;
/// Time between a waiting user's attempts to connect to the only plane of an exclusive group.
pub(crate) const UNREACHABLE_RETRY: Duration = Duration::from_millis(250);
/// Maximum number of those attempts.
pub(crate) const UNREACHABLE_RETRIES: u8 = 80;
/// Maximum time for which an early connection waits for the first route table.
pub const FIRST_TABLE: Duration = Duration::from_secs(2);
/// Maximum time for which a connection of an exclusive group waits for a missing lease. The
/// connection is then refused.
pub const GATE: Duration = Duration::from_secs(2);
/// For each route and plane, at most one message that the plane cannot be reached (a hint) is sent
/// to the controllers in this time.
pub const HINT_EVERY: Duration = Duration::from_millis(100);
/// Idle time after which TCP sends a keepalive probe.
pub const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// Age at which a connection to a plane gets its keepalive settings. Short connections save those
/// system calls.
pub const KEEP_ALIVE_FROM: Duration = Duration::from_secs(1);
/// The most requests and connections of one route that wait for a planned move. Only addresses with few get a further place.
pub(crate) const HELD: usize = 4096;
/// After a hold, at least this many requests run at a time: also twice as many as before it, and a sixteenth of those that wait.
pub(crate) const RELEASED_AT_FIRST: usize = 8;
/// Interval at which that number grows by an eighth, unless the queue shrinks.
pub(crate) const RELEASE_STEP: Duration = Duration::from_millis(250);
/// Time after a hold at which all that still wait go on.
pub(crate) const RELEASE_WITHIN: Duration = Duration::from_secs(10);
/// Before a planned move, a database connection is closed once it has been idle for this long.
pub(crate) const SESSION_IDLE: Duration = Duration::from_millis(200);
/// Interval at which a hold checks whether requests still run.
pub(crate) const DRAIN_POLL: Duration = Duration::from_millis(5);
/// Interval between unanswered keepalive probes.
pub const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(10);
/// Number of consecutive unanswered keepalive probes after which a peer counts as dead.
pub const KEEP_ALIVE_LOST: u32 = 6;
/// Time for which a plane is skipped after a connect timeout, as long as the other plane accepts
/// connections. Afterwards one connection tries the skipped plane.
pub const SKIP_PLANE_FOR: Duration = Duration::from_secs(5);
/// A PROXY header must arrive within this time.
pub const PROXY_HEADER: Duration = Duration::from_secs(5);
/// Maximum size of a PROXY header of version 1, in bytes, with its line end.
pub const PROXY_LINE: usize = 107;
/// Interval at which one kind of error is logged again for a route.
pub const REFUSED_AGAIN: Duration = Duration::from_secs(60);
/// Maximum size of the file that stores the last routes, in bytes. 10,000 routes fit; a larger file
/// is not read.
pub const STORED_BYTES: u64 = 32 << 20;
/// Maximum number of listening sockets that a gateway process hands over to its successor. An offer
/// of more is refused.
pub const SOCKETS: usize = 1_024;
/// Maximum size of a line that the two processes exchange during a handover, in bytes. A longer
/// line is not read.
pub const TAKEOVER_LINE: usize = 1_024;
/// Timeout for each message between the two processes of a handover.
pub const TAKEOVER_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which the new process must become ready after it receives the sockets. Otherwise the old
/// process continues.
pub const TAKEOVER_READY: Duration = Duration::from_secs(30);
/// Length of a listener's queue of connections that wait to be accepted.
pub const BACKLOG: u32 = 1_024;
/// Pause after a failed `accept`, for example when file descriptors run out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Interval at which a repeated failure of `accept` is logged again.
pub const ACCEPT_AGAIN: Duration = Duration::from_secs(60);
/// Maximum number of groups whose epochs are remembered. Beyond it, only the groups of the newest
/// table and of the gateway's own routes are retained.
pub const GROUPS: usize = 100_000;
/// Maximum number of concurrent connections to the admin port. A further one is closed.
pub const ADMIN_CONNECTIONS: usize = 64;
/// Timeout for the header of an admin request. The whole connection may last twice as long.
pub const ADMIN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of an admin request's line and headers together, in bytes. A larger request
/// gets 431.
pub const ADMIN_HEADER_BYTES: usize = 8 * 1024;

/// Maximum number of groups whose connection counts a report includes, in addition to those in a
/// shift or drill. Controllers do not learn the load of further groups from this gateway.
pub const COUNTED_GROUPS: usize = 200;

/// `/routes` shows the HTTP requests of the current period of this length, and of the one before
/// it.
pub const RECENT: Duration = Duration::from_secs(30);
/// Maximum number of mirrored requests in flight, for each listener and route. Further requests are
/// not copied.
pub(crate) const MIRROR_IN_FLIGHT: usize = 64;
/// A mirrored request fails if its response takes this much longer than twice the original's. Its
/// body is read for at most this time.
pub(crate) const MIRROR_TIMEOUT: Duration = Duration::from_secs(10);
/// Like [`MIRROR_TIMEOUT`], during an isolation drill, in which many copies hang.
pub(crate) const UNDER_CUT_TIMEOUT: Duration = Duration::from_secs(3);
/// In an isolation drill, a page is slow if it takes this much longer than twice the original. The shortest
/// timeouts of resolvers and connection attempts last a second.
pub(crate) const UNDER_CUT_SLOWER: Duration = Duration::from_millis(750);
/// Maximum number of pages whose copies a gateway counts in an isolation drill. Those without a failure
/// make room for new ones.
pub(crate) const UNDER_CUT_PAGES: usize = 4_096;
/// Maximum number of requests of one priority that wait for a plane's slots. Further ones are shed at
/// once.
pub(crate) const QUEUED: usize = 10_000;
/// Maximum number of bytes that are read of the response to a mirrored request.
pub(crate) const MIRROR_BODY_BYTES: usize = 1 << 20;
/// Results of mirrored requests are forgotten after this time.
pub(crate) const MIRROR_WINDOW: Duration = Duration::from_secs(600);
/// Results of mirrored requests are counted, and forgotten, in steps of this length.
pub(crate) const MIRROR_SLOT: Duration = Duration::from_secs(10);
/// Maximum number of a group's paths whose mirrored requests are tracked. A further one replaces the
/// path on which the planes disagree least.
pub(crate) const MIRROR_PATHS: usize = 200;
/// A path is judged by at most this many of its latest mirrored requests.
pub(crate) const MIRROR_PATH_COPIES: usize = 32;
/// Time in which a client of an `http` listener must complete the TLS handshake.
pub const HANDSHAKE: Duration = Duration::from_secs(10);
/// Maximum size of the first line and headers of an HTTP request or response, in bytes. A larger
/// request gets 431, a larger response 502.
pub const HEAD_BYTES: u32 = 64 * 1024;
/// Maximum number of body bytes that an HTTP connection or stream buffers in one direction.
pub const HTTP_BUFFER: usize = 128 * 1024;
/// Flow-control window of one HTTP/2 stream, in bytes. A connection's window covers all its
/// streams, so that a slow stream does not block the others.
pub const STREAM_WINDOW: u32 = 256 * 1024;
/// The window for clients that garble an upload with a larger one. It is the protocol's default.
pub(crate) const NARROW_WINDOW: u32 = 65_535;
/// Maximum number of concurrent requests on one HTTP/2 connection, from a client or to a plane.
pub const STREAMS: u32 = 100;
/// An idle connection to a plane is closed after this time, or up to a second later. Many servers
/// close theirs after 5 s.
pub const POOL_IDLE: Duration = Duration::from_secs(3);
/// Time in which an HTTP/1 client may send one more request after its listener has changed or
/// closed.
pub const LAST_REQUEST: Duration = Duration::from_secs(1);
/// Timeout for a retry on the other plane after the first plane responded with an error status. The
/// client then gets that error response.
pub const RETRY_WAIT: Duration = Duration::from_secs(5);
/// Maximum number of times that a request restarts because its route has moved. The client then
/// gets 502.
pub const ROUTE_CHANGES: usize = 3;
/// A plane must complete the TLS handshake within this many times `connect_timeout`.
pub const UPSTREAM_HANDSHAKE: u32 = 4;
/// A request whose client disconnects after waiting this long counts as a timeout of the plane. An
/// earlier disconnect counts as cancelled.
pub const ABANDONED_AFTER: Duration = Duration::from_secs(1);
/// Default time in which a plane must begin its response.
pub const RESPONSE: Duration = Duration::from_secs(60);
/// Maximum number of bytes of a certificate or key file that are compared to detect a change.
pub const TLS_FILE_BYTES: u64 = 4 << 20;
/// Maximum size of a request body that is retained for replay if an HTTP/2 plane refuses the
/// request unprocessed, in bytes. A larger request then gets 502.
pub const REPLAY_BYTES: usize = 64 * 1024;
/// Maximum number of new connections on which a request is replayed while a plane refuses it
/// unprocessed.
pub const REPLAYS: usize = 3;
/// Default time for which connections may stay on a plane that their route has left.
pub(crate) const DRAIN: Duration = Duration::from_secs(3600);
/// A connection to a server that may be off ends if the server takes no data and answers no probe
/// for this long.
pub(crate) const SUSPECT_SILENCE: Duration = Duration::from_secs(10);
/// Interval between probes of a server that may be off.
pub(crate) const SUSPECT_PROBE_EVERY: Duration = Duration::from_secs(2);
/// Number of consecutive failed requests after which one of a plane's servers is avoided.
pub(crate) const SERVER_FAILURES: u32 = 3;
/// Time after which an avoided server gets one connection or request as a trial.
pub(crate) const SKIP_SERVER_FOR: Duration = Duration::from_secs(5);
/// Maximum number of bytes that wait to be written to the access log. Further lines are dropped.
pub(crate) const ACCESS_LOG_BYTES: usize = 8 << 20;
/// Interval at which the access log is written.
pub(crate) const ACCESS_LOG_EVERY: Duration = Duration::from_millis(50);
/// Maximum time for which a stopping gateway waits for its access log.
pub(crate) const ACCESS_LOG_FLUSH: Duration = Duration::from_secs(1);
/// Maximum number of header lines in an HTTP/1 message. A request with more gets 431, a response 502.
pub(crate) const HEADER_LINES: usize = 1_000;
/// A request that cannot be repeated uses an HTTP/1 connection to a plane only this soon after its
/// last response. That is below a keep-alive time of one second, less the longest round trip.
pub(crate) const POOL_FRESH: Duration = Duration::from_millis(500);
/// An HTTP/1 client that has closed its sending side counts as gone once its response has made no
/// progress for this long.
pub(crate) const HALF_CLOSED: Duration = Duration::from_secs(2);
/// Maximum time for which the rest of a refused upload is read, so that the client gets the response.
pub(crate) const LINGER: Duration = Duration::from_secs(30);
/// Maximum pause in the rest of a refused upload.
pub(crate) const LINGER_PAUSE: Duration = Duration::from_secs(5);
/// A gRPC message of up to this many bytes is passed on only when it is complete, so that a cut
/// falls between two messages.
pub(crate) const GRPC_MESSAGE_BYTES: usize = 1 << 20;
/// Maximum size of an error page or an ACME challenge, in bytes. A larger file is refused.
pub(crate) const PAGE_BYTES: u64 = 1 << 20;
/// Maximum length of a trusted proxy's request id, in bytes. A longer one is replaced.
pub(crate) const REQUEST_ID_BYTES: usize = 200;
/// An HTTP/1 client that sends its next request within this time keeps its buffers for this long.
pub(crate) const HOT_CONNECTION: Duration = Duration::from_millis(100);
/// An HTTP/1 client whose requests keep coming keeps its buffers for this long at a time.
pub(crate) const STAYS_HOT: Duration = Duration::from_millis(500);
/// With `reuse = "auto"`, this many requests a second that cannot be repeated get a new connection,
/// for each listener and route. Each blocks a port for a minute, so further ones reuse connections.
pub(crate) const NEW_CONNECTIONS: u32 = 100;
/// A reused connection that breaks this soon after a request may have been closing already.
pub(crate) const CROSSED_CLOSE: Duration = Duration::from_secs(1);
/// Longest wait for an attempt that is made only to compare the planes, before the request goes to
/// the other plane too.
pub const SAMPLE_HEDGE: Duration = Duration::from_secs(1);
/// Maximum number of bytes of a sample's response that are read before its user gets any. If the
/// response breaks off within them, the user's own plane gets the request.
pub const SAMPLE_READ_AHEAD: usize = 256 * 1024;
/// Maximum time for which those bytes are awaited.
pub const SAMPLE_READ_FOR: Duration = Duration::from_millis(500);
/// Maximum size of the part of a write's response that waits for one confirmation.
pub const WRITE_READ_AHEAD: usize = 32 * 1024;
/// Maximum time for which those bytes are awaited. A second confirmation costs about as much.
pub const WRITE_READ_FOR: Duration = Duration::from_millis(20);
/// Interval at which a gateway requests a page that another one's users fail to get. After the first
/// hundred, it does so a fifth as often.
pub const PAGE_CHECK_EVERY: Duration = Duration::from_millis(200);
/// Time in which such a page must arrive.
pub const PAGE_CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which it goes on after the controllers have last asked for that.
pub const PAGES_CHECKED_FOR: Duration = Duration::from_secs(8);
/// Maximum number of groups whose pages a gateway checks at once. Further groups need approval.
pub const PAGE_CHECK_GROUPS: usize = 20;
/// After one server of a plane has passed a path check, the others have this time to show that they
/// belong to the other plane. A server that is switched off delays a verification by it.
pub(crate) const OTHER_SERVERS: Duration = Duration::from_secs(2);
/// A request gives its slot back while its upload waits for the client. The gateway looks this often.
pub(crate) const UPLOAD_CHECK: Duration = Duration::from_millis(100);
/// A longer response is a download, which has a slot only while the gateway waits for the plane.
pub(crate) const DOWNLOAD_BYTES: usize = 64 * 1024;
/// A WebSocket counts as served once the plane has sent anything, or has kept it for this long.
pub(crate) const SOCKET_SERVED_AFTER: Duration = Duration::from_secs(1);
/// A gRPC call that lasts this long after its headers is a stream, and counts as served.
pub(crate) const STREAM_SERVED_AFTER: Duration = Duration::from_secs(5);
/// Time for the copy of a request that the user's own plane has redirected or refused.
pub(crate) const COPY_TIMEOUT: Duration = Duration::from_secs(3);
