//! The operator's next step for each fault of a group.

use biplane_kernel::controller::{GroupRow, ReadinessCheck};
use biplane_kernel::lease::OrderKind;
use biplane_kernel::ledger::{AlarmKind, Mode};
use biplane_kernel::policy::DecisionKind;
use biplane_kernel::switchover::Sleep;
use biplane_model::{AskId, GroupName, PlaneName, Reason, ReasonKind, ServiceName};

use super::fault::{Outage, fails};
use super::{Facts, is_same_finding};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Remedy {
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
    WaitOrSwitch,
    ReadLogs(PlaneName),
    CountAgain { moved: GroupName },
    Compare,
    DecideOnFork { database: ServiceName },
    PassCheck(Option<ReadinessCheck>),
}

impl Remedy {
    /// Chooses the remedy for an unhealthy group that has no approval request and no switchover.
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
            _ => Self::WaitOrSwitch,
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
            _ => self == other,
        }
    }

    /// Words the remedy for several groups, of which `first` serves as the example.
    pub(super) fn for_many(&self, first: &GroupName) -> String {
        match self {
            Self::ApproveFailover => "`biplane pending` lists the requests; allow some with \
                 `biplane approve GROUP...`, or all with `biplane approve --all`"
                .to_owned(),
            Self::Switch { from } => format!(
                "`biplane switch {first}` moves one group, and `biplane evacuate {from}` every group on {from}"
            ),
            Self::Answer(_)
            | Self::Retry { .. }
            | Self::Resume { .. }
            | Self::EndMaintenance { .. }
            | Self::AcceptLoss { .. }
            | Self::Thaw
            | Self::Override { .. }
            | Self::WaitOrSwitch => format!("{}; likewise for the others", self.for_one(first)),
            _ => self.for_one(first),
        }
    }

    pub(super) fn for_one(&self, name: &GroupName) -> String {
        let by_hand = format!("`biplane switch {name}` moves it now");
        let checks = format!("`biplane explain {name}` shows the failing checks");
        match self {
            Self::ApproveFailover => format!(
                "`biplane approve {name}` allows the failover, `biplane deny {name}` refuses it"
            ),
            Self::Answer(id) => format!(
                "read the request with `biplane pending`, then run `biplane approve {id}` or `biplane deny {id}`"
            ),
            Self::Retry { switchover } => {
                format!("fix the cause, then run `biplane switchover retry {switchover}`")
            }
            Self::Resume { switchover } => format!(
                "run `biplane switchover resume {switchover}` or `biplane switchover abort {switchover}`"
            ),
            Self::Unblock => {
                format!("fix the cause; `biplane explain {name}` shows what the group waits for")
            }
            Self::AwaitFailover => {
                "the failover is about to start; `biplane status --watch` follows it".to_owned()
            }
            Self::AwaitWaking => {
                "wait until the standby is awake; `biplane status --watch` follows it".to_owned()
            }
            Self::Follow { switchover } => {
                format!("`biplane explain {switchover}` shows how far it got")
            }
            Self::RepairEither => format!(
                "a switch cannot help: repair one of the planes, starting with what both use; {checks}"
            ),
            Self::Repair(plane) => format!("repair {plane}; {checks}"),
            Self::OpenWayIn(plane) => format!(
                "repair {plane}: first start the gateway or server at its DNS address; `biplane ready {name}` shows every check"
            ),
            Self::CountAgain { moved } => format!(
                "the count includes the switchover of {moved}; `biplane status --watch` shows whether the failures end"
            ),
            Self::RepairPath => format!(
                "check the firewall and the address on that path. If `biplane ready {name}` finds the other plane \
                 ready, `biplane switch {name}` moves the users there"
            ),
            Self::EndMaintenance { database } => format!(
                "it cannot move during its maintenance: finish that work, or end it with `biplane database maintain {database} --end`"
            ),
            Self::AcceptLoss { from, to } => format!(
                "repair {from}, or accept the loss of data: `biplane switch {name} --to {to} --forced --accept-loss any`"
            ),
            Self::Switch { .. } => by_hand,
            Self::Include(plane) => format!(
                "if {plane} may take users, end its exclusion with `biplane include {plane}`"
            ),
            Self::Thaw => format!("`biplane thaw {name}` ends the freeze, or {by_hand}"),
            Self::Override { rule } => format!(
                "wait until the rule allows it, or switch against it: `biplane switch {name} --override {rule}`"
            ),
            Self::WaitOrSwitch => format!(
                "wait until this reason no longer applies, or switch manually: `biplane switch {name}`, with --forced \
                 --to PLANE if the other plane is not known to be healthy"
            ),
            Self::ReadLogs(plane) => format!(
                "read the logs on {plane}; `biplane switch {name} --dry-run` shows whether the group could move"
            ),
            Self::Compare => format!("`biplane compare {name}` shows whether a switch would help"),
            Self::DecideOnFork { database } => format!(
                "save the transactions that you need; `biplane database rejoin {database}` says where they are, and asks before it discards them"
            ),
            Self::PassCheck(Some(check)) if !check.next.is_empty() => {
                format!("{}; `biplane ready {name}` shows every check", check.next)
            }
            Self::PassCheck(_) => format!("`biplane ready {name}` shows every check"),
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
