//! `biplane simulate --search`, `--seeds` and `--time`: generates one random run from each seed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use biplane_sim::campaign::{self, Options, Outcome, Summary};
use biplane_sim::queue::SECOND;
use biplane_sim::world::Violation;
use serde::Serialize;

use super::drawn::{self, TraceOptions};
use super::progress::{Goal, Progress, SearchCounts};
use super::users::{self, UsersJson};
use super::{SEEDS_MAX, SimulateArgs, build};
use crate::exit::{Exit, Failure};
use crate::{eprint_line, print, print_json};

/// Default number of seeds in a search that gives neither seeds nor a time.
pub(super) const SEEDS: u64 = 2_000;

/// The JSON output of a search. It holds only deterministic data.
#[derive(Serialize)]
struct CampaignJson<'a> {
    seeds: u64,
    simulated_seconds: u64,
    digest: String,
    classes: BTreeMap<&'a str, ClassJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    users: Option<UsersJson>,
    fewest_faults: u64,
    missed: &'a [String],
    violations: Vec<ViolationJson<'a>>,
}

#[derive(Serialize)]
struct ClassJson {
    seeds: u64,
    times: u64,
}

#[derive(Serialize)]
struct ViolationJson<'a> {
    seed: u64,
    oracle: &'a str,
    what: &'a str,
    at_us: u64,
    /// Violations that other oracles (the simulator's invariant checkers) found in the same run,
    /// without duplicates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    also: Vec<AlsoJson<'a>>,
    found_by: String,
    repeat: String,
    events: &'a [String],
}

#[derive(Serialize)]
struct AlsoJson<'a> {
    oracle: &'a str,
    what: &'a str,
    at_us: u64,
}

impl<'a> From<&'a Violation> for AlsoJson<'a> {
    fn from(Violation { oracle, what, at }: &'a Violation) -> Self {
        Self { oracle, what, at_us: *at }
    }
}

/// Maximum number of violations that a search prints with their events. The others are printed
/// without.
const SHOWN: usize = 3;

pub(super) fn run(args: &SimulateArgs, traced: &TraceOptions, json: bool) -> Result<Exit, Failure> {
    let searched = search(args, traced, args.options())?;
    if json {
        print_json(&searched.json(args))?;
    } else {
        print(&searched.text(args, traced));
    }
    searched.ended()
}

/// The result of a search.
pub(super) struct SearchResult {
    outcomes: Vec<Outcome>,
    summary: Summary,
    /// The error from writing the timeline, if any.
    unwritten: Option<Failure>,
}

impl SearchResult {
    /// Returns the result of the command. Call it after all output has been printed.
    pub(super) fn ended(self) -> Result<Exit, Failure> {
        let passed = self.passed();
        self.unwritten.map_or(Ok(if passed { Exit::Done } else { Exit::Failed }), Err)
    }

    /// Returns whether no guarantee was violated, and every kind of event that a search must cover
    /// has occurred.
    pub(super) fn passed(&self) -> bool {
        let broken = self.outcomes.iter().any(|outcome| outcome.violation.is_some());
        !broken && self.summary.missed.is_empty()
    }

    /// Returns the `--json` output.
    pub(super) fn json(&self, args: &SimulateArgs) -> impl Serialize {
        campaign_json(args, &self.summary, &self.outcomes)
    }

    /// Returns the text output.
    pub(super) fn text(&self, args: &SimulateArgs, traced: &TraceOptions) -> String {
        campaign_text(args, traced, &self.summary, &self.outcomes)
    }
}

/// Runs the search, reporting progress and violations on standard error.
pub(super) fn search(
    args: &SimulateArgs,
    traced: &TraceOptions,
    options: Options,
) -> Result<SearchResult, Failure> {
    let seeds = match (&args.seeds, args.time) {
        (Some(seeds), _) => seeds.clone(),
        (None, Some(_)) => 1..=SEEDS_MAX,
        (None, None) => 1..=SEEDS,
    };
    let all = seeds.end() - seeds.start() + 1;
    let goal = args.time.map_or_else(|| Goal::Seeds(all), Goal::Time);
    let progress = Progress::new(goal);
    let count = AtomicU64::new(0);
    let broken = AtomicU64::new(0);
    let simulated = AtomicU64::new(0);
    let go_on = || args.time.is_none_or(|time| progress.elapsed() < time);
    let options = Options { trace: traced.print, picture: traced.file.is_some(), ..options };
    let outcomes = campaign::search(seeds, args.threads(), &options, go_on, |outcome| {
        if let Some(violation) = &outcome.violation {
            broken.fetch_add(1, Ordering::Relaxed);
            let line = format!("seed {}: {}: {}", outcome.seed, violation.oracle, violation.what);
            progress.suspend(|| eprint_line(&line));
        }
        let simulated = simulated.fetch_add(outcome.simulated, Ordering::Relaxed);
        progress.show(SearchCounts {
            seeds: count.fetch_add(1, Ordering::Relaxed) + 1,
            violations: broken.load(Ordering::Relaxed),
            simulated_seconds: (simulated + outcome.simulated) / SECOND,
        });
    });
    progress.clear();
    let write = |outcome: &Outcome| {
        traced.write(drawn::head_of_seed(outcome), outcome.picture.as_ref()).err()
    };
    // Findings are printed even if the timeline cannot be written.
    let unwritten = outcomes.iter().find_map(write);
    if traced.print {
        for outcome in &outcomes {
            eprint_line(&format!("seed {}\n{}", outcome.seed, outcome.events.join("\n")));
        }
    }
    let summary = campaign::summary(&outcomes, &options);
    let seconds = progress.elapsed().as_secs_f64();
    eprint_line(&format!(
        "{seconds:.1} s of wall time: {:.0} simulated seconds a second",
        summary.simulated_seconds as f64 / seconds.max(0.001)
    ));
    Ok(SearchResult { outcomes, summary, unwritten })
}

fn repeat(args: &SimulateArgs, seed: u64) -> String {
    format!("biplane simulate --seeds {seed}..{seed}{} --trace", args.repeat_options())
}

/// Describes the confidence after `seeds` runs without a finding, by the rule of three (Hanley,
/// Lippman-Hand: "If nothing goes wrong, is everything all right?", 1983).
fn bound(seeds: u64) -> String {
    if seeds <= 3 {
        return "no violation; run more seeds to estimate how rare violations are".to_owned();
    }
    format!(
        "no violation: with 95 % confidence, fewer than 3 in {seeds} such runs ({:.4} %) violate a guarantee",
        300.0 / seeds as f64
    )
}

fn campaign_json<'a>(
    args: &SimulateArgs,
    summary: &'a Summary,
    outcomes: &'a [Outcome],
) -> CampaignJson<'a> {
    let class = |(name, seeds, times): &(&'static str, u64, u64)| {
        (*name, ClassJson { seeds: *seeds, times: *times })
    };
    let violation = |outcome: &'a Outcome| {
        let Violation { oracle, what, at } = outcome.violation.as_ref()?;
        let repeat = repeat(args, outcome.seed);
        let events = outcome.events.as_slice();
        let seed = outcome.seed;
        let found_by = build();
        let also = outcome.also.iter().map(AlsoJson::from).collect();
        Some(ViolationJson { seed, oracle, what, at_us: *at, also, found_by, repeat, events })
    };
    CampaignJson {
        seeds: summary.seeds,
        simulated_seconds: summary.simulated_seconds,
        digest: format!("{:016x}", summary.digest),
        classes: summary.classes.iter().map(class).collect(),
        users: users::json(&summary.users),
        fewest_faults: summary.fewest_faults,
        missed: &summary.missed,
        violations: outcomes.iter().filter_map(violation).collect(),
    }
}

fn campaign_text(
    args: &SimulateArgs,
    traced: &TraceOptions,
    summary: &Summary,
    outcomes: &[Outcome],
) -> String {
    use std::fmt::Write as _;
    let mut text = String::new();
    let _ = writeln!(text, "{:<32} {:>8} {:>10}", "CLASS", "SEEDS", "TIMES");
    for (name, seeds, times) in &summary.classes {
        let _ = writeln!(text, "{name:<32} {seeds:>8} {times:>10}");
    }
    text += &users::text(&summary.users);
    let broken = outcomes.iter().filter(|outcome| outcome.violation.is_some());
    for (number, outcome) in broken.clone().enumerate() {
        let Some(Violation { oracle, what, at }) = &outcome.violation else { continue };
        let seconds = format!("{}.{:06}", at / 1_000_000, at % 1_000_000);
        let _ = writeln!(text, "\nseed {}: {oracle} at {seconds} s: {what}", outcome.seed);
        for Violation { oracle, what, .. } in &outcome.also {
            let _ = writeln!(text, "also {oracle}: {what}");
        }
        if number < SHOWN && !traced.print {
            let _ = writeln!(text, "{}", outcome.events.join("\n"));
        }
        let _ = writeln!(text, "found by: {}", build());
        let _ = writeln!(text, "repeat it: {}", repeat(args, outcome.seed));
        // Scenario files only describe the built-in cluster, so a run with `--cluster` cannot be
        // minimised.
        if args.cluster.is_none() {
            let how = args.repeat_options();
            let _ = writeln!(text, "minimise it: biplane simulate --shrink {}{how}", outcome.seed);
        }
    }
    for what in &summary.missed {
        let _ = writeln!(text, "\nmissed: {what}");
    }
    let _ = writeln!(
        text,
        "\n{} seeds of at least {} faults, {} violations, {} simulated seconds, digest {:016x}",
        summary.seeds,
        summary.fewest_faults,
        broken.clone().count(),
        summary.simulated_seconds,
        summary.digest
    );
    if broken.count() == 0 && summary.seeds > 0 {
        let _ = writeln!(text, "{}", bound(summary.seeds));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clean_search_reports_its_confidence_bound() {
        assert!(bound(3_000).contains("fewer than 3 in 3000 such runs (0.1000 %)"));
        assert!(bound(4).contains("fewer than 3 in 4 such runs"));
        assert!(bound(1).contains("run more seeds") && bound(3).contains("run more seeds"));
    }
}
