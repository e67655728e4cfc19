//! What is arranged for a time of the calendar is done at that time, once, whoever leads: each time begins one drill at most, and none
//! is passed over.

use std::collections::BTreeMap;

use biplane_kernel::controller::View;
use biplane_kernel::domain::{DrillId, GroupName, WallTime};
use biplane_kernel::ledger::{self, Cluster, FreezeWindow};

use super::{Book, End, Finding, Oracle};
use crate::queue::{Micros, SECOND};

/// Times of the simulator's calendars are minutes.
const MINUTE: u64 = 60_000;
/// By then a leader has done what was due, though others led in between.
const LATE: Micros = 25 * SECOND;

/// An election is over within this when nothing is in its way.
const ELECTED: Micros = 4 * SECOND;

/// What began by itself, by group and time.
#[derive(Debug, Default)]
pub(super) struct Calendar {
    begun: BTreeMap<(GroupName, WallTime), DrillId>,
    shown: u64,
}

impl Oracle for Calendar {
    fn name(&self) -> &'static str {
        "calendar"
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        for drill in view.ledger.drills().kept.values() {
            let Some(at) = drill.scheduled else { continue };
            let first = *self.begun.entry((drill.group.clone(), at)).or_insert(drill.id);
            if first != drill.id {
                return Err(format!("{} and {first} both began for {at}", drill.id));
            }
            if !at.0.is_multiple_of(MINUTE) {
                return Err(format!("{} began for {at}, and nothing was due then", drill.id));
            }
        }
        Ok(())
    }

    fn ended(&mut self, book: &Book, end: &End<'_>) -> Finding {
        let Some(began) = book.wall_began.filter(|_| end.rested) else { return Ok(()) };
        let due = (began.0 + end.at.saturating_sub(LATE) / 1_000) / MINUTE * MINUTE;
        let at = due.saturating_sub(began.0) * 1_000;
        let led = book.calm_since.is_some_and(|since| since + ELECTED <= at);
        end.healthy.iter().try_for_each(|view| passed_over(view, WallTime(due), led))
    }
}

/// What was due, and nobody has done or skipped. `led`: somebody led then. Nobody begins a window that is over.
fn passed_over(view: &View, due: WallTime, led: bool) -> Finding {
    let Some(cluster): Option<&Cluster> = view.cluster.as_deref() else { return Ok(()) };
    let drilled = cluster.groups.iter().filter(|(_, group)| group.drill.is_some());
    for (name, _) in drilled {
        let done = view.ledger.groups().get(name).and_then(|group| group.scheduled);
        if done.is_some_and(|done| done < due) {
            return Err(format!("the drill of {name} that was due at {due} was passed over"));
        }
    }
    let lasts = |window: &FreezeWindow| window.lasts.as_micros() >= u128::from(LATE);
    for (name, _) in cluster.freezes.iter().filter(|(_, window)| led || lasts(window)) {
        if ledger::freeze_begun(&view.ledger, name).is_some_and(|done| done < due) {
            return Err(format!("the freeze window {name} that was due at {due} was passed over"));
        }
    }
    Ok(())
}
