//! The reports that a controller has received about the paths from users to the planes. It shares
//! them with the snapshots of its state that it publishes (`View`).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    GatewayName, GroupName, HolderName, MemberId, Moment, PlaneName, WallTime, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::report::{CarrierKind, CarrierReport, ControllerReport};
use crate::controller::gateway::shown::GatewaysShown;
use crate::controller::limits;
use crate::controller::users::records::UsersShown;
use crate::drill::CrossingReport;
use crate::served::UsualRoute;
use crate::served::limits::ROUTES_SHARED;

/// A report, and when it arrived.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Received<T> {
    pub(crate) report: Arc<T>,
    pub(crate) at: Moment,
}

/// The reports that a controller has received.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PathReports {
    pub(super) carriers: BTreeMap<GatewayName, Received<CarrierReport>>,
    pub(super) controllers: BTreeMap<MemberId, Received<ControllerReport>>,
    /// When this process last saw gateways count users served by each plane.
    pub(super) served: BTreeMap<GroupName, BTreeMap<PlaneName, WallTime>>,
    /// The current rates of each group's requests and failures.
    #[serde(default)]
    pub(super) users: BTreeMap<GroupName, UsersShown>,
    /// The last report of each agent that can make a cut.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) agents: BTreeMap<HolderName, Received<CrossingReport>>,
}

impl PathReports {
    /// Returns the unexpired reports of gateways and drivers.
    pub(crate) fn carriers(&self, now: Moment) -> impl Iterator<Item = &CarrierReport> {
        self.carriers.values().filter_map(move |it| it.current(now))
    }

    pub(super) fn carrier(&self, name: &GatewayName, now: Moment) -> Option<&CarrierReport> {
        self.carriers.get(name)?.current(now)
    }

    /// Returns the last report of a gateway or driver, however old.
    pub(crate) fn last_of(&self, name: &GatewayName) -> Option<&CarrierReport> {
        Some(&self.carriers.get(name)?.report)
    }

    /// Returns the last report of each gateway and driver, however old.
    pub(super) fn last_reports(&self) -> impl Iterator<Item = &CarrierReport> {
        self.carriers.values().map(|it| &*it.report)
    }

    /// Returns the last reports of the gateways that have signed off.
    pub(crate) fn departed<'a>(
        &'a self,
        present: &'a GatewaysShown,
    ) -> impl Iterator<Item = &'a CarrierReport> {
        let reports = self.last_reports();
        reports.filter(|it| it.kind == CarrierKind::Gateway && !present.contains_key(&it.gateway))
    }

    /// Like [`Self::departed`], without those that may still serve while DNS withdraws them.
    pub(crate) fn gone<'a>(
        &'a self,
        present: &'a GatewaysShown,
        now: Moment,
    ) -> impl Iterator<Item = &'a CarrierReport> {
        let is_silent = move |it: &&CarrierReport| {
            now.since(self.carriers[&it.gateway].at) >= limits::GATEWAY_GONE
        };
        self.departed(present).filter(is_silent)
    }

    /// Returns the unexpired reports of controllers.
    pub(crate) fn controllers(
        &self,
        now: Moment,
    ) -> impl Iterator<Item = (MemberId, &ControllerReport)> {
        self.controllers.iter().filter_map(move |(id, it)| Some((*id, it.current(now)?)))
    }

    /// Returns what a group's users get, if a gateway has reported that of late.
    pub(crate) fn users(&self, group: &GroupName, now: Moment) -> Option<&UsersShown> {
        self.users.get(group).filter(|it| now.since(it.at) <= limits::PATH_REPORT_LIFE)
    }

    /// Returns the usual answers of each group's routes, as the gateway that saw them last has
    /// reported them.
    pub(crate) fn usual_routes(
        &self,
        is_wanted: impl Fn(&GroupName) -> bool,
        now: Moment,
    ) -> BTreeMap<GroupName, Vec<UsualRoute>> {
        let mut newest: BTreeMap<(&GroupName, u32), UsualRoute> = BTreeMap::new();
        for Received { report, at } in self.carriers.values() {
            for (group, routes) in report.usual.iter().filter(|(group, _)| is_wanted(group)) {
                for route in routes {
                    let age_ms = route.age_ms.saturating_add(whole_ms(now.since(*at)));
                    let route = UsualRoute { age_ms, ..*route };
                    let known = newest.entry((group, route.key)).or_insert(route);
                    *known = std::cmp::min_by_key(*known, route, |it| it.age_ms);
                }
            }
        }
        let mut newest: Vec<_> = newest.into_iter().collect();
        newest.sort_by_key(|(_, route)| Reverse(route.successes.saturating_add(route.redirects)));
        let mut groups: BTreeMap<GroupName, Vec<UsualRoute>> = BTreeMap::new();
        for ((group, _), route) in newest.into_iter().take(ROUTES_SHARED) {
            groups.entry(group.clone()).or_default().push(route);
        }
        groups
    }

    pub(super) fn served(&self, group: &GroupName, plane: &PlaneName) -> Option<WallTime> {
        self.served.get(group)?.get(plane).copied()
    }
}

impl<T> Received<T> {
    pub(super) fn current(&self, now: Moment) -> Option<&T> {
        (now.since(self.at) <= limits::PATH_REPORT_LIFE).then_some(&self.report)
    }
}
