//! `biplane simulate FILE…`: runs scenario files.
//!
//! A scenario describes one simulated run: its settings, the expected result, and actions such as
//! faults. An action happens at a set time, or when an event (its trigger) first occurs.

use std::path::Path;

use biplane_sim::campaign::spread;
use biplane_sim::scenario::{Report, Scenario, sample};
use biplane_sim::world::Violation;
use serde::Serialize;

use super::drawn::{self, TraceOptions};
use super::{SimulateArgs, StorageArg, build, shell_word};
use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::{eprint_line, print, print_json};

/// The JSON output for one scenario.
#[derive(Serialize)]
struct ScenarioJson {
    scenario: String,
    passed: bool,
    digest: String,
    violation: Option<String>,
    /// Violations that other oracles (the simulator's invariant checkers) found in the same run,
    /// without duplicates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    also: Vec<String>,
    /// The build that found the violation, and the command that repeats it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    found: Vec<String>,
    unmet: Vec<String>,
    /// Actions whose trigger never occurred.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waited: Vec<String>,
    /// Actions without an effect, each with the reason.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    in_vain: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    story: Vec<String>,
}

/// One run from a scenario file.
struct Run<'a> {
    path: &'a Path,
    name: String,
    scenario: Scenario,
}

/// Loads all runs from the scenario files, so that an unreadable file fails before the first run.
fn runs<'a>(args: &SimulateArgs, traced: &'a TraceOptions) -> Result<Vec<Run<'a>>, Failure> {
    let mut all = Vec::new();
    for path in &traced.scenarios {
        let runs = sample(read(path)?, args.runs.map_or(usize::MAX, usize::from));
        if traced.file.is_some() && runs.len() > 1 {
            let what = format!(
                "{} contains {} runs, but a timeline shows one",
                path.display(),
                runs.len()
            );
            return Err(Failure::usage(what, "copy one run into a file of its own"));
        }
        for (name, mut scenario) in runs {
            scenario.params.picture = traced.file.is_some();
            match args.storage {
                StorageArg::Model => scenario.params.redb = false,
                StorageArg::Redb => scenario.params.redb = true,
                // Keep the setting from the scenario file.
                StorageArg::Mix => {}
            }
            all.push(Run { path, name, scenario });
        }
    }
    Ok(all)
}

/// Number of scenario runs per batch. Batching limits memory use, because the events of all runs
/// would not fit.
const BATCH_SIZE: usize = 64;

/// Executes the runs in parallel, and returns their reports in order.
fn reports(runs: &[Run<'_>], jobs: usize, trace: bool) -> Vec<Report> {
    let Some(last) = runs.len().checked_sub(1) else { return Vec::new() };
    let run = |place: u64| {
        let run = usize::try_from(place).ok().and_then(|place| runs.get(place))?;
        Some(run.scenario.run(trace))
    };
    spread(0..=last as u64, jobs, || true, run).into_iter().flatten().collect()
}

pub(super) fn run(args: &SimulateArgs, traced: &TraceOptions, json: bool) -> Result<Exit, Failure> {
    let mut results = Vec::new();
    let mut failure = None;
    let runs = runs(args, traced)?;
    let reports = |some| reports(some, args.threads(), traced.print);
    let all = runs.chunks(BATCH_SIZE).flat_map(|some| some.iter().zip(reports(some)));
    for (run, report) in all {
        let path = run.path;
        let name = name(run.path, &run.name);
        let head = drawn::head_of_scenario(name.clone(), &report);
        failure = traced.write(head, report.picture.as_ref()).err().or(failure);
        if traced.print {
            eprint_line(&format!("{} {}\n{}", path.display(), run.name, report.events.join("\n")));
        } else if report.violation.is_some() {
            let next = "the last events (--trace prints all):";
            eprint_line(&format!(
                "{} {}: {next}\n{}",
                path.display(),
                run.name,
                report.events.join("\n")
            ));
        }
        // An unmet expectation is easier to understand next to the actual events.
        let story = if args.story || !report.passed() { report.story.clone() } else { Vec::new() };
        results.push(scenario_json((name, path), &report, story, &args.repeat_options()));
    }
    let passed = results.iter().all(|result| result.passed);
    if json {
        print_json(&results)?;
    } else {
        for result in &results {
            let word = if result.passed { "passed" } else { "FAILED" };
            print(&format!("{word}  {}  {}\n", result.digest, result.scenario));
            let broken = result.violation.iter().chain(&result.also);
            for what in broken.chain(&result.found).chain(&result.unmet) {
                print(&format!("        {what}\n"));
            }
            for what in &result.waited {
                print(&format!(
                    "        note: `{what}` never happened, because its trigger did not occur\n"
                ));
            }
            for what in &result.in_vain {
                print(&format!("        note: {what}\n"));
            }
            for what in &result.story {
                print(&format!("        {what}\n"));
            }
        }
    }
    match failure {
        Some(failure) => Err(failure),
        None => Ok(if passed { Exit::Done } else { Exit::Failed }),
    }
}

fn read(path: &Path) -> Result<Vec<(String, Scenario)>, Failure> {
    let shown = path.display();
    let text = reach::read(path)?;
    Scenario::parse_all(&text).map_err(|errors| {
        let lines: Vec<String> = errors.iter().map(|error| format!("{shown}: {error}")).collect();
        Failure::failed(
            lines.join("\n"),
            "docs/development/scenarios.md describes the scenario language",
        )
    })
}

fn name(path: &Path, run: &str) -> String {
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    if run.is_empty() { name.into_owned() } else { format!("{name} ({run})") }
}

fn scenario_json(
    (name, path): (String, &Path),
    report: &Report,
    story: Vec<String>,
    options: &str,
) -> ScenarioJson {
    let violation = report.violation.as_ref();
    let shown = |v: &Violation| {
        let seconds = v.at / 1_000_000;
        let micros = v.at % 1_000_000;
        format!("{} at {seconds}.{micros:06} s: {}", v.oracle, v.what)
    };
    let file = shell_word(&path.display().to_string());
    let found = || {
        let again = format!("repeat it: biplane simulate {file}{options} --trace");
        vec![format!("found by: {}", build()), again]
    };
    ScenarioJson {
        scenario: name,
        passed: report.passed(),
        digest: format!("{:016x}", report.digest),
        violation: violation.map(shown),
        also: report.also.iter().map(shown).collect(),
        found: violation.map_or_else(Vec::new, |_| found()),
        unmet: report.unmet.iter().map(ToString::to_string).collect(),
        waited: report.waited.clone(),
        in_vain: report.in_vain.clone(),
        story,
    }
}
