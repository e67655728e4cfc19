//! Applies the commands and steps of gradual shifts. The leader logs how the planes compare, and
//! every node derives the same steps from that.
//!
//! A route's share is the percentage of its users that go to the other plane. A trial is a shift
//! that only tests the other plane: its users return after the last step.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{
    Epoch, Field, GroupName, LedgerTime, Reason, Reasons, ShiftId, Verdict, reasons, whole_ms,
};

use super::command::{ShiftCommand, ShiftControl, SteerCommand};
use super::next::{NextShiftStep, next_of_shift};
use super::state::ShiftKey;
use crate::drill::DrillKind;
use crate::ledger::arbiter::admit;
use crate::ledger::author::shortened;
use crate::ledger::split::comeback::{cancel_return, is_automatic_return, note_shift_end};
use crate::ledger::split::course::Course;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::{advance_switchover, begin_switchover};
use crate::ledger::switchover::budget::note_trial_time;
use crate::ledger::switchover::step::{Transition, abort_event};
use crate::ledger::switchover::wake::begin_waking;
use crate::ledger::users::trial::{note_last_step, note_steps_end};
use crate::ledger::{Applied, EventKind, Evidence, Outcome, RefusalReason, Ruleset, limits};
use crate::policy::Hold;
use crate::shift::{
    self, Compared, Event, Shift, ShiftStep, State, StepComparisonResult, TrialResult,
};
use crate::switchover::{self, Kind, Origin, Switchover, WakingCause};

pub(crate) fn begin_shift(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: ShiftCommand,
    origin: Origin,
) -> Result<ShiftId, RefusalReason> {
    if !ledger.has(Ruleset::V5) {
        return Err(RefusalReason::NeedsRuleset(Ruleset::V5.number()));
    }
    let ShiftCommand { by, group, steps, bake_ms, answers, admit_permille, trial, reason, .. } =
        command;
    let course = ledger.shift_course(&group, steps);
    let Course { home, to, to_split, from_share, steps, obstacles } =
        course.ok_or_else(|| RefusalReason::NoSuchGroup(group.clone()))?;
    let id = ShiftId { index: entry.index, nth: entry.shifts_started };
    entry.shifts_started += 1;
    let reason = shortened(reason);
    let text = reasons::shift_started(&id, &group, &home, &to, &by, &reason);
    ledger.emit(entry, EventKind::Shift, Some(group.clone()), text);
    let first = steps.first().copied().unwrap_or_default();
    let target = to.clone();
    let cause = WakingCause {
        kind: Kind::Planned,
        reason: reasons::on_behalf_of(&id, &reason),
        switchover: None,
        drill: None,
    };
    let shift = Shift {
        id,
        group: group.clone(),
        home,
        to,
        by,
        reason,
        steps,
        bake_ms,
        answers,
        admit_permille,
        trial,
        relief: None,
        to_split,
        from_share,
        origin: (ledger.has(Ruleset::V14)).then_some(origin),
        state: State::Comparing,
        rungs: Vec::new(),
        began: ledger.stamp(),
        ended: None,
        until: None,
        switchover: None,
        paused: None,
        turned: None,
        verdict: None,
        why: Reason::default(),
        reasons: Reasons::default(),
    };
    let shifts = Arc::make_mut(&mut ledger.shifts.shifts);
    // A refused shift has a record too, which says why.
    shifts.kept.insert(id, Arc::new(shift));
    if obstacles.is_empty() {
        shifts.live.insert(group.clone(), id);
        if !begin_waking(ledger, entry, &group, &target, cause) {
            take_rung(ledger, entry, id, first);
        }
    } else {
        end_shift(ledger, entry, id, Verdict::Refused, reasons::several(&obstacles));
    }
    entry.applied.push(Applied::Shift(id));
    ledger.set_timers();
    Ok(id)
}

fn sends_users(ledger: &Ledger, group: &GroupName) -> bool {
    let Some(config) = ledger.config() else { return false };
    let mut names = config.zones.values().flat_map(|zone| &zone.names);
    config.routes.values().any(|route| route.group == *group) || names.any(|it| it.group == *group)
}

impl Ledger {
    /// Returns the obstacles to starting a shift of this group with these steps.
    pub fn against_shift(&self, group: &GroupName, steps: &[u8]) -> Vec<Reason> {
        let settings = self.settings.group(group);
        let mut obstacles = Vec::new();
        if settings.is_some_and(|settings| settings.exclusive.is_some())
            || self.tenure(group).is_some()
        {
            obstacles.push(reasons::shift_of_exclusive_group(&group));
        }
        obstacles.extend(self.leader_of(group).map(|leader| reasons::hold_follows(leader)));
        if settings.is_some_and(|settings| settings.hooks.before.is_some()) {
            let why = reasons::shift_with_before_hook();
            obstacles.push(why);
        }
        if self.has(Ruleset::V7) && !sends_users(self, group) {
            obstacles.push(reasons::shift_without_routes(&group));
        }
        if self.takes_two(group) {
            obstacles.push(RefusalReason::TwoPersons(group.clone()).reason());
        }
        if self.shifts().live.len() >= limits::SHIFTS_AT_ONCE {
            obstacles.push(reasons::too_many_shifts(&limits::SHIFTS_AT_ONCE));
        }
        // A shift ends with a planned switchover, so it has the same preconditions.
        obstacles.extend(self.drill_obstacles(group, DrillKind::Switch, &BTreeSet::new()));
        obstacles.extend(invalid_steps_reason(steps));
        obstacles
    }
}

/// Applies the leader's comparison of the planes for the step that began with `epoch`.
pub(crate) fn shift_compared(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: ShiftId,
    epoch: Epoch,
    compared: Compared,
) {
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    let route = ledger.routes().get(&shift.group);
    let frozen = ledger.groups().get(&shift.group).is_some_and(|state| state.frozen.is_some());
    if shift.state != State::Comparing
        || frozen
        || ledger.is_shift_of_drill(&shift.group, id)
        || route.is_none_or(|route| route.epoch != epoch)
        || !ledger.is_active(&shift.group, &shift.home)
    {
        return;
    }
    let found = compared.found;
    let why = ledger.bounded(compared.why.clone());
    if found == StepComparisonResult::Fit && shift.until.is_some_and(|until| until > ledger.time) {
        return;
    }
    // A step changes the route, which would void a switchover in its precheck.
    if found != StepComparisonResult::Worse
        && ledger.in_flight(&shift.group)
        && ledger.has(Ruleset::V13)
    {
        return;
    }
    let errors = ledger.too_many_errors(&shift, &compared);
    ledger.shifts.change(id, |shift| {
        if let Some(rung) = shift.rungs.last_mut() {
            rung.compared = Some(Compared { why: why.clone(), ..compared });
        }
    });
    match found {
        StepComparisonResult::Fit => take_next_rung(ledger, entry, id),
        // The source had all users seconds ago, so it needs no time to warm up.
        _ if ledger.trial_of_errors(&shift).is_some() => {
            end_shift(ledger, entry, id, Verdict::Failed, why);
        }
        StepComparisonResult::Worse => {
            let why = reasons::shift_target_worse(&shift.to, &why);
            turn_shift_back(ledger, entry, id, Verdict::Failed, why);
        }
        StepComparisonResult::Unsure if shift.relief.is_some() => {
            turn_shift_back(ledger, entry, id, Verdict::Failed, why);
        }
        // No operator watches this shift, and a group with few requests must get its split back too.
        StepComparisonResult::Unsure if is_automatic_return(&shift) => match errors {
            Some(errors) => turn_shift_back(ledger, entry, id, Verdict::Failed, errors),
            None => take_next_rung(ledger, entry, id),
        },
        StepComparisonResult::Unsure => pause_shift(ledger, entry, id, why),
    }
    entry.applied.push(Applied::Shift(id));
    ledger.set_timers();
}

/// Moves more users to the other plane. After the last step, a planned switchover moves the rest,
/// unless the shift is a trial or ends at a split.
pub(crate) fn take_next_rung(ledger: &mut Ledger, entry: &mut Entry, id: ShiftId) {
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    // A further step would undo the route of a switchover that is still being verified.
    if let Some(last) = ledger.last_switchover(&shift.group)
        && last.id.index >= id.index
        && last.epoch.is_some()
        && ledger.has(Ruleset::V13)
    {
        let why = reasons::interrupted_by_switchover(&last.id, &last.kind, &last.cause);
        return end_shift(ledger, entry, id, Verdict::Interrupted, why);
    }
    if let Some(share) = shift.higher() {
        ledger.shifts.advance(id, Event::Raise);
        return take_rung(ledger, entry, id, share);
    }
    if shift.to_split {
        let share = shift.share();
        let why = reasons::split_complete(&(100 - share), &shift.home, &share, &shift.to);
        // Gateways stop counting for the shift, although the route stays.
        ledger.routing.revise(entry.index);
        return end_shift(ledger, entry, id, Verdict::Succeeded, why);
    }
    if shift.trial {
        let why = reasons::trial_succeeded(&shift.share(), &shift.to);
        let last = shift.rungs.last().and_then(|rung| rung.compared.as_ref());
        let fit = last.is_some_and(|compared| compared.found == StepComparisonResult::Fit);
        if !fit && ledger.has(Ruleset::V7) {
            let why = reasons::trial_not_compared();
            return turn_shift_back(ledger, entry, id, Verdict::Interrupted, why);
        }
        return turn_shift_back(ledger, entry, id, Verdict::Succeeded, why);
    }
    let origin = shift.origin.filter(|it| it.is_drill()).unwrap_or(Origin::Shift);
    let Some(intent) = ledger.intent(&shift.group, &shift.to, origin) else { return };
    let errors = ledger.trial_of_errors(&shift).and_then(|trial| trial.errors.clone());
    let is_for_slowness = errors.is_none();
    let cause = errors.unwrap_or_else(|| reasons::on_behalf_of(&id, &shift.reason));
    match admit(ledger, &intent, &shift.by, cause) {
        Ok(switchover) => {
            let switchover =
                begin_switchover(ledger, entry, Switchover { shift: Some(id), ..switchover });
            ledger.shifts.advance(id, Event::Switch);
            note_last_step(ledger, &shift, switchover);
            if is_for_slowness && ledger.is_automatic_relief(Some(id)) {
                note_trial_time(ledger, &shift.group);
            }
            ledger.shifts.change(id, |shift| {
                shift.switchover = Some(switchover);
                shift.until = None;
            });
        }
        Err(why) => pause_shift(ledger, entry, id, reasons::shift_cannot_finish(&why)),
    }
}

/// Starts a step (rung) that sends `share` percent of the users to the other plane.
fn take_rung(ledger: &mut Ledger, entry: &mut Entry, id: ShiftId, share: u8) {
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    let Some(epoch) = send_share(ledger, entry, &shift, share, false) else { return };
    let since = ledger.stamp();
    ledger.shifts.change(id, |shift| {
        shift.rungs.push(ShiftStep { share, epoch, since, compared: None });
        let lasts = if shift.state == State::Returning {
            whole_ms(shift::limits::BACK_PACE)
        } else {
            shift.bake_ms
        };
        shift.until = Some(LedgerTime(since.at.0.saturating_add(lasts)));
    });
}

/// Sends `share` percent of the users to the shift's target, and raises the epoch as every change of
/// a route must. Apart from a switchover, only this moves users.
fn send_share(
    ledger: &mut Ledger,
    entry: &mut Entry,
    shift: &Shift,
    share: u8,
    gives_up: bool,
) -> Option<Epoch> {
    let group = &shift.group;
    let home = ledger.settings.group(group).filter(|_| shift.to_split).map(|it| it.home.clone());
    let route = ledger.routing.route_mut(group)?;
    let share =
        if route.plane == shift.to && shift.from_share.is_some() { 100 - share } else { share };
    route.home = route.home.take().or(home).filter(|_| share > 0);
    (route.share, route.epoch) = (share, route.epoch.next());
    let plane = route.plane.clone();
    let epoch = route.epoch;
    let other = ledger.settings.other_plane(&plane).cloned();
    ledger.groups.set_cut(group, gives_up);
    entry.routed.insert(group.clone());
    entry.applied.push(Applied::Shared(group.clone()));
    let text = match other.filter(|_| share > 0) {
        Some(other) => reasons::share_routed(&share, &group, &other, &epoch),
        None => reasons::routed(&group, &plane, &epoch),
    };
    ledger.emit(entry, EventKind::Route, Some(group.clone()), text);
    Some(epoch)
}

fn pause_shift(ledger: &mut Ledger, entry: &mut Entry, id: ShiftId, why: Reason) {
    let why = ledger.form().of(why);
    ledger.shifts.advance(id, Event::Pause);
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    let text = reasons::shift_paused(&id, &shift.share(), &shift.to, &why);
    ledger.emit(entry, EventKind::Shift, Some(shift.group.clone()), text);
    ledger.shifts.change(id, |shift| (shift.paused, shift.until) = (Some(why), None));
}

/// Starts to return the shift's users. The first of them go back immediately.
fn turn_shift_back(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: ShiftId,
    verdict: Verdict,
    why: Reason,
) {
    let why = ledger.form().of(why);
    ledger.shifts.advance(id, Event::Return);
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    let text = reasons::shift_turned_back(&id, &why);
    ledger.emit(entry, EventKind::Shift, Some(shift.group.clone()), text);
    ledger.shifts.change(id, |shift| {
        (shift.turned, shift.paused, shift.until) = (Some((verdict, why)), None, None);
    });
}

pub(crate) fn steer_shift(
    ledger: &mut Ledger,
    entry: &mut Entry,
    SteerCommand { by, shift: id, what, reason, .. }: SteerCommand,
) -> Outcome {
    let by = reasons::author(&by, &shortened(reason));
    let outcome = steered(ledger, entry, id, what, by).into();
    entry.applied.push(Applied::Shift(id));
    ledger.set_timers();
    outcome
}

fn steered(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: ShiftId,
    what: ShiftControl,
    by: Reason,
) -> Result<(), RefusalReason> {
    let shift = ledger.shifts().kept.get(&id).cloned().ok_or(RefusalReason::NoSuchShift(id))?;
    // Refuse while a switchover that is not the shift's own has started since the shift began. That
    // switchover may have changed the route, and it ends the shift when it finishes.
    let last = ledger.groups().get(&shift.group).and_then(|state| state.switchover);
    if last.is_some_and(|last| last.index >= id.index && Some(last) != shift.switchover)
        && shift.state != State::Ended
    {
        return Err(RefusalReason::Held(vec![Hold::InFlight]));
    }
    match (what, shift.state) {
        (ShiftControl::Pause | ShiftControl::Skip, _) if shift.awaits_target() => {
            let why = reasons::hold_target_waking(&shift.to);
            return Err(RefusalReason::Held(vec![Hold::TargetAsleep(why)]));
        }
        (ShiftControl::Pause, State::Comparing) => {
            pause_shift(ledger, entry, id, reasons::shift_paused_by(&by));
        }
        (ShiftControl::Resume, State::Paused) => {
            ledger.shifts.advance(id, Event::Resume);
            let until = LedgerTime(ledger.time.0.saturating_add(shift.bake_ms));
            ledger.shifts.change(id, |shift| (shift.paused, shift.until) = (None, Some(until)));
            let text = reasons::shift_resumed(&id, &by);
            ledger.emit(entry, EventKind::Shift, Some(shift.group.clone()), text);
        }
        (ShiftControl::Skip, State::Comparing | State::Paused) => {
            if shift.state == State::Paused {
                ledger.shifts.advance(id, Event::Resume);
                ledger.shifts.change(id, |shift| shift.paused = None);
            }
            let text = reasons::shift_step_skipped(&id, &by);
            ledger.emit(entry, EventKind::Shift, Some(shift.group.clone()), text);
            take_next_rung(ledger, entry, id);
        }
        (ShiftControl::Abort, State::Comparing | State::Paused) => {
            if shift.to_split {
                cancel_return(ledger, &shift.group);
            }
            turn_shift_back(ledger, entry, id, Verdict::Interrupted, reasons::aborted_by(&by));
        }
        (ShiftControl::Abort, State::Switching) => {
            let none = || RefusalReason::NoSuchShift(id);
            let last = shift.switchover.ok_or_else(none)?;
            let event = abort_event(ledger.switchovers().get(&last).ok_or_else(none)?)?;
            let why = ledger.form().of(reasons::aborted_by(&by));
            let note = reasons::operation_aborted(&id, &by);
            ledger.shifts.change(id, |shift| {
                shift.turned = Some((Verdict::Interrupted, why));
            });
            advance_switchover(
                ledger,
                entry,
                last,
                Transition::without_proof(event),
                Vec::new(),
                note,
            );
        }
        (_, state) => return Err(RefusalReason::ShiftIs(id, state)),
    }
    Ok(())
}

/// Advances every running shift as far as the current state allows.
pub(crate) fn follow_shifts(ledger: &mut Ledger, entry: &mut Entry) {
    let live: Vec<ShiftId> = ledger.shifts().live.values().copied().collect();
    for id in live {
        // The loop ends, because each step changes the state or the share, or sets a later
        // deadline.
        while let Some(shift) = ledger.shifts().kept.get(&id).cloned()
            && let Some(next) = next_of_shift(ledger, &shift)
        {
            match next {
                NextShiftStep::Back { verdict, why, at_once: true } => {
                    end_shift(ledger, entry, id, verdict, why);
                }
                NextShiftStep::Back { verdict, why, at_once: false } => {
                    turn_shift_back(ledger, entry, id, verdict, why);
                }
                NextShiftStep::First(share) => take_rung(ledger, entry, id, share),
                NextShiftStep::Lower => match shift.lower() {
                    Some(share) => {
                        ledger.shifts.advance(id, Event::Lower);
                        take_rung(ledger, entry, id, share);
                    }
                    None => {
                        let aborted = || (Verdict::Interrupted, Reason::default());
                        let (verdict, why) = shift.turned.clone().unwrap_or_else(aborted);
                        end_shift(ledger, entry, id, verdict, why);
                    }
                },
                NextShiftStep::End(verdict, why) => end_shift(ledger, entry, id, verdict, why),
            }
            entry.applied.push(Applied::Shift(id));
            ledger.set_timers();
        }
    }
}

/// Ends a shift. Unless it has reached its goal, the planes get the shares that they had before.
pub(crate) fn end_shift(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: ShiftId,
    verdict: Verdict,
    why: Reason,
) {
    let why = ledger.form().of(why);
    ledger.shifts.advance(id, Event::End);
    let stamp = ledger.stamp();
    let Some(shift) = ledger.shifts().kept.get(&id).cloned() else { return };
    ledger.shifts.change(id, |shift| {
        (shift.ended, shift.until, shift.paused) = (Some(stamp), None, None);
        (shift.verdict, shift.why) = (Some(verdict), why.clone());
    });
    // A refused shift was never running.
    let was_live = ledger.shifts().live.get(&shift.group) == Some(&id);
    Arc::make_mut(&mut ledger.shifts.shifts).live.retain(|_, live| *live != id);
    let stays = shift.to_split && verdict == Verdict::Succeeded;
    if was_live && !stays && ledger.routes().get(&shift.group).is_some_and(|route| route.share > 0)
    {
        // If the other plane has failed, cut the connections to it.
        let to = ledger.settings.plane_index(&shift.to);
        let out = to.is_some_and(|to| ledger.sum(&shift.group, to, Evidence::Reports).fails());
        let share = shift.from_share.unwrap_or(0);
        if let Some(epoch) = send_share(ledger, entry, &shift, share, out) {
            let rung = ShiftStep { share, epoch, since: stamp, compared: None };
            ledger.shifts.change(id, |shift| shift.rungs.push(rung));
            abandon_waiting_switchover(ledger, entry, &shift.group, &why);
        }
    }
    if shift.to_split {
        note_shift_end(ledger, &shift, verdict);
    }
    note_trial(ledger, &shift, verdict, &why);
    note_steps_end(ledger, &shift, verdict, &why);
    let text = reasons::ended_with_verdict(&id, &verdict, &why);
    ledger.emit(entry, EventKind::Shift, Some(shift.group.clone()), text);
    ledger.shifts.forget_old(id);
}

/// Ends the group's paused switchover, which was accepted for a route that has now changed.
fn abandon_waiting_switchover(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    why: &Reason,
) {
    let waiting = ledger.last_switchover(group).filter(|it| it.state.is_waiting()).map(|it| it.id);
    if let Some(id) = waiting.filter(|_| ledger.has(Ruleset::V13)) {
        let step = Transition::without_proof(switchover::Event::Abandon);
        advance_switchover(ledger, entry, id, step, Vec::new(), why.clone());
    }
}

/// Stores the result of a trial with the group, where it outlives the shift's record.
fn note_trial(ledger: &mut Ledger, shift: &Shift, verdict: Verdict, why: &Reason) {
    let well = match verdict {
        Verdict::Succeeded => true,
        Verdict::Failed => false,
        Verdict::Interrupted | Verdict::Refused => return,
    };
    if !shift.trial || !ledger.has(Ruleset::V7) {
        return;
    }
    let plane = shift.to.clone();
    let at = ledger.wall;
    let tried = TrialResult {
        shift: shift.id,
        plane,
        at,
        well,
        why: why.clone(),
        reasons: Reasons::default(),
    };
    if let Some(state) = ledger.groups.shift_mut(&shift.group, ShiftKey(())) {
        *state.tried = Some(Arc::new(tried));
    }
}

/// Returns an obstacle unless there are one to `STEPS_MAX` steps, strictly increasing and between 1
/// and 99.
fn invalid_steps_reason(steps: &[u8]) -> Option<Reason> {
    let climbs = steps.is_sorted_by(|low, high| low < high);
    let within = steps.iter().all(|step| (1..100).contains(step));
    let some = (1..=shift::limits::STEPS_MAX).contains(&steps.len());
    (!(climbs && within && some)).then(reasons::shift_steps_invalid)
}
