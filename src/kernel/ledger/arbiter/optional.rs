//! The further conditions of drills and returns, which no failure calls for.

use biplane_model::{Field, GroupName, PlaneName, Reason, reasons};

use super::Intent;
use super::steps::check_holds;
use crate::ledger::{Evidence, Ledger, Move, RefusalReason, Ruleset};
use crate::policy::{Decision, Hold, Mode, MoveKind, decide};
use crate::switchover::Origin;

pub(super) fn check(ledger: &Ledger, intent: &Intent) -> Result<(), RefusalReason> {
    let Move { group, to, .. } = &intent.moved;
    let health = ledger.reported(group, to);
    // On the way out, the precheck judges the target by fresh votes. A return waits for it instead.
    if intent.origin.is_return() && !health.good() && !ledger.may_sleep(group, to) {
        return Err(RefusalReason::TargetNotUp(health.reason()));
    }
    if intent.origin == Origin::EvacuationReturn && ledger.takes_two(group) {
        return Err(RefusalReason::TwoPersons(group.clone()));
    }
    check_holds(holds(ledger, intent))
}

pub(super) fn holds(ledger: &Ledger, intent: &Intent) -> Vec<Hold> {
    let Move { group, to, .. } = &intent.moved;
    let Some(facts) = ledger.facts_toward(group, to, Evidence::Reports) else { return Vec::new() };
    let mut holds = match intent.origin {
        Origin::Failback => facts.holds_against(MoveKind::Failback),
        Origin::TakeBack => facts.holds_against(MoveKind::TakeBack),
        origin if origin.is_drill() => facts.holds_against(MoveKind::Practice),
        _ => Vec::new(),
    };
    holds.retain(|hold| match hold {
        Hold::TargetUnstable => !intent.is_urgent && !facts.source.fails(),
        // One person's freeze must not keep a group with `two_persons` away.
        Hold::Frozen(_) => !(intent.origin.is_return() && ledger.owes_return(group)),
        _ => true,
    });
    // A planned move may lose nothing, which it cannot prove without the primary.
    let needs_failover = ledger
        .settings
        .other_plane(to)
        .is_some_and(|from| ledger.primary_down(group, from).is_some());
    if needs_failover || (facts.source.down > 0 && decide(&facts) == Decision::Switch) {
        holds.push(Hold::FailoverDue);
    }
    if matches!(intent.origin, Origin::Failback | Origin::SplitReturn) && !facts.source.fails() {
        holds.extend(ledger.no_way_out(group, to));
    }
    holds
}

impl Ledger {
    /// Returns why a scheduled drill must not take the group to `plane`. In the mode `observe`, only
    /// people move a group, wherever it is.
    pub(crate) fn against_scheduled_move(
        &self,
        group: &GroupName,
        plane: &PlaneName,
    ) -> Option<Reason> {
        self.settings.group(group).filter(|it| it.policy.mode != Mode::Observe)?;
        self.no_way_out(group, plane).map(|hold| hold.reason())
    }

    /// Returns the hold against an unattended move to `plane`, if no failover could leave it again.
    pub(crate) fn no_way_out(&self, group: &GroupName, plane: &PlaneName) -> Option<Hold> {
        let back = self.settings.other_plane(plane).filter(|_| self.has(Ruleset::V14))?;
        let hold =
            self.holds_if_failed(group, back).into_iter().find(|it| it.stops(MoveKind::Onward))?;
        Some(Hold::NoWayOut(reasons::hold_no_way_out(plane, &hold)))
    }
}
