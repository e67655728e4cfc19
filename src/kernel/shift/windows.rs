//! Estimates how bursty failures are, as an overdispersion factor, from the counts in each time
//! window. A retrying client or a pause of the plane causes many failures in one second, but is
//! only one incident and no more evidence than that.
//!
//! The factor is the variance of the difference between both failure rates across windows (the
//! ratio estimator for clusters; Cochran 1977, chapter 9), divided by the variance that independent
//! failures would have. It applies only if a plane's windows vary by more than chance, that is, by
//! two standard deviations of the dispersion.

use serde::{Deserialize, Serialize};

use super::limits;

/// The (total, failed) connections in one window, for the source and the target.
type Window = [(u64, u64); 2];

/// Minimum number of time windows needed to estimate whether failures come in bursts.
const MIN_WINDOWS: usize = 8;
/// The connection counts of one step of a gradual shift, in time windows of equal length.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Windows {
    full: Vec<Window>,
    /// The window being filled. It holds `parts` intervals so far.
    open: Window,
    parts: u32,
    /// Each full window consists of `2^doublings` intervals.
    doublings: u32,
}

impl Windows {
    /// Adds the (total, failed) connections of the next interval, for the source (`home`) and the
    /// target.
    pub fn add(&mut self, home: (u64, u64), target: (u64, u64)) {
        self.open = sum(&[self.open, [home, target]]);
        self.parts += 1;
        if self.parts < 1 << self.doublings {
            return;
        }
        self.full.push(std::mem::take(&mut self.open));
        self.parts = 0;
        if self.full.len() >= limits::WINDOWS {
            self.full = in_pairs(&self.full);
            self.doublings += 1;
        }
    }

    /// Returns the ratio of the observed variance to that of independent failures, in hundredths
    /// and at least 100. Returns `None` if there are too few windows.
    ///
    /// A burst may span several windows, so neighbouring windows are also merged up to `paired`
    /// times, and the largest factor counts.
    pub fn factor(&self, paired: u32) -> Option<u128> {
        let mut windows = self.full.clone();
        if self.parts > 0 {
            windows.push(self.open);
        }
        if windows.len() < MIN_WINDOWS {
            return None;
        }
        let mut largest = factor(&windows, 2);
        for _ in 0..paired {
            windows = in_pairs(&windows);
            if windows.len() >= MIN_WINDOWS {
                largest = largest.max(factor(&windows, 4));
            }
        }
        Some(largest)
    }
}

fn sum(windows: &[Window]) -> Window {
    let add = |a: (u64, u64), b: &(u64, u64)| (a.0.saturating_add(b.0), a.1.saturating_add(b.1));
    windows.iter().fold(Window::default(), |all, one| [add(all[0], &one[0]), add(all[1], &one[1])])
}

fn in_pairs(windows: &[Window]) -> Vec<Window> {
    windows.chunks(2).map(sum).collect()
}

/// One plane's total and failed connections, and the variance of its failure count in units of
/// 1/65,536.
struct Spread {
    all: u128,
    failed: u128,
    variance: u128,
}

impl Spread {
    fn of(windows: &[Window], plane: usize, halvings: u32) -> Self {
        let wide = |count: u64| i128::from(count >> halvings);
        let counts: Vec<(i128, i128)> = windows
            .iter()
            .map(|window| (wide(window[plane].0), wide(window[plane].1)))
            .filter(|(all, _)| *all > 0)
            .collect();
        let all: i128 = counts.iter().map(|(all, _)| all).sum();
        let failed: i128 = counts.iter().map(|(_, failed)| failed).sum();
        // The deviation of each window from its expected failures, in units of 1/256.
        let off = |(of, bad): &(i128, i128)| 256 * bad - 256 * of * failed / all.max(1);
        let squares: u128 = counts.iter().map(|one| off(one).unsigned_abs().pow(2)).sum();
        let count = counts.len() as u128;
        let variance = squares * count / count.saturating_sub(1).max(1);
        Self { all: all.unsigned_abs(), failed: failed.unsigned_abs(), variance }
    }

    /// Returns whether the dispersion exceeds that of independent failures by more than
    /// `deviations` standard deviations.
    fn is_overdispersed(&self, windows: u128, deviations: u128) -> bool {
        let chance = self.failed * (self.all - self.failed);
        if chance == 0 {
            return false;
        }
        let hundredths = self.variance * self.all / chance * 100 / 65_536;
        let beyond = hundredths.saturating_sub(100);
        beyond * beyond * (windows - 1) > 20_000 * deviations * deviations
    }
}

fn factor(windows: &[Window], deviations: u128) -> u128 {
    let counted = |plane: usize| windows.iter().map(|it| u128::from(it[plane].0)).sum::<u128>();
    // Scale large counts down to prevent overflow. Their low bits do not matter.
    let halvings =
        (u128::BITS - counted(0).max(counted(1)).leading_zeros()).saturating_sub(30).min(63);
    let [home, target] = [0, 1].map(|plane| Spread::of(windows, plane, halvings));
    let count = windows.len() as u128;
    if !(home.is_overdispersed(count, deviations) || target.is_overdispersed(count, deviations)) {
        return 100;
    }
    let all = home.all + target.all;
    let bad = home.failed + target.failed;
    let chance = bad * (all - bad);
    if home.all * target.all * chance == 0 {
        return 100;
    }
    let seen = target.variance * home.all / target.all + home.variance * target.all / home.all;
    let factor = seen * all / chance * 100 / 65_536;
    // A variance estimated from few windows has heavier tails than the normal distribution, so
    // widen the factor.
    (factor * (count + 11) / (count - 1)).max(100)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns one window for each item of `failed`, with 100 connections per plane and that many
    /// failures on the target.
    fn windows(failed: impl IntoIterator<Item = u64>) -> Windows {
        let mut windows = Windows::default();
        failed.into_iter().for_each(|failed| windows.add((100, 1), (100, failed)));
        windows
    }

    #[test]
    fn bursts_raise_overdispersion_and_scattered_failures_do_not() {
        assert_eq!(windows([1; 7]).factor(3), None, "too few to tell");
        assert_eq!(windows([0, 1, 2, 1, 0, 1, 1, 2, 0, 1]).factor(3), Some(100));
        let burst = windows([0, 0, 0, 20, 0, 0, 0, 0, 0, 0]).factor(3).expect("enough");
        assert!(burst > 1_000, "{burst}");
        // A constant failure rate is not a burst, however high it is.
        assert_eq!(windows([30; 20]).factor(3), Some(100));
    }

    #[test]
    fn windows_double_in_length_at_the_limit() {
        let mut long = windows(std::iter::repeat_n(1, limits::WINDOWS - 1));
        assert_eq!((long.full.len(), long.doublings), (limits::WINDOWS - 1, 0));
        long.add((100, 1), (100, 1));
        assert_eq!((long.full.len(), long.doublings), (limits::WINDOWS / 2, 1));
        assert_eq!(long.full[0], [(200, 2), (200, 2)]);
        long.add((100, 1), (100, 1));
        assert_eq!((long.full.len(), long.parts), (limits::WINDOWS / 2, 1));
    }

    #[test]
    fn huge_counts_do_not_overflow() {
        let mut windows = Windows::default();
        for at in 0..20 {
            windows.add(
                (u64::MAX / 2, u64::MAX / 4),
                (u64::MAX / 2, if at == 3 { u64::MAX / 2 } else { 0 }),
            );
        }
        assert!(windows.factor(3).is_some());
    }
}
