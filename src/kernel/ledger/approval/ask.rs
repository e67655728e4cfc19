//! Approval requests (asks) and their states.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    AskId, Epoch, GroupName, LedgerTime, PlaneName, Reason, ShiftId, SwitchoverId, WallTime,
    labelled, reasons,
};
use serde::{Deserialize, Serialize};

use crate::ledger::store::store;
use crate::ledger::{Attribution, Proposal, SwitchCommand, limits};

/// The state of an approval request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AskState {
    /// The request is waiting for an answer.
    Open {},
    /// The request is approved. A later confirmation round decides whether the group moves.
    Approved {
        done: Attribution,
        /// The log index of the approval. Only confirmation rounds opened after it count.
        index: u64,
    },
    /// The request is denied. No new request is opened until it expires.
    Denied { done: Attribution },
    /// The request was approved and carried out as this switchover.
    Switched { switchover: SwitchoverId },
    /// The certification was approved and has taken effect.
    Certified { done: Attribution },
    /// The request was approved, and started this gradual shift. Since ruleset 12.
    Shifted { done: Attribution, shift: ShiftId },
    /// The request was closed without a switchover.
    Over { why: Reason },
}

labelled! {
    /// An [`AskState`] without its details, as the API names it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ApprovalState {
        Open = "open",
        Approved = "approved",
        Denied = "denied",
        Switched = "switched",
        Certified = "certified",
        Shifted = "shifted",
        Over = "over",
    }
}

impl AskState {
    /// Returns the name of the state in the API.
    pub const fn word(&self) -> &'static str {
        let state = match self {
            Self::Open {} => ApprovalState::Open,
            Self::Approved { .. } => ApprovalState::Approved,
            Self::Denied { .. } => ApprovalState::Denied,
            Self::Switched { .. } => ApprovalState::Switched,
            Self::Certified { .. } => ApprovalState::Certified,
            Self::Shifted { .. } => ApprovalState::Shifted,
            Self::Over { .. } => ApprovalState::Over,
        };
        state.as_str()
    }

    /// Returns whether the request is open, or approved and not yet carried out.
    pub const fn live(&self) -> bool {
        matches!(self, Self::Open {} | Self::Approved { .. })
    }
}

/// An operator's certification that the service has stopped on all hosts of a fenced plane. It
/// takes effect if a second operator approves it during that fence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certifies {
    /// The certifying operator.
    pub by: String,
    pub plane: PlaneName,
    /// The log index of the fence.
    pub fence: u64,
}

/// A request for an operator's approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    pub id: AskId,
    pub group: GroupName,
    /// The target plane.
    pub to: PlaneName,
    /// The epoch of the route to which the request refers.
    pub base: Epoch,
    /// The evidence against the active plane.
    pub cause: Reason,
    /// The cluster time at which the request was opened.
    pub at: WallTime,
    /// The deadline for an answer or, after an approval, for the health votes. Until then, the
    /// request blocks a new one.
    pub until: LedgerTime,
    pub state: AskState,
    /// The certification to approve. If absent, the request is about moving the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certifies: Option<Certifies>,
    /// The proposed switchover to approve. If absent, the observers' health votes make the final
    /// decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposes: Option<Arc<Proposal>>,
    /// The steps of the shift away from a slow plane that an approval starts. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shifts: Option<Vec<u8>>,
}

impl ApprovalRequest {
    /// Returns the name of the proposer that made this request, or `None` if the cluster or an
    /// operator made it.
    pub fn proposer(&self) -> Option<&str> {
        let switch = &self.proposes.as_ref()?.switch;
        switch.proposer.then_some(&switch.by)
    }

    /// Returns who has made this request, or `None` if the cluster has.
    pub(crate) fn author(&self) -> Option<&str> {
        let proposed = self.proposes.as_ref().map(|it| it.switch.by.as_str());
        proposed.or_else(|| Some(&self.certifies.as_ref()?.by))
    }

    /// Returns the question that operators see.
    pub fn question(&self) -> Reason {
        let Self { group, to, cause, certifies, .. } = self;
        match certifies {
            None if self.shifts.is_some() => reasons::approve_relief(&group, &to, &cause),
            None => reasons::approve_move(&group, &to, &cause),
            Some(Certifies { plane, fence, .. }) => {
                reasons::approve_fence(&plane, &group, &fence, &to, &cause)
            }
        }
    }
}

store! {
    /// The live approval requests, and the most recently closed ones.
    ApprovalStore {
        pub(super) asks: Arc<BTreeMap<AskId, Arc<ApprovalRequest>>>,
    }
}

impl ApprovalStore {
    /// Returns the live requests that propose a switchover.
    pub(crate) fn live_proposals(
        &self,
    ) -> impl Iterator<Item = (&Arc<ApprovalRequest>, &Arc<Proposal>)> {
        let live = self.asks.values().filter(|ask| ask.state.live());
        live.filter_map(|ask| Some((ask, ask.proposes.as_ref()?)))
    }

    /// Returns the live requests for a shift away from a slow plane.
    pub(crate) fn live_reliefs(&self) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
        self.asks.values().filter(|ask| ask.state.live() && ask.shifts.is_some())
    }

    /// Returns the live requests that certify a fence.
    pub(crate) fn live_certifications(&self) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
        self.asks.values().filter(|ask| ask.state.live() && ask.certifies.is_some())
    }

    /// Returns the proposers' requests whose deadline has not passed, including closed ones.
    pub(crate) fn recent_of_proposers(
        &self,
        now: LedgerTime,
    ) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
        self.asks.values().filter(move |ask| ask.proposer().is_some() && ask.until > now)
    }

    /// Returns another author's live proposal for the group, which must be answered instead of
    /// duplicated. A proposer's request never blocks an operator's.
    pub(crate) fn proposed_by_another(&self, switch: &SwitchCommand) -> Option<AskId> {
        let open = self.live_proposals().find(|(ask, _)| ask.group == switch.moved.group);
        let blocks = |known: &SwitchCommand| match (known.proposer, switch.proposer) {
            (true, false) => false,
            (false, true) => true,
            _ => known.by != switch.by,
        };
        open.filter(|(_, known)| blocks(&known.switch)).map(|(ask, _)| ask.id)
    }

    /// Returns the approval request that the same author opened earlier with the same idempotency
    /// key.
    pub(crate) fn proposed_before(&self, switch: &SwitchCommand) -> Option<AskId> {
        let key = switch.idempotency.as_ref()?;
        let same = |ask: &&Arc<ApprovalRequest>| {
            ask.proposes.as_ref().is_some_and(|known| {
                known.switch.by == switch.by && known.switch.idempotency.as_ref() == Some(key)
            })
        };
        self.asks.values().find(same).map(|ask| ask.id)
    }

    /// Drops the oldest closed requests. Some are retained so that the operators involved can read
    /// the result. Proposers' requests have their own limit, so they cannot displace others.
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

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct ApprovalKey(pub(super) ());
