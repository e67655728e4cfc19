//! One gateway's experiment on the users of one plane: which requests take part, and their counts.

use std::collections::VecDeque;

use biplane_model::bits::next_splitmix;
use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, Moment, PlaneName, whole_ms};

use super::count::{Count, Observation, Results, beyond_chance};
use super::limits;

/// One in this many retries goes to the same plane first.
const CONTROL_ONE_IN: u64 = 8;
/// One in this many safe requests goes to the other plane first, and twice as many are compared
/// with them.
const SAMPLE_ONE_IN: u64 = 3;

/// The sample that a request belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arm {
    /// It goes to its usual plane first.
    Here,
    /// It goes to the other plane first.
    There,
}

/// The part that a request plays in an experiment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Its sample, if it is in one.
    pub arm: Option<Arm>,
    /// Whether a retry goes to the same plane before the other one.
    pub control: bool,
}

/// How a plane responded to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    /// With a redirect, a 4xx status or a maintenance page.
    Rejected,
    /// With a server error, an unusual answer, in part or not at all.
    Failed,
}

impl From<Outcome> for Count {
    fn from(outcome: Outcome) -> Self {
        let failed = u32::from(outcome == Outcome::Failed);
        Self { requests: 1, failed, rejected: u32::from(outcome == Outcome::Rejected) }
    }
}

/// A finished request, unless it is from one of the two clients with the most failures.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub plan: Plan,
    /// The outcome of its first attempt on the usual plane.
    pub here: Option<Outcome>,
    /// The outcome of its second attempt there.
    pub control: Option<Outcome>,
    /// The outcome on the other plane.
    pub there: Option<Outcome>,
}

/// The counts of some requests.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    /// All first attempts on the usual plane.
    all: Count,
    results: Results,
}

impl Counts {
    fn add(&mut self, other: &Self) {
        self.all += other.all;
        self.results += other.results;
    }
}

/// The state of a running experiment.
#[derive(Clone, Copy, Debug)]
struct Running {
    since: Moment,
    /// The end of the last period in which too many requests failed.
    failing_until: Moment,
    /// Whether the kept periods have enough samples for a proof, if there is one to find.
    has_enough: bool,
    /// The number of requests that were sent to the other plane in the recent periods.
    recently_sampled: u64,
}

/// Counts the requests of the users of one plane, and runs an experiment while too many fail.
#[derive(Clone, Debug)]
pub struct Experiment {
    max_errors: u8,
    /// The ended periods, newest first.
    periods: VecDeque<Counts>,
    open: Counts,
    opened: Moment,
    /// The number of requests in the open period.
    requests: u64,
    running: Option<Running>,
    /// The state of the generator that draws the samples.
    draws: u64,
}

impl Experiment {
    /// Starts counting. An experiment runs while at least `max_errors` percent of the requests
    /// fail.
    pub fn new(now: Moment, max_errors: u8, seed: u64) -> Self {
        Self {
            max_errors,
            periods: VecDeque::new(),
            open: Counts::default(),
            opened: now,
            requests: 0,
            running: None,
            draws: seed,
        }
    }

    /// Returns whether requests are being sampled.
    pub const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Draws the part of a request that may be sent to both planes. Both samples are drawn at the
    /// same times, so that a fault which the planes share shows equally in both.
    pub fn plan(&mut self, now: Moment) -> Plan {
        self.advance(now);
        let Some(running) = &mut self.running else { return Plan::default() };
        // Every third request would fall into step with clients that repeat a sequence.
        let draw = next_splitmix(&mut self.draws);
        let has_enough = running.has_enough && running.recently_sampled >= limits::RECENT_SAMPLE;
        let one_in = SAMPLE_ONE_IN * if has_enough { 10 } else { 1 };
        let arm = match draw % one_in {
            0 => Some(Arm::There),
            1..SAMPLE_ONE_IN => Some(Arm::Here),
            _ => None,
        };
        running.recently_sampled += u64::from(arm == Some(Arm::There));
        Plan {
            arm,
            control: arm != Some(Arm::There) && (draw >> 32).is_multiple_of(CONTROL_ONE_IN),
        }
    }

    /// Counts a finished request.
    pub fn record(&mut self, now: Moment, request: &Request) {
        self.advance(now);
        self.requests += 1;
        self.open.add(&counts_of(request));
    }

    /// Returns the observation for the controllers, or `None` without recent requests.
    pub fn observe(&mut self, now: Moment, plane: &PlaneName, epoch: Epoch) -> Option<Observation> {
        self.advance(now);
        let recent = self.recent().all;
        let results = self.running.map(|_| self.kept().results);
        let failing = self.running.filter(|_| self.is_beyond_chance());
        let failing = failing.map(|it| it.failing_until.since(it.since));
        (recent.requests > 0).then(|| Observation {
            plane: plane.clone(),
            epoch,
            recent,
            failing_ms: failing.map_or(0, whole_ms),
            results: results.unwrap_or_default(),
        })
    }

    /// Returns whether clearly more than half of `max_errors` fail. A run of bad luck starts an
    /// experiment too, and must not make this gateway the second witness of another one's fault.
    fn is_beyond_chance(&self) -> bool {
        [self.latest().all, self.kept().all].into_iter().any(
            |Count { requests, failed, .. }| {
                let half_ppm = u64::from(self.max_errors) * 10_000 / 2;
                u64::from(failed) >= beyond_chance(requests.into(), half_ppm)
            },
        )
    }

    fn kept(&self) -> Counts {
        sum(self.periods.iter())
    }

    fn latest(&self) -> Counts {
        sum(self.periods.iter().take(limits::RECENT_PERIODS))
    }

    /// Returns the counts of the latest periods, or of a longer time if only that fails too often.
    /// Few requests may have few failures by chance.
    fn recent(&self) -> Counts {
        let latest = self.latest();
        if self.fails(latest.all) {
            return latest;
        }
        let longer = sum(self.periods.iter().take(self.periods_for_chance()));
        if self.fails(longer.all) { longer } else { latest }
    }

    /// Returns the number of periods whose requests should have enough failures to tell a pause
    /// from chance, at the rate so far or at `max_errors`.
    fn periods_for_chance(&self) -> usize {
        let Count { requests, failed, .. } = self.kept().all;
        let expected = limits::EXPECTED_FAILURES;
        let at_limit = expected * 100 / u64::from(self.max_errors.max(1));
        let wanted = (expected * u64::from(requests) / u64::from(failed.max(1))).min(at_limit);
        let mut seen = 0;
        let periods = self.periods.iter().take_while(|period| {
            let is_short = seen < if failed == 0 { at_limit } else { wanted };
            seen += u64::from(period.all.requests);
            is_short
        });
        periods.count().max(limits::RECENT_PERIODS)
    }

    fn fails(&self, count: Count) -> bool {
        u64::from(count.failed) >= limits::FAILURES && count.fails(self.max_errors)
    }

    /// Returns whether the samples favour the other plane, although it has been no better of late.
    fn is_outdated(&self) -> bool {
        let Counts { all, results: Results { there, .. } } = self.latest();
        there.failed > 0
            && !all.fails_more_than(1, there)
            && self.kept().results.favours_other_plane()
            && !mutants::active(Mutant::M134OldSamplesKept)
    }

    /// Ends the open period if it is over, and starts or ends the experiment.
    fn advance(&mut self, now: Moment) {
        let age = now.since(self.opened);
        let length =
            if self.requests < limits::REQUESTS { limits::PERIOD_MAX } else { limits::PERIOD };
        if age < length {
            return;
        }
        self.periods.push_front(std::mem::take(&mut self.open));
        if age > limits::PERIOD_MAX * 2 {
            // No period has ended for a long time, so the counts are of unknown age.
            self.periods.clear();
        }
        (self.opened, self.requests) = (now, 0);
        let failing = self.fails(self.recent().all);
        let begun =
            Running { since: now, failing_until: now, has_enough: false, recently_sampled: 0 };
        let was_running = self.is_running();
        self.running = failing.then(|| self.running.unwrap_or(begun));
        let kept = match (failing, was_running) {
            (true, true) if !self.is_outdated() => self.periods_for_proof(),
            (true, true) | (false, true) => limits::RECENT_PERIODS,
            (_, false) => self.periods_for_chance(),
        };
        self.periods.truncate(kept.min(limits::PERIODS_MAX));
        let (Results { here, there, .. }, latest) = (self.kept().results, self.latest());
        let Some(running) = &mut self.running else { return };
        if self.periods.front().is_some_and(|it| it.all.fails(self.max_errors)) {
            running.failing_until = now;
        }
        // Reads that do not fail, beside writes that do, have nothing more to show.
        let is_telling =
            u64::from(here.failed) >= limits::SAMPLED_FAILURES || !here.fails(self.max_errors / 2);
        running.has_enough = u64::from(there.requests) >= limits::SAMPLE && is_telling;
        running.recently_sampled = latest.results.there.requests.into();
    }

    /// Returns the number of periods to keep while the experiment runs. A low rate of failures
    /// needs more of them.
    fn periods_for_proof(&self) -> usize {
        let mut seen = 0;
        let periods = self.periods.iter().take_while(|period| {
            seen += u64::from(period.results.here.failed);
            seen < 2 * limits::SAMPLED_FAILURES
        });
        periods.count().max(limits::PERIODS)
    }
}

fn counts_of(request: &Request) -> Counts {
    let count = |outcome: Option<Outcome>| outcome.map(Count::from).unwrap_or_default();
    let mut counts = Counts::default();
    if request.plan.arm == Some(Arm::There) {
        if !mutants::active(Mutant::M133RetriesAreTheSample) {
            counts.results.there = count(request.there);
        }
        return counts;
    }
    counts.all = count(request.here);
    if request.plan.arm == Some(Arm::Here) {
        counts.results.here = counts.all;
    }
    if request.here == Some(Outcome::Failed) {
        counts.results.retried = count(request.there);
        counts.results.control = count(request.control);
        if mutants::active(Mutant::M133RetriesAreTheSample) {
            counts.results.there = counts.results.retried;
        }
    }
    counts
}

fn sum<'a>(periods: impl Iterator<Item = &'a Counts>) -> Counts {
    let mut sum = Counts::default();
    periods.for_each(|period| sum.add(period));
    sum
}
