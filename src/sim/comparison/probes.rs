//! Simulates the observers' measurements, with the noise of real machines and networks. Results are
//! collected in *windows* of ten seconds.

use biplane_kernel::insight::{Reading, Window};

use super::ONE;
use super::stack::Truth;
use crate::rng::Rng;

/// Minimum number of windows between two stalls of a plane. Two in a row would be a real slowdown.
const STALLS_APART: u32 = 6;

/// A factor that drifts around one, with a memory of about five windows.
#[derive(Clone, Copy, Debug, Default)]
struct Drift(i64);

impl Drift {
    /// Returns the next factor. Its standard deviation is about `size`.
    fn next(&mut self, rng: &mut Rng, size: u64) -> u64 {
        self.0 = self.0 * 4 / 5 + rng.between(0, 2 * size).cast_signed() - size.cast_signed();
        ONE.saturating_add_signed(self.0)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Probes {
    rng: Rng,
    /// Number of checks per service, plane and window.
    answers: u64,
    /// Maximum relative extra latency of an ordinary response.
    jitter: u64,
    /// The size of the independent drift of each service on each plane.
    drift: u64,
    /// The drift of the observers' own speed, which affects both planes.
    common: Drift,
    windows: Vec<[(Window, Drift); 2]>,
    /// For each plane, the window of the last stall.
    stalled: [u32; 2],
}

impl Probes {
    pub(super) fn draw(mut rng: Rng, services: usize) -> Self {
        Self {
            answers: *rng.pick(&[30, 30, 30, 15, 6, 2]),
            jitter: rng.between(100, 800),
            drift: rng.between(10, 50),
            common: Drift::default(),
            windows: vec![Default::default(); services],
            stalled: [0; 2],
            rng,
        }
    }

    /// Returns the number of checks per service, plane and window.
    pub(super) const fn answers(&self) -> u64 {
        self.answers
    }

    /// Checks every service for one window. `truths` is indexed by plane and then service.
    pub(super) fn measure(&mut self, window: u32, truths: &[Vec<Truth>; 2]) -> Vec<[Reading; 2]> {
        let rng = &mut self.rng;
        let common = self.common.next(rng, 70);
        for (plane, truths) in truths.iter().enumerate() {
            // Occasionally a plane stalls for a window, fails all checks for up to five seconds, or
            // yields no results.
            let stalls = rng.chance(2) && window > self.stalled[plane] + STALLS_APART;
            let stall = if stalls { rng.between(1_500, 4_000) } else { ONE };
            if stalls {
                self.stalled[plane] = window;
            }
            let dropped = if rng.chance(1) { rng.between(1, self.answers / 2) } else { 0 };
            let probes = if rng.chance(5) { 0 } else { self.answers };
            for (windows, truth) in self.windows.iter_mut().zip(truths) {
                let (collected, drift) = &mut windows[plane];
                let micros =
                    truth.micros * common / ONE * stall / ONE * drift.next(rng, self.drift) / ONE;
                for probe in 0..probes {
                    if probe < dropped || rng.below(1_000_000) < truth.failing_ppm {
                        collected.fail();
                    } else if rng.chance(20) {
                        collected.answer(micros * rng.between(2, 10));
                    } else {
                        collected.answer(micros * (ONE + rng.small(self.jitter)) / ONE);
                    }
                }
            }
        }
        self.windows
            .iter_mut()
            .map(|planes| planes.each_mut().map(|(window, _)| window.take()))
            .collect()
    }
}
