//! Runs the plane comparison for one seed: feeds it the health checks of simulated services, and
//! lets the oracle score its results.
//!
//! Time advances in *windows* of ten seconds.

use biplane_kernel::insight::{Assessment, Comparison, LEARNING_WINDOWS};

use super::demand::{DAY, Demand, Load};
use super::faults::{self, Episode, Fault, Kind};
use super::oracle::{Oracle, Outcome};
use super::probes::Probes;
use super::stack::Stack;
use crate::rng::{Rng, Stream};

/// Number of windows after the last episode, in which the oracle still watches for false alarms.
const AFTERMATH: u32 = 30;
/// No burst of load begins within this many windows of the moment at which one plane improves. A
/// burst slows both planes and the improvement hides that on one, which looks exactly like a fault
/// on the other.
const APART: u32 = 3;

/// Runs the faults of a seed: about an hour and a quarter with four or five episodes.
pub fn with_faults(seed: u64) -> Outcome {
    run(seed, true, Assessment::clone)
}

/// Runs a day without faults, from a fresh start. Every mistake in it is a false alarm.
pub fn calm_day(seed: u64) -> Outcome {
    run(seed, false, Assessment::clone)
}

/// Runs one seed. `shown` maps each assessment before the oracle sees it, so that tests can falsify
/// results.
fn run(seed: u64, faulty: bool, shown: impl Fn(&Assessment) -> Assessment) -> Outcome {
    let stack = Stack::draw(&mut Rng::stream(seed, Stream::Swarm));
    let mut episodes = Vec::new();
    if faulty {
        episodes = faults::draw(&mut Rng::stream(seed, Stream::Faults), stack.services());
    }
    let mut demand = Demand::draw(Rng::stream(seed, Stream::Workload));
    let mut probes = Probes::draw(Rng::stream(seed, Stream::Planes), stack.services());
    let mut comparison = Comparison::new(stack.services(), LEARNING_WINDOWS);
    let calls = stack.calls();
    let mut oracle = Oracle::new(seed, &episodes, probes.answers());
    for window in 0..episodes.last().map_or(DAY, |last| last.windows.end + AFTERMATH) {
        let may_burst =
            episodes.iter().filter_map(Episode::improves_at).all(|at| at.abs_diff(window) > APART);
        let load = demand.next(window, may_burst);
        let mut faults: Vec<&Fault> = Vec::new();
        for (at, episode) in episodes.iter().enumerate().filter(|(_, e)| e.acts_in(window)) {
            if episode.windows.start == window
                && is_large(episode, &faults, (&stack, &load), probes.answers())
            {
                oracle.expect(at);
            }
            faults.extend(&episode.faults);
        }
        let truths = [0, 1].map(|plane| stack.truth(plane, load.queueing[plane], &faults));
        let readings = probes.measure(window, &truths);
        oracle.see(window, &shown(comparison.observe(&readings, load.rate, &calls)));
    }
    oracle.finish()
}

/// Returns whether an episode's first fault makes some service twice as slow, or fails 60 of its
/// checks, on each plane that it affects.
fn is_large(
    episode: &Episode,
    before: &[&Fault],
    (stack, load): (&Stack, &Load),
    answers: u64,
) -> bool {
    let all: Vec<&Fault> = episode.faults.iter().chain(before.iter().copied()).collect();
    let probes = answers * episode.windows.len() as u64;
    let is_large_on = |plane: usize| {
        let [with, without] =
            [&all[..], &all[1..]].map(|faults| stack.truth(plane, load.queueing[plane], faults));
        with.iter().zip(without).any(|(with, without)| {
            let failed = with.failing_ppm.saturating_sub(without.failing_ppm) * probes / 1_000_000;
            with.micros >= 2 * without.micros || failed >= 60
        })
    };
    let mut planes =
        [0, 1].into_iter().filter(|plane| all[0].plane.is_none_or(|own| own == *plane));
    episode.kind != Kind::BadWhileLearning && planes.all(is_large_on)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seeds(count: u64, shown: impl Fn(&Assessment) -> Assessment) -> Outcome {
        let mut all = Outcome::default();
        (1..=count).for_each(|seed| all.add(run(seed, true, &shown)));
        all
    }

    #[test]
    fn seed_gives_the_same_outcome_again() {
        assert_eq!(with_faults(7), with_faults(7));
        assert_ne!(with_faults(7), with_faults(8));
    }

    #[test]
    fn oracle_catches_a_comparison_that_swaps_the_planes() {
        let swapped = seeds(8, |assessment| match assessment.clone() {
            Assessment::Worse { plane, finding } => Assessment::Worse { plane: 1 - plane, finding },
            other => other,
        });
        assert!(swapped.mistakes.len() >= 5, "{swapped:?}");
    }

    #[test]
    fn oracle_gives_no_credit_to_comparison_without_findings() {
        let silent = seeds(5, |_| Assessment::Normal);
        assert!(silent.scores.values().any(|score| score.episodes > 0));
        assert!(silent.scores.values().all(|score| score.found() == 0));
    }
}
