//! The counts of an experiment, as gateways report them and the log stores them.

use std::ops::AddAssign;

use biplane_model::{Epoch, PlaneName};
use serde::{Deserialize, Serialize};

/// A number of requests, and how many of them did not pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "RequestCount"))]
pub struct Count {
    /// All requests.
    pub requests: u32,
    /// The requests that got a server error, no whole response, or an unusual one.
    pub failed: u32,
    /// The other requests that got no success, such as a redirect or a 4xx status.
    pub rejected: u32,
}

impl Count {
    /// Returns the number of requests that did not fail.
    pub const fn passed(self) -> u32 {
        self.requests.saturating_sub(self.failed)
    }

    /// Returns whether at least `percent` of the requests failed.
    pub(super) fn fails(self, percent: u8) -> bool {
        self.failed > 0
            && u64::from(self.failed) * 100 >= u64::from(self.requests) * u64::from(percent)
    }

    /// Returns the count in which a 4xx status is a failure too.
    pub(super) const fn with_rejected_as_failed(self) -> Self {
        Self { failed: self.failed.saturating_add(self.rejected), rejected: 0, ..self }
    }

    /// Returns whether the share of failures is more than `times` that of `other`.
    pub(super) fn fails_more_than(self, times: u32, other: Self) -> bool {
        u128::from(self.failed) * u128::from(other.requests)
            > u128::from(other.failed) * u128::from(self.requests) * u128::from(times)
    }

    /// Returns whether the share of failures is higher than that of `other`, with a χ² of at least
    /// `bound`. This is the test of two rates with Yates' correction.
    pub(crate) fn fails_significantly_more(self, other: Self, bound: u128) -> bool {
        // Scaling both counts down prevents an overflow, and only weakens the evidence.
        let halvings =
            (self.requests.max(other.requests) >> 16).checked_ilog2().map_or(0, |n| n + 1);
        let scaled = |it: Self| {
            let requests = u128::from(it.requests >> halvings);
            (requests, u128::from(it.failed >> halvings).min(requests))
        };
        let ((n1, bad1), (n2, bad2)) = (scaled(self), scaled(other));
        let (all, bad) = (n1 + n2, bad1 + bad2);
        let more = (bad1 * n2).saturating_sub(bad2 * n1).saturating_sub(all / 2);
        more > 0 && more * more * all >= bound * n1 * n2 * bad * (all - bad)
    }
}

/// Returns the fewest failures that chance cannot explain, if `ppm` is their true share in parts per
/// million. The margin is five standard deviations, because the test is repeated every second.
pub(crate) fn beyond_chance(requests: u64, ppm: u64) -> u64 {
    let expected_thousandths = u128::from(requests) * u128::from(ppm.min(1_000_000)) / 1_000;
    let deviation_thousandths = (expected_thousandths * 1_000).isqrt();
    let failures = (expected_thousandths + 5 * deviation_thousandths).div_ceil(1_000) + 2;
    u64::try_from(failures).unwrap_or(u64::MAX)
}

impl AddAssign for Count {
    fn add_assign(&mut self, other: Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.failed = self.failed.saturating_add(other.failed);
        self.rejected = self.rejected.saturating_add(other.rejected);
    }
}

/// The results of an experiment on a plane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "ExperimentResults"))]
pub struct Results {
    /// A random sample of safe requests, sent to this plane as usual.
    pub here: Count,
    /// A random sample from the same time, sent to the other plane first.
    pub there: Count,
    /// The requests that failed on this plane, and were retried on the other.
    pub retried: Count,
    /// The requests that failed on this plane, and were retried on it.
    pub control: Count,
}

impl Results {
    /// Returns whether the sample on the other plane fails less than half as often.
    pub(crate) fn favours_other_plane(self) -> bool {
        self.here.fails_more_than(2, self.there)
    }
}

impl AddAssign for Results {
    fn add_assign(&mut self, other: Self) {
        self.here += other.here;
        self.there += other.there;
        self.retried += other.retried;
        self.control += other.control;
    }
}

/// What one gateway observes of a group's users on one plane. It leaves out the two clients with the
/// most failures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Observation {
    /// The plane that these users are sent to.
    pub plane: PlaneName,
    /// The epoch of the route.
    pub epoch: Epoch,
    /// The requests of the last seconds, with any method.
    pub recent: Count,
    /// For how many milliseconds more than `max_errors` percent of the requests have failed.
    pub failing_ms: u64,
    /// The results of the experiment. Empty if none is running.
    pub results: Results,
}
