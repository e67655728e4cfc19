//! Applies evacuations. All groups leave a plane, a limited number at a time and each by its own
//! planned switchover. The progress does not depend on the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{EvacuationId, Form, GroupName, LedgerTime, Reasons, SwitchoverId, reasons};

use super::command::{AbortEvacuationCommand, EvacuateCommand, Evacuation};
use super::leaving::{EvacuationProgress, groups_of, has_guests, keeps_guests, leaves};
use crate::ledger::author::{OperatorChange, shortened};
use crate::ledger::conditions::rules::{gives_way, goes_before};
use crate::ledger::facts::is_out;
use crate::ledger::freeze::exclusion::place_drain;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::admit::fail_on_first;
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, limits};
use crate::switchover::{State, Switchover};

pub(crate) fn begin_evacuation(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: EvacuateCommand,
) -> Result<EvacuationId, RefusalReason> {
    let EvacuateCommand { by, plane, at_once, reason, .. } = command;
    fail_on_first(ledger.against_evacuation(&plane))?;
    // An entry starts at most one evacuation: it stays in progress until the end of the entry, and
    // blocks any other.
    let id = EvacuationId { index: entry.index, nth: 0 };
    let reason = shortened(reason);
    let text = reasons::evacuation_started(&id, &plane, &by, &reason);
    ledger.emit(entry, EventKind::Evacuation, None, text);
    if !ledger.drained().contains_key(&plane) {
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
        reasons: Reasons::default(),
    };
    let kept = Arc::make_mut(&mut ledger.evacuations.evacuations);
    kept.insert(id, Arc::new(evacuation));
    while kept.len() > limits::EVACUATIONS_KEPT {
        kept.pop_first();
    }
    entry.applied.push(Applied::Evacuation(id));
    Ok(id)
}

pub(crate) fn abort_evacuation(
    ledger: &mut Ledger,
    AbortEvacuationCommand { by, reason, .. }: AbortEvacuationCommand,
) -> Outcome {
    match ledger.evacuating() {
        None => Outcome::Refused(RefusalReason::NoEvacuation),
        Some(id) => {
            let by = reasons::author(&by, &shortened(reason));
            let why = ledger.form().of(reasons::aborted_by(&by));
            let by = ledger.form().of(by);
            ledger.evacuations.change(id, |it| {
                let waiting = std::mem::take(&mut it.waiting);
                it.left.extend(waiting.into_iter().map(|group| (group, why.clone())));
                it.aborted = Some(by.clone());
            });
            Outcome::Done {}
        }
    }
}

/// Advances the running evacuation, if any, as far as the current state allows.
pub(crate) fn follow_evacuation(ledger: &mut Ledger, entry: &mut Entry) {
    while let Some(id) = ledger.evacuating()
        && let Some(evacuation) = ledger.evacuations().get(&id).cloned()
        && step_evacuation(ledger, entry, id, &evacuation)
    {
        entry.applied.push(Applied::Evacuation(id));
    }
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
    let over: Vec<(GroupName, EvacuationProgress)> = over.collect();
    let free = usize::try_from(evacuation.at_once).unwrap_or(usize::MAX);
    let free = (free + over.len()).saturating_sub(evacuation.moving.len());
    let next = next_to_leave(ledger, evacuation, free);
    let none = over.is_empty() && next.is_empty();
    if none && !(evacuation.moving.is_empty() && evacuation.waiting.is_empty()) {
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
    let Evacuation { waiting, moving, plane, .. } = evacuation;
    let to = ledger.settings.other_plane(plane);
    let is_due = |group: &GroupName| waiting.contains(group) || moving.contains_key(group);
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
    if !(it.waiting.is_empty() && it.moving.is_empty()) {
        return;
    }
    let ended = ledger.stamp();
    ledger.evacuations.change(id, |it| it.ended = Some(ended));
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
    let cause = reasons::on_behalf_of(&id, &reason);
    match leaves(ledger, group, plane, by, cause) {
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
    if !own && there && evacuation.aborted.is_none() {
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
        match moved {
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
