//! Oracle for freezes and drains (exclusions of a plane as a target): at every index they match the
//! log, with each request applied once and in log order.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, RequestKey};
use biplane_model::PlaneName;

use super::fold::{FreezeTracker, FreezesAndDrains};
use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// The freezes and drains that the log implies at each index.
#[derive(Clone, Debug, Default)]
pub(super) struct Guards {
    fold: FreezeTracker,
    /// True once the oracle has missed an entry because every log had compacted it. Nothing can be
    /// checked after that.
    blind: bool,
    /// The state after each entry that changed it, and the planes for which an evacuation was
    /// requested. An evacuation drains its plane only if it starts, so those planes are not
    /// compared.
    after: BTreeMap<u64, (FreezesAndDrains, BTreeSet<PlaneName>)>,
    left: BTreeSet<PlaneName>,
    /// The drain requests already applied. A request may be logged again, and then has no effect.
    done: BTreeSet<RequestKey>,
    /// The index up to which each node has been compared.
    compared: BTreeMap<usize, u64>,
}

impl Oracle for Guards {
    fn name(&self) -> &'static str {
        "guards"
    }

    fn started(&mut self, _book: &Book, node: usize) -> Finding {
        self.compared.remove(&node);
        Ok(())
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        self.blind |= entry.term == 0;
        if entry.envelope.is_none() {
            return Ok(());
        }
        let before = (self.fold.now.clone(), self.left.clone());
        let left = &mut self.left;
        let done = &mut self.done;
        self.fold.take(book, entry, |command, _| match command {
            Command::Evacuate(it) => {
                left.insert(it.plane.clone());
            }
            Command::Drain { plane, request, .. } if done.insert(*request) => {
                left.remove(plane);
            }
            _ => {}
        });
        let after = (self.fold.now.clone(), self.left.clone());
        if before != after {
            self.after.insert(entry.index, after);
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        let before = self.compared.insert(node, view.applied);
        if self.blind || before.is_some_and(|before| before >= view.applied) {
            return Ok(());
        }
        let none = Default::default();
        let last = self.after.range(..=view.applied).next_back();
        let (claimed, left) = last.map_or(&none, |(_, claimed)| claimed);
        for (group, state) in view.ledger.groups() {
            if state.frozen.is_some() != claimed.0.contains(group) {
                return Err(format!(
                    "node {} shows {group} {} at index {}, and the log says otherwise",
                    node + 1,
                    if state.frozen.is_some() { "frozen" } else { "thawed" },
                    view.applied
                ));
            }
        }
        let excluded = view.ledger.drained();
        let known = |plane: &&PlaneName| !left.contains(*plane);
        if !excluded.keys().filter(known).eq(claimed.1.iter().filter(known)) {
            return Err(format!(
                "node {} shows {:?} drained at index {}, and the log says {:?}",
                node + 1,
                excluded.keys(),
                view.applied,
                claimed.1
            ));
        }
        Ok(())
    }
}
