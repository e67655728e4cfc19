//! Determines the next step of a gradual shift. This module only reads the ledger, so every node
//! gets the same result.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Reason, Verdict, VerificationResult, reasons};

use crate::ledger::facts::is_out;
use crate::ledger::{Evidence, Ledger, Ruleset};
use crate::policy::PlaneSum;
use crate::shift::{Shift, State};
use crate::switchover::{self, Switchover};

/// The next step of a shift.
#[derive(Debug)]
pub(crate) enum NextShiftStep {
    /// Return the users: step by step, or all at once if the other plane has failed.
    Back { verdict: Verdict, why: Reason, at_once: bool },
    /// The target has woken, so send this first share of the users there.
    First(u8),
    /// Lower the share of users on the other plane by one step.
    Lower,
    /// The shift ends with this result.
    End(Verdict, Reason),
}

/// Returns the next step of a shift, or `None` while it waits for a timer, the leader's comparison
/// or an operator.
pub(super) fn next_of_shift(ledger: &Ledger, shift: &Shift) -> Option<NextShiftStep> {
    if shift.state == State::Ended {
        return None;
    }
    let Some(state) = ledger.groups().get(&shift.group) else {
        return Some(NextShiftStep::End(Verdict::Interrupted, reasons::group_removed()));
    };
    let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
    let last = last.filter(|last| last.id.index >= shift.id.index);
    // A switchover that is paused or awaits a waking holds the shift, unless the target fails.
    let waits = |it: &Switchover| {
        it.state.is_waiting()
            || (it.state == switchover::State::Prechecking && ledger.is_waking(&it.group, &it.to))
    };
    let is_held = last.is_some_and(|it| waits(it) && ledger.has(Ruleset::V13))
        && !mutants::active(Mutant::M149PauseHoldsShift);
    if let Some(last) = last.filter(|_| !is_held) {
        return next_of_switched(ledger, shift, last);
    }
    let to = ledger.settings.plane_index(&shift.to)?;
    let sum = |plane| ledger.sum(&shift.group, plane, Evidence::Reports);
    let newer = ledger.has(Ruleset::V7);
    // The original plane need not be fully healthy to be better than a plane that is down.
    let home = if newer { !is_out(ledger, &shift.group) } else { sum(1 - to).good() };
    // In a split, `is_out` may speak of the target.
    let home =
        if shift.from_share.is_some() { !ledger.has_failed_on(&shift.group, 1 - to) } else { home };
    if shift.state == State::Returning {
        if newer && sum(to).fails() && home {
            let (verdict, why) = shift.turned.clone()?;
            return Some(NextShiftStep::End(verdict, why));
        }
        let due = shift.until.is_none_or(|until| until <= ledger.time);
        return (due && !is_held).then_some(NextShiftStep::Lower);
    }
    // A freeze keeps the group on its own plane, and no users on a target that has failed.
    let is_lost = ledger.has(Ruleset::V14) && sum(to).fails() && home && !shift.awaits_target();
    if state.frozen.is_some() && !is_lost {
        return None;
    }
    if shift.awaits_target() {
        return next_of_waking(ledger, shift, &sum(to)).filter(|_| !is_held);
    }
    if (sum(to).fails() || (shift.to_split && ledger.has_failed_on(&shift.group, to))) && home {
        let why = reasons::shift_target_unhealthy(&shift.group, &shift.to, &sum(to).reason());
        return Some(NextShiftStep::Back { verdict: Verdict::Failed, why, at_once: true });
    }
    if is_held {
        return None;
    }
    if let Some(why) = ledger.against_relief(shift) {
        return Some(NextShiftStep::Back { verdict: Verdict::Interrupted, why, at_once: false });
    }
    let excluded = ledger.drained().contains_key(&shift.to);
    let why = || reasons::shift_target_drained(&shift.to);
    excluded.then(|| NextShiftStep::Back {
        verdict: Verdict::Interrupted,
        why: why(),
        at_once: false,
    })
}

/// Returns the next step of a shift that has moved no users yet, because its target had to be woken.
fn next_of_waking(ledger: &Ledger, shift: &Shift, target: &PlaneSum) -> Option<NextShiftStep> {
    let Shift { group, to, .. } = shift;
    if ledger.drained().contains_key(to) {
        return Some(NextShiftStep::End(Verdict::Interrupted, reasons::shift_target_drained(to)));
    }
    if ledger.is_waking(group, to) {
        return None;
    }
    if target.good() {
        return shift.higher().map(NextShiftStep::First);
    }
    let unhealthy = || reasons::shift_target_unhealthy(group, to, &target.reason());
    let why = ledger.waking_failure(group, to).unwrap_or_else(unhealthy);
    Some(NextShiftStep::End(Verdict::Failed, why))
}

/// Returns the next step after a switchover has started: either the shift's own, or another one,
/// which takes precedence.
fn next_of_switched(ledger: &Ledger, shift: &Shift, last: &Switchover) -> Option<NextShiftStep> {
    if last.state.in_flight() || !last.state.ended() {
        return None;
    }
    let own = shift.switchover == Some(last.id);
    let there = ledger.routes().get(&shift.group).is_some_and(|route| route.plane == shift.to);
    if own && last.state == switchover::State::Done && there {
        return Some(match last.impact.verification.as_ref().map(|it| it.result) {
            None | Some(VerificationResult::Verified) => {
                NextShiftStep::End(Verdict::Succeeded, reasons::shift_complete(&shift.to))
            }
            Some(VerificationResult::Unverified) => {
                NextShiftStep::End(Verdict::Succeeded, last.outcome.clone())
            }
            Some(VerificationResult::Broken) => {
                NextShiftStep::End(Verdict::Failed, last.outcome.clone())
            }
        });
    }
    let Switchover { id, kind, state, outcome, .. } = last;

    if own {
        let (verdict, why) = shift.turned.clone().unwrap_or_else(|| {
            (Verdict::Failed, reasons::shift_switchover_failed(&id, &state, &outcome))
        });
        return Some(NextShiftStep::End(verdict, why));
    }
    Some(NextShiftStep::End(
        Verdict::Interrupted,
        reasons::interrupted_by_switchover(&id, &kind, &outcome),
    ))
}
