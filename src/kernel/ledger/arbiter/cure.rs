//! Finds the command that ends an outage which Biplane may not end by itself. The arbiter has admitted
//! each switch that is advised, so it is not refused when it is typed.

use biplane_model::{AlarmId, GroupName, PlaneName, RuleName, ServiceName};

use super::{Intent, Stage};
use crate::ledger::facts::rules_against_manual_move;
use crate::ledger::{AlarmKind, Evidence, Ledger};
use crate::policy::{Decision, Hold};
use crate::switchover::{AcceptedLoss, Kind, Origin};

/// An operator's next command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cure {
    EndMaintenance(ServiceName),
    Thaw(GroupName),
    Include(PlaneName),
    /// The alarm about a budget or a flapping plane.
    Acknowledge(AlarmId),
    Switch(AdvisedSwitch),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvisedSwitch {
    pub group: GroupName,
    pub to: PlaneName,
    pub is_forced: bool,
    /// Whether more data may be lost than `max_loss` allows.
    pub loses_data: bool,
    /// Whether the operator must first switch the old primary's host off.
    pub needs_host_off: bool,
    pub overrides: Vec<RuleName>,
}

impl Cure {
    /// Returns the command line, beginning with `biplane`.
    pub fn arguments(&self) -> Vec<String> {
        let words = match self {
            Self::EndMaintenance(database) => format!("database maintain {database} --end"),
            Self::Thaw(group) => format!("thaw {group}"),
            Self::Include(plane) => format!("include {plane}"),
            Self::Acknowledge(alarm) => format!("ack {alarm}"),
            Self::Switch(AdvisedSwitch {
                group,
                to,
                is_forced,
                loses_data,
                needs_host_off,
                overrides,
            }) => {
                let forced = if *is_forced { " --forced" } else { "" };
                let loss = if *loses_data { " --accept-loss any" } else { "" };
                let off = if *needs_host_off { " --host-is-off" } else { "" };
                let rules: String =
                    overrides.iter().map(|it| format!(" --override {it}")).collect();
                format!("switch {group} --to {to}{forced}{loss}{off}{rules}")
            }
        };
        // No name contains a space.
        std::iter::once("biplane").chain(words.split(' ')).map(str::to_owned).collect()
    }
}

impl Ledger {
    /// Returns the next command for a group whose failover is held, or `None` if no command would help.
    pub fn cure(&self, group: &GroupName) -> Option<Cure> {
        let Decision::Hold(holds) = self.decision(group, Evidence::Reports)? else { return None };
        let facts = self.facts(group, Evidence::Reports)?;
        let moved = self.leader_of(group).unwrap_or(group);
        let to = self.plane_to_switch_to(moved)?;
        if !facts.source.fails() || self.in_flight(moved) {
            return None;
        }
        // Not even a forced switch moves a database in maintenance, whose standby may be stopped.
        if let Some((database, _)) =
            self.database(moved).filter(|_| self.maintenance_against_move(moved).is_some())
        {
            return Some(Cure::EndMaintenance(database.name.clone()));
        }
        if !facts.target.good() || facts.failure_on_both.is_some() {
            return None;
        }
        // With a single hold out of the way, the failover keeps all its checks.
        let alarm = |kind| {
            let mut open = self.alarms_kept().of_kind(kind);
            let own = open
                .find(|it| it.condition.group.as_ref() == Some(group) && it.acknowledged.is_none());
            own.map(|it| Cure::Acknowledge(it.id))
        };
        let release = match &holds[..] {
            [Hold::Frozen(_)] => Some(Cure::Thaw(group.clone())),
            // A forced switch would pass the exclusion, although the host may be switched off next.
            holds if holds.iter().any(|it| matches!(it, Hold::TargetDrained(_))) => {
                Some(Cure::Include(to.clone()))
            }
            [Hold::Budget { .. }] => alarm(AlarmKind::Budget),
            [Hold::TargetUnstable] => alarm(AlarmKind::Unstable),
            _ => None,
        };
        release.or_else(|| self.admitted_switch(moved, to).map(Cure::Switch))
    }

    /// Returns the plane that the group's users are not on, or theirs if the other has failed with the lease.
    pub(crate) fn plane_to_switch_to(&self, group: &GroupName) -> Option<&PlaneName> {
        let plane = &self.routes().get(group)?.plane;
        if self.failed_target(group, Evidence::Reports).is_some() {
            return Some(plane);
        }
        self.settings.other_plane(plane)
    }

    /// Returns the most careful switch that the arbiter admits.
    fn admitted_switch(&self, group: &GroupName, to: &PlaneName) -> Option<AdvisedSwitch> {
        let rules = rules_against_manual_move(self, group, to);
        let overrides: Vec<RuleName> = rules.into_iter().map(|(rule, _)| rule.clone()).collect();
        // A planned move of an exclusive group needs its source, to stop it and to catch up with it.
        let has_source = !self.is_exclusive(group)
            || !self.reported(group, self.settings.other_plane(to)?).fails();
        let planned = has_source.then_some((Kind::Planned, None));
        let mut ways = planned
            .into_iter()
            .chain([(Kind::Forced, None), (Kind::Forced, Some(AcceptedLoss::Any))]);
        let base = self.intent(group, to, Origin::Operator)?;
        let (kind, loss) = ways.find(|&(kind, accepted_loss)| {
            let intent = Intent {
                kind,
                accepted_loss,
                overrides: overrides.iter().cloned().collect(),
                ..base.clone()
            };
            self.arbitrate(&intent, Stage::Start).is_empty()
        })?;
        Some(AdvisedSwitch {
            group: group.clone(),
            to: to.clone(),
            is_forced: kind == Kind::Forced,
            loses_data: loss.is_some(),
            needs_host_off: kind == Kind::Forced && self.needs_host_off(group, to),
            overrides,
        })
    }
}
