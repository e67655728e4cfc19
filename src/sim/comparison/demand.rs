//! The load of the group in a simulation of the plane comparison: a daily wave with bursts, spread
//! evenly or unevenly over the planes.

use super::ONE;
use crate::rng::Rng;

/// Number of windows in a day. A window is the ten seconds that the comparison assesses at once.
pub(super) const DAY: u32 = 8_640;

/// The load in one window.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    /// Requests per second, if the gateways report them.
    pub(super) rate: Option<u64>,
    /// For each plane, the factor by which queueing slows all work.
    pub(super) queueing: [u64; 2],
}

#[derive(Clone, Debug)]
pub(super) struct Demand {
    rng: Rng,
    /// Requests per second at the top of the daily wave.
    peak: u64,
    /// The time of day at the first window.
    phase: u32,
    /// Each plane's share of the requests.
    shares: [u64; 2],
    /// The utilisation of a plane that gets the whole peak.
    utilisation: u64,
    /// Whether the rate is reported. It always is if the shares differ, because the comparison then
    /// needs it.
    reported: bool,
    /// Mean number of windows between bursts.
    burst_every: u64,
    /// The factor of the current burst, and the window at which it ends.
    burst: (u64, u32),
}

impl Demand {
    pub(super) fn draw(mut rng: Rng) -> Self {
        let first = *rng.pick(&[0, 300, 500, 500, 700, ONE]);
        Self {
            peak: rng.between(50, 5_000),
            phase: u32::try_from(rng.below(DAY.into())).unwrap_or(0),
            shares: [first, ONE - first],
            utilisation: rng.between(200, 500),
            reported: first != 500 || rng.chance(500),
            burst_every: *rng.pick(&[120, 360, 1_440]),
            burst: (ONE, 0),
            rng,
        }
    }

    /// Returns the load of the next window. No burst begins unless `may_burst`.
    pub(super) fn next(&mut self, window: u32, may_burst: bool) -> Load {
        if window >= self.burst.1 {
            self.burst.0 = ONE;
            if self.rng.below(self.burst_every) == 0 && may_burst {
                let length = u32::try_from(self.rng.between(3, 60)).unwrap_or(0);
                self.burst = (self.rng.between(1_500, 4_000), window + length);
            }
        }
        let from_noon = u64::from(((window + self.phase) % DAY).abs_diff(DAY / 2));
        let wave = ONE - 700 * from_noon / u64::from(DAY / 2);
        let demand = wave * self.burst.0 / ONE * self.rng.between(950, 1_050) / ONE;
        let busy = |share: u64| (demand * share / ONE * self.utilisation / ONE).min(850);
        let counted = self.peak * demand / ONE * self.rng.between(970, 1_030) / ONE;
        Load {
            rate: self.reported.then_some(counted),
            queueing: self.shares.map(|share| ONE * ONE / (ONE - busy(share))),
        }
    }
}
