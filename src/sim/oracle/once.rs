//! Oracle for guarantee P5 (done once): an operator's request takes effect once, however often the
//! client or the receiving node resends it. A refused request has no effect.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::FAILBACK;
use biplane_kernel::switchover::Kind;
use biplane_model::SwitchoverId;

use super::review::is_way_back;
use super::{Book, End, Finding, Oracle};
use crate::client::{ClientOperation, ClientResponse};
use crate::queue::Micros;

/// The switchover that each request started. A request is identified by its reason text.
#[derive(Clone, Debug, Default)]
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
            // Skip the switchovers that drills, shifts, evacuations, failbacks and restores start.
            // Several of them may have the same reason text.
            let asked = matches!(switchover.kind, Kind::Planned | Kind::Forced);
            let by_itself = switchover.drill.is_some()
                || switchover.shift.is_some()
                || switchover.evacuation.is_some()
                || is_way_back(switchover)
                || switchover.by == FAILBACK
                || switchover.is_of_follower()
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
        // Skip retried and duplicated requests: one copy may be refused while another is accepted.
        let refused = end.history.iter().filter(|op| {
            op.tries == 1
                && !op.doubled
                && op.heard == Some(ClientResponse::Refused)
                && matches!(op.wish, ClientOperation::Switch { .. })
        });
        for op in refused {
            if let Some(id) = self.made.get(&op.reason()) {
                return Err(format!("request {} was refused, and carried out as {id}", op.serial));
            }
        }
        Ok(())
    }
}
