//! Who leaves a plane, and who stays: judged alike for an evacuation and for its dry run. Read-only, the same on every node.

use std::collections::{BTreeMap, BTreeSet};

use crate::domain::{Field, GroupName, PlaneName, Reason, SwitchoverId, reasons};
use crate::ledger::facts::is_out;
use crate::ledger::guard::rules::{gives_way, goes_before};
use crate::ledger::switchover::admit::{admit, takes_two};
use crate::ledger::{DRILLS_SINCE, Evidence, Ledger, MONTHS_SINCE, Move, RefusalReason};
use crate::policy::Hold;
use crate::shift;
use crate::switchover::{Kind, Switchover};

/// How far a group is.
#[derive(Clone, Debug)]
pub(crate) enum Moved {
    /// It moves, by this switchover.
    By(SwitchoverId),
    /// The other plane serves it.
    There,
    /// Its turn comes once more.
    Again,
    /// It does not move.
    Stays(Reason),
}

/// Everything that keeps a plane from being left by all now.
pub fn against_evacuation(ledger: &Ledger, plane: &PlaneName) -> Vec<RefusalReason> {
    let mut against = Vec::new();
    if ledger.ruleset() < DRILLS_SINCE {
        against.push(RefusalReason::NeedsRuleset(DRILLS_SINCE));
    }
    if ledger.config().is_none_or(|config| config.plane_index(plane).is_none()) {
        against.push(RefusalReason::NoSuchPlane(plane.clone()));
    }
    against.extend(ledger.evacuating().map(RefusalReason::Evacuating));
    let other = ledger.settings.other_plane(plane);
    let drained = other.and_then(|other| ledger.drained().get(other));
    if let Some(why) = drained.filter(|_| ledger.ruleset() >= MONTHS_SINCE) {
        against.push(RefusalReason::Held(vec![Hold::TargetDrained(why.clone())]));
    }
    against
}

/// The groups that are on a plane, or may arrive there, or have some users there.
pub(super) fn groups_of(ledger: &Ledger, plane: &PlaneName) -> BTreeSet<GroupName> {
    let there = ledger.routes().iter().filter(|(group, route)| {
        route.plane == *plane
            || arriving(ledger, group, plane).is_some()
            || has_guests(ledger, group, plane)
    });
    there.map(|(group, _)| group.clone()).collect()
}

/// The switchover by which a group leaves a plane, or what is so without one.
pub(super) fn leaves(
    ledger: &Ledger,
    group: &GroupName,
    plane: &PlaneName,
    by: &str,
    cause: Reason,
) -> Result<Switchover, Moved> {
    if has_guests(ledger, group, plane) {
        let why = reasons::evacuation_shift_frozen();
        return Err(Moved::Stays(why));
    }
    let Some(route) = ledger.routes().get(group).filter(|route| route.plane == *plane) else {
        return Err(arriving(ledger, group, plane).map_or(Moved::There, Moved::By));
    };
    let to = ledger.settings.other_plane(&route.plane).cloned();
    let to = to.ok_or_else(|| Moved::Stays(reasons::no_other_plane()))?;
    if takes_two(ledger, group) {
        return Err(Moved::Stays(RefusalReason::TwoPersons(group.clone()).reason()));
    }
    let moved = Move { group: group.clone(), to, base: route.epoch };
    admit(ledger, &moved, Kind::Planned, by, cause).map_err(|why| match why {
        RefusalReason::Held(holds) if holds == [Hold::InFlight] => {
            let last = ledger.groups().get(group).and_then(|state| state.switchover);
            last.map_or_else(|| Moved::Stays(reasons::evacuation_group_moving()), Moved::By)
        }
        why => Moved::Stays(why.reason()),
    })
}

/// Who would leave a plane as things are now, one after the other, and why each other group of it would stay.
pub fn evacuation_plan(ledger: &Ledger, plane: &PlaneName) -> BTreeMap<GroupName, Option<String>> {
    let to = ledger.settings.other_plane(plane).cloned();
    let Some(to) = to else { return BTreeMap::new() };
    let mut then = ledger.clone();
    let mut there: Vec<GroupName> = groups_of(ledger, plane).into_iter().collect();
    there.sort_by_key(|group| gives_way(ledger, group, &to));
    let mut plan = BTreeMap::new();
    while !there.is_empty() {
        let goes = there.clone();
        let waits = |group: &GroupName| {
            goes_before(ledger, group, &to).into_iter().any(|first| goes.contains(first))
                && !is_out(ledger, group)
        };
        let (mut later, mut next): (Vec<_>, Vec<_>) = there.into_iter().partition(waits);
        if next.is_empty() {
            // Rules that go round in a ring are refused when they are written.
            std::mem::swap(&mut later, &mut next);
        }
        for group in next {
            let (begins, why) = why_it_stays(&then, &group, plane);
            // Rules count a group as gone as soon as it begins to move.
            if let Some(route) = then.routing.route_mut(&group).filter(|_| begins) {
                route.plane = to.clone();
            }
            plan.insert(group, why.map(|why| why.to_string()));
        }
        there = later;
    }
    plan
}

/// Whether a group would begin to leave a plane, and why it would still be there in the end; nothing where it would not.
fn why_it_stays(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> (bool, Option<Reason>) {
    if has_guests(ledger, group, plane) && !keeps_guests(ledger, group) {
        // Its users go home first, a step at a time.
        return (true, None);
    }
    match leaves(ledger, group, plane, "", Reason::default()) {
        // It begins, and ends where it began unless the ballots say that the other plane is up.
        Ok(_) => {
            let facts = ledger.facts(group, Evidence::Reports);
            let unfit = facts.filter(|facts| !facts.target.good());
            let why = unfit.map(|facts| RefusalReason::TargetNotUp(facts.target.reason()).reason());
            (true, why)
        }
        Err(Moved::Stays(why)) => (false, Some(why)),
        Err(Moved::By(_) | Moved::There | Moved::Again) => (true, None),
    }
}

/// Whether a shift has some users of a group on this plane: they go home a step at a time, for it is drained.
pub(super) fn has_guests(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
    let shared = ledger.routes().get(group).is_some_and(|it| it.share > 0 && it.plane != *plane);
    shared && ledger.ruleset() >= MONTHS_SINCE
}

/// Whether a freeze keeps the users of a shift where they are.
pub(super) fn keeps_guests(ledger: &Ledger, group: &GroupName) -> bool {
    let shift = ledger.shifts().running_for(group);
    let goes_back = shift.is_some_and(|shift| shift.state == shift::State::Returning);
    !goes_back && ledger.groups().get(group).is_some_and(|state| state.frozen.is_some())
}

/// The switchover under way that may still bring a group to a plane.
fn arriving(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> Option<SwitchoverId> {
    let last = ledger.last_switchover(group)?;
    let comes = !last.state.ended() && [&last.from, &last.to].contains(&plane);
    comes.then_some(last.id)
}
