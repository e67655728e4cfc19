//! Read access to private parts of the ledger, for `src/kernel/tests`. A test changes a ledger only
//! by entries and snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_model::{GroupName, LedgerTime, PlaneName, Reason, RuleName, ServiceName, WallTime};

pub use super::lease::unreturned::missing_stop_reports;
pub use super::settings::effects::Effects;
use super::{ApprovalRequest, Change, Cluster, Evidence, Ledger, Outage};
use crate::lease::DatabaseEntry;
use crate::shift::{Compared, Shift};
use crate::switchover::Switchover;

pub fn changes_to(ledger: &Ledger, old: &Cluster, new: &Cluster) -> (Vec<Change>, usize) {
    ledger.changes_to(old, new)
}

pub fn effects_of(ledger: &Ledger, old: &Cluster, new: &Cluster) -> Effects {
    ledger.effects_of(old, new)
}

pub fn database_entry(ledger: &Ledger, group: &GroupName) -> Option<DatabaseEntry> {
    ledger.database_entry(group)
}

pub fn hold_for_pause(ledger: &Ledger, group: &GroupName) -> Option<biplane_model::UserHold> {
    ledger.hold_for_pause(group)
}

pub fn planes_down(ledger: &Ledger, group: &GroupName) -> Vec<PlaneName> {
    ledger.planes_down(group)
}

pub fn owes_return(ledger: &Ledger, group: &GroupName) -> bool {
    ledger.owes_return(group)
}

pub fn unhelpful_trial(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    ledger.unhelpful_trial(group)
}

pub fn not_known_repaired(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
    ledger.not_known_repaired(group, plane)
}

pub fn too_many_errors(ledger: &Ledger, shift: &Shift, step: &Compared) -> Option<Reason> {
    ledger.too_many_errors(shift, step)
}

pub fn rewind_needs_entry(ledger: &Ledger, now: WallTime) -> bool {
    ledger.rewind_needs_entry(now)
}

pub fn stored_outages(ledger: &Ledger) -> impl Iterator<Item = &Outage> {
    ledger.stored_outages()
}

pub fn last_switchover<'a>(ledger: &'a Ledger, group: &GroupName) -> Option<&'a Arc<Switchover>> {
    ledger.last_switchover(group)
}

pub fn rules_keeping_room<'a>(
    ledger: &'a Ledger,
    group: &GroupName,
    to: &PlaneName,
    evidence: Evidence,
) -> Vec<(&'a RuleName, Reason)> {
    ledger.rules_keeping_room(group, to, evidence)
}

pub fn live_reliefs(ledger: &Ledger) -> impl Iterator<Item = &Arc<ApprovalRequest>> {
    ledger.approvals.live_reliefs()
}

pub fn removed_groups(ledger: &Ledger) -> BTreeSet<GroupName> {
    ledger.settings.removed().keys().cloned().collect()
}

pub fn has_unproven_checks(ledger: &Ledger) -> bool {
    !ledger.settings.unproven().is_empty()
}

pub fn has_faults(ledger: &Ledger) -> bool {
    !ledger.outages.faults().is_empty()
}

pub const fn has_rewind(ledger: &Ledger) -> bool {
    ledger.rewind.is_some()
}

pub const fn has_timer(ledger: &Ledger) -> bool {
    ledger.next_timer.is_some()
}

/// Returns the times at which the service went down, for each plane.
pub fn flaps<'a>(ledger: &'a Ledger, service: &ServiceName) -> &'a [Vec<LedgerTime>; 2] {
    &ledger.votes.flaps()[service]
}

/// Returns a copy under another ruleset, without the entry that would raise it.
pub fn copy_under(ledger: &Ledger, ruleset: u32) -> Ledger {
    Ledger { ruleset, ..ledger.clone() }
}
