//! Reports, questions and ballots, as the ledger keeps them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{
    GroupName, Incarnation, LedgerTime, MemberId, QuestionId, Reason, ServiceName, StatePair,
    WallTime,
};
use crate::health::{Service, Verdict};
use crate::ledger::store::store;
use crate::ledger::{Cluster, limits};
use crate::mutants::{self, Mutant};

/// What the cluster has heard of one observer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverState {
    /// Its process.
    pub incarnation: Incarnation,
    /// The last word of it that counts.
    pub seq: u64,
    /// Whether it fell silent.
    pub lost: bool,
    /// Whether it cannot reach other sites.
    pub isolated: bool,
    /// Its reports.
    pub states: Arc<BTreeMap<ServiceName, StatePair>>,
}

/// One observer's answer to one question.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// Its process.
    pub incarnation: Incarnation,
    /// Which of its words.
    pub seq: u64,
    /// Whether it cannot reach other sites.
    pub isolated: bool,
    /// Its states.
    pub states: BTreeMap<ServiceName, StatePair>,
}

/// A question and its ballots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    /// About which groups.
    pub groups: Arc<BTreeSet<GroupName>>,
    /// Of which configuration.
    pub config: u64,
    /// When it was asked.
    pub asked_at: LedgerTime,
    /// The same by the wall clock of the leader that asked.
    #[serde(default)]
    pub asked_wall: WallTime,
    /// When its window ends.
    pub until: LedgerTime,
    /// What made the leader ask.
    pub why: Reason,
    /// Whether ballots still count.
    pub open: bool,
    /// By observer.
    pub ballots: BTreeMap<MemberId, Arc<Ballot>>,
}

/// The verdict on one service on one plane, as the last entry left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    pub(super) is: Verdict,
    /// Absent if it is older than the ruleset that records it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<WallTime>,
    /// Changes since the verdict was last stable.
    pub(super) changes: u8,
}

store! {
    /// What observers have reported and voted.
    VoteStore {
        pub(super) observers: BTreeMap<MemberId, ObserverState>,
        /// When each service went down, for each plane.
        pub(super) flaps: Arc<BTreeMap<ServiceName, [Vec<LedgerTime>; 2]>>,
        /// The verdicts of each service that has had one, for each plane. Since ruleset 10.
        pub(super) standing: Arc<BTreeMap<ServiceName, [Standing; 2]>>,
        pub(super) questions: Arc<BTreeMap<QuestionId, Arc<Question>>>,
        /// The open questions, oldest first. Derived from `questions`.
        pub(super) open: Vec<QuestionId>,
    }
}

impl VoteStore {
    /// Whether (incarnation, seq) is greater than what the observer said before.
    pub(super) fn is_news(&self, observer: MemberId, word: (Incarnation, u64)) -> bool {
        self.observers.get(&observer).is_none_or(|state| word > (state.incarnation, state.seq))
    }

    pub(super) fn question_mut(&mut self, id: QuestionId) -> Option<&mut Question> {
        // Only what changes is another one than that of the last published state.
        self.questions.contains_key(&id).then_some(())?;
        Arc::make_mut(&mut self.questions).get_mut(&id).map(Arc::make_mut)
    }

    pub(super) fn ballot_states(
        &self,
        question: QuestionId,
        observer: MemberId,
        service: &ServiceName,
    ) -> Option<StatePair> {
        let of = |id: QuestionId| {
            let ballot = self.questions.get(&id)?.ballots.get(&observer)?;
            (!ballot.isolated).then(|| ballot.states.get(service)).flatten()
        };
        let mut pair = of(question);
        if pair.is_none() && mutants::active(Mutant::M46OldBallotCounted) {
            pair = self.questions.keys().rev().find_map(|id| of(*id));
        }
        pair.copied()
    }

    /// Rebuilds the list of open questions after a snapshot was read.
    pub(crate) fn index_open(&mut self) {
        let open = self.questions.iter().filter(|(_, question)| question.open);
        self.open = open.map(|(id, _)| *id).collect();
    }

    /// Removes the oldest closed questions beyond the limit.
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
        // What an observer said that is one no more, or another under its number, is nobody's word.
        self.observers.retain(|id, _| new.is_observer(*id) && new.name_of(*id) == old.name_of(*id));
    }

    /// What was seen through other checks says nothing of a service.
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

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct QuestionKey(pub(super) ());
