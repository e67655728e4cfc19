//! Limits of the pull interfaces.

use std::time::Duration;

/// Maximum number of concurrent connections for each listener.
pub(super) const MAX_CONNECTIONS: usize = 1024;
/// Maximum number of concurrent connections from one address, for each listener.
pub(super) const MAX_PER_ADDRESS: usize = 256;
/// Length of the operating system's queue of pending connections, for each listener.
pub(super) const BACKLOG: i32 = 1024;
/// Maximum lifetime of a connection, which carries one request.
pub(super) const CONNECTION_LIFE: Duration = Duration::from_secs(8);
/// Timeout for a client to send its request header or its `agent-send` line.
pub(super) const REQUEST_WAIT: Duration = Duration::from_secs(3);
/// An `agent-send` text without a line break counts as complete after this pause.
pub(super) const LINE_PAUSE: Duration = Duration::from_millis(20);

/// Maximum size of an `agent-send` line, in bytes.
pub(super) const LINE_BYTES: usize = 256;
/// Maximum size of the header of a request, in bytes.
pub(super) const HEADER_BYTES: usize = 16 << 10;
/// Maximum size of a request from Envoy, in bytes. Envoy lists all its extensions in each request.
pub(super) const BODY_BYTES: usize = 512 << 10;
/// Maximum number of requests from Envoy and responses to Traefik that are in memory at once.
/// Further ones wait.
pub(super) const LARGE_MESSAGES: usize = 32;
/// Maximum number of clusters in one request from Envoy.
pub(super) const MAX_RESOURCES: usize = 64;
/// Timeout for resolving the host names of upstreams for Envoy.
pub(super) const RESOLVE_WAIT: Duration = Duration::from_millis(500);

/// A process that was suspended for this long may have missed a switchover, and confirms its routes
/// before it responds.
pub(super) const SUSPENSION_GAP: Duration = Duration::from_millis(500);
/// Maximum time for which requests wait for the routes to be confirmed after a start or a
/// suspension.
pub(super) const CONFIRM_WAIT: Duration = Duration::from_secs(2);
/// Routes that another controller has confirmed count as current for this time.
pub(super) const CONFIRMED_FOR: Duration = Duration::from_secs(2);
