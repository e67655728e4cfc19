//! P5, done once: what an operator asked for is done once, however often the client, or the node that took it, said
//! it; and a refusal means that nothing was done.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::domain::SwitchoverId;
use biplane_kernel::ledger::FAILBACK;
use biplane_kernel::switchover::Kind;

use super::{Book, End, Finding, Oracle};
use crate::client::{Heard, Wish};
use crate::queue::Micros;

/// Which switchover each request made. Requests are named by the reasons that clients give.
#[derive(Debug, Default)]
pub(super) struct Once {
    made: BTreeMap<String, SwitchoverId>,
    seen: BTreeSet<SwitchoverId>,
}

impl Oracle for Once {
    fn name(&self) -> &'static str {
        "once"
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        for (id, switchover) in view.ledger.switchovers().iter().rev() {
            if !self.seen.insert(*id) {
                break;
            }
            // Drills and shifts move by themselves, and try again where they cannot.
            let asked = matches!(switchover.kind, Kind::Planned | Kind::Forced);
            let by_itself = switchover.drill.is_some()
                || switchover.shift.is_some()
                || switchover.evacuation.is_some()
                || switchover.by == FAILBACK
                || switchover.by.legacy() == "restore";
            if !asked || by_itself {
                continue;
            }
            let first = *self.made.entry(switchover.cause.to_string()).or_insert(*id);
            if first != *id {
                return Err(format!("{} was carried out as {first} and as {id}", switchover.cause));
            }
        }
        Ok(())
    }

    fn ended(&mut self, _book: &Book, end: &End<'_>) -> Finding {
        // A request that was asked again, or came again, may be refused one time and stand by the other.
        let refused = end.history.iter().filter(|op| {
            op.tries == 1
                && !op.doubled
                && op.heard == Some(Heard::Refused)
                && matches!(op.wish, Wish::Switch { .. })
        });
        for op in refused {
            if let Some(id) = self.made.get(&op.reason()) {
                return Err(format!("request {} was refused, and carried out as {id}", op.serial));
            }
        }
        Ok(())
    }
}
