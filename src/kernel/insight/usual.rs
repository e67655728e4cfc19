//! The usual latency of one service on both planes, in one load class.
//!
//! The plane comparison measures in fixed periods, called *windows*. A *load class* is a range of
//! request rates. A *level* is the logarithm of a latency, and a *bucket* is an eighth of a
//! doubling on that scale.

use serde::{Deserialize, Serialize};

use super::level::{BUCKET, update_mean};

/// Approximate number of windows that the usual latency is averaged over: 43 minutes.
pub(super) const BASELINE_WINDOWS: u16 = 256;

/// Moving averages of latency, as levels on the logarithmic scale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LatencyBaseline {
    /// The level of plane 0 minus that of plane 1.
    difference: i32,
    /// The mean of both planes.
    middle: i32,
    /// Mean absolute deviation of the difference.
    spread: i32,
    windows: u16,
}

impl LatencyBaseline {
    /// Returns the number of windows learned, up to 256.
    pub(super) fn windows(&self) -> u32 {
        self.windows.into()
    }

    /// Returns the usual level of plane 0 minus that of plane 1.
    pub(super) fn difference(&self) -> i64 {
        self.difference.into()
    }

    /// Returns the usual level of each plane.
    pub(super) fn levels(&self) -> [i64; 2] {
        let middle = i64::from(self.middle);
        let half = i64::from(self.difference) / 2;
        [middle + half, middle - half]
    }

    /// Returns the standard deviation of the difference, widened while it is based on few windows.
    /// It is at least half a bucket.
    pub(super) fn deviation(&self) -> i64 {
        let deviation = i64::from(self.spread) * 5 / 4;
        (deviation + deviation * 6 / i64::from(self.windows.max(6))).max(BUCKET / 2)
    }

    /// Adds a window to the averages. Once there are enough windows, outliers are clamped to three
    /// deviations.
    pub(super) fn learn(&mut self, mut levels: [i64; 2]) {
        let reach = if self.windows < 4 { i64::MAX } else { 3 * self.deviation() };
        let whole = levels[0] - levels[1] - self.difference();
        let usual = self.levels();
        let change = whole.clamp(-reach, reach);
        // Clamp the plane that moved more. Otherwise the other plane's usual level would shift by
        // half of the excess.
        if (levels[0] - usual[0]).abs() > (levels[1] - usual[1]).abs() {
            levels[0] -= whole - change;
        } else {
            levels[1] += whole - change;
        }
        if self.windows > 0 {
            update_mean(&mut self.spread, change.abs(), self.windows);
        }
        self.windows = self.windows.saturating_add(1).min(BASELINE_WINDOWS);
        // Both averages use the same weight, so a change on one plane does not affect the other
        // plane's usual level.
        update_mean(&mut self.difference, levels[0] - levels[1], self.windows);
        update_mean(&mut self.middle, levels[0].midpoint(levels[1]), self.windows);
    }

    /// Moves the averages slightly towards a lasting change. The spread is unchanged, so the next
    /// fault is as easy to detect.
    pub(super) fn accept(&mut self, levels: [i64; 2]) {
        update_mean(&mut self.difference, levels[0] - levels[1], BASELINE_WINDOWS);
        update_mean(&mut self.middle, levels[0].midpoint(levels[1]), BASELINE_WINDOWS);
    }
}
