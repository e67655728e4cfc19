//! Tests of the diagnostic rules, such as the plane comparison, through their public interface.
//!
//! The plane comparison measures in fixed periods, called *windows*.

mod capacity;
mod culprits;
mod failures;
mod latency;
mod range;
mod state;

use biplane_kernel::insight::*;

/// A seeded random number generator (xorshift).
struct Xorshift(u64);

impl Xorshift {
    const fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    const fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }

    /// Returns a number of any magnitude, often near the ends of the `u64` range.
    const fn wild(&mut self) -> u64 {
        match self.below(4) {
            0 => self.below(3),
            1 => u64::MAX - self.below(3),
            _ => self.below(u64::MAX) >> self.below(64),
        }
    }
}

/// A simulated group in which `web` (0) calls `cart` (1), and `pay` (2) is independent. Each
/// service is probed 30 times per window.
struct Shop {
    comparison: Comparison,
    dice: Xorshift,
    rate: Option<u64>,
    /// Failures per thousand requests, by plane and service.
    failing: [[u64; 3]; 2],
}

/// Each service's own processing time on a healthy plane, in milliseconds.
const HEALTHY: [u64; 3] = [10, 20, 30];

impl Shop {
    fn new(seed: u64) -> Self {
        let comparison = Comparison::new(3, LEARNING_WINDOWS);
        Self { comparison, dice: Xorshift::new(seed), rate: None, failing: [[0; 3]; 2] }
    }

    /// Returns a shop that has run for ten healthy minutes.
    fn learned(seed: u64) -> Self {
        let mut shop = Self::new(seed);
        shop.run(60, [HEALTHY; 2]);
        shop
    }

    /// Runs `windows` windows and returns their results. `work` is each service's own processing
    /// time in milliseconds, by plane.
    fn run(&mut self, windows: usize, work: [[u64; 3]; 2]) -> Vec<Assessment> {
        let window = |_| {
            let mut reading = |service: usize, plane: usize| {
                let millis = work[plane][service] + if service == 0 { work[plane][1] } else { 0 };
                let failing = self.failing[plane][service];
                let failures = (0..30)
                    .filter(|_| failing > 0 && self.dice.below(1_000) < failing)
                    .count() as u64;
                let median_us = (failures < 30).then_some(millis * (950 + self.dice.below(100)));
                Reading { median_us, answers: 30 - failures, failures }
            };
            let readings = [0, 1, 2].map(|service| [reading(service, 0), reading(service, 1)]);
            self.comparison.observe(&readings, self.rate, &[(0, 1)].into_iter().collect()).clone()
        };
        (0..windows).map(window).collect()
    }
}

fn blames_no_plane(results: &[Assessment]) -> bool {
    results.iter().all(|result| result.worse_plane().is_none())
}

fn is_shared(results: &[Assessment]) -> bool {
    matches!(results.last(), Some(Assessment::Shared { .. }))
}
