//! Keeps each group with `follows` (a *follower*) on the plane of the group that it names (its
//! *leader*). Since ruleset 12.
//!
//! A follower is of no use away from its leader, so its switchover is a forced one, which no freeze,
//! cooldown or health check delays. It starts in the log entry that routes the leader.

use std::sync::Arc;

use biplane_model::{Field, GroupName, PlaneName, Reason, reasons, whole_ms};

use super::apply::begin_switchover;
use crate::ledger::arbiter::admit;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{AlarmKind, Evidence, RefusalReason, Ruleset};
use crate::policy::Hold;
use crate::switchover::{FOLLOWS, Origin, State, Switchover};

/// Starts a switchover for each follower that is neither on its leader's plane nor on its way
/// there. One that cannot start is tried again with the next entry.
pub(crate) fn follow_leaders(ledger: &mut Ledger, entry: &mut Entry) {
    for (group, leader) in Arc::clone(ledger.settings.followers()).iter() {
        if let Some(Ok(switchover)) = move_to_leader(ledger, group, leader) {
            begin_switchover(ledger, entry, switchover);
        }
    }
}

/// Returns the switchover that a follower needs, or why it cannot start. Returns `None` if the
/// follower needs none.
fn move_to_leader(
    ledger: &Ledger,
    group: &GroupName,
    leader: &GroupName,
) -> Option<Result<Switchover, RefusalReason>> {
    let (route, to) = (ledger.routes().get(group)?, &ledger.routes().get(leader)?.plane);
    let open = ledger.last_switchover(group);
    let open = open.filter(|last| !last.state.ended() || last.state == State::Stuck);
    // An exclusive group can hold the lease on a switchover's target while its route is unchanged.
    let heading = open.map_or(&route.plane, |last| &last.to);
    if heading == to || open.is_some_and(|last| last.state == State::Undoing) {
        return None;
    }
    let intent = ledger.intent(group, to, Origin::Follower)?;
    Some(admit(ledger, &intent, FOLLOWS, reasons::follows_leader(leader, to)))
}

impl Ledger {
    /// Returns the group that `group` follows, if any.
    pub fn leader_of(&self, group: &GroupName) -> Option<&GroupName> {
        self.settings.group(group)?.follows.as_ref()
    }

    /// Returns the groups that follow `leader`.
    pub fn followers_of<'a>(
        &'a self,
        leader: &'a GroupName,
    ) -> impl Iterator<Item = &'a GroupName> {
        self.settings.followers().iter().filter(move |(_, it)| it == leader).map(|(group, _)| group)
    }

    /// Returns the hold against moving a follower to a plane that its leader is not on.
    pub(crate) fn against_leaving_leader(&self, group: &GroupName, to: &PlaneName) -> Option<Hold> {
        let leader = self.leader_of(group)?;
        (self.routes().get(leader)?.plane != *to).then(|| Hold::Follows(leader.clone()))
    }

    /// Returns a hold for each follower of `leader` that is not up on `to`.
    pub(crate) fn followers_not_up(&self, leader: &GroupName, to: &PlaneName) -> Vec<Hold> {
        let Some(plane) = self.settings.plane_index(to) else { return Vec::new() };
        let not_up = |(group, _): &(GroupName, GroupName)| {
            let health = self.sum(group, plane, Evidence::Reports);
            let why = || reasons::hold_follower_not_up(group, to, &health.reason());
            (!health.good())
                .then(why)
                .or_else(|| self.follower_lag(group, to))
                .map(Hold::FollowerNotUp)
        };
        self.settings.followers().iter().filter(|(_, it)| it == leader).filter_map(not_up).collect()
    }

    /// Describes a follower whose data would keep it from starting on `to`, after its leader has left it behind.
    fn follower_lag(&self, group: &GroupName, to: &PlaneName) -> Option<Reason> {
        let hook = self
            .settings
            .group(group)
            .filter(|_| self.has(Ruleset::V14))?
            .hooks
            .replication
            .as_ref()?;
        let lag = self
            .known_lag(group)
            .filter(|it| it.plane == *to && it.lag_ms > whole_ms(hook.max_lag));
        let alarm = || {
            Some(self.alarms_kept().about(AlarmKind::Lag, group.as_str())?.condition.text.clone())
        };
        let why = lag
            .map(|it| reasons::lag_blocks_fence(to, &it.lag_ms, &hook.max_lag))
            .or_else(alarm)?;
        Some(reasons::application_follower_lags(group, &why))
    }

    /// Returns the switchovers by which the followers of a planned move go with it. They are part of its result.
    pub(crate) fn moves_of_followers<'a>(
        &'a self,
        leader: &'a Switchover,
    ) -> impl Iterator<Item = &'a Arc<Switchover>> {
        let followers = self
            .followers_of(&leader.group)
            .filter(|_| self.has(Ruleset::V14) && leader.graceful());
        followers
            .filter_map(|it| self.last_switchover(it))
            .filter(|it| it.id > leader.id && it.to == leader.to)
    }

    /// Returns the followers that cannot start to move to their leader, each with an alarm's text.
    pub(crate) fn followers_apart(&self) -> Vec<(&GroupName, Reason)> {
        let mut apart = Vec::new();
        for (group, leader) in self.settings.followers().iter() {
            if let Some(Err(why)) = move_to_leader(self, group, leader)
                && let Some(route) = self.routes().get(group).filter(|_| !self.in_flight(group))
                && self.against_leaving_leader(group, &route.plane).is_some()
            {
                let text = reasons::follower_apart(group, &route.plane, leader, &why.reason());
                apart.push((group, text));
            }
        }
        apart
    }
}
