//! What is said in the log of a plane that is left by all, and what is kept of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::domain::{EvacuationId, GroupName, PlaneName, Reason, Reasons, Stamp, SwitchoverId};
use crate::ledger::RequestKey;
use crate::ledger::store::store;

/// Somebody wants a plane to be left by all groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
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
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub waiting: BTreeSet<GroupName>,
    /// Groups that move now, each with its switchover.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub moving: BTreeMap<GroupName, SwitchoverId>,
    /// Groups that are served by the other plane.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub moved: BTreeSet<GroupName>,
    /// Groups that did not move, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left: BTreeMap<GroupName, Reason>,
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
pub type Evacuations = BTreeMap<EvacuationId, Arc<Evacuation>>;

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
