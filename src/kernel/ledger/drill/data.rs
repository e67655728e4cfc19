//! The steps that a drill adds for a database: it waits for each primary's test row, compares the
//! rows, and returns only to a standby that has the data.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::{
    DatabaseRole, EngineKind, Epoch, GroupName, LedgerTime, PlaneName, Reason, Verdict, reasons,
};

use super::next::{NextDrillStep, next_of_return};
use crate::drill::{Drill, DrillData, DrillKind, TestRow, limits};
use crate::ledger::{Ledger, Ruleset};

/// A change to the record of a drill's test rows.
#[derive(Debug)]
pub(crate) enum DataStep {
    /// The primary on this plane has written the row of this epoch, and has these rows.
    Written(PlaneName, Epoch, BTreeSet<Epoch>),
    /// A primary has not reported its row in time.
    NoRow(Reason),
}

impl DataStep {
    pub(super) fn apply(self, drill: &mut Drill) {
        match (self, &mut drill.data) {
            (Self::Written(plane, epoch, marks), Some(data)) => {
                for row in data.rows.iter_mut().filter(|row| !marks.contains(&row.epoch)) {
                    row.missing_on.get_or_insert_with(|| plane.clone());
                }
                data.rows.push(TestRow { plane, epoch, missing_on: None });
            }
            (Self::Written(..), None) => {}
            (Self::NoRow(why), _) => drill.trouble = Some(why),
        }
    }
}

/// Returns the empty record of the test rows, if a drill of this kind moves a database.
pub(super) fn new_data(ledger: &Ledger, group: &GroupName, kind: DrillKind) -> Option<DrillData> {
    let (settings, _) = ledger.database(group)?;
    matches!(kind, DrillKind::Switch | DrillKind::Outage)
        .then(|| DrillData::new(settings.name.clone()))
}

fn uses_hooks(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.database(group).is_some_and(|(settings, _)| settings.engine == EngineKind::Hooks)
}

/// Returns how long a drill waits for its first row.
pub(super) fn first_row_within(ledger: &Ledger, group: &GroupName) -> Duration {
    if uses_hooks(ledger, group) { limits::HOOK_ROW_WITHIN } else { limits::ROW_WITHIN }
}

/// Returns the step that records the present primary's row, once its agent has reported it.
pub(super) fn new_row(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    let data = drill.data.as_ref().filter(|data| !data.unchecked)?;
    let (plane, epoch) = ledger.tenure(&drill.group)?.active()?;
    let logged = ledger.database(&drill.group)?.1.servers.get(plane)?;
    let marks = &logged.report.marks;
    // The log may still have a report with the rows of the previous drill.
    let first = data.rows.first().map_or(epoch, |row| row.epoch);
    let current = logged.at > drill.began.at && marks.first() >= Some(&first);
    let written = logged.report.state.role == DatabaseRole::Primary && marks.contains(&epoch);
    (current && written && !data.has_row(epoch))
        .then(|| NextDrillStep::Data(DataStep::Written(plane.clone(), epoch, marks.clone())))
}

/// Returns the next step of a drill that waits for its first row, or for its journey.
pub(super) fn next_of_preparing(ledger: &Ledger, drill: &Drill) -> Option<NextDrillStep> {
    if ledger.due_call(drill).is_some() {
        return None;
    }
    let Some(data) = &drill.data else { return Some(NextDrillStep::Leave) };
    let late = drill.until.is_some_and(|until| until <= ledger.time);
    // An agent does not report whether it has a `mark` hook, which is optional.
    if !data.rows.is_empty() || (late && uses_hooks(ledger, &drill.group)) {
        return Some(NextDrillStep::Leave);
    }
    let why = || reasons::data_drill_no_row(&data.database, &drill.home, &limits::ROW_WITHIN);
    late.then(|| NextDrillStep::End(Verdict::Failed, why()))
}

/// Returns the time at which the group arrived on the other plane.
fn arrived_at(drill: &Drill) -> LedgerTime {
    drill.started() + Duration::from_millis(drill.took_ms.unwrap_or_default())
}

/// Returns whether the old primary may still be turning into a standby, so that failing checks on
/// its plane mean nothing yet.
pub(super) fn is_rejoining(ledger: &Ledger, drill: &Drill) -> bool {
    drill.data.is_some() && ledger.time < arrived_at(drill) + limits::REJOIN_GRACE
}

/// Returns the plane whose test row the drill is waiting for, if any.
pub(crate) fn awaited_row<'a>(ledger: &'a Ledger, drill: &Drill) -> Option<&'a PlaneName> {
    let data = drill.data.as_ref().filter(|data| !data.unchecked)?;
    let (plane, epoch) = ledger.tenure(&drill.group)?.active()?;
    let decided = drill.trouble.is_some() || drill.cut_short.is_some();
    (!decided && !data.has_row(epoch)).then_some(plane)
}

/// Returns `next` once the present primary, which began to serve at `since`, has written its row, and the
/// journey has been made there.
pub(super) fn after_row(
    ledger: &Ledger,
    drill: &Drill,
    since: LedgerTime,
    next: Option<NextDrillStep>,
) -> Option<NextDrillStep> {
    let next = next.filter(|_| ledger.due_call(drill).is_none());
    let Some((plane, data)) = awaited_row(ledger, drill).zip(drill.data.as_ref()) else {
        return next;
    };
    (since + limits::ROW_WITHIN <= ledger.time).then(|| {
        let why = reasons::data_drill_no_row(&data.database, plane, &limits::ROW_WITHIN);
        NextDrillStep::Data(DataStep::NoRow(why))
    })
}

/// Returns the next step of a drill whose stay on the other plane ended at `due`. `home_down` is
/// whether a critical service fails on the plane to which it returns.
pub(super) fn next_of_due(
    ledger: &Ledger,
    drill: &Drill,
    due: LedgerTime,
    home_down: bool,
) -> Option<NextDrillStep> {
    if ledger.has(Ruleset::V14) {
        return after_row(ledger, drill, arrived_at(drill), next_of_return(ledger, drill));
    }
    let against =
        drill.data.as_ref().and_then(|_| ledger.against_handover(&drill.group, &drill.home));
    let next = match against {
        None => (!home_down).then_some(NextDrillStep::Return),
        Some(why) => (due + limits::STANDBY_WITHIN <= ledger.time)
            .then(|| NextDrillStep::End(Verdict::Failed, reasons::drill_return_failed(&why))),
    };
    after_row(ledger, drill, arrived_at(drill), next)
}

/// Adds the result of the data check to a drill's verdict. A lost row fails the drill, however it
/// ended.
pub(super) fn judged_with_data(drill: &Drill, verdict: Verdict, why: Reason) -> (Verdict, Reason) {
    let Some(data) = &drill.data else { return (verdict, why) };
    let lost = data.rows.iter().find_map(|row| Some((&row.plane, row.missing_on.as_ref()?)));
    match (lost, verdict) {
        (Some((written, missing)), _) => {
            (Verdict::Failed, reasons::data_drill_row_lost(&data.database, written, missing))
        }
        (None, Verdict::Succeeded) if data.unchecked => {
            (verdict, reasons::data_drill_unchecked(&why))
        }
        (None, Verdict::Succeeded) => {
            (verdict, reasons::data_drill_checked(&why, &data.rows.len()))
        }
        (None, _) => (verdict, why),
    }
}
