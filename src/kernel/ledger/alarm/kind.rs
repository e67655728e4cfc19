//! What an alarm can be about, and for which it wakes somebody.

use serde::{Deserialize, Serialize};

use crate::domain::named;
use crate::ledger::{EVIDENCE_SINCE, INSIGHT_SINCE, RESTORE_SINCE, WATCHED_SINCE};

named! {
    /// What an alarm is about.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum AlarmKind {
        /// A person is asked whether a group may be moved.
        Ask = "ask",
        /// A group's active plane is not well, and moving is held.
        Held = "held",
        /// A group's budget of automatic switchovers is used up. Acknowledging it opens a new one.
        Budget = "budget",
        /// A plane flapped too often to be a target. Acknowledging it takes the plane as calm.
        Unstable = "unstable",
        /// A switchover is stuck, or nobody acts for an exclusive group while it waits.
        Stuck = "stuck",
        /// A member fell silent.
        MemberLost = "member-lost",
        /// A member cannot reach other sites.
        MemberIsolated = "member-isolated",
        /// A member runs and takes no part in consensus: its disk failed, or its log is not that of the others.
        MemberApart = "member-apart",
        /// A member's clock differs.
        Clock = "clock",
        /// A member's certificate ends soon, or has ended.
        Certificate = "certificate",
        /// A gateway fell silent.
        GatewayLost = "gateway-lost",
        /// A gateway is heard and does not follow the route.
        GatewayBehind = "gateway-behind",
        /// Somebody tries tokens at a member's API.
        Logins = "logins",
        /// Somebody who is to be told of alarms cannot be.
        Notify = "notify",
        /// A fencing device has not cut off a host that is waited for.
        DeviceFailed = "device-failed",
        /// How far the plane that does not act is behind is not known, or it is too far for a switch to be done in time.
        Lag = "lag",
        /// No drill of a group succeeded for as long as its licence lasts: a person is asked where the quorum would decide.
        Drill = "drill",
        /// An agent of an exclusive group is silent, or what it started is not well or may run on where nothing may act.
        Agent = "agent",
        /// The plane to which a group would go is not well.
        Standby = "standby",
        /// Biplane is moving a group without being asked.
        Failover = "failover",
        /// A check could not be made for some time: nobody knows how its target is.
        Check = "check",
        /// A controller's DNS server still answers with an older route.
        DnsBehind = "dns-behind",
        /// Somebody follows a route that is newer than the cluster's own: data directories were put back from copies.
        Ahead = "ahead",
        /// A controller's scheduled backups fail, or the last one is too old.
        Backup = "backup",
        /// The cluster was restored, and nobody has confirmed yet that its tokens are the right ones.
        Restore = "restore",
        /// A controller from before a restore runs.
        OldController = "old-controller",
        /// The controllers have run different versions for a week.
        Upgrade = "upgrade",
        /// One plane responds more slowly or fails more often than usual, compared with the other.
        Comparison = "comparison",
        /// A group could not fail over now.
        NotReady = "not-ready",
        /// A gateway, a driver's target or a DNS address does not lead users to the active plane, although that is healthy.
        PathBroken = "path-broken",
        /// The controllers and observers of a site are silent, and its plane is down.
        SiteLost = "site-lost",
        /// More of a kind stands against the cluster than alarms of it are kept.
        More = "more",
    }
}

impl AlarmKind {
    /// Whether it should wake somebody; else it can wait until the morning. `docs/alerts.yml` says the same.
    pub const fn wakes(self) -> bool {
        !matches!(
            self,
            Self::Unstable
                | Self::Clock
                | Self::Certificate
                | Self::Logins
                | Self::Lag
                | Self::Drill
                | Self::Standby
                | Self::Failover
                | Self::Check
                | Self::Backup
                | Self::Restore
                | Self::Upgrade
                | Self::Comparison
                | Self::NotReady
        )
    }

    /// Whether its text is kept true while it stands: how many there are, or who is concerned, may change.
    pub const fn is_reworded(self) -> bool {
        matches!(
            self,
            Self::More
                | Self::Check
                | Self::DnsBehind
                | Self::Backup
                | Self::NotReady
                | Self::PathBroken
                | Self::SiteLost
        )
    }

    /// The lowest ruleset whose members can read it in the log.
    pub const fn needs_ruleset(self) -> u32 {
        match self {
            Self::Failover | Self::Check | Self::DnsBehind | Self::Ahead => WATCHED_SINCE,
            Self::Backup | Self::Restore | Self::OldController | Self::Upgrade => RESTORE_SINCE,
            Self::Comparison => INSIGHT_SINCE,
            Self::NotReady | Self::PathBroken | Self::SiteLost => EVIDENCE_SINCE,
            Self::Ask
            | Self::Held
            | Self::Budget
            | Self::Unstable
            | Self::Stuck
            | Self::MemberLost
            | Self::MemberIsolated
            | Self::MemberApart
            | Self::Clock
            | Self::Certificate
            | Self::GatewayLost
            | Self::GatewayBehind
            | Self::Logins
            | Self::Notify
            | Self::DeviceFailed
            | Self::Lag
            | Self::Drill
            | Self::Agent
            | Self::Standby
            | Self::More => crate::ledger::since::ALARMS_SINCE,
        }
    }
}
