//! Limits and timeouts of the transport.
//!
//! *Bulk* frames carry Raft snapshots, on a connection of their own. All other messages are
//! *normal* frames. A *hello* is the first frame of a connection, in which the sender says who it
//! is.

use std::time::Duration;

pub use biplane_kernel::controller::limits::{OLD_CONTROLLER_SILENCE, RECONNECT_MAX};

/// Maximum size of a normal frame, in bytes.
pub const MAX_NORMAL_FRAME: usize = 32 << 20;
/// Maximum size of a bulk frame (a snapshot), in bytes.
pub const MAX_BULK_FRAME: usize = 256 << 20;
/// Maximum size of a frame from a standalone observer, in bytes. A report on every service is much
/// smaller.
pub const MAX_OBSERVER_FRAME: usize = 4 << 20;
/// Maximum size of a hello or its reply, in bytes.
pub const MAX_HELLO: usize = 1024;
/// Memory for a frame is allocated as its bytes arrive, in steps of at most this many bytes.
pub const READ_STEP: usize = 64 << 10;
/// Number of bytes that must be written within one [`WRITE_TIMEOUT`].
pub const WRITE_STEP: usize = 64 << 10;

/// Maximum number of normal frames queued for one peer.
pub const NORMAL_QUEUE_FRAMES: usize = 4096;
/// Maximum total size of the normal frames queued for one peer, in bytes.
pub const NORMAL_QUEUE_BYTES: usize = 64 << 20;
/// Maximum number of bulk frames queued for one peer. Raft sends one snapshot to a controller at a
/// time.
pub const BULK_QUEUE_FRAMES: usize = 2;
/// Maximum size of a batch of normal frames, in bytes. A single frame may be larger.
pub const BATCH_BYTES: usize = 256 << 10;

/// A TCP connection must be established within this time.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// TLS and both hellos must be complete within this time.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// A peer must accept [`WRITE_STEP`] bytes within this time, or its connection is dropped.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// More bytes of a started frame must arrive within this time, or its connection is dropped.
pub const READ_STALL: Duration = Duration::from_secs(30);
/// The receiver of a bulk frame must confirm it within this time after the last byte was written.
pub const BULK_ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// A bulk connection without a frame for this time is closed.
pub const BULK_IDLE: Duration = Duration::from_secs(30);
/// Shortest delay before reconnecting.
pub const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// After a connection has lasted this long, the reconnect delay restarts from [`BACKOFF_MIN`].
pub const STABLE_CONNECTION: Duration = Duration::from_secs(5);
/// Time without traffic after which TCP sends a keepalive probe.
pub const KEEPALIVE: Duration = Duration::from_secs(2);
/// Interval between unanswered keepalive probes.
pub const KEEPALIVE_EVERY: Duration = Duration::from_secs(1);
/// Number of unanswered keepalive probes after which the connection is dropped.
pub const KEEPALIVE_RETRIES: u32 = 3;
/// Sent data must be acknowledged within this time, or the connection is dropped. A new connection
/// gets through sooner than the retransmissions of an old one. For an idle connection this is the
/// total time of all [`KEEPALIVE_RETRIES`].
pub const ACK_TIMEOUT: Duration = Duration::from_secs(5);
const _: () = assert!(
    ACK_TIMEOUT.as_millis()
        >= KEEPALIVE.as_millis() + KEEPALIVE_EVERY.as_millis() * KEEPALIVE_RETRIES as u128,
    "the kernel drops an idle connection after this time, however many looks are left"
);

/// Minimum interval between two [`super::Incoming::Unreachable`] reports for one peer.
pub const UNREACHABLE_EVERY: Duration = Duration::from_millis(100);

/// Maximum number of unauthenticated connections, beyond which only controllers' addresses are
/// admitted.
pub const MAX_STRANGERS: usize = 64;
/// Maximum number of unauthenticated connections from one address. One more closes the oldest.
pub const MAX_STRANGERS_PER_ADDRESS: usize = 16;
/// If a controller's connection is replaced by that of another process this many times within
/// [`CONTEST_SPAN`], two processes use its id.
pub const CONTEST: usize = 5;
/// Time window of [`CONTEST`]. Restarts replace connections more slowly.
pub const CONTEST_SPAN: Duration = Duration::from_secs(30);
/// A controller or observer counts as running twice for this time after its processes last replaced
/// each other's connection. It is several times [`RECONNECT_MAX`].
pub const CLONE_HEARD: Duration = Duration::from_secs(8);
/// Pause after the operating system refused to accept a connection (out of file descriptors).
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Interval at which the same refusal of the same peer is logged again.
pub const REFUSAL_AGAIN: Duration = Duration::from_secs(600);
/// Maximum number of refusals that are remembered to avoid repeated log lines.
pub const REFUSALS: usize = 256;
/// A link that could not connect with reloaded certificates keeps its connection, and retries after
/// this time.
pub const RENEW_AGAIN: Duration = Duration::from_secs(5);
/// Maximum number of controllers that this one talks to although they joined while it was away. The
/// lowest ids are dropped first.
pub const UNKNOWN_MEMBERS: usize = 8;
