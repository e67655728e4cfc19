//! Oracle for waits: each wait of a long operation ends in the time that the configuration gives
//! it, or an alarm calls for a person. The checks at the end of a run miss a timeout that never
//! fires, because the operation goes on once the faults have ended.
//!
//! Waits are timed on the leader's own clock, from when it first showed them. A wait is overdue only
//! if the leader has nothing left to commit, so a slow disk or network is no violation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::{View, limits};
use biplane_kernel::drill;
use biplane_kernel::ledger::limits::RETURN_WITHIN;
use biplane_kernel::ledger::{AlarmKind, Evidence, Ledger};
use biplane_kernel::shift::{self, Shift};
use biplane_kernel::switchover::{State, Switchover};
use biplane_model::{LedgerTime, Moment};

use super::{Book, Finding, Oracle};
use crate::cluster::APPLICATION_START;
use crate::queue::{Micros, SECOND};
use crate::troubles::Trouble;

/// The time for a step that is due: a tick of the log, and a proposal that is lost once.
const SLACK: Duration = Duration::from_secs(3);
/// An overdue wait must be seen twice, this far apart, because the leader may just have woken up.
const CONFIRMED_AFTER: Duration = Duration::from_secs(1);

/// The time for which controllers allow for a slow write or for pauses.
const SLOWNESS_KEPT: Micros = 10 * SECOND;

/// A wait, as its description and how long it may still take.
type Wait = (String, Duration);

/// The deadline of a wait on the leader's clock.
#[derive(Clone, Copy, Debug)]
struct Deadline {
    due: Moment,
    /// When an idle leader first showed the wait after its deadline.
    missed: Option<Moment>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Overdue {
    /// The term and the configuration version of the deadlines. A change of either restarts timers.
    timed_in: (u64, u64),
    /// The log index at which the waits were listed.
    applied: u64,
    deadlines: BTreeMap<String, Deadline>,
}

/// Returns how long a switchover may stay in its state, or `None` if it waits for a person.
fn limit_of(ledger: &Ledger, s: &Switchover) -> Option<Duration> {
    let config = ledger.config()?;
    let group = config.groups.get(&s.group)?;
    // A round that is open already, the switchover's own, and one more after a wait for paths.
    let votes = config.timing.question_window * 3 + limits::PATHS_RECHECKED;
    match (s.state, ledger.tenure(&s.group)) {
        (State::Planned | State::Routing, _) | (State::Undoing, None) => Some(Duration::ZERO),
        (State::Prechecking, _) => ledger.waking(&s.group).is_none().then_some(votes),
        (State::Preparing, _) => {
            Some(group.hooks.before.as_ref()?.timeout * 2 + limits::RECEIPT_LOST)
        }
        (State::Fencing | State::Undoing, Some(lease)) => {
            let mut alarms = ledger.alarms_kept().open.values().map(|alarm| &alarm.condition);
            let is_reported =
                alarms.any(|it| it.kind == AlarmKind::Stuck && it.group.as_ref() == Some(&s.group));
            let database = ledger.database(&s.group).map(|(settings, _)| settings.all_within());
            let catch_up = database.or_else(|| Some(group.hooks.replication.as_ref()?.within));
            (!is_reported).then(|| lease.wait() + votes + catch_up.unwrap_or_default())
        }
        (State::Activating, _) => {
            let has_units = ledger.database(&s.group).is_some_and(|(it, _)| !it.others.is_empty());
            Some(
                group.exclusive?.start + if has_units { APPLICATION_START } else { Duration::ZERO },
            )
        }
        (State::Verifying, _) => Some(config.timing.verify_timeout),
        _ => None,
    }
}

/// Returns when the step of a shift must end. The oracle `reliefs` judges a shift away from a slow
/// plane, whose steps depend on its users.
fn end_of_step(it: &Shift, is_held: bool) -> Option<LedgerTime> {
    match it.state {
        shift::State::Returning => it.until,
        // A step is extended while too few users have come.
        shift::State::Comparing if !is_held && it.relief.is_none() => {
            Some(it.until? + Duration::from_millis(it.bake_ms) * (shift::limits::BAKES - 1))
        }
        _ => None,
    }
}

/// Returns the waits in progress. A description changes whenever its wait begins again.
fn waits(ledger: &Ledger) -> Vec<Wait> {
    let until = |what: String, at: LedgerTime| -> Wait {
        let left = Duration::from_millis(at.0.saturating_sub(ledger.time().0));
        (format!("{what}, which should end at {} ms of ledger time,", at.0), left)
    };
    let mut waits = Vec::new();
    for (group, state) in ledger.groups() {
        if let Some(s) = state.switchover.and_then(|id| ledger.switchovers().get(&id)) {
            let what = || format!("the state `{}` of {} (step {})", s.state, s.id, s.steps.len());
            waits.extend(limit_of(ledger, s).map(|limit| (what(), limit)));
        }
        let waking = ledger.waking(group);
        waits.extend(waking.map(|it| until(format!("the waking of {group}"), it.until)));
        let freeze = state.frozen_by.as_ref().and_then(|it| it.until);
        waits.extend(freeze.map(|at| until(format!("the freeze of {group}"), at)));
        // A frozen group stays where it is, and a database waits for its standby first.
        let stays = |it: &&Arc<drill::Drill>| {
            it.state == drill::State::Away && it.data.is_none() && state.frozen.is_none()
        };
        let drill = ledger.drills().running_for(group).filter(stays);
        // The oracle `timely` knows when a return has no reason to wait.
        let patience = RETURN_WITHIN + limits::DWELL_TICK;
        waits
            .extend(drill.and_then(|it| {
                Some(until(format!("the stay of {}", it.id), it.until? + patience))
            }));
        // A switchover takes over from a shift.
        let leads = |it: &&Arc<Shift>| state.switchover.is_none_or(|last| last.index < it.id.index);
        if let Some(it) = ledger.shifts().running_for(group).filter(leads) {
            // A shift whose target is down waits only if the other plane has failed too.
            let fails = |plane| ledger.sum(group, plane, Evidence::Reports).fails();
            let end = end_of_step(it, state.frozen.is_some() || (0..2).all(fails));
            waits.extend(end.map(|at| until(format!("the step of {}", it.id), at)));
        }
    }
    for (plane, drain) in ledger.drains() {
        waits.extend(drain.until.map(|at| until(format!("the exclusion of {plane}"), at)));
    }
    let asks = ledger.asks().values().filter(|ask| ask.state.live());
    waits.extend(asks.map(|ask| until(format!("the request {}", ask.id), ask.until)));
    waits
}

impl Oracle for Overdue {
    fn name(&self) -> &'static str {
        "overdue"
    }

    fn published(&mut self, book: &Book, at: Micros, node: usize, view: &View) -> Finding {
        if view.leader != Some(view.member) || view.term < self.timed_in.0 {
            return Ok(());
        }
        let now = view.made;
        let timed_in = (view.term, view.ledger.config_version());
        // Slow controllers have longer timeouts.
        let is_slow = book.troubles.any_since(at.saturating_sub(SLOWNESS_KEPT), |it| {
            matches!(it, Trouble::Disk | Trouble::ControllerPaused)
        });
        if timed_in != self.timed_in || is_slow {
            *self = Self { timed_in, ..Self::default() };
        }
        if view.applied != self.applied {
            self.applied = view.applied;
            let known = std::mem::take(&mut self.deadlines);
            for (what, limit) in waits(&view.ledger) {
                let new = Deadline { due: now + limit + SLACK, missed: None };
                let deadline = known.get(&what).copied().unwrap_or(new);
                self.deadlines.insert(what, deadline);
            }
        }
        if !view.in_quorum || book.nodes[node].ordered.at(view.applied + 1).is_some() {
            return Ok(());
        }
        for (what, deadline) in self.deadlines.iter_mut().filter(|(_, it)| it.due < now) {
            if now.since(*deadline.missed.get_or_insert(now)) >= CONFIRMED_AFTER {
                let late = now.since(deadline.due) + SLACK;
                return Err(format!("{what} lasts {} ms longer than it may", late.as_millis()));
            }
        }
        Ok(())
    }
}
