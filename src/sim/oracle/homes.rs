//! Oracle for failbacks and the pace of evacuations. An evacuation moves no more groups at once
//! than requested. A group fails back only after a failover and after the delay of its policy, and
//! only a limited number of groups fail back at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::FAILBACK;
use biplane_kernel::ledger::is_take_back;
use biplane_kernel::ledger::limits::FAILBACK_SHARE;
use biplane_kernel::switchover::Switchover;
use biplane_model::SwitchoverId;

use super::review::is_move;
use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The failbacks already checked.
#[derive(Clone, Debug, Default)]
pub(super) struct Failbacks(BTreeSet<SwitchoverId>);

impl Oracle for Failbacks {
    fn name(&self) -> &'static str {
        "homes"
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        let all = view.ledger.switchovers();
        let home = |s: &&Arc<Switchover>| s.by == FAILBACK && !is_take_back(s);
        let going = all.values().filter(home).filter(|s| !s.state.ended()).count();
        if going > 1 + view.routes.len() / FAILBACK_SHARE {
            return Err(format!("{going} groups go home at once"));
        }
        for it in view.ledger.evacuations().values() {
            if it.moving.len() > usize::try_from(it.at_once).unwrap_or(usize::MAX) {
                return Err(format!("{} moves {} groups at once", it.id, it.moving.len()));
            }
        }
        for s in all.values().filter(home) {
            if self.0.insert(s.id) {
                follows_an_outage(book, view, s)?;
            }
        }
        Ok(())
    }
}

/// Checks that the group's previous move was a failover based on health votes, and that the
/// failback delay has passed since.
fn follows_an_outage(book: &Book, view: &View, home: &Switchover) -> Finding {
    let before = view.ledger.switchovers().range(..home.id).rev().map(|(_, s)| s);
    let same = |group| book.settings.first_name(group) == book.settings.first_name(&home.group);
    let moved = |s: &&Arc<Switchover>| is_move(&view.ledger, s) && s.by != FAILBACK;
    let mut before = before.filter(|s| same(&s.group)).filter(moved);
    // The earlier record may have been pruned.
    let Some(last) = before.next() else { return Ok(()) };
    if !last.kind.by_ballots() || last.to != home.from {
        return Err(format!(
            "{} takes {} home, where {} had moved it",
            home.id, home.group, last.id
        ));
    }
    let settings = view.cluster.as_ref().and_then(|cluster| cluster.groups.get(&home.group));
    let Some(after) = settings.and_then(|settings| settings.policy.failback) else { return Ok(()) };
    let at = |s: &Switchover, step: &str| s.steps.iter().find(|x| x.step == step).map(|x| x.at);
    match at(last, "routed").zip(at(home, "decided")) {
        Some((routed, decided)) if decided < routed + after => {
            Err(format!("{} takes {} home too soon after {}", home.id, home.group, last.id))
        }
        _ => Ok(()),
    }
}
