//! Problems that a cluster's settings can cause without breaking a guarantee.

use std::fmt;

use biplane_model::{GroupName, ServiceName};

use super::conditions::{
    APPROVAL_DELAY, FLAPPING_DURATION, MAX_MOVES, MAX_USER_WAIT, SECOND_OUTAGE, format_duration,
};
use super::setting::Setting;

/// A problem that a trial found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Complaint {
    /// A new leader was elected although the previous one was healthy.
    Election,
    /// A healthy service was reported down.
    FalseDown(ServiceName),
    /// A brief pause of a service caused a failover or an approval request.
    Left(GroupName, ServiceName),
    /// A group moved back and forth too often.
    Flapped(GroupName),
    /// A plane died, and its users waited too long.
    Late(GroupName),
    /// Users waited too long in a second outage.
    LateAgain(GroupName),
    /// The group failed over, but resolvers kept sending users to the dead plane.
    Remembered(GroupName),
    /// A switchover to a healthy plane was not verified.
    Unverified(GroupName),
    /// An operator's approval came after the request had expired, or had no effect.
    Unheard(GroupName),
    /// The named oracle found a violated guarantee. No setting may cause that.
    Broken(&'static str),
}

impl Complaint {
    /// Returns whether the complaint is final as soon as it appears. The others mean that something
    /// has not happened yet, and are final only at the end of the run.
    pub(super) const fn is_final(&self) -> bool {
        !matches!(self, Self::Late(_) | Self::LateAgain(_) | Self::Remembered(_) | Self::Unheard(_))
    }

    /// Returns the settings that may help, best first.
    pub fn remedies(&self) -> Vec<Setting> {
        match self {
            Self::Election => vec![Setting::ElectionMin],
            Self::FalseDown(service) => {
                vec![Setting::Timeout(service.clone()), Setting::Fall(service.clone())]
            }
            Self::Left(_, service) => {
                vec![Setting::Fall(service.clone()), Setting::Timeout(service.clone())]
            }
            Self::Flapped(group) => {
                vec![Setting::Dwell(group.clone()), Setting::BudgetWindow(group.clone())]
            }
            Self::Late(group) => {
                vec![Setting::Interval(group.clone()), Setting::FewerFalls(group.clone())]
            }
            Self::LateAgain(group) => vec![
                Setting::ShorterDwell(group.clone()),
                Setting::Switches(group.clone()),
                Setting::Downs(group.clone()),
                Setting::Interval(group.clone()),
            ],
            Self::Remembered(group) => vec![Setting::Ttl(group.clone())],
            Self::Unverified(_) => vec![Setting::VerifyTimeout],
            Self::Unheard(group) => vec![Setting::AskExpires(group.clone())],
            Self::Broken(_) => Vec::new(),
        }
    }
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Election => f.write_str(
                "the controllers elect a new leader although the current one is healthy",
            ),
            Self::FalseDown(service) => {
                write!(f, "{service} is reported down although it is healthy")
            }
            Self::Left(group, service) => {
                write!(
                    f,
                    "a brief failure of {service} causes a failover or an approval request for {group}"
                )
            }
            Self::Flapped(group) => write!(
                f,
                "a fault that follows its traffic moves {group} there and back, more than {MAX_MOVES} times in {}",
                format_duration(FLAPPING_DURATION)
            ),
            Self::Late(group) => write!(
                f,
                "the plane of {group} dies, and its users wait for longer than {}",
                format_duration(MAX_USER_WAIT)
            ),
            Self::LateAgain(group) => write!(
                f,
                "a second outage {} after the first: users of {group} wait for longer than {}",
                format_duration(SECOND_OUTAGE),
                format_duration(MAX_USER_WAIT)
            ),
            Self::Remembered(group) => write!(
                f,
                "the plane of {group} dies, and resolvers send its users there for longer than {}",
                format_duration(MAX_USER_WAIT)
            ),
            Self::Unverified(group) => {
                write!(f, "a switchover of {group} to a healthy plane is not verified")
            }
            Self::Unheard(group) => write!(
                f,
                "a person approves a failover of {group} after {}, but the request has expired or has no effect",
                format_duration(APPROVAL_DELAY)
            ),
            Self::Broken(oracle) => write!(f, "the oracle {oracle} reports a violated guarantee"),
        }
    }
}
