//! The state of a controller's replacement in progress, and the controllers that have left.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{MemberId, MemberName, Reason, WallTime, named, reasons};
use serde::{Deserialize, Serialize};

use crate::consensus::Membership;
use crate::ledger::limits;
use crate::ledger::settings::cluster::{Cluster, Member};
use crate::ledger::store::store;

named! {
    /// The stage of a controller's replacement.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum ReplacementStep {
        /// The new controller may connect, but takes no part in the cluster yet.
        Planned = "planned",
        /// The new controller receives the log, but does not vote.
        Learner = "learner",
        /// A decision needs a majority of both the old and the new set of controllers. The
        /// replacement cannot be cancelled from here on.
        Joint = "joint",
        /// The replacement was cancelled, and the learner is being removed.
        Cancelling = "cancelling",
    }
}

/// The replacement of one controller by another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The log index of the request.
    pub plan: u64,
    pub by: String,
    pub reason: String,
    /// The cluster time of the request.
    pub at: WallTime,
    /// The controller that leaves.
    pub old: MemberId,
    /// The controller that joins.
    pub new: Member,
    /// The text of the cluster file that takes effect when the replacement completes.
    pub text: String,
    /// Whether the new controller stays a learner until an operator promotes it.
    pub hold: bool,
    /// Whether an operator has promoted the new controller, which then gets its vote as soon as
    /// that is safe.
    pub promoted: bool,
    pub step: ReplacementStep,
    /// The log index at which `step` was reached.
    pub since: u64,
}

/// A controller that was replaced, or whose admission was cancelled. Its id is never reused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Retired {
    /// The name of the controller.
    pub name: MemberName,
    /// The log index at which the controller left.
    pub index: u64,
    /// Whether the controller may stop. Until all others know that it has left, one of them may
    /// still need its vote.
    pub released: bool,
}

/// The ledger's state about controllers, apart from the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The highest id that a replacement has used, or 0 before the first replacement.
    pub(super) highest_id: u64,
    /// The replacement in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Replacement>,
    /// The last [`limits::RETIRED_KEPT`] controllers that left.
    pub retired: BTreeMap<MemberId, Retired>,
    /// Controllers whose address was changed. The log's addresses for them override those in any
    /// cluster file.
    pub moved: BTreeSet<MemberId>,
}

impl Members {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Fails if a replacement is in progress. Only one change of the controllers or the
    /// configuration runs at a time.
    pub(crate) fn check_no_replacement(&self) -> Result<(), Reason> {
        let change = self.change.as_ref();
        change.map_or(Ok(()), |change| Err(reasons::replacement_under_way(&change.new.name)))
    }

    /// Returns the highest id that any controller has had. A higher id belongs to a controller that
    /// joined later.
    pub fn highest_id(&self, config: &Cluster) -> MemberId {
        let last = config.members.keys().next_back().copied();
        last.unwrap_or(MemberId(0)).max(MemberId(self.highest_id))
    }

    /// Returns the id for the next new controller. Controllers and observers share one id space.
    pub fn next_id(&self, config: &Cluster) -> MemberId {
        let highest = config.observers.keys().copied().fold(self.highest_id(config), MemberId::max);
        MemberId(highest.0.saturating_add(1))
    }

    /// Returns the current Raft membership.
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
    /// Returns the Raft membership at `step`, given the voters before the replacement.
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
    /// The store of replacements and address changes of controllers.
    MemberStore {
        pub(super) members: Arc<Members>,
    }
}

impl MemberStore {
    /// Dates a running replacement no later than `now`, so that it can become overdue.
    pub(crate) fn rewind(&mut self, now: WallTime) {
        if let Some(change) = &mut Arc::make_mut(&mut self.members).change {
            change.at = change.at.min(now);
        }
    }
}
