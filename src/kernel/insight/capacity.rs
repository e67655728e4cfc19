//! Estimates capacity: whether a plane has ever served the load that the next hour may bring.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::jump::Jump;

/// Number of hourly load peaks that are retained: 28 days.
const HOURS_KEPT: usize = 672;
/// Number of hour-to-hour changes in load that are needed before their percentile is trusted.
const STEPS_NEEDED: usize = 20;
/// Percentage of hours in which the load forecast should hold.
const PERCENTILE: usize = 95;
const HOUR: u64 = 3_600;

/// The highest rate that a plane has served while healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    pub rate: u64,
    /// The last time that the plane served this rate, in seconds.
    pub second: u64,
}

/// Whether a plane can carry the whole group for the next hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Capacity {
    /// The plane has already served the rate that the next hour may need.
    Enough {
        /// The highest rate that the plane has served while healthy.
        served: u64,
        /// The forecast upper bound for the next hour.
        needed: u64,
    },
    /// The plane has never served that rate, although it may be able to.
    NotProven {
        /// The highest rate that the plane has served while healthy, or zero if it has served
        /// nothing.
        served: u64,
        /// The forecast upper bound for the next hour.
        needed: u64,
    },
    /// No load was measured in this hour or the last.
    Unknown,
}

/// The hourly load peaks of one group, and the highest rate that each plane has served while
/// healthy. It takes at most 6 kB.
///
/// Rates may be in any consistent unit, such as requests per second. They are capped at 2^32 - 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapacityTracker {
    /// Hourly peaks, oldest first. An hour without a measurement is `None`.
    peaks: VecDeque<Option<u32>>,
    /// The hour of the last peak.
    hour: u64,
    served: [Option<Served>; 2],
    #[serde(default)]
    jump: Jump,
}

impl CapacityTracker {
    /// Records the rate of the whole group, summed over both planes. A rate from an earlier hour
    /// counts towards the latest hour, and one from a much later hour is ignored, until `Jump`
    /// finds that the time has jumped for good.
    pub fn observe(&mut self, second: u64, rate: u64) {
        let behind = second / HOUR + 1 < self.hour;
        let ahead =
            !self.peaks.is_empty() && Jump::is_far_ahead(self.hour.saturating_mul(HOUR), second);
        if self.jump.has_lasted(behind || ahead, second) {
            self.hour = self.hour.min(second / HOUR);
        } else if ahead {
            return;
        }
        let hour = (second / HOUR).max(self.hour);
        let passed = if self.peaks.is_empty() { 1 } else { hour - self.hour };
        for _ in 0..passed.min(HOURS_KEPT as u64) {
            if self.peaks.len() >= HOURS_KEPT {
                self.peaks.pop_front();
            }
            self.peaks.reserve_exact(1);
            self.peaks.push_back(None);
        }
        self.hour = hour;
        if let Some(peak) = self.peaks.back_mut() {
            *peak = (*peak).max(Some(u32::try_from(rate).unwrap_or(u32::MAX)));
        }
    }

    /// Records that a plane served `rate` while it was up and no worse than usual. Planes other
    /// than 0 and 1 are ignored.
    pub fn served_well(&mut self, plane: usize, second: u64, rate: u64) {
        if let Some(best) = self.served.get_mut(plane)
            && best.is_none_or(|best| rate >= best.rate)
        {
            *best = Some(Served { rate, second });
        }
    }

    /// Returns the highest rate that `plane` has served while healthy.
    pub fn served(&self, plane: usize) -> Option<Served> {
        self.served.get(plane).copied().flatten()
    }

    /// Returns a rate that the next hour stays below about 95 % of the time, or `None` without a
    /// measurement in this hour or the last.
    ///
    /// The bound is the recent peak plus the 95th percentile of the hour-to-hour increases,
    /// computed on square roots. During the first 20 hours it is 1.5 times the recent peak.
    pub fn bound(&self, second: u64) -> Option<u64> {
        let recent = 2_u64.saturating_sub((second / HOUR).saturating_sub(self.hour));
        let peak = *self.peaks.iter().rev().take(usize::try_from(recent).ok()?).flatten().max()?;
        // Skip the current hour, because its peak is not final.
        let over = self.peaks.iter().take(self.peaks.len() - 1);
        let mut steps: Vec<u64> = (over.clone().zip(over.skip(1)))
            .filter_map(|(from, to)| Some(root((*to)?).saturating_sub(root((*from)?))))
            .collect();
        if steps.len() < STEPS_NEEDED {
            return Some((u64::from(peak) * 3).div_ceil(2));
        }
        let rank = (steps.len() * PERCENTILE).div_ceil(100) - 1;
        let bound = root(peak) + *steps.select_nth_unstable(rank).1;
        Some((bound * bound).div_ceil(1 << 24).max(peak.into()))
    }

    /// Returns whether `plane` has served the rate that the next hour may need.
    pub fn capacity(&self, plane: usize, second: u64) -> Capacity {
        let served = self.served(plane).map_or(0, |best| best.rate);
        match self.bound(second) {
            None => Capacity::Unknown,
            Some(needed) if served >= needed => Capacity::Enough { served, needed },
            Some(needed) => Capacity::NotProven { served, needed },
        }
    }
}

/// Returns the square root in fixed point, with 12 fractional bits.
fn root(rate: u32) -> u64 {
    (u64::from(rate) << 24).isqrt()
}
