//! The usual latency of one service on both planes, in one load class.

use serde::{Deserialize, Serialize};

use super::level::{BUCKET, follow};

/// The means follow about so many windows: 43 minutes.
pub(super) const MEMORY: u16 = 256;

/// Moving means, in levels.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Usual {
    /// Plane 0 minus plane 1.
    difference: i32,
    /// The mean of both planes.
    middle: i32,
    /// The mean distance from the usual difference.
    spread: i32,
    windows: u16,
}

impl Usual {
    /// Windows learned, up to 256.
    pub(super) fn windows(&self) -> u32 {
        self.windows.into()
    }

    /// Plane 0 minus plane 1.
    pub(super) fn difference(&self) -> i64 {
        self.difference.into()
    }

    /// By plane.
    pub(super) fn levels(&self) -> [i64; 2] {
        let (middle, half) = (i64::from(self.middle), i64::from(self.difference) / 2);
        [middle + half, middle - half]
    }

    /// The standard deviation of the difference, widened while it rests on few windows. At least half a bucket.
    pub(super) fn deviation(&self) -> i64 {
        let deviation = i64::from(self.spread) * 5 / 4;
        (deviation + deviation * 6 / i64::from(self.windows.max(6))).max(BUCKET / 2)
    }

    /// Learns a window. What is far out counts as three deviations, once there are enough windows to tell.
    pub(super) fn learn(&mut self, mut levels: [i64; 2]) {
        let reach = if self.windows < 4 { i64::MAX } else { 3 * self.deviation() };
        let (whole, usual) = (levels[0] - levels[1] - self.difference(), self.levels());
        let change = whole.clamp(-reach, reach);
        // The excess comes off the plane that moved. Otherwise the other one's usual level would shift by half of it.
        if (levels[0] - usual[0]).abs() > (levels[1] - usual[1]).abs() {
            levels[0] -= whole - change;
        } else {
            levels[1] += whole - change;
        }
        if self.windows > 0 {
            follow(&mut self.spread, change.abs(), self.windows);
        }
        self.windows = self.windows.saturating_add(1).min(MEMORY);
        // The same memory for both keeps each plane's usual level apart from the other plane's changes.
        follow(&mut self.difference, levels[0] - levels[1], self.windows);
        follow(&mut self.middle, levels[0].midpoint(levels[1]), self.windows);
    }

    /// Moves a little towards a lasting change. The spread stays, so that the next fault is found as easily.
    pub(super) fn accept(&mut self, levels: [i64; 2]) {
        follow(&mut self.difference, levels[0] - levels[1], MEMORY);
        follow(&mut self.middle, levels[0].midpoint(levels[1]), MEMORY);
    }
}
