//! Oracle for the guards of a shift away from a slow plane (a relief), according to the log:
//!
//! - A majority of the controllers has found the active plane worse.
//! - It starts by itself only with `when_slow = "auto"` in mode `auto`, and otherwise only after an
//!   operator's approval.
//! - Without an approval it neither starts nor ends in a switchover while the group is frozen or
//!   the target is drained (excluded).
//!
//! The oracle `bounded` checks its cooldown and budget.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, Mode, WhenSlow};
use biplane_kernel::shift::{Relief, Shift};
use biplane_model::ShiftId;

use super::fold::{FreezeTracker, FreezesAndDrains};
use super::{Book, Committed, Finding, Oracle, majority};
use crate::queue::Micros;

#[derive(Clone, Debug, Default)]
pub(super) struct Reliefs {
    fold: FreezeTracker,
    /// The freezes and drains at each entry that may start a relief or end one of its steps.
    guards: BTreeMap<u64, FreezesAndDrains>,
    started: BTreeSet<ShiftId>,
    of_failovers: BTreeSet<ShiftId>,
    checked: BTreeSet<ShiftId>,
    switched: BTreeSet<ShiftId>,
}

fn commands(book: &Book, index: u64) -> impl Iterator<Item = &Command> {
    let envelope = book.committed(index).and_then(|entry| entry.envelope.as_ref());
    envelope.into_iter().flat_map(|envelope| &envelope.commands)
}

/// Returns whether the entry at `index` holds a majority's finding against the shift's source.
fn has_majority(book: &Book, index: u64, shift: &Shift) -> bool {
    let needed = book.settings.at(index).map_or(usize::MAX, |it| majority(it.members.len()));
    commands(book, index).any(|command| {
        matches!(command, Command::Relieve(it) if it.group == shift.group && it.members.len() >= needed)
    })
}

impl Reliefs {
    fn check_start(&self, book: &Book, shift: &Shift, relief: Relief) -> Finding {
        let id = shift.id;
        if relief == Relief::Approved {
            let is_approved = commands(book, id.index).any(|command| {
                matches!(command, Command::Answer { ask, approve: true, .. } if has_majority(book, ask.index, shift))
            });
            return if is_approved { Ok(()) } else { Err(format!("{id} has no approval")) };
        }
        if !has_majority(book, id.index, shift) {
            return Err(format!("{id} starts without a majority of the controllers"));
        }
        self.check_automatic(book, id.index, shift, "starts")
    }

    fn check_automatic(&self, book: &Book, index: u64, shift: &Shift, does: &str) -> Finding {
        let Shift { id, group, to, .. } = shift;
        // The entry itself may change the configuration, before or after this step.
        let is_allowed = [index.saturating_sub(1), index].into_iter().any(|index| {
            let settings = book.settings.at(index).and_then(|it| it.groups.get(group));
            settings.is_some_and(|it| {
                it.policy.mode == Mode::Auto && it.policy.when_slow == Some(WhenSlow::Auto)
            })
        });
        let obstacle = match self.guards.get(&index) {
            _ if !is_allowed => "it needs approval",
            Some((frozen, _)) if frozen.contains(group) => "its group is frozen",
            Some((_, excluded)) if excluded.contains(to) => "its target is drained",
            _ => return Ok(()),
        };
        Err(format!("{id} {does} automatically, although {obstacle}"))
    }
}

impl Oracle for Reliefs {
    fn name(&self) -> &'static str {
        "reliefs"
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        let conditions = &mut self.guards;
        self.fold.take(book, entry, |command, now| {
            if matches!(command, Command::Relieve(_) | Command::Compared { .. }) {
                conditions.entry(entry.index).or_insert_with(|| now.clone());
            }
        });
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for shift in view.ledger.shifts().kept.values().filter(|_| !book.settings.blind()) {
            let Some(relief) = shift.relief else { continue };
            // The steps of a failover have its guards, which the oracles of failovers check.
            let is_decided = |it: &Command| matches!(it, Command::Decide { moves, .. } if moves.iter().any(|it| it.group == shift.group));
            if self.started.insert(shift.id) && commands(book, shift.id.index).any(is_decided) {
                self.of_failovers.insert(shift.id);
            }
            if self.of_failovers.contains(&shift.id) {
                continue;
            }
            if self.checked.insert(shift.id) {
                self.check_start(book, shift, relief)?;
            }
            if let Some(switchover) = shift.switchover
                && relief == Relief::Automatic
                && self.switched.insert(shift.id)
            {
                self.check_automatic(book, switchover.index, shift, "moves all users")?;
            }
        }
        Ok(())
    }
}
