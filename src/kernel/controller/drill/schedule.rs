//! Drills that begin by themselves: the leader says when it is time, and the log holds what was begun, so that no other leader
//! begins it again.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::controller::member::health::Cards;
use crate::controller::{Context, Sink, limits};
use crate::domain::{FreezeName, GroupName, MemberId, Moment, WallTime, reasons, whole_ms};
use crate::drill::RegularDrill;
use crate::ledger::{self, Cluster, Command, DRILLS_SINCE, FreezeWindow, KINDS_SINCE};
use crate::schedule::Schedule;

/// What was proposed and has not come into the log by then is proposed again.
const AGAIN: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Due {
    /// Of this configuration, after this time.
    of: (u64, WallTime),
    /// The next time; none where there is no more.
    next: Option<WallTime>,
    /// When it was proposed.
    proposed: Option<Moment>,
}

/// What a leader remembers of schedules: to read a calendar every second would cost more than it tells.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Schedules {
    groups: BTreeMap<GroupName, Due>,
    freezes: BTreeMap<FreezeName, Due>,
}

impl Schedules {
    pub(crate) fn size(&self) -> usize {
        self.groups.len() + self.freezes.len()
    }

    /// Begins what is due, and says what is skipped.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, cards: &Cards) {
        let Some(config) = cx.ledger.config().cloned() else { return };
        let regular = |name: &GroupName| config.groups.get(name)?.drill.as_ref();
        self.groups.retain(|name, _| regular(name).is_some());
        self.freezes.retain(|name, _| config.freezes.contains_key(name));
        if cx.ledger.ruleset() >= KINDS_SINCE {
            for (name, window) in &config.freezes {
                let begun = self.freeze_due(cx, cards, name, window, &config);
                begun.into_iter().for_each(|command| out.propose(command));
            }
        }
        if cx.ledger.ruleset() < DRILLS_SINCE || !clocks_agree(cx, cards, &config) {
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

    /// Whether a group that this one is tied to is drilled, or about to be: its turn comes after that.
    fn waits_its_turn(&self, cx: &Context, group: &GroupName) -> bool {
        let proposed = |due: &Due| due.proposed.is_some_and(|at| cx.now.since(at) < AGAIN);
        let due = self.groups.iter().filter(|(_, due)| proposed(due));
        let mut live = cx.ledger.drills().live.keys().chain(due.map(|(name, _)| name));
        live.any(|other| other != group && ledger::depend(&cx.ledger, group, other))
    }

    fn freeze_due(
        &mut self,
        cx: &Context,
        cards: &Cards,
        name: &FreezeName,
        window: &FreezeWindow,
        config: &Cluster,
    ) -> Option<Command> {
        let done = ledger::freeze_begun(&cx.ledger, name)?;
        let of = (cx.ledger.config_version(), done);
        let (now, wall) = (cx.now, cx.wall_now());
        if self.freezes.get(name).is_none_or(|due| due.of != of) {
            // Those that are over already are passed over.
            let lasts = whole_ms(window.lasts);
            let after = done.max(WallTime(wall.0.saturating_sub(lasts)));
            let next = Schedule::read(&window.when).ok().and_then(|schedule| schedule.next(after));
            let due = Due { of, next, proposed: None };
            self.freezes.insert(name.clone(), due);
        }
        // One that began while this clock was behind is found by those that are right.
        let at = self.freezes.get(name)?.next?;
        if !is_reached(cx, cards, at, config) {
            return None;
        }
        let due = self.freezes.get_mut(name)?;
        if due.proposed.is_some_and(|proposed| now.since(proposed) < AGAIN) {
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
        let (now, wall) = (cx.now, cx.wall_now());
        let known = self.groups.get(group).filter(|due| due.of == of);
        if known.is_none() {
            let next = Schedule::read(&drill.when).ok().and_then(|schedule| schedule.next(done));
            let due = Due { of, next, proposed: None };
            self.groups.insert(group.clone(), due);
        }
        let at = self.groups.get(group)?.next.filter(|at| *at <= wall)?;
        let late = whole_ms(drill.late);
        let in_time = wall.0 - at.0 <= late;
        let waits = in_time && self.waits_its_turn(cx, group);
        let due = self.groups.get_mut(group)?;
        if waits || due.proposed.is_some_and(|proposed| now.since(proposed) < AGAIN) {
            return None;
        }
        due.proposed = Some(now);
        let schedule = Schedule::read(&drill.when).ok()?;
        let group = group.clone();
        if !in_time {
            let skip = Some(reasons::drill_start_missed(&schedule.local(at), &drill.late));
            // Whatever else was due until then is as late.
            return Some(Command::Scheduled { group, at: WallTime(wall.0 - late), skip });
        }
        let skip = schedule.barred(at);
        Some(Command::Scheduled { group, at, skip })
    }
}

/// A clock that is wrong would begin drills at the wrong time, and have the right one taken for over.
fn clocks_agree(cx: &Context, cards: &Cards, config: &Cluster) -> bool {
    let cards = cards.shown(cx);
    let near = |id| {
        let card = cards.get(id);
        card.is_some_and(|card| card.clock_least_ms.unsigned_abs() <= limits::SCHEDULE_CLOCKS_MS)
    };
    config.voting().reached(config.members.keys().filter(|id| near(*id)).count())
}

/// Whether it is this late by the clocks of most members, whatever this one's says.
fn is_reached(cx: &Context, cards: &Cards, at: WallTime, config: &Cluster) -> bool {
    let (wall, cards) = (cx.wall_now(), cards.shown(cx));
    let by = |id: &MemberId| {
        let ahead = cards.get(id).map(|card| card.clock_least_ms);
        ahead.is_some_and(|ahead| wall.0.saturating_add_signed(ahead) >= at.0)
    };
    config.voting().reached(config.members.keys().filter(|id| by(id)).count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    fn proposed(after: Duration, other_clock_ms: u64) -> Vec<Command> {
        let mut f = Fixture::new(regular("15 22 * * *", Vec::new()));
        let (mut schedules, mut cards) = (Schedules::default(), Cards::default());
        f.pass(after);
        cards.on_card(&f.cx, &mut f.out, MemberId(2), f.cx.wall_now().0 + other_clock_ms, 0);
        schedules.watch(&f.cx, &mut f.out, &cards);
        schedules.watch(&f.cx, &mut f.out, &cards);
        f.out.take_batch()
    }

    /// The fixture's clock starts at 22:13:20.
    const DUE: Duration = Duration::from_secs(100);

    #[test]
    fn a_drill_is_proposed_once_when_due_and_skipped_when_late() {
        assert_eq!(proposed(DUE - MS, 0), []);
        assert!(matches!(proposed(DUE, 0)[..], [Command::Scheduled { skip: None, .. }]));
        assert!(matches!(proposed(DUE * 2, 0)[..], [Command::Scheduled { skip: Some(_), .. }]));
    }

    #[test]
    fn no_drill_begins_by_a_clock_that_the_majority_does_not_share() {
        assert_eq!(proposed(DUE, limits::SCHEDULE_CLOCKS_MS + 1), []);
    }
}
