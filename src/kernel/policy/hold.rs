//! The holds, and the kinds of move that each one stops.

use std::fmt;

use biplane_model::{Field, GroupName, Reason, RuleName, ServiceName, reasons};
use serde::{Deserialize, Serialize};

/// A way in which a group moves, or a point at which an accepted move is checked again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MoveKind {
    /// A failover that no person has approved.
    Failover,
    /// A failover that a person has approved, or is about to be asked for.
    Approved,
    /// An automatic shift away from a slow plane.
    Relief,
    /// An automatic return to the preferred plane. It must also pass as `Planned`.
    Failback,
    /// A move of a site drill, or the return of any drill. It must also pass as `Planned`.
    Practice,
    /// The return from a trial that has made things worse. It must also pass as `Planned`.
    TakeBack,
    /// The failover that would have to leave the target of an unattended move.
    Onward,
    /// A switchover with prechecks: by an operator, or for a drill, shift or evacuation.
    Planned,
    /// `biplane switch --forced`.
    Forced,
    /// A drill that switches the group.
    Drill,
    /// A drill that tests the policy of a group in `auto` mode.
    OutageDrill,
    /// A drill that moves no users.
    StationaryDrill,
    /// An accepted switchover, just before its source is fenced or its route changes.
    Leaving,
    /// A switchover whose source has stopped, just before the target gets the lease.
    Opening,
}

/// A hold: a reason that blocks a move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hold {
    /// A switchover of the group is under way.
    InFlight,
    /// Too few observers have a result for the active plane.
    NoData,
    /// Observers disagree about the active plane, which points to a broken network path.
    Partial,
    /// The active plane is degraded, and the policy does not count that as a failure.
    Degraded,
    /// Fewer critical services are down than `out_when` requires.
    NotEnoughDown,
    /// Both planes are unhealthy, so switching would not help.
    BothDown,
    /// The target is not known to be healthy. The text says what is missing.
    TargetNotGood(Reason),
    /// The target is excluded (drained), for this reason.
    TargetDrained(Reason),
    /// The target has reached the flap limit.
    TargetUnstable,
    /// The group is frozen, for this reason.
    Frozen(Reason),
    /// The group is in its cooldown.
    Dwell {
        /// Remaining milliseconds of ledger time.
        left_ms: u64,
    },
    /// The budget of automatic switchovers is used up.
    Budget {
        /// Number of automatic switchovers in the budget's window.
        used: u32,
        /// Milliseconds of ledger time until the oldest of them leaves the window.
        left_ms: u64,
    },
    /// Observers run at fewer than three sites, which disables automatic failover.
    TooFewSites,
    /// The votes against the active plane come from one site, or only from the target's site.
    OneSiteVoted,
    /// The group is in `observe` mode.
    Observed,
    /// The group needs an operator's approval.
    Asks,
    /// A safety rule forbids the move. The text says how it would be broken.
    Rule(RuleName, Reason),
    /// This service, which both planes use, is down.
    SharedDown(ServiceName),
    /// This service's checks have changed, and have not passed on the active plane since. Since
    /// ruleset 12.
    Unproven(ServiceName),
    /// The target lacks more of the source's data than may be lost. Since ruleset 12.
    TargetLacksData(Reason),
    /// The group moves only with this one, which it follows. Since ruleset 12.
    Follows(GroupName),
    /// A group that follows this one is not up on the target. Since ruleset 12.
    FollowerNotUp(Reason),
    /// The target is scaled down. The text says whether it is waking. Since ruleset 12.
    TargetAsleep(Reason),
    /// The group is about to fail over. Since ruleset 14, like those below.
    FailoverDue,
    /// No failover could leave the target again. The text says why.
    NoWayOut(Reason),
    /// The move has missed its deadline.
    Overdue,
    /// The active site is replacing its primary by itself.
    LocalFailover,
    /// The application has failed on the target as well. Since ruleset 15.
    FailedOnBoth(Reason),
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason().fmt(f)
    }
}

impl Field for Hold {
    fn reason(&self) -> Reason {
        match self {
            Self::InFlight => reasons::hold_in_flight(),
            Self::NoData => reasons::hold_no_data(),
            Self::Partial => reasons::hold_partial(),
            Self::Degraded => reasons::hold_degraded(),
            Self::NotEnoughDown => reasons::hold_not_enough_down(),
            Self::BothDown => reasons::hold_both_down(),
            Self::TargetNotGood(what) => reasons::hold_target_not_good(&what),
            Self::TargetDrained(why) => reasons::hold_target_drained(&why),
            Self::TargetUnstable => reasons::hold_target_unstable(),
            Self::Frozen(why) => reasons::hold_frozen(&why),
            Self::Dwell { left_ms } => reasons::hold_dwell(&left_ms),
            Self::Budget { used, left_ms } => reasons::hold_budget(&used, &left_ms),
            Self::TooFewSites => reasons::hold_too_few_sites(),
            Self::OneSiteVoted => reasons::hold_one_site_voted(),
            Self::Observed => reasons::hold_observed(),
            Self::Asks => reasons::hold_asks(),
            Self::SharedDown(service) => reasons::hold_shared_down(&service),
            Self::Unproven(service) => reasons::hold_unproven(&service),
            Self::TargetLacksData(why) => reasons::hold_target_lacks_data(&why),
            Self::Follows(leader) => reasons::hold_follows(&leader),
            Self::FollowerNotUp(why)
            | Self::TargetAsleep(why)
            | Self::NoWayOut(why)
            | Self::FailedOnBoth(why) => why.clone(),
            Self::FailoverDue => reasons::hold_failover_due(),
            Self::Overdue => reasons::hold_overdue(),
            Self::LocalFailover => reasons::hold_local_failover(),
            Self::Rule(rule, why) => reasons::hold_rule(&rule, &why),
        }
    }
}

impl Hold {
    /// Returns whether this hold, found among the conditions of a group, stops a kind of move.
    pub(crate) fn stops(&self, kind: MoveKind) -> bool {
        use MoveKind::{
            Approved, Drill, Failback, Failover, Forced, Leaving, Onward, Opening, OutageDrill,
            Planned, Practice, Relief, StationaryDrill, TakeBack,
        };
        let stopped: &[MoveKind] = match self {
            // The active plane does not count as failed.
            Self::NoData
            | Self::Partial
            | Self::Degraded
            | Self::NotEnoughDown
            | Self::LocalFailover
            | Self::Unproven(_) => &[Failover, Approved],

            // The target is unfit. A planned switchover finds out its health in the prechecks.
            Self::TargetNotGood(_) | Self::TargetAsleep(_) | Self::SharedDown(_) => {
                &[Failover, Approved, Drill, OutageDrill]
            }
            Self::FailedOnBoth(_) => &[Failover],
            Self::BothDown => &[Failover, Approved, Drill, OutageDrill, Planned],
            Self::TargetUnstable => {
                &[Failover, Approved, Drill, OutageDrill, Failback, Practice, Onward]
            }
            // Once the source has stopped, only this is reason enough to keep the service down.
            Self::TargetDrained(_) => {
                &[Failover, Approved, Drill, OutageDrill, Planned, Leaving, Opening]
            }
            Self::FollowerNotUp(_) => &[Drill, OutageDrill, Planned, Leaving],

            // `--forced` alone does not get past these.
            Self::TargetLacksData(_) | Self::Follows(_) => {
                &[Failover, Approved, Drill, OutageDrill, Planned, Forced]
            }
            Self::Rule(..) => &[Failover, Approved, Drill, OutageDrill, Planned, Forced, Leaving],
            Self::InFlight => {
                &[Failover, Approved, Drill, OutageDrill, StationaryDrill, Planned, Forced]
            }

            // The policy limits automation, and not operators.
            Self::Frozen(_) => &[
                Failover,
                Relief,
                Failback,
                Drill,
                OutageDrill,
                StationaryDrill,
                Practice,
                TakeBack,
            ],
            Self::Dwell { .. } | Self::Budget { .. } => &[Failover, Relief, OutageDrill, Onward],
            Self::TooFewSites => &[Failover, Relief, OutageDrill],
            Self::OneSiteVoted => &[Failover, Relief],
            Self::Observed => &[Failover, Relief, Failback, OutageDrill, TakeBack, Onward],
            Self::Asks => &[Failover, Relief, Failback],
            // The arbiter finds these for one move. They are no conditions of a group.
            Self::FailoverDue | Self::NoWayOut(_) | Self::Overdue => &[],
        };
        stopped.contains(&kind)
    }

    /// Returns whether the hold says that the target is not healthy.
    pub const fn is_about_target_health(&self) -> bool {
        matches!(self, Self::BothDown | Self::TargetNotGood(_) | Self::TargetAsleep(_))
    }

    /// Returns what must become true for this hold to be lifted.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::InFlight => "the switchover under way ends",
            Self::FailoverDue => "the failover has ended",
            Self::NoWayOut(_) => "a failover could leave the target again, or an operator switches",
            Self::Overdue => "an operator switches",
            Self::FailedOnBoth(_) => "the application is repaired, or an operator switches",
            Self::LocalFailover => "Patroni has had its time, or an operator switches",
            Self::NoData | Self::Partial => "a majority of the configured observers agree",
            Self::Degraded => "a critical service is down, or degraded_is_out is set",
            Self::NotEnoughDown => "more critical services are down (out_when)",
            Self::BothDown | Self::TargetNotGood(_) => {
                "a majority of observers see every critical service up on the target"
            }
            Self::TargetDrained(_) => "the plane is allowed as a target again (`biplane include`)",
            Self::TargetAsleep(_) => "the target has woken, and is healthy",
            Self::TargetUnstable => "the target is stable for the flap window",
            Self::Frozen(_) => "the group is thawed",
            Self::Dwell { .. } => "the cooldown ends, or an operator switches",
            Self::Budget { .. } => "the budget's window moves on, or an operator switches",
            Self::TooFewSites => "observers run at three sites or more",
            Self::OneSiteVoted => "observers of a second site (not only the target's) see it too",
            Self::Observed => "the group's mode is ask or auto",
            Self::SharedDown(_) => "the shared dependency is up again, or an operator switches",
            Self::Unproven(_) => {
                "the checks pass once (if they have a mistake, `biplane config apply` corrects it), or an operator switches"
            }
            Self::TargetLacksData(_) => {
                "the target catches up, or an operator switches and accepts the loss (--forced --accept-loss)"
            }
            Self::Follows(_) => "the group that it follows moves",
            Self::FollowerNotUp(_) => "that group is up on the target, or an operator forces it",
            Self::Rule(..) => {
                "the rule allows it, or an operator switches and names it (--override)"
            }
            Self::Asks => {
                "a person approves (`biplane pending`), or the group's mode is auto (and its drill requirement is met)"
            }
        }
    }
}
