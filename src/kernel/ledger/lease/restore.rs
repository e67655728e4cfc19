//! Handles exclusive groups in a restore from a backup. Each is fenced, and a switchover waits to
//! activate the plane that has its users.

use std::sync::Arc;

use biplane_model::{Epoch, GroupName, reasons};

use crate::lease::RestoredFence;
use crate::ledger::arbiter::{Intent, admit};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::{Move, Ruleset};
use crate::switchover::{AcceptedLoss, Origin};

/// Fences every lease after a restore. An older ruleset cannot wait for two operators to certify
/// that the old controllers are off, so no switchover starts under it, and the group stays fenced
/// until an operator starts one.
pub(crate) fn close_leases(ledger: &mut Ledger, entry: &mut Entry, by: &str) {
    let restored = (ledger.has(Ruleset::V9)).then_some(RestoredFence::Uncertified);
    let groups: Vec<GroupName> = ledger.tenures().keys().cloned().collect();
    for group in groups {
        let route = ledger.routes().get(&group).cloned();
        let other = route.as_ref().and_then(|route| ledger.settings.other_plane(&route.plane));
        let other = other.cloned();
        let generation = ledger.generation();
        let tenures = Arc::make_mut(&mut ledger.leases.tenures);
        let Some(lease) = tenures.get_mut(&group).map(Arc::make_mut) else { continue };
        // A group that was removed has no route, and is fenced already.
        let fenced = lease.fence_standing().map(|fence| fence.plane.clone());
        let Some(standby) = other.or(fenced) else { continue };
        let routed = route.as_ref().map_or(0, |route| route.epoch.counter);
        let epoch = Epoch { generation, counter: lease.last().counter.max(routed) };
        lease.restore(standby, epoch, entry.index, restored);

        let opens = restored.is_some() && ledger.is_exclusive(&group);
        let Some(route) = route.filter(|_| opens) else { continue };
        let moved = Move { group, to: route.plane.clone(), base: route.epoch };
        let cause = reasons::reopened_after_restore();

        // The data is already on the plane that serves the users, so there is nothing to catch up
        // with. A database's agents must show that, because it may have moved since the backup.
        let unproven = ledger.database(&moved.group).is_none();
        let accepted_loss = unproven.then_some(AcceptedLoss::Any);
        let intent = Intent { accepted_loss, ..Intent::new(moved, Origin::Reopening) };
        if let Ok(opening) = admit(ledger, &intent, by, cause) {
            begin_switchover(ledger, entry, opening);
        }
    }
}
