//! The last report of each gateway.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Collect as _, Epoch, GatewayName, GroupName, Moment};
use serde::{Deserialize, Serialize};

use super::duplicates::Twins;
use super::shown::GatewaysShown;
use crate::controller::{CarrierKind, Context, GatewayReport, Level, Sink, limits};
use crate::ledger::{AlarmKind, Ledger};

/// A summary of the groups for which a gateway follows an outdated route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EpochsBehind {
    /// The number of such groups.
    pub(crate) groups: usize,
    /// The group for which the gateway is furthest behind.
    pub(crate) worst: GroupName,
    pub(crate) follows: Epoch,
    pub(crate) current: Epoch,
}

/// A gateway's last report, and when it was received.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LastGatewayReport {
    pub(crate) report: GatewayReport,
    pub(crate) at: Moment,
    /// When an older process last reported under the same name.
    pub(crate) twin_at: Option<Moment>,
    /// The other processes that report, or have reported, under the same name.
    #[serde(default, skip_serializing_if = "Twins::is_empty")]
    pub(crate) twins: Twins,
    /// How far the gateway was behind the routes at the time of the report.
    pub(crate) behind: Option<EpochsBehind>,
    /// How far the gateway was ahead of the routes at that time.
    pub(crate) newer: Option<EpochsAhead>,
}

/// A summary of the groups for which a gateway follows a newer epoch than the route's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EpochsAhead {
    /// The number of such groups.
    pub(crate) groups: usize,
    /// The first such group.
    pub(crate) group: GroupName,
    pub(crate) follows: Epoch,
}

/// The gateways whose reports this controller has received, directly or through another controller.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Gateways {
    #[serde(rename = "heard")]
    last_reports: BTreeMap<GatewayName, LastGatewayReport>,
    /// Gateways that have signed off while a `gateway-lost` alarm names them.
    farewells: BTreeSet<GatewayName>,
    /// Shared names under which one process has signed off while their `duplicate` alarm is open.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    twin_farewells: BTreeSet<GatewayName>,
    /// The summary for the controller's published state, cached until a gateway reports.
    #[serde(skip)]
    shown: Option<Arc<GatewaysShown>>,
}

impl Gateways {
    pub(crate) const fn last_reports(&self) -> &BTreeMap<GatewayName, LastGatewayReport> {
        &self.last_reports
    }

    pub(crate) fn has_left(&self, name: &str) -> bool {
        self.farewells.contains(name)
    }

    pub(crate) fn twins_have_left(&self, name: &GatewayName) -> bool {
        self.twin_farewells.contains(name)
    }

    /// Records a report. Returns the groups whose epoch differs from the gateway's previous report.
    pub(crate) fn on_report(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        report: GatewayReport,
        kind: CarrierKind,
    ) -> Vec<GroupName> {
        let now = cx.now;
        self.shown = None;
        if report.groups.is_empty() && self.on_twin_farewell(&cx.ledger, &report) {
            return Vec::new();
        }
        let known = self.last_reports.get_mut(&report.gateway);
        let mut twin_at = None;
        let mut twins = Twins::default();
        if let Some(known) = known {
            // Incarnations come from a wall clock, which may have stepped back, so the older one
            // counts as a second process of this name (a twin) only while the newer one still
            // reports.
            if known.report.incarnation > report.incarnation
                && now.since(known.at) < limits::GATEWAY_SILENCE
            {
                if known.twin_at.replace(now).is_none() {
                    let name = &report.gateway;
                    let text = format!(
                        "two processes use the gateway name `{name}`: give each its own name"
                    );
                    out.event(Level::Warn, "gateway", None, text);
                }
                let changed = known.twins.on_report(now, report);
                known.twins.review(now, known.at, kind);
                return changed;
            }
            twin_at = known.twin_at;
            // A gateway that stops carrying all groups is shutting down, so nothing needs to wait
            // for it.
            if report.groups.is_empty() && !known.report.groups.is_empty() {
                self.on_farewell(&cx.ledger, report.gateway);
                return Vec::new();
            }
            twins = std::mem::take(&mut known.twins);
            twins.swap(report.incarnation, &known.report, known.at);
            twins.review(now, now, kind);
        } else if self.last_reports.len() >= limits::GATEWAYS {
            self.last_reports
                .retain(|_, last_report| now.since(last_report.at) < limits::GATEWAY_FORGOTTEN);
            if self.last_reports.len() >= limits::GATEWAYS {
                return Vec::new();
            }
        }
        let name = report.gateway.clone();
        let behind = behind(&cx.ledger, &report);
        let newer = newer(&cx.ledger, &report);
        let last_report = LastGatewayReport { report, at: now, twin_at, twins, behind, newer };
        self.farewells.remove(&name);
        let before = |group| self.last_reports.get(&name)?.report.groups.get(group);
        let changed =
            last_report.report.groups.iter().filter(|(group, at)| before(*group) != Some(at));
        let changed = changed.map(|(group, _)| group.clone()).collect();
        self.last_reports.insert(name, last_report);
        changed
    }

    /// Handles a report without groups, by which a process signs off. Returns `false` and does
    /// nothing unless the sender is one of several processes (twins) with the same name.
    fn on_twin_farewell(&mut self, ledger: &Ledger, report: &GatewayReport) -> bool {
        let name = &report.gateway;
        let Some(known) = self.last_reports.get_mut(name) else { return false };
        if known.report.incarnation == report.incarnation {
            let Some(twin) = known.twins.take_latest() else { return false };
            (known.behind, known.newer) =
                (behind(ledger, &twin.report), newer(ledger, &twin.report));
            (known.report, known.at) = (twin.report, twin.at);
        } else if known.twins.take(report.incarnation).is_none() {
            return false;
        }
        // Without this record, the alarm would stay open as if this controller had restarted.
        let alarms = ledger.alarms_kept();
        let has_alarm =
            |name: &GatewayName| alarms.about(AlarmKind::Duplicate, name.as_str()).is_some();
        self.twin_farewells.retain(has_alarm);
        if has_alarm(name) {
            self.twin_farewells.insert(name.clone());
        }
        true
    }

    /// Handles a gateway's sign-off. It is remembered while an alarm names the gateway, or that
    /// alarm would never clear.
    fn on_farewell(&mut self, ledger: &Ledger, name: GatewayName) {
        self.last_reports.remove(&name);
        let alarms = ledger.alarms_kept();
        let has_alarm =
            |name: &GatewayName| alarms.about(AlarmKind::GatewayLost, name.as_str()).is_some();
        self.farewells.retain(has_alarm);
        if has_alarm(&name) {
            self.farewells.insert(name);
        }
    }

    /// Completes a report that another controller has relayed.
    pub(crate) fn on_drained(&mut self, name: &GatewayName, holds: BTreeMap<GroupName, u64>) {
        if let Some(last) = self.last_reports.get_mut(name) {
            last.report.drained = holds;
        }
    }

    /// Forgets a gateway that an operator has removed.
    pub(crate) fn remove(&mut self, name: &GatewayName) {
        self.last_reports.remove(name);
        self.farewells.remove(name);
        self.twin_farewells.remove(name);
        self.shown = None;
    }

    pub(crate) fn shown(&self) -> Arc<GatewaysShown> {
        if let Some(shown) = &self.shown {
            return Arc::clone(shown);
        }
        let all = self.last_reports.iter();
        let all = all.map(|(name, last_report)| {
            // A name follows a route, and is reachable, only as far as all its processes are.
            let (mut groups, mut at) = (last_report.report.groups.clone(), last_report.at);
            for twin in last_report.twins.confirmed() {
                at = at.min(twin.at);
                for (group, epoch) in &twin.report.groups {
                    let oldest = groups.entry(group.clone()).or_insert(*epoch);
                    *oldest = (*oldest).min(*epoch);
                }
            }
            (name.clone(), (groups, at))
        });
        Arc::new(all.collect_map())
    }

    pub(crate) fn cache_shown(&mut self) {
        self.shown = Some(self.shown());
    }
}

/// Removes unknown groups from a report. They are irrelevant, and storing them would be unbounded.
pub(crate) fn of_known_groups(ledger: &Ledger, mut report: GatewayReport) -> GatewayReport {
    report.groups.retain(|group, _| ledger.routes().contains_key(group));
    report.drained.retain(|group, _| report.groups.contains_key(group));
    report
}

/// Returns how far the reported epochs are behind the routes, if at all.
fn behind(ledger: &Ledger, report: &GatewayReport) -> Option<EpochsBehind> {
    let mut found: Option<EpochsBehind> = None;
    for (group, follows) in &report.groups {
        let Some(route) = ledger.routes().get(group) else { continue };
        if *follows >= route.epoch {
            continue;
        }
        let (groups, worst) = found.map_or((0, None), |old| (old.groups, Some(old)));
        let (worst, follows, current) = match worst {
            Some(old) if lag(old.follows, old.current) >= lag(*follows, route.epoch) => {
                (old.worst, old.follows, old.current)
            }
            _ => (group.clone(), *follows, route.epoch),
        };
        found = Some(EpochsBehind { groups: groups + 1, worst, follows, current });
    }
    found
}

/// Returns how far the reported epochs are ahead of this node's routes, if at all.
fn newer(ledger: &Ledger, report: &GatewayReport) -> Option<EpochsAhead> {
    let routes = ledger.routes();
    let ahead = |(group, follows): &(&GroupName, &Epoch)| {
        routes.get(*group).is_some_and(|route| **follows > route.epoch)
    };
    let mut all = report.groups.iter().filter(ahead);
    let (group, follows) = all.next()?;
    Some(EpochsAhead { groups: 1 + all.count(), group: group.clone(), follows: *follows })
}

/// Returns how far `follows` is behind `current`, in generations and counter steps.
const fn lag(follows: Epoch, current: Epoch) -> (u32, u64) {
    let generations = current.generation.saturating_sub(follows.generation);
    (generations, current.counter.saturating_sub(follows.counter))
}
