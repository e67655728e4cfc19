//! Finds a plane that fails its users while its health checks pass.
//!
//! While more than `max_errors` percent of a plane's requests fail, a gateway runs an experiment
//! with its safe requests: it sends a random sample to the other plane first, and a few retries to
//! the same plane again. Each gateway keeps an [`Experiment`] and reports an [`Observation`]. The
//! controllers [`judge()`] the observations of all gateways together.
//!
//! Retries alone would not do. They show only requests that have already failed, so the other plane
//! looks better even if it fails more often, on other requests.

mod count;
mod judge;
pub(crate) mod run;

#[cfg(test)]
mod tests;

pub(crate) use count::beyond_chance;
pub use count::{Count, Observation, Results};
pub use judge::{Basis, Proof, judge, refutes};
pub(crate) use judge::{judge_further, refutes_further};
pub use run::{Arm, Experiment, Outcome, Plan, Request};

/// Limits and thresholds of experiments.
pub mod limits {
    use std::time::Duration;

    /// Requests must fail for this long, so that a restart or a short burst moves nobody.
    pub const FAILING_FOR: Duration = Duration::from_secs(2);
    /// Fewest gateways whose observations must agree, because one may have a broken path.
    pub const WITNESSES: usize = 2;
    /// Fewest recent requests with which a gateway counts as having users.
    pub const REQUESTS: u64 = 10;
    /// Fewest recent failures that start an experiment.
    pub const FAILURES: u64 = 5;
    /// Shortest period in which requests are counted.
    pub const PERIOD: Duration = Duration::from_millis(500);
    /// A period with fewer than [`REQUESTS`] requests is extended up to this time.
    pub const PERIOD_MAX: Duration = Duration::from_secs(5);
    /// Number of periods that count as recent.
    pub const RECENT_PERIODS: usize = 6;
    /// More periods count as recent until their requests should have this many failures.
    pub const EXPECTED_FAILURES: u64 = 12;
    /// Fewest periods whose results a running experiment keeps.
    pub const PERIODS: usize = 60;
    /// Most periods that an experiment keeps, while failures are rare.
    pub const PERIODS_MAX: usize = 360;
    /// Number of failures in the sample on the users' plane from which it is large enough.
    pub const SAMPLED_FAILURES: u64 = 50;
    /// Requests that no sample can test, such as writes, must fail for this long.
    pub const UNTESTED_FOR: Duration = Duration::from_secs(8);
    /// Time for which one gateway's evidence waits for another's, before an operator is asked.
    pub const CONFIRMED_WITHIN: Duration = Duration::from_secs(15);
    /// Sample size from which an experiment sends ten times fewer requests to the other plane.
    pub const SAMPLE: u64 = 100;
    /// Fewest recent requests to the other plane with which it does so. They show if that plane
    /// begins to fail too.
    pub const RECENT_SAMPLE: u64 = 10;
    /// Number of buckets into which clients are hashed, to find the one with the most failures.
    pub const CLIENT_BUCKETS: u64 = 64;
    /// Number of slots for the fingerprints of requests that have passed.
    pub const FINGERPRINTS: usize = 4_096;
}
