//! Oracle for guarantee P8 (explained): the record of each switchover states who decided it, why,
//! under which configuration, and the result of each condition (guard). A finished switchover also
//! records its outcome.

use std::collections::BTreeSet;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Mode;
use biplane_kernel::switchover::{Kind, Switchover};
use biplane_model::SwitchoverId;

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The switchovers already checked.
#[derive(Clone, Debug, Default)]
pub(super) struct Explained {
    seen: BTreeSet<SwitchoverId>,
    /// Those in `seen` that have not ended.
    live: BTreeSet<SwitchoverId>,
}

/// Describes what the record of a decision lacks, or where it contradicts the log.
fn record_defect(book: &Book, s: &Switchover) -> Option<String> {
    let by_quorum = matches!(s.kind, Kind::Automatic | Kind::Approved);
    if s.by.is_empty() || s.cause.is_empty() {
        return Some("does not say who made it and why".to_owned());
    }
    if by_quorum && (s.question.is_none() || s.ballots.is_empty()) {
        return Some("does not say by which question and ballots".to_owned());
    }
    let Some(conditions) = &s.guards else {
        return Some("does not say what the guards said".to_owned());
    };
    let (number, in_force) = book.decided_by(s)?;
    let policy = &in_force.groups.get(&s.group)?.policy;
    let mode = policy.mode.as_str();
    // If the drill requirement (`license`) is not met, or the evidence of users' errors is weak, the
    // mode falls back to `ask`.
    let asks = (policy.license.is_some() || policy.max_errors.is_some())
        && conditions.mode == Mode::Ask.as_str();
    if conditions.config != number || !(conditions.mode == mode || asks) {
        return Some(format!(
            "says that it was made by configuration {} in mode {}, and the log says {number} and {mode}",
            conditions.config, conditions.mode
        ));
    }
    // An operator's approval overrides freezes and drains, but not the health votes.
    let free =
        s.kind == Kind::Approved || (conditions.frozen.is_none() && conditions.drained.is_none());
    if by_quorum && !(conditions.source_out && conditions.target_good && free) {
        return Some(format!("was made though its own guards spoke against it: {conditions:?}"));
    }
    None
}

impl Oracle for Explained {
    fn name(&self) -> &'static str {
        "explained"
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        let switchovers = view.ledger.switchovers();
        for (id, switchover) in switchovers.iter().rev() {
            if !self.seen.insert(*id) {
                break;
            }
            if let Some(what) = record_defect(book, switchover) {
                return Err(format!("the record of {id} {what}"));
            }
            self.live.insert(*id);
        }
        let ended = |id: &SwitchoverId| {
            let switchover = switchovers.get(id);
            switchover.filter(|switchover| switchover.state.ended()).cloned()
        };
        let over: Vec<_> = self.live.iter().filter_map(ended).collect();
        for switchover in over {
            self.live.remove(&switchover.id);
            if switchover.outcome.is_empty() {
                return Err(format!("the record of {} does not say how it ended", switchover.id));
            }
        }
        Ok(())
    }
}
