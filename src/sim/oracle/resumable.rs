//! Oracle for guarantee P7 (resumable): a switchover continues where it stopped, across leader
//! changes. It never goes back a step or moves a group twice, and none is left unfinished when the
//! cluster is at rest. Its epoch routes to the target, and after a rollback the next epoch routes
//! to the source.
//!
//! The cluster is at rest when the faults have ended and it has finished all work in progress.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::AlarmKind;
use biplane_kernel::switchover::{State, Step, Switchover};
use biplane_model::{Epoch, GroupName, PlaneName, Route, SwitchoverId};

use super::{Book, End, Finding, Oracle};
use crate::queue::Micros;

/// The progress of each switchover.
#[derive(Clone, Debug, Default)]
pub(super) struct Resumable {
    seen: BTreeMap<SwitchoverId, (u64, State, Option<Epoch>)>,
    /// The plane of each epoch of a group, as first published.
    leads: BTreeMap<(GroupName, Epoch), PlaneName>,
    /// The routes that each node published last.
    routes: BTreeMap<usize, Arc<BTreeMap<GroupName, Route>>>,
}

/// Returns the position of a state in the life of a switchover. The rank must not decrease, unless
/// an operator moves a stuck switchover on.
const fn rank(state: State) -> u8 {
    match state {
        State::Planned => 0,
        State::Prechecking | State::Preparing | State::Paused => 1,
        State::Fencing => 2,
        State::Activating => 3,
        State::Routing => 4,
        State::Verifying => 5,
        State::Undoing => 6,
        State::Stuck => 7,
        State::Done | State::Undone | State::Overtaken => 8,
    }
}

/// Returns whether an operator can move a stuck switchover into this state.
const fn by_a_person(state: State) -> bool {
    matches!(state, State::Activating | State::Routing | State::Verifying | State::Undoing)
}

impl Resumable {
    fn note_routes(&mut self, node: usize, view: &View) {
        if self.routes.get(&node).is_some_and(|routes| Arc::ptr_eq(routes, &view.routes)) {
            return;
        }
        for (group, route) in view.routes.iter() {
            let key = (group.clone(), route.epoch);
            self.leads.entry(key).or_insert_with(|| route.plane.clone());
        }
        self.routes.insert(node, Arc::clone(&view.routes));
    }

    /// Checks that the switchover's epochs, as far as they were published, route to the planes in
    /// its record.
    fn routes_as_recorded(&self, s: &Switchover) -> Finding {
        let Some(epoch) = s.epoch else { return Ok(()) };
        let wrong = |epoch: Epoch, wanted: &PlaneName| {
            let shown = self.leads.get(&(s.group.clone(), epoch));
            let other = shown.filter(|shown| *shown != wanted)?;
            let id = s.id;
            let group = &s.group;
            Some(format!(
                "{id} is {}, and epoch {epoch} of {group} leads to {other}, not to {wanted}",
                s.state
            ))
        };
        let back = (s.state == State::Undone).then(|| wrong(epoch.next(), &s.from)).flatten();
        wrong(epoch, &s.to).or(back).map_or(Ok(()), Err)
    }
}

impl Oracle for Resumable {
    fn name(&self) -> &'static str {
        "resumable"
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        self.note_routes(node, view);
        for (id, switchover) in view.ledger.switchovers() {
            let state = switchover.state;
            let epoch = switchover.epoch;
            let first = !self.seen.contains_key(id);
            let seen = self.seen.entry(*id).or_insert((view.applied, state, epoch));
            if seen.0 > view.applied {
                // This node lags behind.
                continue;
            }
            // A database takes its lease back from a standby that was not promoted, and may give it
            // to that standby again. Neither moves the group, because no route had that epoch.
            let is_routed = |epoch| self.leads.contains_key(&(switchover.group.clone(), epoch));
            let has_returned = !seen.2.is_some_and(is_routed)
                && view.ledger.database(&switchover.group).is_some()
                && switchover.steps.iter().any(|it| it.step == Step::Undoing);
            let again = (seen.1 == State::Stuck && by_a_person(state))
                || (has_returned && seen.2.is_none() && epoch.is_some());
            if (rank(state) < rank(seen.1) && !again)
                || (rank(seen.1) == rank(State::Done) && state != seen.1)
            {
                return Err(format!("{id} went from {} to {state}", seen.1));
            }
            if seen.2.is_some() && seen.2 != epoch && !has_returned {
                return Err(format!("{id} moved its group twice"));
            }
            let news = first || seen.1 != state || seen.2 != epoch;
            *seen = (view.applied, state, epoch);
            if news {
                self.routes_as_recorded(switchover)?;
            }
        }
        Ok(())
    }

    fn ended(&mut self, _book: &Book, end: &End<'_>) -> Finding {
        if !end.rested {
            return Ok(());
        }
        for view in &end.healthy {
            // A switchover may wait for an operator: if it is paused, or if it is fencing and a
            // `Stuck` alarm is open.
            let has_alarm_for = |s: &Switchover| {
                let mut open = view.ledger.alarms_kept().open.values().map(|it| &it.condition);
                open.any(|it| it.kind == AlarmKind::Stuck && it.group.as_ref() == Some(&s.group))
            };
            let waits = |s: &Switchover| match s.state {
                State::Paused => true,
                State::Fencing => has_alarm_for(s),
                _ => false,
            };
            let mut all = view.ledger.switchovers().values();
            let lying = all.find(|s| !s.state.ended() && !waits(s));
            if let Some(lying) = lying {
                return Err(format!("{} is still {} at the end", lying.id, lying.state));
            }
        }
        Ok(())
    }
}
