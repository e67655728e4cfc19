//! One gateway's experiment on the users of one plane: which requests take part, and their counts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, Moment, PlaneName, whole_ms};

use super::count::{Count, Observation, Results};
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
    /// With a 4xx status.
    Rejected,
    /// With a server error, or not at all.
    Failed,
}

impl From<Outcome> for Count {
    fn from(outcome: Outcome) -> Self {
        let failed = u32::from(outcome == Outcome::Failed);
        Self { requests: 1, failed, rejected: u32::from(outcome == Outcome::Rejected) }
    }
}

/// A finished request.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// A hash of the client's address.
    pub client: u64,
    /// A hash of the method, URL and headers.
    pub fingerprint: u64,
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

/// The counts of the clients in one bucket.
#[derive(Clone, Copy, Debug, Default)]
struct Bucket {
    every: Counts,
    /// The same, but a request that has never passed does not count as failed on the usual plane.
    regressions: Counts,
}

/// The counts of a period, by bucket of clients.
type Period = BTreeMap<u64, Bucket>;

/// The state of a running experiment.
#[derive(Clone, Copy, Debug)]
struct Running {
    since: Moment,
    /// The end of the last period in which too many requests failed.
    failing_until: Moment,
    /// The number of requests that were sent to the other plane in the kept periods.
    sampled: u64,
    /// The same in the recent periods.
    recently_sampled: u64,
}

/// Counts the requests of the users of one plane, and runs an experiment while too many fail.
#[derive(Clone, Debug)]
pub struct Experiment {
    max_errors: u8,
    /// The ended periods, newest first.
    periods: VecDeque<Period>,
    open: Period,
    opened: Moment,
    /// The number of requests in the open period.
    requests: u64,
    running: Option<Running>,
    /// The fingerprints of requests that have passed on the plane. A new one may replace another.
    passed: Vec<u64>,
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
            open: Period::new(),
            opened: now,
            requests: 0,
            running: None,
            passed: vec![0; limits::FINGERPRINTS],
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
        let draw = next_draw(&mut self.draws);
        let has_enough =
            running.sampled >= limits::SAMPLE && running.recently_sampled >= limits::RECENT_SAMPLE;
        let one_in = SAMPLE_ONE_IN * if has_enough { 10 } else { 1 };
        let arm = match draw % one_in {
            0 => Some(Arm::There),
            1..SAMPLE_ONE_IN => Some(Arm::Here),
            _ => None,
        };
        running.sampled += u64::from(arm == Some(Arm::There));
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
        let slot = &mut self.passed[request.fingerprint as usize % limits::FINGERPRINTS];
        if request.here == Some(Outcome::Passed) {
            *slot = request.fingerprint;
        }
        let has_passed = *slot == request.fingerprint;
        let bucket = self.open.entry(request.client % limits::CLIENT_BUCKETS).or_default();
        bucket.every.add(&counts_of(request));
        let here = request.here.map(|here| match here {
            Outcome::Failed if !has_passed => Outcome::Rejected,
            here => here,
        });
        bucket.regressions.add(&counts_of(&Request { here, ..*request }));
    }

    /// Returns the observation for the controllers, or `None` without recent requests.
    pub fn observe(&mut self, now: Moment, plane: &PlaneName, epoch: Epoch) -> Option<Observation> {
        self.advance(now);
        let recent = self.recent().all;
        let failing = self.running.map(|it| it.failing_until.since(it.since));
        let results = failing.map(|_| sum_without_worst_client(self.periods.iter()).results);
        (recent.requests > 0).then(|| Observation {
            plane: plane.clone(),
            epoch,
            recent,
            failing_ms: failing.map_or(0, whole_ms),
            results: results.unwrap_or_default(),
        })
    }

    fn recent(&self) -> Counts {
        sum_without_worst_client(self.periods.iter().take(limits::RECENT_PERIODS))
    }

    /// Returns whether the samples favour the other plane, although it has been no better of late.
    fn is_outdated(&self) -> bool {
        let Counts { all, results: Results { there, .. } } = self.recent();
        there.failed > 0
            && !all.fails_more_than(1, there)
            && sum_without_worst_client(self.periods.iter()).results.favours_other_plane()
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
        let recent = self.recent().all;
        let failing = u64::from(recent.failed) >= limits::FAILURES && recent.fails(self.max_errors);
        let begun = Running { since: now, failing_until: now, sampled: 0, recently_sampled: 0 };
        self.running = failing.then(|| self.running.unwrap_or(begun));
        let keeps_all = failing && !self.is_outdated();
        self.periods.truncate(if keeps_all { limits::PERIODS } else { limits::RECENT_PERIODS });
        let Some(running) = &mut self.running else { return };
        if sum_without_worst_client(self.periods.iter().take(1)).all.fails(self.max_errors) {
            running.failing_until = now;
        }
        let sampled = |periods| {
            let buckets = self.periods.iter().take(periods).flat_map(Period::values);
            buckets.map(|it| u64::from(it.every.results.there.requests)).sum()
        };
        running.sampled = sampled(limits::PERIODS);
        running.recently_sampled = sampled(limits::RECENT_PERIODS);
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

/// Sums up periods without the client that has the most failures, so that no single client can
/// cause a failover or prevent one.
///
/// If that client is nearly the only one, it may be a proxy with all users behind it. Its failures
/// then count if the same request has passed before.
fn sum_without_worst_client<'a>(periods: impl Iterator<Item = &'a Period>) -> Counts {
    let mut clients = Period::new();
    for (client, bucket) in periods.flatten() {
        let sum = clients.entry(*client).or_default();
        sum.every.add(&bucket.every);
        sum.regressions.add(&bucket.regressions);
    }
    let failures = |it: &Bucket| it.every.all.failed.saturating_add(it.every.results.there.failed);
    let worst = clients.iter().min_by_key(|(_, it)| Reverse((failures(it), it.every.all.requests)));
    let Some((worst, left_out)) = worst else { return Counts::default() };
    let mut sum = Counts::default();
    clients.iter().filter(|(client, _)| *client != worst).for_each(|(_, it)| sum.add(&it.every));
    if u64::from(sum.all.requests) < limits::REQUESTS {
        sum.add(&left_out.regressions);
    } else if mutants::active(Mutant::M131WorstClientCounts) {
        sum.add(&left_out.every);
    }
    sum
}

/// Returns the next number of the SplitMix64 generator. Taking every third request instead would
/// fall into step with clients that repeat a sequence of requests.
pub(super) const fn next_draw(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
