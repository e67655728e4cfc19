//! Capacity: whether a plane has ever carried as much as the next hour may bring.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// Hourly peaks that are kept: 28 days.
const HOURS_KEPT: usize = 672;
/// Steps from one hour to the next that it takes to trust their percentile.
const STEPS_NEEDED: usize = 20;
/// The bound holds in so many of a hundred hours.
const PERCENTILE: usize = 95;
const HOUR: u64 = 3_600;

/// The highest rate that a plane has served well.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    /// The rate.
    pub rate: u64,
    /// When it last did so.
    pub second: u64,
}

/// Whether a plane can carry the whole group for the next hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Capacity {
    /// It has served as much as the next hour may need.
    Enough {
        /// The highest rate that it has served well.
        served: u64,
        /// The bound for the next hour.
        needed: u64,
    },
    /// It has not. It may still be able to.
    NotProven {
        /// The highest rate that it has served well; zero if it has served none.
        served: u64,
        /// The bound for the next hour.
        needed: u64,
    },
    /// No load was measured in this hour or the last.
    Unknown,
}

/// The hourly peaks of one group and what each plane has served well, in at most 6 kB.
///
/// Rates have any one unit, such as requests a second. Rates above 2^32 - 1 count as that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Room {
    /// The oldest first. `None` for an hour without a measurement.
    peaks: VecDeque<Option<u32>>,
    /// The hour of the last peak.
    hour: u64,
    served: [Option<Served>; 2],
}

impl Room {
    /// Notes the rate of the whole group, on both planes together. A rate from an earlier hour counts for the latest.
    pub fn observe(&mut self, second: u64, rate: u64) {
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

    /// Notes that a plane served this rate while it was up and not worse than usual. Planes other than 0 and 1 are ignored.
    pub fn served_well(&mut self, plane: usize, second: u64, rate: u64) {
        if let Some(best) = self.served.get_mut(plane)
            && best.is_none_or(|best| rate >= best.rate)
        {
            *best = Some(Served { rate, second });
        }
    }

    /// The highest rate that a plane has served well.
    pub fn served(&self, plane: usize) -> Option<Served> {
        self.served.get(plane).copied().flatten()
    }

    /// A rate that the next hour stays below in about 95 of 100 hours. `None` without a measurement in this hour or the last.
    ///
    /// It is the recent peak plus the 95th percentile of the steps from hour to hour, on square roots. During the first 20
    /// hours it is the recent peak plus half.
    pub fn bound(&self, second: u64) -> Option<u64> {
        let recent = 2_u64.saturating_sub((second / HOUR).saturating_sub(self.hour));
        let peak = *self.peaks.iter().rev().take(usize::try_from(recent).ok()?).flatten().max()?;
        // The last hour is not over, so its step is not known yet.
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

    /// Whether a plane has served as much as the next hour may need.
    pub fn capacity(&self, plane: usize, second: u64) -> Capacity {
        let served = self.served(plane).map_or(0, |best| best.rate);
        match self.bound(second) {
            None => Capacity::Unknown,
            Some(needed) if served >= needed => Capacity::Enough { served, needed },
            Some(needed) => Capacity::NotProven { served, needed },
        }
    }
}

/// The square root, with 12 binary places.
fn root(rate: u32) -> u64 {
    (u64::from(rate) << 24).isqrt()
}
