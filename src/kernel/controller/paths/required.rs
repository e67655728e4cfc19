//! Judges the drivers' targets with `required = true`, such as a program that promotes a database.
//! Since ruleset 12.
//!
//! A target's last path report says that it is required, and counts however old it is. Several
//! drivers may write to one target, which has the same name in each. Any of them can confirm it.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Epoch, GroupName, Reason, reasons};

use super::report::CarrierReport;
use super::survey::Survey;
use crate::controller::limits;
use crate::switchover::Switchover;

/// The longest `timeout` of a target that extends a verification.
const LONGEST_WRITE: Duration = Duration::from_secs(600);

/// A required target that has not confirmed a switchover's route.
pub(crate) struct Unconfirmed {
    /// The outcome of the switchover if this does not change.
    pub(crate) why: Reason,
    /// How long the target may take beyond `verify_timeout`.
    pub(crate) extra_time: Duration,
}

impl Survey<'_> {
    /// Returns why a planned switchover of the group could not finish: no driver of one of its
    /// required targets reports.
    pub(super) fn silent_required_target(&self, group: &GroupName) -> Option<Reason> {
        let mut targets = self.required_targets(group).into_values();
        let silent = targets.find(|drivers| drivers.iter().all(|it| self.is_silent(it)))?;
        Some(reasons::required_target_silent(&silent.first()?.gateway))
    }

    /// Returns the unconfirmed required target whose time ends first.
    pub(crate) fn unconfirmed_required_target(
        &self,
        switchover: &Switchover,
    ) -> Option<Unconfirmed> {
        let Switchover { id, group, to, .. } = switchover;
        let epoch = switchover.epoch?;
        let unconfirmed = |drivers: Vec<&CarrierReport>| {
            if drivers.iter().any(|it| self.has_confirmed(it, group, epoch)) {
                return None;
            }
            let report = drivers.into_iter().min_by_key(|it| self.is_silent(it))?;
            let (fault, extra_time) = if self.is_silent(report) {
                (Some("its driver does not report".to_owned()), Duration::ZERO)
            } else {
                let write = Duration::from_millis(report.required.as_ref()?.timeout_ms);
                (report.fault.clone(), write.min(LONGEST_WRITE))
            };
            let why = reasons::required_target_unconfirmed(&report.gateway, to, &fault, id);
            Some(Unconfirmed { why, extra_time })
        };
        let targets = self.required_targets(group).into_values();
        targets.filter_map(unconfirmed).min_by_key(|it| it.extra_time)
    }

    /// Returns the last reports of the group's required targets, by the name of the target.
    fn required_targets(&self, group: &GroupName) -> BTreeMap<&str, Vec<&CarrierReport>> {
        let mut targets: BTreeMap<&str, Vec<&CarrierReport>> = BTreeMap::new();
        for report in self.reports.last_reports() {
            let Some(required) = &report.required else { continue };
            let mut routes = report.routes.keys().filter_map(|name| self.config.routes.get(name));
            if routes.any(|route| route.group == *group) {
                targets.entry(&required.name).or_default().push(report);
            }
        }
        targets
    }

    fn is_silent(&self, report: &CarrierReport) -> bool {
        let last_report = self.gateways.get(&report.gateway);
        last_report.is_none_or(|(_, at)| self.now.since(*at) > limits::GATEWAY_LOST)
    }

    fn has_confirmed(&self, report: &CarrierReport, group: &GroupName, epoch: Epoch) -> bool {
        let followed = self.gateways.get(&report.gateway).and_then(|(groups, _)| groups.get(group));
        followed.is_some_and(|it| *it >= epoch)
            && report.on_all_servers.is_none_or(|it| it >= epoch)
    }
}
