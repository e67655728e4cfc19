//! Applies the controllers' finding that a plane's way in, its address in a DNS answer, is dead
//! while the other plane's works. The plane then counts as failed, and is no target.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{
    Collect as _, GroupName, LedgerTime, MemberId, PlaneName, Reason, Stamp, WallTime, reasons,
    whole_ms,
};
use serde::{Deserialize, Serialize};

use super::UsersKey;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Evidence, limits};

/// The controllers that find a plane's way in dead, and reach the other plane's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WayInVotes {
    pub plane: PlaneName,
    pub controllers: BTreeSet<MemberId>,
    /// One of the dead addresses.
    pub address: String,
    /// The error that one of the controllers got.
    pub why: String,
}

/// The accepted finding against a plane's way in. It counts until the leader withdraws it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadWayIn {
    pub plane: PlaneName,
    pub text: Reason,
    /// Whether the controllers are at two or more sites. Those of one site may only be cut off.
    pub from_two_sites: bool,
    /// When it was first logged.
    pub since: Stamp,
    /// The Raft term in which it was last logged.
    pub term: u64,
}

impl Ledger {
    /// Returns the finding against the way in of one of the group's planes, if there is one.
    pub fn dead_way_in(&self, group: &GroupName) -> Option<&DeadWayIn> {
        self.groups().get(group)?.dead_way_in.as_deref()
    }

    /// Returns the finding against a plane's way in, if it counts for this evidence.
    pub(in crate::ledger) fn way_in_against(
        &self,
        group: &GroupName,
        plane: usize,
        evidence: Evidence,
    ) -> Option<&DeadWayIn> {
        let dead = self.dead_way_in(group)?;
        // A finding of an earlier leader has any age. It may stop a move, but not cause one.
        let is_old = matches!(evidence, Evidence::Ballots(round) if round.term != dead.term);
        let counts = !is_old || !self.is_active(group, &dead.plane);
        (counts && self.config()?.planes[plane].name == dead.plane).then_some(dead)
    }

    /// Returns the finding that these votes make, if they come from a majority of the controllers.
    pub(crate) fn way_in_finding(&self, votes: &WayInVotes) -> Option<DeadWayIn> {
        let config = self.config()?;
        config.plane_index(&votes.plane)?;
        let is_live = |id: &&MemberId| self.observers().get(*id).is_some_and(|it| !it.lost);
        let voters = votes.controllers.iter().filter(is_live);
        let voters: Vec<_> = voters.filter_map(|id| config.members.get(id)).collect();
        let names: Vec<_> = voters.iter().map(|it| &it.name).collect();
        let sites: BTreeSet<_> = voters.iter().map(|it| &it.site).collect_set();
        let text = reasons::way_in_dead(&votes.address, &votes.plane, &names, &votes.why);
        config.voting().reached(voters.len()).then(|| DeadWayIn {
            plane: votes.plane.clone(),
            text: self.bounded(text),
            from_two_sites: sites.len() >= 2,
            since: self.stamp(),
            term: self.term,
        })
    }

    /// Returns when users began to fail, if it is a dead way in that has made the plane count as
    /// failed at `found`. The controllers have seen it dead for some time by then.
    pub(in crate::ledger) fn way_in_first_seen(
        &self,
        group: &GroupName,
        found: Stamp,
    ) -> Option<Stamp> {
        self.dead_way_in(group).filter(|it| it.since == found)?;
        let earlier = |time: u64| time.saturating_sub(whole_ms(limits::WAY_IN_DEAD));
        Some(Stamp { at: LedgerTime(earlier(found.at.0)), wall: WallTime(earlier(found.wall.0)) })
    }
}

/// Stores the finding that the votes make, or withdraws the stored one if they make none.
pub(crate) fn judge_way_in(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    votes: Option<&WayInVotes>,
) {
    let before = ledger.dead_way_in(group).cloned();
    let mut now = votes.and_then(|votes| ledger.way_in_finding(votes));
    let text = match (&before, &mut now) {
        (None, None) => return,
        (Some(before), Some(now)) if before.plane == now.plane => {
            now.since = before.since;
            None
        }
        (_, Some(now)) => Some(now.text.clone()),
        (Some(before), None) => Some(reasons::way_in_evidence_ended(&before.plane)),
    };
    let Some(state) = ledger.groups.users_mut(group, UsersKey(())) else { return };
    *state.dead_way_in = now.map(Arc::new);
    entry.applied.push(Applied::Users(group.clone()));
    if let Some(text) = text {
        ledger.emit(entry, EventKind::Health, Some(group.clone()), text);
    }
}
