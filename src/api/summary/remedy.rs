//! The operator's next step for each fault of a group.

use std::mem::discriminant;

use biplane_kernel::controller::{GroupRow, ReadinessCheck};
use biplane_kernel::lease::OrderKind;
use biplane_kernel::ledger::{AlarmKind, Cure, Mode};
use biplane_kernel::policy::DecisionKind;
use biplane_kernel::switchover::Sleep;
use biplane_model::{AskId, GroupName, PlaneName, Reason, ReasonKind, ServiceName};

use super::fault::{Outage, fails};
use super::{Facts, is_same_finding};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Remedy {
    Cure(Cure),
    ApproveFailover,
    Answer(AskId),
    Retry { switchover: String },
    Resume { switchover: String },
    Unblock,
    AwaitFailover,
    AwaitWaking,
    Follow { switchover: String },
    RepairEither,
    Repair(PlaneName),
    OpenWayIn(PlaneName),
    RepairPath,
    EndMaintenance { database: ServiceName },
    AcceptLoss { from: PlaneName, to: PlaneName },
    Switch { from: PlaneName },
    Thaw,
    Include(PlaneName),
    Override { rule: String },
    ExplainHold,
    ReadLogs(PlaneName),
    CountAgain { moved: GroupName },
    Compare,
    DecideOnFork { database: ServiceName },
    PassCheck(Option<ReadinessCheck>),
}

impl Remedy {
    /// Chooses the remedy for an unhealthy group that has no approval request and no switchover, when the
    /// arbiter has no cure or cannot be asked.
    pub(super) fn of_outage(facts: &Facts<'_>, row: &GroupRow, outage: &Outage) -> Self {
        let held = facts.alarm_of(&row.name, AlarmKind::Held);
        let held = held.map(|alarm| alarm.reasons.reason("text", &alarm.text));
        let holds = held.as_ref().and_then(|it| it.field("why")).cloned();
        let holds = holds.unwrap_or_else(|| row.because.clone().into());
        let from = outage.plane.clone();
        let other = row.health.keys().find(|it| **it != from);
        let excluded =
            facts.overview.planes.iter().find(|it| it.name != from && it.drained.is_some());
        let lacks_data = row.database.as_ref().is_some_and(|it| it.guarantee.is_none());
        let maintained = row.database.as_ref().filter(|it| {
            it.order.as_ref().is_some_and(|order| order.kind == OrderKind::Maintenance)
        });
        match DecisionKind::from_name(&row.decision) {
            Some(DecisionKind::Switch) => Self::AwaitFailover,
            Some(DecisionKind::Ask) => Self::Switch { from },
            Some(DecisionKind::Stay) if outage.passes_checks() => Self::ReadLogs(from),
            _ if row.health.values().any(|it| it.sleep == Some(Sleep::Waking)) => Self::AwaitWaking,
            _ if row.health.values().all(|it| fails(it) && it.sleep.is_none()) => {
                Self::RepairEither
            }
            _ if holds.mentions(ReasonKind::ApplicationFailedOnBoth) => Self::RepairEither,
            // Not even a forced switch moves a database that is in maintenance.
            _ if let Some(database) = maintained => {
                Self::EndMaintenance { database: database.name.clone() }
            }
            _ if let Some(to) = other.filter(|_| lacks_data) => {
                Self::AcceptLoss { from, to: to.clone() }
            }
            _ if held.is_some_and(|it| it.mentions(ReasonKind::GroupHeldByPolicy)) => {
                Self::Switch { from }
            }
            _ if let Some(plane) = excluded => Self::Include(plane.name.clone()),
            // A freeze blocks only automatic failovers.
            _ if row.frozen.is_some() && row.mode == Mode::Auto => Self::Thaw,
            _ if let Some(rule) = holding_rule(&holds) => Self::Override { rule },
            _ if row.mode == Mode::Observe => Self::Switch { from },
            _ => Self::ExplainHold,
        }
    }

    /// Returns whether two remedies differ at most in the ids and names of their groups.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::PassCheck(Some(one)), Self::PassCheck(Some(other))) => {
                is_same_finding(one, other)
            }
            (Self::Answer(_), Self::Answer(_))
            | (Self::Retry { .. }, Self::Retry { .. })
            | (Self::Resume { .. }, Self::Resume { .. })
            | (Self::Follow { .. }, Self::Follow { .. }) => true,
            (Self::Cure(Cure::Switch(one)), Self::Cure(Cure::Switch(other))) => {
                (&one.to, one.is_forced, one.loses_data)
                    == (&other.to, other.is_forced, other.loses_data)
            }
            (Self::Cure(one), Self::Cure(other)) => discriminant(one) == discriminant(other),
            _ => self == other,
        }
    }

    /// Words the remedy for several groups, of which `first` serves as the example.
    pub(super) fn for_many(&self, first: &GroupName) -> String {
        match self {
            Self::ApproveFailover => format!(
                "`biplane approve {first}` allows one failover, and `biplane approve --all` all; `biplane pending` lists the requests"
            ),
            Self::Switch { from } => format!(
                "`biplane switch {first}` moves one group, and `biplane evacuate {from}` every group on {from}"
            ),
            Self::Cure(_)
            | Self::Answer(_)
            | Self::Retry { .. }
            | Self::Resume { .. }
            | Self::EndMaintenance { .. }
            | Self::AcceptLoss { .. }
            | Self::Thaw
            | Self::Override { .. } => format!("{}; likewise for the others", self.for_one(first)),
            _ => self.for_one(first),
        }
    }

    /// Returns the first command of the remedy.
    pub(super) fn command(&self, name: &GroupName) -> String {
        match self {
            Self::Cure(cure) => cure.arguments().join(" "),
            Self::ApproveFailover => format!("biplane approve {name}"),
            Self::Answer(_) => "biplane pending".to_owned(),
            Self::Retry { switchover } => format!("biplane switchover retry {switchover}"),
            Self::Resume { switchover } => format!("biplane switchover resume {switchover}"),
            Self::Unblock | Self::RepairEither | Self::Repair(_) | Self::ExplainHold => {
                format!("biplane explain {name}")
            }
            Self::AwaitFailover | Self::AwaitWaking | Self::CountAgain { .. } => {
                "biplane status --watch".to_owned()
            }
            Self::Follow { switchover } => format!("biplane explain {switchover}"),
            Self::OpenWayIn(_) | Self::RepairPath | Self::PassCheck(_) => {
                format!("biplane ready {name}")
            }
            Self::EndMaintenance { database } => {
                format!("biplane database maintain {database} --end")
            }
            Self::AcceptLoss { to, .. } => {
                format!("biplane switch {name} --to {to} --forced --accept-loss any")
            }
            Self::Switch { .. } => format!("biplane switch {name}"),
            Self::Include(plane) => format!("biplane include {plane}"),
            Self::Thaw => format!("biplane thaw {name}"),
            Self::Override { rule } => format!("biplane switch {name} --override {rule}"),
            Self::ReadLogs(_) => format!("biplane switch {name} --dry-run"),
            Self::Compare => format!("biplane compare {name}"),
            Self::DecideOnFork { database } => format!("biplane database rejoin {database}"),
        }
    }

    pub(super) fn for_one(&self, name: &GroupName) -> String {
        let command = format!("`{}`", self.command(name));
        match self {
            Self::Cure(Cure::EndMaintenance(_)) | Self::EndMaintenance { .. } => {
                format!(
                    "it cannot move during its maintenance: finish that work, or end it with {command}"
                )
            }
            Self::Cure(Cure::Thaw(_)) | Self::Thaw => {
                format!("{command} ends the freeze, or `biplane switch {name}` moves it now")
            }
            Self::Cure(Cure::Include(plane)) | Self::Include(plane) => {
                format!("if {plane} may take users, end its exclusion with {command}")
            }
            Self::Cure(Cure::Acknowledge(_)) => format!("{command} allows the failover"),
            Self::Cure(Cure::Switch(switch)) if switch.needs_host_off => {
                format!(
                    "repair the active plane, or switch its host off and accept the loss of data: {command}"
                )
            }
            Self::Cure(Cure::Switch(switch)) if switch.loses_data => {
                format!("repair the active plane, or accept the loss of data: {command}")
            }
            Self::Cure(Cure::Switch(switch)) if !switch.overrides.is_empty() => {
                format!("wait until the rule allows it, or switch against it: {command}")
            }
            Self::Cure(Cure::Switch(_)) | Self::Switch { .. } => format!("{command} moves it now"),
            Self::ApproveFailover => {
                format!("{command} allows the failover, `biplane deny {name}` refuses it")
            }
            Self::Answer(id) => {
                format!(
                    "read the request with {command}, then run `biplane approve {id}` or `biplane deny {id}`"
                )
            }
            Self::Retry { .. } => format!("fix the cause, then run {command}"),
            Self::Resume { switchover } => {
                format!("run {command} or `biplane switchover abort {switchover}`")
            }
            Self::Unblock => format!("fix the cause; {command} shows what the group waits for"),
            Self::AwaitFailover => format!("the failover is about to start; {command} follows it"),
            Self::AwaitWaking => format!("wait until the standby is awake; {command} follows it"),
            Self::Follow { .. } => format!("{command} shows how far it got"),
            Self::RepairEither => format!(
                "a switch cannot help: repair one of the planes, starting with what both use; {command} shows the failing checks"
            ),
            Self::Repair(plane) => format!("repair {plane}; {command} shows the failing checks"),
            Self::OpenWayIn(plane) => format!(
                "repair {plane}: first start the gateway or server at its DNS address; {command} shows every check"
            ),
            Self::CountAgain { moved } => format!(
                "the count includes the switchover of {moved}; {command} shows whether the failures end"
            ),
            Self::RepairPath => format!(
                "check the firewall and the address on that path. If {command} finds the other plane \
                 ready, `biplane switch {name}` moves the users there"
            ),
            Self::AcceptLoss { from, .. } => {
                format!("repair {from}, or accept the loss of data: {command}")
            }
            Self::Override { .. } => {
                format!("wait until the rule allows it, or switch against it: {command}")
            }
            Self::ExplainHold => {
                format!("{command} shows what holds the failover, and what ends that")
            }
            Self::ReadLogs(plane) => {
                format!("read the logs on {plane}; {command} shows whether the group could move")
            }
            Self::Compare => format!("{command} shows whether a switch would help"),
            Self::DecideOnFork { .. } => format!(
                "save the transactions that you need; {command} says how, and asks before it discards them"
            ),
            Self::PassCheck(Some(check)) if !check.next.is_empty() => {
                format!("{}; {command} shows every check", check.next)
            }
            Self::PassCheck(_) => format!("{command} shows every check"),
        }
    }
}

/// Returns the safety rule that the reason for a held decision names first.
fn holding_rule(because: &Reason) -> Option<String> {
    let first_hold = because.field("reasons").and_then(|holds| holds.items().first());
    first_hold.unwrap_or(because).field_of(ReasonKind::HoldRule, "rule")
}

#[cfg(test)]
mod tests {
    use biplane_kernel::policy::Hold;
    use biplane_model::{RuleName, reasons};

    use super::*;

    #[test]
    fn rule_is_found_in_the_reason_that_controllers_give() {
        let rule = Hold::Rule(RuleName::new("small").unwrap(), "no room".into());
        let frozen = Hold::Frozen("see rule `small`".into());
        for (holds, expected) in [(vec![&rule, &frozen], Some("small")), (vec![&frozen], None)] {
            let because = reasons::several(&holds);
            assert_eq!(holding_rule(&because).as_deref(), expected);
            assert_eq!(holding_rule(&because.legacy().into()).as_deref(), expected);
        }
    }
}
