//! Starts scheduled drills and freeze windows (scheduled freezes). The leader proposes each one
//! when it is due. The log records it, so that a later leader does not start it again.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{FreezeName, GroupName, Moment, WallTime, reasons, whole_ms};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, Sink, limits};
use crate::drill::RegularDrill;
use crate::ledger::{Command, FreezeWindow};
use crate::schedule::Schedule;

/// Time after which a scheduled drill or freeze window is proposed again if it has not reached the
/// log.
const REPROPOSE_AFTER: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct NextOccurrence {
    /// The cache key: the configuration version and the last scheduled time that was handled.
    of: (u64, WallTime),
    /// The next scheduled time, or `None` if there is none.
    next: Option<WallTime>,
    /// When the occurrence was last proposed.
    proposed: Option<Moment>,
}

/// The leader's cache of next scheduled times. Evaluating every calendar each second would be too
/// costly.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Schedules {
    groups: BTreeMap<GroupName, NextOccurrence>,
    freezes: BTreeMap<FreezeName, NextOccurrence>,
    /// The cluster time of the last check.
    #[serde(default)]
    checked: WallTime,
}

impl Schedules {
    pub(crate) fn size(&self) -> usize {
        self.groups.len() + self.freezes.len()
    }

    /// Proposes the drills and freeze windows that are due, including those that must be logged as
    /// skipped.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink) {
        let Some(config) = cx.ledger.config().cloned() else { return };
        let Some(wall) = cx.cluster_time() else { return };
        // If the time went back, the cached next start of a freeze window may skip earlier ones.
        if std::mem::replace(&mut self.checked, wall) > wall {
            self.freezes.clear();
        }
        let regular = |name: &GroupName| config.groups.get(name)?.drill.as_ref();
        self.groups.retain(|name, _| regular(name).is_some());
        self.freezes.retain(|name, _| config.freezes.contains_key(name));
        for (name, window) in &config.freezes {
            let begun = self.freeze_due(cx, name, window);
            begun.into_iter().for_each(|command| out.propose(command));
        }
        // A drill moves users, so unlike a freeze it waits while the controllers' clocks disagree.
        if !cx.clocks_agree_within(limits::SCHEDULE_CLOCKS_MS) {
            return;
        }
        for name in config.groups.keys() {
            if let Some(drill) = regular(name)
                && let Some(command) = self.due_by_schedule(cx, name, drill)
            {
                out.propose(command);
            }
        }
    }

    /// Returns whether a group tied to this one by a dependency has a running or just proposed
    /// drill, or a whole plane has. It must finish first.
    fn waits_its_turn(&self, cx: &Context, group: &GroupName) -> bool {
        let proposed = |due: &NextOccurrence| {
            due.proposed.is_some_and(|at| cx.now.since(at) < REPROPOSE_AFTER)
        };
        let due = self.groups.iter().filter(|(_, due)| proposed(due));
        let mut live = cx.ledger.drills().live.keys().chain(due.map(|(name, _)| name));
        cx.ledger.site_drill().is_some()
            || live.any(|other| other != group && cx.ledger.depend(group, other))
    }

    fn freeze_due(
        &mut self,
        cx: &Context,
        name: &FreezeName,
        window: &FreezeWindow,
    ) -> Option<Command> {
        let done = cx.ledger.freeze_begun(name)?;
        let of = (cx.ledger.config_version(), done);
        let now = cx.now;
        let wall = cx.wall_now();
        if self.freezes.get(name).is_none_or(|due| due.of != of) {
            // Skip windows that have already ended.
            let lasts = whole_ms(window.lasts);
            let after = done.max(WallTime(wall.0.saturating_sub(lasts)));
            let next = Schedule::read(&window.when).ok().and_then(|schedule| schedule.next(after));
            let due = NextOccurrence { of, next, proposed: None };
            self.freezes.insert(name.clone(), due);
        }
        let at = self.freezes.get(name)?.next.filter(|at| *at <= wall)?;
        let due = self.freezes.get_mut(name)?;
        if due.proposed.is_some_and(|proposed| now.since(proposed) < REPROPOSE_AFTER) {
            return None;
        }
        due.proposed = Some(now);
        let barred = Schedule::read(&window.when).ok()?.barred(at).is_some();
        let lasts = whole_ms(window.lasts);
        let left_ms = if barred { 0 } else { (at.0.saturating_add(lasts)).saturating_sub(wall.0) };
        Some(Command::FreezeWindow { name: name.clone(), at, left_ms })
    }

    fn due_by_schedule(
        &mut self,
        cx: &Context,
        group: &GroupName,
        drill: &RegularDrill,
    ) -> Option<Command> {
        let done = cx.ledger.groups().get(group)?.scheduled?;
        let of = (cx.ledger.config_version(), done);
        let now = cx.now;
        let wall = cx.wall_now();
        let known = self.groups.get(group).filter(|due| due.of == of);
        if known.is_none() {
            let next = Schedule::read(&drill.when).ok().and_then(|schedule| schedule.next(done));
            let due = NextOccurrence { of, next, proposed: None };
            self.groups.insert(group.clone(), due);
        }
        let at = self.groups.get(group)?.next.filter(|at| *at <= wall)?;
        let late = whole_ms(drill.late);
        let in_time = wall.0 - at.0 <= late;
        let waits = in_time && self.waits_its_turn(cx, group);
        let due = self.groups.get_mut(group)?;
        if waits || due.proposed.is_some_and(|proposed| now.since(proposed) < REPROPOSE_AFTER) {
            return None;
        }
        due.proposed = Some(now);
        let schedule = Schedule::read(&drill.when).ok()?;
        let group = group.clone();
        if !in_time {
            let skip = Some(reasons::drill_start_missed(&schedule.local(at), &drill.late));
            // Any other drill due up to that time is also too late, so skip them all at once.
            return Some(Command::Scheduled { group, at: WallTime(wall.0 - late), skip });
        }
        let skip = schedule.barred(at);
        Some(Command::Scheduled { group, at, skip })
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::MemberId;

    use super::*;
    use crate::controller::tests::fixture::*;

    fn proposed(after: Duration, other_clock_ms: u64) -> Vec<Command> {
        let mut f = Fixture::new(with_scheduled_drill("15 22 * * *", Vec::new()));
        let mut schedules = Schedules::default();
        f.pass(after);
        f.cx.on_clock_of(MemberId(2), WallTime(f.cx.wall_now().0 + other_clock_ms));
        schedules.watch(&f.cx, &mut f.out);
        schedules.watch(&f.cx, &mut f.out);
        f.out.take_batch()
    }

    /// The fixture's clock starts at 22:13:20.
    const DUE: Duration = Duration::from_secs(100);

    #[test]
    fn drill_is_proposed_once_when_due_and_skipped_when_late() {
        assert_eq!(proposed(DUE - MS, 0), []);
        assert!(matches!(proposed(DUE, 0)[..], [Command::Scheduled { skip: None, .. }]));
        assert!(matches!(proposed(DUE * 2, 0)[..], [Command::Scheduled { skip: Some(_), .. }]));
    }

    #[test]
    fn no_drill_starts_if_majority_disagrees_with_clock() {
        assert_eq!(proposed(DUE, limits::SCHEDULE_CLOCKS_MS + 1), []);
    }
}
