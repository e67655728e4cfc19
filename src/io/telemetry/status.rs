//! Exports the cluster's status as gauges.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::{
    DatabaseSummary, FurtherGroups, GroupStatus, MemberStatus, Status,
};
use biplane_kernel::ledger::AlarmKind;
use biplane_model::{DatabaseRole, HealthState};

use super::names::{
    ACTIVE_PLANE, ALARMS, APPLIED_INDEX, CERTIFICATE_DAYS, CLOCK_DIFFERENCE, DATABASE_GUARANTEE,
    DATABASE_ROLE, DRILL_COVERAGE, DRILL_OVERDUE, DRILLED, GROUP_READY, GROUP_TEAM, GROUP_UNPROVEN,
    LAG, LEADER, OPEN_QUESTIONS, QUORUM, REPLICATION_LAG, REPORT, ROUTE_EPOCH, SPLIT, TEAM_ALARMS,
    TERM, TRIED, VERDICT,
};

/// Maximum number of groups that get their own gauges. The services of further groups share one
/// `biplane_verdict` for each plane. Each series costs a scraper resources for as long as it
/// retains the series.
pub const LABELLED_GROUPS: usize = 500;

/// The value of the label `service` for the worst verdict in the groups beyond `LABELLED_GROUPS`.
/// No service can have this name.
const FURTHER_SERVICES: &str = "(others)";

/// The gauges of groups and services that were set from one status, by name and labels.
#[derive(Debug, Default)]
struct Written(BTreeSet<(&'static str, Vec<(&'static str, String)>)>);

impl Written {
    fn set(&mut self, name: &'static str, labels: &[(&'static str, String)], value: f64) {
        let labels = labels.to_vec();
        metrics::gauge!(name, &labels).set(value);
        self.0.insert((name, labels));
    }
}

/// Exports the status of a cluster of any size.
///
/// The recorder keeps the last value of a gauge for ever, which would keep an alert firing for a
/// group, service or controller that the status no longer has. Their gauges are therefore set to
/// NaN.
#[derive(Debug, Default)]
pub struct StatusGauges {
    written: Written,
    members: BTreeSet<String>,
}

impl StatusGauges {
    /// Sets the gauges of `status`, which has at most [`LABELLED_GROUPS`] groups. `further` sums up
    /// the other groups.
    pub fn record(&mut self, status: &Status, further: &FurtherGroups) {
        let written = record_with(status, further);
        for (name, labels) in self.written.0.difference(&written.0) {
            metrics::gauge!(*name, labels).set(f64::NAN);
        }
        self.written = written;
        let controllers: BTreeSet<_> =
            status.members.iter().map(|it| it.name.to_string()).collect();
        for gone in self.members.difference(&controllers) {
            for gauge in [CERTIFICATE_DAYS, LAG, CLOCK_DIFFERENCE] {
                metrics::gauge!(gauge, "member" => gone.clone()).set(f64::NAN);
            }
        }
        self.members = controllers;
    }
}

fn record_with(status: &Status, further: &FurtherGroups) -> Written {
    let leads = status.leader.as_ref() == Some(&status.node);
    metrics::gauge!(LEADER).set(flag(leads));
    metrics::gauge!(QUORUM).set(flag(status.quorum));
    metrics::gauge!(TERM).set(number(status.term));
    metrics::gauge!(APPLIED_INDEX).set(number(status.applied));
    for controller in &status.members {
        record_controller(controller);
    }
    record_alarms(&status.alarms);
    metrics::gauge!(OPEN_QUESTIONS).set(number(status.open_questions as u64));
    let drilled = further.drilled + status.groups.iter().filter(|it| !it.drill_overdue).count();
    let groups = further.count + status.groups.len();
    if groups > 0 {
        metrics::gauge!(DRILL_COVERAGE).set(number(drilled as u64) / number(groups as u64));
    }
    let mut written = Written::default();
    for (plane, verdicts) in &further.verdicts {
        let values = verdicts.iter().map(|it| verdict(it.as_str()));
        let labels = [("service", FURTHER_SERVICES.to_owned()), ("plane", plane.to_string())];
        written.set(VERDICT, &labels, values.fold(f64::NAN, f64::min));
    }
    for (team, kinds) in &status.team_alarms {
        for (kind, count) in kinds {
            let labels = [("team", team.to_string()), ("kind", kind.clone())];
            written.set(TEAM_ALARMS, &labels, number(*count as u64));
        }
    }
    for group in status.groups.iter().take(LABELLED_GROUPS) {
        record_group(&mut written, status, group);
    }
    written
}

/// Sets the alarm gauge for every kind, so that a cleared alarm returns to zero.
pub fn record_alarms(open: &BTreeMap<String, usize>) {
    for kind in AlarmKind::ALL {
        let count = open.get(kind.as_str()).copied().unwrap_or_default();
        metrics::gauge!(ALARMS, "kind" => kind.as_str()).set(number(count as u64));
    }
}

fn record_controller(controller: &MemberStatus) {
    let name = || controller.name.to_string();
    if let Some(days) = controller.certificate_days {
        metrics::gauge!(CERTIFICATE_DAYS, "member" => name()).set(signed(days));
    }
    if let Some(lag) = controller.lag {
        metrics::gauge!(LAG, "member" => name()).set(number(lag));
    }
    if let Some(ms) = controller.clock_ms {
        metrics::gauge!(CLOCK_DIFFERENCE, "member" => name()).set(signed(ms) / 1000.0);
    }
}

fn record_group(written: &mut Written, status: &Status, group: &GroupStatus) {
    let name = group.name.as_str();
    let own = [("group", name.to_owned())];
    if let Some(team) = &group.team {
        written.set(GROUP_TEAM, &[("group", name.to_owned()), ("team", team.to_string())], 1.0);
    }
    written.set(ROUTE_EPOCH, &own, number(group.epoch.counter));
    for plane in &status.planes {
        let labels = [("group", name.to_owned()), ("plane", plane.name.to_string())];
        let share = group.split.as_ref().and_then(|split| split.current.get(&plane.name));
        let is_active = share.map_or(plane.name == group.plane, |share| *share > 0);
        written.set(ACTIVE_PLANE, &labels, flag(is_active));
        if let Some(share) = share {
            written.set(SPLIT, &labels, f64::from(*share) / 100.0);
        }
    }
    if let Some(drilled) = group.drilled {
        written.set(DRILLED, &own, number(drilled.0) / 1_000.0);
    }
    written.set(DRILL_OVERDUE, &own, flag(group.drill_overdue));
    if let Some(readiness) = &group.readiness {
        written.set(GROUP_READY, &own, flag(readiness.ready));
        written.set(GROUP_UNPROVEN, &own, number(readiness.unproven as u64));
    }
    if let Some(tried) = &group.tried {
        // Zero the other series. Otherwise an earlier gradual shift with the opposite result would
        // remain visible.
        for well in [true, false] {
            let labels = [("group", name.to_owned()), ("well", well.to_string())];
            let at = if tried.well == well { number(tried.at.0) / 1_000.0 } else { 0.0 };
            written.set(TRIED, &labels, at);
        }
    }
    if let Some(lag) = &group.lag {
        // The active plane has no lag. Overwrite the value from its time as standby.
        for (plane, ms) in [(&lag.plane, lag.lag_ms), (&group.plane, 0)] {
            let labels = [("group", name.to_owned()), ("plane", plane.to_string())];
            written.set(REPLICATION_LAG, &labels, number(ms) / 1_000.0);
        }
    }
    if let Some(database) = &group.database {
        record_database(written, name, database);
    }
    for service in &group.services {
        for (plane, on_plane) in &service.planes {
            let labels = [("service", service.name.to_string()), ("plane", plane.to_string())];
            written.set(VERDICT, &labels, verdict(&on_plane.verdict));
            for (observer, state) in &on_plane.reports {
                let [service, plane] = labels.clone();
                let labels = [("observer", observer.to_string()), service, plane];
                written.set(REPORT, &labels, report(*state));
            }
        }
    }
}

fn record_database(written: &mut Written, group: &str, database: &DatabaseSummary) {
    let group = ("group", group.to_owned());
    written.set(
        DATABASE_GUARANTEE,
        std::slice::from_ref(&group),
        flag(database.guarantee.is_some()),
    );
    for (plane, server) in &database.servers {
        let plane = ("plane", plane.to_string());
        let role = if server.stale_since.is_some() { DatabaseRole::Unknown } else { server.role };
        for each in DatabaseRole::ALL {
            let labels = [group.clone(), plane.clone(), ("role", each.to_string())];
            written.set(DATABASE_ROLE, &labels, flag(each == role));
        }
        let lag_ms = if role == DatabaseRole::Primary { Some(0) } else { database.lag_ms };
        let seconds = lag_ms.map_or(f64::NAN, |ms| number(ms) / 1_000.0);
        written.set(REPLICATION_LAG, &[group.clone(), plane], seconds);
    }
}

const fn flag(set: bool) -> f64 {
    if set { 1.0 } else { 0.0 }
}

/// Converts to a gauge value. Exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "Prometheus values are floats")]
const fn signed(value: i64) -> f64 {
    value as f64
}

/// Converts to a gauge value. Exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "Prometheus values are floats")]
pub(super) const fn number(value: u64) -> f64 {
    value as f64
}

/// Returns the gauge value that the metric's help text documents.
const fn report(state: HealthState) -> f64 {
    match state {
        HealthState::Unknown => 0.0,
        HealthState::Down => 1.0,
        HealthState::Degraded => 3.0,
        HealthState::Up => 4.0,
    }
}

/// Returns the gauge value that the metric's help text documents.
fn verdict(word: &str) -> f64 {
    match word {
        "down" => 1.0,
        "partial" => 2.0,
        "degraded" => 3.0,
        "up" => 4.0,
        _ => 0.0,
    }
}
