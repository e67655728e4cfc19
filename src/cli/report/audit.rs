//! Builds the report for auditors from the stored records of all groups.

mod write;

use std::collections::{BTreeMap, BTreeSet};

use biplane_api::client::ApiError;
use biplane_kernel::controller::{
    Readiness, ReadinessCheck, ReadinessResult, Status, SwitchoverRecord,
};
use biplane_kernel::drill::{Drill, DrillKind, SiteDrill, SiteDrillKind};
use biplane_kernel::ledger::{Goals, Outage, limits};
use biplane_kernel::switchover::DataLoss;
use biplane_model::{
    DrillId, GroupName, MaxLoss, OutageId, ReasonKind, Verdict, WallTime, whole_ms,
};
use serde::Serialize;

use super::Format;
use super::incident::Incident;
use crate::client::reach::Reach;
use crate::exit::Failure;

const DAY_MS: u64 = 24 * 3_600_000;

/// The time that the report covers. An absent bound is open.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Period {
    from: Option<WallTime>,
    until: Option<WallTime>,
}

pub(super) fn day(text: &str) -> Result<WallTime, String> {
    WallTime::of_date(text)
        .ok_or_else(|| format!("`{text}` is not a day: write for example 2026-10-01"))
}

impl Period {
    pub(super) fn of_days(from: Option<WallTime>, last: Option<WallTime>) -> Result<Self, Failure> {
        if from.zip(last).is_some_and(|(from, last)| from > last) {
            return Err(Failure::usage("--from is after --to", "swap the two days"));
        }
        Ok(Self { from, until: last.map(|day| WallTime(day.0 + DAY_MS - 1)) })
    }

    fn covers(self, at: WallTime) -> bool {
        self.overlaps(at, Some(at))
    }

    fn overlaps(self, began: WallTime, ended: Option<WallTime>) -> bool {
        self.from.zip(ended).is_none_or(|(from, ended)| from <= ended)
            && self.until.is_none_or(|until| began <= until)
    }
}

/// The stored records, each list newest first.
pub(super) struct Records {
    status: Status,
    readiness: Vec<Readiness>,
    outages: Vec<Outage>,
    switchovers: Vec<SwitchoverRecord>,
    drills: Vec<Drill>,
    site_drills: Vec<SiteDrill>,
}

pub(super) async fn fetch(reach: &Reach) -> Result<Records, ApiError> {
    Ok(Records {
        status: reach.show("/v1/status").await?,
        readiness: reach.show("/v1/readiness").await?,
        outages: reach.show("/v1/outages").await?,
        switchovers: reach.show("/v1/switchovers").await?,
        drills: reach.show("/v1/drills").await?,
        site_drills: reach.show("/v1/site-drills").await?,
    })
}

#[derive(Debug, Serialize)]
struct Report<'a> {
    cluster: String,
    period: Period,
    /// The goals that are in force today, in milliseconds.
    goals_ms: BTreeMap<&'static str, u64>,
    groups: BTreeMap<&'a GroupName, GroupReport<'a>>,
    outages: Vec<OutageReport<'a>>,
    site_drills: Vec<&'a SiteDrill>,
    /// For each kind of record of which older ones were dropped, the time of the oldest.
    complete_since: BTreeMap<&'static str, WallTime>,
}

#[derive(Debug, Default, Serialize)]
struct GroupReport<'a> {
    /// The goal for lost writes, if the group has a database.
    max_loss: Option<MaxLoss>,
    drills: BTreeMap<&'static str, DrillCount<'a>>,
    /// The checks of `ready` that say `no` today.
    open_findings: Vec<&'a str>,
    /// The checks of `ready` without evidence today.
    unproven: Vec<&'a str>,
    /// The kinds of drill of which none has passed in the period.
    not_tested: Vec<&'static str>,
}

/// The drills of one kind that have run, whatever their verdict.
#[derive(Debug, Default, Serialize)]
struct DrillCount<'a> {
    passed: u32,
    not_passed: u32,
    longest_recovery_ms: Option<u64>,
    largest_loss: Option<&'a DataLoss>,
}

#[derive(Debug, Serialize)]
struct OutageReport<'a> {
    id: OutageId,
    group: &'a GroupName,
    detected: WallTime,
    /// Absent while the outage lasts.
    recovery_ms: Option<u64>,
    in_time: Option<bool>,
    failed_requests: Option<u64>,
    loss: Option<&'a DataLoss>,
}

impl<'a> DrillCount<'a> {
    fn add(
        &mut self,
        verdict: Option<Verdict>,
        took_ms: Option<u64>,
        losses: impl Iterator<Item = &'a DataLoss>,
    ) {
        *if verdict == Some(Verdict::Succeeded) {
            &mut self.passed
        } else {
            &mut self.not_passed
        } += 1;
        self.longest_recovery_ms = self.longest_recovery_ms.max(took_ms);
        let size = |it: &&DataLoss| (it.bound.is_none(), it.bound, it.transactions);
        self.largest_loss = losses.chain(self.largest_loss).max_by_key(size);
    }
}

fn has_run(verdict: Option<Verdict>) -> bool {
    verdict.is_some_and(|it| it != Verdict::Refused)
}

impl Records {
    fn report(&self, period: Period, goals: &Goals) -> Report<'_> {
        let in_period = |it: &&SiteDrill| {
            period.covers(it.began.wall) && has_run(it.verdict) && it.ended.is_some()
        };
        let site_drills: Vec<_> = self.site_drills.iter().filter(in_period).collect();
        let mut groups = self.groups(period, &site_drills);
        for readiness in &self.readiness {
            let Some(group) = groups.get_mut(&readiness.group) else { continue };
            let with = |result| {
                readiness
                    .checks
                    .iter()
                    .filter(move |it| it.result == result)
                    .map(|it| it.text.as_str())
            };
            // The findings of drills about the active plane are notes.
            let is_of_drill = |it: &&ReadinessCheck| {
                it.reasons.get("text").is_some_and(|it| it.is_kind(ReasonKind::DrillFound))
            };
            let on_active = readiness
                .checks
                .iter()
                .filter(|it| it.result == ReadinessResult::Note)
                .filter(is_of_drill);
            group.open_findings =
                with(ReadinessResult::No).chain(on_active.map(|it| it.text.as_str())).collect();
            group.unproven = with(ReadinessResult::Unproven).collect();
        }
        let spans =
            [("detect", goals.detect), ("locate", goals.locate), ("recover", goals.recover)];
        let spans = spans.into_iter().chain(goals.drill.map(|it| ("drill", it)));
        let oldest = [
            (
                "outages",
                self.outages.len() >= limits::OUTAGES_KEPT,
                self.outages.last().map(|it| it.detected.wall),
            ),
            (
                "switchovers",
                self.switchovers.len() >= limits::SWITCHOVERS_KEPT,
                self.switchovers.last().and_then(|it| Some(it.steps.first()?.wall)),
            ),
            (
                "drills of groups",
                self.drills.len() >= limits::DRILLS_KEPT,
                self.drills.last().map(|it| it.began.wall),
            ),
            (
                "drills of planes",
                self.site_drills.len() >= limits::SITE_DRILLS_KEPT,
                self.site_drills.last().map(|it| it.began.wall),
            ),
        ];
        let is_needed = |at: &WallTime| period.from.is_none_or(|from| from < *at);
        let dropped = oldest.into_iter().filter_map(|(kind, is_full, at)| {
            Some((kind, at.filter(|at| is_full && is_needed(at))?))
        });
        let outages = self.outages.iter().filter(|it| {
            period.overlaps(it.detected.wall, it.end.as_ref().map(|end| end.when.wall))
        });
        Report {
            cluster: self.status.cluster.to_string(),
            period,
            goals_ms: spans.map(|(name, span)| (name, whole_ms(span))).collect(),
            groups,
            outages: outages.map(|it| self.outage(it, goals)).collect(),
            site_drills,
            complete_since: dropped.collect(),
        }
    }

    fn groups(
        &self,
        period: Period,
        site_drills: &[&SiteDrill],
    ) -> BTreeMap<&GroupName, GroupReport<'_>> {
        let mut losses: BTreeMap<DrillId, Vec<&DataLoss>> = BTreeMap::new();
        for (drill, data) in
            self.switchovers.iter().filter_map(|it| it.drill.zip(it.handover.data.as_ref()))
        {
            losses.entry(drill).or_default().push(data);
        }
        let mut groups = BTreeMap::new();
        for status in &self.status.groups {
            let mut group = GroupReport {
                max_loss: status.database.as_ref().map(|it| it.max_loss),
                ..GroupReport::default()
            };
            let is_own = |it: &&Drill| it.group == status.name && it.kind != DrillKind::DryRun;
            for drill in self
                .drills
                .iter()
                .filter(is_own)
                .filter(|it| period.covers(it.began.wall) && has_run(it.verdict))
            {
                let lost = losses.get(&drill.id).into_iter().flatten().copied();
                group.drills.entry(drill.kind.as_str()).or_default().add(
                    drill.verdict,
                    drill.took_ms,
                    lost,
                );
            }
            for drill in site_drills {
                if let Some(verdict) = drill.verdict_for(&status.name) {
                    let count = group.drills.entry(drill.kind.as_str()).or_default();
                    count.add(Some(verdict), None, std::iter::empty());
                }
            }
            let passed: BTreeSet<_> = group
                .drills
                .iter()
                .filter(|(_, it)| it.passed > 0)
                .map(|(kind, _)| *kind)
                .collect();
            let of_groups = DrillKind::ALL
                .into_iter()
                .filter(|it| *it != DrillKind::DryRun)
                .map(DrillKind::as_str);
            let kinds = of_groups.chain(SiteDrillKind::ALL.map(SiteDrillKind::as_str));
            group.not_tested = kinds.filter(|kind| !passed.contains(kind)).collect();
            groups.insert(&status.name, group);
        }
        groups
    }

    fn outage<'a>(&'a self, outage: &'a Outage, goals: &Goals) -> OutageReport<'a> {
        let recovery_ms = Incident::of_outage(outage, goals).took("recovered");
        let id = outage.switchover.map(|id| id.to_string());
        let switchover = self.switchovers.iter().find(|it| Some(&it.id) == id.as_ref());
        OutageReport {
            id: outage.id,
            group: &outage.group,
            detected: outage.detected.wall,
            recovery_ms,
            in_time: recovery_ms.map(|it| it <= whole_ms(goals.recover)),
            failed_requests: outage.users.as_ref().map(|it| it.failed),
            loss: switchover.and_then(|it| it.handover.data.as_ref()),
        }
    }
}

pub(super) fn print(
    records: &Records,
    period: Period,
    goals: &Goals,
    format: Format,
) -> Result<(), Failure> {
    let report = records.report(period, goals);
    match format {
        Format::Json => crate::print_json(&report)?,
        Format::Text => crate::print(&write::document(&report, format)),
        Format::Md | Format::Html => crate::print_unwrapped(&write::document(&report, format)),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn period_includes_its_whole_last_day_and_no_more() {
        let [first, last, next] =
            ["2026-10-01", "2026-10-31", "2026-11-01"].map(|it| day(it).unwrap());
        let period = Period::of_days(Some(first), Some(last)).unwrap();
        let times = [first.0 - 1, first.0, next.0 - 1, next.0];
        assert_eq!(times.map(|at| period.covers(WallTime(at))), [false, true, true, false]);
        let before = WallTime(first.0 - 1);
        let ends = [None, Some(first), Some(before)];
        assert_eq!(ends.map(|end| period.overlaps(before, end)), [true, true, false]);
        assert!(Period::of_days(Some(last), Some(first)).is_err() && day("1.10.2026").is_err());
    }
}
