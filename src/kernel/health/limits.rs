//! Bounds and defaults of health.

use std::time::Duration;

/// The first probe of a target starts within this time, or within its interval if that is shorter.
pub const FIRST_PROBE_WITHIN: Duration = Duration::from_secs(1);

/// Most time that is added to the timeout of a probe for the distance to its target.
pub const TRAVEL: Duration = Duration::from_secs(3);

/// A probe is given up if its result is later than its timeout and [`TRAVEL`] by this time. The next probe may then start.
pub const RESULT_GRACE: Duration = Duration::from_secs(1);

/// Shortest interval between two probes of a target, whatever the settings say.
pub const SHORTEST_INTERVAL: Duration = Duration::from_millis(10);

/// Interval between probes of a reference target while its state is unknown or a confirmation round needs it.
pub const REFERENCE_FAST_INTERVAL: Duration = Duration::from_millis(200);

/// Probe intervals vary by up to one part in this many, so that probes do not run in step.
pub const JITTER_PART: u64 = 10;

/// Most recent probes of each target that are kept for people to read.
pub const SAMPLES: usize = 5;

/// A check is unknown after this many consecutive probes that could not run, if [`UNMADE_FOR`] has also passed.
pub const UNMADE_PROBES: u32 = 3;

/// A check without a probe result for this time is unknown, if [`UNMADE_PROBES`] probes could not run.
pub const UNMADE_FOR: Duration = Duration::from_secs(10);
