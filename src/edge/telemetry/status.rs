//! Exports the cluster's status as gauges.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::{FurtherGroups, GroupStatus, MemberStatus, Status};
use biplane_kernel::domain::{HealthState, PlaneName};
use biplane_kernel::ledger::AlarmKind;

use super::names::{
    ACTIVE_PLANE, ALARMS, APPLIED_INDEX, CERTIFICATE_DAYS, CLOCK_DIFFERENCE, DRILL_COVERAGE,
    DRILL_OVERDUE, DRILLED, GROUP_READY, GROUP_UNPROVEN, LAG, LEADER, OPEN_QUESTIONS, QUORUM,
    REPLICATION_LAG, REPORT, ROUTE_EPOCH, TERM, TRIED, VERDICT,
};

/// Maximum number of groups that get their own gauges. The services of further groups share one
/// `biplane_verdict` for each plane. Each series costs a scraper resources for as long as it
/// retains the series.
pub const LABELLED_GROUPS: usize = 500;

/// The value of the label `service` for the worst verdict in the groups beyond `LABELLED_GROUPS`.
/// No service can have this name.
const FURTHER_SERVICES: &str = "(others)";

/// The labels of one `biplane_verdict`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct VerdictLabels {
    service: String,
    plane: String,
}

impl VerdictLabels {
    fn set(&self, value: f64) {
        let Self { service, plane } = self.clone();
        metrics::gauge!(VERDICT, "service" => service, "plane" => plane).set(value);
    }
}

/// Exports the status of a cluster of any size.
///
/// The recorder keeps the last value of a gauge for ever, which would keep an alert firing for a
/// service or controller that has left the configuration. The verdict of such a service and the
/// gauges of such a controller are therefore set to NaN.
#[derive(Debug, Default)]
pub struct StatusGauges {
    verdicts: BTreeSet<VerdictLabels>,
    members: BTreeSet<String>,
}

impl StatusGauges {
    /// Sets the gauges of `status`, which has at most [`LABELLED_GROUPS`] groups. `further` sums up
    /// the other groups.
    pub fn record(&mut self, status: &Status, further: &FurtherGroups) {
        record_with(status, further);
        let services = status.groups.iter().flat_map(|group| &group.services);
        let own = services.flat_map(|service| {
            let labels = |plane: &PlaneName| VerdictLabels {
                service: service.name.to_string(),
                plane: plane.to_string(),
            };
            service.planes.keys().map(labels)
        });
        let verdicts: BTreeSet<_> =
            own.chain(further.verdicts.keys().map(further_labels)).collect();
        self.verdicts.difference(&verdicts).for_each(|gone| gone.set(f64::NAN));
        self.verdicts = verdicts;
        let members: BTreeSet<_> = status.members.iter().map(|it| it.name.to_string()).collect();
        for gone in self.members.difference(&members) {
            for gauge in [CERTIFICATE_DAYS, LAG, CLOCK_DIFFERENCE] {
                metrics::gauge!(gauge, "member" => gone.clone()).set(f64::NAN);
            }
        }
        self.members = members;
    }
}

fn further_labels(plane: &PlaneName) -> VerdictLabels {
    VerdictLabels { service: FURTHER_SERVICES.to_owned(), plane: plane.to_string() }
}

/// Sets the gauges of the cluster's status. Unlike `StatusGauges`, it leaves the gauges of removed
/// services and controllers at their last value.
pub fn record_status(status: &Status) {
    record_with(status, &FurtherGroups::default());
}

fn record_with(status: &Status, further: &FurtherGroups) {
    let leads = status.leader.as_ref() == Some(&status.node);
    metrics::gauge!(LEADER).set(flag(leads));
    metrics::gauge!(QUORUM).set(flag(status.quorum));
    metrics::gauge!(TERM).set(number(status.term));
    metrics::gauge!(APPLIED_INDEX).set(number(status.applied));
    for member in &status.members {
        record_member(member);
    }
    record_alarms(&status.alarms);
    metrics::gauge!(OPEN_QUESTIONS).set(number(status.open_questions as u64));
    let drilled = further.drilled + status.groups.iter().filter(|it| !it.drill_overdue).count();
    let groups = further.count + status.groups.len();
    if groups > 0 {
        metrics::gauge!(DRILL_COVERAGE).set(number(drilled as u64) / number(groups as u64));
    }
    for (plane, verdicts) in &further.verdicts {
        let values = verdicts.iter().map(|it| verdict(it.as_str()));
        further_labels(plane).set(values.fold(f64::NAN, f64::min));
    }
    for group in status.groups.iter().take(LABELLED_GROUPS) {
        record_group(status, group);
    }
}

/// Sets the alarm gauge for every kind, so that a cleared alarm returns to zero.
pub fn record_alarms(open: &BTreeMap<String, usize>) {
    for kind in AlarmKind::ALL {
        let count = open.get(kind.as_str()).copied().unwrap_or_default();
        metrics::gauge!(ALARMS, "kind" => kind.as_str()).set(number(count as u64));
    }
}

fn record_member(member: &MemberStatus) {
    let name = || member.name.to_string();
    if let Some(days) = member.certificate_days {
        metrics::gauge!(CERTIFICATE_DAYS, "member" => name()).set(signed(days));
    }
    if let Some(lag) = member.lag {
        metrics::gauge!(LAG, "member" => name()).set(number(lag));
    }
    if let Some(ms) = member.clock_ms {
        metrics::gauge!(CLOCK_DIFFERENCE, "member" => name()).set(signed(ms) / 1000.0);
    }
}

fn record_group(status: &Status, group: &GroupStatus) {
    let name = group.name.as_str();
    metrics::gauge!(ROUTE_EPOCH, "group" => name.to_owned()).set(number(group.epoch.counter));
    for plane in &status.planes {
        let labels = [("group", name.to_owned()), ("plane", plane.name.to_string())];
        metrics::gauge!(ACTIVE_PLANE, &labels).set(flag(plane.name == group.plane));
    }
    if let Some(drilled) = group.drilled {
        metrics::gauge!(DRILLED, "group" => name.to_owned()).set(number(drilled.0) / 1_000.0);
    }
    metrics::gauge!(DRILL_OVERDUE, "group" => name.to_owned()).set(flag(group.drill_overdue));
    if let Some(readiness) = &group.readiness {
        metrics::gauge!(GROUP_READY, "group" => name.to_owned()).set(flag(readiness.ready));
        metrics::gauge!(GROUP_UNPROVEN, "group" => name.to_owned())
            .set(number(readiness.unproven as u64));
    }
    if let Some(tried) = &group.tried {
        // Zero the other series. Otherwise an earlier trial with the opposite result would remain
        // visible.
        for well in [true, false] {
            let labels = [("group", name.to_owned()), ("well", well.to_string())];
            let at = if tried.well == well { number(tried.at.0) / 1_000.0 } else { 0.0 };
            metrics::gauge!(TRIED, &labels).set(at);
        }
    }
    if let Some(lag) = &group.lag {
        // The active plane has no lag. Overwrite the value from its time as standby.
        for (plane, ms) in [(&lag.plane, lag.lag_ms), (&group.plane, 0)] {
            let labels = [("group", name.to_owned()), ("plane", plane.to_string())];
            metrics::gauge!(REPLICATION_LAG, &labels).set(number(ms) / 1_000.0);
        }
    }
    for service in &group.services {
        for (plane, on_plane) in &service.planes {
            let labels = [("service", service.name.to_string()), ("plane", plane.to_string())];
            metrics::gauge!(VERDICT, &labels).set(verdict(&on_plane.verdict));
            for (observer, state) in &on_plane.reports {
                let [service, plane] = labels.clone();
                let labels = [("observer", observer.to_string()), service, plane];
                metrics::gauge!(REPORT, &labels).set(report(*state));
            }
        }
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
