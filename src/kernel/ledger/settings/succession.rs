//! Matches the groups that a configuration adds with the groups that they continue, and hands the
//! state over. A group continues one that it renames, or one that was removed earlier.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, Epoch, GroupName, PlaneName, Reason, Route, reasons};

use super::cluster::Cluster;
use super::removed::{Anchor, RemovedGroup, forget_oldest, last_plane, record_of};
use crate::ledger::lease::exclusivity::operation_in_progress;
use crate::ledger::outage::records::rename_outage;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{EventKind, GroupState, RefusalReason, Ruleset, limits};

/// The relation between the groups of two configurations.
pub(super) struct Succession<'a> {
    pub(super) old: &'a Cluster,
    pub(super) new: &'a Cluster,
    /// For each added group that continues another one, the last name of that group.
    predecessors: BTreeMap<GroupName, GroupName>,
}

/// One way of matching groups. Returns the group that an added group continues, if it finds one.
type MatchRule<'a> = &'a dyn Fn(&GroupName) -> Option<GroupName>;

/// A removal, rename or return, for the event log.
pub(super) struct GroupChange {
    group: GroupName,
    text: Reason,
}

impl<'a> Succession<'a> {
    /// Matches the groups of `new` with those of `old`, which is in force, and with removed ones.
    pub(super) fn between(ledger: &Ledger, old: &'a Cluster, new: &'a Cluster) -> Self {
        let mut this = Self { old, new, predecessors: BTreeMap::new() };
        if !ledger.has(Ruleset::V12) {
            return this;
        }
        let removed = ledger.settings.removed();
        let leaving = this.leaving().filter_map(|name| ledger.groups().get_key_value(name));
        let leaving: BTreeMap<&GroupName, &GroupState> = leaving.collect_map();
        let leaving_by_former = by_former_name(leaving.iter().map(|(name, it)| (*name, *it)));
        let removed_by_former = by_former_name(removed.iter().map(|(name, it)| (name, &it.state)));
        let declared = |name: &GroupName| new.groups.get(name)?.renamed_from.clone();
        // In order of precedence. A group that still runs has newer state than a removed one.
        // Former names let an older file, which has no `renamed_from`, undo a rename.
        let rules: [MatchRule<'_>; 5] = [
            &|name| declared(name).filter(|from| leaving.contains_key(from)),
            &|name| leaving_by_former.get(name).map(|it| (*it).clone()),
            &|name| removed.contains_key(name).then(|| name.clone()),
            &|name| declared(name).filter(|from| removed.contains_key(from)),
            &|name| removed_by_former.get(name).map(|it| (*it).clone()),
        ];
        let added: Vec<&GroupName> = this.added().collect();
        let mut continued = BTreeSet::new();
        for rule in rules {
            for name in &added {
                if !this.predecessors.contains_key(*name)
                    && let Some(earlier) = rule(name)
                    && continued.insert(earlier.clone())
                {
                    this.predecessors.insert((*name).clone(), earlier);
                }
            }
        }
        this
    }

    /// Returns the names that only the new configuration has.
    pub(super) fn added(&self) -> impl Iterator<Item = &'a GroupName> + use<'a> {
        let old = self.old;
        self.new.groups.keys().filter(move |name| !old.groups.contains_key(*name))
    }

    /// Returns the names that only the old configuration has.
    pub(super) fn leaving(&self) -> impl Iterator<Item = &'a GroupName> + use<'a> {
        let new = self.new;
        self.old.groups.keys().filter(move |name| !new.groups.contains_key(*name))
    }

    /// Returns the groups that leave without being renamed.
    pub(super) fn removed(&self) -> Vec<&'a GroupName> {
        let renamed: BTreeSet<&GroupName> = self.predecessors.values().collect();
        self.leaving().filter(|name| !renamed.contains(name)).collect()
    }

    /// Returns the name that a group of the new configuration had before, which may be the same.
    /// Returns `None` if the group is added and continues no other.
    pub(super) fn earlier(&self, group: &GroupName) -> Option<&GroupName> {
        let stays = self.old.groups.get_key_value(group).map(|(name, _)| name);
        stays.or_else(|| self.predecessors.get(group))
    }

    /// Returns the plane that a group has under the new configuration.
    pub(super) fn plane_of(&self, ledger: &Ledger, group: &GroupName) -> Option<PlaneName> {
        let home = &self.new.groups.get(group)?.home;
        let stays = ledger.routes().get(group).map(|route| &route.plane);
        let resumed = || last_plane(ledger, self.predecessors.get(group)?);
        Some(stays.or_else(resumed).unwrap_or(home).clone())
    }

    /// Checks that each change of a group's name is safe at present.
    pub(super) fn check_renames(&self, ledger: &Ledger) -> Result<(), RefusalReason> {
        let exclusive = |cluster: &Cluster, name: &GroupName| {
            cluster.groups.get(name).is_some_and(|group| group.exclusive.is_some())
        };
        for (name, earlier) in self.predecessors.iter().filter(|(name, earlier)| name != earlier) {
            let runs = self.old.groups.contains_key(earlier);
            // Agents hold leases by name, so a lease under the new name would not exclude the old.
            if runs && (exclusive(self.old, earlier) || exclusive(self.new, name)) {
                return Err(RefusalReason::RenameExclusive(earlier.clone()));
            }
            if ledger.last_tenure(earlier).is_some() {
                return Err(RefusalReason::StillFenced(earlier.clone()));
            }
            let evacuation = || ledger.evacuating().map(|id| reasons::in_progress(&id));
            let hook = || pending_after_hook(ledger, earlier);
            let operation =
                operation_in_progress(ledger, earlier).or_else(evacuation).or_else(hook);
            if let Some(why) = operation.filter(|_| runs) {
                return Err(RefusalReason::RenameHeld(earlier.clone(), why));
            }
        }
        Ok(())
    }

    /// Refuses an entirely new group that takes over the gateway routes or DNS names of a removed
    /// group on the other plane, and any exclusive group that takes over data on the other plane.
    pub(super) fn check_anchors(&self, ledger: &Ledger) -> Result<(), RefusalReason> {
        if !ledger.has(Ruleset::V12) {
            return Ok(());
        }
        let (had, has) = (Anchor::by_group(self.old), Anchor::by_group(self.new));
        let mut by_age: Vec<&RemovedGroup> = ledger.settings.removed().values().collect();
        by_age.sort_by_key(|removed| removed.version);
        let mut planes: BTreeMap<&Anchor, &PlaneName> = BTreeMap::new();
        for removed in by_age {
            planes.extend(removed.anchors.iter().map(|anchor| (anchor, &removed.plane)));
        }
        for (group, anchors) in &had {
            let Some(plane) = last_plane(ledger, group) else { continue };
            for anchor in anchors {
                // `would_move` checks the gateway routes and DNS names of groups that stay.
                if self.new.groups.contains_key(*group) && !anchor.is_critical_data(self.old) {
                    planes.remove(anchor);
                } else {
                    planes.insert(anchor, plane);
                }
            }
        }
        for (group, anchors) in has {
            let earlier = self.earlier(group);
            let home = self.new.groups.get(group).map(|settings| &settings.home);
            let Some(to) = earlier.and_then(|it| last_plane(ledger, it)).or(home) else { continue };
            // A service that the group already has runs on its plane, wherever it ran before.
            let joins = |anchor: &Anchor| matches!(anchor, Anchor::Data(service) if ledger.group_of(service) != earlier);
            let takes_over =
                |it: &&Anchor| earlier.is_none() || (it.is_critical_data(self.new) && joins(it));
            for anchor in anchors.iter().filter(takes_over) {
                if let Some(from) = planes.get(anchor).filter(|from| **from != to) {
                    let (from, to, group) = ((*from).clone(), to.clone(), group.clone());
                    return Err(RefusalReason::WouldMove {
                        what: anchor.reason(),
                        from,
                        to,
                        group,
                    });
                }
            }
        }
        Ok(())
    }

    /// Remembers the groups that leave, and gives the added ones the state of their predecessors.
    /// The old configuration must still be in force.
    pub(super) fn hand_over(&self, ledger: &mut Ledger, index: u64) -> Vec<GroupChange> {
        let unchanged = self.old.groups.keys().eq(self.new.groups.keys());
        if unchanged || !ledger.has(Ruleset::V12) {
            return Vec::new();
        }
        let mut removed = (**ledger.settings.removed()).clone();
        let mut anchors = Anchor::by_group(self.old);
        for name in self.leaving() {
            let record = record_of(ledger, name, anchors.remove(name).unwrap_or_default());
            removed.extend(record.map(|record| (name.clone(), record)));
        }
        let mut changes = Vec::new();
        for group in self.removed() {
            let Some(record) = removed.get(group) else { continue };
            let text = reasons::group_left_configuration(&group, &record.plane);
            changes.push(GroupChange { group: group.clone(), text });
        }
        // The name of an added group stops being a former name of any other.
        let taken = |name: &GroupName| self.new.groups.contains_key(name);
        ledger.groups.forget_former_names(taken);
        removed.values_mut().for_each(|it| it.state.former_names.retain(|name| !taken(name)));
        let records: BTreeMap<&GroupName, RemovedGroup> = (self.predecessors.iter())
            .filter_map(|(name, earlier)| Some((name, removed.remove(earlier)?)))
            .collect_map();
        for name in self.added() {
            // Gateways also remember the epochs of a removed group with the same name.
            let namesake = removed.remove(name).map(|it| it.epoch);
            let record = records.get(name);
            let spent = namesake.max(record.map(|it| it.epoch));
            let first = Epoch { counter: index, ..ledger.routing.first_epoch() };
            let epoch = spent.map(|spent| first.max(spent.next()));
            changes.extend(self.start(ledger, name, record, epoch));
        }
        forget_oldest(&mut removed, ledger.config_version() + 1);
        ledger.settings.removed = Arc::new(removed);
        changes
    }

    /// Sets the state of an added group. Its route is set only if `epoch` is given, which means
    /// that the group continues another one, or has the name of a removed one.
    fn start(
        &self,
        ledger: &mut Ledger,
        name: &GroupName,
        record: Option<&RemovedGroup>,
        epoch: Option<Epoch>,
    ) -> Option<GroupChange> {
        let settings = self.new.groups.get(name)?;
        let earlier = self.predecessors.get(name);
        let mut state = record.map(|it| it.state.clone()).unwrap_or_default();
        state.switchover = state.switchover.filter(|id| ledger.switchovers().contains_key(id));
        // Cluster time may have been corrected backwards since the removal.
        state.drilled = state.drilled.filter(|at| *at <= ledger.wall);
        if state.frozen_by.as_ref().and_then(|it| it.until).is_some_and(|end| end <= ledger.time) {
            (state.frozen, state.frozen_by) = (None, None);
        }
        for former in settings.renamed_from.iter().chain(earlier).filter(|it| *it != name) {
            state.former_names.retain(|known| known != former);
            state.former_names.push(former.clone());
        }
        let excess = state.former_names.len().saturating_sub(limits::FORMER_NAMES_KEPT);
        state.former_names.drain(..excess);
        if let Some(earlier) = earlier.filter(|it| self.old.groups.contains_key(*it)) {
            rename_outage(ledger, earlier, name, &mut state);
        }
        ledger.groups.insert(name.clone(), state);

        let epoch = epoch?;
        let resumed = record
            .filter(|it| it.plane == settings.home || !mutants::active(Mutant::M106ReturnsToHome));
        let plane = resumed.map_or(&settings.home, |it| &it.plane);
        let epoch = if mutants::active(Mutant::M53CreatedAtFirstEpoch) {
            ledger.routing.first_epoch()
        } else {
            epoch
        };
        ledger.routing.set(name.clone(), Route::whole(plane.clone(), epoch));
        let earlier = earlier?;
        let text = if earlier == name {
            reasons::group_resumed(&name, &plane, &epoch)
        } else {
            ledger.access.rename_group(earlier, name);
            reasons::group_renamed(&earlier, &name, &plane, &epoch)
        };
        Some(GroupChange { group: name.clone(), text })
    }
}

/// Returns the `after` hook that the group's last switchover still has to run, as a reason. The
/// hook is looked up by the group's name in the switchover's record.
fn pending_after_hook(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    let last = ledger.last_switchover(group).filter(|last| last.handover.owes_after)?;
    ledger.hooks(last)?.after.as_ref().map(|_| reasons::after_hook_pending(&last.id))
}

fn by_former_name<'a>(
    groups: impl Iterator<Item = (&'a GroupName, &'a GroupState)>,
) -> BTreeMap<&'a GroupName, &'a GroupName> {
    groups.flat_map(|(name, it)| it.former_names.iter().map(move |old| (old, name))).collect_map()
}

/// Emits an event for each of the first [`limits::GROUP_CHANGES_TOLD`] changes, and one that counts
/// the rest.
pub(super) fn emit_group_changes(ledger: &mut Ledger, entry: &mut Entry, all: Vec<GroupChange>) {
    let more = all.len().saturating_sub(limits::GROUP_CHANGES_TOLD);
    for GroupChange { group, text } in all.into_iter().take(limits::GROUP_CHANGES_TOLD) {
        ledger.emit(entry, EventKind::Configured, Some(group), text);
    }
    if more > 0 {
        ledger.emit(entry, EventKind::Configured, None, reasons::groups_changed(&more));
    }
}
