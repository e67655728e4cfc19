//! Decides which groups leave a plane and which stay, by the same rules for an evacuation and its
//! dry run. This module only reads the ledger.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{
    Collect as _, Field, GroupName, PlaneName, Reason, ShiftId, SwitchoverId, reasons,
};

use crate::ledger::arbiter::{Intent, admit};
use crate::ledger::conditions::rules::{gives_way, goes_before};
use crate::ledger::facts::is_out;
use crate::ledger::{Evidence, Ledger, Move, RefusalReason, Ruleset};
use crate::policy::Hold;
use crate::shift;
use crate::switchover::{Origin, Switchover};

/// The progress of one group in an evacuation.
#[derive(Clone, Debug)]
pub(crate) enum EvacuationProgress {
    /// This switchover is moving the group.
    Moving(SwitchoverId),
    /// This shift is moving the group.
    Shifting(ShiftId),
    /// The other plane serves the group.
    Arrived,
    /// The group is queued again, because an unrelated switchover has left it on the plane.
    Requeued,
    /// The group stays, for this reason.
    Stays(Reason),
}

/// Why groups leave a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Leave,
    /// They return soon, so a second person need not agree.
    Drill,
}

impl Ledger {
    /// Returns all obstacles to evacuating `plane`.
    pub fn against_evacuation(&self, plane: &PlaneName) -> Vec<RefusalReason> {
        let mut against = Vec::from_iter(self.against_evacuating_home(plane));
        if !self.has(Ruleset::V5) {
            against.push(RefusalReason::NeedsRuleset(Ruleset::V5.number()));
        }
        if self.config().is_none_or(|config| config.plane_index(plane).is_none()) {
            against.push(RefusalReason::NoSuchPlane(plane.clone()));
        }
        let is_of_drill = self.last_evacuation().is_some_and(|it| it.drill.is_some());
        against.extend(self.evacuating().filter(|_| !is_of_drill).map(RefusalReason::Evacuating));
        let other = self.settings.other_plane(plane);
        let excluded = other.and_then(|other| self.drained().get(other));
        if let Some(why) = excluded.filter(|_| self.has(Ruleset::V7)) {
            against.push(RefusalReason::Held(vec![Hold::TargetDrained(why.clone())]));
        }
        against
    }

    /// Simulates an evacuation in the current state. Returns each affected group with `None` if it
    /// would leave, or with the reason that it would stay.
    pub fn evacuation_plan(&self, plane: &PlaneName) -> BTreeMap<GroupName, Option<String>> {
        let plan = self.departures(plane, Purpose::Leave).into_iter();
        plan.map(|(group, why)| (group, why.map(|why| why.to_string()))).collect_map()
    }

    pub(crate) fn departures(
        &self,
        plane: &PlaneName,
        purpose: Purpose,
    ) -> BTreeMap<GroupName, Option<Reason>> {
        let to = self.settings.other_plane(plane).cloned();
        let Some(to) = to else { return BTreeMap::new() };
        let mut then = self.clone();
        let mut there: Vec<GroupName> = groups_of(self, plane).into_iter().collect();
        there.sort_by_key(|group| gives_way(&self.settings, group, &to));
        let mut plan = BTreeMap::new();
        while !there.is_empty() {
            let goes = there.clone();
            let waits = |group: &GroupName| {
                let mut before = goes_before(&self.settings, group, &to).into_iter();
                (before.any(|first| goes.contains(first)) && !is_out(self, group))
                    || self.leader_of(group).is_some_and(|leader| goes.contains(leader))
            };
            let (mut later, mut next): (Vec<_>, Vec<_>) = there.into_iter().partition(waits);
            if next.is_empty() {
                // This only prevents an endless loop. It should not happen, because a configuration
                // with cyclic rules is rejected.
                std::mem::swap(&mut later, &mut next);
            }
            for group in next {
                let (begins, why) = why_it_stays(&then, &group, plane, purpose);
                // Safety rules count a group as gone as soon as it starts to move.
                if let Some(route) = then.routing.route_mut(&group).filter(|_| begins) {
                    (route.plane, route.home) = (to.clone(), None);
                }
                plan.insert(group, why);
            }
            there = later;
        }
        plan
    }
}

/// Returns the groups that are on `plane`, may arrive there, or have some of their users there.
pub(super) fn groups_of(ledger: &Ledger, plane: &PlaneName) -> BTreeSet<GroupName> {
    let there = ledger.routes().iter().filter(|(group, _)| {
        ledger.is_active(group, plane)
            || arriving(ledger, group, plane).is_some()
            || has_guests(ledger, group, plane)
    });
    there.map(|(group, _)| group.clone()).collect()
}

/// Returns the switchover that moves a group off `plane`. If none can or needs to start, returns
/// the group's progress as the error.
pub(super) fn leaves(
    ledger: &Ledger,
    group: &GroupName,
    plane: &PlaneName,
    purpose: Purpose,
    by: &str,
    cause: Reason,
) -> Result<Switchover, EvacuationProgress> {
    if has_guests(ledger, group, plane) {
        let why = reasons::evacuation_shift_frozen();
        return Err(EvacuationProgress::Stays(why));
    }
    let Some(route) = ledger.routes().get(group).filter(|_| ledger.is_active(group, plane)) else {
        return Err(arriving(ledger, group, plane)
            .map_or(EvacuationProgress::Arrived, EvacuationProgress::Moving));
    };
    let to = ledger.settings.other_plane(plane).cloned();
    let to = to.ok_or_else(|| EvacuationProgress::Stays(reasons::no_other_plane()))?;
    if ledger.leader_of(group).is_some() {
        // A follower's switchover starts by itself when its leader leaves.
        if let Some(id) = arriving(ledger, group, plane) {
            return Err(EvacuationProgress::Moving(id));
        }
    } else if purpose == Purpose::Leave && ledger.takes_two(group) {
        return Err(EvacuationProgress::Stays(RefusalReason::TwoPersons(group.clone()).reason()));
    }
    let moved = Move { group: group.clone(), to, base: route.epoch };
    let origin = match purpose {
        Purpose::Leave => Origin::Evacuation,
        Purpose::Drill => Origin::SiteDrill,
    };
    admit(ledger, &Intent::new(moved, origin), by, cause).map_err(|why| match why {
        RefusalReason::Held(holds) if holds == [Hold::InFlight] => {
            let last = ledger.groups().get(group).and_then(|state| state.switchover);
            last.map_or_else(
                || EvacuationProgress::Stays(reasons::evacuation_group_moving()),
                EvacuationProgress::Moving,
            )
        }
        why => EvacuationProgress::Stays(why.reason()),
    })
}

/// Returns whether a group would start to leave `plane`, and the reason if it would still be there
/// in the end.
fn why_it_stays(
    ledger: &Ledger,
    group: &GroupName,
    plane: &PlaneName,
    purpose: Purpose,
) -> (bool, Option<Reason>) {
    if has_guests(ledger, group, plane) && !keeps_guests(ledger, group) {
        // The shift first returns its users, step by step.
        return (true, None);
    }
    match leaves(ledger, group, plane, purpose, "", Reason::default()) {
        // The switchover starts, but rolls back unless the health votes show the other plane as up.
        Ok(switchover) => {
            let facts = ledger.facts_toward(group, &switchover.to, Evidence::Reports);
            let wakes = ledger.wake_hook(group).is_some();
            let unfit = facts.filter(|facts| !facts.target.good() && !wakes);
            let why = unfit.map(|facts| RefusalReason::TargetNotUp(facts.target.reason()).reason());
            (true, why)
        }
        Err(EvacuationProgress::Stays(why)) => (false, Some(why)),
        Err(
            EvacuationProgress::Moving(_)
            | EvacuationProgress::Shifting(_)
            | EvacuationProgress::Arrived
            | EvacuationProgress::Requeued,
        ) => (true, None),
    }
}

/// Returns whether a gradual shift has some of the group's users (guests) on `plane`. Once the
/// plane is excluded, the shift returns them step by step.
pub(super) fn has_guests(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let shared = ledger.routes().get(group).is_some_and(|it| it.share > 0);
    shared && !ledger.is_active(group, plane) && ledger.has(Ruleset::V7)
}

/// Returns whether a freeze keeps the shifted users where they are.
pub(super) fn keeps_guests(ledger: &Ledger, group: &GroupName) -> bool {
    let shift = ledger.shifts().running_for(group);
    let goes_back = shift.is_some_and(|shift| shift.state == shift::State::Returning);
    !goes_back && ledger.groups().get(group).is_some_and(|state| state.frozen.is_some())
}

/// Returns the switchover in progress that may still leave the group on `plane`.
fn arriving(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> Option<SwitchoverId> {
    let last = ledger.last_switchover(group)?;
    let comes = !last.state.ended() && [&last.from, &last.to].contains(&plane);
    comes.then_some(last.id)
}
