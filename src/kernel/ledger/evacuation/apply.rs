//! Applies evacuations. All groups leave a plane, a limited number at a time and each by its own
//! planned switchover. The progress does not depend on the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    EvacuationId, Form, GroupName, LedgerTime, Reason, Reasons, SwitchoverId, reasons,
};

use super::back::{end_way_back, follow_way_back, go_back};
use super::command::{
    AbortEvacuationCommand, EvacuateCommand, Evacuation, EvacuationDrill, EvacuationWatch,
};
use super::leaving::{EvacuationProgress, Purpose, groups_of, has_guests, keeps_guests, leaves};
use super::steps::{begin_steps, follow_steps};
use crate::ledger::author::{OperatorChange, shortened};
use crate::ledger::conditions::rules::{gives_way, goes_before};
use crate::ledger::facts::is_out;
use crate::ledger::freeze::exclusion::place_drain;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::admit::fail_on_first;
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, Ruleset, limits};
use crate::switchover::{State, Switchover};

pub(crate) fn begin_evacuation(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: EvacuateCommand,
) -> Result<EvacuationId, RefusalReason> {
    fail_on_first(ledger.against_evacuation(&command.plane))?;
    Ok(start_evacuation(ledger, entry, command, None))
}

/// Starts an evacuation that nothing is against.
pub(crate) fn start_evacuation(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: EvacuateCommand,
    drill: Option<EvacuationDrill>,
) -> EvacuationId {
    let EvacuateCommand { by, plane, at_once, watch_ms, reason, .. } = command;
    // An entry starts at most one evacuation: it stays in progress until the end of the entry, and
    // blocks any other.
    let id = EvacuationId { index: entry.index, nth: 0 };
    end_way_back(ledger, entry, &reasons::evacuation_superseded(&id));
    // Only a site drill's evacuation can still be running. Its moves go on by themselves.
    if let Some(superseded) = ledger.evacuating() {
        let ended = ledger.stamp();
        stop_moving(ledger, superseded, reasons::evacuation_superseded(&id));
        ledger.evacuations.change(superseded, |it| {
            (it.moving, it.shifting, it.ended) = (BTreeMap::new(), BTreeMap::new(), Some(ended));
        });
    }
    let watch_ms = watch_ms.filter(|_| ledger.has(Ruleset::V13));
    let reason = shortened(reason);
    let text = reasons::evacuation_started(&id, &plane, &by, &reason);
    ledger.emit(entry, EventKind::Evacuation, None, text);
    let owns_exclusion = drill.is_none() && !ledger.drained().contains_key(&plane);
    if owns_exclusion {
        let why = reasons::on_behalf_of(&id, &reason);
        let drain = OperatorChange { on: true, reason: why, for_ms: None };
        place_drain(ledger, entry, &by, &plane, drain);
    }
    let evacuation = Evacuation {
        id,
        plane: plane.clone(),
        by,
        reason,
        at_once: at_once.clamp(1, limits::EVACUATED_AT_ONCE),
        began: ledger.stamp(),
        ended: None,
        aborted: None,
        waiting: groups_of(ledger, &plane),
        moving: BTreeMap::new(),
        moved: BTreeSet::new(),
        left: BTreeMap::new(),
        drill,
        shifting: BTreeMap::new(),
        watch: watch_ms.map(|for_ms| EvacuationWatch { for_ms, until: None, owns_exclusion }),
        stopped: None,
        returning: BTreeMap::new(),
        returned: BTreeSet::new(),
        not_returned: BTreeMap::new(),
        reasons: Reasons::default(),
    };
    let kept = Arc::make_mut(&mut ledger.evacuations.evacuations);
    kept.insert(id, Arc::new(evacuation));
    while kept.len() > limits::EVACUATIONS_KEPT {
        kept.pop_first();
    }
    entry.applied.push(Applied::Evacuation(id));
    id
}

pub(crate) fn abort_evacuation(
    ledger: &mut Ledger,
    entry: &mut Entry,
    AbortEvacuationCommand { by, back, reason, .. }: AbortEvacuationCommand,
) -> Outcome {
    let back = back && ledger.has(Ruleset::V13);
    let can_return = |it: &Evacuation| back && it.departed().next().is_some();
    let last = ledger.last_evacuation().filter(|it| it.ended.is_none() || can_return(it));
    let Some(last) = last.cloned() else { return Outcome::Refused(RefusalReason::NoEvacuation) };
    let author = reasons::author(&by, &shortened(reason));
    stop_moving(ledger, last.id, reasons::aborted_by(&author));
    let author = ledger.form().of(author);
    ledger.evacuations.change(last.id, |it| it.aborted = Some(author));
    if back {
        go_back(ledger, entry, &last, &by);
    }
    Outcome::Done {}
}

/// Lets no further group start to move.
pub(super) fn stop_moving(ledger: &mut Ledger, id: EvacuationId, why: Reason) {
    let why = ledger.form().of(why);
    ledger.evacuations.change(id, |it| {
        let waiting = std::mem::take(&mut it.waiting);
        it.left.extend(waiting.into_iter().map(|group| (group, why.clone())));
    });
}

/// Advances the running evacuation, if any, as far as the current state allows.
pub(crate) fn follow_evacuation(ledger: &mut Ledger, entry: &mut Entry) {
    while let Some(id) = ledger.evacuating()
        && let Some(evacuation) = ledger.evacuations().get(&id).cloned()
        && step_evacuation(ledger, entry, id, &evacuation)
    {
        entry.applied.push(Applied::Evacuation(id));
    }
    follow_way_back(ledger, entry);
    if ledger.end_of_standby_wait().is_some() {
        ledger.set_timers();
    }
}

/// Settles finished switchovers and starts new ones. Returns whether there was any progress.
fn step_evacuation(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: EvacuationId,
    evacuation: &Evacuation,
) -> bool {
    let over = evacuation.moving.iter().filter_map(|(group, switchover)| {
        Some((group.clone(), progress_after_switchover(ledger, evacuation, group, *switchover)?))
    });
    let mut over: Vec<(GroupName, EvacuationProgress)> = over.collect();
    over.extend(follow_steps(ledger, entry, evacuation));
    let free = usize::try_from(evacuation.at_once).unwrap_or(usize::MAX);
    let free =
        (free + over.len()).saturating_sub(evacuation.moving.len() + evacuation.shifting.len());
    let next = next_to_leave(ledger, evacuation, free);
    let none = over.is_empty() && next.is_empty();
    if none && evacuation.has_more_to_move() {
        return false;
    }
    let form = ledger.form();
    for (group, moved) in over {
        ledger.evacuations.change(id, |it| it.settle(group, moved, form));
    }
    for group in next {
        let moved = leave(ledger, entry, evacuation, &group);
        ledger.evacuations.change(id, |it| {
            it.waiting.remove(&group);
            it.settle(group, moved, form);
        });
    }
    end_evacuation(ledger, entry, id);
    true
}

/// Returns up to `free` groups that may leave next. A group waits for those that a safety rule
/// orders before it.
fn next_to_leave(ledger: &Ledger, evacuation: &Evacuation, free: usize) -> Vec<GroupName> {
    let Evacuation { waiting, plane, .. } = evacuation;
    let to = ledger.settings.other_plane(plane);
    let is_due = |group: &GroupName| waiting.contains(group) || evacuation.is_under_way(group);
    let waits_for_leader = |group: &GroupName| ledger.leader_of(group).is_some_and(is_due);
    // No group waits for a waiting follower: its leader might in turn wait for that group.
    let goes = |first: &GroupName| is_due(first) && !waits_for_leader(first);
    let next = |group: &&GroupName| {
        (!has_guests(ledger, group, plane) || keeps_guests(ledger, group))
            && !waits_for_standby(ledger, evacuation, group)
            && !waits_for_leader(group)
            && (to.is_none_or(|to| !goes_before(&ledger.settings, group, to).into_iter().any(goes))
                || is_out(ledger, group))
    };
    let mut next: Vec<&GroupName> = waiting.iter().filter(next).collect();
    // If a safety rule limits the number of groups on the target, the groups in its `yields` list
    // go last, so that they do not take a place that another group needs.
    next.sort_by_key(|group| to.is_some_and(|to| gives_way(&ledger.settings, group, to)));
    next.into_iter().take(free).cloned().collect()
}

/// Returns whether a group stays queued because the standby of its database lacks data, as it does
/// for a moment after each switchover.
fn waits_for_standby(ledger: &Ledger, evacuation: &Evacuation, group: &GroupName) -> bool {
    let to = ledger.settings.other_plane(&evacuation.plane);
    ledger.database(group).is_some()
        && ledger.time < evacuation.began.at + limits::EVACUATION_STANDBY_WAIT
        && to.is_some_and(|to| ledger.against_handover(group, to).is_some())
}

fn end_evacuation(ledger: &mut Ledger, entry: &mut Entry, id: EvacuationId) {
    let Some(it) = ledger.evacuations().get(&id).cloned() else { return };
    if it.has_more_to_move() {
        return;
    }
    let ended = ledger.stamp();
    ledger.evacuations.change(id, |it| {
        it.ended = Some(ended);
        it.watch.take_if(|_| it.moved.is_empty());
        if let Some(watch) = &mut it.watch {
            watch.until = Some(LedgerTime(ended.at.0.saturating_add(watch.for_ms)));
        }
    });
    if it.watch.is_some() {
        ledger.set_timers();
    }
    let text = reasons::evacuation_ended(&id, &it.moved.len(), &it.plane, &it.left.len());
    ledger.emit(entry, EventKind::Evacuation, None, text);
}

/// Starts the switchover of one group.
fn leave(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
    group: &GroupName,
) -> EvacuationProgress {
    let Evacuation { id, by, reason, plane, .. } = evacuation;
    if let Some(shift) = begin_steps(ledger, entry, evacuation, group) {
        return EvacuationProgress::Shifting(shift);
    }
    let cause = reasons::on_behalf_of(&id, &reason);
    let purpose = if evacuation.drill.is_some() { Purpose::Drill } else { Purpose::Leave };
    match leaves(ledger, group, plane, purpose, by, cause) {
        Ok(switchover) => {
            let switchover = Switchover { evacuation: Some(*id), ..switchover };
            EvacuationProgress::Moving(begin_switchover(ledger, entry, switchover))
        }
        Err(moved) => moved,
    }
}

/// Returns the result of a group's switchover, or `None` while it is in progress.
fn progress_after_switchover(
    ledger: &Ledger,
    evacuation: &Evacuation,
    group: &GroupName,
    id: SwitchoverId,
) -> Option<EvacuationProgress> {
    let there = ledger.is_active(group, &evacuation.plane);
    let Some(switchover) = ledger.switchovers().get(&id) else {
        let gone = || EvacuationProgress::Stays(reasons::evacuation_switchover_unknown());
        return Some(if there { gone() } else { EvacuationProgress::Arrived });
    };
    if !switchover.state.ended() {
        return None;
    }
    // If the switchover is stuck, it is unknown whether the users followed.
    let gone =
        !there && switchover.state != State::Stuck && !mutants::active(Mutant::M88MovedMeansStayed);
    if gone || mutants::active(Mutant::M81EndedMeansLeft) {
        return Some(EvacuationProgress::Arrived);
    }
    // The switchover may be an unrelated one that was already running when the group's turn came.
    let own = switchover.evacuation == Some(evacuation.id);
    let goes_on = evacuation.aborted.is_none()
        && evacuation.stopped.is_none()
        && !evacuation.returning.contains_key(group);
    if !own && there && goes_on {
        return Some(EvacuationProgress::Requeued);
    }
    let Switchover { id, state, outcome, .. } = switchover.as_ref();
    Some(EvacuationProgress::Stays(if *state == State::Stuck {
        reasons::evacuation_switchover_stuck(&id, &outcome)
    } else {
        reasons::evacuation_switchover_ended(&id, &state, &outcome)
    }))
}

impl Ledger {
    /// Returns the time at which the running evacuation stops waiting for standbys, if it waits for
    /// one.
    pub(crate) fn end_of_standby_wait(&self) -> Option<LedgerTime> {
        let evacuation = self.evacuations().get(&self.evacuating()?)?;
        let waits = evacuation.waiting.iter().any(|it| waits_for_standby(self, evacuation, it));
        waits.then(|| evacuation.began.at + limits::EVACUATION_STANDBY_WAIT)
    }
}

impl Evacuation {
    fn settle(&mut self, group: GroupName, moved: EvacuationProgress, form: Form) {
        self.moving.remove(&group);
        self.shifting.remove(&group);
        match moved {
            EvacuationProgress::Shifting(shift) => {
                self.shifting.insert(group, shift);
            }
            EvacuationProgress::Moving(switchover) => {
                self.moving.insert(group, switchover);
            }
            EvacuationProgress::Arrived => {
                self.moved.insert(group);
            }
            EvacuationProgress::Requeued => {
                self.waiting.insert(group);
            }
            EvacuationProgress::Stays(why) => {
                self.left.insert(group, form.of(why));
            }
        }
    }
}
