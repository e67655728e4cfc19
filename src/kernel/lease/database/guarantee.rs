//! The guarantee that a primary's agent gives for one epoch: "a failover loses at most this much".
//!
//! The agent samples the primary's position. A sample is *covered* once the standby has reached
//! it, so every write that was acknowledged before that sample is safe. A guarantee binds the agent
//! from before it is sent until the log has recorded its withdrawal. While it binds, an
//! asynchronous primary must stop within the guaranteed time of the newest covered sample, and a
//! synchronous one must keep waiting for the standby.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{ConcernKind, DatabaseRole, DatabaseState, Epoch, MaxLoss, Moment, whole_ms};
use serde::{Deserialize, Serialize};

use super::report::{DatabaseReport, ReplicationReport};
use crate::lease::limits::POSITIONS;

/// The shortest time without a covered sample after which a guarantee is withdrawn. With a healthy
/// standby, the newest covered sample is up to three polls and a round trip old.
const TIMEOUT_MIN: Duration = Duration::from_millis(1_500);

/// A position of the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Sample {
    /// A time before the position was read.
    at: Moment,
    position: u64,
    /// Whether commits have waited for the standby ever since.
    synchronous: bool,
}

/// The guarantee that the log may hold for this epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Guarantee {
    None,
    Given(MaxLoss),
    /// Still binding, until the log accepts a report whose `seq` is greater than `after`.
    Withdrawn {
        limit: MaxLoss,
        after: u64,
    },
}

/// Tracks the standby's progress during one epoch of the primary, and decides on the guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Guarantor {
    epoch: Epoch,
    history: String,
    /// The samples that are not covered yet, oldest first.
    pending: VecDeque<Sample>,
    /// The newest covered sample.
    covered: Option<Sample>,
    guarantee: Guarantee,
    /// Whether the primary, or the standby, last had a concern of the kind `loss`.
    #[serde(default)]
    primary_loses: bool,
    #[serde(default)]
    standby_loses: bool,
}

impl Guarantor {
    pub(crate) const fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            history: String::new(),
            pending: VecDeque::new(),
            covered: None,
            guarantee: Guarantee::None,
            primary_loses: false,
            standby_loses: false,
        }
    }

    /// Creates a guarantee without measurements, which vouches that a stopped server has kept `bound`.
    pub(crate) fn vouching(epoch: Epoch, bound: MaxLoss) -> Self {
        Self { guarantee: Guarantee::Given(bound), ..Self::new(epoch) }
    }

    pub(crate) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the state for the agent's next process. That process cannot know which reports
    /// reached the log, so it starts with a withdrawal.
    pub(crate) fn for_successor(&self, max_loss: MaxLoss) -> Self {
        let mut next = Self { history: self.history.clone(), ..Self::new(self.epoch) };
        (next.primary_loses, next.standby_loses) = (self.primary_loses, self.standby_loses);
        next.covered = self.covered.map(|sample| Sample { synchronous: false, ..sample });
        let synchronous = (max_loss == MaxLoss::None).then_some(MaxLoss::None);
        if let Some(limit) = self.binding().or(synchronous) {
            next.guarantee = Guarantee::Withdrawn { limit, after: 0 };
        }
        next
    }

    /// Returns the limit that the log may be relying on.
    pub(crate) const fn binding(&self) -> Option<MaxLoss> {
        match self.guarantee {
            Guarantee::None => None,
            Guarantee::Given(limit) | Guarantee::Withdrawn { limit, .. } => Some(limit),
        }
    }

    pub(crate) const fn is_withdrawing(&self) -> bool {
        matches!(self.guarantee, Guarantee::Withdrawn { .. })
    }

    /// Returns the time by which the primary must have stopped to keep the guarantee.
    pub(crate) fn deadline(&self) -> Moment {
        match (self.binding(), self.covered) {
            (Some(MaxLoss::AtMost(span)), Some(covered))
                if !mutants::active(Mutant::M122DeadlineIgnored) =>
            {
                covered.at + span
            }
            _ => Moment::NEVER,
        }
    }

    /// Records the state of the primary, which was read after `at`.
    pub(crate) fn sample(&mut self, at: Moment, state: &DatabaseState) {
        self.primary_loses = state.concern(ConcernKind::Loss).is_some();
        let Some(position) = state.position else { return };
        if self.history != state.history {
            self.history.clone_from(&state.history);
            self.pending.clear();
        }
        if !state.synchronous {
            self.commits_may_not_wait();
        }
        if self.pending.len() >= POSITIONS {
            self.pending = self.pending.iter().copied().step_by(2).collect();
        }
        self.pending.push_back(Sample { at, position, synchronous: state.synchronous });
    }

    /// Records that the primary may acknowledge commits without the standby from now on.
    pub(crate) fn commits_may_not_wait(&mut self) {
        self.pending.iter_mut().chain(&mut self.covered).for_each(|it| it.synchronous = false);
    }

    /// Records the state of the standby.
    pub(crate) fn compare(&mut self, standby: &DatabaseState) {
        if standby.role != DatabaseRole::Standby {
            return;
        }
        self.standby_loses = standby.concern(ConcernKind::Loss).is_some();
        let covers = |sample: &mut Sample| standby.covers(&self.history, sample.position);
        while let Some(sample) = self.pending.pop_front_if(covers) {
            self.covered = Some(sample);
        }
    }

    const fn is_partial(&self) -> bool {
        self.primary_loses || self.standby_loses
    }

    fn age(&self, now: Moment) -> Duration {
        self.covered.map_or(Duration::MAX, |covered| now.since(covered.at))
    }

    /// Returns the age of the newest covered sample at which the guarantee is withdrawn. If
    /// `max_loss` allows, the controllers then have a whole `lease` to record the withdrawal.
    fn patience(max_loss: MaxLoss, lease: Duration) -> Duration {
        max_loss.span().saturating_sub(lease).max(TIMEOUT_MIN)
    }

    /// Returns whether the standby is close enough for a new guarantee. The limit is below
    /// `patience`, so that a steady lag does not make the guarantee come and go.
    fn is_close(&self, max_loss: MaxLoss, lease: Duration, now: Moment) -> bool {
        self.age(now) <= Self::patience(max_loss, lease) * 2 / 3
    }

    /// Gives or withdraws the guarantee of a running primary. `seq` is that of the last report.
    pub(crate) fn review(&mut self, max_loss: MaxLoss, lease: Duration, seq: u64, now: Moment) {
        let waits = self.covered.is_some_and(|covered| covered.synchronous);
        let possible = (max_loss != MaxLoss::None || waits) && !self.is_partial();
        if let Guarantee::Given(limit) = self.guarantee {
            if limit != max_loss || !possible || self.age(now) >= Self::patience(limit, lease) {
                self.withdraw(seq);
            }
        } else if possible
            && self.is_close(max_loss, lease, now)
            && self.binding().is_none_or(|limit| limit == max_loss)
        {
            self.guarantee = Guarantee::Given(max_loss);
        }
    }

    /// Begins to withdraw the guarantee. `seq` is that of the last report.
    pub(crate) fn withdraw(&mut self, seq: u64) {
        if let Guarantee::Given(limit) = self.guarantee {
            self.guarantee = Guarantee::Withdrawn { limit, after: seq };
            if mutants::active(Mutant::M123WithdrawnUnlogged) {
                self.guarantee = Guarantee::None;
            }
        }
    }

    /// Records that the log has accepted `report`.
    pub(crate) fn accepted(&mut self, report: &DatabaseReport) {
        let withdraws = |it: &ReplicationReport| it.epoch == self.epoch && it.guarantee.is_none();
        if let Guarantee::Withdrawn { after, .. } = self.guarantee
            && report.seq > after
            && report.replication.as_ref().is_some_and(withdraws)
        {
            self.guarantee = Guarantee::None;
        }
    }

    /// Returns whether the primary should wait for the standby at each commit. `waits` is whether
    /// it does now.
    pub(crate) fn wants_synchronous(
        &self,
        max_loss: MaxLoss,
        lease: Duration,
        waits: bool,
        now: Moment,
    ) -> bool {
        if waits && self.binding() == Some(MaxLoss::None) {
            return true;
        }
        let keeps_up = waits && self.age(now) < Self::patience(max_loss, lease);
        max_loss == MaxLoss::None && (keeps_up || self.is_close(max_loss, lease, now))
    }

    pub(crate) fn report(&self, now: Moment) -> ReplicationReport {
        let newest = self.pending.back().or(self.covered.as_ref());
        let lag = newest.zip(self.covered).map(|(newest, covered)| newest.at.since(covered.at));
        ReplicationReport {
            epoch: self.epoch,
            guarantee: match self.guarantee {
                Guarantee::Given(limit) => Some(limit),
                Guarantee::None | Guarantee::Withdrawn { .. } => None,
            },
            history: self.history.clone(),
            position: self.covered.map_or(0, |covered| covered.position),
            lag_ms: lag.map(whole_ms),
            age_ms: self.covered.map(|covered| whole_ms(now.since(covered.at))),
            is_partial: self.is_partial(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_that_the_standby_lacks_are_bounded() {
        let mut guarantor = Guarantor::new(Epoch { generation: 1, counter: 1 });
        for position in 0..3 * POSITIONS as u64 {
            let state = DatabaseState { position: Some(position), ..DatabaseState::default() };
            guarantor.sample(Moment::from_micros(position), &state);
            assert!(guarantor.pending.len() <= POSITIONS);
        }
    }

    #[test]
    fn concern_about_loss_on_the_primary_alone_is_reported() {
        let mut guarantor = Guarantor::new(Epoch { generation: 1, counter: 1 });
        let concerns = vec![biplane_model::Concern::new(ConcernKind::Loss, "a filter", "")];
        guarantor.sample(Moment::ZERO, &DatabaseState { concerns, ..DatabaseState::default() });
        assert!(guarantor.report(Moment::ZERO).is_partial);
    }
}
