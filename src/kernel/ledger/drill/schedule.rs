//! Applies scheduled drills. Each scheduled time is handled once, even across changes of leader.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Reason, WallTime, reasons, whole_ms};

use super::apply::begin_drill;
use super::command::DrillParams;
use super::state::DrillKey;
use crate::drill::{FaultRequest, RegularDrill};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Cluster, EventKind, RefusalReason, Refused, Ruleset};

/// The author that the record of a scheduled drill names.
pub const SCHEDULE: &str = "schedule";

pub(crate) fn run_schedule(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    at: WallTime,
    skip: Option<Reason>,
) {
    let settings = ledger.settings.group(group);
    let regular = settings.and_then(|settings| settings.drill.clone());
    let done = ledger.groups().get(group).and_then(|state| state.scheduled);
    let known = ledger.has(Ruleset::V5);
    let Some(regular) = regular.filter(|_| known && done.is_none_or(|done| done < at)) else {
        let reason = RefusalReason::Unknown(reasons::drill_not_due(&group, &at));
        return entry.refuse(Refused::Command, reason);
    };
    if let Some(state) = ledger.groups.drill_mut(group, DrillKey(()))
        && !mutants::active(Mutant::M72TimeNotDone)
    {
        *state.scheduled = Some(at);
    }
    match skip {
        Some(why) => {
            let text = reasons::drill_skipped(&group, &why);
            ledger.emit(entry, EventKind::Drill, Some(group.clone()), text);
        }
        None => begin_regular(ledger, entry, group, at, &regular),
    }
}

fn begin_regular(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    at: WallTime,
    regular: &RegularDrill,
) {
    let RegularDrill { kind, stay, goal, overrides, .. } = regular;
    let wanted = DrillParams {
        by: SCHEDULE.to_owned(),
        kind: *kind,
        group: group.clone(),
        goal_ms: goal.map(whole_ms),
        stay_ms: whole_ms(*stay),
        overrides: overrides.clone(),
        fault: FaultRequest::default(),
        reason: String::new(),
        scheduled: Some(at),
    };
    if let Err(reason) = begin_drill(ledger, entry, wanted) {
        entry.refuse(Refused::Command, reason);
    }
}

/// Updates the schedules for a new configuration. A new or changed schedule starts from the current
/// time, and an unchanged one continues.
pub(crate) fn configure_schedules(ledger: &mut Ledger, old: Option<&Cluster>, new: &Cluster) {
    let wall = ledger.wall;
    for (name, group) in &new.groups {
        let was = old.and_then(|old| old.groups.get(name)).and_then(|old| old.drill.as_ref());
        let same = was.map(|was| &was.when) == group.drill.as_ref().map(|new| &new.when);
        if let Some(state) = ledger.groups.drill_mut(name, DrillKey(())).filter(|_| !same) {
            *state.scheduled = group.drill.is_some().then_some(wall);
        }
    }
}
