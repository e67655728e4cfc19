//! The origin of a move. The rules go by this type, because any token may have any name.

use serde::{Deserialize, Serialize};

use crate::named;

named! {
    /// The operation or the person that a move comes from.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Origin {
        /// An operator's own command.
        Operator = "operator",
        /// The active plane has failed.
        Failover = "failover",
        /// The target of an earlier switchover has failed with the lease, before it had users.
        FailedTarget = "failed-target",
        /// The group follows another one, which has moved.
        Follower = "follower",
        /// The users' plane gets the lease, after a restore or because the group became exclusive.
        Reopening = "reopening",
        /// An evacuation empties the plane.
        Evacuation = "evacuation",
        /// A gradual shift moves the users.
        Shift = "shift",
        /// A drill of the group leaves its plane.
        Drill = "drill",
        /// A site drill takes the group to the plane under test.
        SiteDrill = "site-drill",
        /// A drill of the group brings it back.
        DrillReturn = "drill-return",
        /// A site drill brings the group back.
        SiteDrillReturn = "site-drill-return",
        /// An evacuation brings the group back.
        EvacuationReturn = "evacuation-return",
        /// The group returns to its preferred plane after a failover.
        Failback = "failback",
        /// The group's split comes back after a failover or a drill.
        SplitReturn = "split-return",
        /// Users are worse off after a trial, and are taken back.
        TakeBack = "take-back",
    }
}

impl Origin {
    pub const fn is_drill(self) -> bool {
        matches!(self, Self::Drill | Self::SiteDrill | Self::DrillReturn | Self::SiteDrillReturn)
    }

    pub const fn is_return(self) -> bool {
        matches!(
            self,
            Self::DrillReturn
                | Self::SiteDrillReturn
                | Self::EvacuationReturn
                | Self::Failback
                | Self::SplitReturn
                | Self::TakeBack
        )
    }

    /// Returns whether Biplane picks the time of the move, although no failure calls for it.
    pub const fn is_optional(self) -> bool {
        self.is_drill() || self.is_return()
    }
}
