//! The commands and the record of an evacuation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    DrillId, EvacuationId, GroupName, LedgerTime, PlaneName, Reason, Reasons, ShiftId, Stamp,
    SwitchoverId,
};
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
    /// See [`EvacuationWatch::for_ms`]. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch_ms: Option<u64>,
    #[serde(default)]
    pub reason: String,
}

/// An operator's request to stop the running evacuation from moving any more groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortEvacuationCommand {
    pub request: RequestKey,
    pub by: String,
    /// Whether the groups that have left return, also after the evacuation has ended. Since ruleset 13.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub back: bool,
    #[serde(default)]
    pub reason: String,
}

/// The time in which an evacuation stops if users are served worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EvacuationWatch {
    /// The milliseconds for which the watch goes on after the last group has moved.
    pub for_ms: u64,
    /// The end of the watch, once that group has moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// Whether the plane is excluded only for this evacuation, which may then allow it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub owns_exclusion: bool,
}

/// The site drill for which an evacuation moves the groups. Such an evacuation excludes no plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct EvacuationDrill {
    /// The id of the drill.
    pub id: DrillId,
    /// The milliseconds for which each share of a group's users is kept.
    pub step_ms: u64,
}

/// A group's return to the evacuated plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct WayBack {
    /// The time from which the group is to return.
    pub since: LedgerTime,
    /// The latest attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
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
    /// The site drill that started the evacuation. Since ruleset 13, like all fields below.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<EvacuationDrill>,
    /// Groups that are moving in steps, each with its shift.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shifting: BTreeMap<GroupName, ShiftId>,
    /// Present while the evacuation watches the users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<EvacuationWatch>,
    /// Why the evacuation stopped by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Reason>,
    /// Groups that are to return to the plane.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub returning: BTreeMap<GroupName, WayBack>,
    /// Groups that have returned.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub returned: BTreeSet<GroupName>,
    /// Groups that could not return, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub not_returned: BTreeMap<GroupName, Reason>,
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
        if let Some(why) = &mut shown.stopped {
            shown.reasons.render("stopped", why);
        }
        for (group, why) in &mut shown.not_returned {
            shown.reasons.render(&format!("not_returned.{group}"), why);
        }
        shown
    }

    /// Returns the groups that have left the plane, or are leaving it.
    pub fn departed(&self) -> impl Iterator<Item = &GroupName> {
        self.moved.iter().chain(self.moving.keys()).chain(self.shifting.keys())
    }

    pub(super) fn is_under_way(&self, group: &GroupName) -> bool {
        self.moving.contains_key(group) || self.shifting.contains_key(group)
    }

    pub(super) fn has_more_to_move(&self) -> bool {
        !(self.waiting.is_empty() && self.moving.is_empty() && self.shifting.is_empty())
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
