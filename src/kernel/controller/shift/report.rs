//! Plans, progress reports and alarm texts for gradual shifts.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Reason, ShiftId, reasons};

use crate::controller::{ShiftPlan, ShiftReport, View};
use crate::ledger::{Course, Evidence, Ledger};
use crate::shift::{Shift, State};

impl View {
    /// Returns the plan of a shift started at this moment, or `None` for an unknown group.
    pub fn shift_plan(&self, group: &GroupName, steps: Vec<u8>) -> Option<ShiftPlan> {
        let Course { home, to, to_split, steps, obstacles, .. } =
            self.ledger.shift_course(group, steps)?;
        Some(ShiftPlan {
            obstacles: obstacles
                .iter()
                .map(ToString::to_string)
                .chain(self.unreachable(group, &to))
                .collect(),
            warnings: self.capacity_warning(group, &to).into_iter().collect(),
            group: group.clone(),
            home,
            to,
            to_split,
            steps,
        })
    }

    /// Returns the retained shifts, newest first.
    pub fn shifts(&self) -> Vec<Shift> {
        self.ledger.shifts().kept.values().rev().map(|shift| shift.shown()).collect()
    }

    /// Returns one shift with its progress.
    pub fn shift(&self, id: ShiftId) -> Option<ShiftReport> {
        let shift = self.ledger.shifts().kept.get(&id)?.shown();
        let so_far = self.details.as_ref().and_then(|it| it.so_far.get(&id)).cloned();
        Some(ShiftReport { shift, so_far })
    }

    /// Describes the running evacuation, if any.
    pub(crate) fn evacuating(&self) -> Option<String> {
        let id = self.ledger.evacuating()?;
        let it = self.ledger.evacuations().get(&id).filter(|it| it.drill.is_none())?;
        let there = it.moved.len();
        let all = it.waiting.len() + it.moving.len() + it.moved.len();
        Some(format!("{id}: {there} of {} groups have left {}", all + it.left.len(), it.plane))
    }

    /// Returns a description of each running shift.
    pub(crate) fn shifting(&self) -> impl Iterator<Item = String> {
        self.ledger.shifts().running().map(|shift| {
            let Shift { id, group, state, to, paused, .. } = shift.as_ref();
            let share = shift.share();
            match (state, paused) {
                _ if shift.awaits_target() => format!("{id} of {group} waits for {to} to wake"),
                (State::Paused, Some(why)) => {
                    format!("{id} waits for a person, with {share} % of {group} on {to}: {why}")
                }
                _ => format!("{id} has {share} % of {group} on {to}: {state}"),
            }
        })
    }
}

/// Returns an alarm text if a freeze keeps a share of the users on a plane that is down.
fn left_on_a_dead_plane(ledger: &Ledger, shift: &Shift) -> Option<Reason> {
    let Shift { id, group, to, .. } = shift;
    let plane = ledger.config()?.plane_index(to)?;
    let down = ledger.sum(group, plane, Evidence::Reports).fails();
    let frozen = ledger.groups().get(group)?.frozen.is_some();
    (down && frozen && shift.share() > 0)
        .then(|| reasons::shift_frozen_on_failed_plane(&shift.share(), &group, &to, &id))
}

/// Returns an alarm text for each shift that cannot continue without an operator.
pub(crate) fn waiting_shifts(ledger: &Ledger) -> Vec<(GroupName, Reason)> {
    let live = ledger.shifts().running();
    let waiting = live.filter_map(|shift| {
        if let Some(text) = left_on_a_dead_plane(ledger, shift) {
            return Some((shift.group.clone(), text));
        }
        let Shift { id, group, state: State::Paused, to, paused: Some(why), .. } = &**shift else {
            return None;
        };
        if mutants::active(Mutant::M82WaitingShiftSilent) {
            return None;
        }
        let text = reasons::shift_waiting(&id, &shift.share(), &group, &to, &why);
        Some((group.clone(), text))
    });
    waiting.collect()
}
