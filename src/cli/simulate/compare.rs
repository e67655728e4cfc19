//! `biplane simulate --compare`: tests the plane comparison on simulated services, with faults and
//! without.
//!
//! A fault is large if it makes a service twice as slow, or fails 60 of its checks, on each plane
//! that it affects.

use std::collections::BTreeMap;

use biplane_sim::campaign::spread;
use biplane_sim::comparison::{Kind, Mistake, Outcome, calm_day, with_faults};
use serde::Serialize;

use super::SimulateArgs;
use crate::exit::{Exit, Failure};
use crate::output;
use crate::output::render::wrapped;
use crate::output::table::Table;

/// Default number of seeds for `simulate --compare`.
const SEEDS: u64 = 1_000;
/// Number of seeds for which `simulate --compare` adds one simulated day without faults.
const SEEDS_PER_CALM_DAY: u64 = 100;
/// Number of simulated days without faults for which `simulate --compare` allows one false alarm.
const DAYS_PER_FALSE_ALARM: u64 = 100;
/// Percentage of large faults that `simulate --compare` must find, so that a comparison that never
/// reports cannot pass.
const FOUND_PERCENT: u64 = 75;
/// Minimum number of large faults before `simulate --compare` can fail for finding too few.
const FAULTS_NEEDED: u64 = 20;
/// Maximum number of reports that blame the wrong plane, and of false alarms, in the text output of
/// `simulate --compare`. JSON lists all.
const MISTAKES_SHOWN: usize = 10;

#[derive(Serialize)]
struct Report {
    seeds: u64,
    simulated_seconds: u64,
    faults: BTreeMap<Kind, DetectionStats>,
    wrong_plane: Vec<Mistake>,
    calm_days: u64,
    false_alarms: Vec<Mistake>,
}

#[derive(Serialize)]
struct DetectionStats {
    episodes: u64,
    found: u64,
    median_seconds: Option<u64>,
    p90_seconds: Option<u64>,
    with_culprit: u64,
    culprit_first: u64,
}

pub(super) fn run(args: &SimulateArgs, json: bool) -> Result<Exit, Failure> {
    let seeds = args.seeds.clone().unwrap_or(1..=SEEDS);
    let first = *seeds.start();
    let count = seeds.end() - seeds.start() + 1;
    let calm_days = count.div_ceil(SEEDS_PER_CALM_DAY);
    let faulty = sum(first, count, args.threads(), with_faults);
    let calm = sum(first, calm_days, args.threads(), calm_day);
    let faults = faulty.scores.iter().map(|(kind, score)| {
        let found = DetectionStats {
            episodes: score.episodes,
            found: score.found(),
            median_seconds: score.delay(50),
            p90_seconds: score.delay(90),
            with_culprit: score.with_culprit,
            culprit_first: score.culprit_first,
        };
        (*kind, found)
    });
    let report = Report {
        seeds: count,
        simulated_seconds: faulty.seconds + calm.seconds,
        faults: faults.collect(),
        wrong_plane: faulty.mistakes,
        calm_days,
        false_alarms: calm.mistakes,
    };
    output(json, &report, || report.text())?;
    Ok(if report.passed() { Exit::Done } else { Exit::Failed })
}

/// Runs `count` seeds from `first` and sums their outcomes. It works in batches, so that memory use
/// does not grow with `count`.
fn sum(first: u64, count: u64, threads: usize, run: fn(u64) -> Outcome) -> Outcome {
    const BATCH: u64 = 1_000;
    let mut all = Outcome::default();
    for done in (0..count.div_ceil(BATCH)).map(|batch| batch * BATCH) {
        let batch = first + done..=first + (count.min(done + BATCH) - 1);
        spread(batch, threads, || true, run).into_iter().for_each(|outcome| all.add(outcome));
    }
    all
}

impl Report {
    /// Returns the number of large faults, and how many of them were found.
    fn totals(&self) -> (u64, u64) {
        self.faults
            .values()
            .fold((0, 0), |(all, found), kind| (all + kind.episodes, found + kind.found))
    }

    fn passed(&self) -> bool {
        let (all, found) = self.totals();
        self.wrong_plane.is_empty()
            && self.false_alarms.len() as u64 <= self.calm_days / DAYS_PER_FALSE_ALARM
            && (all < FAULTS_NEEDED || found * 100 >= all * FOUND_PERCENT)
    }

    fn text(&self) -> String {
        let mut table = Table::new(&["fault", "found", "median", "9 of 10", "culprit first"]);
        let seconds =
            |delay: Option<u64>| delay.map_or_else(|| "–".to_owned(), |delay| format!("{delay} s"));
        let share = |part: u64, all: u64| {
            if all == 0 { "–".to_owned() } else { format!("{part} of {all}") }
        };
        for (kind, of) in &self.faults {
            table.row([
                kind.name().to_owned(),
                share(of.found, of.episodes),
                seconds(of.median_seconds),
                seconds(of.p90_seconds),
                share(of.culprit_first, of.with_culprit),
            ]);
        }
        let mut text = table.render() + "\n";
        for (what, mistakes) in
            [("wrong plane", &self.wrong_plane), ("false alarm", &self.false_alarms)]
        {
            for Mistake { seed, second, plane, during, .. } in mistakes.iter().take(MISTAKES_SHOWN)
            {
                let during = during.map_or("no fault", Kind::name);
                text +=
                    &format!("{what}: seed {seed}, second {second}, plane {plane} ({during})\n");
            }
        }
        let (all, found) = self.totals();
        let summary = format!(
            "{}: wrong plane: {} in {} seeds; false alarms: {} in {} days without faults; found: {found} of {all} large faults",
            if self.passed() { "passed" } else { "FAILED" },
            self.wrong_plane.len(),
            self.seeds,
            self.false_alarms.len(),
            self.calm_days,
        );
        text + &wrapped(&summary, "  ")
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::insight::Signal;

    use super::*;

    fn report(found: u64, wrong: usize, false_alarms: usize) -> Report {
        let mistake =
            Mistake { seed: 1, second: 10, plane: 0, signal: Signal::Latency, during: None };
        let found = DetectionStats {
            episodes: 100,
            found,
            median_seconds: None,
            p90_seconds: None,
            with_culprit: 0,
            culprit_first: 0,
        };
        Report {
            seeds: 10_000,
            simulated_seconds: 0,
            faults: [(Kind::SlowService, found)].into(),
            wrong_plane: vec![mistake; wrong],
            calm_days: 100,
            false_alarms: vec![mistake; false_alarms],
        }
    }

    #[test]
    fn wrong_plane_false_alarms_or_missed_faults_fail_the_run() {
        assert!(report(75, 0, 1).passed());
        for failed in [report(100, 1, 0), report(100, 0, 2), report(74, 0, 0)] {
            assert!(failed.text().contains("FAILED"), "{}", failed.text());
        }
    }
}
