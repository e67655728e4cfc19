//! The replacement of a controller that is under way, and the controllers that are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::consensus::Membership;
use crate::domain::{MemberId, MemberName, Reason, WallTime, named, reasons};
use crate::ledger::limits;
use crate::ledger::settings::cluster::{Cluster, Member};
use crate::ledger::store::store;

named! {
    /// How far a replacement has come.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ReplacementStep {
        /// The new controller may connect. It counts for nothing.
        Planned = "planned",
        /// It receives the log, and does not vote.
        Learner = "learner",
        /// A decision needs a majority of the old controllers and one of the new ones. There is no way back.
        Joint = "joint",
        /// The replacement was cancelled, and the learner is being removed.
        Cancelling = "cancelling",
    }
}

/// One controller takes the place of another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The log index of the request.
    pub plan: u64,
    /// Who asked for it.
    pub by: String,
    /// Why.
    pub reason: String,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// The controller that leaves.
    pub old: MemberId,
    /// The controller that joins.
    pub new: Member,
    /// The cluster file that is active once it is done.
    pub text: String,
    /// Whether the new controller stays a learner until a person promotes it.
    pub hold: bool,
    /// Whether a person has promoted it: it gets its vote as soon as that is safe.
    pub promoted: bool,
    /// How far it has come.
    pub step: ReplacementStep,
    /// The log index at which it came there.
    pub since: u64,
}

/// A controller that was replaced, or whose admission was cancelled. Its id never returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Retired {
    /// Its name.
    pub name: MemberName,
    /// The log index at which it left.
    pub index: u64,
    /// Whether it may stop. Until every controller knows that it has left, one of them may still need its vote.
    pub released: bool,
}

/// What the ledger holds about the controllers, beside the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The highest id that a replacement has used; 0 before the first.
    pub(super) highest_id: u64,
    /// The replacement under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Replacement>,
    /// The last [`limits::RETIRED_KEPT`] controllers that left.
    pub retired: BTreeMap<MemberId, Retired>,
    /// Controllers that were moved. The log says where they are, whatever a cluster file says.
    pub moved: BTreeSet<MemberId>,
}

impl Members {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Only one change of the controllers or of the configuration runs at a time.
    pub(crate) fn at_rest(&self) -> Result<(), Reason> {
        let change = self.change.as_ref();
        change.map_or(Ok(()), |change| Err(reasons::replacement_under_way(&change.new.name)))
    }

    /// The highest id that a controller has ever had. A higher one belongs to a controller that joined later.
    pub fn highest_id(&self, config: &Cluster) -> MemberId {
        let last = config.members.keys().next_back().copied();
        last.unwrap_or(MemberId(0)).max(MemberId(self.highest_id))
    }

    /// The id for the next new controller. Controllers and observers share their numbers.
    pub fn next_id(&self, config: &Cluster) -> MemberId {
        let highest = config.observers.keys().copied().fold(self.highest_id(config), MemberId::max);
        MemberId(highest.0.saturating_add(1))
    }

    /// Who takes part in Raft.
    pub fn membership(&self, config: &Cluster) -> Membership {
        let voters = config.voters();
        match &self.change {
            Some(change) => change.membership_at(change.step, voters),
            None => Membership { voters, ..Membership::default() },
        }
    }

    pub(super) fn retire(&mut self, id: MemberId, retired: Retired) {
        self.moved.remove(&id);
        self.retired.insert(id, retired);
        while self.retired.len() > limits::RETIRED_KEPT {
            let oldest = self.retired.iter().min_by_key(|(_, it)| it.index).map(|(id, _)| *id);
            oldest.and_then(|id| self.retired.remove(&id));
        }
    }
}

impl Replacement {
    /// Who takes part in Raft at a step, given the voters before the replacement.
    pub fn membership_at(&self, step: ReplacementStep, voters: Vec<u64>) -> Membership {
        let none = Membership::default();
        match step {
            ReplacementStep::Planned => Membership { voters, ..none },
            ReplacementStep::Learner | ReplacementStep::Cancelling => {
                Membership { voters, learners: vec![self.new.id.0], ..none }
            }
            ReplacementStep::Joint => {
                let staying = voters.iter().copied().filter(|id| *id != self.old.0);
                let incoming = staying.chain([self.new.id.0]).collect();
                Membership { voters: incoming, voters_outgoing: voters, ..none }
            }
        }
    }
}

store! {
    /// Replacements and moves of controllers.
    MemberStore {
        pub(super) members: Arc<Members>,
    }
}
