//! `biplane simulate --explore`: runs one search by feedback for each seed, and writes each finding
//! as a minimised scenario.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use biplane_sim::campaign::spread;
use biplane_sim::explore::{Coverage, Finding, Search};
use biplane_sim::shrink::shrink;
use serde::Serialize;

use super::progress::{Goal, Progress};
use super::{SimulateArgs, build, shell_word};
use crate::exit::{Exit, Failure};
use crate::{eprint_line, print, print_json};

/// Default number of branches of each search, if no time is given.
const BRANCHES: u64 = 2_000;
/// Maximum number of runs with which one finding of a search is minimised.
const SHRINKING_RUNS: u64 = 400;

#[derive(Serialize)]
struct ExploredJson {
    #[serde(flatten)]
    coverage: Coverage,
    violations: Vec<ViolationJson>,
}

#[derive(Serialize)]
struct ViolationJson {
    seed: u64,
    branch: u64,
    oracle: &'static str,
    what: String,
    scenario: String,
    /// Absent if the scenario could not be written.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<PathBuf>,
}

pub(super) fn run(args: &SimulateArgs, json: bool) -> Result<Exit, Failure> {
    let seeds = args.seeds.clone().unwrap_or_else(|| 1..=args.threads() as u64);
    let limit = args.branches.unwrap_or_else(|| args.time.map_or(BRANCHES, |_| u64::MAX));
    let (progress, branches) = (Progress::new(Goal::Seeds(limit)), AtomicU64::new(0));
    let has_time = || args.time.is_none_or(|time| progress.elapsed() < time);
    let results = spread(seeds, args.threads(), has_time, |seed| {
        let (mut search, mut finding) = (Search::new(seed), None);
        while finding.is_none() && search.branches() < limit && has_time() {
            finding = search.next_branch();
            let all = branches.fetch_add(1, Ordering::Relaxed) + 1;
            progress.show_text(|| format!("{all} branches in {} s", progress.elapsed().as_secs()));
        }
        (search.coverage(), finding.map(|it| minimise(seed, it, &progress)))
    });
    progress.clear();
    let mut document = ExploredJson { coverage: Coverage::default(), violations: Vec::new() };
    for (coverage, violation) in results {
        document.coverage.add(coverage);
        document.violations.extend(violation);
    }
    eprint_line(&format!("{:.1} s of wall time", progress.elapsed().as_secs_f64()));
    if json {
        print_json(&document)?;
    } else {
        print(&(table(&document.coverage) + &summary(&document, &args.repeat_options())));
    }
    Ok(if document.violations.is_empty() { Exit::Done } else { Exit::Failed })
}

fn minimise(seed: u64, finding: Finding, progress: &Progress) -> ViolationJson {
    let Finding { branch, violation, scenario, .. } = finding;
    progress.clear();
    eprint_line(&format!(
        "seed {seed}, branch {branch}: minimising a violation of {}",
        violation.oracle
    ));
    let (oracle, what, scenario) = match shrink(&scenario, &mut |_, tried| tried < SHRINKING_RUNS) {
        Ok(shrunk) => (shrunk.oracle, shrunk.what, shrunk.scenario),
        Err(_) => (violation.oracle, violation.what, scenario),
    };
    let origin = format!("Branch {branch} of the search with seed {seed}, by {}.", build());
    let scenario = scenario.text(&[format!("{oracle}: {what}"), origin]);
    let file = PathBuf::from(format!("seed-{seed}-branch-{branch}.txt"));
    let written = write_new(&file, &scenario);
    if let Err(error) = &written {
        eprint_line(&format!(
            "{} cannot be written: {error}; the output has its text",
            file.display()
        ));
    }
    ViolationJson { seed, branch, oracle, what, scenario, file: written.ok().map(|()| file) }
}

/// Never overwrites a file. A repeated search finds the one that it wrote before.
fn write_new(file: &Path, text: &str) -> std::io::Result<()> {
    if std::fs::read_to_string(file).is_ok_and(|old| old == text) {
        return Ok(());
    }
    std::fs::File::create_new(file)?.write_all(text.as_bytes())
}

/// Returns a row for each feature and step, with the letters of the features that it has met.
fn table(coverage: &Coverage) -> String {
    let features: BTreeSet<&String> = coverage.met.values().flatten().collect();
    let columns = || ('a'..='z').chain('A'..='Z').zip(&features);
    let mut text = "Each row has the letters of the features that it has met.\n".to_owned();
    let legend: Vec<String> =
        columns().map(|(letter, name)| format!("{letter} {name:<13}")).collect();
    for line in legend.chunks(5) {
        let _ = writeln!(text, "  {}", line.concat().trim_end());
    }
    for (step, met) in &coverage.met {
        let _ = write!(text, "\n{step:<25}");
        for (letter, feature) in columns() {
            text.extend([' ', if met.contains(*feature) { letter } else { '.' }]);
        }
    }
    text + "\n"
}

fn summary(ExploredJson { coverage, violations }: &ExploredJson, options: &str) -> String {
    let mut text = String::new();
    for ViolationJson { seed, branch, oracle, what, scenario, file } in violations {
        let repeat = file.as_ref().map_or_else(
            || scenario.clone(),
            |file| {
                format!(
                    "repeat it: biplane simulate {}{options} --story",
                    shell_word(&file.display().to_string())
                )
            },
        );
        let _ = writeln!(text, "\nseed {seed}, branch {branch}: {oracle}\n{what}\n{repeat}");
    }
    let Coverage { branches, states, pairs, .. } = coverage;
    text + &format!(
        "\nbranches: {branches}, states: {states}, pairs of facts: {pairs}, violations: {}\n",
        violations.len()
    )
}
