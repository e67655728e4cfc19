//! Runs the plane comparison over a history of services on two planes.
//!
//! A window is one sampling interval of the history, with one set of measurements. A finding is the
//! comparison's report that a signal (latency or failure rate) of a service is worse than usual.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::insight::{Assessment, Calls, Comparison, Finding, Reading, Signal};
use serde::Serialize;

use super::coverage::Silences;
use super::failure::Failure;
use super::words::{Second, count, detail, number, paragraph, quoted};

/// Maximum number of windows times services in a backtest of two planes.
const MAX_READINGS: usize = 20_000_000;
/// Maximum number of empty windows that a backtest feeds to the comparison for one gap. By then the
/// comparison has dropped every finding, so more would change nothing.
const GAP_WINDOWS: u64 = 31;

/// A kind of measurement of one service on one plane in one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Figure {
    /// Median latency.
    Micros,
    /// The number of failed requests.
    Failed,
    /// The number of requests, both successful and failed.
    Requests,
}

/// Pairs of time in seconds and value, in any order. NaN and negative values count as missing.
pub type Points = Vec<(f64, f64)>;
/// Series keyed by service, plane and kind of measurement.
pub type Figures = BTreeMap<(String, String, Figure), Points>;

/// A series that is consumed in time order.
#[derive(Debug, Default)]
struct Feed(Points);

impl Feed {
    fn new(mut points: Points) -> Self {
        points.retain(|(_, value)| value.is_finite() && *value >= 0.0);
        points.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.total_cmp(&b.1)));
        points.dedup_by(|a, b| a.0 == b.0);
        Self(points)
    }

    /// Removes and returns the value at `second`. If there are several, the lowest is used.
    fn at(&mut self, second: f64) -> Option<f64> {
        self.0.pop_if(|(at, _)| *at <= second).map(|(_, value)| value)
    }
}

/// The measurements of services on two planes, per window.
#[derive(Debug)]
pub struct Planes {
    services: Vec<String>,
    planes: [String; 2],
    /// The times of the windows, sorted and without duplicates.
    seconds: Vec<f64>,
    /// Indexed by service, plane and `Figure`.
    feeds: Vec<[[Feed; 3]; 2]>,
    rates: Feed,
    /// Number of requests assumed per window where only failures are counted.
    requests: f64,
}

/// A `Finding` with names in place of indices.
#[derive(Debug, Serialize)]
struct Fault {
    /// The plane that is worse, or `None` if both planes have the problem.
    plane: Option<String>,
    service: String,
    signal: Signal,
    /// Values by plane, in microseconds or in failures per million requests.
    values: BTreeMap<String, u64>,
    usual: BTreeMap<String, u64>,
    culprits: Vec<String>,
}

/// Consecutive windows with the same problem. The values are those of the first window.
#[derive(Debug, Serialize)]
struct Episode {
    /// The first window in which the comparison reports the problem.
    second: Second,
    /// The last window in which the comparison reports the problem.
    until: Second,
    #[serde(flatten)]
    fault: Fault,
    /// The fault of each plane, if the problem counts as shared because each has a different one.
    #[serde(skip_serializing_if = "Option::is_none")]
    separate: Option<[Fault; 2]>,
}

/// The first window of the current episode.
struct Onset {
    /// The findings of that window, as plane, service and signal.
    named: Vec<(Option<usize>, usize, Signal)>,
    /// Indexed by service and plane.
    readings: Vec<[Reading; 2]>,
}

impl Onset {
    /// Returns whether later findings belong to the same problem. The worst service may change
    /// among those that were affected from the start.
    fn explains(&self, findings: &[(Option<usize>, &Finding)]) -> bool {
        self.named.len() == findings.len()
            && self.named.iter().zip(findings).all(
                |(&(plane, service, signal), &(now, finding))| {
                    plane == now
                        && ((service, signal) == (finding.service, finding.signal)
                            || self.showed(plane, finding))
                },
            )
    }

    /// Returns whether the service of `finding` was already affected in the episode's first window:
    /// it exceeded its usual value by more than a third of the amount by which it does now.
    fn showed(&self, plane: Option<usize>, finding: &Finding) -> bool {
        (0..2).filter(|at| plane.is_none_or(|plane| plane == *at)).any(|at| {
            let Reading { median_us, answers, failures } = self.readings[finding.service][at];
            let then = match finding.signal {
                Signal::Latency => median_us.unwrap_or(0),
                Signal::Failures => {
                    failures.saturating_mul(1_000_000) / answers.saturating_add(failures).max(1)
                }
            };
            let [then, now] =
                [then, finding.values[at]].map(|it| it.saturating_sub(finding.usual[at]));
            then > now / 3
        })
    }
}

/// Returns the findings of the last window, each with the plane that it blames.
fn findings(comparison: &Comparison) -> Vec<(Option<usize>, &Finding)> {
    if let Some([first, second]) = comparison.separate() {
        return vec![(Some(0), first), (Some(1), second)];
    }
    let assessment = comparison.assessment();
    assessment.finding().map(|finding| (assessment.worse_plane(), finding)).into_iter().collect()
}

/// Returns whether a service has latencies on both planes, or request counts on both.
fn comparable([first, second]: &[[Feed; 3]; 2]) -> bool {
    let timed = |feeds: &[Feed; 3]| !feeds[Figure::Micros as usize].0.is_empty();
    let counted =
        |feeds: &[Feed; 3]| feeds[Figure::Failed as usize..].iter().any(|it| !it.0.is_empty());
    (timed(first) && timed(second)) || (counted(first) && counted(second))
}

#[derive(Debug, Serialize)]
pub struct Report {
    planes: [String; 2],
    services: Vec<String>,
    /// The services that have neither latencies on both planes nor request counts on both.
    uncompared: Vec<String>,
    windows: usize,
    /// Number of windows evaluated after the learning phase.
    judged: usize,
    /// Episodes in which one plane is worse.
    alarms: Vec<Episode>,
    /// Episodes in which both planes are worse than usual.
    shared: Vec<Episode>,
}

impl Planes {
    /// Fails unless `figures` names exactly two planes and at least one service has values on both.
    pub fn new(figures: Figures, rates: Points, requests: f64) -> Result<Self, Failure> {
        let names: BTreeSet<&String> = figures.keys().map(|(_, plane, _)| plane).collect();
        let &[first, second] = &names.iter().copied().collect::<Vec<_>>()[..] else {
            let shown: Vec<String> = names.iter().take(5).map(|name| quoted(name)).collect();
            let what = format!(
                "the history has {}, not two: {}",
                count(names.len(), "plane"),
                shown.join(", ")
            );
            return Err(Failure::failed(
                what,
                "select exactly two planes, and spell each in one way",
            ));
        };
        let planes = [first.clone(), second.clone()];
        let mut by_service: BTreeMap<String, [[Feed; 3]; 2]> = BTreeMap::new();
        let mut seconds: Vec<f64> =
            figures.values().chain([&rates]).flatten().map(|(second, _)| *second).collect();
        seconds.sort_by(f64::total_cmp);
        seconds.dedup();
        for ((service, plane, figure), points) in figures {
            by_service.entry(service).or_default()[usize::from(plane == planes[1])]
                [figure as usize] = Feed::new(points);
        }
        let (services, feeds): (Vec<_>, Vec<_>) = by_service.into_iter().unzip();
        if !feeds.iter().any(comparable) {
            return Err(Failure::failed(
                "no service has values on both planes",
                "give each service the same name on both",
            ));
        }
        if seconds.len().saturating_mul(services.len()) > MAX_READINGS {
            let what = format!("the history has more than {MAX_READINGS} windows times services");
            return Err(Failure::failed(what, "select a shorter time, or fewer services"));
        }
        Ok(Self { services, planes, seconds, feeds, rates: Feed::new(rates), requests })
    }

    /// Resolves service names into a call graph. Fails on an unknown service.
    pub(super) fn calls(&self, named: &[(String, Vec<String>)]) -> Result<Calls, Failure> {
        let index = |name: &String| {
            self.services.binary_search(name).map_err(|_| {
                let known: Vec<String> =
                    self.services.iter().take(10).map(|name| quoted(name)).collect();
                let what =
                    format!("--calls names {}, which is no service in the history", quoted(name));
                Failure::usage(what, format!("use its names, such as {}", known.join(", ")))
            })
        };
        let pairs = named
            .iter()
            .flat_map(|(caller, callees)| callees.iter().map(move |callee| (caller, callee)));
        pairs.map(|(caller, callee)| Ok((index(caller)?, index(callee)?))).collect()
    }

    /// Feeds every window to the comparison.
    pub(super) fn compare(mut self, calls: &Calls, learn: u32, notes: &mut Vec<String>) -> Report {
        let mut steps: Vec<f64> = self.seconds.windows(2).map(|pair| pair[1] - pair[0]).collect();
        steps.sort_by(f64::total_cmp);
        let step = steps.get(steps.len() / 2).copied().unwrap_or(1.0);
        let mut comparison = Comparison::new(self.services.len(), learn);
        let mut episodes = Vec::<Episode>::new();
        let mut judged = 0;
        let mut last = None;
        let mut silences = Silences::new(self.services.len());
        let mut onset = None::<Onset>;
        let uncompared: Vec<String> = (self.services.iter().zip(&self.feeds))
            .filter(|(_, feeds)| !comparable(feeds))
            .map(|(service, _)| service.clone())
            .collect();
        for &second in &self.seconds {
            let missed =
                last.replace(second).map_or(0.0, |last| ((second - last) / step).round() - 1.0);
            for _ in 0..GAP_WINDOWS.min(missed as u64) {
                comparison.observe(&[], None, calls);
            }
            onset.take_if(|_| comparison.assessment().finding().is_none());
            let readings: Vec<[Reading; 2]> = (self.feeds.iter_mut())
                .map(|both| both.each_mut().map(|feeds| reading(feeds, second, self.requests)))
                .collect();
            silences.observe(second, &readings);
            let rate = self.rates.at(second).map(|rate| rate.round() as u64);
            let assessment = comparison.observe(&readings, rate, calls);
            judged += usize::from(!matches!(assessment, Assessment::Learning { .. }));
            let findings = findings(&comparison);
            if onset.as_ref().is_some_and(|onset| onset.explains(&findings))
                && let Some(episode) = episodes.last_mut()
            {
                episode.until = Second(second);
            } else if let Some(episode) = self.episode(Second(second), &comparison) {
                episodes.push(episode);
                let named = findings.iter().map(|(plane, it)| (*plane, it.service, it.signal));
                onset = Some(Onset { named: named.collect(), readings });
            }
        }
        notes.extend(silences.notes(&self.services, &self.planes, &uncompared));
        if judged == 0 {
            notes.push(format!(
                "nothing was judged: the comparison first learns from {learn} windows with values on both planes."
            ));
        }
        let (alarms, shared) =
            episodes.into_iter().partition(|episode| episode.fault.plane.is_some());
        Report {
            planes: self.planes,
            services: self.services,
            uncompared,
            windows: self.seconds.len(),
            judged,
            alarms,
            shared,
        }
    }

    /// Starts an episode at the last window, or returns `None` if that window has no finding.
    fn episode(&self, second: Second, comparison: &Comparison) -> Option<Episode> {
        let assessment = comparison.assessment();
        let fault = self.fault(assessment.worse_plane(), assessment.finding()?);
        let separate =
            comparison.separate().map(|both| [0, 1].map(|at| self.fault(Some(at), &both[at])));
        Some(Episode { second, until: second, fault, separate })
    }

    fn fault(&self, plane: Option<usize>, finding: &Finding) -> Fault {
        let by_plane = |values: [u64; 2]| self.planes.iter().cloned().zip(values).collect();
        Fault {
            plane: plane.map(|plane| self.planes[plane].clone()),
            service: self.services[finding.service].clone(),
            signal: finding.signal,
            values: by_plane(finding.values),
            usual: by_plane(finding.usual),
            culprits: finding
                .culprits
                .iter()
                .map(|culprit| self.services[culprit.service].clone())
                .collect(),
        }
    }
}

fn reading(feeds: &mut [Feed; 3], second: f64, assumed: f64) -> Reading {
    let [micros, failed, requests] = feeds.each_mut().map(|feed| feed.at(second));
    let whole = |number: f64| number.round() as u64;
    // Exports write a latency of zero for a window without responses.
    let median_us = micros.filter(|micros| *micros > 0.0).map(whole);
    let failures = failed.map_or(0, whole);
    let requests = requests.or_else(|| failed.map(|_| assumed)).map_or(0, whole);
    Reading { median_us, answers: requests.saturating_sub(failures), failures }
}

impl Fault {
    fn text(&self) -> String {
        let figures = |values: &BTreeMap<String, u64>| {
            let shown = values.iter().map(|(plane, value)| match self.signal {
                Signal::Latency => format!("{} ms on {plane}", number(*value as f64 / 1e3)),
                Signal::Failures => format!("{} % on {plane}", number(*value as f64 / 1e4)),
            });
            shown.collect::<Vec<_>>().join(", ")
        };
        let does = if self.signal == Signal::Latency { "answers in" } else { "fails" };
        detail(&format!("{} {does} {}", self.service, figures(&self.values)))
            + &detail(&format!("usually {}", figures(&self.usual)))
            + &detail(&format!("likely culprits: {}", self.culprits.join(", ")))
    }
}

impl Episode {
    fn text(&self) -> String {
        let (result, details) = match (&self.separate, &self.fault.plane) {
            (Some(both), _) => (
                "each plane has a problem of its own".to_owned(),
                both.iter().map(Fault::text).collect(),
            ),
            (None, Some(plane)) => (format!("{plane} is worse"), self.fault.text()),
            (None, None) => ("both planes are worse than usual".to_owned(), self.fault.text()),
        };
        let lasts = if self.until > self.second {
            format!(" for {}", self.second.until(self.until))
        } else {
            String::new()
        };
        paragraph(&format!("{}: {result}{lasts}", self.second.text())) + &details
    }
}

impl Report {
    pub(super) fn text(&self) -> String {
        let mut episodes: Vec<&Episode> = self.alarms.iter().chain(&self.shared).collect();
        episodes.sort_by(|a, b| a.second.0.total_cmp(&b.second.0));
        let summary = format!(
            "{} on one plane and {} shared, in {} of {}.",
            count(self.alarms.len(), "problem"),
            self.shared.len(),
            count(self.windows, "window"),
            count(self.services.len() - self.uncompared.len(), "service"),
        );
        episodes.into_iter().map(Episode::text).collect::<String>() + &paragraph(&summary)
    }
}
