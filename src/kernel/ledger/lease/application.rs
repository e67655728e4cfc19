//! Remembers on which planes an application has failed, and what its next start must know. Since ruleset 15.

use std::sync::Arc;

use biplane_model::{GroupName, Reason, reasons, whole_ms};

use crate::lease::{ApplicationEntry, ProcessState};
use crate::ledger::{Ledger, Ruleset};

impl Ledger {
    /// Returns the group's part of the lease table.
    pub(crate) fn application_entry(&self, group: &GroupName) -> Option<ApplicationEntry> {
        let lease = self.last_tenure(group).filter(|_| self.has(Ruleset::V15))?;
        Some(ApplicationEntry {
            public_name: self.settings.group(group).and_then(|it| it.public_name.clone()),
            last: lease.application.last.clone(),
            start_ms: self
                .settings
                .group(group)
                .and_then(|it| it.exclusive)
                .map(|it| whole_ms(it.start)),
        })
    }

    /// Returns why a failover from the plane at `source` would only repeat the application's failure.
    pub(crate) fn failure_on_both(&self, group: &GroupName, source: usize) -> Option<Reason> {
        let (config, lease) = (self.config()?, self.tenure(group)?);
        let (from, to) = (&config.planes[source], &config.planes[1 - source].name);
        if !lease.application.has_failed_on_both(&from.name, to)
            || self.routes().get(group)?.plane != from.name
        {
            return None;
        }
        // At a site that is lost, nobody can repair it.
        let mut there =
            config.all_observers().filter(|(_, _, site)| **site == from.site).peekable();
        let is_lost = there.peek().is_some()
            && there.all(|(id, ..)| self.observers().get(&id).is_some_and(|it| it.lost));
        (!is_lost).then(|| reasons::application_failed_on_both(group, to))
    }
}

/// Notes whether the application works on the plane with the lease, after a report of its agent.
pub(crate) fn note_health(ledger: &mut Ledger, group: &GroupName) {
    let (is_known, now) = (ledger.has(Ruleset::V15), ledger.wall);
    if !is_known || ledger.processes(group).next().is_none() {
        return;
    }
    let Some(lease) = Arc::make_mut(&mut ledger.leases.tenures).get_mut(group) else { return };
    let Some(plane) = lease.active().map(|(plane, _)| plane.clone()) else { return };
    let has_failed = lease.with_broken_processes().is_some()
        || lease.processes().any(|it| it.state == ProcessState::StartFailed);
    if has_failed {
        Arc::make_mut(lease).application.note_failure(&plane, now);
    } else if lease.is_acting() {
        Arc::make_mut(lease).application.note_success(&plane);
    }
}
