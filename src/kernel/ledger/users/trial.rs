//! A *trial* is a move away from a plane whose health checks pass, for `max_errors` or `when_slow`.
//! Since ruleset 13.
//!
//! It moves users in steps where it can, and is compared with the time before it. If users are
//! worse off they are taken back. That is a *setback*, after which the next trial waits, and
//! begins with a small step.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    GroupName, PlaneName, Reason, ShiftId, Stamp, SwitchoverId, Verdict, WallTime, reasons,
    whole_ms,
};
use serde::{Deserialize, Serialize};

use super::UsersKey;
use crate::ledger::approval::apply::close_request;
use crate::ledger::arbiter::admit;
use crate::ledger::outage::impact::{mark_broken, note_setback};
use crate::ledger::shift::relief::{ReliefSteps, begin_relief};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::switchover::budget::note_trial_time;
use crate::ledger::{Applied, AskState, FAILBACK, Ruleset, limits};
use crate::policy::PlaneSum;
use crate::served::{Share, Worse};
use crate::shift::{
    self, REPEATED_TRIAL_STEP, Shift, StepComparisonResult, TRIAL_REQUESTS, TRIAL_STEPS, TrialTerms,
};
use crate::switchover::{Kind, Origin, Step, Switchover};

/// A group's latest trial.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    pub from: PlaneName,
    pub to: PlaneName,
    pub began: Stamp,
    /// The evidence of errors. Absent for a slow plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub errors: Option<Reason>,
    /// The requests before it, and those that the source failed.
    pub plane_before: Share,
    /// The same requests, and those that no retry saved.
    pub users_before: Share,
    /// The shift that moves users in steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// The switchover that moves all users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// Whether the source had recovered in the trial before, and failed again with all users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_second: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setback: Option<Setback>,
    /// The number of trials of this target that have failed in a row before it. Since ruleset 14.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub repeats: u8,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u8) -> bool {
    *count == 0
}

impl Trial {
    /// Returns the time for which no trial follows this one.
    fn pause(&self, setback: &Setback) -> Duration {
        match setback.kind {
            SetbackKind::Worse | SetbackKind::NoBetter => {
                let doubled = shift::limits::TRIAL_PAUSE * (1 << self.repeats.min(8));
                doubled.min(shift::limits::TRIAL_PAUSE_MAX)
            }
            SetbackKind::Aborted => limits::SETBACK_KEPT,
            SetbackKind::Recovered | SetbackKind::Unmeasured => Duration::ZERO,
        }
    }
}

/// The way in which a trial has not helped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SetbackKind {
    Worse,
    NoBetter,
    /// The source stopped failing once it had fewer users.
    Recovered,
    /// A step had too few requests.
    Unmeasured,
    /// An operator has ended it.
    Aborted,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setback {
    pub kind: SetbackKind,
    pub why: Reason,
    pub at: Stamp,
    /// The index of its log entry.
    pub index: u64,
    /// The version of the configuration at that time.
    pub config: u64,
}

impl Ledger {
    pub fn trial(&self, group: &GroupName) -> Option<&Trial> {
        self.groups().get(group)?.trial.as_deref()
    }

    /// Returns the shift with which users are leaving a plane that fails them.
    pub fn trying(&self, group: &GroupName) -> Option<ShiftId> {
        let shift = self.trial(group).filter(|trial| trial.errors.is_some())?.shift?;
        (self.shifts().live.get(group) == Some(&shift)).then_some(shift)
    }

    /// Returns the trial of which this shift is part, if errors have caused it.
    pub fn trial_of_errors(&self, shift: &Shift) -> Option<&Trial> {
        self.trial(&shift.group).filter(|it| it.shift == Some(shift.id) && it.errors.is_some())
    }

    pub(crate) fn trial_terms(&self, shift: &Shift) -> Option<TrialTerms> {
        let trial = self.trial_of_errors(shift)?;
        Some(TrialTerms { before: trial.plane_before, needs_failing_source: !trial.is_second })
    }

    /// Returns the switchover of a trial whose users would still be taken back, and the time of its
    /// route.
    pub(crate) fn watched_move(&self, group: &GroupName) -> Option<(&Trial, &Switchover, Stamp)> {
        let trial = self.trial(group).filter(|it| it.plane_before.requests > 0)?;
        let last = self.record_of_last_move(group).filter(|it| Some(it.id) == trial.switchover)?;
        let routed = last.steps.iter().find(|step| step.step == Step::Routed)?;
        let route = self.routes().get(group)?;
        let is_watched = Some(route.epoch) == last.epoch
            && self.time < routed.at + limits::MOVE_WATCHED
            && self.settings.group(group)?.split.is_empty();
        is_watched.then_some((trial, last, Stamp { at: routed.at, wall: routed.wall }))
    }

    /// Returns the last trial's setback for an hour, unless the group has moved or was tested since.
    pub fn standing_setback(&self, group: &GroupName) -> Option<(&Trial, &Setback)> {
        let state = self.groups().get(group)?;
        let trial = state.trial.as_deref()?;
        let setback = trial.setback.as_ref()?;
        let has_lapsed = if self.has(Ruleset::V14) {
            self.time >= setback.at.at + limits::SETBACK_KEPT
        } else {
            self.has_lapsed_in_ruleset_13(group, trial, setback)?
        };
        let is_outdated = self
            .record_of_last_move(group)
            .is_some_and(|it| it.id.index > setback.index && it.routed_in().is_some())
            || state.drilled.is_some_and(|at| at > setback.at.wall)
            || state.tried.as_ref().is_some_and(|it| it.well && it.shift.index > setback.index);
        (!has_lapsed && !is_outdated).then_some((trial, setback))
    }

    /// Logs of ruleset 13 repeat a trial only after a change, or in a much later outage.
    fn has_lapsed_in_ruleset_13(
        &self,
        group: &GroupName,
        trial: &Trial,
        setback: &Setback,
    ) -> Option<bool> {
        let (state, settings) = self.groups().get(group).zip(self.settings.group(group))?;
        let target = self.settings.plane_index(&trial.to)?;
        let mut verdicts = settings.services.iter().filter_map(|it| self.verdict_since(it, target));
        Some(
            self.config_version() != setback.config
                || verdicts.any(|since| since > setback.at.wall)
                || state.outage.map_or(self.time, |it| it.at)
                    > setback.at.at + limits::SETBACK_KEPT,
        )
    }

    /// Returns why no trial may start now. `failing` are the active plane's latest requests.
    pub(crate) fn against_trial(&self, group: &GroupName, failing: Share) -> Option<Reason> {
        let (trial, setback) = self.standing_setback(group)?;
        let (pause, at) = (trial.pause(setback), setback.at);
        if !self.has(Ruleset::V14) {
            let blocks =
                !pause.is_zero() && !failing.is_clearly_above(2 * trial.plane_before.ppm());
            return blocks.then(|| reasons::trial_not_repeated(&trial.to, &at.wall, &setback.why));
        }
        let tried = reasons::trial_failed_before(&trial.to, &at.wall, &setback.why);
        let again = WallTime(at.wall.0 + whole_ms(pause));
        (self.time < at.at + pause).then(|| reasons::trial_paused(&tried, &again))
    }

    /// Describes the last trial, if it has shown that its target serves users no better.
    pub(crate) fn unhelpful_trial(&self, group: &GroupName) -> Option<Reason> {
        let (trial, setback) = self.standing_setback(group)?;
        matches!(setback.kind, SetbackKind::Worse | SetbackKind::NoBetter)
            .then(|| reasons::trial_failed_before(&trial.to, &setback.at.wall, &setback.why))
    }

    /// Returns the number of trials that have failed in a row. The next one then begins with few users.
    pub(super) fn failed_trials(&self, group: &GroupName) -> u8 {
        match self.standing_setback(group).filter(|_| self.has(Ruleset::V14)) {
            Some((trial, setback)) => {
                trial.repeats.saturating_add((!trial.pause(setback).is_zero()).into())
            }
            None => 0,
        }
    }

    /// Returns whether a trial has failed that had enough users for steps. Its repeat has them too, even
    /// if the last seconds had fewer.
    pub(super) fn had_steps(&self, group: &GroupName) -> bool {
        self.failed_trials(group) > 0 && self.trial(group).is_some_and(|it| it.shift.is_some())
    }

    /// Returns whether the users who fail could leave their plane with a shift.
    pub(super) fn can_try_in_steps(&self, group: &GroupName) -> bool {
        let is_plain = self.settings.group(group).is_some_and(|it| it.split.is_empty())
            && self.protected_by_two(group).next().is_none();
        let unhealthy = reasons::active_plane_unhealthy(&"");
        is_plain
            && self.last_setback(group) != Some(SetbackKind::Unmeasured)
            && self
                .against_shift(group, &TRIAL_STEPS)
                .iter()
                .all(|it| it.kind() == unhealthy.kind())
    }

    fn last_setback(&self, group: &GroupName) -> Option<SetbackKind> {
        let (_, setback) = self.standing_setback(group)?;
        (self.time < setback.at.at + shift::limits::RELIEF_PAUSE).then_some(setback.kind)
    }

    /// Returns whether a failover from a plane in this state would be a trial.
    pub(in crate::ledger) fn is_trial_from(&self, source: &PlaneSum) -> bool {
        self.has(Ruleset::V13)
            && source.users_fail.is_some()
            && source.down == 0
            && !source.no_way_in
            && !source.rehearsed
    }
}

fn change(ledger: &mut Ledger, group: &GroupName, how: impl FnOnce(&mut Trial)) {
    let state = ledger.groups.users_mut(group, UsersKey(()));
    if let Some(trial) = state.and_then(|state| state.trial.as_mut()) {
        how(Arc::make_mut(trial));
    }
}

fn store(ledger: &mut Ledger, group: &GroupName, trial: Trial) {
    if let Some(state) = ledger.groups.users_mut(group, UsersKey(())) {
        *state.trial = Some(Arc::new(trial));
    }
}

/// Carries out a failover that was decided for users' errors. Where half of the requests fail and a
/// sample has shown the other plane to be better, steps would only cost time.
pub(crate) fn begin_trial(ledger: &mut Ledger, entry: &mut Entry, switchover: Switchover) {
    let group = &switchover.group.clone();
    let Some(errors) = ledger.user_errors(group) else { return };
    let context = errors.context.clone().unwrap_or_default();
    let repeats = ledger.failed_trials(group);
    let is_urgent =
        context.plane.ppm() >= 500_000 && errors.proof.basis.untested.is_none() && repeats == 0;
    let mut trial = Trial {
        from: switchover.from.clone(),
        to: switchover.to.clone(),
        began: ledger.stamp(),
        errors: Some(switchover.cause.clone()),
        plane_before: context.plane,
        users_before: context.users,
        shift: None,
        switchover: None,
        is_second: ledger.last_setback(group) == Some(SetbackKind::Recovered),
        setback: None,
        repeats,
    };
    let is_automatic = switchover.kind == Kind::Automatic;
    if is_urgent || !context.allows_steps || !ledger.can_try_in_steps(group) {
        trial.switchover = Some(begin_switchover(ledger, entry, switchover));
    } else {
        trial.shift = begin_steps(ledger, entry, &switchover, repeats);
    }
    // The pauses limit the repeats. Counting them would use up the budget, and page an operator.
    if is_automatic && repeats == 0 {
        note_trial_time(ledger, group);
    }
    store(ledger, group, trial);
}

/// Starts the shift in place of the switchover. The shift's comparison replaces the evidence.
fn begin_steps(
    ledger: &mut Ledger,
    entry: &mut Entry,
    instead: &Switchover,
    repeats: u8,
) -> Option<ShiftId> {
    let group = &instead.group;
    let state = ledger.groups.users_mut(group, UsersKey(()))?;
    Arc::make_mut(state.user_errors.as_mut()?).current = false;
    entry.applied.push(Applied::Users(group.clone()));
    let ask = ledger.groups().get(group).and_then(|state| ledger.asks().get(&state.ask?)).cloned();
    let approval = ask.as_ref().and_then(|ask| match &ask.state {
        AskState::Approved { done, .. } if instead.kind == Kind::Approved => Some(done.clone()),
        _ => None,
    });
    let steps = ReliefSteps {
        shares: (repeats > 0)
            .then_some(REPEATED_TRIAL_STEP)
            .into_iter()
            .chain(TRIAL_STEPS)
            .collect(),
        bake_ms: whole_ms(shift::limits::TRIAL_BAKE),
        answers: TRIAL_REQUESTS,
    };
    let by = approval.as_ref().map(|done| done.by.as_str());
    let shift = begin_relief(ledger, entry, group.clone(), steps, &instead.cause, by, false)?;
    if let Some((ask, done)) = ask.zip(approval) {
        close_request(ledger, entry, ask.id, AskState::Shifted { done, shift });
    }
    ledger.set_timers();
    Some(shift)
}

/// Records a shift away from a slow plane as a trial.
pub(crate) fn note_relief_start(ledger: &mut Ledger, id: ShiftId) {
    let shift = ledger.shifts().kept.get(&id).cloned();
    let Some(shift) = shift.filter(|it| ledger.has(Ruleset::V13) && it.ended.is_none()) else {
        return;
    };
    let trial = Trial {
        from: shift.home.clone(),
        to: shift.to.clone(),
        began: shift.began,
        errors: None,
        plane_before: Share::default(),
        users_before: Share::default(),
        shift: Some(id),
        switchover: None,
        is_second: false,
        setback: None,
        repeats: ledger.failed_trials(&shift.group),
    };
    store(ledger, &shift.group, trial);
}

/// Records the switchover that ends the steps of a trial.
pub(crate) fn note_last_step(ledger: &mut Ledger, shift: &Shift, switchover: SwitchoverId) {
    let first = shift.rungs.first().and_then(|step| step.compared.as_ref()).map(|it| it.home);
    change(ledger, &shift.group, |trial| {
        if trial.shift != Some(shift.id) {
            return;
        }
        trial.switchover = Some(switchover);
        if let Some(source) = first.filter(|_| trial.errors.is_none()) {
            let requests = source.answered.saturating_add(source.failed);
            trial.plane_before = Share { requests, failed: source.failed };
            trial.users_before = trial.plane_before;
        }
    });
}

/// Records the setback of a trial that was aborted, or whose last step has not passed.
pub(crate) fn note_steps_end(ledger: &mut Ledger, shift: &Shift, verdict: Verdict, why: &Reason) {
    let trial = ledger.trial(&shift.group).filter(|it| it.shift == Some(shift.id));
    if trial.is_some() && why.kind() == reasons::aborted_by(&"").kind() {
        return set_back(ledger, &shift.group, SetbackKind::Aborted, why.clone());
    }
    let Some(trial) = trial.filter(|it| verdict == Verdict::Failed && it.switchover.is_none())
    else {
        return;
    };
    let Some(step) = shift.rungs.iter().rev().find_map(|step| step.compared.as_ref()) else {
        return;
    };
    let is = |reason: Reason| reason.kind() == step.why.kind();
    let kind = match step.found {
        StepComparisonResult::Worse => SetbackKind::Worse,
        StepComparisonResult::Fit => return,
        StepComparisonResult::Unsure if trial.errors.is_none() => return,
        StepComparisonResult::Unsure if is(reasons::trial_no_better(&"")) => SetbackKind::NoBetter,
        StepComparisonResult::Unsure if is(reasons::trial_source_recovered(&"", &"", &"")) => {
            SetbackKind::Recovered
        }
        StepComparisonResult::Unsure => SetbackKind::Unmeasured,
    };
    set_back(ledger, &shift.group, kind, step.why.clone());
}

fn set_back(ledger: &mut Ledger, group: &GroupName, kind: SetbackKind, why: Reason) {
    note_setback(ledger, group, &why);
    let (at, index, config) = (ledger.stamp(), ledger.index, ledger.config_version());
    change(ledger, group, |trial| trial.setback = Some(Setback { kind, why, at, index, config }));
}

/// Handles users who still fail after a trial's switchover. If they are worse off, a failback takes
/// them back, unless an operator has stopped all moves or their old plane is not up.
pub(crate) fn trial_failed(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: SwitchoverId,
    is_worse: bool,
    after: Share,
    evidence: Option<&Worse>,
) {
    let Some(group) = &ledger.switchovers().get(&id).map(|it| it.group.clone()) else { return };
    let Some((trial, ..)) = ledger.watched_move(group).filter(|(_, it, _)| it.id == id) else {
        return;
    };
    let Trial { from, to, plane_before, users_before, setback, .. } = trial.clone();
    let before = if is_worse { users_before } else { plane_before };
    let counts = match evidence.filter(|_| ledger.has(Ruleset::V14)) {
        Some(worse) => worse.reason(&to, &from),
        None => reasons::trial_compared(&after.failed, &after.requests, &to, &before.ppm(), &from),
    };
    let back =
        is_worse.then(|| way_back(ledger, group, &from, reasons::trial_taken_back(&id, &counts)));
    if let Some(back) = back.flatten() {
        mark_broken(ledger, entry, id, reasons::users_fail_after_move(&counts));
        begin_switchover(ledger, entry, back);
        set_back(ledger, group, SetbackKind::Worse, counts);
    } else if setback.is_none() {
        set_back(ledger, group, SetbackKind::NoBetter, reasons::trial_no_better(&counts));
    }
}

fn way_back(
    ledger: &Ledger,
    group: &GroupName,
    to: &PlaneName,
    cause: Reason,
) -> Option<Switchover> {
    let is_allowed =
        !ledger.drills().live.contains_key(group) && !mutants::active(Mutant::M147NeverTakenBack);
    admit(ledger, &ledger.intent(group, to, Origin::TakeBack)?, FAILBACK, cause)
        .ok()
        .filter(|_| is_allowed)
}

/// Returns whether a switchover takes users back after a trial.
pub fn is_take_back(switchover: &Switchover) -> bool {
    switchover.cause.kind() == reasons::trial_taken_back(&"", &"").kind()
}
