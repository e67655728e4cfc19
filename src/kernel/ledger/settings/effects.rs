//! Describes what a new configuration would end, and what else an operator should know before
//! applying it. The texts are only shown, never stored.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use biplane_model::{Collect as _, GroupName, reasons, spoken_span};

use super::cluster::{Cluster, Group};
use super::diff::{Change, changes_with_renames};
use super::removed::last_plane;
use super::succession::Succession;
use super::unproven::{Unproven, newly_unproven};
use crate::lease::Rejoin;
use crate::ledger::{Evidence, Ledger, Ruleset, limits};
use crate::policy::{Mode, PlaneSum};
use crate::zone::ZoneSettings;

/// The consequences of a configuration change, one sentence each.
#[derive(Debug)]
pub struct Effects {
    /// Everything that would be removed or lost, including a group's place on its active plane.
    pub removals: Vec<String>,
    pub notes: Vec<String>,
}

impl Ledger {
    /// Like [`super::diff::changes`], but compares a renamed group with its earlier self.
    pub(crate) fn changes_to(&self, old: &Cluster, new: &Cluster) -> (Vec<Change>, usize) {
        let change = Succession::between(self, old, new);
        let renames = change.added().filter_map(|name| Some((change.earlier(name)?, name)));
        changes_with_renames(old, new, renames)
    }

    /// Returns the consequences of replacing `old`, which is in force, with `new`.
    pub(crate) fn effects_of(&self, old: &Cluster, new: &Cluster) -> Effects {
        let change = Succession::between(self, old, new);
        let unproven = newly_unproven(self, &change);
        let removals = [
            caused_failovers(self, &change, &unproven),
            caused_moves(self, &change),
            ended_groups(self, &change),
            ended_databases(&change),
            ended_routes(self, &change),
            ended_names(old, new),
            ended_receivers(old, new),
            ended_safeguards(self, old, new),
            ended_requirements(&change),
            ended_checks(old, new),
        ];
        let notes = [
            failback_notes(self, &change),
            change.split_notes(self),
            group_notes(self, &change),
            check_notes(new, unproven),
        ];
        Effects { removals: bounded(removals.concat()), notes: bounded(notes.concat()) }
    }
}

fn bounded(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(limits::CHANGES_SHOWN);
    lines.truncate(limits::CHANGES_SHOWN);
    lines.extend((more > 0).then(|| format!("and {more} more")));
    lines
}

/// Returns the entries of `old` whose key `new` lacks.
fn gone<'a, K: Ord, V>(
    old: &'a BTreeMap<K, V>,
    new: &'a BTreeMap<K, V>,
) -> impl Iterator<Item = (&'a K, &'a V)> {
    old.iter().filter(|(key, _)| !new.contains_key(*key))
}

/// Names the groups that today's verdicts would make fail over under the new configuration, but not
/// under the old one. Holds are ignored, because one may end at any moment.
fn caused_failovers(ledger: &Ledger, change: &Succession<'_>, unproven: &Unproven) -> Vec<String> {
    let Succession { old, new, .. } = change;
    let fails_over = |group: &Group, health: &PlaneSum| {
        group.policy.mode == Mode::Auto && health.out(group.out_when, group.policy.degraded_is_out)
    };
    let line = |(name, is): (&GroupName, &Group)| {
        let earlier = change.earlier(name)?;
        let was = old.groups.get(earlier)?;
        let plane = &ledger.routes().get(earlier)?.plane;
        let (index, standby) = new.plane_index(plane).zip(new.other_plane(plane))?;
        let mut health = PlaneSum::default();
        for service in &is.services {
            if new.services.get(service).is_some_and(|it| it.critical)
                && !ledger.is_unproven(service, index)
                && !unproven.get(service).is_some_and(|planes| planes.contains(&index))
            {
                health.add(service, ledger.verdicts(service)[index]);
            }
        }
        let is_caused = fails_over(is, &health)
            && !fails_over(was, &ledger.sum(earlier, index, Evidence::Reports));
        is_caused.then(|| {
            format!(
                "the use of {plane} by group {name}: that plane counts as failed under the new settings, so the \
                 group fails over to {standby} unless a hold, such as a freeze, blocks it"
            )
        })
    };
    new.groups.iter().filter_map(line).collect()
}

/// Names the groups that a new `follows` moves, because their leader is on the other plane.
fn caused_moves(ledger: &Ledger, change: &Succession<'_>) -> Vec<String> {
    let plane_of = |name: &GroupName| {
        let earlier = change.earlier(name).and_then(|earlier| last_plane(ledger, earlier));
        earlier.or_else(|| Some(&change.new.groups.get(name)?.home))
    };
    let line = |(name, is): (&GroupName, &Group)| {
        let leader = is.follows.as_ref()?;
        let was = change.old.groups.get(change.earlier(name)?)?;
        let (from, to) = plane_of(name).zip(plane_of(leader))?;
        (was.follows != is.follows && from != to).then(|| {
            format!(
                "the use of {from} by group {name}: it moves at once to {to}, where {leader} is"
            )
        })
    };
    change.new.groups.iter().filter_map(line).collect()
}

fn ended_groups(ledger: &Ledger, change: &Succession<'_>) -> Vec<String> {
    let removed = change.removed().into_iter().filter_map(|name| describe_removal(ledger, name));
    let shared = change.new.groups.iter().filter(|(_, group)| group.exclusive.is_none());
    let leases = shared.filter(|(name, _)| ledger.is_exclusive(name));
    let leases =
        leases.map(|(name, _)| format!("the lease of group {name}: its agents stop the service"));
    removed.chain(leases).collect()
}

/// Names the databases that are removed, and those whose protection is lowered.
fn ended_databases(change: &Succession<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (group, was) in &change.old.groups {
        let Some(was) = &was.database else { continue };
        let heir = change.new.groups.iter().find(|(is, _)| change.earlier(is) == Some(group));
        let Some(is) = heir.and_then(|(_, is)| is.database.as_ref()) else {
            lines.push(format!(
                "database {} of group {group}: its agents stop the primary; no data is deleted",
                was.name
            ));
            continue;
        };
        for (place, (name, old)) in was.stores().enumerate() {
            let renamed = || is.stores().next().filter(|_| place == 0);
            let Some((_, new)) = is.stores().find(|(it, _)| *it == name).or_else(renamed) else {
                lines.push(format!("database {name} of group {group}: a move no longer waits for it; no data is deleted"));
                continue;
            };
            if old.max_loss < new.max_loss {
                lines.push(format!(
                    "the limit on what database {name} loses in a failover: it rises from {} to {} (`max_loss`)",
                    old.max_loss, new.max_loss
                ));
            }
            // Files are set aside, and not discarded.
            if old.rejoin == Rejoin::Ask
                && new.rejoin == Rejoin::Auto
                && new.engine != biplane_model::EngineKind::Files
            {
                lines.push(format!(
                    "the approval before an old primary of database {name} discards transactions (`rejoin`)"
                ));
            }
        }
    }
    lines
}

fn describe_removal(ledger: &Ledger, name: &GroupName) -> Option<String> {
    let (route, state) = ledger.routes().get(name).zip(ledger.groups().get(name))?;
    let cooldown = ledger.settings.group(name)?.policy.dwell;
    let cooling = state.changed_at.is_some_and(|at| ledger.time() < at + cooldown);
    let ends = |id: &dyn Display| format!("{id} ends");
    let details = [
        Some(format!("on {} at epoch {}", route.plane, route.epoch)),
        state.frozen.as_ref().map(|why| reasons::hold_frozen(&why).to_string()),
        cooling.then(|| "in its cooldown".to_owned()),
        state.drilled.map(|at| format!("drilled at {at}")),
        ledger.is_exclusive(name).then(|| "its agents stop the service".to_owned()),
        state.ask.map(|id| format!("approval request {}", ends(&id))),
        ledger.drills().live.get(name).map(|id| format!("drill {}", ends(id))),
        ledger.shifts().live.get(name).map(|id| format!("gradual shift {}", ends(id))),
    ];
    let details: Vec<String> = details.into_iter().flatten().collect();
    Some(format!("group {name}: {}", details.join("; ")))
}

fn ended_routes(ledger: &Ledger, change: &Succession<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, was) in &change.old.routes {
        let Some(route) = ledger.routes().get(&was.group) else { continue };
        let (plane, epoch) = (&route.plane, route.epoch);
        match change.new.routes.get(name) {
            None => lines.push(format!(
                "route {name}: its gateways and drivers stay on {plane} at epoch {epoch}, and follow no switchover"
            )),
            Some(is) if change.earlier(&is.group) != Some(&was.group) => lines.push(format!(
                "epoch {epoch} of group {} on route {name}: its gateways and drivers give it up, and follow group {}",
                was.group, is.group
            )),
            Some(_) => {}
        }
    }
    lines
}

fn ended_names(old: &Cluster, new: &Cluster) -> Vec<String> {
    let kept: BTreeSet<String> = new.zones.values().flat_map(dns_entries).collect_set();
    let zones = gone(&old.zones, &new.zones);
    let zones =
        zones.map(|(origin, _)| format!("zone {origin}: controllers stop answering for it"));
    let entries = old.zones.values().flat_map(dns_entries).filter(|it| !kept.contains(it));
    zones.chain(entries).collect()
}

/// Returns the names that follow a route, and the static records, of a zone.
fn dns_entries(zone: &ZoneSettings) -> Vec<String> {
    let names = zone.names.iter().map(|it| format!("DNS name {}", it.name));
    let records = zone.fixed.records.iter().flat_map(|(name, sets)| {
        sets.iter().map(move |set| format!("{} record of {name}", set.data.kind().to_uppercase()))
    });
    names.chain(records).collect()
}

fn ended_receivers(old: &Cluster, new: &Cluster) -> Vec<String> {
    let left = if new.notify.is_empty() { ": no receiver is left to get alarms" } else { "" };
    let removed = gone(&old.notify, &new.notify).map(|(name, _)| format!("receiver {name}{left}"));
    let pages = |config: &Cluster, name: &biplane_model::NotifyName| {
        config.notify.get(name).map(|it| it.audience.takes(crate::ledger::Severity::Page))
    };
    let silenced = (old.notify.keys())
        .filter(|name| pages(old, name) == Some(true) && pages(new, name) == Some(false))
        .map(|name| format!("the pages of receiver {name} (`severity`)"));
    removed.chain(silenced).collect()
}

fn ended_safeguards(ledger: &Ledger, old: &Cluster, new: &Cluster) -> Vec<String> {
    let windows = gone(&old.freezes, &new.freezes).map(|(name, _)| {
        let why = reasons::freeze_window(&name);
        let freezes = ledger.groups().values().filter_map(|state| state.frozen.as_ref());
        let frozen = freezes.filter(|frozen| frozen.is(&why)).count();
        let thaws = if frozen > 0 { ": the freeze that it has begun ends" } else { "" };
        format!("freeze window {name}{thaws}")
    });
    let rules = gone(&old.rules, &new.rules).map(|(name, _)| format!("safety rule {name}"));
    let devices =
        gone(&old.devices, &new.devices).map(|(name, _)| format!("fencing device {name}"));
    let observers = gone(&old.observers, &new.observers);
    let observers = observers.map(|(_, observer)| format!("observer {}", observer.name));
    windows.chain(rules).chain(devices).chain(observers).collect()
}

fn ended_requirements(change: &Succession<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, is) in &change.new.groups {
        let Some(was) = change.earlier(name).and_then(|it| change.old.groups.get(it)) else {
            continue;
        };
        if was.policy.mode == Mode::Auto && is.policy.mode != Mode::Auto {
            lines.push(format!("the automatic failover of group {name} (`mode`)"));
        }
        if let (Some(leader), None) = (&was.follows, &is.follows) {
            lines.push(format!("the rule that group {name} stays with {leader} (`follows`)"));
        }
        if was.two_persons && !is.two_persons {
            lines.push(format!("the two-person rule of group {name} (`two_persons`)"));
        }
        if let Some(team) = was.team.as_ref().filter(|_| was.team != is.team) {
            lines.push(format!("the ownership of group {name} by team {team} (`team`)"));
        }
        if was.policy.license.is_some() && is.policy.license.is_none() {
            lines.push(format!("the drill requirement of group {name}"));
        }
    }
    lines
}

fn ended_checks(old: &Cluster, new: &Cluster) -> Vec<String> {
    let mut lines = Vec::new();
    for (service, was) in &old.services {
        let Some(is) = new.services.get(service) else {
            let mut databases = old.groups.values().filter_map(|group| group.database.as_ref());
            if databases.all(|database| database.name != *service) {
                lines.push(format!("service {service}"));
            }
            continue;
        };
        if was.critical && !is.critical {
            lines.push(format!("the failover when service {service} fails (`critical`)"));
        }
        let checks = gone(&was.checks, &is.checks);
        lines.extend(checks.map(|(check, _)| format!("check {check} of service {service}")));
    }
    lines
}

/// Names the groups that would fail back under the new configuration, but not under the old one.
fn failback_notes(ledger: &Ledger, change: &Succession<'_>) -> Vec<String> {
    let note = |(name, is): (&GroupName, &Group)| {
        let earlier = change.earlier(name)?;
        let plane = last_plane(ledger, earlier)?;
        let delay = |it: &Group| {
            let is_away = it.home != *plane && it.split.is_empty();
            it.policy.failback.filter(|_| it.policy.mode == Mode::Auto && is_away)
        };
        let after = spoken_span(delay(is)?);
        let removed = || ledger.settings.removed().get(earlier).map(|it| &it.state);
        let state = ledger.groups().get(earlier).or_else(removed)?;
        let last = ledger.last_move_in(state)?;
        let is_new = change.old.groups.get(earlier).and_then(delay).is_none();
        let home = &is.home;
        (is_new && last.failed_over_to.as_ref() == Some(plane)).then(|| {
            format!(
                "group {name} will fail back to {home} once that plane has been healthy for {after}; a freeze keeps \
                 it on {plane}"
            )
        })
    };
    change.new.groups.iter().filter_map(note).collect()
}

fn group_notes(ledger: &Ledger, change: &Succession<'_>) -> Vec<String> {
    const STATE: &str = "freeze, cooldown and drill record";
    let removed: BTreeSet<&GroupName> = change.removed().into_iter().collect();
    let mut notes = Vec::new();
    if !removed.is_empty() {
        notes.push(if ledger.has(Ruleset::V12) {
            format!("a removed group that is added again resumes its plane, {STATE}")
        } else {
            format!(
                "until the upgrade is finished, a removed group loses its plane, {STATE}: if it is added again, it \
                 starts on its preferred plane"
            )
        });
    }
    for (name, group) in change.added().filter_map(|name| change.new.groups.get_key_value(name)) {
        if let Some(earlier) = change.earlier(name) {
            let Some(plane) = last_plane(ledger, earlier) else { continue };
            notes.push(if earlier == name {
                format!("group {name} resumes on {plane}, with its {STATE}")
            } else {
                format!(
                    "group {earlier} is renamed to {name}, and stays on {plane} with its {STATE}"
                )
            });
            continue;
        }
        let home = &group.home;
        let mut owners = group.services.iter().filter_map(|service| ledger.group_of(service));
        if let Some(from) = &group.renamed_from {
            notes.push(format!(
                "group {name} starts on {home}: the cluster has no state of group {from} for it"
            ));
        } else if let Some(from) = owners.find(|owner| removed.contains(owner)) {
            notes.push(format!(
                "group {name} starts on {home} without the state of group {from}; to keep that, write \
                 renamed_from = \"{from}\""
            ));
        }
        if ledger.drained().contains_key(home) {
            notes.push(format!("group {name} starts on {home}, which is excluded as a target"));
        }
    }
    notes
}

fn check_notes(new: &Cluster, unproven: Unproven) -> Vec<String> {
    let note = |(service, planes): (_, BTreeSet<usize>)| {
        let planes = planes.into_iter().map(|plane| new.planes[plane].name.as_str());
        let planes = planes.collect::<Vec<_>>().join(" and ");
        format!("{service} causes no failover until its new checks have passed on {planes}")
    };
    unproven.into_iter().map(note).collect()
}
