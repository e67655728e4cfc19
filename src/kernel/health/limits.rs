//! Limits and defaults of health checks.

use std::time::Duration;

/// The first probe of a target starts within this time, or within its interval if that is shorter.
pub const FIRST_PROBE_WITHIN: Duration = Duration::from_secs(1);

/// Maximum time that is added to a probe's timeout for the distance to its target.
pub const TRAVEL: Duration = Duration::from_secs(3);

/// Grace period after a probe's timeout and [`TRAVEL`]. If no result has arrived by then, the probe
/// is abandoned and the next one may start.
pub const RESULT_GRACE: Duration = Duration::from_secs(1);

/// Minimum interval between two probes of a target, regardless of the configuration.
pub const SHORTEST_INTERVAL: Duration = Duration::from_millis(10);

/// Interval between probes of a reference target (an address at which an observer tests its own
/// network) while its state is unknown or a confirmation round needs it.
pub const REFERENCE_FAST_INTERVAL: Duration = Duration::from_millis(200);

/// Probe intervals vary by up to one part in this many, so that probes do not synchronise.
pub const JITTER_PART: u64 = 10;

/// An observer with at least this many targets starts its probes in batches. Waking a thread costs
/// about as much as a probe.
pub(crate) const BATCHED_FROM: usize = 100;

/// Longest time between two batches of probes.
pub(crate) const BATCH_EVERY: Duration = Duration::from_millis(20);

/// To join a batch, a probe starts early by at most one part in this many of its interval.
pub(crate) const BATCH_PART: u32 = 50;

/// An observer with at least `BATCHED_FROM` targets is overloaded if a probe spends more than
/// this time in its queues. It then postpones that target's next routine probe.
pub const OVERLOAD_WAIT: Duration = Duration::from_millis(100);

/// The next routine probe is postponed by this many times the wait beyond [`OVERLOAD_WAIT`].
pub(crate) const POSTPONE_FACTOR: u32 = 40;

/// A routine probe is postponed by at most this many intervals.
pub(crate) const POSTPONE_INTERVALS: u32 = 3;

/// Time for which a check with `keep_alive` reuses a connection. Only a new connection shows that
/// the listener still accepts.
pub const CONNECTION_KEPT: Duration = Duration::from_secs(10);

/// Number of recent probes of each target that are retained for display.
pub const SAMPLES: usize = 5;

/// A check becomes unknown after this many consecutive probes could not run, if [`UNMADE_FOR`] has
/// also passed.
pub const UNMADE_PROBES: u32 = 3;

/// A check becomes unknown after this time without a probe result, if [`UNMADE_PROBES`] probes
/// could not run.
pub const UNMADE_FOR: Duration = Duration::from_secs(10);

/// Maximum number of bytes read from a response body. The check does not wait for the rest.
pub const BODY_BYTES: usize = 64 * 1024;
/// The number of failures that a timeout counts as, in the lasting check of a database's agent. That
/// check waits out a restart, during which the agent refuses connections. An agent that is silent
/// beside an open port is on a host that hangs, and is given up after about five seconds.
pub(super) const TIMEOUT_WEIGHT: u32 = 5;

/// The number of failures that the slow check of a database counts for an agent's verdict. Three make it down.
pub(super) const VERDICT_WEIGHT: u32 = 17;
