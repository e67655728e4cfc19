//! Ranks the likely culprits of past incidents, from a JSON file of services, calls and
//! measurements.
//!
//! A culprit is a service that caused an incident. A signal is a metric of a service, such as its
//! latency.

use std::collections::BTreeMap;

use biplane_kernel::insight::{Calls, culprits};
use biplane_model::read_json;
use serde::{Deserialize, Serialize};

use super::failure::Failure;
use super::scale::Scale;
use super::words::{count, detail, number, paragraph, quoted};

const FORMAT: &str = "docs/reference/backtest.md describes the file";
/// Minimum number of healthy values that a backtest needs to compute the baseline of a service.
const USUAL_VALUES: usize = 3;

/// Measurements by service and signal. `null` marks a missing value or a missing signal.
type Figures = BTreeMap<String, BTreeMap<String, Option<Vec<Option<f64>>>>>;

/// One system with its incidents. A file describes one system, or several under `sets`.
#[derive(Deserialize)]
struct System {
    #[serde(default)]
    sets: BTreeMap<String, Self>,
    #[serde(default)]
    calls_whom: BTreeMap<String, Vec<String>>,
    /// Measurements taken while the system was healthy.
    #[serde(default)]
    well: Figures,
    #[serde(default)]
    issues: Vec<Issue>,
}

#[derive(Deserialize)]
struct Issue {
    /// The signal that rose.
    worse: String,
    /// The service where the problem was noticed. It is never named as a culprit.
    front: Option<String>,
    /// The known cause. Used only for scoring.
    culprit: Option<String>,
    rows: Figures,
}

#[derive(Debug, Serialize)]
struct Ranked {
    set: String,
    /// Position of the incident in its set, starting at 1.
    issue: usize,
    signal: String,
    culprits: Vec<String>,
    /// Each culprit's own rise (the part of its increase that the services it calls do not
    /// explain), in the unit of the signal.
    own_rises: Vec<f64>,
    /// Whether culprits are ranked by their own rise multiplied by their call rate.
    weighted: bool,
    known: Option<String>,
    /// Position of the known cause among the culprits, starting at 1.
    rank: Option<usize>,
}

#[derive(Debug, Default, Serialize)]
struct Score {
    incidents: usize,
    first: usize,
    among_three: usize,
}

#[derive(Debug, Serialize)]
pub struct Report {
    incidents: Vec<Ranked>,
    /// The score per signal, over the incidents with a known cause.
    score: BTreeMap<String, Score>,
}

fn values(figures: &Figures, service: &str, signal: &str) -> Vec<f64> {
    let values = figures.get(service).and_then(|signals| signals.get(signal)?.as_ref());
    values.into_iter().flatten().flatten().copied().collect()
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    Some(values.get(values.len() / 2)?.midpoint(values[(values.len() - 1) / 2]))
}

/// Ranks the culprits of every incident in a file.
pub(super) fn rank(text: &str) -> Result<Report, Failure> {
    let file: System =
        read_json(text.as_bytes()).map_err(|error| Failure::failed(error.to_string(), FORMAT))?;
    let mut report = Report { incidents: Vec::new(), score: BTreeMap::new() };
    for (set, system) in
        file.sets.iter().map(|(name, set)| (name.as_str(), set)).chain([("", &file)])
    {
        let mut baseline = Baseline::of(system);
        for (place, issue) in (1..).zip(&system.issues) {
            let (culprits, own_rises): (Vec<String>, Vec<f64>) =
                baseline.culprits(issue).ok_or_else(|| {
                    let what = format!(
                        "issue {place} has no service with {} in both `rows` and `well`",
                        quoted(&issue.worse)
                    );
                    Failure::failed(
                        what,
                        format!("give {USUAL_VALUES} values or more in `well`: {FORMAT}"),
                    )
                })?;
            let rank = culprits
                .iter()
                .position(|name| Some(name) == issue.culprit.as_ref())
                .map(|at| at + 1);
            if issue.culprit.is_some() {
                let score = report.score.entry(issue.worse.clone()).or_default();
                score.incidents += 1;
                score.first += usize::from(rank == Some(1));
                score.among_three += usize::from(rank.is_some());
            }
            let set = set.to_owned();
            let signal = issue.worse.clone();
            let known = issue.culprit.clone();
            report.incidents.push(Ranked {
                set,
                issue: place,
                signal,
                culprits,
                own_rises,
                weighted: !baseline.rates.is_empty(),
                known,
                rank,
            });
        }
    }
    if report.incidents.is_empty() && text.contains("\"resultType\"") {
        return Err(Failure::failed(
            "the file is a saved answer of Prometheus, which a backtest does not read",
            "let it ask the server: biplane backtest --prometheus URL --query QUERY",
        ));
    }
    if report.incidents.is_empty() {
        return Err(Failure::failed("the file has no `issues`", FORMAT));
    }
    Ok(report)
}

/// The usual values of a system.
struct Baseline<'a> {
    system: &'a System,
    /// Medians by service and signal, computed on first use.
    medians: BTreeMap<(&'a str, &'a str), Option<f64>>,
    /// The call rate of each service. Empty if the file has no call rates.
    rates: BTreeMap<&'a str, u64>,
}

impl<'a> Baseline<'a> {
    fn of(system: &'a System) -> Self {
        let rates: Vec<(&str, f64)> = (system.well.keys())
            .filter_map(|name| {
                Some((name.as_str(), median(values(&system.well, name, "calls"))?.max(0.0)))
            })
            .collect();
        let scale = Scale::of(rates.iter().map(|(_, rate)| *rate));
        let rates = rates
            .into_iter()
            .map(|(name, rate)| (name, scale.whole(rate).unsigned_abs()))
            .collect();
        Self { system, medians: BTreeMap::new(), rates }
    }

    /// Returns the highest value during the incident minus the healthy median.
    fn rise(&mut self, issue: &'a Issue, service: &'a str) -> Option<f64> {
        let usual = *self.medians.entry((service, &issue.worse)).or_insert_with(|| {
            Some(values(&self.system.well, service, &issue.worse))
                .filter(|well| well.len() >= USUAL_VALUES)
                .and_then(median)
        });
        let highest = values(&issue.rows, service, &issue.worse).into_iter().reduce(f64::max)?;
        Some(highest - usual?).filter(|rise| rise.is_finite())
    }

    /// Returns the culprits' names and own rises, or `None` if no rise can be computed for any
    /// service.
    fn culprits(&mut self, issue: &'a Issue) -> Option<(Vec<String>, Vec<f64>)> {
        let (names, rises): (Vec<&str>, Vec<f64>) = issue
            .rows
            .keys()
            .filter_map(|name| Some((name.as_str(), self.rise(issue, name)?)))
            .unzip();
        let mut calls = Calls::default();
        for (service, name) in names.iter().enumerate() {
            let callees = self.system.calls_whom.get(*name).into_iter().flatten();
            for callee in callees.filter_map(|callee| names.binary_search(&callee.as_str()).ok()) {
                calls.add(service, callee);
            }
            if !self.rates.is_empty() {
                calls.set_rate(service, self.rates.get(name).copied().unwrap_or(0));
            }
            if issue.front.as_deref() == Some(name) {
                calls.exempt(service);
            }
        }
        let scale = Scale::of(rises.iter().copied());
        let rises: Vec<Option<i64>> = rises.iter().map(|rise| Some(scale.whole(*rise))).collect();
        let named = culprits(&rises, &calls)
            .into_iter()
            .map(|c| (names[c.service].to_owned(), scale.back(c.own_rise)));
        (!names.is_empty()).then(|| named.unzip())
    }
}

impl Report {
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for Ranked { set, issue, signal, culprits, own_rises, weighted, known, rank } in
            &self.incidents
        {
            let order = if *weighted { ", ranked by own rise times calls" } else { "" };
            text += &paragraph(format!("{set} issue {issue}, by {signal}{order}:").trim_start());
            for (place, (name, rise)) in (1..).zip(culprits.iter().zip(own_rises)) {
                let is_known = if *rank == Some(place) { ", the known cause" } else { "" };
                text += &detail(&format!("{place}. {name} (own rise {}){is_known}", number(*rise)));
            }
            match known {
                Some(known) if rank.is_none() => {
                    text += &detail(&format!("missed: the known cause is {known}"))
                }
                None if culprits.is_empty() => text += &detail("no service is worse than usual"),
                _ => {}
            }
        }
        for (signal, Score { incidents, first, among_three }) in &self.score {
            let of = count(*incidents, "incident");
            text += &paragraph(&format!(
                "By {signal}: the known cause is first in {first} of {of}, and named in {among_three}."
            ));
        }
        text
    }
}
