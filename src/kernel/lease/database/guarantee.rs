//! The guarantee that a primary's agent gives for one epoch: "a failover loses at most this much".
//!
//! The agent samples the primary's position. A sample is *covered* once the standby has reached
//! it, so every write that was acknowledged before that sample is safe. A guarantee binds the agent
//! from before it is sent until the log has recorded its withdrawal. While it binds, an
//! asynchronous primary must stop within the guaranteed time of the newest covered sample, and a
//! synchronous one must keep waiting for the standby.
//!
//! Only a primary that is seen to write ahead of its standby withdraws the guarantee. One that cannot be
//! read keeps it, and so stops in time.
//!
//! A group with several stores has one guarantee, which covers each store with its own limit. Files are
//! synchronous while gateways' responses wait for a copy.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    ConcernKind, DatabaseRole, DatabaseState, EngineKind, Epoch, MaxLoss, Moment, ServiceName,
    whole_ms,
};
use serde::{Deserialize, Serialize};

use super::entry::DatabaseEntry;
use super::report::{DatabaseReport, ReplicationReport};
use super::stores::{StoreProgress, StoreReport, StoreReports};
use crate::lease::Terms;
use crate::lease::limits::POSITIONS;

/// The shortest time without a covered sample after which a guarantee is withdrawn. With a healthy
/// standby, the newest covered sample is up to three polls and a round trip old.
const TIMEOUT_MIN: Duration = Duration::from_millis(1_500);

/// The same for synchronous files, whose copies take longer. One large upload holds up other users for this long.
const FILES_TIMEOUT: Duration = Duration::from_secs(3);

/// The limit for the writes to synchronous files that pass no gateway, such as those of jobs.
const UNCONFIRMED_LOSS: Duration = Duration::from_mins(1);

/// Time for which a new primary's commits wait for the old one. That has to start as a standby, which takes over a second.
const FIRST_STANDBY_WITHIN: Duration = Duration::from_secs(3);

/// Time for which an advance of the standby shows that the primary works: a few polls.
const WRITES_SEEN_FOR: Duration = Duration::from_millis(750);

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

/// The stores of a primary that wait for the standby at each commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CommitMode {
    /// None does.
    #[default]
    Alone,
    /// Exactly those that may lose nothing.
    Waiting,
    /// Others, as after a change of `max_loss` or a step that has failed in one store.
    Mixed,
}

impl CommitMode {
    pub(crate) fn of(
        database: &DatabaseEntry,
        first: &DatabaseState,
        stores: &StoreReports,
    ) -> Self {
        let others = database.others.iter().map(|(name, store)| {
            (store.max_loss, stores.get(name).is_some_and(|it| it.state.synchronous))
        });
        let mut all = [(database.max_loss, first.synchronous)].into_iter().chain(others);
        if !all.clone().any(|(_, waits)| waits) {
            return Self::Alone;
        }
        if all.all(|(limit, waits)| waits == (limit == MaxLoss::None)) {
            return Self::Waiting;
        }
        Self::Mixed
    }
}

/// The progress of one store's standby.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    history: String,
    /// The samples that are not covered yet, oldest first.
    pending: VecDeque<Sample>,
    /// The newest covered sample.
    covered: Option<Sample>,
    /// The standby's last position, and the time at which it was first seen there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    standby: Option<Advance>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_files: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Advance {
    position: u64,
    at: Moment,
}

impl Progress {
    fn sample(&mut self, at: Moment, state: &DatabaseState, synchronous: bool) {
        let Some(position) = state.position else { return };
        if self.history != state.history {
            self.history.clone_from(&state.history);
            self.pending.clear();
            self.standby = None;
        }
        if self.pending.len() >= POSITIONS {
            self.pending = self.pending.iter().copied().step_by(2).collect();
        }
        self.pending.push_back(Sample { at, position, synchronous });
    }

    fn compare(&mut self, standby: &DatabaseState, now: Moment) {
        let follows = standby.role == DatabaseRole::Standby && standby.covers(&self.history, 0);
        if let Some(position) = standby.position.filter(|_| follows) {
            self.reach(position, now);
        }
    }

    /// Records that the standby has this history up to `position`.
    fn reach(&mut self, position: u64, now: Moment) {
        if self.standby.is_none_or(|last| last.position < position) {
            self.standby = Some(Advance { position, at: now });
        }
        while let Some(sample) = self.pending.pop_front_if(|it| it.position <= position) {
            self.covered = Some(sample);
        }
    }

    fn for_successor(&self) -> Self {
        let covered = self.covered.map(|sample| Sample { synchronous: false, ..sample });
        Self { history: self.history.clone(), covered, is_files: self.is_files, ..Self::default() }
    }

    fn forget_waiting(&mut self) {
        self.pending.iter_mut().chain(&mut self.covered).for_each(|it| it.synchronous = false);
    }

    /// Returns the age of the newest covered sample at which the guarantee is withdrawn.
    fn patience(&self, max_loss: MaxLoss, lease: Duration) -> Duration {
        if self.is_files && max_loss == MaxLoss::None {
            return FILES_TIMEOUT;
        }
        Guarantor::patience(max_loss, lease)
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
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_ended: bool,
    /// A time before the first write under this lease, if the other plane has all earlier ones. It stands in
    /// for a covered sample until there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    began: Option<Moment>,
    /// Whether every commit has waited for the standby since `began`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    began_synchronous: bool,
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
            has_ended: false,
            began: None,
            began_synchronous: false,
            primary_loses: false,
            standby_loses: false,
        }
    }

    /// Creates a guarantee without measurements, which vouches that a stopped server has kept `bound`.
    pub(crate) fn vouching(epoch: Epoch, bound: MaxLoss) -> Self {
        Self { guarantee: Guarantee::Given(bound), ..Self::new(epoch) }
    }

    /// Creates the guarantee that a lease carries before its standby follows. Nothing is written before `now`.
    pub(crate) fn beginning(epoch: Epoch, database: &DatabaseEntry, now: Moment) -> Self {
        let mut first = Self::new(epoch);
        first.adopt(database);
        first.began_synchronous = database.has_synchronous_store();
        Self { guarantee: Guarantee::Given(database.max_loss), began: Some(now), ..first }
    }

    /// Returns whether a new primary could keep `max_loss` without a standby, for as long as the controllers
    /// need to record its withdrawal. Otherwise each failover would stop it again.
    pub(crate) fn can_begin_with(max_loss: MaxLoss, terms: &Terms) -> bool {
        max_loss.span() >= Self::patience(max_loss, terms.lease) + terms.lease / 2 + terms.stop
    }

    /// Returns whether commits wait for a standby that has yet to follow.
    pub(crate) const fn awaits_first_standby(&self) -> bool {
        self.began_synchronous && self.first.covered.is_none()
    }

    /// Records that this lease has allowed no write before `at`.
    pub(crate) fn unwritten_at(&mut self, at: Moment) {
        self.began = self.began.map(|began| began.max(at));
    }

    pub(crate) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the state for the agent's next process. That process cannot know which reports
    /// reached the log, so it starts with a withdrawal.
    pub(crate) fn for_successor(&self, max_loss: MaxLoss) -> Self {
        let mut next = Self { first: self.first.for_successor(), ..Self::new(self.epoch) };
        next.began = self.began;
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
        if self.has_ended {
            (next.guarantee, next.has_ended) = (Guarantee::None, true);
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

    /// Returns whether the log is known to hold no guarantee for this epoch.
    pub(crate) const fn has_ended(&self) -> bool {
        self.has_ended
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
            MaxLoss::AtMost(span) => Some(self.safe_until(progress)? + span),
            MaxLoss::None if progress.is_files => {
                Some(self.safe_until(progress)? + UNCONFIRMED_LOSS)
            }
            MaxLoss::None => None,
        });
        ends.min().unwrap_or(Moment::NEVER)
    }

    /// Returns the time before which the other plane has all writes of a store.
    fn safe_until(&self, progress: &Progress) -> Option<Moment> {
        progress.covered.map(|it| it.at).or(self.began)
    }

    /// Returns the limit and the progress of each store. `first` is the limit of the first.
    fn stores(&self, first: MaxLoss) -> impl Iterator<Item = (MaxLoss, &Progress)> {
        [(first, &self.first)]
            .into_iter()
            .chain(self.others.values().map(|it| (it.max_loss, &it.progress)))
    }

    /// Records the state of the primary, which was read after `at`. `all_wait` is whether exactly those
    /// stores wait for the standby that may lose nothing.
    pub(crate) fn sample(
        &mut self,
        at: Moment,
        state: &DatabaseState,
        stores: &StoreReports,
        all_wait: bool,
    ) {
        self.primary_loses = state.concern(ConcernKind::Loss).is_some();
        if state.position.is_some() && !all_wait {
            self.commits_may_not_wait();
        }
        self.first.sample(at, state, all_wait && state.synchronous);
        for (name, other) in &mut self.others {
            let Some(StoreReport { state, .. }) = stores.get(name) else { continue };
            other.progress.sample(at, state, all_wait && state.synchronous);
        }
    }

    /// Records that the primary may acknowledge commits without the standby from now on.
    pub(crate) fn commits_may_not_wait(&mut self) {
        self.began_synchronous = false;
        self.first.forget_waiting();
        self.others.values_mut().for_each(|it| it.progress.forget_waiting());
    }

    /// Records the position that the standby has confirmed to the primary itself, which the agents need not talk for.
    pub(crate) fn confirm(&mut self, position: u64, now: Moment) {
        self.first.reach(position, now);
    }

    /// Records the state of the standby.
    pub(crate) fn compare(&mut self, standby: &DatabaseState, stores: &StoreReports, now: Moment) {
        if standby.role != DatabaseRole::Standby {
            return;
        }
        self.standby_loses = standby.concern(ConcernKind::Loss).is_some();
        self.first.compare(standby, now);
        for (name, other) in &mut self.others {
            stores.get(name).into_iter().for_each(|it| other.progress.compare(&it.state, now));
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
        self.stores(max_loss).all(|(limit, it)| it.age(now) <= it.patience(limit, lease) * 2 / 3)
    }

    pub(crate) fn keeps_up(&self, max_loss: MaxLoss, lease: Duration, now: Moment) -> bool {
        // The first samples that the standby covers are as old as its start was long.
        let is_new = self.began_synchronous
            && self.began.is_some_and(|at| now.since(at) < FIRST_STANDBY_WITHIN);
        self.stores(max_loss).all(|(limit, it)| {
            (is_new && limit == MaxLoss::None)
                || self.safe_until(it).is_some_and(|at| now.since(at) < it.patience(limit, lease))
        })
    }

    /// Returns whether the standby still receives writes. A primary that cannot be read is then only busy.
    pub(crate) fn sees_writes(&self, now: Moment) -> bool {
        self.first.standby.is_some_and(|it| now.since(it.at) < WRITES_SEEN_FOR)
    }

    /// Adopts the further stores of the cluster file, unless a guarantee binds that was given for others.
    /// Returns whether it has them.
    fn adopt(&mut self, database: &DatabaseEntry) -> bool {
        self.first.is_files = database.engine == EngineKind::Files;
        let known = self.others.iter().map(|(name, it)| (name, it.max_loss));
        if known.eq(database.others.iter().map(|(name, it)| (name, it.max_loss))) {
            return true;
        }
        if self.binding().is_some() {
            return false;
        }
        let mut known = std::mem::take(&mut self.others);
        for (name, store) in &database.others {
            let mut progress = known.remove(name).map(|it| it.progress).unwrap_or_default();
            progress.is_files = store.engine == EngineKind::Files;
            self.others.insert(name.clone(), OtherStore { max_loss: store.max_loss, progress });
        }
        true
    }

    /// Returns the progress of the stores that may lose nothing. `first` is the limit of the first store.
    fn synchronous_stores(&self, first: MaxLoss) -> impl Iterator<Item = &Progress> {
        self.stores(first).filter(|(limit, _)| *limit == MaxLoss::None).map(|(_, it)| it)
    }

    /// Gives or withdraws the guarantee of a running primary. `seq` is that of the last report.
    pub(crate) fn review(
        &mut self,
        database: &DatabaseEntry,
        lease: Duration,
        seq: u64,
        may_give: bool,
        now: Moment,
    ) {
        let max_loss = database.max_loss;
        let has_stores = self.adopt(database);
        let waits = |it: &Progress| it.covered.map_or(self.began_synchronous, |it| it.synchronous);
        let possible =
            has_stores && self.synchronous_stores(max_loss).all(waits) && !self.is_partial();
        if let Guarantee::Given(limit) = self.guarantee {
            if limit != max_loss || !possible || !self.keeps_up(limit, lease, now) {
                self.withdraw(seq);
            }
        } else if possible
            && may_give
            && self.is_close(max_loss, lease, now)
            && self.binding().is_none_or(|limit| limit == max_loss)
        {
            (self.guarantee, self.has_ended) = (Guarantee::Given(max_loss), false);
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
        let is_last_word = match self.guarantee {
            Guarantee::None => true,
            Guarantee::Withdrawn { after, .. } => report.seq > after,
            Guarantee::Given(_) => false,
        };
        if is_last_word && report.replication.as_ref().is_some_and(withdraws) {
            (self.guarantee, self.has_ended) = (Guarantee::None, true);
        }
    }

    /// Returns whether the stores that may lose nothing should wait for the standby at each commit.
    pub(crate) fn wants_synchronous(
        &self,
        database: &DatabaseEntry,
        lease: Duration,
        mode: CommitMode,
        now: Moment,
    ) -> bool {
        let is_relied_on =
            self.binding().is_some_and(|it| self.synchronous_stores(it).next().is_some());
        if mode != CommitMode::Alone && is_relied_on {
            return true;
        }
        // All are released, and the right ones then begin anew.
        if mode == CommitMode::Mixed || !database.has_synchronous_store() {
            return false;
        }
        let keeps_up = mode == CommitMode::Waiting
            && self.first.covered.is_some()
            && self.keeps_up(database.max_loss, lease, now);
        keeps_up || self.is_close(database.max_loss, lease, now)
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
            guarantor.sample(Moment::from_micros(position), &state, &StoreReports::new(), false);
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
            false,
        );
        assert!(guarantor.report(Moment::ZERO).is_partial);
    }
}
