//! The kinds of alarm, and which of them page an operator.

use biplane_model::named;
use serde::{Deserialize, Serialize};

use super::audience::Severity;

named! {
    /// The kind of problem that an alarm reports.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum AlarmKind {
        /// An approval request is waiting for an operator.
        Ask = "ask",
        /// A group's active plane is unhealthy, and a condition blocks the failover.
        Held = "held",
        /// A group's budget of automatic switchovers is used up. Acknowledging the alarm resets it.
        Budget = "budget",
        /// A plane has flapped too often to be a target. Acknowledging the alarm allows it again.
        Unstable = "unstable",
        /// A switchover is stuck, or an exclusive group has no active plane while its switchover
        /// waits.
        Stuck = "stuck",
        /// A controller or standalone observer is unreachable.
        MemberLost = "member-lost",
        /// A controller or standalone observer cannot reach other sites.
        MemberIsolated = "member-isolated",
        /// A controller is running but takes no part in consensus, because its disk has failed or
        /// its log differs from the others.
        MemberApart = "member-apart",
        /// The clock of a controller or observer differs from the others, or the time of the
        /// replicated log is ahead.
        Clock = "clock",
        /// A certificate or token expires soon or has expired, or its files cannot be used.
        Certificate = "certificate",
        /// A gateway is unreachable.
        GatewayLost = "gateway-lost",
        /// A gateway is reachable but does not follow the current route.
        GatewayBehind = "gateway-behind",
        /// A controller's API is receiving requests with invalid tokens.
        Logins = "logins",
        /// Notifications cannot be delivered to a receiver.
        Notify = "notify",
        /// A fencing device has failed to cut off a host that a fence is waiting for.
        DeviceFailed = "device-failed",
        /// The replication lag of the standby plane is unknown, or too high for a switchover to
        /// finish in time.
        Lag = "lag",
        /// A group has had no successful drill within its drill requirement, so a failover needs an
        /// operator's approval.
        Drill = "drill",
        /// An agent of an exclusive group is unreachable, or its service is unhealthy or may still
        /// be running on an inactive plane.
        Agent = "agent",
        /// A group's standby plane is unhealthy.
        Standby = "standby",
        /// Biplane is moving a group automatically.
        Failover = "failover",
        /// A health check has been unable to run for some time, so the health of its target is
        /// unknown.
        Check = "check",
        /// A controller's DNS server still answers with an older route.
        DnsBehind = "dns-behind",
        /// A gateway follows a route that is newer than the cluster's, because data directories
        /// were restored from copies.
        Ahead = "ahead",
        /// A controller's scheduled backups fail, or the last one is too old.
        Backup = "backup",
        /// The cluster was restored, and no operator has confirmed yet that its tokens are correct.
        Restore = "restore",
        /// A controller from before a restore is still running.
        OldController = "old-controller",
        /// The controllers have run different versions for a week.
        Upgrade = "upgrade",
        /// One plane responds more slowly or fails more often than usual, compared with the other.
        Comparison = "comparison",
        /// A group is currently unable to fail over.
        NotReady = "not-ready",
        /// A gateway, a driver's target or a DNS address does not lead users to the active plane,
        /// although that is healthy.
        PathBroken = "path-broken",
        /// The controllers and observers of a site are unreachable, and its plane is down.
        SiteLost = "site-lost",
        /// Two processes run as one controller or observer, or report as one gateway or driver.
        Duplicate = "duplicate",
        /// The store of a running controller was deleted, replaced or made inaccessible.
        Storage = "storage",
        /// The file of a gateway, driver or agent lists former addresses of controllers.
        OutdatedFile = "outdated-file",
        /// A database server has transactions that the primary lacks, or a database cannot fail
        /// over within `max_loss`.
        Database = "database",
        /// Several users fail, even with retries, on a plane whose health checks pass.
        UsersFail = "users-fail",
        /// One kind has more alarms than the limit allows to list.
        More = "more",
        /// A certificate that a gateway gives to users has expired, or does so within days.
        PublicCertificate = "public-certificate",
        /// A plane fails or refuses requests, but that is not known to harm several users.
        Answers = "answers",
        /// Processes are away at a site whose work was announced, or whose plane is excluded.
        Work = "work",
        /// A gateway is at a limit, and turns clients away. Since ruleset 15.
        GatewayFull = "gateway-full",
    }
}

impl crate::ledger::Ledger {
    /// Returns whether every controller can read [`AlarmKind::GatewayFull`].
    pub(crate) const fn knows_full_gateways(&self) -> bool {
        self.has(crate::ledger::Ruleset::V15)
    }
}

impl AlarmKind {
    /// Returns whether this kind should page an operator. Other kinds can wait until the morning.
    /// `docs/alerts.yml` makes the same distinction.
    pub const fn wakes(self) -> bool {
        !matches!(
            self,
            Self::Unstable
                | Self::OutdatedFile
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
                | Self::Answers
                | Self::Budget
                | Self::Work
                | Self::GatewayFull
        )
    }

    pub const fn severity(self) -> Severity {
        if self.wakes() { Severity::Page } else { Severity::Ticket }
    }

    /// Returns whether the text of an open alarm is updated, because the counts or names in it can
    /// change.
    pub const fn is_reworded(self) -> bool {
        matches!(
            self,
            Self::More
                | Self::Database
                | Self::Storage
                | Self::OutdatedFile
                | Self::Check
                | Self::DnsBehind
                | Self::Backup
                | Self::NotReady
                | Self::PathBroken
                | Self::SiteLost
                | Self::UsersFail
                | Self::PublicCertificate
                | Self::Answers
                | Self::Work
        )
    }
}
