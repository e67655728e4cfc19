//! Brings groups back to the plane that the last evacuation has emptied: those that are served worse,
//! all of a site drill, or all at an operator's request. Since ruleset 13.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    EvacuationId, Field as _, GroupName, LedgerTime, PlaneName, Reason, Verdict, reasons,
};

use super::apply::stop_moving;
use super::command::{Evacuation, WayBack};
use crate::drill::limits::{HOME_PAUSE, REJOIN_GRACE, STANDBY_WITHIN};
use crate::ledger::arbiter::way_back::Return;
use crate::ledger::arbiter::{Intent, admit};
use crate::ledger::author::OperatorChange;
use crate::ledger::conditions::rules::goes_before;
use crate::ledger::facts::is_out;
use crate::ledger::freeze::exclusion::place_drain;
use crate::ledger::shift::apply::end_shift;
use crate::ledger::split::comeback::return_now;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::{advance_switchover, begin_switchover};
use crate::ledger::switchover::step::{Transition, abort_event};
use crate::ledger::{Applied, EventKind, Ruleset, limits};
use crate::shift;
use crate::switchover::{Origin, State, Switchover};

/// The next step of a group's return.
enum Step {
    Switch(Box<Switchover>),
    Arrived,
    /// The group's split brings the users back.
    Split,
    GiveUp(Reason),
}

impl Ledger {
    pub fn last_evacuation(&self) -> Option<&Arc<Evacuation>> {
        self.evacuations().values().next_back()
    }

    /// Returns the next time at which the watch or a return of the last evacuation needs attention.
    pub(crate) fn way_back_timer(&self) -> Option<LedgerTime> {
        let evacuation = self.last_evacuation()?;
        let waits = evacuation.returning.iter().flat_map(|(group, way)| {
            [Some(way.since + self.patience(evacuation, group)), self.next_attempt(way)]
        });
        let watch = evacuation.watch.and_then(|it| it.until);
        waits.chain([watch]).flatten().filter(|at| *at > self.time).min()
    }

    /// Returns how long a group waits for its way back. Below ruleset 14, only a group that is tied to a
    /// database or to a waking waits long.
    fn patience(&self, evacuation: &Evacuation, group: &GroupName) -> Duration {
        if self.has(Ruleset::V14) {
            return limits::RETURN_WITHIN;
        }
        let is_slow = |it: &GroupName| self.database(it).is_some() || self.wake_hook(it).is_some();
        let mut others = evacuation.returning.keys().chain(&evacuation.returned);
        let waits = others.any(|other| is_slow(other) && self.are_tied(group, other));
        if waits { STANDBY_WITHIN } else { REJOIN_GRACE }
    }

    fn are_tied(&self, one: &GroupName, other: &GroupName) -> bool {
        let leader = |it| self.leader_of(it).unwrap_or(it);
        leader(one) == leader(other) || self.depend(one, other)
    }

    /// Returns the end of the pause after a failed attempt.
    fn next_attempt(&self, way: &WayBack) -> Option<LedgerTime> {
        let last = self.switchovers().get(&way.switchover?).filter(|it| it.state.ended())?;
        Some(last.steps.last()?.at + HOME_PAUSE)
    }
}

/// Allows the evacuated plane again, and returns all groups.
pub(super) fn go_back(ledger: &mut Ledger, entry: &mut Entry, evacuation: &Evacuation, by: &str) {
    if ledger.drained().contains_key(&evacuation.plane) {
        include(ledger, entry, evacuation, by);
    }
    return_all(ledger, entry, evacuation.id, &reasons::evacuation_returns(&evacuation.id));
}

/// Notes that the exclusion of a plane has changed, so that it is no longer the last evacuation's.
pub(crate) fn disown_exclusion(ledger: &mut Ledger, plane: &PlaneName) {
    let last = ledger.last_evacuation().filter(|it| it.plane == *plane && it.watch.is_some());
    if let Some(id) = last.map(|it| it.id) {
        ledger
            .evacuations
            .change(id, |it| it.watch.iter_mut().for_each(|it| it.owns_exclusion = false));
    }
}

fn include(ledger: &mut Ledger, entry: &mut Entry, evacuation: &Evacuation, by: &str) {
    let reason = reasons::evacuation_returns(&evacuation.id);
    let change = OperatorChange { on: false, reason, for_ms: None };
    place_drain(ledger, entry, by, &evacuation.plane, change);
}

/// Stops an evacuation, and returns every group that it has moved, unless another has begun since.
pub(crate) fn return_all(ledger: &mut Ledger, entry: &mut Entry, id: EvacuationId, why: &Reason) {
    let Some(evacuation) = ledger.last_evacuation().filter(|it| it.id == id).cloned() else {
        return;
    };
    stop_moving(ledger, id, why.clone());
    ledger.evacuations.change(id, |it| it.watch = None);
    begin_returns(ledger, entry, &evacuation, evacuation.departed().cloned().collect(), why);
}

/// Stops a watched evacuation because a group's users are served worse. That group returns, with those
/// that are tied to it, unless a person has excluded the plane.
pub(crate) fn served_worse(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: EvacuationId,
    group: &GroupName,
    why: Reason,
) {
    let last = ledger.last_evacuation().filter(|it| it.id == id && it.watch.is_some());
    let Some(evacuation) = last.filter(|it| it.departed().any(|it| it == group)).cloned() else {
        return;
    };
    let why = ledger.bounded(why);
    if evacuation.stopped.is_none() {
        stop_moving(ledger, id, reasons::evacuation_stopped(&id, &why));
        ledger.evacuations.change(id, |it| it.stopped = Some(why.clone()));
        ledger.emit(entry, EventKind::Evacuation, None, reasons::evacuation_stopped(&id, &why));
    }
    if evacuation.watch.is_some_and(|it| it.owns_exclusion) {
        include(ledger, entry, &evacuation, &evacuation.by);
    }
    let tied = evacuation.departed().filter(|other| ledger.are_tied(group, other));
    let tied = tied.filter(|it| !evacuation.not_returned.contains_key(*it)).cloned().collect();
    if !ledger.drained().contains_key(&evacuation.plane) {
        begin_returns(ledger, entry, &evacuation, tied, &why);
    }
}

fn begin_returns(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
    groups: BTreeSet<GroupName>,
    why: &Reason,
) {
    let way = WayBack { since: ledger.time, switchover: None };
    for group in groups.into_iter().filter(|it| !evacuation.returning.contains_key(it)) {
        turn_around(ledger, entry, evacuation, &group, why);
        ledger.evacuations.change(evacuation.id, |it| {
            it.not_returned.remove(&group);
            it.returning.insert(group, way);
        });
    }
    entry.applied.push(Applied::Evacuation(evacuation.id));
    ledger.set_timers();
}

/// Takes back a move that is under way, unless it leaves a failing plane. That of an exclusive group goes
/// to its end once it has fenced, since its target may have accepted writes.
fn turn_around(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
    group: &GroupName,
    why: &Reason,
) {
    if ledger.reported(group, &evacuation.plane).fails() {
        return;
    }
    let shift = evacuation.shifting.get(group).and_then(|id| ledger.shifts().kept.get(id)).cloned();
    let last = ledger.last_switchover(group).filter(|it| !it.state.ended()).cloned();
    // The evacuation may be waiting for a failover, which it must not undo.
    let own = last.as_ref().filter(|it| it.evacuation == Some(evacuation.id)).map(|it| it.id);
    let own = own.or_else(|| shift.as_ref()?.switchover);
    let is_unfenced = |it: &Switchover| it.origin.is_some() && !it.has_interrupted();
    match (last, shift) {
        (Some(last), _)
            if Some(last.id) == own && (!ledger.is_exclusive(group) || is_unfenced(&last)) =>
        {
            if let Ok(event) = abort_event(&last) {
                let undo = Transition::without_proof(event);
                let why = if last.is_overdue(ledger.time) {
                    reasons::hold_overdue()
                } else {
                    why.clone()
                };
                advance_switchover(ledger, entry, last.id, undo, Vec::new(), why);
            }
        }
        (None, Some(shift)) if own.is_none() && shift.state != shift::State::Ended => {
            end_shift(ledger, entry, shift.id, Verdict::Interrupted, why.clone());
            entry.applied.push(Applied::Shift(shift.id));
        }
        _ => {}
    }
}

/// Ends the last evacuation's watch when it is due, and advances its returns.
pub(super) fn follow_way_back(ledger: &mut Ledger, entry: &mut Entry) {
    let Some(last) = ledger.last_evacuation().cloned() else { return };
    if last.watch.and_then(|it| it.until).is_some_and(|until| until <= ledger.time) {
        ledger.evacuations.change(last.id, |it| it.watch = None);
        ledger.set_timers();
    }
    // A group's arrival may let another one start.
    let mut has_changed = !last.returning.is_empty();
    while std::mem::take(&mut has_changed)
        && let Some(evacuation) = ledger.last_evacuation().cloned()
    {
        for (group, way) in &evacuation.returning {
            let Some(step) = next_step(ledger, &evacuation, group, way) else { continue };
            has_changed = true;
            match step {
                Step::Switch(switchover) => {
                    let switchover = Some(begin_switchover(ledger, entry, *switchover));
                    ledger.evacuations.change(evacuation.id, |it| {
                        it.returning.insert(group.clone(), WayBack { switchover, ..*way });
                    });
                }
                Step::Split => {
                    return_now(ledger, group);
                    end_return(ledger, entry, &evacuation, group, None);
                }
                Step::Arrived => end_return(ledger, entry, &evacuation, group, None),
                Step::GiveUp(why) => end_return(ledger, entry, &evacuation, group, Some(why)),
            }
        }
        ledger.set_timers();
    }
}

fn next_step(
    ledger: &Ledger,
    evacuation: &Evacuation,
    group: &GroupName,
    way: &WayBack,
) -> Option<Step> {
    let Some(route) = ledger.routes().get(group) else {
        return Some(Step::GiveUp(reasons::group_removed()));
    };
    let last = ledger.last_switchover(group);
    if evacuation.is_under_way(group) || last.is_some_and(|it| !it.state.ended()) {
        return None;
    }
    if let Some(last) = last.filter(|it| it.state == State::Stuck) {
        return Some(Step::GiveUp(reasons::evacuation_switchover_stuck(&last.id, &last.outcome)));
    }
    if route.plane == evacuation.plane {
        return Some(Step::Arrived);
    }
    let has_arbiter = ledger.has(Ruleset::V14);
    if has_arbiter && ledger.is_split(group) {
        return Some(Step::Arrived);
    }
    let attempt = way.switchover.and_then(|id| ledger.switchovers().get(&id));
    if let Some(tried) = attempt.filter(|_| !has_arbiter) {
        let is_harmless = tried.state == State::Undone && tried.epoch.is_none();
        if !is_harmless || way.since + ledger.patience(evacuation, group) <= ledger.time {
            let Switchover { id, state, outcome, .. } = tried.as_ref();
            return Some(Step::GiveUp(reasons::evacuation_switchover_ended(id, state, outcome)));
        }
        ledger.next_attempt(way).filter(|at| *at <= ledger.time)?;
    }
    let first = goes_before(&ledger.settings, group, &evacuation.plane);
    if first.into_iter().chain(ledger.leader_of(group)).any(|first| {
        // No group waits for a follower: its leader might in turn wait for that group.
        evacuation.returning.contains_key(first) && ledger.leader_of(first).is_none()
    }) {
        return None;
    }
    let drill = ledger.site_drill().filter(|it| it.evacuation == Some(evacuation.id));
    let origin = if drill.is_some() { Origin::SiteDrillReturn } else { Origin::EvacuationReturn };
    let deadline = way.since + ledger.patience(evacuation, group);
    let intent = Intent {
        deadline: Some(deadline),
        is_urgent: drill.is_some_and(|it| !it.findings.is_empty()),
        ..ledger.intent(group, &evacuation.plane, origin)?
    };
    if has_arbiter {
        match ledger.next_return(&intent, attempt.map(AsRef::as_ref)) {
            // The smaller plane of a split has never carried all users.
            Return::Go
                if ledger.had_minor_share(group, &evacuation.plane) && !is_out(ledger, group) =>
            {
                return Some(Step::Split);
            }
            Return::Go => {}
            Return::Wait(_) => return None,
            Return::GiveUp(why) => return Some(Step::GiveUp(why)),
        }
    }
    match admit(ledger, &intent, &evacuation.by, reasons::evacuation_returns(&evacuation.id)) {
        Ok(switchover) => Some(Step::Switch(Box::new(switchover))),
        Err(why) => (deadline <= ledger.time).then(|| Step::GiveUp(why.reason())),
    }
}

/// Records that a group is back, or with `failure`, that it stays away.
fn end_return(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
    group: &GroupName,
    failure: Option<Reason>,
) {
    let Evacuation { id, plane, .. } = evacuation;
    let text = match &failure {
        Some(why) => reasons::evacuation_stays_away(id, group, why),
        None => reasons::evacuation_returned(id, group, plane),
    };
    ledger.emit(entry, EventKind::Evacuation, Some(group.clone()), text);
    ledger.evacuations.change(*id, |it| {
        it.returning.remove(group);
        match failure {
            Some(why) => drop(it.not_returned.insert(group.clone(), why)),
            None => {
                it.moved.remove(group);
                it.left.remove(group);
                it.returned.insert(group.clone());
            }
        }
    });
    entry.applied.push(Applied::Evacuation(*id));
}

/// Ends the watch and the returns of the last evacuation.
pub(crate) fn end_way_back(ledger: &mut Ledger, entry: &mut Entry, why: &Reason) {
    let Some(last) = ledger.last_evacuation().cloned() else { return };
    for group in last.returning.keys() {
        end_return(ledger, entry, &last, group, Some(why.clone()));
    }
    if last.watch.is_some() {
        ledger.evacuations.change(last.id, |it| it.watch = None);
    }
    ledger.set_timers();
}
