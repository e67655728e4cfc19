//! Judges the paths through DNS: the addresses in answers, the name servers, and the secondaries.
//!
//! A *secondary* is a name server that copies the zones from the controllers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use biplane_model::{Collect as _, MemberId, reasons};

use super::carriers::NAME_THE_PLANE;
use super::finding::Finding;
use super::finding::ReadinessTopic::{Address, Dns, Secondary};
use super::location::Location;
use super::report::{AddressChecked, CarrierKind, PathResult, SecondaryChecked};
use super::survey::{Survey, Target};
use super::way_in::Listener;
use crate::zone::is_newer;

const CORRECT_ADDRESS: &str = "correct the plane's address for this name in the cluster file";
const OPEN_THE_ADDRESS: &str =
    "check the address in the cluster file, and the firewalls in front of it";
pub(super) const RUN_A_GATEWAY: &str = "start the gateway at the DNS address of PLANE; if it runs, check its `[[listen]]`, its certificate and the firewalls in front of it";
const CHECK_SECONDARY: &str = "check that it lists every controller as a primary, with the same key, and may transfer the zone";

impl Survey<'_> {
    /// Judges whether each address in the group's DNS answers leads to the plane.
    pub(super) fn address_paths(&self, target: Target<'_>) -> Vec<Finding> {
        let hosts = target.wiring.addresses.get(target.plane).into_iter().flatten();
        hosts
            .map(|host| self.judge_address(target, host))
            .chain(self.gateway_paths(target))
            .collect()
    }

    fn judge_address(&self, target: Target<'_>, host: &str) -> Finding {
        let Target { plane, other, .. } = target;
        let entrance = self
            .entrance(target, host)
            .filter(|it| it.listener != Listener::Unknown || it.way_in.public_name.is_some());
        if let Some(why) = entrance.as_ref().and_then(|it| self.way_in_fault(target, &it.way_in)) {
            return Finding::no(
                Address,
                reasons::address_unreachable(&host, plane, &why),
                RUN_A_GATEWAY,
            );
        }
        let location = self.locator(target.group).host(plane, host);
        if location == Location::Own {
            return self.by_health(target, Address, &format_args!("the DNS address {host}"));
        }
        let wrong_plane = reasons::address_of_other_plane(&host, plane, other);
        if entrance.is_some_and(|it| it.listener == Listener::Gateway)
            || self.is_gateway_address(target, host)
        {
            if location == Location::Other {
                let advice = "a gateway listens there, but it fails with that plane: publish another address";
                return Finding::unproven(Address, wrong_plane, advice);
            }
            return Finding::note(
                Address,
                format!(
                    "the DNS address {host} belongs to a gateway, a proxy or a public endpoint"
                ),
            );
        }
        let results: Vec<&PathResult> = (self.address_results(target))
            .filter(|it| it.plane == *plane && it.host == host && target.is_current(it.epoch))
            .map(|it| &it.result)
            .collect();
        if results.contains(&&PathResult::Identified) {
            return Finding::ok(Address, format!("the DNS address {host} leads to {plane}"));
        }
        if location == Location::Other {
            return Finding::no(Address, wrong_plane, CORRECT_ADDRESS);
        }
        if results.contains(&&PathResult::OtherPlane) {
            // The address may belong to a proxy that follows the route, and so rightly responds as
            // the active plane. Biplane does not know the address of every proxy.
            let unknown_proxies = self.controllers.iter().any(|(_, it)| it.serves_pull)
                || self.carriers(target).any(|it| it.kind == CarrierKind::RemoteTarget);
            let may_follow = target.since.is_none() && unknown_proxies;
            let advice = "correct it, unless it belongs to a proxy that follows the route: then make it the route's `public_endpoint`";
            return if may_follow {
                Finding::unproven(Address, wrong_plane, advice)
            } else {
                Finding::no(Address, wrong_plane, CORRECT_ADDRESS)
            };
        }
        if results.contains(&&PathResult::Passed) {
            return Finding::unproven(
                Address,
                reasons::address_plane_unknown(&host, plane),
                NAME_THE_PLANE,
            );
        }
        self.judge_silent_address(target, host, results.first().copied())
    }

    fn judge_silent_address(
        &self,
        target: Target<'_>,
        host: &str,
        failure: Option<&PathResult>,
    ) -> Finding {
        let Some(why) =
            failure.filter(|it| !matches!(it, PathResult::Skipped(_))).map(ToString::to_string)
        else {
            let coming = failure.is_none()
                && target.wiring.addresses_checked
                && !self.controllers.is_empty();
            return Finding::unproven(Address, reasons::address_not_checked(&host), NAME_THE_PLANE)
                .pending_if(coming);
        };
        let text = reasons::address_unreachable(&host, target.plane, &why);
        // Controllers often cannot reach public addresses. A failure counts only if they reach, or
        // have reached, another address of this group.
        let locator = self.locator(target.group);
        let mut published = target.wiring.addresses.iter();
        let covered = published
            .any(|(plane, hosts)| hosts.iter().any(|it| locator.host(plane, it) == Location::Own));
        let has_passed = self.address_results(target).any(|it| it.has_passed);
        if covered || has_passed || self.reaches_a_way_in(target) {
            return Finding::no(Address, text, OPEN_THE_ADDRESS);
        }
        let advice = "they reach no address of this group: check the addresses, or let the controllers connect to them";
        Finding::unproven(Address, text, advice)
    }

    fn address_results<'s>(
        &'s self,
        target: Target<'s>,
    ) -> impl Iterator<Item = &'s AddressChecked> {
        self.controllers
            .iter()
            .filter_map(move |(_, report)| report.addresses.get(target.group))
            .flatten()
    }

    /// Returns whether `host` belongs to a gateway, proxy or public endpoint. Those follow the
    /// route and are judged separately.
    fn is_gateway_address(&self, target: Target<'_>, host: &str) -> bool {
        let locator = self.locator(target.group);
        self.gateway_hosts(target).iter().any(|known| locator.same_host(known, host))
    }

    /// Returns the hosts of the group's gateways, proxies and public endpoints.
    pub(super) fn gateway_hosts(&self, target: Target<'_>) -> BTreeSet<String> {
        let routes = target.wiring.routes.iter().filter_map(|name| self.config.routes.get(name));
        let public = routes.filter_map(|route| route.front_door.as_ref());
        let reports =
            || self.carriers(target).filter_map(|carrier| self.reports.last_of(carrier.name));
        let endpoints = public.chain(reports().flat_map(|it| &it.listeners));
        let addresses = reports().flat_map(|it| &it.addresses).map(ToString::to_string);
        endpoints.map(|endpoint| endpoint.host.clone()).chain(addresses).collect_set()
    }

    /// Judges whether each name server responds to queries from other hosts.
    pub(super) fn name_servers(&self) -> Vec<Finding> {
        let mut faults: BTreeMap<&String, Option<&String>> = BTreeMap::new();
        for (id, report) in &self.controllers {
            for (server, fault) in &report.name_servers {
                let is_own = self.dns_controller(server) == Some(*id);
                if !is_own || self.controllers.len() == 1 {
                    let known = faults.entry(server).or_insert(fault.as_ref());
                    *known = known.filter(|_| fault.is_some());
                }
            }
        }
        let failing = faults.iter().filter_map(|(server, fault)| Some((*server, (*fault)?)));
        let mut findings: Vec<Finding> =
            failing.map(|(server, why)| self.silent_name_server(server, why)).collect();
        let answering = faults.len() - findings.len();
        if answering > 0 {
            findings.push(Finding::ok(
                Dns,
                format!("{answering} of {} name servers answer", faults.len()),
            ));
        }
        findings
    }

    /// Returns whether controllers have asked the name server at this address, and got no answer.
    pub(super) fn is_name_server_silent(&self, ip: IpAddr) -> bool {
        let server = SocketAddr::new(ip, 53).to_string();
        let results = || self.controllers.iter().filter_map(|(_, it)| it.name_servers.get(&server));
        results().next().is_some() && results().all(Option::is_some)
    }

    fn silent_name_server(&self, server: &str, why: &str) -> Finding {
        let text = reasons::dns_server_silent(&server, &why);
        let lost = |id| self.ledger.observers().get(&id).is_some_and(|state| state.lost);
        match self.dns_controller(server) {
            Some(id) => {
                let advice = if lost(id) {
                    "bring its controller back"
                } else {
                    "check `dns` of this controller in the cluster file, and open that port for UDP and TCP"
                };
                let site = self.config.members.get(&id).map(|it| it.site.clone());
                Finding::no(Dns, text, advice).quiet_if(lost(id)).at(site)
            }
            None => {
                let advice = "check `name_servers` of the zone; behind NAT, controllers may not reach a correct address";
                Finding::unproven(Dns, text, advice)
            }
        }
    }

    fn dns_controller(&self, server: &str) -> Option<MemberId> {
        let mut controllers = self.config.members.values();
        controllers
            .find(|it| it.dns_address.as_ref().is_some_and(|at| at.to_string() == server))
            .map(|it| it.id)
    }

    /// Returns the controllers' results for each secondary of the group's zones, by name and zone.
    pub(super) fn secondaries<'s>(
        &'s self,
        target: Target<'s>,
    ) -> BTreeMap<(&'s str, &'s str), Vec<(MemberId, &'s SecondaryChecked)>> {
        let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, report) in &self.controllers {
            for checked in
                report.secondaries.iter().filter(|it| target.wiring.zones.contains(&it.zone))
            {
                all.entry((checked.name.as_str(), checked.zone.as_str()))
                    .or_default()
                    .push((*id, checked));
            }
        }
        all
    }

    /// Judges whether each secondary would follow the next change, no matter which controller is
    /// left to announce it.
    pub(super) fn secondaries_ready(&self, target: Target<'_>) -> Vec<Finding> {
        let judge = |((name, zone), checks): ((&str, &str), Vec<(MemberId, &SecondaryChecked)>)| {
            if let Some(serial) = checks.iter().find_map(|(_, it)| it.serial.filter(|_| it.stale)) {
                return Finding::no(
                    Secondary,
                    reasons::secondary_behind(&name, &zone, &serial),
                    CHECK_SECONDARY,
                );
            }
            if let Some((id, why)) =
                checks.iter().find_map(|(id, it)| Some((id, it.notify_fault.as_ref()?)))
            {
                let text = reasons::secondary_not_notified(&name, &self.config.name_of(*id), why);
                return Finding::no(Secondary, text, CHECK_SECONDARY);
            }
            if checks.iter().any(|(_, it)| it.serial.is_some()) {
                return Finding::ok(Secondary, format!("secondary {name} follows {zone}"));
            }
            silent_secondary(name, &checks)
        };
        self.secondaries(target).into_iter().map(judge).collect()
    }

    /// Judges whether each secondary has at least these serials. If `overdue` is set, one that
    /// lacks them counts as broken.
    pub(super) fn secondaries_following(
        &self,
        target: Target<'_>,
        serials: &BTreeMap<String, u32>,
        overdue: bool,
    ) -> Vec<Finding> {
        let judge = |((name, zone), checks): ((&str, &str), Vec<(MemberId, &SecondaryChecked)>)| {
            let seen = || checks.iter().filter_map(|(_, it)| it.serial);
            let wanted = serials.get(zone).copied().unwrap_or_default();
            if seen().any(|serial| !is_newer(wanted, serial)) {
                return Finding::note(Secondary, format!("secondary {name} follows {zone}"));
            }
            seen().next().map_or_else(
                || silent_secondary(name, &checks),
                |serial| {
                    let text = reasons::secondary_behind(&name, &zone, &serial);
                    if overdue {
                        return Finding::no(Secondary, text, CHECK_SECONDARY);
                    }
                    Finding::unproven(Secondary, text, CHECK_SECONDARY).pending_if(true)
                },
            )
        };
        self.secondaries(target).into_iter().map(judge).collect()
    }
}

fn silent_secondary(name: &str, checks: &[(MemberId, &SecondaryChecked)]) -> Finding {
    let why = checks.iter().find_map(|(_, it)| it.query_fault.as_ref());
    let advice = "name its address in `notify`, and let the controllers query the zone there";
    Finding::unproven(Secondary, reasons::secondary_silent(&name, &why), advice)
}
