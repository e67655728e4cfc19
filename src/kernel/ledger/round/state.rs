//! The stored forms of reports, confirmation rounds (questions) and health votes (ballots).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    GroupName, Incarnation, LedgerTime, MemberId, QuestionId, Reason, ServiceName, StatePair,
    WallTime,
};
use serde::{Deserialize, Serialize};

use crate::health::{Service, Verdict};
use crate::ledger::store::store;
use crate::ledger::{Cluster, limits};

/// The replicated state of one observer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverState {
    /// The incarnation of the observer's process.
    pub incarnation: Incarnation,
    /// The sequence number of its last applied report or health vote.
    pub seq: u64,
    /// Whether the observer is unreachable.
    pub lost: bool,
    /// Whether the observer cannot reach other sites.
    pub isolated: bool,
    /// The reported state of each service.
    pub states: Arc<BTreeMap<ServiceName, StatePair>>,
}

/// One observer's health vote in one confirmation round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// The incarnation of the observer's process.
    pub incarnation: Incarnation,
    /// The sequence number of the vote's last update.
    pub seq: u64,
    /// Whether the observer cannot reach other sites.
    pub isolated: bool,
    /// The observer's vote on each service.
    pub states: BTreeMap<ServiceName, StatePair>,
}

/// A confirmation round and its health votes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    pub groups: Arc<BTreeSet<GroupName>>,
    /// The configuration version that the round refers to.
    pub config: u64,
    /// The time at which the round was opened.
    pub asked_at: LedgerTime,
    /// The same moment in cluster time.
    #[serde(default)]
    pub asked_wall: WallTime,
    /// The end of the round's window.
    pub until: LedgerTime,
    /// The leader's reason for opening the round.
    pub why: Reason,
    /// Whether the round still accepts votes.
    pub open: bool,
    /// The health votes, by observer.
    pub ballots: BTreeMap<MemberId, Arc<Ballot>>,
}

/// The recorded verdict of one service on one plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordedVerdict {
    pub(super) is: Verdict,
    /// The time of the last change. `None` if that was before the ruleset that records it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<WallTime>,
    /// Number of changes since the verdict was last stable.
    pub(super) changes: u8,
}

store! {
    /// The observers' reports and health votes.
    VoteStore {
        pub(super) observers: BTreeMap<MemberId, ObserverState>,
        /// The times at which each service went down, by plane.
        pub(super) flaps: Arc<BTreeMap<ServiceName, [Vec<LedgerTime>; 2]>>,
        /// The verdicts of each service that has had one, for each plane. Since ruleset 10.
        pub(super) standing: Arc<BTreeMap<ServiceName, [RecordedVerdict; 2]>>,
        pub(super) questions: Arc<BTreeMap<QuestionId, Arc<Question>>>,
        /// The open confirmation rounds, oldest first. Derived from `questions`.
        pub(super) open: Vec<QuestionId>,
    }
}

impl VoteStore {
    /// Returns whether this (incarnation, seq) is newer than the observer's last applied message.
    pub(super) fn is_newer_message(&self, observer: MemberId, word: (Incarnation, u64)) -> bool {
        self.observers.get(&observer).is_none_or(|state| word > (state.incarnation, state.seq))
    }

    pub(super) fn round_mut(&mut self, id: QuestionId) -> Option<&mut Question> {
        // Check first, so that a miss does not copy the map that the last published state shares.
        self.questions.contains_key(&id).then_some(())?;
        Arc::make_mut(&mut self.questions).get_mut(&id).map(Arc::make_mut)
    }

    pub(super) fn vote_states(
        &self,
        round: QuestionId,
        observer: MemberId,
        service: &ServiceName,
    ) -> Option<StatePair> {
        let of = |id: QuestionId| {
            let vote = self.questions.get(&id)?.ballots.get(&observer)?;
            (!vote.isolated).then(|| vote.states.get(service)).flatten()
        };
        let mut pair = of(round);
        if pair.is_none() && mutants::active(Mutant::M46OldBallotCounted) {
            pair = self.questions.keys().rev().find_map(|id| of(*id));
        }
        pair.copied()
    }

    /// Rebuilds the list of open confirmation rounds after a snapshot was read.
    pub(crate) fn index_open(&mut self) {
        let open = self.questions.iter().filter(|(_, round)| round.open);
        self.open = open.map(|(id, _)| *id).collect();
    }

    /// Drops the oldest closed confirmation rounds beyond the limit.
    pub(crate) fn forget_old(&mut self) {
        while self.questions.len() > limits::QUESTIONS_KEPT {
            let Some(oldest) = self.questions.iter().find(|(_, q)| !q.open).map(|(id, _)| *id)
            else {
                break;
            };
            Arc::make_mut(&mut self.questions).remove(&oldest);
        }
    }

    pub(crate) fn forget_observers(&mut self, old: &Cluster, new: &Cluster) {
        // Drop the reports of an observer that was removed, or whose id belongs to a different
        // observer.
        self.observers.retain(|id, _| new.is_observer(*id) && new.name_of(*id) == old.name_of(*id));
    }

    /// Drops the reports and flaps of services whose checks changed, because results of other
    /// checks do not apply.
    pub(crate) fn forget_services(&mut self, old: &Cluster, new: &Cluster) {
        let seen = |service: &Service| (service.checks.clone(), service.require);
        let same = |name: &ServiceName| {
            let both = old.services.get(name).zip(new.services.get(name));
            both.is_some_and(|(old, new)| seen(old) == seen(new))
        };
        let others: BTreeSet<ServiceName> =
            old.services.keys().filter(|name| !same(name)).cloned().collect();
        if others.is_empty() {
            return;
        }
        for observer in self.observers.values_mut() {
            Arc::make_mut(&mut observer.states).retain(|name, _| !others.contains(name));
        }
        Arc::make_mut(&mut self.flaps).retain(|name, _| !others.contains(name));
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct RoundKey(pub(super) ());
