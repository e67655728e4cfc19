//! Ties a shift away from a slow plane (a relief) to the `delay` drill that caused it.

use std::sync::Arc;

use biplane_model::{AskId, DrillId, GroupName, Reason, ShiftId, Verdict, reasons};

use super::fault::FaultStep;
use crate::drill::{Drill, DrillKind};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, ApprovalRequest, AskState};
use crate::shift::{self, Shift};

impl Ledger {
    /// Returns the group's `delay` drill, if its fault has yet to be noticed.
    pub(crate) fn awaits_relief(&self, group: &GroupName) -> Option<DrillId> {
        let drill = self.drills().running_for(group).filter(|it| it.kind == DrillKind::Delay)?;
        drill.live_fault()?.noticed_ms.is_none().then_some(drill.id)
    }

    /// Returns whether the delays of a running drill caused this approval request.
    pub(crate) fn is_ask_of_drill(&self, ask: &ApprovalRequest) -> bool {
        let fault = self.drills().running_for(&ask.group).and_then(|it| it.live_fault());
        fault.is_some_and(|fault| fault.ask == Some(ask.id))
    }

    /// Returns the drill that caused this shift, if any.
    pub(crate) fn drill_of_shift(&self, shift: &Shift) -> Option<&Drill> {
        shift.relief?;
        let mut drills = self.drills().kept.values().rev().map(Arc::as_ref);
        drills.find(|drill| drill.fault.as_ref().is_some_and(|fault| fault.shift == Some(shift.id)))
    }
}

/// Records that a relief starts or asks for approval, if a drill waits for that. Returns its cause,
/// which then names the drill.
pub(crate) fn note_relief(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    cause: Reason,
    ask: Option<AskId>,
) -> Reason {
    let drill = ledger.awaits_relief(group).and_then(|id| ledger.drills().kept.get(&id).cloned());
    let Some(drill) = drill else { return cause };
    let marked = reasons::during_drill(&drill.id, &cause);
    FaultStep::Noticed(cause).apply(ledger, entry, &drill);
    ledger.drills.change_fault(drill.id, |fault| fault.ask = ask);
    entry.applied.push(Applied::Drill(drill.id));
    marked
}

/// Begins the shift of the group's running drill. A running drill is an obstacle to every shift, so
/// it does not count as running meanwhile.
pub(crate) fn lend_group(
    ledger: &mut Ledger,
    group: &GroupName,
    begin_shift: impl FnOnce(&mut Ledger) -> Option<ShiftId>,
) -> Option<ShiftId> {
    let drill = Arc::make_mut(&mut ledger.drills.drills).live.remove(group)?;
    let shift = begin_shift(ledger);
    Arc::make_mut(&mut ledger.drills.drills).live.insert(group.clone(), drill);
    ledger.drills.change_fault(drill, |fault| fault.shift = shift);
    ledger.set_timers();
    shift
}

/// Returns the drill's verdict if its relief was denied, or has given up before its switchover.
pub(super) fn failed_relief(ledger: &Ledger, drill: &Drill) -> Option<(Verdict, Reason)> {
    let fault = drill.fault.as_ref()?;
    let Some(id) = fault.shift else {
        let ask = ledger.asks().get(&fault.ask?)?;
        return match &ask.state {
            AskState::Denied { done } => {
                Some((Verdict::Interrupted, reasons::drill_denied(&done.by, &ask.id)))
            }
            AskState::Over { why } => {
                Some((Verdict::Failed, reasons::approval_ended(&ask.id, why)))
            }
            _ => None,
        };
    };
    let shift = ledger.shifts().kept.get(&id)?;
    let (verdict, why) = match shift.state {
        shift::State::Ended => (shift.verdict?, shift.why.clone()),
        _ => shift.turned.clone()?,
    };
    let verdict = if verdict == Verdict::Interrupted { verdict } else { Verdict::Failed };
    Some((verdict, reasons::fault_shift_ended(&id, &why)))
}
