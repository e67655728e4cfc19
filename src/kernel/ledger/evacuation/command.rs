//! The commands and the record of an evacuation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{EvacuationId, GroupName, PlaneName, Reason, Reasons, Stamp, SwitchoverId};
use serde::{Deserialize, Serialize};

use crate::ledger::RequestKey;
use crate::ledger::store::store;

/// An operator's request to move all groups off a plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EvacuateCommand {
    pub request: RequestKey,
    pub by: String,
    /// The plane to evacuate.
    pub plane: PlaneName,
    /// Maximum number of groups that move at once.
    pub at_once: u32,
    #[serde(default)]
    pub reason: String,
}

/// An operator's request to stop the running evacuation from moving any more groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortEvacuationCommand {
    pub request: RequestKey,
    pub by: String,
    #[serde(default)]
    pub reason: String,
}

/// An evacuation, in which all groups leave a plane: `GET /v1/evacuations/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Evacuation {
    /// The id of the evacuation.
    pub id: EvacuationId,
    /// The evacuated plane. It is excluded as a target (drained) from the start, and stays excluded
    /// afterwards.
    pub plane: PlaneName,
    /// The requester.
    pub by: String,
    /// The reason that the requester gave.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The maximum number of groups that move at once.
    pub at_once: u32,
    /// The start time.
    pub began: Stamp,
    /// The time at which the last group had moved or was left behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// The author and reason of an abort. No further group started to move after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aborted: Option<Reason>,
    /// Groups that have not started to move.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub waiting: BTreeSet<GroupName>,
    /// Groups that are moving, each with its switchover.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub moving: BTreeMap<GroupName, SwitchoverId>,
    /// Groups that the other plane serves.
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
    /// Returns the record in its API form: each reason is rendered as text, with its structured
    /// form in `reasons`.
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

/// The retained evacuations, oldest first. Only the last one can be running.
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
