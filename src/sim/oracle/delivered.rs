//! Oracle for notifications: no message about an alarm (notice) is lost. A notice that the log
//! marks as delivered has reached its receiver, and every other notice is still queued.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Alarms, Readers};
use biplane_model::{EventId, NotifyName};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The notices that are still pending for some receiver, and those that were delivered.
#[derive(Clone, Debug, Default)]
pub(super) struct Delivered {
    waiting: BTreeSet<EventId>,
    newest: EventId,
    handed: BTreeSet<(NotifyName, EventId)>,
    last: Option<Arc<Alarms>>,
    shown: u64,
}

impl Oracle for Delivered {
    fn name(&self) -> &'static str {
        "delivered"
    }

    fn notified(&mut self, target: &NotifyName, notice: EventId) -> Finding {
        self.handed.insert((target.clone(), notice));
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        let kept = view.ledger.alarms_kept();
        let known = self.last.as_ref().is_some_and(|last| Arc::ptr_eq(last, kept));
        if view.applied <= self.shown || known {
            return Ok(());
        }
        self.shown = view.applied;
        self.last = Some(Arc::clone(kept));
        let new = kept.notices.iter().rev().take_while(|notice| notice.id > self.newest);
        // The simulated receivers are programs, which get each alarm and no update of an incident.
        let new = new.filter(|notice| notice.only_for != Some(Readers::People));
        let new: Vec<EventId> = new.map(|notice| notice.id).collect();
        self.newest = new.first().copied().unwrap_or(self.newest);
        self.waiting.extend(new);
        for (target, delivered) in &kept.told {
            let handed = |notice: &EventId| self.handed.contains(&(target.clone(), *notice));
            if let Some(lost) = self.waiting.range(..=*delivered).find(|notice| !handed(notice)) {
                return Err(format!(
                    "{target} counts as notified of {lost}, but it never received the notification"
                ));
            }
        }
        let Some(delivered_to_all) = kept.told.values().min() else { return Ok(()) };
        self.waiting.retain(|notice| notice > delivered_to_all);
        let waits = |id: &&EventId| kept.notices.binary_search_by_key(*id, |it| it.id).is_ok();
        match self.waiting.iter().find(|notice| !waits(notice)) {
            Some(lost) => {
                Err(format!("{lost} has not reached all receivers, and is no longer queued"))
            }
            None => Ok(()),
        }
    }
}
