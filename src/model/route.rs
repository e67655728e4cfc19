//! The route of a group, which decides the plane that its users are sent to.

use serde::{Deserialize, Serialize};

use super::{Epoch, PlaneName};

/// The route of a group: its active plane and an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Route {
    /// The plane that users are sent to.
    pub plane: PlaneName,
    /// The epoch, which is raised whenever `plane` or `share` changes.
    pub epoch: Epoch,
    /// During a gradual shift or a split, the percentage of users that is sent to the other plane.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub share: u8,
    /// If the share belongs to a split, the plane from which users are counted. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home: Option<PlaneName>,
}

impl Route {
    /// Returns a route that sends all users to `plane`.
    pub const fn whole(plane: PlaneName, epoch: Epoch) -> Self {
        Self { plane, epoch, share: 0, home: None }
    }

    /// Returns the percentage of users that is sent to `plane`, which is one of the two planes.
    pub fn percent_on(&self, plane: &PlaneName) -> u8 {
        if self.plane == *plane { 100_u8.saturating_sub(self.share) } else { self.share }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(share: &u8) -> bool {
    *share == 0
}
