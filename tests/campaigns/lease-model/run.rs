//! Runs the model check of leases: parses the options, selects the bounds, and reports the results.

use std::fmt::Debug;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use biplane_model::mutants::Mutant;
use stateright::{Checker, Expectation, HasDiscoveries, Model, Path};

use super::checks::{FENCED_IS_OVER, ONE_ACTS};
use super::moves::Leases;
use super::peer::{ONE_WRITER, Omission, Promises};
use super::state::Bounds;

pub(crate) const USAGE: &str =
    "usage: tests/campaign model [SECONDS] [--quick] [--mutant M41|M42|M43]";

/// The worst case: slow holders and fast members. A set bit makes a clock fast. From bit 0: the
/// first and second plane's host, the first and second member.
const WORST: u8 = 0b1100;

/// Every combination of fast and slow clocks.
const ANY: [u8; 16] = {
    let mut any = [0; 16];
    let mut bits = 0;
    while bits < 16 {
        any[bits as usize] = bits;
        bits += 1;
    }
    any
};

/// The bounds to check, in order. `--quick` checks only the first [`QUICK`]. The first entry finds
/// planted faults, the deliberate bugs that `--mutant` turns on, soonest.
const BOUNDS: [Bounds; 5] = [TWO_FENCES, ONE_FENCE, ANY_CLOCKS, LONG_LEASE, TWO_FENCES_MORE];
/// The number of entries of [`BOUNDS`] that `--quick` checks.
const QUICK: usize = 2;

const ONE_FENCE: Bounds = Bounds {
    name: "one fence",
    lease: 2,
    stop: 1,
    fences: 1,
    renewals: [2, 1, 1],
    changes: 1,
    forgets_election: false,
    restart: true,
    under_way: 3,
    behind: 1,
    clocks: &[WORST],
};

const TWO_FENCES: Bounds = Bounds {
    name: "two fences",
    fences: 2,
    renewals: [1, 0, 1],
    changes: 0,
    restart: false,
    ..ONE_FENCE
};

const ANY_CLOCKS: Bounds = Bounds { name: "any clocks", clocks: &ANY, ..ONE_FENCE };

const LONG_LEASE: Bounds = Bounds { name: "a long lease", lease: 4, under_way: 5, ..ONE_FENCE };

const TWO_FENCES_MORE: Bounds = Bounds {
    name: "two fences, a change of leader, a restart",
    changes: 1,
    restart: true,
    ..TWO_FENCES
};

/// The bounds of the model of promises. `--quick` checks only the first.
const PROMISES: [Promises; 2] = [ONE_MOVE, Promises { requests: 2, ..ONE_MOVE }];

const ONE_MOVE: Promises =
    Promises { ticks: 4, fences: 1, requests: 1, restarts: 1, omission: None };

/// The command-line options.
#[derive(Debug)]
pub(crate) struct RunOptions {
    limit: Duration,
    bounds: &'static [Bounds],
    promises: &'static [Promises],
    mutant: Option<Mutant>,
}

impl RunOptions {
    /// Parses the command line.
    ///
    /// # Errors
    /// Fails on an unknown argument.
    pub(crate) fn read(mut words: impl Iterator<Item = String>) -> Result<Self, String> {
        let limit = Duration::from_secs(600);
        let mut wanted = Self { limit, bounds: &BOUNDS, promises: &PROMISES, mutant: None };
        while let Some(word) = words.next() {
            match word.as_str() {
                "--quick" => {
                    wanted.bounds = &BOUNDS[..QUICK];
                    wanted.promises = &PROMISES[..1];
                }
                "--mutant" => {
                    let name = words.next().unwrap_or_default();
                    let mutant = Mutant::named(&name);
                    wanted.mutant = Some(mutant.ok_or_else(|| format!("`{name}` is no mutant"))?);
                }
                seconds => {
                    let read = seconds.parse().ok().filter(|seconds| *seconds > 0);
                    let seconds = read.ok_or_else(|| format!("`{seconds}` is no time"))?;
                    wanted.limit = Duration::from_secs(seconds);
                }
            }
        }
        Ok(wanted)
    }
}

/// Returns the invariant that a planted fault must violate. That is `ONE_ACTS` (at most one plane
/// is active), except for `M42WayBackKeepsEpoch`: it lets a holder act at a fenced epoch, but never
/// two planes at once.
fn must_show(mutant: Mutant) -> &'static str {
    if mutant == Mutant::M42WayBackKeepsEpoch { FENCED_IS_OVER } else { ONE_ACTS }
}

/// Runs the check within the time limit. It succeeds if all states were explored without a
/// violation and every coverage goal (a situation that must occur) was reached. With a planted
/// fault, it succeeds if the fault was found.
pub(crate) fn run(wanted: &RunOptions) -> ExitCode {
    if let Some(mutant) = wanted.mutant
        && !biplane_model::mutants::plant(mutant)
    {
        eprintln!("planted faults need a build with `--features mutants`");
        return ExitCode::from(2);
    }
    let began = Instant::now();
    let mut well = wanted.mutant.is_some() || check_promises(wanted.promises, wanted.limit);
    if wanted.mutant.is_none() {
        let forgetful = Bounds { forgets_election: true, restart: false, ..ONE_FENCE };
        well &= hunt(forgetful, wanted.limit, ONE_ACTS);
    }
    for bounds in wanted.bounds {
        let left = wanted.limit.saturating_sub(began.elapsed());
        match wanted.mutant {
            None => well &= check(*bounds, left),
            Some(mutant) if hunt(*bounds, left, must_show(mutant)) => {
                println!("{mutant:?}: found");
                return ExitCode::SUCCESS;
            }
            Some(_) => well = false,
        }
    }
    if let Some(mutant) = wanted.mutant {
        println!("{mutant:?}: NOT FOUND");
    }
    println!("{:.1} s, {} MiB", began.elapsed().as_secs_f32(), peak_mib());
    if well { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Explores all states within `bounds`. Returns `true` if that finished in time, without a
/// violation, and reached every coverage goal.
fn check(bounds: Bounds, limit: Duration) -> bool {
    let began = Instant::now();
    let checker = search(bounds, limit, HasDiscoveries::AllFailures);
    judge(&checker, began.elapsed() < limit)
}

/// Checks the model of promises within each of `all`, and that it fails if a rule is left out.
fn check_promises(all: &[Promises], limit: Duration) -> bool {
    let began = Instant::now();
    let search = |model: Promises| {
        println!("=== {model:?}");
        let checker = model.checker().threads(2).timeout(limit.saturating_sub(began.elapsed()));
        let checker = checker.finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        println!("  {} states, depth {}", checker.unique_state_count(), checker.max_depth());
        checker
    };
    let mut well = all.iter().all(|model| judge(&search(*model), began.elapsed() < limit));
    for omission in [Omission::WaitForPromise, Omission::WaitAfterRestart, Omission::LonePrimary] {
        let checker = search(Promises { omission: Some(omission), ..ONE_MOVE });
        let found = checker.discovery(ONE_WRITER).is_some();
        println!("  {}", if found { "found" } else { "NOT FOUND" });
        well &= found;
    }
    well
}

/// Prints the result of each property. Returns whether all are as expected, and the search ended
/// `in_time`.
fn judge<M: Model>(checker: &impl Checker<M>, in_time: bool) -> bool
where
    M::State: Clone + PartialEq,
    M::Action: Clone + Debug + PartialEq,
{
    let discoveries = checker.discoveries();
    let mut well = true;
    for property in checker.model().properties() {
        match (&property.expectation, discoveries.get(property.name)) {
            (Expectation::Always, Some(path)) => {
                show(property.name, path);
                well = false;
            }
            (Expectation::Always, None) => println!("  held: {}", property.name),
            (_, Some(_)) => println!("  seen: {}", property.name),
            (_, None) => {
                println!("  NEVER SEEN: {}", property.name);
                well = false;
            }
        }
    }
    if !in_time {
        println!("  TIME WAS UP: there are more states within these bounds");
        well = false;
    }
    well
}

/// Returns whether the search finds a violation of the invariant `failure`.
fn hunt(bounds: Bounds, limit: Duration, failure: &'static str) -> bool {
    let checker = search(bounds, limit, HasDiscoveries::AllOf([failure].into()));
    let found = checker.discovery(failure);
    if let Some(path) = &found {
        show(failure, path);
    }
    found.is_some()
}

fn search(bounds: Bounds, limit: Duration, enough: HasDiscoveries) -> impl Checker<Leases> {
    println!("=== {}: {bounds:?}", bounds.name);
    let began = Instant::now();
    // With a single thread, the checker never checks its timeout.
    let checker = Leases::new(bounds).checker().threads(2).timeout(limit).finish_when(enough);
    let checker = checker.spawn_bfs().join();
    let (holds, notes) = checker.model().desk.len();
    println!(
        "  {} states, {} steps, depth {}, {:.1} s; {} pages of the log, {holds} holders, {notes} notes",
        checker.unique_state_count(),
        checker.state_count(),
        checker.max_depth(),
        began.elapsed().as_secs_f32(),
        checker.model().book.len(),
    );
    checker
}

fn show<S: Clone, A: Clone + Debug>(failure: &str, path: &Path<S, A>) {
    println!("  VIOLATED: {failure}");
    let steps = path.clone().into_vec().into_iter().filter_map(|(_, step)| step);
    for (nth, step) in steps.enumerate() {
        println!("  {:>3} {step:?}", nth + 1);
    }
}

/// Returns the peak resident memory of this process in MiB, or 0 if it is unknown.
fn peak_mib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or_default() / 1024
}
