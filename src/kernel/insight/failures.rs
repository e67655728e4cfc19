//! Compares the failure rate of one service on both planes.
//!
//! A few probes are weak evidence of a failure rate, and failures come in bursts. A finding
//! therefore needs a cumulative sum (CUSUM) to which each window adds a limited amount, and a χ²
//! test over all counts since that sum was last zero.
//!
//! The plane comparison measures in fixed periods, called *windows*. A *place* is one plane, or
//! both.

use serde::{Deserialize, Serialize};

use super::finding::{Evidence, Place, Values};
use super::window::Reading;

/// Minimum number of requests on each plane for one comparison of failure rates. Fewer are
/// accumulated over several windows.
const MIN_REQUESTS: u32 = 20;
/// Maximum number of requests that one window counts for. Larger counts are scaled down.
const MAX_REQUESTS: u64 = 100_000;
/// Number of windows without a comparison after which accumulated requests and any finding expire.
const STALE_WINDOWS: u8 = 30;
/// Cumulative sum that confirms a finding of failures, in hundredths of a standard deviation.
const CUSUM_THRESHOLD: i64 = 900;
/// Maximum that one comparison adds to the cumulative sum, so that a finding needs three
/// comparisons.
const CUSUM_MAX_STEP: i64 = 400;
/// Amount that every comparison subtracts from the cumulative sum.
const CUSUM_DRIFT: i64 = 60;
/// Minimum χ² between the planes to blame one of them. It corresponds to 30 failures against none,
/// at equal request rates.
const CHI_SQUARED: u128 = 30;
/// Minimum rise of the failure rate above its usual value for a finding, in parts per million.
const LEAST_PPM: u64 = 5_000;
/// Number of comparisons after which the counts behind a finding are halved, so that they reflect
/// recent windows.
const HALVE_COUNTS_AFTER: u8 = 60;
/// Approximate number of comparisons that the usual failure rate is averaged over.
const BASELINE_COMPARISONS: u32 = 256;
/// Number of consecutive unusual comparisons that are kept out of the usual failure rate: one hour.
const PAUSE_WINDOWS: u16 = 360;
const MILLION: u64 = 1_000_000;
const PLACES: [Place; 3] = [Place::Plane(0), Place::Plane(1), Place::Both];

/// The number of requests on one plane, and how many of them failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Count {
    requests: u32,
    failures: u32,
}

impl Count {
    fn of(reading: &Reading) -> Self {
        let requests = u128::from(reading.answers) + u128::from(reading.failures);
        let kept = requests.min(MAX_REQUESTS.into());
        let failures = (u128::from(reading.failures) * kept).checked_div(requests).unwrap_or(0);
        let small = |count: u128| u32::try_from(count).unwrap_or(u32::MAX);
        Self { requests: small(kept), failures: small(failures) }
    }

    const fn add(&mut self, other: Self) {
        self.requests = self.requests.saturating_add(other.requests);
        self.failures = self.failures.saturating_add(other.failures);
    }

    fn ppm(self) -> u64 {
        (u64::from(self.failures) * MILLION / u64::from(self.requests.max(1))).min(MILLION)
    }
}

/// Returns the square root of a failure rate, in ten-thousandths. On this scale, sampling noise is
/// independent of the rate.
fn root(ppm: u64) -> i64 {
    (ppm * 100).isqrt().cast_signed()
}

/// The accumulated evidence of a problem on one plane or on both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct CusumRun {
    /// The cumulative sum, in hundredths of a deviation.
    sum: u16,
    /// Counts for each plane since the sum was last zero.
    counts: [Count; 2],
    samples: u8,
    windows: u16,
    /// Detects recovery. Each comparison is expected to have at least a third of the failures that
    /// this run's failure rate predicts. This is the accumulated deficit, in hundredths of a
    /// failure.
    shortfall: u16,
    confirmed: bool,
}

impl CusumRun {
    /// Adds one comparison. `score` is its evidence for a problem at `place`, in hundredths of a
    /// standard deviation.
    fn add(&mut self, place: Place, score: i64, counts: [Count; 2]) {
        let short = |plane: usize| {
            let expected = self.counts[plane].ppm() * u64::from(counts[plane].requests) / 10_000;
            expected.cast_signed() / 3 - i64::from(counts[plane].failures) * 100
        };
        let short = match place {
            Place::Plane(plane) => short(plane.into()),
            Place::Both => short(0).max(short(1)),
        };
        let shortfall = (i64::from(self.shortfall) + short).max(0);
        let sum = (i64::from(self.sum) + score.min(CUSUM_MAX_STEP) - CUSUM_DRIFT)
            .min(CUSUM_THRESHOLD + CUSUM_MAX_STEP);
        // A shortfall of four failures means that the problem is over.
        if sum <= 0 || shortfall >= 400 {
            *self = Self::default();
            return;
        }
        if self.samples >= HALVE_COUNTS_AFTER {
            self.samples /= 2;
            self.counts =
                self.counts.map(|c| Count { requests: c.requests / 2, failures: c.failures / 2 });
        }
        self.sum = u16::try_from(sum).unwrap_or(u16::MAX);
        self.shortfall = u16::try_from(shortfall).unwrap_or(u16::MAX);
        (self.samples, self.windows) = (self.samples + 1, self.windows.max(1));
        self.counts[0].add(counts[0]);
        self.counts[1].add(counts[1]);
    }

    /// Returns whether the accumulated counts confirm a problem at `place`.
    fn holds(&self, place: Place, usual: [u64; 2], caution: i64) -> bool {
        let shares = self.counts.map(Count::ppm);
        let has_risen =
            |plane: usize| shares[plane] >= (2 * usual[plane]).max(usual[plane] + LEAST_PPM);
        let Place::Plane(plane) = place else {
            return has_risen(0) && has_risen(1);
        };
        let worse = usize::from(plane);
        let other = usize::from(1 - plane);
        let [(n0, f0), (n1, f1)] =
            self.counts.map(|c| (u128::from(c.requests), u128::from(c.failures)));
        let excess = (f0 * n1).abs_diff(f1 * n0);
        let needed = CHI_SQUARED + u128::from(caution.unsigned_abs()) / 2;
        let significant =
            excess * excess >= (n0 * n1).saturating_mul(f0 + f1).saturating_mul(needed);
        has_risen(worse) && shares[worse] >= 2 * shares[other] && (significant || self.confirmed)
    }
}

/// The failure statistics of one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Failures {
    collected: [Count; 2],
    /// Number of windows since the last comparison.
    idle: u8,
    /// The usual failure rate of each plane, in parts per billion.
    usual: [u32; 2],
    /// Mean absolute deviation of the difference between the square roots of the two rates, in
    /// millionths.
    spread: u32,
    learned: u32,
    /// Number of consecutive unusual comparisons.
    paused: u16,
    /// One run for each of [`PLACES`]. `None` while nothing is suspected, which saves a quarter of
    /// a service's memory.
    runs: Option<Box<[CusumRun; 3]>>,
}

impl Failures {
    /// Returns the number of windows learned.
    pub(super) const fn learned(&self) -> u32 {
        self.learned
    }

    /// Processes the readings of one window. `caution` raises the threshold, in tenths of a
    /// deviation as for latency.
    pub(super) fn read(&mut self, readings: &[Reading; 2], learning: u32, caution: i64) {
        for run in self.runs.as_deref_mut().into_iter().flatten().filter(|run| run.sum > 0) {
            run.windows = run.windows.saturating_add(1);
        }
        let Some(counts) = self.collect(readings) else { return };
        let roots = counts.map(|count| root(count.ppm()));
        let usual = self.usual();
        if self.learned >= learning {
            let fewest = u64::from(counts[0].requests.min(counts[1].requests));
            let counting = (25_000_000 / fewest).isqrt().cast_signed();
            let deviation = counting.max(i64::from(self.spread) / 80).max(100);
            // Doubling a rate multiplies its square root by 1.41.
            let above =
                |plane: usize, base: i64| (roots[plane] - base * 141 / 100) * 100 / deviation;
            let own = [above(0, root(usual[0])), above(1, root(usual[1]))];
            let scores = [
                own[0].min(above(0, roots[1])),
                own[1].min(above(1, roots[0])),
                own[0].min(own[1]),
            ];
            let mut runs = self.runs();
            for ((run, place), score) in runs.iter_mut().zip(PLACES).zip(scores) {
                run.add(place, score, counts);
                run.confirmed = (run.confirmed || i64::from(run.sum) >= CUSUM_THRESHOLD)
                    && run.holds(place, usual, caution);
            }
            self.runs = (runs != [CusumRun::default(); 3]).then(|| Box::new(runs));
        }
        let suspected =
            self.runs().iter().any(|run| run.confirmed || i64::from(run.sum) > CUSUM_MAX_STEP / 2);
        self.paused = if suspected { self.paused.saturating_add(1) } else { 0 };
        if !suspected || self.paused > PAUSE_WINDOWS {
            self.learn(counts, suspected);
        }
    }

    fn runs(&self) -> [CusumRun; 3] {
        self.runs.as_deref().copied().unwrap_or_default()
    }

    fn collect(&mut self, readings: &[Reading; 2]) -> Option<[Count; 2]> {
        self.idle = self.idle.saturating_add(1);
        if self.idle > STALE_WINDOWS {
            (self.collected, self.runs, self.idle) = Default::default();
        }
        // Count only windows with requests on both planes, or the two counts would cover different
        // periods.
        if readings.iter().all(|reading| reading.requests() > 0) {
            self.collected[0].add(Count::of(&readings[0]));
            self.collected[1].add(Count::of(&readings[1]));
        }
        self.collected.iter().all(|count| count.requests >= MIN_REQUESTS).then(|| {
            self.idle = 0;
            std::mem::take(&mut self.collected)
        })
    }

    fn learn(&mut self, counts: [Count; 2], suspected: bool) {
        let follow = |mean: &mut u32, value: u64, steps: u32| {
            let step = (value.cast_signed() - i64::from(*mean)) / i64::from(steps);
            *mean = u32::try_from(i64::from(*mean) + step).unwrap_or(u32::MAX);
        };
        self.learned = self.learned.saturating_add(1);
        let steps = self.learned.min(BASELINE_COMPARISONS);
        let shares = counts.map(Count::ppm);
        let usual = self.usual();
        let change = root(shares[0]) - root(shares[1]) - (root(usual[0]) - root(usual[1]));
        if self.learned > 1 && !suspected {
            follow(&mut self.spread, change.unsigned_abs().min(2_000) * 100, steps);
        }
        follow(&mut self.usual[0], shares[0] * 1_000, steps);
        follow(&mut self.usual[1], shares[1] * 1_000, steps);
    }

    /// Returns the usual failure rates in parts per million.
    fn usual(&self) -> [u64; 2] {
        self.usual.map(|ppb| u64::from(ppb) / 1_000)
    }

    fn values(&self, run: &CusumRun) -> Values {
        Values { now: run.counts.map(Count::ppm), usual: self.usual() }
    }

    /// Returns the confirmed problem, if any. While both planes fail, one is blamed only if its
    /// rate is four times the other's.
    pub(super) fn evidence(&self) -> Option<Evidence> {
        let runs = self.runs();
        let both = &runs[2];
        let [first, second] = both.counts.map(Count::ppm);
        let shared =
            i64::from(both.sum) >= CUSUM_MAX_STEP && first.max(second) < 4 * first.min(second);
        let mut runs = runs.iter().zip(PLACES);
        let (run, place) =
            runs.find(|(run, place)| run.confirmed && (*place == Place::Both || !shared))?;
        Some(Evidence {
            place,
            confirmed: true,
            windows: run.windows.into(),
            values: self.values(run),
        })
    }

    /// Returns the rise at `place` in parts per million, if it exceeds the noise.
    pub(super) fn rise(&self, place: Place) -> Option<i64> {
        let (run, _) = self.runs.as_deref()?.iter().zip(PLACES).find(|(_, at)| *at == place)?;
        (run.confirmed || i64::from(run.sum) >= CUSUM_MAX_STEP)
            .then(|| self.values(run).rise(place))
    }
}
