//! Measures the latency from an entry's proposal, and from its commit, until it is applied.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use crate::controller::limits;

/// The entries that a leader has proposed in its term and not yet applied. They are applied in the
/// order of their proposals.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Proposals {
    made: u64,
    applied: u64,
    /// The number and time of each pending proposal. Bounded, so some may be missing.
    times: VecDeque<(u64, Moment)>,
}

impl Proposals {
    /// Returns the number of pending proposals that are being measured.
    pub(crate) fn measured(&self) -> usize {
        self.times.len()
    }

    /// Returns the time of the oldest measured proposal.
    pub(crate) fn oldest(&self) -> Option<Moment> {
        self.times.front().map(|(_, at)| *at)
    }

    /// Records a proposal.
    pub(crate) fn made(&mut self, now: Moment) {
        self.made += 1;
        if self.times.len() < limits::PROPOSED {
            self.times.push_back((self.made, now));
        }
    }

    /// Records that the next proposal was applied. Returns its latency, if it was measured.
    pub(crate) fn applied(&mut self, now: Moment) -> Option<Duration> {
        self.applied += 1;
        let (_, at) = self.times.pop_front_if(|(number, _)| *number == self.applied)?;
        Some(now.since(at))
    }
}

/// The entries that a node knows to be committed and has not yet applied.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Committed {
    known: u64,
    /// Commit indexes, each with the time at which it became known. Bounded, so some may be
    /// missing.
    times: VecDeque<(u64, Moment)>,
}

impl Committed {
    /// Records that the log is committed up to `index`.
    pub(crate) fn known(&mut self, index: u64, now: Moment) {
        if index > self.known {
            self.known = index;
            if self.times.len() < limits::PROPOSED {
                self.times.push_back((index, now));
            }
        }
    }

    /// Records that the log is applied up to `index`. Returns how long the oldest commit that this
    /// completes has waited.
    pub(crate) fn applied(&mut self, index: u64, now: Moment) -> Option<Duration> {
        let mut first = None;
        while let Some((_, at)) = self.times.pop_front_if(|(until, _)| *until <= index) {
            first = first.or(Some(at));
        }
        first.map(|at| now.since(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_stay_matched_to_proposals_after_overflow() {
        let most = limits::PROPOSED as u64;
        let mut proposals = Proposals::default();
        for at in 1..=most + 1 {
            proposals.made(Moment::from_micros(at));
            assert_eq!(proposals.times.len() as u64, at.min(most));
        }
        let now = Moment::from_micros(most + 100);
        for at in 1..=most {
            assert_eq!(proposals.applied(now), Some(now.since(Moment::from_micros(at))));
        }
        proposals.made(now);
        assert_eq!(proposals.applied(now), None, "there was no room for its time");
        assert_eq!(proposals.applied(now), Some(Duration::ZERO));
    }

    #[test]
    fn commit_is_measured_until_fully_applied() {
        let [one, two, three] = [1, 2, 3].map(Moment::from_micros);
        let mut committed = Committed::default();
        committed.known(4, one);
        committed.known(4, two);
        committed.known(9, two);
        assert_eq!(committed.applied(3, three), None);
        assert_eq!(committed.applied(4, three), Some(three.since(one)), "known since then");
        assert_eq!(committed.applied(9, three), Some(three.since(two)));
        assert_eq!(committed.applied(12, three), None);
        for index in 10..10 + limits::PROPOSED as u64 + 1 {
            committed.known(index, three);
        }
        assert_eq!(committed.times.len(), limits::PROPOSED);
    }
}
