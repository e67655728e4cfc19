//! What people are asked, and what came of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{
    AskId, Epoch, GroupName, LedgerTime, PlaneName, Reason, SwitchoverId, WallTime, reasons,
};
use crate::ledger::store::store;
use crate::ledger::{Done, Proposal, SwitchCommand, limits};

/// Where an ask stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AskState {
    /// Nobody answered yet.
    Open {},
    /// Approved: ballots to a question of a later entry decide.
    Approved {
        /// By whom.
        done: Done,
        /// The index of the answer: only questions asked after it count.
        index: u64,
    },
    /// Denied: nobody is asked again before its time is over.
    Denied {
        /// By whom.
        done: Done,
    },
    /// Approved, and carried out as this switchover.
    Switched {
        /// Which.
        switchover: SwitchoverId,
    },
    /// Approved: what one person certified counts.
    Certified {
        /// By whom.
        done: Done,
    },
    /// Over without a move.
    Over {
        /// Why.
        why: Reason,
    },
}

impl AskState {
    /// Its name, as programs read it.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Open {} => "open",
            Self::Approved { .. } => "approved",
            Self::Denied { .. } => "denied",
            Self::Switched { .. } => "switched",
            Self::Certified { .. } => "certified",
            Self::Over { .. } => "over",
        }
    }

    /// Whether a person may still answer, or has approved what was not carried out yet.
    pub const fn live(&self) -> bool {
        matches!(self, Self::Open {} | Self::Approved { .. })
    }
}

/// What a person certifies: that nobody acts any more on any host of a plane that is fenced. It counts when another one
/// approves of it, while that fence stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certifies {
    /// Who.
    pub by: String,
    /// Which plane.
    pub plane: PlaneName,
    /// The entry that fenced it.
    pub fence: u64,
}

/// A question to a person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    /// Its id.
    pub id: AskId,
    /// The group.
    pub group: GroupName,
    /// To where it would be moved.
    pub to: PlaneName,
    /// The epoch of the route that is asked about.
    pub base: Epoch,
    /// What speaks against the active plane.
    pub cause: Reason,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// Until when it stands in the way of another: for an answer while open, for ballots once approved.
    pub until: LedgerTime,
    /// Where it stands.
    pub state: AskState,
    /// What another person certifies. Without it, the question is whether the group may be moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certifies: Option<Certifies>,
    /// The switch that a person proposes, and another one is to approve of. Without it, observers have the last word.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposes: Option<Arc<Proposal>>,
}

impl ApprovalRequest {
    /// The name of the proposer that made this request. Nothing if the cluster or an operator made it.
    pub fn proposer(&self) -> Option<&str> {
        let switch = &self.proposes.as_ref()?.switch;
        switch.proposer.then_some(&switch.by)
    }

    /// What is asked, in words.
    pub fn question(&self) -> Reason {
        let Self { group, to, cause, certifies, .. } = self;
        match certifies {
            None => reasons::approve_move(&group, &to, &cause),
            Some(Certifies { plane, fence, .. }) => {
                reasons::approve_fence(&plane, &group, &fence, &to, &cause)
            }
        }
    }
}

store! {
    /// Live requests for approval, and the newest closed ones.
    ApprovalStore {
        pub(super) asks: Arc<BTreeMap<AskId, Arc<ApprovalRequest>>>,
    }
}

impl ApprovalStore {
    /// What people propose, and nobody has answered yet.
    pub(crate) fn live_proposals(
        &self,
    ) -> impl Iterator<Item = (&Arc<ApprovalRequest>, &Arc<Proposal>)> {
        let live = self.asks.values().filter(|ask| ask.state.live());
        live.filter_map(|ask| Some((ask, ask.proposes.as_ref()?)))
    }

    /// What people certify, and nobody has answered yet.
    pub(crate) fn live_certificates(&self) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
        self.asks.values().filter(|ask| ask.state.live() && ask.certifies.is_some())
    }

    /// Requests of proposers whose time is not over, closed ones too.
    pub(crate) fn recent_of_proposers(
        &self,
        now: LedgerTime,
    ) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
        self.asks.values().filter(move |ask| ask.proposer().is_some() && ask.until > now)
    }

    /// What another person proposes for the group: to approve is to answer that. A proposer's request never blocks an operator's.
    pub(crate) fn proposed_by_another(&self, switch: &SwitchCommand) -> Option<AskId> {
        let open = self.live_proposals().find(|(ask, _)| ask.group == switch.moved.group);
        let blocks = |known: &SwitchCommand| match (known.proposer, switch.proposer) {
            (true, false) => false,
            (false, true) => true,
            _ => known.by != switch.by,
        };
        open.filter(|(_, known)| blocks(&known.switch)).map(|(ask, _)| ask.id)
    }

    /// The ask that the same request made, sent again under its key.
    pub(crate) fn proposed_before(&self, switch: &SwitchCommand) -> Option<AskId> {
        let key = switch.idempotency.as_ref()?;
        let same = |ask: &&Arc<ApprovalRequest>| {
            ask.proposes.as_ref().is_some_and(|known| {
                known.switch.by == switch.by && known.switch.idempotency.as_ref() == Some(key)
            })
        };
        self.asks.values().find(same).map(|ask| ask.id)
    }

    /// Ended ones are kept for a while, so that who asked or answered can read what became of it. Those of proposers have places
    /// of their own, so that they push out no others.
    pub(super) fn forget_old(&mut self, needed: impl Fn(&ApprovalRequest) -> bool) {
        self.keep_newest(limits::ASKS_KEPT, |ask| ask.proposer().is_none() && !needed(ask));
        self.keep_newest(limits::PROPOSALS_KEPT, |ask| ask.proposer().is_some());
    }

    fn keep_newest(&mut self, most: usize, among: impl Fn(&ApprovalRequest) -> bool) {
        let ended = |ask: &&Arc<ApprovalRequest>| !ask.state.live() && among(ask);
        let excess = self.asks.values().filter(ended).count().saturating_sub(most);
        let old: Vec<AskId> =
            self.asks.values().filter(ended).map(|ask| ask.id).take(excess).collect();
        for id in old {
            Arc::make_mut(&mut self.asks).remove(&id);
        }
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct ApprovalKey(pub(super) ());
