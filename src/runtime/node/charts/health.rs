//! The health of all groups over time. Only changes are stored, so a healthy group takes no memory.

use std::collections::{BTreeMap, VecDeque};

use biplane_api::{ChartHealth, HealthPeriod, Period};
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{Cluster, Group, Ledger};
use biplane_kernel::switchover::Sleep;
use biplane_model::{GroupName, WallTime};

use super::limits::{HEALTH_CHANGES_KEPT, UNKNOWN_PERIODS_KEPT};

/// A group's health on both planes.
type Pair = [ChartHealth; 2];

const HEALTHY: Pair = [ChartHealth::Up; 2];

#[derive(Debug)]
struct Change {
    at: WallTime,
    group: GroupName,
    /// The health until then, or `None` if the group did not exist.
    before: Option<Pair>,
}

/// The present health, and the changes that lead back from it.
#[derive(Debug, Default)]
pub(super) struct HealthLog {
    /// The groups that are not up on both planes.
    unwell: BTreeMap<GroupName, Pair>,
    changes: VecDeque<Change>,
    /// The periods in which the controller had no quorum or did not run, oldest first.
    unknown: VecDeque<Period>,
    /// Changes and unknown periods from before this time may have been dropped.
    since: WallTime,
}

impl HealthLog {
    pub(super) fn set(&mut self, at: WallTime, group: &GroupName, health: Pair) {
        let before = if health == HEALTHY {
            self.unwell.remove(group)
        } else {
            self.unwell.insert(group.clone(), health)
        };
        let before = before.unwrap_or(HEALTHY);
        if before != health {
            self.push(Change { at, group: group.clone(), before: Some(before) });
        }
    }

    /// Notes that a group did not exist before `at`.
    pub(super) fn add_group(&mut self, at: WallTime, group: &GroupName) {
        self.push(Change { at, group: group.clone(), before: None });
    }

    fn push(&mut self, change: Change) {
        if self.changes.len() == HEALTH_CHANGES_KEPT
            && let Some(dropped) = self.changes.pop_front()
        {
            self.since = self.since.max(dropped.at);
        }
        self.changes.push_back(change);
    }

    pub(super) fn add_unknown(&mut self, period: Period) {
        if let Some(last) = self.unknown.back_mut().filter(|last| last.until >= period.from) {
            last.until = period.until;
            return;
        }
        if self.unknown.len() == UNKNOWN_PERIODS_KEPT
            && let Some(dropped) = self.unknown.pop_front()
        {
            self.since = self.since.max(dropped.until);
        }
        self.unknown.push_back(period);
    }

    pub(super) fn retain_groups(&mut self, exists: impl Fn(&GroupName) -> bool) {
        self.unwell.retain(|group, _| exists(group));
        self.changes.retain(|change| exists(&change.group));
    }

    /// Drops the changes from before `oldest`.
    pub(super) fn trim(&mut self, oldest: WallTime) {
        let expired = self.changes.partition_point(|change| change.at < oldest);
        self.changes.drain(..expired);
        self.changes.shrink_to(2 * self.changes.len());
    }

    /// Moves everything that is later than `now` to `now`, after the clock was set back.
    pub(super) fn rewind(&mut self, now: WallTime) {
        self.changes.iter_mut().for_each(|change| change.at = change.at.min(now));
        self.unknown.retain(|period| period.from < now);
        self.unknown.iter_mut().for_each(|period| period.until = period.until.min(now));
        self.since = self.since.min(now);
    }

    /// Returns a group's health on one plane, oldest first. `period` must not end in the future.
    pub(super) fn shown(
        &self,
        group: &GroupName,
        plane: usize,
        period: Period,
    ) -> Vec<HealthPeriod> {
        let start = period.from.max(self.since);
        let mut health = Some(self.unwell.get(group).copied().unwrap_or(HEALTHY));
        let mut until = period.until;
        let mut newest_first = Vec::new();
        let mut note = |from: WallTime, until, health: Option<Pair>| {
            let period = Period { from: from.max(start), until };
            newest_first.extend(health.map(|it| HealthPeriod { period, health: it[plane] }));
        };
        for change in self.changes.iter().rev().filter(|change| change.group == *group) {
            if change.before.map(|it| it[plane]) != health.map(|it| it[plane]) {
                note(change.at, until, health);
                (health, until) = (change.before, until.min(change.at));
            }
        }
        note(start, until, health);
        newest_first.into_iter().rev().flat_map(|it| self.known_parts(it)).collect()
    }

    /// Cuts the unknown periods out of a period. Empty parts are left out.
    fn known_parts(&self, HealthPeriod { period, health }: HealthPeriod) -> Vec<HealthPeriod> {
        let Period { mut from, until } = period;
        let mut parts = Vec::new();
        for unknown in self.unknown.iter().filter(|it| it.until > period.from && it.from < until) {
            parts.push(Period { from, until: unknown.from });
            from = unknown.until;
        }
        parts.push(Period { from, until });
        parts.retain(|part| part.from < part.until);
        parts.into_iter().map(|period| HealthPeriod { period, health }).collect()
    }
}

/// Returns a group's health on both planes, as the console shows it for the present.
pub(super) fn health_of(
    ledger: &Ledger,
    config: &Cluster,
    name: &GroupName,
    group: &Group,
) -> Pair {
    let critical =
        group.services.iter().filter(|it| config.services.get(*it).is_some_and(|it| it.critical));
    let verdicts: Vec<[Verdict; 2]> = critical.map(|service| ledger.verdicts(service)).collect();
    [0, 1].map(|plane| {
        let any = |verdict| verdicts.iter().any(|planes| planes[plane] == verdict);
        match ledger.sleep(name, &config.planes[plane].name) {
            Some(Sleep::Asleep) => ChartHealth::Asleep,
            Some(Sleep::Waking) => ChartHealth::Waking,
            None if any(Verdict::Down) => ChartHealth::Down,
            None if any(Verdict::Degraded) => ChartHealth::Degraded,
            None if any(Verdict::Partial) => ChartHealth::Partial,
            None if any(Verdict::NoData) || verdicts.is_empty() => ChartHealth::NoData,
            None if ledger.fails_users(name, &config.planes[plane].name) => ChartHealth::UsersFail,
            None => ChartHealth::Up,
        }
    })
}
