//! Oracle for schedules: scheduled drills and freeze windows begin on time across leader changes.
//! Each scheduled time starts at most one drill, and none is missed.

use std::collections::BTreeMap;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Command, FreezeWindow};
use biplane_model::{DrillId, GroupName, WallTime};

use super::{Book, Committed, End, Finding, Oracle};
use crate::queue::{Micros, SECOND};

/// One minute in milliseconds. All simulated schedules fire on whole minutes.
const MINUTE: u64 = 60_000;
/// Time within which a leader must have handled a due event, even across leader changes.
const MAX_LATENESS: Micros = 25 * SECOND;

/// Maximum duration of an election without faults.
const MAX_ELECTION_TIME: Micros = 4 * SECOND;

/// The drill that was started for each group and scheduled time.
#[derive(Clone, Debug, Default)]
pub(super) struct Calendar {
    begun: BTreeMap<(GroupName, WallTime), DrillId>,
    shown: u64,
    /// The index of the last entry that set the cluster time back.
    rewound_at: u64,
}

impl Oracle for Calendar {
    fn name(&self) -> &'static str {
        "calendar"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        // After the cluster time was set back, drills scheduled for later times may start again.
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::RewindTime { to } = command {
                self.rewound_at = entry.index;
                self.begun.retain(|(_, at), _| at <= to);
            }
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        for drill in view.ledger.drills().kept.values() {
            let Some(at) = drill.scheduled.filter(|_| drill.id.index >= self.rewound_at) else {
                continue;
            };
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
        let due = (began.0 + end.at.saturating_sub(MAX_LATENESS) / 1_000) / MINUTE * MINUTE;
        let at = due.saturating_sub(began.0) * 1_000;
        let led = book.calm_since.is_some_and(|since| since + MAX_ELECTION_TIME <= at);
        end.healthy.iter().try_for_each(|view| check_none_missed(view, WallTime(due), led))
    }
}

/// Fails if a drill or freeze window that was due has been neither started nor skipped.
///
/// `led` is true if the cluster had a leader at that time. Otherwise short windows are exempt,
/// because a window that is already over is not started.
fn check_none_missed(view: &View, due: WallTime, led: bool) -> Finding {
    let Some(cluster): Option<&Cluster> = view.cluster.as_deref() else { return Ok(()) };
    let drilled = cluster.groups.iter().filter(|(_, group)| group.drill.is_some());
    for (name, _) in drilled {
        let done = view.ledger.groups().get(name).and_then(|group| group.scheduled);
        if done.is_some_and(|done| done < due) {
            return Err(format!("the drill of {name} that was due at {due} was passed over"));
        }
    }
    let lasts = |window: &FreezeWindow| window.lasts.as_micros() >= u128::from(MAX_LATENESS);
    for (name, _) in cluster.freezes.iter().filter(|(_, window)| led || lasts(window)) {
        if view.ledger.freeze_begun(name).is_some_and(|done| done < due) {
            return Err(format!("the freeze window {name} that was due at {due} was passed over"));
        }
    }
    Ok(())
}
