//! The results of the recording controller's own probes.
//!
//! A what-if replay simulates the events of a controller's journal (the recording) again.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{CheckName, PlaneName, ProbeFault, ProbeResult, ServiceName};
use biplane_sim::queue::{MS, Micros};
use biplane_sim::world::ProbeReply;

use super::spans::Spans;

/// One check of a service on a plane.
pub(super) type CheckKey = (ServiceName, CheckName, PlaneName);

/// The results of each check.
pub(super) type Probes = BTreeMap<CheckKey, Series>;

/// A probe result, which stands for the time from `from` until the next sample. `from` is halfway
/// between the start of this probe and the start of the previous one.
#[derive(Clone, Copy, Debug)]
struct Sample {
    from: u64,
    /// The duration in milliseconds, or `u32::MAX` if the probe timed out.
    took: u32,
    passed: bool,
    /// Whether the next probe had the same result.
    repeated: bool,
}

/// The results of one check on one plane, in order of time.
#[derive(Clone, Debug, Default)]
pub(super) struct Series {
    samples: Vec<Sample>,
    /// When the newest probe began.
    newest: u64,
}

impl Series {
    /// Adds the result of a probe that began at `began`. Returns whether a sample was added. A
    /// result that equals the previous one shares its sample.
    pub(super) fn add(&mut self, began: u64, result: &ProbeResult) -> bool {
        let took = match result.outcome {
            Err(ProbeFault::NotProbed(_)) => return false,
            // The result of a probe that began later has already been added.
            _ if began < self.newest => return false,
            Err(ProbeFault::TimedOut) => u32::MAX,
            _ => u32::try_from(result.timings.total.as_millis()).unwrap_or(u32::MAX),
        };
        let passed = result.outcome.is_ok();
        let before = std::mem::replace(&mut self.newest, began);
        let from = match self.samples.last_mut() {
            Some(last) if (last.took, last.passed) == (took, passed) => {
                last.repeated = true;
                return false;
            }
            Some(_) => before.midpoint(began),
            None => 0,
        };
        self.samples.push(Sample { from, took, passed, repeated: false });
        true
    }

    /// Returns the reply for a probe that begins at `at`. A probe that timed out is assumed to fail
    /// with any timeout.
    pub(super) fn reply(&self, at: u64) -> ProbeReply {
        let place = self.samples.partition_point(|sample| sample.from <= at).checked_sub(1);
        let Some(sample) = place.map(|place| self.samples[place]) else { return at_once(true) };
        ProbeReply { after: Micros::from(sample.took) * MS, ..at_once(sample.passed) }
    }

    /// Returns the time span that covers all probes that failed or took at least `limit`, or `None`
    /// if there are none.
    pub(super) fn trouble(&self, limit: Duration) -> Option<(u64, u64)> {
        let bad = |sample: &Sample| !sample.passed || u128::from(sample.took) >= limit.as_millis();
        let first = self.samples.iter().find(|it| bad(it))?;
        let last = self.samples.iter().rposition(bad)?;
        Some((first.from, self.samples.get(last + 1).map_or(u64::MAX, |next| next.from)))
    }

    /// Returns the times at which the check failed. A single failure between two successes may be a
    /// lost packet, and counts only if `single` is set.
    pub(super) fn failing(&self, single: bool) -> Spans {
        let mut spans = Vec::new();
        let mut next = 0;
        for run in self.samples.chunk_by(|one, other| one.passed == other.passed) {
            next += run.len();
            if !run[0].passed && (single || run.len() > 1 || run[0].repeated) {
                let to = self.samples.get(next).map_or(u64::MAX, |sample| sample.from);
                spans.push((run[0].from, to));
            }
        }
        spans.into_iter().collect()
    }
}

/// Returns a reply that passes or fails without delay.
pub(super) const fn at_once(passed: bool) -> ProbeReply {
    ProbeReply { after: 0, outcome: if passed { Ok(()) } else { Err(ProbeFault::Refused) } }
}
