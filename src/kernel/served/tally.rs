//! The gateways' counts and latency histograms of a group's connections to one plane.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Collect as _, Epoch, PlaneName};
use serde::{Deserialize, Serialize};

use super::totals::Share;

/// Start of the first bucket of the latency histogram, in microseconds. Shorter latencies also
/// count in that bucket.
const FIRST_BUCKET_US: u128 = 64;
/// Starts of the eight buckets within one doubling, in units of 1/1024. They are powers of the
/// eighth root of two.
const EIGHTHS: [u128; 8] = [1_024, 1_117, 1_218, 1_328, 1_448, 1_579, 1_722, 1_878];
/// Number of buckets in the latency histogram. The last one begins at about 33 minutes.
pub const BUCKETS: u8 = 200;

/// A histogram of a plane's response times: the number of connections per bucket. Each bucket
/// begins 9 % later than the previous one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(transparent)]
pub struct Waits(BTreeMap<u8, u64>);

impl Waits {
    /// Records one response time.
    pub fn add(&mut self, wait: Duration) {
        self.put(bucket(wait), 1);
    }

    /// Adds `count` to a bucket. An index beyond the last bucket counts in the last.
    pub fn put(&mut self, bucket: u8, count: u64) {
        let bucket = self.0.entry(bucket.min(BUCKETS - 1)).or_default();
        *bucket = bucket.saturating_add(count);
    }

    /// Returns the total number of samples.
    pub fn count(&self) -> u64 {
        self.0.values().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Returns (bucket, count) pairs, fastest first.
    pub fn buckets(&self) -> impl Iterator<Item = (u8, u64)> {
        self.0.iter().map(|(bucket, count)| (*bucket, *count))
    }

    /// Returns the given percentile in microseconds, rounded up to the end of its bucket, or `None`
    /// if the histogram is empty.
    pub fn within_us(&self, percent: u64) -> Option<u64> {
        let wanted = u128::from(self.count()) * u128::from(percent);
        let mut seen = 0;
        for (bucket, count) in self.buckets() {
            seen += u128::from(count) * 100;
            if seen >= wanted && count > 0 {
                return u64::try_from(bucket_start_us(bucket + 1)).ok();
            }
        }
        None
    }
}

/// Returns the bucket for a response time.
pub(crate) fn bucket(wait: Duration) -> u8 {
    let wait = wait.as_micros().max(FIRST_BUCKET_US);
    let doublings = wait.ilog2() - FIRST_BUCKET_US.ilog2();
    let part = (wait << 10) >> wait.ilog2();
    let eighth = EIGHTHS.iter().filter(|begin| **begin <= part).count() - 1;
    let bucket = u128::from(doublings) * 8 + eighth as u128;
    u8::try_from(bucket).unwrap_or(u8::MAX).min(BUCKETS - 1)
}

/// Returns the start of a bucket, in microseconds.
fn bucket_start_us(bucket: u8) -> u128 {
    let doublings = u32::from(bucket) / 8;
    let eighth = usize::from(bucket) % 8;
    ((FIRST_BUCKET_US << doublings) * EIGHTHS[eighth]) >> 10
}

/// The outcomes of a group's connections to one plane.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Tally {
    /// Number of connections that the plane answered.
    pub answered: u64,
    /// Number of connections that the plane did not accept, broke off, answered with a server error
    /// (HTTP 5xx), or answered clearly unlike their route usually is.
    pub failed: u64,
    /// Response times of the answered connections.
    #[serde(default)]
    pub waits: Waits,
}

impl Tally {
    /// Counts a response that began after `wait`, or a failure for `None`.
    pub fn count(&mut self, wait: Option<Duration>) {
        match wait {
            Some(wait) => {
                self.answered += 1;
                self.waits.add(wait);
            }
            None => self.failed += 1,
        }
    }

    pub const fn share(&self) -> Share {
        Share { requests: self.all(), failed: self.failed }
    }

    /// Returns the total number of connections.
    pub const fn all(&self) -> u64 {
        self.answered.saturating_add(self.failed)
    }

    /// Returns the counts added since the snapshot `earlier`.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let before = |bucket| earlier.waits.0.get(&bucket).copied().unwrap_or_default();
        let new = |(bucket, count): (u8, u64)| (bucket, count.saturating_sub(before(bucket)));
        Self {
            answered: self.answered.saturating_sub(earlier.answered),
            failed: self.failed.saturating_sub(earlier.failed),
            waits: Waits(self.waits.buckets().map(new).collect_map()),
        }
    }

    /// Adds the counts of another gateway.
    pub fn add(&mut self, other: &Self) {
        self.answered = self.answered.saturating_add(other.answered);
        self.failed = self.failed.saturating_add(other.failed);
        other.waits.buckets().for_each(|(bucket, count)| self.waits.put(bucket, count));
    }
}

/// One gateway's counts for a group since its route reached the given epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Traffic {
    /// The epoch of the route.
    pub epoch: Epoch,
    /// The counts for each plane.
    pub planes: BTreeMap<PlaneName, Tally>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_grow_geometrically_and_contain_their_start() {
        for number in 1..BUCKETS {
            let before = bucket_start_us(number - 1);
            let at = bucket_start_us(number);
            assert!(at > before && at * 100 <= before * 112, "{number}: {before} {at}");
            if number > 32 {
                let begins = Duration::from_micros(u64::try_from(at).expect("small") + 1);
                assert_eq!(bucket(begins), number);
            }
        }
        assert_eq!((bucket(Duration::ZERO), bucket(Duration::MAX)), (0, BUCKETS - 1));
    }

    #[test]
    fn histogram_reports_median_and_99th_percentile() {
        let mut waits = Waits::default();
        assert_eq!(waits.within_us(50), None);
        for ms in 1..=99 {
            waits.add(Duration::from_millis(ms));
        }
        let half = waits.within_us(50).expect("there are some");
        assert!((50_000..56_000).contains(&half), "{half}");
        assert!(waits.within_us(99).expect("there are some") >= 99_000);
    }
}
