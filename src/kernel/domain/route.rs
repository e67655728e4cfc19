//! Where a group's users are sent.

use serde::{Deserialize, Serialize};

use super::{Epoch, PlaneName};

/// The route of a group: the plane that serves it, as of an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Route {
    /// The plane that users are sent to.
    pub plane: PlaneName,
    /// Raised by every change of the others.
    pub epoch: Epoch,
    /// While the group is shifted: of a hundred users so many are sent to the other plane.
    #[serde(default, skip_serializing_if = "is_none")]
    pub share: u8,
}

impl Route {
    /// One that sends all users to a plane.
    pub const fn whole(plane: PlaneName, epoch: Epoch) -> Self {
        Self { plane, epoch, share: 0 }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands it over by reference")]
const fn is_none(share: &u8) -> bool {
    *share == 0
}
