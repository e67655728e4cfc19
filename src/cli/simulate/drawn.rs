//! Implements `biplane simulate --trace`, which prints events as text or writes the timeline of one
//! run to a file.

use std::path::{Path, PathBuf};

use biplane_sim::campaign::Outcome;
use biplane_sim::picture::{self, Head, Picture};
use biplane_sim::scenario::Report;
use biplane_sim::world::Violation;

use super::SimulateArgs;
use crate::eprint_line;
use crate::exit::Failure;

/// The resolved `--trace` option, together with the scenarios to run.
#[derive(Debug)]
pub(super) struct TraceOptions {
    /// Whether to print every event.
    pub(super) print: bool,
    /// The file for a timeline.
    pub(super) file: Option<(PathBuf, Format)>,
    /// The scenarios to run. They include a scenario file that clap parsed as the value of
    /// `--trace`.
    pub(super) scenarios: Vec<PathBuf>,
}

/// The format of a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// An HTML page.
    Html,
    /// JSON lines.
    Jsonl,
}

fn format_of(path: &Path) -> Option<Format> {
    match path.extension()?.to_str()? {
        "html" => Some(Format::Html),
        "jsonl" => Some(Format::Jsonl),
        _ => None,
    }
}

/// Resolves `--trace` together with the scenario files.
pub(super) fn traced(args: &SimulateArgs) -> Result<TraceOptions, Failure> {
    let mut traced = TraceOptions { print: false, file: None, scenarios: args.files.clone() };
    match &args.trace {
        None => {}
        Some(None) => traced.print = true,
        Some(Some(path)) => match format_of(path) {
            Some(format) => traced.file = Some((path.clone(), format)),
            // `--trace SCENARIO`: the option has no value, and the path is a scenario to run.
            None if !args.searches() && (args.files.is_empty() || path.exists()) => {
                traced.print = true;
                traced.scenarios.insert(0, path.clone());
            }
            None => {
                return Err(Failure::usage(
                    format!("`{}` ends neither in .html nor in .jsonl", path.display()),
                    "write --trace FILE.html for a page, --trace FILE.jsonl for a program, or --trace alone to \
                     print every event",
                ));
            }
        },
    }
    let runs = match &args.seeds {
        Some(seeds) => seeds.end() - seeds.start() + 1,
        None if args.searches() => u64::MAX,
        None => traced.scenarios.len() as u64,
    };
    if runs == 0 {
        return Err(Failure::usage(
            "there is nothing to run",
            "name a scenario file, or a seed such as --seeds 7..7",
        ));
    }
    if let Some((path, _)) = &traced.file
        && runs > 1
    {
        let shown = path.display();
        return Err(Failure::usage(
            match runs {
                u64::MAX => {
                    format!("`--trace {shown}` shows one run, but this search has many")
                }
                _ => format!("`--trace {shown}` shows one run, but there are {runs}"),
            },
            "name one scenario file, or one seed such as --seeds 7..7",
        ));
    }
    Ok(traced)
}

impl TraceOptions {
    /// Writes the timeline, if there is one.
    pub(super) fn write(&self, head: Head, picture: Option<&Picture>) -> Result<(), Failure> {
        let (Some((path, format)), Some(picture)) = (&self.file, picture) else { return Ok(()) };
        let text = match format {
            Format::Html => picture::html(&head, picture),
            Format::Jsonl => picture::jsonl(&head, picture),
        };
        let shown = path.display();
        std::fs::write(path, text).map_err(|error| {
            Failure::failed(format!("{shown} cannot be written: {error}"), "check the path")
        })?;
        eprint_line(&format!(
            "{shown}: {} events and {} messages",
            picture.events.len(),
            picture.messages.len()
        ));
        Ok(())
    }
}

fn violation_lines(first: Option<&Violation>, also: &[Violation]) -> Vec<String> {
    let words = |violation: &Violation| format!("{}: {}", violation.oracle, violation.what);
    first.into_iter().chain(also).map(words).collect()
}

/// Builds the timeline header for a seed.
pub(super) fn head_of_seed(outcome: &Outcome) -> Head {
    Head {
        title: format!("seed {}", outcome.seed),
        passed: outcome.violation.is_none(),
        digest: outcome.digest,
        wrong: violation_lines(outcome.violation.as_ref(), &outcome.also),
    }
}

/// Builds the timeline header for a scenario.
pub(super) fn head_of_scenario(title: String, report: &Report) -> Head {
    let mut wrong = violation_lines(report.violation.as_ref(), &report.also);
    wrong.extend(report.unmet.iter().map(ToString::to_string));
    Head { title, passed: report.passed(), digest: report.digest, wrong }
}
