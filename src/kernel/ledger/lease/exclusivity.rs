//! Applies a change of a group between shared and exclusive. Anything that may be running is fenced
//! first. A group that was shared may be running on both planes, so its standby plane is fenced
//! before its active plane gets a lease.

use biplane_model::mutants::PLANTABLE;
use biplane_model::{GroupName, Reason, reasons};

use super::fence::fence_group;
use crate::ledger::arbiter::{Intent, admit};
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::apply::begin_switchover;
use crate::ledger::{Cluster, Move, RefusalReason, Ruleset};
use crate::switchover::{AcceptedLoss, Origin, State};

/// Returns the refusal of a new configuration that is unsafe for the groups' leases or operations
/// in progress.
pub(crate) fn leases_bar(ledger: &Ledger, old: &Cluster, new: &Cluster) -> Option<RefusalReason> {
    new.groups.iter().find_map(|(name, group)| {
        let was = old.groups.get(name);
        let other = was.is_some_and(|was| was.exclusive.is_some() != group.exclusive.is_some());
        if other && !ledger.has(Ruleset::V6) {
            return Some(RefusalReason::Fixed(reasons::setting_group_kind(&name)));
        }
        if let Some(why) = operation_in_progress(ledger, name).filter(|_| other) {
            return Some(RefusalReason::KindHeld(name.clone(), why));
        }
        let begins = was.is_none() || (other && group.exclusive.is_some());
        let fenced = begins && ledger.last_tenure(name).is_some();
        fenced.then(|| RefusalReason::StillFenced(name.clone()))
    })
}

/// Returns the group's unfinished or stuck switchover, drill or shift, as a reason.
pub(crate) fn operation_in_progress(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let last = ledger.last_switchover(group);
    let over = |state: State| matches!(state, State::Done | State::Undone | State::Overtaken);
    let live = last.filter(|last| !over(last.state));
    let live = live.map(|last| reasons::switchover_in_state(&last.id, &last.state));
    let drill = || ledger.drills().live.get(group).map(|id| reasons::in_progress(&id));
    let shift = || ledger.shifts().live.get(group).map(|id| reasons::in_progress(&id));
    let site_drill =
        ledger.site_drill().filter(|it| it.evacuation.is_some() && ledger.has(Ruleset::V14));
    live.or_else(drill).or_else(shift).or_else(|| site_drill.map(|it| reasons::in_progress(&it.id)))
}

/// Starts a switchover for each group that has just become exclusive. Its users stay where they
/// are: the switchover only gives their plane the lease.
pub(crate) fn open_anew(
    ledger: &mut Ledger,
    entry: &mut Entry,
    old: &Cluster,
    new: &Cluster,
    by: &str,
) {
    let shared = |name: &GroupName| old.groups.get(name).is_some_and(|g| g.exclusive.is_none());
    let became = new.groups.iter().filter(|(name, g)| g.exclusive.is_some() && shared(name));
    for (group, _) in became {
        let Some(route) = ledger.routes().get(group).cloned() else { continue };
        let fenced = fence_group(ledger, entry, group);
        // Only builds for tests check this, because a panic here would stop every controller.
        assert!(fenced.is_ok() || !PLANTABLE, "its lease was made for this: {fenced:?}");
        let moved = Move { group: group.clone(), to: route.plane.clone(), base: route.epoch };
        let cause = reasons::made_exclusive(&ledger.config_version());

        // The data is already on the plane that serves the users, so there is nothing to catch up
        // with.
        let accepted_loss = Some(AcceptedLoss::Any);
        let intent = Intent { accepted_loss, ..Intent::new(moved, Origin::Reopening) };
        if let Ok(opening) = admit(ledger, &intent, by, cause) {
            begin_switchover(ledger, entry, opening);
        }
    }
}
