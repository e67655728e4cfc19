//! Standing splits: both planes of a shared group keep a share of its users. Since ruleset 12.
//!
//! A split is a route whose share outlasts the shift that set it. Both planes then count as active,
//! and a switchover may leave either. Like any other, it gives all users to its target.

pub(super) mod comeback;
pub(super) mod course;

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, WallTime};
use serde::{Deserialize, Serialize};

use super::{Evidence, Ledger};
use crate::ledger::Ruleset;

/// The split of a group that has one in the cluster file, or whose users are still split.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SplitStatus {
    /// The percentage of users that the route sends to each plane now.
    pub current: BTreeMap<PlaneName, u8>,
    /// The percentages in the cluster file. Empty if the split has been removed there.
    pub configured: BTreeMap<PlaneName, u8>,
    /// Whether the split is out of force after a failover or a drill, and returns by itself.
    pub returns: bool,
    /// When its return starts. Absent while a plane is unhealthy, or something else prevents it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns_at: Option<WallTime>,
}

impl SplitStatus {
    /// Returns whether both planes have users.
    pub fn uses_both(&self) -> bool {
        self.current.values().all(|percent| *percent > 0)
    }
}

/// Formats a split as `east 70 %, west 30 %`.
pub fn percentages(split: &BTreeMap<PlaneName, u8>) -> String {
    let each: Vec<_> = split.iter().map(|(plane, share)| format!("{plane} {share} %")).collect();
    each.join(", ")
}

impl Ledger {
    /// Returns whether both planes of the group are active. They are not yet during a shift that
    /// forms a split: that shift takes its users back by itself if its target fails.
    pub fn is_split(&self, group: &GroupName) -> bool {
        self.routes().get(group).is_some_and(|route| route.home.is_some())
            && self.shifts().running_for(group).is_none_or(|shift| shift.from_share.is_some())
    }

    /// Returns whether a failure of `plane` calls for a failover of the group.
    pub fn is_active(&self, group: &GroupName, plane: &PlaneName) -> bool {
        self.routes().get(group).is_some_and(|route| route.plane == *plane) || self.is_split(group)
    }

    /// Returns the position of the plane that a failover would leave. In a split, that is the source
    /// of a switchover under way, or else the plane in the worse state. A paused switchover does not
    /// count, because either plane may fail meanwhile.
    pub fn source_plane(&self, group: &GroupName, evidence: Evidence) -> Option<usize> {
        let route = self.routes().get(group)?;
        let own = self.settings.plane_index(&route.plane)?;
        if !self.is_split(group) {
            return self.failed_target(group, evidence).or(Some(own));
        }
        let last = self.last_switchover(group);
        let last = last.filter(|it| {
            !it.state.is_waiting()
                || !self.has(Ruleset::V13)
                || mutants::active(Mutant::M150PauseHidesPlane)
        });
        if let Some(last) = last.filter(|last| !last.state.ended() && last.base == route.epoch) {
            return self.settings.plane_index(&last.from);
        }
        let settings = self.settings.group(group)?;
        let badness = |plane| {
            let sum = self.sum(group, plane, evidence);
            (sum.out(settings.out_when, settings.policy.degraded_is_out), !sum.good())
        };
        Some(if badness(1 - own) > badness(own) { 1 - own } else { own })
    }

    /// Returns the names of the plane that a failover would leave, and of its target.
    pub fn failover_planes(
        &self,
        group: &GroupName,
        evidence: Evidence,
    ) -> Option<[&PlaneName; 2]> {
        let (planes, source) = (&self.config()?.planes, self.source_plane(group, evidence)?);
        Some([&planes[source].name, &planes[1 - source].name])
    }

    /// Returns whether the reports show that the group has failed on the plane at this position.
    pub(crate) fn has_failed_on(&self, group: &GroupName, plane: usize) -> bool {
        self.settings.group(group).is_some_and(|settings| {
            let sum = self.sum(group, plane, Evidence::Reports);
            sum.out(settings.out_when, settings.policy.degraded_is_out)
        })
    }
}
