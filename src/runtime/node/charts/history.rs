//! The history of all groups: which of them have a series, how much each may keep, and what a
//! change of the clock or the configuration does to them. Times are cluster times.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_api::{Period, Recorded};
use biplane_kernel::ledger::{Cluster, Ledger};
use biplane_kernel::shift::Tally;
use biplane_model::{GroupName, Moment, PlaneName, WallTime, whole_ms};

use super::checks::{ChartedChecks, CheckedPlane};
use super::gateways::{Gateways, Increase};
use super::health::{HealthLog, health_of};
use super::limits::{CHARTED_GROUPS, FINE_STEP, KEPT, STEPS_KEPT};
use super::series::{COARSE_STEPS, Series};
use super::tap::Sample;
use crate::limits::REPORT_EVERY;

/// Everything that a controller has recorded for charts.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The time from the first call of [`Self::advance`], or from a day ago, until the last call.
    covered: Option<Period>,
    config: Option<Arc<Cluster>>,
    charted: Arc<ChartedChecks>,
    gateways: Gateways,
    traffic: BTreeMap<GroupName, Series>,
    checks: BTreeMap<GroupName, Series>,
    health: HealthLog,
    /// The index of the ledger from which the health was last read.
    health_index: Option<u64>,
}

impl History {
    fn now(&self) -> WallTime {
        self.covered.map(|covered| covered.until).unwrap_or_default()
    }

    /// Moves the time on. `in_quorum` says whether the controller knows the health of groups.
    pub(super) fn advance(&mut self, wall: WallTime, in_quorum: bool) {
        let step_ms = whole_ms(FINE_STEP);
        let Period { from, until: before } =
            self.covered.unwrap_or(Period { from: wall, until: wall });
        // Cluster time is corrected by small amounts all the time. Only a real step loses data.
        let set_back = before.0.saturating_sub(wall.0) > step_ms;
        let now = if set_back { wall } else { wall.max(before) };
        if set_back {
            self.series().for_each(|series| series.rewind(now));
            self.health.rewind(now);
        } else if !in_quorum || now.0 - before.0 > step_ms {
            self.health.add_unknown(Period { from: before, until: now });
        }
        let oldest = WallTime(now.0.saturating_sub(whole_ms(KEPT)));
        self.covered = Some(Period { from: from.clamp(oldest, now), until: now });
        if now.0 / step_ms != before.0 / step_ms {
            self.health.trim(oldest);
            self.trim_series(now);
        }
    }

    fn series(&mut self) -> impl Iterator<Item = &mut Series> {
        self.traffic.values_mut().chain(self.checks.values_mut())
    }

    fn trim_series(&mut self, now: WallTime) {
        let share = STEPS_KEPT / (self.traffic.len() + self.checks.len()).max(1);
        self.series().for_each(|series| series.trim(now, share.saturating_sub(COARSE_STEPS)));
        for table in [&mut self.traffic, &mut self.checks] {
            table.retain(|_, series| !series.is_empty());
        }
    }

    /// Adopts a configuration. Returns the checks to chart from now on, unless it is the same one.
    pub(super) fn configure(&mut self, config: &Arc<Cluster>) -> Option<Arc<ChartedChecks>> {
        if self.config.as_ref().is_some_and(|known| Arc::ptr_eq(known, config)) {
            return None;
        }
        if let Some(old) = self.config.replace(Arc::clone(config)) {
            // Values are stored by the index of their plane, so they are lost if the planes change.
            let same_planes = plane_names(&old) == plane_names(config);
            let stays = |group: &GroupName| {
                same_planes && old.groups.contains_key(group) && config.groups.contains_key(group)
            };
            self.traffic.retain(|group, _| stays(group));
            self.checks.retain(|group, _| stays(group));
            self.health.retain_groups(stays);
            for group in config.groups.keys().filter(|group| !stays(group)) {
                self.health.add_group(self.now(), group);
            }
        }
        self.charted = Arc::new(ChartedChecks::new(config, &self.charted));
        Some(Arc::clone(&self.charted))
    }

    /// Records the health of every group, if the ledger has changed.
    pub(super) fn follow_health(&mut self, ledger: &Ledger) {
        let Some(config) = ledger.config() else { return };
        if self.health_index.replace(ledger.index()) != Some(ledger.index()) {
            for (name, group) in &config.groups {
                self.health.set(self.now(), name, health_of(ledger, config, name, group));
            }
        }
    }

    pub(super) fn add(&mut self, sample: Sample) {
        let increases = match sample {
            Sample::Report { at, process, counts } => self.gateways.on_report(at, &process, counts),
            Sample::Relayed { at, from, frame } => self.gateways.on_relayed(at, from, &frame),
            Sample::Probed { planes, took } => return self.add_probe(&planes, took),
        };
        increases.into_iter().for_each(|increase| self.add_traffic(increase));
    }

    pub(super) fn forget_silent_gateways(&mut self, now: Moment) {
        self.gateways.forget_silent(now);
    }

    fn add_traffic(&mut self, Increase { gateway, group, watched, planes }: Increase) {
        let now = self.now();
        let Some(config) = self.config.as_ref().filter(|it| it.groups.contains_key(&group)) else {
            return;
        };
        if self.traffic.len() < CHARTED_GROUPS || self.traffic.contains_key(&group) {
            let tallies = plane_names(config).map(|plane| planes.get(plane));
            self.traffic.entry(group).or_default().count_traffic(now, gateway, watched, tallies);
        }
    }

    fn add_probe(&mut self, planes: &[CheckedPlane], took: Option<Duration>) {
        let mut tally = Tally::default();
        match took {
            Some(took) => {
                tally.answered = 1;
                tally.waits.add(took);
            }
            None => tally.failed = 1,
        }
        let now = self.now();
        // The group may have been removed while the probe ran.
        for checked in planes.iter().filter(|it| self.charted.interval(&it.group).is_some()) {
            self.checks.entry(checked.group.clone()).or_default().count(now, checked.plane, &tally);
        }
    }

    pub(super) fn recorded(&self, group: &GroupName, period: Period) -> Recorded {
        let Some((covered, config)) = self.covered.zip(self.config.as_deref()) else {
            return Recorded { since: period.until, ..Recorded::default() };
        };
        if !config.groups.contains_key(group) {
            return Recorded { since: covered.until, ..Recorded::default() };
        }
        let planes = plane_names(config);
        let gateways = self.traffic.get(group).map(|it| it.shown(period, planes, REPORT_EVERY));
        let interval = self.charted.interval(group);
        let mut checks =
            self.checks.get(group).zip(interval).map(|(it, every)| it.shown(period, planes, every));
        for values in checks.iter_mut().flat_map(|series| series.planes.values_mut()) {
            values.per_second.clear();
        }
        let no_room_for_traffic = gateways.is_none()
            && self.traffic.len() >= CHARTED_GROUPS
            && config.routes.values().any(|route| route.group == *group);
        let known =
            Period { from: period.from.max(covered.from), until: period.until.min(covered.until) };
        let health = |plane: usize| (planes[plane].clone(), self.health.shown(group, plane, known));
        Recorded {
            since: covered.from,
            gateways,
            checks,
            over_limit: no_room_for_traffic || interval.is_none(),
            health: [0, 1].map(health).into(),
        }
    }

    /// Returns the number of steps that there is memory for.
    #[cfg(test)]
    pub(super) fn capacity(&mut self) -> usize {
        self.series().map(|series| series.capacity()).sum()
    }
}

fn plane_names(config: &Cluster) -> [&PlaneName; 2] {
    config.planes.each_ref().map(|plane| &plane.name)
}
