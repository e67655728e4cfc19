//! Moves a group of a site drill by a gradual shift, so that the load on the other plane rises slowly.
//!
//! Time decides the steps, not the shift's comparison: while some groups have moved and others have not,
//! their calls are slow on either plane. The drill turns back when users fail.

use biplane_model::{GroupName, ShiftId, Verdict, reasons};

use super::command::Evacuation;
use super::leaving::EvacuationProgress;
use crate::ledger::shift::apply::{begin_shift, end_shift, take_next_rung};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, RequestKey, ShiftCommand};
use crate::shift::{self, State};
use crate::switchover::Origin;

/// The percentages of a group's users that move before the rest.
const STEPS: [u8; 2] = [10, 50];

impl Ledger {
    /// Returns whether a site drill takes the steps of this shift.
    pub(crate) fn is_shift_of_drill(&self, group: &GroupName, shift: ShiftId) -> bool {
        self.last_evacuation().is_some_and(|it| it.shifting.get(group) == Some(&shift))
    }
}

/// Starts the group's shift, if the evacuation is a drill's and the group can move in steps.
pub(super) fn begin_steps(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
    group: &GroupName,
) -> Option<ShiftId> {
    let drill = evacuation.drill.filter(|it| it.step_ms > 0)?;
    let route = ledger.routes().get(group)?;
    let is_whole = route.plane == evacuation.plane && route.share == 0;
    if !is_whole || !ledger.against_shift(group, &STEPS).is_empty() {
        return None;
    }
    let command = ShiftCommand {
        request: RequestKey::OF_NO_CLIENT,
        by: evacuation.by.clone(),
        group: group.clone(),
        steps: STEPS.to_vec(),
        bake_ms: drill.step_ms,
        answers: shift::limits::ANSWERS,
        admit_permille: None,
        trial: false,
        reason: format!("drill {}", drill.id),
    };
    begin_shift(ledger, entry, command, Origin::SiteDrill).ok()
}

/// Takes the steps that are due. Returns the groups whose shift has ended.
pub(super) fn follow_steps(
    ledger: &mut Ledger,
    entry: &mut Entry,
    evacuation: &Evacuation,
) -> Vec<(GroupName, EvacuationProgress)> {
    let mut ended = Vec::new();
    // While a database moves, the services that use it fail their checks on both planes, and a precheck
    // would undo their switchover.
    let is_held = evacuation.moving.iter().any(|(group, id)| {
        ledger.is_exclusive(group)
            && ledger.switchovers().get(id).is_some_and(|it| !it.state.ended())
    });
    for (group, id) in &evacuation.shifting {
        let shift = ledger.shifts().kept.get(id).cloned();
        let Some(shift) = shift.filter(|it| it.state != State::Ended) else {
            ended.push((group.clone(), progress_after(ledger, evacuation, group, *id)));
            continue;
        };
        let is_due = shift.until.is_some_and(|until| until <= ledger.time);
        let is_frozen = ledger.groups().get(group).is_some_and(|it| it.frozen.is_some());
        let is_overtaken = ledger.last_switchover(group).is_some_and(|it| it.id.index >= id.index);
        match shift.state {
            _ if is_overtaken => continue,
            State::Comparing if is_due && !is_frozen && !is_held => {
                take_next_rung(ledger, entry, *id)
            }
            State::Paused => {
                let why = shift.paused.clone().unwrap_or_default();
                end_shift(ledger, entry, *id, Verdict::Interrupted, why);
            }
            _ => continue,
        }
        entry.applied.push(Applied::Shift(*id));
        ledger.set_timers();
    }
    ended
}

fn progress_after(
    ledger: &Ledger,
    evacuation: &Evacuation,
    group: &GroupName,
    id: ShiftId,
) -> EvacuationProgress {
    if !ledger.is_active(group, &evacuation.plane) {
        return EvacuationProgress::Arrived;
    }
    let why = ledger.shifts().kept.get(&id).map(|it| it.why.clone());
    EvacuationProgress::Stays(reasons::on_behalf_of(&id, &why))
}
