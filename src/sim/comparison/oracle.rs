//! Scores the comparison's results against the injected faults.
//!
//! The comparison gives one result for each *window* of ten seconds.

use std::collections::BTreeMap;

use biplane_kernel::insight::{Assessment, Signal, WINDOW_SECONDS};
use serde::Serialize;

use super::faults::{Episode, Kind};

/// A false alarm: the comparison blamed a plane that had no fault of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Mistake {
    /// The seed of the run.
    pub seed: u64,
    /// Seconds from the start of the run until the plane was first blamed.
    pub second: u64,
    /// Index of the blamed plane.
    pub plane: usize,
    /// The signal that triggered the finding.
    pub signal: Signal,
    /// The current or most recent episode, or `None` before the first.
    pub during: Option<Kind>,
}

/// The detection results for one kind of episode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Score {
    /// Number of episodes in which some service was at least twice as slow, or at least 60 checks
    /// failed.
    pub episodes: u64,
    /// The episodes with the right result, counted by detection time in seconds. The right result
    /// blames the harmed plane, or neither plane if the fault affects both.
    pub delays: BTreeMap<u64, u64>,
    /// Number of detected episodes that a single service caused.
    pub with_culprit: u64,
    /// Number of those in which the first right result ranked that service as the most likely
    /// cause.
    pub culprit_first: u64,
}

impl Score {
    /// Returns the number of episodes with the right result.
    pub fn found(&self) -> u64 {
        self.delays.values().sum()
    }

    /// Returns the given percentile of the detection time, in seconds.
    pub fn delay(&self, percent: u64) -> Option<u64> {
        let wanted = self.found() * percent;
        let mut seen = 0;
        self.delays.iter().find_map(|(seconds, count)| {
            seen += count * 100;
            (seen >= wanted).then_some(*seconds)
        })
    }
}

/// The results of one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// Simulated seconds.
    pub seconds: u64,
    /// The false alarms.
    pub mistakes: Vec<Mistake>,
    /// The scores by kind of episode.
    pub scores: BTreeMap<Kind, Score>,
}

impl Outcome {
    /// Adds another run.
    pub fn add(&mut self, other: Self) {
        self.seconds += other.seconds;
        self.mistakes.extend(other.mistakes);
        for (kind, more) in other.scores {
            let score = self.scores.entry(kind).or_default();
            score.episodes += more.episodes;
            score.with_culprit += more.with_culprit;
            score.culprit_first += more.culprit_first;
            for (seconds, count) in more.delays {
                *score.delays.entry(seconds).or_default() += count;
            }
        }
    }
}

/// Scores one run.
#[derive(Debug)]
pub(super) struct Oracle<'a> {
    seed: u64,
    episodes: &'a [Episode],
    /// Number of checks per service, plane and window.
    answers: u64,
    /// For each episode, whether it must be detected and whether it was.
    progress: Vec<(bool, bool)>,
    /// The plane that was wrongly blamed in the last window.
    mistaken: Option<usize>,
    outcome: Outcome,
}

impl<'a> Oracle<'a> {
    pub(super) fn new(seed: u64, episodes: &'a [Episode], answers: u64) -> Self {
        let progress = vec![(false, false); episodes.len()];
        Self { seed, episodes, answers, progress, mistaken: None, outcome: Outcome::default() }
    }

    /// Marks an episode that begins in this window as large enough to be detected.
    pub(super) fn expect(&mut self, episode: usize) {
        self.progress[episode].0 = true;
        self.outcome.scores.entry(self.episodes[episode].kind).or_default().episodes += 1;
    }

    /// Scores the assessment after a window.
    pub(super) fn see(&mut self, window: u32, assessment: &Assessment) {
        self.outcome.seconds += WINDOW_SECONDS;
        let before = self.mistaken.take();
        let Some(finding) = assessment.finding() else { return };
        if let Some(plane) = assessment.worse_plane()
            && !self.was_harmed(plane, window, finding.signal)
        {
            self.mistaken = Some(plane);
            if before != self.mistaken {
                let during =
                    self.episodes.iter().rfind(|e| e.windows.start <= window).map(|e| e.kind);
                let seed = self.seed;
                let second = self.outcome.seconds;
                let signal = finding.signal;
                self.outcome.mistakes.push(Mistake { seed, second, plane, signal, during });
            }
        }
        let Some(at) = self.episodes.iter().position(|e| e.windows.contains(&window)) else {
            return;
        };
        let episode = &self.episodes[at];
        let windows = window + 1 - self.episodes[at].windows.start;
        // A result in the first window is left over from the previous episode.
        if self.progress[at] == (true, false)
            && windows > 1
            && assessment.worse_plane() == episode.harmed()
        {
            self.progress[at].1 = true;
            let score = self.outcome.scores.entry(episode.kind).or_default();
            *score.delays.entry(u64::from(windows) * WINDOW_SECONDS).or_default() += 1;
            if let Some(service) = episode.faults[0].service {
                score.with_culprit += 1;
                score.culprit_first += u64::from(finding.culprits[0].service == service);
            }
        }
    }

    /// Returns whether a plane has a fault of its own, or had one too recently for the checks to
    /// show that it is over.
    fn was_harmed(&self, plane: usize, window: u32, signal: Signal) -> bool {
        // A dozen responses show that a service is fast again, but it takes 600 to show that a 5 %
        // failure rate has ended.
        let answers: u64 = if signal == Signal::Latency { 12 } else { 600 };
        let grace = 3 + u32::try_from(answers / self.answers).unwrap_or(0);
        (self.episodes.iter().filter(|episode| episode.harmed() == Some(plane)))
            .any(|episode| (episode.windows.start..episode.windows.end + grace).contains(&window))
    }

    pub(super) fn finish(self) -> Outcome {
        self.outcome
    }
}
