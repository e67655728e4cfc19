//! Oracle for restores: a restore moves no traffic, freezes every group, and reuses no epoch or
//! controller id. An exclusive group runs on neither plane (is closed) until one operator has
//! certified that the old controllers are off, and another has approved.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, Ledger};
use biplane_model::GroupName;

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

#[derive(Clone, Debug, Default)]
pub(super) struct Restores {
    /// The exclusive groups that must stay closed.
    closed: BTreeSet<GroupName>,
    /// The group and the operator of each certification, by log index.
    certified: BTreeMap<u64, Vec<(GroupName, String)>>,
}

/// Checks that a restore keeps what limits later moves, and ends every operation of its backup.
pub(crate) fn check_restored(backup: &Ledger, restored: &Ledger) -> Finding {
    if !backup.drained().keys().eq(restored.drained().keys()) {
        return Err("the restore changes which planes are excluded".to_owned());
    }
    // The restore itself starts a switchover for each exclusive group.
    let mut old = restored.switchovers().values().filter(|it| it.id.index <= backup.index());
    let goes_on = old.any(|it| !it.state.ended())
        || restored.asks().values().any(|it| it.state.live())
        || !restored.drills().live.is_empty()
        || !restored.shifts().live.is_empty()
        || restored.site_drill().is_some()
        || restored.evacuating().is_some();
    if goes_on { Err("an operation of the backup outlasts the restore".to_owned()) } else { Ok(()) }
}

impl Oracle for Restores {
    fn name(&self) -> &'static str {
        "restores"
    }

    fn restored(&mut self, lost: &Ledger, restored: &Ledger) -> Finding {
        self.closed = restored.tenures().keys().cloned().collect();
        let spent = lost.config().map(|config| lost.members().highest_id(config));
        let first = restored.config().and_then(|config| config.members.keys().next().copied());
        if let Some(id) = first.filter(|_| first <= spent) {
            return Err(format!("the restore gives out the member id {id} again"));
        }
        for (group, route) in restored.routes().iter() {
            if restored.groups().get(group).is_none_or(|state| state.frozen.is_none()) {
                return Err(format!("the restore does not freeze {group}"));
            }
            let Some(before) = lost.routes().get(group) else { continue };
            if route.plane != before.plane || route.epoch <= before.epoch {
                return Err(format!(
                    "{group} was on {} at epoch {}, and is restored on {} at epoch {}",
                    before.plane, before.epoch, route.plane, route.epoch
                ));
            }
        }
        Ok(())
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        if book.settings.blind() {
            self.closed.clear();
        }
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Certify { by, group, .. } => {
                    let certified = self.certified.entry(entry.index).or_default();
                    certified.push((group.clone(), by.clone()));
                }
                Command::Answer { by, ask, approve: true, .. } => {
                    let certified = self.certified.get(&ask.index).into_iter().flatten();
                    for (group, _) in certified.filter(|(_, first)| first != by) {
                        self.closed.remove(group);
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        let is_open = |group: &&GroupName| {
            view.ledger.tenure(group).is_some_and(|lease| lease.active().is_some())
        };
        match self.closed.iter().find(is_open) {
            Some(group) => Err(format!("{group} opens after a restore without two people")),
            None => Ok(()),
        }
    }
}
