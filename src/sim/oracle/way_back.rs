//! Oracle for rollbacks: a switchover is rolled back only to a plane that a majority of the
//! observers reported as healthy at that time.

use std::collections::BTreeSet;

use biplane_kernel::controller::View;
use biplane_kernel::switchover::{Step, Switchover};
use biplane_model::SwitchoverId;

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The rollbacks already checked.
#[derive(Clone, Debug, Default)]
pub(super) struct Rollbacks {
    judged: BTreeSet<SwitchoverId>,
    /// The highest index that any controller has published.
    shown: u64,
}

fn judge(book: &Book, s: &Switchover, entries: std::ops::RangeInclusive<u64>) -> Finding {
    let cluster = book.settings.at(*entries.end());
    let Some(back) = cluster.and_then(|cluster| cluster.plane_index(&s.from)) else {
        return Ok(());
    };
    // A database whose standby was never promoted returns to its only primary, whatever its health.
    let mut before_undo = s.steps.iter().take_while(|it| it.step != Step::Undoing);
    let has_database =
        cluster.is_some_and(|it| it.groups.get(&s.group).is_some_and(|it| it.database.is_some()));
    if has_database && before_undo.any(|it| it.step == Step::Fenced) {
        return Ok(());
    }
    if book.reports.was_good(entries, &(s.group.clone(), back)) {
        return Ok(());
    }
    Err(format!("{} takes {} back to {}, which is not up", s.id, s.group, s.from))
}

impl Oracle for Rollbacks {
    fn name(&self) -> &'static str {
        "way_back"
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        let entries = self.shown..=view.applied;
        self.shown = view.applied;
        if book.settings.blind() {
            return Ok(());
        }
        let goes_back = |s: &&std::sync::Arc<Switchover>| {
            s.steps.iter().any(|step| step.step == Step::Undoing) && !self.judged.contains(&s.id)
        };
        let new: Vec<_> = view.ledger.switchovers().values().filter(goes_back).cloned().collect();
        for switchover in new {
            self.judged.insert(switchover.id);
            judge(book, &switchover, entries.clone())?;
        }
        Ok(())
    }
}
