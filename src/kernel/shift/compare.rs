//! Whether a plane serves its users worse than the other one, from what gateways counted. Whole numbers only: every leader finds the
//! same.
//!
//! - Failures: the χ² test of two rates with Yates' correction. The target is worse when it fails significantly more often, and by half a
//!   percentage point at least. Failures that come in bursts prove less than as many that come one by one: the test is widened by how much
//!   they clump (see `windows`), and before it can be told whether they do it finds nothing.
//! - Waits: the rank test of Wilcoxon, Mann and Whitney, corrected for ties. The target is worse when it answers significantly later than
//!   the other plane would if that took 9 % longer than it does. Waits that nobody feels are all the same.
//!
//! A step is judged at its end by the 0.5 % bound of one side. Before it ends it is looked at again and again, and each look would add a
//! chance to be wrong; so these turn it back only beyond four standard deviations (Haybittle 1971, Peto 1976).

use std::time::Duration;

use super::tally::{BUCKETS, Tally, bucket};
use super::windows::Windows;
use crate::domain::{Reason, reasons};
use crate::mutants::{self, Mutant};

/// When it is looked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Look {
    /// While a step lasts.
    Early,
    /// At its end.
    Last,
}

impl Look {
    /// Hundredths of the squared deviation that is beyond chance.
    const fn bound(self) -> u128 {
        match self {
            Self::Early => 1_600,
            Self::Last => 664,
        }
    }

    /// Fewer failures than this prove nothing.
    const fn failures(self) -> u64 {
        match self {
            Self::Early => 10,
            Self::Last => 5,
        }
    }

    /// By how much failures clump, in hundredths. Windows are looked at in pairs so many times over: for bursts of a few seconds while a step
    /// lasts, and at its end for longer ones, which look like a plane that has just become worse.
    fn clumped(self, windows: &Windows) -> Option<u128> {
        match self {
            Self::Early => windows.factor(2),
            Self::Last => Some(windows.factor(3).unwrap_or(100)),
        }
    }
}

/// How many connections each plane has to answer before nothing found means that there is nothing to find: the more of them fail anyway, the
/// more it takes to see two more in a hundred, nineteen times out of twenty (Fleiss, Levin and Paik 2003, chapter 4).
pub fn needed(answers: u64, home: &Tally) -> u64 {
    let (all, bad) = (u128::from(home.all().max(1)), u128::from(home.failed));
    let two = all / 50;
    let spread = |bad: u128| bad * all.saturating_sub(bad);
    let more = (spread(bad) + spread(bad + two)).saturating_sub(spread(two));
    // (2.576 + 1.645)² / 0.02², for planes of which each answered as many.
    let extra = more.saturating_mul(44_500) / (all * all);
    answers.saturating_add(u64::try_from(extra).unwrap_or(u64::MAX))
}

/// Beyond so many connections all counts are halved until they are below: the products fit, and nobody needs more of them.
const COUNTS: u64 = 1 << 18;

/// Whoever waits less does not feel it: half a millisecond more to another building is no reason to turn back.
const UNFELT: Duration = Duration::from_millis(2);

/// Why the target is worse than the plane that the users come from; nothing where that is not proved.
pub fn worse(home: &Tally, target: &Tally, windows: &Windows, look: Look) -> Option<Reason> {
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

fn fails_more(home: &Tally, target: &Tally, windows: &Windows, look: Look) -> bool {
    if target.failed < look.failures() {
        return false;
    }
    let Some(clumped) = look.clumped(windows) else { return false };
    let halvings = halvings(home.all().max(target.all()));
    let wide = |count: u64| u128::from(count >> halvings);
    let (n1, n2) = (wide(target.all()), wide(home.all()));
    let (bad1, bad2) = (wide(target.failed), wide(home.failed));
    let (here, there) = (bad1 * n2, bad2 * n1);
    let all = n1 + n2;
    let Some(more) = here.checked_sub(there) else { return false };
    // By half a percentage point.
    if n1 * n2 == 0 || more * 200 < n1 * n2 {
        return false;
    }
    let corrected = more.saturating_sub(all / 2);
    let bad = bad1 + bad2;
    // Both sides in ten-thousandths. Beyond a clump of a million nothing is proved, and the products fit.
    let bound = look.bound() * clumped.min(100_000_000);
    corrected * corrected * all * 10_000 >= bound * n1 * n2 * bad * (all - bad)
}

fn answers_later(home: &Tally, target: &Tally, look: Look) -> bool {
    let halvings = halvings(home.waits.count().max(target.waits.count()));
    let mut counts = [(0_u128, 0_u128); BUCKETS as usize + 1];
    let felt = |wait: u8| usize::from(wait.max(bucket(UNFELT)));
    for (wait, count) in target.waits.buckets() {
        counts[felt(wait)].0 += u128::from(count >> halvings);
    }
    for (wait, count) in home.waits.buckets() {
        // One bucket later than it was.
        counts[felt(wait) + 1].1 += u128::from(count >> halvings);
    }
    let n1: u128 = counts.iter().map(|(target, _)| target).sum();
    let n2: u128 = counts.iter().map(|(_, home)| home).sum();
    let all = n1 + n2;
    if n1 < 30 || n2 < 30 {
        // Ranks of a few are not spread like a bell.
        return false;
    }
    // Twice the number of pairs in which the target was later; a tie counts for half.
    let (mut later, mut below, mut ties) = (0, 0, 0);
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

/// How often the largest count is to be halved.
const fn halvings(mut largest: u64) -> u32 {
    let mut halvings = 0;
    while largest >= COUNTS {
        largest >>= 1;
        halvings += 1;
    }
    halvings
}

#[cfg(test)]
mod tests;
