//! Oracle for the route table: a node's table changes only together with its revision, which
//! grows. Watchers get a change only when the revision changes, so gateways would miss any other.

use std::collections::BTreeMap;

use biplane_kernel::controller::{RouteTable, View};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The last route table of each node, with the log index that it is from.
#[derive(Clone, Debug, Default)]
pub(super) struct Revisions(BTreeMap<usize, (u64, RouteTable)>);

impl Oracle for Revisions {
    fn name(&self) -> &'static str {
        "revisions"
    }

    fn disk_changed(&mut self, node: usize) -> Finding {
        self.0.remove(&node);
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        if self.0.get(&node).is_some_and(|(index, _)| *index >= view.applied) {
            return Ok(());
        }
        let table = view.route_table();
        if let Some((_, before)) = self.0.get(&node)
            && table.revision <= before.revision
            && table != *before
        {
            return Err(format!(
                "the route table of node {} changed at entry {}, and its revision went from {} to {}",
                node + 1,
                view.applied,
                before.revision,
                table.revision
            ));
        }
        self.0.insert(node, (view.applied, table));
        Ok(())
    }
}
