//! What is said in the log of a plane that is left by all, and what is kept of it.

use std::sync::Arc;

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{
    EvacuationId, GroupName, PlaneName, Reason, Reasons, SortedMap, SortedSet, Stamp, SwitchoverId,
};
use crate::kernel::ledger::RequestKey;
use crate::kernel::ledger::store::store;
use crate::kernel::schema::JsonSchema;

/// Somebody wants a plane to be left by all groups.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EvacuateCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Which plane.
    pub plane: PlaneName,
    /// So many groups move at a time.
    pub at_once: u32,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

/// No further group is to leave the plane that is being left.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AbortEvacuationCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

/// A plane that is left by all groups: `GET /v1/evacuations/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, JsonSchema)]
pub struct Evacuation {
    /// Its id.
    pub id: EvacuationId,
    /// The plane that is left. It is drained from the beginning, and stays so.
    pub plane: PlaneName,
    /// Who wanted it.
    pub by: String,
    /// Why.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// So many groups move at a time.
    pub at_once: u32,
    /// When it began.
    pub began: Stamp,
    /// When the last group had moved, or stayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// Who ended it early, and why: no further group began to move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aborted: Option<Reason>,
    /// Groups whose turn has not come.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub waiting: SortedSet<GroupName>,
    /// Groups that move now, each with its switchover.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub moving: SortedMap<GroupName, SwitchoverId>,
    /// Groups that are served by the other plane.
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub moved: SortedSet<GroupName>,
    /// Groups that did not move, each with the reason.
    #[serde(default, skip_serializing_if = "SortedMap::is_empty")]
    pub left: SortedMap<GroupName, Reason>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Evacuation {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        if let Some(why) = &mut shown.aborted {
            shown.reasons.render("aborted", why);
        }
        for (group, why) in &mut shown.left {
            shown.reasons.render(&format!("left.{group}"), why);
        }
        shown
    }
}

/// Those that are kept, the newest last; only that one may go on.
pub type Evacuations = SortedMap<EvacuationId, Arc<Evacuation>>;

store! {
    /// The running evacuation and recent ones.
    EvacuationStore {
        pub(super) evacuations: Arc<Evacuations>,
    }
}

impl EvacuationStore {
    pub(super) fn change(&mut self, id: EvacuationId, how: impl FnOnce(&mut Evacuation)) {
        if let Some(evacuation) = Arc::make_mut(&mut self.evacuations).get_mut(&id) {
            how(Arc::make_mut(evacuation));
        }
    }
}
