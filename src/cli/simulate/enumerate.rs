//! `biplane simulate --enumerate`: tries every operation with every lasting fault at each of its steps.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use biplane_sim::campaign::spread;
use biplane_sim::enumerate::{Case, Outcome, cases};
use biplane_sim::scenario::sample;
use serde::Serialize;

use super::SimulateArgs;
use crate::exit::{Exit, Failure};
use crate::{eprint_line, output};

/// Fewest runs of each operation in a sample of `simulate --enumerate`. The first is without a fault.
const RUNS_EACH: usize = 4;

/// Maximum number of scenarios in the text output of `simulate --enumerate`. JSON has all.
const SCENARIOS_SHOWN: usize = 3;

#[derive(Default, Serialize)]
struct Report {
    cases: usize,
    runs: usize,
    /// The runs in which users stayed unserved, by the exception that allows it.
    excepted: BTreeMap<&'static str, usize>,
    violations: Vec<Violation>,
}

#[derive(Serialize)]
struct Violation {
    oracle: &'static str,
    what: String,
    scenario: String,
}

pub(super) fn run(args: &SimulateArgs, json: bool) -> Result<Exit, Failure> {
    let runs = args.runs.map_or(usize::MAX, usize::from);
    let (mut cases, text) = (cases(1), args.matching.as_deref().unwrap_or_default());
    cases.retain(|it| it.to_string().contains(text));
    if cases.is_empty() {
        return Err(Failure::usage(
            format!("no case contains `{text}`"),
            "`biplane simulate --enumerate --runs 40` shows how cases are named",
        ));
    }
    let cases = sample(cases, runs.div_ceil(RUNS_EACH));
    let faults_each = (runs / cases.len()).saturating_sub(1);
    let done = AtomicUsize::new(0);
    let run_case = |case: &Case| {
        let outcome = case.run(faults_each);
        let nth = done.fetch_add(1, Ordering::Relaxed) + 1;
        eprint_line(&format!("{nth}/{} {case}: {}", cases.len(), counts(&outcome)));
        outcome
    };
    let run_nth = |nth| cases.get(usize::try_from(nth).ok()?).map(run_case);
    let mut report = Report::default();
    for outcome in
        spread(0..=cases.len() as u64 - 1, args.threads(), || true, run_nth).into_iter().flatten()
    {
        report.add(outcome);
    }
    output(json, &report, || report.text())?;
    Ok(if report.violations.is_empty() { Exit::Done } else { Exit::Failed })
}

/// Says what a case has found, so that a run of hours tells its result as it goes.
fn counts(Outcome { runs, excepted, findings }: &Outcome) -> String {
    let excepted = excepted.iter().map(|(exception, runs)| format!(", {runs} {exception}"));
    format!("{runs} runs, {} violations{}", findings.len(), String::from_iter(excepted))
}

impl Report {
    fn add(&mut self, outcome: Outcome) {
        self.cases += 1;
        self.runs += outcome.runs;
        for (exception, runs) in outcome.excepted {
            *self.excepted.entry(exception.as_str()).or_default() += runs;
        }
        self.violations.extend(outcome.findings.into_iter().map(|it| Violation {
            oracle: it.violation.oracle,
            what: it.violation.what,
            scenario: it.scenario,
        }));
    }

    fn text(&self) -> String {
        let mut lines: Vec<String> =
            self.violations.iter().take(SCENARIOS_SHOWN).map(|it| it.scenario.clone()).collect();
        lines.push(format!(
            "cases: {}, runs: {}, violations: {}",
            self.cases,
            self.runs,
            self.violations.len()
        ));
        if !self.excepted.is_empty() {
            lines.push(
                "Runs in which users stayed unserved, by the exception that allows it:".to_owned(),
            );
            lines.extend(
                self.excepted.iter().map(|(exception, runs)| format!("{runs:>6}  {exception}")),
            );
        }
        if !self.violations.is_empty() {
            lines.push(
                "Save a scenario above as FILE: `biplane simulate --story FILE` repeats its run."
                    .to_owned(),
            );
        }
        lines.join("\n") + "\n"
    }
}
