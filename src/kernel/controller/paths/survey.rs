//! A survey: all evidence about the paths of groups at one moment.

use std::cell::OnceCell;
use std::sync::Arc;

use biplane_model::{Epoch, GroupName, MemberId, Moment, PlaneName, Reason, reasons};

use super::finding::{Finding, ReadinessTopic};
use super::location::{Locator, Resolved};
use super::received::PathReports;
use super::report::ControllerReport;
use super::sites::Placements;
use super::wiring::{GroupWiring, Wiring};
use crate::controller::gateway::shown::GatewaysShown;
use crate::controller::{Context, limits};
use crate::ledger::{Cluster, Evidence, Ledger};

/// The reports, with the state by which they are judged.
pub(crate) struct Survey<'a> {
    pub(crate) ledger: &'a Ledger,
    pub(crate) config: &'a Cluster,
    pub(super) wiring: Arc<Wiring>,
    pub(super) reports: &'a PathReports,
    pub(super) gateways: Arc<GatewaysShown>,
    pub(super) controllers: Vec<(MemberId, &'a ControllerReport)>,
    pub(super) resolved: Vec<&'a Resolved>,
    pub(super) now: Moment,
    /// Computed at the first use, because most surveys need no site.
    pub(super) placements: OnceCell<Placements>,
}

/// The group and plane whose paths are being judged.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) group: &'a GroupName,
    pub(super) plane: &'a PlaneName,
    pub(super) other: &'a PlaneName,
    pub(super) wiring: &'a GroupWiring,
    /// After a switchover, its epoch. Only checks that began at that epoch or later count.
    pub(super) since: Option<Epoch>,
}

impl Target<'_> {
    /// Returns the same group with the other plane.
    pub(super) const fn reversed(self) -> Self {
        Self { plane: self.other, other: self.plane, ..self }
    }

    pub(super) fn is_current(&self, checked_at: Epoch) -> bool {
        self.since.is_none_or(|since| checked_at >= since)
    }
}

impl<'a> Survey<'a> {
    /// Returns `None` until there is a configuration.
    pub(crate) fn new(
        cx: &'a Context,
        paths: &'a super::registry::Paths,
        gateways: Arc<GatewaysShown>,
    ) -> Option<Self> {
        Self::of(&cx.ledger, paths.wiring(&cx.ledger), paths.reports(), gateways, cx.now)
    }

    pub(crate) fn of(
        ledger: &'a Ledger,
        wiring: Arc<Wiring>,
        reports: &'a PathReports,
        gateways: Arc<GatewaysShown>,
        now: Moment,
    ) -> Option<Self> {
        let config = ledger.config()?;
        let controllers: Vec<_> = reports.controllers(now).collect();
        let resolved = controllers.iter().map(|(_, report)| &report.resolved).collect();
        let placements = OnceCell::new();
        Some(Self {
            ledger,
            config,
            wiring,
            reports,
            gateways,
            controllers,
            resolved,
            now,
            placements,
        })
    }

    pub(super) fn locator<'s>(&'s self, group: &'s GroupName) -> Locator<'s> {
        Locator { config: self.config, group, resolved: &self.resolved }
    }

    /// Returns the `Target` for a group and plane, or `None` if the group has neither a route nor a
    /// DNS name.
    pub(super) fn target<'s>(
        &'s self,
        group: &'s GroupName,
        plane: &'s PlaneName,
    ) -> Option<Target<'s>> {
        let wiring = self.wiring.group(group)?;
        let other = self.config.other_plane(plane)?;
        Some(Target { group, plane, other, wiring, since: None })
    }

    /// Judges the paths of users to a standby plane: where they lead, and what requests get there.
    pub(super) fn paths(&self, target: Target<'_>) -> Vec<Finding> {
        let mut findings = self.network_paths(target);
        findings.extend(self.mirrored(target));
        findings
    }

    /// Judges whether each gateway, driver's target and DNS address leads to the plane.
    pub(super) fn network_paths(&self, target: Target<'_>) -> Vec<Finding> {
        let mut findings = self.carrier_paths(target);
        findings.extend(self.address_paths(target));
        findings
    }

    /// Returns whether a majority of the observers reports every critical service as up.
    pub(super) fn is_healthy(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let plane = self.config.plane_index(plane);
        plane.is_some_and(|plane| self.ledger.sum(group, plane, Evidence::Reports).good())
    }

    /// Judges by the plane's health a path that leads to the endpoints of its health checks.
    pub(super) fn by_health(
        &self,
        target: Target<'_>,
        topic: ReadinessTopic,
        path: &dyn std::fmt::Display,
    ) -> Finding {
        let Target { group, plane, .. } = target;
        let index = self.config.plane_index(plane).unwrap_or_default();
        let health = self.ledger.sum(group, index, Evidence::Reports);
        if health.good() {
            return Finding::ok(topic, format!("{path} leads to {plane}"));
        }
        let text = reasons::plane_not_healthy(plane, &health.reason());
        if health.down > 0 {
            Finding::no(topic, text, "repair the plane")
        } else {
            Finding::unproven(topic, text, "repair the plane, or the observers' paths to it")
        }
    }

    /// Returns the broken paths to a healthy plane. An unhealthy plane is left to the health
    /// checks.
    pub(super) fn broken_paths(&self, group: &GroupName, plane: &PlaneName) -> Vec<Finding> {
        let target = self.target(group, plane).filter(|_| self.is_healthy(group, plane));
        let mut paths = target.map(|target| self.network_paths(target)).unwrap_or_default();
        paths.retain(Finding::is_no);
        paths
    }

    /// Returns why a planned switchover must not send users to this plane, or `None` if no path is
    /// known to be broken.
    pub(crate) fn unreachable(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        if let Some(why) = self.silent_required_target(group) {
            return Some(why);
        }
        let broken = texts(self.broken_paths(group, plane).iter());
        (!broken.is_empty()).then(|| reasons::precheck_unreachable(plane, &broken))
    }
}

/// Returns the first few distinct texts of the findings (the results of judging each path),
/// followed by a count of the rest.
pub(super) fn texts<'f>(findings: impl Iterator<Item = &'f Finding>) -> Vec<Reason> {
    let mut named = Vec::new();
    let mut more = 0_usize;
    for Finding { text, .. } in findings {
        if named.contains(text) {
            continue;
        }
        if named.len() < limits::PATHS_NAMED {
            named.push(text.clone());
        } else {
            more += 1;
        }
    }
    named.extend((more > 0).then(|| reasons::more_paths(&more)));
    named
}
