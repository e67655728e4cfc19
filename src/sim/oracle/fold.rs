//! Derives freezes and drains from the log, independently of the kernel, for the oracles that need
//! them.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::{Cluster, Command, FreezeWindow, RequestKey, limits};
use biplane_model::{FreezeName, GroupName, LedgerTime, PlaneName, WallTime, whole_ms};

use super::{Book, Committed};

/// The frozen groups and the drained planes.
pub(super) type FreezesAndDrains = (BTreeSet<GroupName>, BTreeSet<PlaneName>);

/// A group's freeze.
#[derive(Clone, Debug)]
struct Frozen {
    /// When the freeze ends, or `None` if an operator must end it.
    until: Option<LedgerTime>,
    /// The scheduled window that caused the freeze, or `None` if an operator requested it.
    window: Option<FreezeName>,
    /// When the operator's freeze ends that this window outlasts.
    covered_until: Option<LedgerTime>,
}

impl Frozen {
    /// Returns when the operator's freeze ends, if there is one and it has an end.
    const fn operators_until(&self) -> Option<LedgerTime> {
        if self.window.is_some() { self.covered_until } else { self.until }
    }
}

/// A rewind, which sets the cluster time back, and which a jump forward can still undo.
#[derive(Clone, Debug)]
struct Rewind {
    from: WallTime,
    to: WallTime,
    /// The start times of freeze windows that it replaced.
    begun: BTreeMap<FreezeName, WallTime>,
}

/// The state of freezes and drains, updated entry by entry.
#[derive(Clone, Debug, Default)]
pub(super) struct FreezeTracker {
    /// The state after the last command.
    pub(super) now: FreezesAndDrains,
    frozen: BTreeMap<GroupName, Frozen>,
    /// The freezes of removed groups, by the name that the group had before any rename.
    shelved: BTreeMap<GroupName, Frozen>,
    /// When each drain ends, or `None` if an operator must end it.
    drained: BTreeMap<PlaneName, Option<LedgerTime>>,
    /// For each freeze window, the latest start time that has been handled.
    begun: BTreeMap<FreezeName, WallTime>,
    /// Oldest first. No scenario nests as many rewinds as the ledger keeps.
    rewinds: Vec<Rewind>,
    time: LedgerTime,
    wall: WallTime,
    /// The requests already applied. A request may be logged again, and then has no effect.
    done: BTreeSet<RequestKey>,
}

impl FreezeTracker {
    /// Applies the next log entry. Calls `before` with each command and the state just before it.
    pub(super) fn take(
        &mut self,
        book: &Book,
        entry: &Committed,
        mut before: impl FnMut(&Command, &FreezesAndDrains),
    ) {
        let Some(envelope) = &entry.envelope else { return };
        let passed_ms = envelope.at.0.saturating_sub(self.time.0);
        let jump_ms = envelope.wall.0.saturating_sub(self.wall.0).saturating_sub(passed_ms);
        (self.time, self.wall) = (self.time.max(envelope.at), self.wall.max(envelope.wall));
        self.end_rewinds(jump_ms);
        self.pass_time();
        let mut cluster = book.settings.at(entry.index.saturating_sub(1));
        for command in &envelope.commands {
            if matches!(command, Command::Configure(_) | Command::Reconfigure(_)) {
                let new = book.settings.at(entry.index);
                if let Some(new) = new {
                    self.hand_over(book, new);
                }
                self.configure(book, cluster.map(AsRef::as_ref), new.map(AsRef::as_ref));
                cluster = new;
            }
            before(command, &self.now);
            if matches!(command, Command::Drain { request, .. } if book.refused_drains.contains(request))
            {
                continue;
            }
            if let Some(cluster) = cluster {
                self.carry_out(command, cluster);
            } else if let Command::Freeze { request, .. } | Command::Drain { request, .. } = command
            {
                // Before the first configuration the request has no effect, and neither has a later
                // duplicate.
                self.done.insert(*request);
            }
        }
    }

    fn show(&mut self) {
        self.now = (self.frozen.keys().cloned().collect(), self.drained.keys().cloned().collect());
    }

    /// Ends the rewinds whose replaced time has come. If it came by a jump, the windows that had
    /// begun before the rewind do not begin again.
    fn end_rewinds(&mut self, jump_ms: u64) {
        while let Some(last) = self.rewinds.pop_if(|last| last.from <= self.wall) {
            if jump_ms < (last.from.0 - last.to.0) / 2 {
                continue;
            }
            for (name, was) in last.begun {
                self.begun.entry(name).and_modify(|begun| *begun = was.max(*begun));
            }
        }
    }

    /// Removes the freezes and drains that have expired.
    fn pass_time(&mut self) {
        let lasts = |until: &Option<LedgerTime>| until.is_none_or(|until| until > self.time);
        let before = (self.frozen.len(), self.drained.len());
        self.frozen.retain(|_, it| lasts(&it.until));
        self.drained.retain(|_, until| lasts(until));
        if before != (self.frozen.len(), self.drained.len()) {
            self.show();
        }
    }

    /// Sets aside the freezes of the groups that `new` lacks, and restores those of the groups that
    /// it renames or brings back.
    fn hand_over(&mut self, book: &Book, new: &Cluster) {
        for (group, frozen) in self.frozen.iter().filter(|it| !new.groups.contains_key(it.0)) {
            self.shelved.insert(book.settings.first_name(group).clone(), frozen.clone());
        }
        for group in new.groups.keys() {
            let frozen = self.shelved.remove(book.settings.first_name(group));
            let lasts = |it: &Frozen| it.until.is_none_or(|until| until > self.time);
            if let Some(frozen) = frozen.filter(lasts) {
                self.frozen.insert(group.clone(), frozen);
            }
        }
    }

    /// Applies a configuration, which may be unchanged. A window that was removed or changed stops
    /// freezing its groups, but an operator's freeze under it stays.
    fn configure(&mut self, book: &Book, old: Option<&Cluster>, new: Option<&Cluster>) {
        let Some(new) = new else { return };
        self.frozen.retain(|group, _| new.groups.contains_key(group));
        let known =
            |name: &FreezeName| old.and_then(|old| old.freezes.get(name)) == new.freezes.get(name);
        self.frozen.retain(|_, it| {
            if it.window.as_ref().is_none_or(known) {
                return true;
            }
            *it = Frozen { until: it.covered_until, window: None, covered_until: None };
            it.until.is_some_and(|until| until > self.time)
        });
        self.begun.retain(|name, _| new.freezes.contains_key(name));
        for (name, window) in &new.freezes {
            if !known(name) {
                let lasts = whole_ms(window.lasts);
                self.begun.insert(name.clone(), WallTime(self.wall.0.saturating_sub(lasts)));
            } else if let Some(old) = old {
                self.join(book, old, new, (name, window));
            }
        }
        self.show();
    }

    /// Extends an active freeze window to the groups that the new configuration adds. A renamed
    /// group is not added, and keeps its state.
    fn join(
        &mut self,
        book: &Book,
        old: &Cluster,
        new: &Cluster,
        (name, window): (&FreezeName, &FreezeWindow),
    ) {
        let mut theirs = self.frozen.values().filter(|it| it.window.as_ref() == Some(name));
        let Some(theirs) = theirs.next().cloned() else { return };
        let leaving = old.groups.keys().filter(|group| !new.groups.contains_key(*group));
        let leaving: BTreeSet<_> = leaving.map(|group| book.settings.first_name(group)).collect();
        let added = new.groups.keys().filter(|group| {
            !old.groups.contains_key(*group) && !leaving.contains(book.settings.first_name(group))
        });
        for group in added.filter(|group| is_in(window, group)) {
            self.freeze(group, Frozen { covered_until: None, ..theirs.clone() });
        }
    }

    fn after(&self, ms: u64) -> LedgerTime {
        LedgerTime(self.time.0.saturating_add(ms))
    }

    fn carry_out(&mut self, command: &Command, cluster: &Cluster) {
        match command {
            Command::Freeze { request, groups, on, for_ms, .. } => {
                let there = |group: &GroupName| cluster.groups.contains_key(group);
                // A request that names an unknown group has no effect at all.
                if !self.done.insert(*request) || !groups.iter().all(there) {
                    return;
                }
                let until = for_ms.map(|ms| self.after(ms));
                let named = |group: &&GroupName| groups.is_empty() || groups.contains(*group);
                for group in cluster.groups.keys().filter(named) {
                    if *on {
                        self.freeze(group, Frozen { until, window: None, covered_until: None });
                    } else {
                        self.frozen.remove(group);
                    }
                }
            }
            Command::Drain { request, plane, on, for_ms, .. } if self.done.insert(*request) => {
                if *on {
                    self.drained.insert(plane.clone(), for_ms.map(|ms| self.after(ms)));
                } else {
                    self.drained.remove(plane);
                }
            }
            Command::FreezeWindow { name, at, left_ms } => {
                let Some(window) = cluster.freezes.get(name) else { return };
                if self.begun.get(name).is_none_or(|done| done >= at) {
                    return;
                }
                self.begun.insert(name.clone(), *at);
                let until = Some(self.after(*left_ms));
                let groups = cluster.groups.keys().filter(|group| is_in(window, group));
                for group in groups.filter(|_| *left_ms > 0) {
                    let window = Some(name.clone());
                    self.freeze(group, Frozen { until, window, covered_until: None });
                }
            }
            Command::RewindTime { to } if self.wall.0 > to.0 + whole_ms(limits::TIME_AHEAD) => {
                let mut rewind = Rewind { from: self.wall, to: *to, begun: BTreeMap::new() };
                self.wall = *to;
                for (name, window) in &cluster.freezes {
                    if let Some(begun) = self.begun.get_mut(name).filter(|begun| **begun > *to) {
                        rewind.begun.insert(name.clone(), *begun);
                        *begun = WallTime(to.0.saturating_sub(whole_ms(window.lasts)));
                    }
                }
                self.rewinds.push(rewind);
            }
            _ => return,
        }
        self.show();
    }

    /// Freezes a group. If it is already frozen, the freeze that ends later wins.
    fn freeze(&mut self, group: &GroupName, new: Frozen) {
        let ends = self.frozen.get(group).map(|known| known.until);
        let longer = match (ends, new.until) {
            (None, _) | (_, None) => true,
            (Some(None), Some(_)) => false,
            (Some(Some(ends)), Some(until)) => ends <= until,
        };
        let known = self.frozen.get(group).and_then(Frozen::operators_until);
        let operators_until = known.max(new.operators_until());
        if longer {
            self.frozen.insert(group.clone(), new);
        }
        if let Some(winner) = self.frozen.get_mut(group).filter(|it| it.window.is_some()) {
            winner.covered_until = operators_until;
        }
    }
}

fn is_in(window: &FreezeWindow, group: &GroupName) -> bool {
    window.groups.is_empty() || window.groups.contains(group)
}
