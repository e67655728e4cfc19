//! Freezes and drains are what the log says, at every index: each request done once, in the log's order.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::domain::PlaneName;
use biplane_kernel::ledger::{Command, RequestKey};

use super::fold::{Fold, Guarded};
use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// What the log says, as of each index.
#[derive(Debug, Default)]
pub(super) struct Guards {
    fold: Fold,
    /// An entry that no log shows any more was never seen here: nothing can be said from then on.
    blind: bool,
    /// As of each index that changed something; and planes that somebody wanted to be left by all, which drains them where that began.
    after: BTreeMap<u64, (Guarded, BTreeSet<PlaneName>)>,
    left: BTreeSet<PlaneName>,
    /// Drains that were carried out: the same request may be logged again, and then does nothing.
    done: BTreeSet<RequestKey>,
    /// Up to which index each node was compared.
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
        let (left, done) = (&mut self.left, &mut self.done);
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
        let (said, left) = last.map_or(&none, |(_, said)| said);
        for (group, state) in view.ledger.groups() {
            if state.frozen.is_some() != said.0.contains(group) {
                return Err(format!(
                    "node {} shows {group} {} at index {}, and the log says otherwise",
                    node + 1,
                    if state.frozen.is_some() { "frozen" } else { "thawed" },
                    view.applied
                ));
            }
        }
        let drained = view.ledger.drained();
        let known = |plane: &&PlaneName| !left.contains(*plane);
        if !drained.keys().filter(known).eq(said.1.iter().filter(known)) {
            return Err(format!(
                "node {} shows {:?} drained at index {}, and the log says {:?}",
                node + 1,
                drained.keys(),
                view.applied,
                said.1
            ));
        }
        Ok(())
    }
}
