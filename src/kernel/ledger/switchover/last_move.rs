//! The last *move* of a group: the switchover that put its users where they are.
//!
//! An attempt that was abandoned or rolled back is no move, and neither is a drill. From ruleset 13
//! on, they do not replace the move on which a failback, a warning or a trial depends.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, PlaneName, SwitchoverId, reasons};
use serde::{Deserialize, Serialize};

use super::kept::SwitchoverKey;
use crate::ledger::arbiter::way_back::is_last_attempt;
use crate::ledger::users::errors::left_for_user_errors;
use crate::ledger::{GroupState, Ledger, Ruleset};
use crate::switchover::{Origin, State, Step, Switchover};

/// The facts of a move that later decisions need. They outlast the switchover's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastMove {
    pub switchover: SwitchoverId,
    /// The plane on which the group is because of a failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_over_to: Option<PlaneName>,
    /// The plane that the group left because its users failed there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_for_errors: Option<PlaneName>,
}

impl LastMove {
    fn of(last: &Switchover) -> Self {
        let failed_over_to = match last.state {
            // After a failback that was rolled back, the group still counts as having failed over.
            State::Done | State::Undone if last.is_failback() => Some(last.from.clone()),
            State::Done | State::Undone | State::Overtaken => {
                (last.kind.by_ballots() && last.drill.is_none()).then(|| last.to.clone())
            }
            _ => None,
        };
        let left_for_errors = left_for_user_errors(last).then(|| last.from.clone());
        Self { switchover: last.id, failed_over_to, left_for_errors }
    }
}

impl Ledger {
    pub(crate) fn last_move(&self, group: &GroupName) -> Option<LastMove> {
        self.last_move_in(self.groups().get(group)?)
    }

    /// Without an earlier move, as below ruleset 13, the latest switchover counts as the last move.
    pub(crate) fn last_move_in(&self, state: &GroupState) -> Option<LastMove> {
        let last = state.switchover.and_then(|id| self.switchovers().get(&id));
        match last.filter(|it| {
            state.earlier_move.is_none()
                || self.is_move(it)
                || mutants::active(Mutant::M151AttemptIsLastMove)
        }) {
            Some(last) => Some(LastMove::of(last)),
            None => {
                let mut earlier = state.earlier_move.as_deref()?.clone();
                earlier.failed_over_to.take_if(|_| last.is_some_and(|it| is_failback_given_up(it)));
                Some(earlier)
            }
        }
    }

    /// Returns the record of the group's last move, unless it has been dropped.
    pub(crate) fn record_of_last_move(&self, group: &GroupName) -> Option<&Switchover> {
        self.switchovers().get(&self.last_move(group)?.switchover).map(AsRef::as_ref)
    }

    fn is_move(&self, switchover: &Switchover) -> bool {
        let mut steps = switchover.steps.iter().map(|it| &it.step);
        let last_turn = steps.rfind(|it| **it == Step::Routed || **it == Step::Undoing);
        let is_routed = match switchover.state {
            State::Routing | State::Verifying | State::Done => true,
            State::Stuck | State::Overtaken => last_turn.is_some_and(|it| *it == Step::Routed),
            _ => false,
        };
        is_routed
            && !self.is_for_drill(switchover)
            && switchover.origin != Some(Origin::FailedTarget)
    }

    /// Returns whether a switchover belongs to the drill of a group or of a site.
    pub(crate) fn is_for_drill(&self, switchover: &Switchover) -> bool {
        switchover.drill.is_some()
            || switchover
                .origin
                .map_or_else(|| self.is_part_of_site_drill(switchover), Origin::is_drill)
    }

    /// For records without an origin: a site drill moves its groups with an evacuation, and with shifts.
    fn is_part_of_site_drill(&self, switchover: &Switchover) -> bool {
        let is_way_back = switchover.cause.kind() == reasons::evacuation_returns(&"").kind();
        // An operator's evacuation begins in the entry in which it ends a drill.
        let evacuation = switchover.evacuation.and_then(|id| self.evacuations().get(&id));
        if evacuation.is_some_and(|it| it.drill.is_none())
            || (switchover.evacuation.is_none() && switchover.shift.is_none() && !is_way_back)
        {
            return false;
        }
        let decided = switchover.steps.iter().find(|it| it.step == Step::Decided).map(|it| it.at);
        self.site_drills().values().any(|drill| {
            drill.evacuation.is_some_and(|it| it.index <= switchover.id.index)
                && drill.ended.is_none_or(|end| decided <= Some(end.at))
        })
    }
}

/// Returns whether a switchover is a failback that has failed, and is not tried again.
pub(crate) fn is_failback_given_up(switchover: &Switchover) -> bool {
    switchover.origin == Some(Origin::Failback) && is_last_attempt(switchover)
}

/// Stores the group's last move. Call it before a new switchover becomes the group's latest.
pub(super) fn keep_last_move(ledger: &mut Ledger, group: &GroupName) {
    let Some(mut last) = ledger.last_move(group).filter(|_| ledger.has(Ruleset::V13)) else {
        return;
    };
    let is_given_up = ledger.last_switchover(group).is_some_and(|it| is_failback_given_up(it));
    let active = ledger.routes().get(group).map(|route| route.plane.clone());
    if let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(()))
        && (*state.switchover == Some(last.switchover) || is_given_up)
    {
        last.failed_over_to.take_if(|plane| Some(&*plane) != active.as_ref());
        *state.earlier_move = Some(Box::new(last));
    }
}
