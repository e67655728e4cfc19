//! The faults of a group, and their titles for one group or for many.

use biplane_kernel::controller::{GroupRow, PlaneHealth};
use biplane_kernel::health::Verdict;
use biplane_model::{PlaneName, ServiceName};

use super::{Kind, Severity};

/// Groups with equal faults are listed as one problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    AsksToFailOver { outage: Option<Outage>, to: PlaneName },
    AsksInDrill { from: PlaneName, to: PlaneName },
    AsksToTry { from: PlaneName, to: PlaneName },
    AsksToCertify { plane: PlaneName },
    Proposed { by: String, to: PlaneName },
    Stuck,
    DownOnBoth,
    PathBroken { link: Option<String> },
    Unhealthy(Outage),
    Forked { database: ServiceName },
    Moving { is_failover: bool },
    RequestsFail,
    Slow,
    RolledBack,
    UsersLeftBehind,
    NoStandby { plane: PlaneName },
    NotReady { severity: Severity },
}

/// The failure of a plane that has users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Outage {
    pub(super) plane: PlaneName,
    symptom: Symptom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Symptom {
    Checks(Verdict),
    NoWayIn,
    UsersFail,
    NotRunning,
}

/// The groups that a sentence is about.
pub(super) struct Subject {
    pub(super) words: String,
    pub(super) is_plural: bool,
}

impl Subject {
    const fn is(&self) -> &'static str {
        if self.is_plural { "are" } else { "is" }
    }
}

pub(super) fn fails(health: &PlaneHealth) -> bool {
    health.verdict != Verdict::Up || health.users_fail.is_some()
}

impl Outage {
    pub(super) fn of(row: &GroupRow) -> Option<Self> {
        if !row.unhealthy {
            return None;
        }
        let active = row.health.get_key_value(&row.plane);
        let mut with_users = active.into_iter().chain(row.health.iter().filter(|_| row.share > 0));
        let Some((plane, health)) = with_users.find(|(_, health)| fails(health)) else {
            return Some(Self { plane: row.plane.clone(), symptom: Symptom::NotRunning });
        };
        let symptom = match Verdict::from_name(&health.verdict).unwrap_or(Verdict::NoData) {
            Verdict::Up if health.no_way_in => Symptom::NoWayIn,
            Verdict::Up => Symptom::UsersFail,
            verdict => Symptom::Checks(verdict),
        };
        Some(Self { plane: plane.clone(), symptom })
    }

    /// Returns whether the health checks pass on the failing plane.
    pub(super) const fn passes_checks(&self) -> bool {
        !matches!(self.symptom, Symptom::Checks(_))
    }

    fn title(&self, subject: &Subject) -> String {
        let (who, is, plane) = (&subject.words, subject.is(), &self.plane);
        match self.symptom {
            Symptom::NoWayIn => format!("The DNS address of {who} on {plane} does not answer"),
            Symptom::UsersFail => format!("Users of {who} get errors on {plane}"),
            Symptom::NotRunning => format!("{who} may not be running on {plane}"),
            Symptom::Checks(Verdict::Partial) => {
                format!("Observers disagree about {who} on {plane}")
            }
            Symptom::Checks(Verdict::NoData) => {
                format!("The health of {who} on {plane} is unknown")
            }
            Symptom::Checks(verdict) => format!("{who} {is} {verdict} on {plane}"),
        }
    }
}

impl Fault {
    pub(super) const fn kind(&self) -> Kind {
        match self {
            Self::AsksToFailOver { .. }
            | Self::AsksInDrill { .. }
            | Self::AsksToTry { .. }
            | Self::AsksToCertify { .. }
            | Self::Proposed { .. } => Kind::Approval,
            Self::Stuck => Kind::Stuck,
            Self::DownOnBoth => Kind::DownOnBoth,
            Self::PathBroken { .. } => Kind::PathBroken,
            Self::Unhealthy(_) => Kind::Unhealthy,
            Self::Forked { .. } => Kind::Forked,
            Self::Moving { .. } => Kind::Moving,
            Self::RequestsFail => Kind::RequestsFail,
            Self::Slow => Kind::Slow,
            Self::RolledBack | Self::UsersLeftBehind => Kind::LastSwitchover,
            Self::NoStandby { .. } => Kind::NoStandby,
            Self::NotReady { .. } => Kind::NotReady,
        }
    }

    pub(super) fn severity(&self) -> Severity {
        match self {
            Self::NotReady { severity } => *severity,
            _ if self.kind() < Kind::Moving => Severity::Critical,
            _ => Severity::Warning,
        }
    }

    /// Returns the plane whose failure is the whole cause.
    pub(super) const fn failed_plane(&self) -> Option<&PlaneName> {
        match self {
            Self::AsksToFailOver { outage: Some(outage), .. } | Self::Unhealthy(outage) => {
                Some(&outage.plane)
            }
            Self::NoStandby { plane } => Some(plane),
            _ => None,
        }
    }

    pub(super) fn title(&self, subject: &Subject) -> String {
        let (who, is) = (&subject.words, subject.is());
        let has = if subject.is_plural { "have" } else { "has" };
        match self {
            Self::AsksToFailOver { outage: Some(outage), to } => {
                format!("{}. Fail over to {to}?", outage.title(subject))
            }
            Self::AsksToFailOver { outage: None, to } => format!("Fail over {who} to {to}?"),
            Self::AsksInDrill { from, to } => {
                format!("Drill: {from} counts as down for {who}. Fail over to {to}?")
            }
            Self::AsksToTry { from, to } => {
                format!("{who} {is} worse on {from} than usual. Try {to}?")
            }
            Self::AsksToCertify { plane } => {
                let has = if subject.is_plural { "Have" } else { "Has" };
                format!("{has} {who} stopped on every host of {plane}?")
            }
            Self::Proposed { by, to } => format!("{by} wants to switch {who} to {to}. Approve?"),
            Self::Stuck => format!("{who} {is} waiting for an operator"),
            Self::DownOnBoth => format!("{who} {is} down on both planes"),
            Self::PathBroken { link: Some(link) } => {
                format!("{link}, where users of {who} are sent")
            }
            Self::PathBroken { link: None } => {
                format!("A path to the active plane of {who} is broken")
            }
            Self::Unhealthy(outage) => outage.title(subject),
            Self::Forked { database } => {
                format!("A server of {database} has transactions that the primary lacks")
            }
            Self::Moving { is_failover: true } => format!("A failover of {who} is under way"),
            Self::Moving { is_failover: false } => format!("A switchover of {who} is under way"),
            Self::RequestsFail => format!("Requests of {who} failed in the last 10 s"),
            Self::Slow => format!("{who} {is} worse than usual"),
            Self::RolledBack => format!("The last switchover of {who} was rolled back"),
            Self::UsersLeftBehind => format!("The failover of {who} did not reach all users"),
            Self::NoStandby { .. } => format!("{who} {has} no healthy standby"),
            Self::NotReady { .. } => format!("{who} {is} not ready to fail over"),
        }
    }
}
