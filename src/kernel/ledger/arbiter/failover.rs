//! The holds against a failover, and the switchovers that give way to one.

use biplane_model::{GroupName, PlaneName};

use super::{Intent, Stage};
use crate::ledger::{Evidence, Ledger, Move, Ruleset};
use crate::policy::{Facts, Hold, holds_in_outage};
use crate::switchover::{Kind, Origin, State, Switchover};

pub(super) fn forecast(ledger: &Ledger, intent: &Intent) -> Vec<Hold> {
    let Move { group, to, .. } = &intent.moved;
    let facts = ledger
        .settings
        .plane_index(to)
        .and_then(|target| ledger.own_facts(group, 1 - target, Evidence::Reports));
    // Most safety rules hold only a healthy group.
    let rules = ledger.rules_against(group, to, true);
    facts.map(|facts| holds_in_outage(Facts { rules, ..facts })).unwrap_or_default()
}

impl Ledger {
    /// Returns what would hold a failover to `to` if the other plane failed, apart from the health of `to`.
    pub fn holds_if_failed(&self, group: &GroupName, to: &PlaneName) -> Vec<Hold> {
        let intent = self.intent(group, to, Origin::Failover);
        intent.map(|it| self.holds_at(&it, Stage::Forecast)).unwrap_or_default()
    }

    /// Returns whether the group's switchover needs its source in order to go on. If that has failed, a
    /// failover takes over the fence. Any other switchover serves users as soon as a failover would.
    pub(crate) fn yields_to_failover(&self, group: &GroupName) -> bool {
        self.exclusive_switchover(group).is_some_and(|last| match last.state {
            State::Fencing => last.graceful() && self.caught_up(last).is_err(),
            State::Undoing if self.against_undoing(last).is_some() => true,
            State::Activating | State::Undoing => {
                self.has_failed_without_users(last, Evidence::Reports)
            }
            _ => false,
        })
    }

    /// Returns the position of a plane that got the lease and failed before it had users. A failover then
    /// leaves that plane, and not the one of the route.
    pub(crate) fn failed_target(&self, group: &GroupName, evidence: Evidence) -> Option<usize> {
        let last = self.exclusive_switchover(group)?;
        let (route, target) = (self.routes().get(group)?, self.settings.plane_index(&last.to)?);
        if last.origin == Some(Origin::FailedTarget)
            && !last.state.ended()
            && route.epoch == last.base
        {
            return Some(1 - target);
        }
        if self.has_failed_without_users(last, evidence) {
            return Some(target);
        }
        // Without a bound, only its agent can show that a database has not written. A fence would then merely
        // keep the server from starting when its host returns.
        let has_reported = || {
            let stuck = last.steps.last().map(|it| it.at);
            self.database(group)
                .is_none_or(|(_, status)| status.servers.get(&last.to).map(|it| it.at) > stuck)
        };
        let has_failed = self.is_starting_late(group)
            && route.plane != last.to
            && self.sum(group, target, evidence).fails()
            && self.sum(group, 1 - target, evidence).good()
            && has_reported();
        has_failed.then_some(target)
    }

    /// Returns whether the group's switchover has given the lease to a plane that has no users yet.
    pub(crate) fn has_lease_without_users(&self, group: &GroupName) -> bool {
        let (Some(last), Some(route)) =
            (self.exclusive_switchover(group), self.routes().get(group))
        else {
            return false;
        };
        self.has(Ruleset::V15)
            && route.plane != last.to
            && (last.state == State::Activating
                || self.is_starting_late(group)
                || self.is_returning(last))
    }

    /// Returns whether the target of `last` has failed with the lease, and no undo can leave it without a loss.
    fn has_failed_without_users(&self, last: &Switchover, evidence: Evidence) -> bool {
        let Switchover { group, from, to, .. } = last;
        let Some(target) =
            self.settings.plane_index(to).filter(|_| self.has_lease_without_users(group))
        else {
            return false;
        };
        if !self.sum(group, target, evidence).fails()
            || !self.sum(group, 1 - target, evidence).good()
        {
            return false;
        }
        if last.state == State::Undoing {
            return self.return_is_unproven(last);
        }
        // An operator may force a move to a plane that fails its checks until it has started.
        let is_awaited = last.state == State::Activating && last.kind == Kind::Forced;
        let is_undone = last.may_be_undone()
            && last.graceful()
            && self.database(group).is_some()
            && self.may_return(last);
        !is_awaited && !is_undone && self.against_fenced_failover(group, from).is_none()
    }

    fn exclusive_switchover(&self, group: &GroupName) -> Option<&Switchover> {
        self.tenure(group).filter(|_| self.has(Ruleset::V14))?;
        self.last_switchover(group).map(AsRef::as_ref)
    }
}
