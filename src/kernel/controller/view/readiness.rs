//! Readiness and path checks, as the API shows them.

use crate::served::PagesToCheck;
use std::collections::BTreeMap;
use std::collections::BTreeSet;

use biplane_model::{Collect as _, Endpoint, GatewayName, GroupName, Moment, PlaneName};

use super::published::View;
use crate::controller::lease::contacts::HolderLiveness;
use crate::controller::paths::readiness::{Inspector, Readiness};
use crate::controller::paths::report::{
    AddressCheck, CarrierChecks, CarrierReport, WayIn, WayInCheck,
};
use crate::controller::paths::survey::Survey;
use crate::controller::paths::wiring::route_checks;
use crate::controller::{HolderStatus, limits};

impl View {
    pub(crate) fn survey(&self, now: Moment) -> Option<Survey<'_>> {
        Survey::of(&self.ledger, self.wiring.clone(), &self.paths, self.gateways.clone(), now)
    }

    pub(super) fn inspector(&self, now: Moment) -> Option<Inspector<'_>> {
        let agents = HolderLiveness { contacts: &self.holders, since: self.started, now };
        Some(Inspector::new(self.survey(now)?, agents, self.wall, self.in_quorum))
    }

    /// Returns the readiness of every group.
    pub fn readiness(&self, now: Moment) -> Vec<Readiness> {
        let Some(inspector) = self.inspector(now) else { return Vec::new() };
        self.routes.keys().filter_map(|group| inspector.readiness(group)).collect()
    }

    /// Returns the readiness of one group.
    pub fn group_readiness(&self, now: Moment, group: &GroupName) -> Option<Readiness> {
        self.inspector(now)?.readiness(group)
    }

    /// Returns why a planned switchover would refuse this plane, if users cannot reach it.
    pub fn unreachable(&self, group: &GroupName, plane: &PlaneName) -> Option<String> {
        Some(self.survey(self.made)?.unreachable(group, plane)?.to_string())
    }

    /// Returns the agents of a group.
    pub fn agents_of(&self, group: &GroupName) -> Vec<HolderStatus> {
        let liveness =
            HolderLiveness { contacts: &self.holders, since: self.started, now: self.made };
        let status =
            self.cluster.as_ref().and_then(|it| liveness.lease_status(&self.ledger, it, group));
        let seats = || self.ledger.tenure(group).into_iter().flat_map(|lease| lease.seats());
        let is_agent = |holder: &HolderStatus| {
            seats().any(|(seat, known)| seat.holder.name == holder.name && !known.gateway)
        };
        status.into_iter().flat_map(|it| it.holders).filter(is_agent).collect()
    }

    /// Returns the ways in that this controller must check.
    pub fn way_in_checks(&self) -> BTreeMap<WayIn, WayInCheck> {
        self.survey(self.made).map(|it| it.way_in_checks()).unwrap_or_default()
    }

    /// Returns the addresses in DNS answers at which this controller must find out which plane
    /// answers.
    pub fn address_checks(&self) -> Vec<AddressCheck> {
        let Some(survey) = self.survey(self.made) else { return Vec::new() };
        self.wiring
            .address_checks()
            .iter()
            .filter(|it| !survey.is_at_gateway(it))
            .cloned()
            .collect()
    }

    /// Returns the former listen addresses of gateways that have signed off. A gateway restarted
    /// with a wrong token or wrong controllers serves its old routes there, and cannot report.
    pub fn departed_listeners(&self) -> Vec<(GatewayName, Endpoint)> {
        let is_loopback = |endpoint: &Endpoint| endpoint.ip().is_some_and(|ip| ip.is_loopback());
        let own = self.cluster.as_ref().and_then(|config| config.members.get(&self.member));
        let on_one_host = own.is_some_and(|own| is_loopback(&own.member_address.endpoint()));
        let present = || self.gateways.keys().filter_map(|name| self.paths.last_of(name));
        let departed = self.paths.gone(&self.gateways, self.made);
        departed
            .flat_map(|report| report.listeners.iter().map(|at| (&report.gateway, at)))
            .filter(|(_, at)| {
                (on_one_host || !is_loopback(at)) && !present().any(|it| it.listeners.contains(at))
            })
            .take(limits::LISTENERS_REPORTED)
            .map(|(name, at)| (name.clone(), at.clone()))
            .collect()
    }

    /// Returns the pages that a gateway is to check, as the second point of view on a group.
    fn pages_for(&self, gateway: &GatewayName, group: &GroupName) -> Option<PagesToCheck> {
        let (witness, pages) = self.paths.users(group, self.made)?.to_confirm.as_ref()?;
        let survey = self.survey(self.made)?;
        let others = survey.http_gateways(group).into_iter().filter(|it| it.gateway != *witness);
        others.take(limits::PAGE_CHECKERS).any(|it| it.gateway == *gateway).then(|| pages.clone())
    }

    /// Returns the checks that the sender of this report must run, or `None` until there is a
    /// configuration.
    pub fn carrier_checks(&self, report: &CarrierReport) -> Option<CarrierChecks> {
        let config = self.cluster.as_ref()?;
        let routes = report.routes.keys().take(limits::ROUTES_CHECKED);
        let routes = routes.filter_map(|name| {
            Some((name.clone(), route_checks(config, config.routes.get(name)?)))
        });
        let in_http = report.http_routes.iter().filter_map(|name| config.routes.get(name));
        let groups: BTreeSet<&GroupName> = in_http.map(|route| &route.group).collect();
        let pages =
            |group: &&GroupName| Some(((*group).clone(), self.pages_for(&report.gateway, group)?));
        Some(CarrierChecks {
            accepts_served: true,
            usual: self.paths.usual_routes(|group| groups.contains(group), self.made),
            pages: groups.iter().filter_map(pages).collect_map(),
            controller: config.name_of(self.member)?.clone(),
            config: self.ledger.config_version(),
            routes: routes.collect_map(),
        })
    }
}
