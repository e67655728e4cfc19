//! The guarantee that a primary's agent gives for one epoch: "a failover loses at most this much".
//!
//! The agent samples the primary's position. A sample is *covered* once the standby has reached
//! it, so every write that was acknowledged before that sample is safe. A guarantee binds the agent
//! from before it is sent until the log has recorded its withdrawal. While it binds, an
//! asynchronous primary must stop within the guaranteed time of the newest covered sample, and a
//! synchronous one must keep waiting for the standby.
//!
//! A group with several stores has one guarantee, which covers each store with its own limit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    ConcernKind, DatabaseRole, DatabaseState, Epoch, MaxLoss, Moment, ServiceName, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::entry::DatabaseEntry;
use super::report::{DatabaseReport, ReplicationReport};
use super::stores::{Store, StoreProgress, StoreReports};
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

/// The progress of one store's standby.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    history: String,
    /// The samples that are not covered yet, oldest first.
    pending: VecDeque<Sample>,
    /// The newest covered sample.
    covered: Option<Sample>,
}

impl Progress {
    fn sample(&mut self, at: Moment, state: &DatabaseState) {
        let Some(position) = state.position else { return };
        if self.history != state.history {
            self.history.clone_from(&state.history);
            self.pending.clear();
        }
        if self.pending.len() >= POSITIONS {
            self.pending = self.pending.iter().copied().step_by(2).collect();
        }
        self.pending.push_back(Sample { at, position, synchronous: state.synchronous });
    }

    fn compare(&mut self, standby: &DatabaseState) {
        let covers = |sample: &mut Sample| {
            standby.role == DatabaseRole::Standby && standby.covers(&self.history, sample.position)
        };
        while let Some(sample) = self.pending.pop_front_if(covers) {
            self.covered = Some(sample);
        }
    }

    fn for_successor(&self) -> Self {
        let covered = self.covered.map(|sample| Sample { synchronous: false, ..sample });
        Self { history: self.history.clone(), pending: VecDeque::new(), covered }
    }

    fn age(&self, now: Moment) -> Duration {
        self.covered.map_or(Duration::MAX, |covered| now.since(covered.at))
    }

    fn report(&self, max_loss: MaxLoss, now: Moment) -> StoreProgress {
        let newest = self.pending.back().or(self.covered.as_ref());
        let lag = newest.zip(self.covered).map(|(newest, covered)| newest.at.since(covered.at));
        StoreProgress {
            max_loss,
            history: self.history.clone(),
            position: self.covered.map_or(0, |covered| covered.position),
            lag_ms: lag.map(whole_ms),
            age_ms: self.covered.map(|covered| whole_ms(now.since(covered.at))),
        }
    }
}

/// A store after the group's first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct OtherStore {
    /// It changes only while no guarantee binds.
    max_loss: MaxLoss,
    progress: Progress,
}

/// Tracks the standby's progress during one epoch of the primary, and decides on the guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Guarantor {
    epoch: Epoch,
    #[serde(flatten)]
    first: Progress,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    others: BTreeMap<ServiceName, OtherStore>,
    guarantee: Guarantee,
    /// Whether the primary, or the standby, last had a concern of the kind `loss`.
    #[serde(default)]
    primary_loses: bool,
    #[serde(default)]
    standby_loses: bool,
}

impl Guarantor {
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self {
            epoch,
            first: Progress::default(),
            others: BTreeMap::new(),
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
        let mut next = Self { first: self.first.for_successor(), ..Self::new(self.epoch) };
        (next.primary_loses, next.standby_loses) = (self.primary_loses, self.standby_loses);
        for (name, OtherStore { max_loss, progress }) in &self.others {
            next.others.insert(
                name.clone(),
                OtherStore { max_loss: *max_loss, progress: progress.for_successor() },
            );
        }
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
        let Some(limit) = self.binding().filter(|_| !mutants::active(Mutant::M122DeadlineIgnored))
        else {
            return Moment::NEVER;
        };
        let ends = self.stores(limit).filter_map(|(limit, progress)| match limit {
            MaxLoss::AtMost(span) => Some(progress.covered?.at + span),
            MaxLoss::None => None,
        });
        ends.min().unwrap_or(Moment::NEVER)
    }

    /// Returns the limit and the progress of each store. `first` is the limit of the first.
    fn stores(&self, first: MaxLoss) -> impl Iterator<Item = (MaxLoss, &Progress)> {
        [(first, &self.first)]
            .into_iter()
            .chain(self.others.values().map(|it| (it.max_loss, &it.progress)))
    }

    /// Records the state of the primary, which was read after `at`.
    pub(crate) fn sample(&mut self, at: Moment, state: &DatabaseState, stores: &StoreReports) {
        self.primary_loses = state.concern(ConcernKind::Loss).is_some();
        if state.position.is_some() && !state.synchronous {
            self.commits_may_not_wait();
        }
        self.first.sample(at, state);
        for (name, other) in &mut self.others {
            stores.get(name).into_iter().for_each(|it| other.progress.sample(at, &it.state));
        }
    }

    /// Records that the primary may acknowledge commits without the standby from now on.
    pub(crate) fn commits_may_not_wait(&mut self) {
        let Progress { pending, covered, .. } = &mut self.first;
        pending.iter_mut().chain(covered).for_each(|it| it.synchronous = false);
    }

    /// Records the state of the standby.
    pub(crate) fn compare(&mut self, standby: &DatabaseState, stores: &StoreReports) {
        if standby.role != DatabaseRole::Standby {
            return;
        }
        self.standby_loses = standby.concern(ConcernKind::Loss).is_some();
        self.first.compare(standby);
        for (name, other) in &mut self.others {
            stores.get(name).into_iter().for_each(|it| other.progress.compare(&it.state));
        }
    }

    const fn is_partial(&self) -> bool {
        self.primary_loses || self.standby_loses
    }

    /// Returns the age of the newest covered sample at which the guarantee is withdrawn. If
    /// `max_loss` allows, the controllers then have a whole `lease` to record the withdrawal.
    fn patience(max_loss: MaxLoss, lease: Duration) -> Duration {
        max_loss.span().saturating_sub(lease).max(TIMEOUT_MIN)
    }

    /// Returns whether the standby is close enough for a new guarantee. The limit is below
    /// `patience`, so that a steady lag does not make the guarantee come and go.
    fn is_close(&self, max_loss: MaxLoss, lease: Duration, now: Moment) -> bool {
        self.stores(max_loss).all(|(limit, it)| it.age(now) <= Self::patience(limit, lease) * 2 / 3)
    }

    fn keeps_up(&self, max_loss: MaxLoss, lease: Duration, now: Moment) -> bool {
        self.stores(max_loss).all(|(limit, it)| it.age(now) < Self::patience(limit, lease))
    }

    /// Adopts the further stores of the cluster file, unless a guarantee binds that was given for others.
    /// Returns whether it has them.
    fn adopt(&mut self, others: &BTreeMap<ServiceName, Store>) -> bool {
        let wanted = others.iter().map(|(name, it)| (name, it.max_loss));
        if self
            .others
            .iter()
            .map(|(name, it)| (name, it.max_loss))
            .eq(others.iter().map(|(name, it)| (name, it.max_loss)))
        {
            return true;
        }
        if self.binding().is_none() {
            let mut known = std::mem::take(&mut self.others);
            for (name, max_loss) in wanted {
                let progress = known.remove(name).map(|it| it.progress).unwrap_or_default();
                self.others.insert(name.clone(), OtherStore { max_loss, progress });
            }
        }
        self.binding().is_none()
    }

    /// Gives or withdraws the guarantee of a running primary. `seq` is that of the last report.
    pub(crate) fn review(
        &mut self,
        database: &DatabaseEntry,
        lease: Duration,
        seq: u64,
        now: Moment,
    ) {
        let max_loss = database.max_loss;
        let waits = self.first.covered.is_some_and(|covered| covered.synchronous);
        let possible = self.adopt(&database.others)
            && (max_loss != MaxLoss::None || waits)
            && !self.is_partial();
        if let Guarantee::Given(limit) = self.guarantee {
            if limit != max_loss || !possible || !self.keeps_up(limit, lease, now) {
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
        let keeps_up = waits && self.keeps_up(max_loss, lease, now);
        max_loss == MaxLoss::None && (keeps_up || self.is_close(max_loss, lease, now))
    }

    pub(crate) fn report(&self, now: Moment) -> ReplicationReport {
        let StoreProgress { history, position, lag_ms, age_ms, .. } =
            self.first.report(MaxLoss::None, now);
        ReplicationReport {
            epoch: self.epoch,
            guarantee: match self.guarantee {
                Guarantee::Given(limit) => Some(limit),
                Guarantee::None | Guarantee::Withdrawn { .. } => None,
            },
            history,
            position,
            lag_ms,
            age_ms,
            is_partial: self.is_partial(),
        }
    }

    /// Returns the progress of a further store.
    pub(crate) fn report_on(&self, store: &ServiceName, now: Moment) -> Option<StoreProgress> {
        self.others.get(store).map(|it| it.progress.report(it.max_loss, now))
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
            guarantor.sample(Moment::from_micros(position), &state, &StoreReports::new());
            assert!(guarantor.first.pending.len() <= POSITIONS);
        }
    }

    #[test]
    fn concern_about_loss_on_the_primary_alone_is_reported() {
        let mut guarantor = Guarantor::new(Epoch { generation: 1, counter: 1 });
        let concerns = vec![biplane_model::Concern::new(ConcernKind::Loss, "a filter", "")];
        guarantor.sample(
            Moment::ZERO,
            &DatabaseState { concerns, ..DatabaseState::default() },
            &StoreReports::new(),
        );
        assert!(guarantor.report(Moment::ZERO).is_partial);
    }
}
