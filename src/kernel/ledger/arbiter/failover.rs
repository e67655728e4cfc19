//! The holds against a failover, and the switchovers that give way to one.

use biplane_model::{GroupName, PlaneName};

use super::{Intent, Stage};
use crate::ledger::{Evidence, Ledger, Move, Ruleset};
use crate::policy::{Facts, Hold, holds_in_outage};
use crate::switchover::{Origin, State, Switchover};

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
            State::Undoing => self.against_undoing(last).is_some(),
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
        // Only its agent can show that a database has not written. Without that, a fence would merely keep
        // the server from starting when its host returns.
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

    fn exclusive_switchover(&self, group: &GroupName) -> Option<&Switchover> {
        self.tenure(group).filter(|_| self.has(Ruleset::V14))?;
        self.last_switchover(group).map(AsRef::as_ref)
    }
}
