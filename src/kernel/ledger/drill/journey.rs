//! Applies the results of a drill's journey. Since ruleset 14.

use biplane_model::{DrillId, GroupName, Reason, Verdict, reasons};

use super::apply::{cut_drill_short, end_drill};
use crate::drill::{Call, Drill, DrillKind, Journey, Leg, State};
use crate::ledger::Applied;
use crate::ledger::state::{Entry, Ledger};
use crate::switchover::{self, HookProgram};

/// Returns the empty record of the journey, if a drill of this kind has one.
pub(super) fn new_journey(ledger: &Ledger, group: &GroupName, kind: DrillKind) -> Option<Journey> {
    ledger.journey_hook(group)?;
    matches!(kind, DrillKind::Switch | DrillKind::Outage).then(Journey::default)
}

impl Ledger {
    pub(crate) fn journey_hook(&self, group: &GroupName) -> Option<&HookProgram> {
        self.settings.group(group)?.hooks.journey.as_ref()
    }

    /// Returns the call for which a drill waits now. One that is in trouble makes no more.
    pub(crate) fn due_call(&self, drill: &Drill) -> Option<Call> {
        self.journey_hook(&drill.group)
            .filter(|_| drill.trouble.is_none() && drill.cut_short.is_none())?;
        let back = drill.back.and_then(|id| self.switchovers().get(&id));
        let leg = match drill.state {
            State::Leaving if drill.is_preparing() => Leg::Before,
            State::Away => Leg::Away,
            State::Returning if back.is_some_and(|it| it.state == switchover::State::Done) => {
                Leg::Returned
            }
            State::Leaving | State::Returning | State::Ended => return None,
        };
        drill.journey.as_ref()?.next_call().filter(|it| it.leg == leg)
    }
}

/// Records the result of the call that follows `passed` successful ones. Any other result is a repetition.
pub(crate) fn journey_called(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: DrillId,
    passed: u8,
    failure: Option<Reason>,
) {
    let Some(drill) = ledger.drills().kept.get(&id).cloned() else { return };
    let is_next = drill.journey.as_ref().is_some_and(|it| it.passed == passed);
    let Some(call) = ledger.due_call(&drill).filter(|_| is_next) else { return };
    ledger.drills.change(id, |drill| {
        if let Some(journey) = &mut drill.journey {
            journey.failed = failure.is_some();
            journey.passed += u8::from(failure.is_none());
        }
    });
    entry.applied.push(Applied::Drill(id));
    let Some(failure) = failure else { return };
    let plane = if call.leg == Leg::Away { &drill.to } else { &drill.home };
    let why =
        reasons::journey_failed(&call.arguments(id).join(" "), plane, &ledger.bounded(failure));
    match call.leg {
        Leg::Before | Leg::Returned => end_drill(ledger, entry, id, Verdict::Failed, why),
        Leg::Away => {
            // The stay may be over already, and then only the call has kept the group away.
            ledger.drills.change(id, |drill| drill.until = None);
            cut_drill_short(ledger, entry, id, why);
        }
    }
}
