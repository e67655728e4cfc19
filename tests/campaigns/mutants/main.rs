//! Plants each mutant (a deliberate fault in the kernel) in turn, and runs seeds until the
//! simulator detects it. The output is the table in `docs/mutants.md`.
//!
//! `mutants [SEEDS] [--only M1,M11] [--jobs J]` tries seeds 1 to SEEDS, and stops at the first
//! detection. The unmodified kernel runs the same seeds. The program fails if a mutant survives, if
//! too few are detected early, or if an oracle reports the unmodified kernel. `--only none` runs
//! only the unmodified kernel, and prints every violation.
//!
//! `mutants --file SCENARIO [--runs N] [--only …]` prints what a scenario, or N of its runs,
//! detects with each mutant planted. With `--only none`, it fails if the scenario fails with the
//! unmodified kernel.
//!
//! `mutants --shrink DIR [SEEDS] [--only …]` shrinks the first failing seed of three mutants
//! instead: see [`shrunk`].

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this program prints a table and measures its running time"
)]

mod hunt;
mod shrunk;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use biplane_model::mutants::{Mutant, PLANTABLE, plant, uproot};
use biplane_sim::campaign::spread;
use biplane_sim::cluster::{Shape, cluster};
use biplane_sim::scenario::{Scenario, sample};
use biplane_sim::{oracle, trace};
use hunt::{HuntOutcome, Hunter, Run};

/// The same allocator as in `biplane` itself.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The default number of seeds.
const SEEDS: u64 = 5_000;
/// Four out of five faults must be detected within this many seeds.
const SOON: u64 = 200;
/// Faults whose trigger is too rare in random runs, each with a scenario that sets it up.
const BY_SCENARIO: [(Mutant, &str); 39] = [
    (Mutant::M11LeaseReads, "old-leader-is-asked-after-a-pause"),
    (Mutant::M25FencesForgotten, "exclusive-old-controllers-return-from-copies"),
    (Mutant::M40ReadContextOfBefore, "answer-to-a-read-arrives-after-a-restart"),
    (Mutant::M43AnyReturnCounts, "exclusive-echo-of-a-return"),
    (Mutant::M48StopsTooLate, "exclusive-clocks-at-their-bound"),
    (Mutant::M55AnyAnswerOfDevice, "exclusive-device-answers-the-fence-before"),
    (Mutant::M89RemovedLeaderStays, "replace-the-leader-that-cannot-hand-over"),
    (Mutant::M90ChangeBelowSnapshot, "replace-and-a-snapshot-overtakes-the-change"),
    (Mutant::M91UnknownNotHeard, "replace-while-one-misses-all"),
    (Mutant::M99NewcomerHasWaited, "exclusive-replace-in-mid-fence"),
    (Mutant::M106ReturnsToHome, "group-is-renamed-removed-and-restored"),
    (Mutant::M110OwnClockBelieved, "one-wall-clock-jumps"),
    (Mutant::M111TimeNeverRewound, "all-wall-clocks-jump-and-return"),
    (Mutant::M120PromiseIgnored, "database-fails-over-after-a-promise"),
    (Mutant::M121PromisesForgotten, "database-standby-agent-restarts-after-a-promise"),
    (Mutant::M122DeadlineIgnored, "database-guarantee-stops-a-primary-that-cannot-withdraw-it"),
    (Mutant::M123WithdrawnUnlogged, "database-guarantee-stops-a-primary-that-cannot-withdraw-it"),
    (
        Mutant::M124FinalPositionIgnored,
        "database-planned-switch-is-undone-if-the-standby-misses-the-end",
    ),
    (Mutant::M130OneWitnessSuffices, "users-of-one-gateway-or-one-client-fail"),
    (Mutant::M131WorstClientCounts, "users-of-one-gateway-or-one-client-fail"),
    (Mutant::M132ReliefNeedsNoGain, "users-return-from-a-plane-that-is-no-faster"),
    (Mutant::M133RetriesAreTheSample, "users-fail-in-a-freeze-and-the-standby-gets-worse"),
    (Mutant::M134OldSamplesKept, "users-fail-in-a-freeze-and-the-standby-gets-worse"),
    (Mutant::M135RecoveryIgnored, "users-return-to-a-slow-plane-that-recovers"),
    (Mutant::M136LoadNotProjected, "users-return-from-a-plane-that-is-too-small"),
    (Mutant::M140AdmittedOnce, "target-is-drained-during-the-hook"),
    (Mutant::M141SkipAcceptsLoss, "hook-is-skipped"),
    (Mutant::M142StartAwaitedForEver, "exclusive-target-starts-late"),
    (Mutant::M143MovingGroupNotCounted, "rule-two-moves-at-the-same-moment"),
    (Mutant::M144EndOfHoldMissed, "hold-ends-after-a-long-outage"),
    (Mutant::M145OneClientRelieves, "users-stay-when-one-client-starts-a-shift"),
    (Mutant::M146AnyStatusServes, "drill-on-a-standby-without-the-pages"),
    (Mutant::M147NeverTakenBack, "users-are-taken-back-from-a-worse-standby"),
    (Mutant::M148TrialUsesBudget, "users-leave-a-dead-plane-after-a-trial"),
    (Mutant::M149PauseHoldsShift, "shift-returns-its-users-although-its-switch-is-paused"),
    (Mutant::M150PauseHidesPlane, "split-fails-over-although-a-switch-is-paused"),
    (Mutant::M151AttemptIsLastMove, "failback-outlasts-a-failed-switch"),
    (Mutant::M152FailbackIgnoresPause, "failback-waits-for-a-paused-switch"),
    (Mutant::M153SilentStandbyIsUsed, "exclusive-switch-needs-an-agent-on-the-standby"),
];
/// The number of seeds between progress reports for the unmodified kernel.
const PROGRESS: u64 = 500;
const USAGE: &str = "usage: mutants [--shrink DIR] [SEEDS] [--only M1,M11|none [--from SEED]] [--jobs J] [--file SCENARIO [--runs N]]";
/// The mutants that `--shrink` uses by default. Each is detected by a different oracle.
const SHRUNK: &str = "M12,M38,M39";

/// The command-line options.
struct RunOptions {
    seeds: u64,
    /// The first seed for the unmodified kernel.
    from: u64,
    only: Vec<Mutant>,
    jobs: usize,
    shrink: Option<PathBuf>,
    file: Option<PathBuf>,
    /// The most runs of `file` to try.
    runs: usize,
}

impl RunOptions {
    fn read(mut words: impl Iterator<Item = String>) -> Result<Self, String> {
        let jobs = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let only = Mutant::ALL.to_vec();
        let (shrink, file) = (None, None);
        let mut wanted = Self { seeds: SEEDS, from: 1, only, jobs, shrink, file, runs: usize::MAX };
        let mut only = None;
        while let Some(word) = words.next() {
            let mut value = || words.next().ok_or_else(|| format!("{word} wants a value"));
            match word.as_str() {
                "--only" => only = Some(value()?),
                "--shrink" => wanted.shrink = Some(PathBuf::from(value()?)),
                "--file" => wanted.file = Some(PathBuf::from(value()?)),
                "--runs" => wanted.runs = number(&value()?)?,
                "--from" => wanted.from = number(&value()?)?,
                "--jobs" => wanted.jobs = number(&value()?)?,
                seeds => wanted.seeds = number(seeds)?,
            }
        }
        let only = only.or_else(|| wanted.shrink.as_ref().map(|_| SHRUNK.to_owned()));
        if let Some(only) = only.filter(|only| {
            only != "none" || {
                wanted.only.clear();
                false
            }
        }) {
            let named =
                |name: &str| Mutant::named(name).ok_or_else(|| format!("`{name}` is not a mutant"));
            wanted.only = only.split(',').map(named).collect::<Result<_, _>>()?;
        }
        if wanted.from > 1 && !wanted.only.is_empty() {
            return Err("--from needs `--only none`".to_owned());
        }
        if wanted.only.is_empty() && wanted.shrink.is_some() {
            return Err("--shrink needs a planted fault, not `--only none`".to_owned());
        }
        if let Some(dir) = wanted.shrink.as_ref().filter(|dir| !dir.is_dir()) {
            return Err(format!("{} is not a directory: create it first", dir.display()));
        }
        if wanted.from > wanted.seeds {
            return Err(format!("--from {} is after the last seed, {}", wanted.from, wanted.seeds));
        }
        Ok(wanted)
    }
}

/// Parses a positive number.
fn number<N: std::str::FromStr + PartialOrd + Default>(text: &str) -> Result<N, String> {
    let number = text.parse().ok().filter(|number| *number > N::default());
    number.ok_or_else(|| format!("`{text}` is not a number of things to run"))
}

/// Returns the CPU time that this process has used, in seconds.
fn processor_seconds() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let after_name = stat.rsplit(") ").next().unwrap_or_default();
    let ticks = after_name.split(' ').skip(11).take(2).filter_map(|it| it.parse::<u64>().ok());
    // A tick in `/proc` is a hundredth of a second on every machine.
    ticks.sum::<u64>() / 100
}

/// For each oracle, how many faults it detected first, and how many it detected at all.
#[derive(Default)]
struct Credit(BTreeMap<&'static str, (usize, usize)>);

impl Credit {
    fn take(&mut self, found: &[(&'static str, String)]) {
        for (place, (oracle, _)) in found.iter().enumerate() {
            let credit = self.0.entry(oracle).or_default();
            (credit.0, credit.1) = (credit.0 + usize::from(place == 0), credit.1 + 1);
        }
    }

    fn print(&self) {
        println!("\n{:<24} {:>11} {:>6}", "ORACLE", "FOUND FIRST", "FOUND");
        for (oracle, (first, all)) in &self.0 {
            println!("{oracle:<24} {first:>11} {all:>6}");
        }
        let cluster = Arc::new(cluster(&Shape::default()));
        let all = oracle::all(&cluster, 1);
        let idle = all.iter().map(|oracle| oracle.name());
        let idle: Vec<&str> = idle.filter(|name| !self.0.contains_key(name)).collect();
        println!(
            "found nothing: {}",
            if idle.is_empty() { "none".to_owned() } else { idle.join(", ") }
        );
    }
}

/// Runs seeds on the unmodified kernel, and prints every violation and the progress. Returns `true`
/// if there was no violation.
fn unbroken(first: u64, last: u64, jobs: usize) -> bool {
    let (done, faulty) = (AtomicU64::new(0), AtomicU64::new(0));
    let summary = || {
        let (done, faulty) = (done.load(Ordering::Relaxed), faulty.load(Ordering::Relaxed));
        println!("{faulty} of {done} seeds found something, {} s", processor_seconds());
        faulty
    };
    spread(
        first..=last,
        jobs,
        || true,
        |seed| {
            let Run { found, .. } = Run::of(seed);
            for (oracle, what) in &found {
                println!("seed {seed}: {oracle}: {what}");
            }
            faulty.fetch_add(u64::from(!found.is_empty()), Ordering::Relaxed);
            if (done.fetch_add(1, Ordering::Relaxed) + 1) % PROGRESS == 0 {
                summary();
            }
        },
    );
    summary() == 0
}

/// Runs a scenario file with each mutant planted, and prints what it detects. Returns `false` if
/// the file cannot be read. Without mutants, returns whether the scenario passes.
fn each_in(file: &std::path::Path, at_most: usize, mutants: &[Mutant]) -> bool {
    let text = std::fs::read_to_string(file).map_err(|error| error.to_string());
    let parse = |text: String| {
        Scenario::parse_all(&text)
            .map_err(|faults| faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))
    };
    let runs = match text.and_then(parse) {
        Ok(runs) => sample(runs, at_most),
        Err(faults) => {
            eprintln!("{}: {faults}", file.display());
            return false;
        }
    };
    if mutants.is_empty() {
        let failure = runs.iter().map(|(_, run)| findings(run)).find(|found| !found.is_empty());
        return failure.inspect(|found| println!("{}", found.join("; "))).is_none();
    }
    for mutant in mutants {
        plant(*mutant);
        for (name, run) in &runs {
            let found = findings(run);
            let found =
                if found.is_empty() { "nothing found".to_owned() } else { found.join("; ") };
            println!("{}: {found}", format!("M{} {name}", *mutant as u8).trim_end());
        }
    }
    uproot();
    true
}

/// Runs a scenario, and returns its violations and unmet expectations.
fn findings(scenario: &Scenario) -> Vec<String> {
    let report = scenario.run(false);
    let found = report.violation.iter().chain(&report.also);
    let unmet = report.unmet.iter().map(|it| format!("demanded: {}", it.demand));
    found.map(|it| format!("{}: {}", it.oracle, it.what)).chain(unmet).collect()
}

/// Returns whether some run of a scenario file fails with the mutant, and none fails without it.
fn detected_by_scenario(mutant: Mutant, name: &str, scenario: &str) -> bool {
    let file = format!("simulations/{scenario}.txt");
    let text = std::fs::read_to_string(&file).unwrap_or_default();
    let runs = Scenario::parse_all(&text).unwrap_or_default();
    let began = Instant::now();
    let wrong = |planted: bool| {
        if planted {
            plant(mutant);
        } else {
            uproot();
        }
        runs.iter().find_map(|(_, run)| findings(run).into_iter().next())
    };
    let (with, without) = (wrong(true), wrong(false));
    let seconds = began.elapsed().as_secs();
    match (with, without) {
        (Some(what), None) => {
            println!("{name:<7} {:<7} {:>6} {seconds:>8}   {scenario}: {what}", "yes", "file");
            true
        }
        (with, without) => {
            println!(
                "{name:<7} {:<7} {:>6} {seconds:>8}   {scenario} of {} runs: {with:?} with it, {without:?} without",
                "NO",
                "file",
                runs.len()
            );
            false
        }
    }
}

fn main() -> ExitCode {
    if std::env::args().any(|word| word == "--help") {
        println!("{USAGE}");
        return ExitCode::SUCCESS;
    }
    let wanted = match RunOptions::read(std::env::args().skip(1)) {
        Ok(wanted) => wanted,
        Err(why) => {
            eprintln!("{why}\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    if !PLANTABLE {
        eprintln!("this build has no faults to plant: build it with `--features mutants`");
        return ExitCode::from(2);
    }
    // A panic of the kernel is recorded as a finding instead of being printed.
    std::panic::set_hook(Box::new(trace::remember_panic));
    if let Some(dir) = &wanted.shrink {
        let well = shrunk::run(&wanted.only, wanted.seeds, dir);
        return if well { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if let Some(file) = &wanted.file {
        let well = each_in(file, wanted.runs, &wanted.only);
        return if well { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if wanted.only.is_empty() {
        let well = unbroken(wanted.from, wanted.seeds, wanted.jobs);
        return if well { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let (mut table, mut hunter) = (Table::default(), Hunter::new(wanted.jobs));
    println!("{:<7} {:<7} {:>6} {:>8}   ORACLE", "MUTANT", "KILLED", "SEEDS", "SECONDS");
    for mutant in &wanted.only {
        table.add(*mutant, &wanted, &mut hunter);
    }
    if table.sum_up(&wanted, &hunter.unbroken) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The results of all mutants.
#[derive(Default)]
struct Table {
    /// Whether any requirement was missed.
    wrong: bool,
    credit: Credit,
    /// The number of seeds that each detected mutant needed.
    needed: Vec<u64>,
    survivors: Vec<(String, Option<u64>)>,
}

impl Table {
    fn add(&mut self, mutant: Mutant, wanted: &RunOptions, hunter: &mut Hunter) {
        let name = format!("M{}", mutant as u8);
        if let Some((_, scenario)) = BY_SCENARIO.iter().find(|(rare, _)| *rare == mutant) {
            self.wrong |= !detected_by_scenario(mutant, &name, scenario);
            return;
        }
        let (began, seeds) = (processor_seconds(), wanted.seeds);
        let hunted = hunter.hunt(mutant, seeds);
        let seconds = processor_seconds() - began;
        match hunted {
            HuntOutcome::Found(Run { seed, found, .. }) => {
                let (oracle, what) = &found[0];
                let also: Vec<&str> = found[1..].iter().map(|(oracle, _)| *oracle).collect();
                let also = if also.is_empty() {
                    String::new()
                } else {
                    format!(" (also {})", also.join(", "))
                };
                println!("{name:<7} {:<7} {seed:>6} {seconds:>8}   {oracle}{also}: {what}", "yes");
                self.credit.take(&found);
                self.needed.push(seed);
            }
            HuntOutcome::Survived(differs) => {
                println!("{name:<7} {:<7} {seeds:>6} {seconds:>8}", "NO");
                self.survivors.push((name, differs));
            }
        }
    }

    /// Prints the summary and the result of the unmodified kernel. Returns `true` if all
    /// requirements are met.
    fn sum_up(mut self, wanted: &RunOptions, unbroken: &[Run]) -> bool {
        self.credit.print();
        let soon = self.needed.iter().filter(|seed| **seed <= SOON).count();
        let all = self.needed.len() + self.survivors.len();
        let tried = self.survivors.first().map(|_| wanted.seeds);
        let most = self.needed.iter().copied().chain(tried).max().unwrap_or(1);
        let spent = processor_seconds();
        let others = match self.survivors.len() {
            0 => format!("the last after {most}"),
            missed => format!("{missed} not found in {most}"),
        };
        println!("\n{soon} of {all} within {SOON} seeds, {others}; {spent} s of processor time");
        // The four-in-five requirement is meaningless for a small selection of mutants.
        self.wrong |= soon * 5 < all * 4 && wanted.only.len() >= Mutant::ALL.len() / 2;
        if let Some(Run { seed, found, .. }) = unbroken.iter().find(|run| !run.found.is_empty()) {
            let (oracle, what) = &found[0];
            println!("{:<7} {:<7} {seed:>6}   {oracle}: {what}", "none", "GUILTY");
            self.wrong = true;
        } else {
            println!("{:<7} {:<7} {:>6}", "none", "clean", unbroken.len());
        }
        for (name, differs) in &self.survivors {
            // If no run differs, the mutated code was never reached or its change is harmless.
            match differs {
                None => println!("{name} survives, and never differs from the unbroken kernel"),
                Some(seed) => println!("{name} survives, and differs first in seed {seed}"),
            }
        }
        self.survivors.is_empty() && !self.wrong
    }
}
