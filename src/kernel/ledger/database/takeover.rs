//! Works out from the log whether a standby can take over, and whether a move can return from one
//! that has not. This module only reads the ledger.

use biplane_model::{ConcernKind, DatabaseRole, GroupName, PlaneName, Reason, reasons};

use super::loss::was_never_promoted;
use crate::health::Verdict;
use crate::lease::OrderKind;
use crate::ledger::{Evidence, Ledger, Ruleset};
use crate::switchover::{State, Switchover};

impl Ledger {
    /// Returns why a healthy primary must not be stopped for a move to `to`, although `to` may have
    /// all that replication carries.
    pub fn against_takeover(&self, group: &GroupName, to: &PlaneName) -> Option<Reason> {
        let (settings, status) = self.database(group)?;
        let (from, _) =
            self.tenure(group)?.active().filter(|(active, _)| *active != to && status.adopted)?;
        let name = &settings.name;
        let mut concerns = status.server(from).into_iter().flat_map(|it| &it.concerns);
        if let Some(concern) = concerns.find(|it| it.stays_behind) {
            let why = reasons::database_concern(name, from, &concern.to_string());
            return Some(reasons::database_leaves_data_behind(&why));
        }
        let why = match status.order.as_ref().map(|it| &it.order) {
            Some(order) if order.kind != OrderKind::Maintenance => {
                reasons::database_order_pending(&order.kind.as_str(), name, &order.plane)
            }
            _ => {
                let error = status.server(to)?.concern(ConcernKind::Error)?;
                reasons::database_concern(name, to, &error.to_string())
            }
        };
        Some(reasons::database_cannot_take_over(&why))
    }

    /// Returns why a planned move of the group's database to `to` would be refused now.
    pub fn against_handover(&self, group: &GroupName, to: &PlaneName) -> Option<Reason> {
        self.against_fence(group, to, None).or_else(|| self.against_takeover(group, to))
    }

    /// Returns the warnings of both agents, for an operator who is about to move the database.
    pub fn database_warnings(&self, group: &GroupName) -> Vec<String> {
        let Some((settings, status)) = self.database(group) else { return Vec::new() };
        let of_servers = status.servers.iter().flat_map(|(plane, logged)| {
            let concerns = logged.report.state.concerns.iter();
            let warnings = concerns.filter(|it| it.kind > ConcernKind::Error);
            warnings
                .map(move |it| reasons::database_concern(&settings.name, plane, &it.to_string()))
        });
        of_servers.map(|it| it.to_string()).collect()
    }

    /// Returns whether a switchover's target has the lease, and was last seen unpromoted, hangs, or could
    /// give its writes back. That allows its fence. Only the reports after the fence allow the return.
    pub(crate) fn may_return(&self, switchover: &Switchover) -> bool {
        let Switchover { group, from, to, state, stuck_in, epoch, .. } = switchover;
        let (Some(lease), Some(epoch)) = (self.tenure(group), *epoch) else { return false };
        let awaits_target = (*state == State::Activating || *stuck_in == Some(State::Activating))
            && lease.active() == Some((to, epoch))
            && lease.acting(to, epoch).1 == 0
            && self.routes().get(group).is_some_and(|route| route.plane == *from);
        let Some((_, status)) = self.database(group) else {
            return awaits_target && self.may_return_without_data(switchover);
        };
        let hangs = self.has(Ruleset::V14)
            && status.server(to).is_some_and(|it| it.role == DatabaseRole::Unresponsive)
            && status.last_primary.as_ref().is_some_and(|(last, _)| last == from);
        // The stores have taken over, and the source follows them, but the application has not started.
        let can_hand_back = self.starting_processes(switchover).is_some()
            && status.last_primary.as_ref().is_some_and(|(last, _)| last == to)
            && status.has_guarantee()
            && status.first_bound.is_none();
        self.has(Ruleset::V13)
            && awaits_target
            && (was_never_promoted(status, to, from) || hangs || can_hand_back)
            && self.primary_down(group, from).is_none()
    }

    /// With a hook `replication`, the target may have taken writes that its source lacks.
    fn may_return_without_data(&self, switchover: &Switchover) -> bool {
        self.has(Ruleset::V15)
            && self.has_failed_start(switchover)
            && self.hooks(switchover).is_none_or(|it| it.replication.is_none())
            && self.reported(&switchover.group, &switchover.from).good()
    }

    /// Returns the evidence that the last primary, which is on `from`, could not run again.
    /// Health checks alone do not show that, because a server without the lease need not run.
    pub(crate) fn primary_down(&self, group: &GroupName, from: &PlaneName) -> Option<Reason> {
        let (settings, status) = self.database(group).filter(|_| self.has(Ruleset::V14))?;
        if status.has_crashed {
            return Some(reasons::database_has_crashed(&settings.name, from));
        }
        self.is_database_down(group, from)
            .then(|| reasons::return_target_down(from, &self.reported(group, from).reason()))
    }

    /// Returns whether observers report the database's own service as down on `plane`.
    pub(crate) fn is_database_down(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let found = self.database(group).zip(self.settings.plane_index(plane));
        found.is_some_and(|((settings, _), plane)| {
            self.verdict(&settings.name, plane, Evidence::Reports) == Verdict::Down
        })
    }

    /// Returns whether a switchover has taken the lease back from its target.
    pub(crate) fn is_returning(&self, switchover: &Switchover) -> bool {
        let fence = self.tenure(&switchover.group).and_then(|lease| lease.fence_standing());
        self.has(Ruleset::V13)
            && switchover.state == State::Undoing
            && fence.is_some_and(|fence| fence.plane == switchover.to)
    }

    /// Returns whether a returning switchover's source is not yet proven to have every write.
    pub(crate) fn return_is_unproven(&self, switchover: &Switchover) -> bool {
        let loss = || self.data_loss(&switchover.group, &switchover.from);
        self.is_returning(switchover) && loss().is_some_and(|it| !it.is_nothing())
    }
}
