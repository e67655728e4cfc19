//! Statistical tests of whether the target plane of a gradual shift serves users worse than the
//! source, based on the gateways' connection counts. They use only integer arithmetic, so every
//! leader gets the same result.
//!
//! - Failures: the χ² test of two rates with Yates' correction. The target is worse if it fails
//!   significantly more often, by at least half a percentage point. Failures in bursts are weaker
//!   evidence than independent ones, so the threshold is scaled by their overdispersion (see
//!   `windows`). An interim check finds nothing until that can be estimated.
//! - Latency: the Wilcoxon-Mann-Whitney rank test, corrected for ties. The target is worse if it is
//!   significantly slower than the source's latency plus 9 %. Latencies too short to notice count
//!   as equal.
//!
//! The check at the end of a step uses a one-sided significance level of 0.5 %. Interim checks are
//! repeated, and each would add a chance of a false alarm, so they roll back only beyond four
//! standard deviations (Haybittle 1971, Peto 1976).

use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Reason, reasons};

use super::windows::Windows;
use crate::served::tally::{BUCKETS, Tally, bucket};

/// The point in a step at which the planes are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparisonStage {
    /// An interim check, while the step is running.
    Early,
    /// The final check, at the end of the step.
    Last,
}

impl ComparisonStage {
    /// Returns the critical value of the squared z-score, in hundredths.
    const fn bound(self) -> u128 {
        match self {
            Self::Early => 1_600,
            Self::Last => 664,
        }
    }

    /// Returns the minimum number of failures that can be significant.
    const fn failures(self) -> u64 {
        match self {
            Self::Early => 10,
            Self::Last => 5,
        }
    }

    /// Returns the overdispersion factor of the failures, in hundredths. Interim checks merge
    /// windows twice, to catch bursts of a few seconds. The final check merges them once more for
    /// longer bursts, which during the step look like a plane that has just become worse.
    fn overdispersion(self, windows: &Windows) -> Option<u128> {
        match self {
            Self::Early => windows.factor(2),
            Self::Last => Some(windows.factor(3).unwrap_or(100)),
        }
    }
}

/// Returns how many connections each plane must answer before the comparison may conclude that the
/// target is no worse. The higher the source's failure rate, the more it takes to detect two more
/// percentage points with 95 % power (Fleiss, Levin and Paik 2003, chapter 4).
pub fn required_answers(answers: u64, home: &Tally) -> u64 {
    let all = u128::from(home.all().max(1));
    let bad = u128::from(home.failed);
    let two = all / 50;
    let spread = |bad: u128| bad * all.saturating_sub(bad);
    let more = (spread(bad) + spread(bad + two)).saturating_sub(spread(two));
    // 44,500 is (2.576 + 1.645)² / 0.02², for equal sample sizes on both planes.
    let extra = more.saturating_mul(44_500) / (all * all);
    answers.saturating_add(u64::try_from(extra).unwrap_or(u64::MAX))
}

/// Connection count from which all counts are halved until they are below it. This prevents
/// overflow, and the comparison needs no larger sample.
const MAX_SAMPLE_SIZE: u64 = 1 << 18;

/// Latencies below this count as equal, because users do not notice them. Half a millisecond more
/// to another building is no reason to roll back.
const NEGLIGIBLE_LATENCY: Duration = Duration::from_millis(2);

/// Returns why the target is worse than the source (`home`), or `None` if the difference is not
/// significant.
pub fn worse(
    home: &Tally,
    target: &Tally,
    windows: &Windows,
    look: ComparisonStage,
) -> Option<Reason> {
    if mutants::active(Mutant::M67WorseIsFit) {
        return None;
    }
    if fails_more(home, target, windows, look) {
        return Some(reasons::more_failures(
            &target.failed,
            &target.all(),
            &home.failed,
            &home.all(),
        ));
    }
    if answers_later(home, target, look) {
        let half = |tally: &Tally| tally.waits.within_us(50).unwrap_or_default();
        return Some(reasons::slower_answers(&half(target), &half(home)));
    }
    None
}

/// Latency that a plane of a split may add to twice that of the other plane, in microseconds.
const SPLIT_LATENCY_US: u64 = 50_000;

/// Like [`worse`], for a shift to a split. Two live sites are seldom equally far from a gateway, and
/// such a difference must not keep the split out of force for ever.
pub fn much_worse(
    home: &Tally,
    target: &Tally,
    windows: &Windows,
    look: ComparisonStage,
) -> Option<Reason> {
    let median = |tally: &Tally| tally.waits.within_us(50).unwrap_or_default();
    let far_slower =
        median(target) > median(home).saturating_mul(2).saturating_add(SPLIT_LATENCY_US);
    worse(home, target, windows, look)
        .filter(|_| far_slower || fails_more(home, target, windows, look))
}

fn fails_more(home: &Tally, target: &Tally, windows: &Windows, look: ComparisonStage) -> bool {
    if target.failed < look.failures() {
        return false;
    }
    let Some(clumped) = look.overdispersion(windows) else { return false };
    let halvings = halvings(home.all().max(target.all()));
    let wide = |count: u64| u128::from(count >> halvings);
    let n1 = wide(target.all());
    let n2 = wide(home.all());
    let bad1 = wide(target.failed);
    let bad2 = wide(home.failed);
    let here = bad1 * n2;
    let there = bad2 * n1;
    let all = n1 + n2;
    let Some(more) = here.checked_sub(there) else { return false };
    // The rates must differ by at least half a percentage point.
    if n1 * n2 == 0 || more * 200 < n1 * n2 {
        return false;
    }
    let corrected = more.saturating_sub(all / 2);
    let bad = bad1 + bad2;
    // Both sides are in ten-thousandths. Capping the factor at a million prevents overflow, and
    // nothing is significant beyond that.
    let bound = look.bound() * clumped.min(100_000_000);
    corrected * corrected * all * 10_000 >= bound * n1 * n2 * bad * (all - bad)
}

fn answers_later(home: &Tally, target: &Tally, look: ComparisonStage) -> bool {
    let halvings = halvings(home.waits.count().max(target.waits.count()));
    let mut counts = [(0_u128, 0_u128); BUCKETS as usize + 1];
    let felt = |wait: u8| usize::from(wait.max(bucket(NEGLIGIBLE_LATENCY)));
    for (wait, count) in target.waits.buckets() {
        counts[felt(wait)].0 += u128::from(count >> halvings);
    }
    for (wait, count) in home.waits.buckets() {
        // Move the source one bucket later in the latency histogram, which grants the target a
        // margin of 9 %.
        counts[felt(wait) + 1].1 += u128::from(count >> halvings);
    }
    let n1: u128 = counts.iter().map(|(target, _)| target).sum();
    let n2: u128 = counts.iter().map(|(_, home)| home).sum();
    let all = n1 + n2;
    if n1 < 30 || n2 < 30 {
        // The normal approximation does not hold for small samples.
        return false;
    }
    // `later` is twice the number of pairs in which the target was slower. A tie counts as half a
    // pair.
    let mut later = 0;
    let mut below = 0;
    let mut ties = 0;
    for (target, home) in counts {
        later += target * (2 * below + home);
        below += home;
        let tied = target + home;
        ties += tied * tied * tied - tied;
    }
    let Some(more) = later.checked_sub(n1 * n2) else { return false };
    more * more * 3 * all * (all - 1) * 100
        >= look.bound() * n1 * n2 * (all * all * all - all - ties)
        && more > 0
}

/// Returns how often `largest` must be halved to be below `MAX_SAMPLE_SIZE`.
const fn halvings(mut largest: u64) -> u32 {
    let mut halvings = 0;
    while largest >= MAX_SAMPLE_SIZE {
        largest >>= 1;
        halvings += 1;
    }
    halvings
}
