//! Applies a new configuration, which replaces the old one as a whole. No route moves: an existing
//! group keeps its plane, epoch, history and conditions (such as a freeze or a cooldown), and a
//! renamed or returning one resumes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{GroupName, Reason, reasons};

use super::cluster::{Cluster, Member};
use super::kept::KeptConfig;
use super::succession::{Succession, emit_group_changes};
use super::unproven::mark_unproven;
use crate::ledger::approval::apply::{drop_asks_of_gone_groups, void_proposals};
use crate::ledger::author::shortened;
use crate::ledger::database::alone::remember_lone_primaries;
use crate::ledger::drill::schedule::configure_schedules;
use crate::ledger::freeze::apply::configure_freezes;
use crate::ledger::lease::exclusivity::{leases_bar, open_anew};
use crate::ledger::lease::fence::configure_leases;
use crate::ledger::round::apply::close_rounds;
use crate::ledger::split::comeback::forget_removed_splits;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, ConfigCommand, EventKind, Outcome, RefusalReason, Refused, Ruleset};
use crate::zone::{DomainName, ZoneName};

pub(crate) fn reconfigure(
    ledger: &mut Ledger,
    entry: &mut Entry,
    command: ConfigCommand,
) -> Outcome {
    match ledger.may_take(command.base, &command.cluster) {
        Err(RefusalReason::StaleConfiguration { .. })
            if ledger.is_repeated(command.base, &command.text, &command.by) =>
        {
            Outcome::Configured(ledger.config_version())
        }
        Ok(()) => {
            let ConfigCommand { by, reason, text, cluster, .. } = command;
            if let Some(old) = ledger.config() {
                let new = with_addresses_of(*cluster, old);
                take_config(ledger, entry, new, (by, reason), text);
            }
            Outcome::Configured(ledger.config_version())
        }
        Err(reason) => Outcome::Refused(reason),
    }
}

impl Ledger {
    /// Returns whether this is a retry of the request that set the current configuration: the same
    /// text and author, based on the previous version.
    pub fn is_repeated(&self, base: u64, text: &str, by: &str) -> bool {
        let kept = self.configs().get(&self.config_version());
        base.checked_add(1) == Some(self.config_version())
            && kept.is_some_and(|kept| kept.text == text && kept.by == by)
    }

    /// Checks whether `new` may replace configuration version `base`.
    pub fn may_take(&self, base: u64, new: &Cluster) -> Result<(), RefusalReason> {
        let old = self.config().ok_or(RefusalReason::NotConfigured)?;
        if base != self.config_version() {
            return Err(RefusalReason::StaleConfiguration { base, current: self.config_version() });
        }
        if new.needs_ruleset() > self.ruleset() {
            return Err(RefusalReason::NeedsRuleset(new.needs_ruleset()));
        }
        if let Some(what) = changed_fixed_setting(old, new) {
            return Err(RefusalReason::Fixed(what));
        }
        self.members().check_no_replacement().map_err(RefusalReason::Members)?;
        if let Some(id) = new.observers.keys().find(|id| self.members().retired.contains_key(id)) {
            let next = self.members().next_id(old);
            return Err(RefusalReason::Members(reasons::member_id_used(id, &next)));
        }
        if let Some(reason) = leases_bar(self, old, new) {
            return Err(reason);
        }
        let change = Succession::between(self, old, new);
        change.check_renames(self)?;
        change.check_splits(self)?;
        let in_use = |name: &&GroupName| {
            let last = self.last_switchover(name);
            last.is_some_and(|switchover| !switchover.state.ended())
        };
        let busy = old.groups.keys().filter(|name| loses_services(old, new, name)).find(in_use);
        if let Some((name, id)) =
            busy.and_then(|name| Some((name, self.groups().get(name)?.switchover?)))
        {
            return Err(RefusalReason::Busy(name.clone(), id));
        }
        match would_move(self, &change).filter(|_| self.has(Ruleset::V3)) {
            Some(reason) => Err(reason),
            None => change.check_anchors(self),
        }
    }

    /// Returns whether `file` dates from before a replacement of a controller or a restore: it
    /// names controllers that have left the cluster, and differs in no other controller.
    pub fn has_former_members(&self, file: &Cluster) -> bool {
        let Some(config) = self.config() else { return false };
        let exchanged = self.generation() > 1 || !self.members().retired.is_empty();
        let highest = self.members().highest_id(config);
        let fits = |controller: &Member| match config.members.get(&controller.id) {
            Some(active) => (&active.name, active.role) == (&controller.name, controller.role),
            None => controller.id <= highest,
        };
        exchanged
            && file.members.keys().any(|id| !config.members.contains_key(id))
            && file.members.values().all(fits)
    }
}

/// Stores the text of the configuration that the first leader logged. The text comes in a separate
/// command, because `Configure` dates from the first ruleset and has no field for it.
pub(crate) fn keep_text(ledger: &mut Ledger, entry: &mut Entry, version: u64, text: String) {
    let known = ledger.has(Ruleset::V2);
    if !known || version != ledger.config_version() || ledger.configs().contains_key(&version) {
        let reason = RefusalReason::OtherConfiguration(version);
        return entry.refuse(Refused::Configuration, reason);
    }
    let by = ledger.form().of(reasons::first_leader());
    let reason = ledger.form().of(reasons::initial_cluster_file());
    ledger.settings.keep(KeptConfig { text, by, reason, at: ledger.wall });
}

/// Returns a refusal if the new configuration would send existing users to another plane. That can
/// happen if a DNS name or gateway route is assigned to another group, or to an added group, which
/// starts on its preferred plane or resumes its last one.
fn would_move(ledger: &Ledger, change: &Succession<'_>) -> Option<RefusalReason> {
    let Succession { old, new, .. } = change;
    let moved = |what: Reason, had: &GroupName, has: &GroupName| {
        let from = ledger.routes().get(had)?.plane.clone();
        let to = change.plane_of(ledger, has)?;
        let group = has.clone();
        (from != to).then_some(RefusalReason::WouldMove { what, from, to, group })
    };
    let followed = names(old);
    let by_name = names(new).into_iter().find_map(|(name, (_, has))| {
        let (_, had) = followed.get(name)?;
        moved(reasons::setting_dns_name(&name), had, has)
    });
    let by_route = || {
        new.routes.iter().find_map(|(name, route)| {
            let had = &old.routes.get(name)?.group;
            moved(reasons::setting_route(&name), had, &route.group)
        })
    };
    by_name.or_else(by_route)
}

/// Makes `new` the active configuration, and stores its text with the author and reason.
pub(crate) fn take_config(
    ledger: &mut Ledger,
    entry: &mut Entry,
    new: Cluster,
    (by, reason): (String, String),
    text: String,
) {
    let Some(old) = ledger.config().cloned() else { return };
    let new = Arc::new(new);
    // The open rounds refer to the old configuration. The leader opens new ones for any failure
    // that persists.
    close_rounds(ledger, entry, |_, _| !mutants::active(Mutant::M63OldQuestionStays));
    let change = Succession::between(ledger, &old, &new);
    mark_unproven(ledger, &change);
    let group_changes = change.hand_over(ledger, entry.index);
    ledger.votes.forget_observers(&old, &new);
    remember_lone_primaries(ledger, &new);
    ledger.settings.replace(Arc::clone(&new));
    ledger.groups.configure(&new);
    ledger.routing.revise(entry.index);
    ledger.routing.configure_groups(&new, entry.index);
    configure_leases(ledger, entry, Some(&old), &new);
    configure_schedules(ledger, Some(&old), &new);
    configure_freezes(ledger, Some(&old), &new);
    forget_removed_splits(ledger);
    void_proposals(ledger, entry);
    ledger.votes.forget_services(&old, &new);
    ledger.routing.configure_zones(&old, &new, entry.index);
    ledger.alarms.configure(&new);
    drop_asks_of_gone_groups(ledger, entry);
    ledger.set_timers();
    let reason = shortened(reason);
    let version = ledger.config_version();
    let announcement = reasons::config_applied(&version, &by, &reason);
    ledger.emit(entry, EventKind::Configured, None, announcement);
    emit_group_changes(ledger, entry, group_changes);
    open_anew(ledger, entry, &old, &new, &by);
    let by = by.into();
    let reason = reason.into();
    ledger.settings.keep(KeptConfig { text, by, reason, at: ledger.wall });
    entry.applied.push(Applied::Configured);
}

pub(crate) fn configure(ledger: &mut Ledger, entry: &mut Entry, cluster: Cluster) {
    if ledger.config().is_some() {
        let reason = RefusalReason::AlreadyConfigured;
        return entry.refuse(Refused::Configuration, reason);
    }
    ledger.routing.start(&cluster);
    ledger.groups.configure(&cluster);
    let cluster = Arc::new(cluster);
    ledger.settings.replace(Arc::clone(&cluster));
    ledger.routing.revise(entry.index);
    configure_leases(ledger, entry, None, &cluster);
    configure_schedules(ledger, None, &cluster);
    configure_freezes(ledger, None, &cluster);
    ledger.alarms.configure(&cluster);
    entry.applied.push(Applied::Configured);
}

/// Returns every DNS name with its most specific zone, and the group that it follows in that zone.
pub(super) fn names(cluster: &Cluster) -> BTreeMap<&DomainName, (&String, &GroupName)> {
    let mut names = BTreeMap::new();
    for (origin, zone) in &cluster.zones {
        for ZoneName { name, group, .. } in &zone.names {
            let known = names.entry(name).or_insert((origin, group));
            if origin.len() > known.0.len() {
                *known = (origin, group);
            }
        }
    }
    names
}

/// Returns the first changed setting that cannot change while the cluster runs, if any.
fn changed_fixed_setting(old: &Cluster, new: &Cluster) -> Option<Reason> {
    let planes = |cluster: &Cluster| cluster.planes.clone().map(|plane| plane.name);
    let controllers = |cluster: &Cluster| -> Vec<_> {
        let of = |(id, controller): (&_, &Member)| (*id, controller.name.clone(), controller.role);
        cluster.members.iter().map(of).collect()
    };
    let clock = |cluster: &Cluster| {
        let timing = &cluster.timing;
        (timing.tick, timing.heartbeat, timing.election_min, timing.election_max)
    };
    if old.name != new.name {
        Some(reasons::setting_cluster_name())
    } else if planes(old) != planes(new) {
        Some(reasons::setting_planes())
    } else if controllers(old) != controllers(new) {
        Some(reasons::setting_members())
    } else if clock(old) != clock(new) {
        Some(reasons::setting_consensus_timing())
    } else {
        None
    }
}

/// Returns whether the new configuration removes the group, or any of its services.
fn loses_services(old: &Cluster, new: &Cluster, name: &GroupName) -> bool {
    let services = |cluster: &Cluster| cluster.groups.get(name).map(|group| group.services.clone());
    let (Some(had), Some(has)) = (services(old), services(new)) else { return true };
    had.iter().any(|service| !has.contains(service))
}

/// Returns `new` with the controllers' addresses from `old`. Each node takes addresses from its own
/// file, so those in the log do not change.
pub fn with_addresses_of(mut new: Cluster, old: &Cluster) -> Cluster {
    for (id, controller) in &mut new.members {
        if let Some(was) = old.members.get(id) {
            controller.member_address = was.member_address.clone();
            controller.api_address = was.api_address.clone();
            controller.dns_address = was.dns_address.clone();
        }
    }
    new
}
