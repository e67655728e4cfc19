//! Finds the site of a host, a gateway or a driver, and what has been lost with a site.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_model::{
    Collect as _, GatewayName, GroupName, ProbeKind, ServiceName, SiteName, Url, nearest,
};

use super::carriers::Carrier;
use super::report::CarrierReport;
use super::survey::{Survey, Target};
use super::wiring::hosts_of;
use crate::controller::limits;
use crate::ledger::{Cluster, Evidence, Notify, NotifyKind};

/// The uses of a host in the cluster file, from the surest sign of its site to the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    Controller,
    Service,
    DnsAnswer,
}

/// The surest uses of a host, or of the hosts of one process, and their sites.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Clue {
    used_as: Use,
    sites: BTreeSet<SiteName>,
}

impl Clue {
    fn merge(&mut self, other: &Self) {
        if other.used_as < self.used_as {
            self.clone_from(other);
        } else if other.used_as == self.used_as {
            self.sites.extend(other.sites.iter().cloned());
        }
    }

    fn site(&self) -> Option<&SiteName> {
        self.sites.first().filter(|_| self.sites.len() == 1)
    }
}

/// The sites of the hosts in the cluster file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct HostSites(BTreeMap<String, Clue>);

impl HostSites {
    pub(super) fn new(config: &Cluster) -> Self {
        let mut this = Self::default();
        let mut note = |host: &str, used_as, site: &SiteName| {
            this.note(host, &Clue { used_as, sites: [site.clone()].into() });
        };
        for it in config.members.values() {
            let addresses = [&it.api_address, &it.dns_address].into_iter().flatten();
            for address in addresses.chain([&it.member_address]) {
                note(&address.endpoint().host, Use::Controller, &it.site);
            }
        }
        for plane in &config.planes {
            let checks = config.services.values().flat_map(|service| service.checks.values());
            let targets = checks.filter_map(|check| check.targets.get(&plane.name));
            for target in targets.filter(|it| !matches!(it.kind, ProbeKind::Prometheus(_))) {
                note(&target.endpoint.host, Use::Service, &plane.site);
            }
            for name in config.zones.values().flat_map(|zone| &zone.names) {
                for host in hosts_of(name).get(&plane.name).into_iter().flatten() {
                    note(host, Use::DnsAnswer, &plane.site);
                }
            }
        }
        this
    }

    fn note(&mut self, host: &str, clue: &Clue) {
        // Every host has a loopback address.
        if !is_loopback(host) {
            let known = self.0.entry(host.to_ascii_lowercase()).or_insert_with(|| clue.clone());
            known.merge(clue);
        }
    }

    /// Returns the combined clue of these hosts.
    fn of(&self, hosts: impl Iterator<Item = String>) -> Option<Clue> {
        let mut clues = hosts.filter_map(|host| self.0.get(&host.to_ascii_lowercase()));
        let mut combined = clues.next()?.clone();
        clues.for_each(|clue| combined.merge(clue));
        Some(combined)
    }
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Returns the host of a receiver's webhook.
pub(super) fn receiver_host(receiver: &Notify) -> Option<String> {
    match &receiver.kind {
        NotifyKind::Webhook { url } => Url::parse(url).ok().map(|url| url.host),
        NotifyKind::Program {} => None,
    }
}

/// Where a gateway or a driver runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    At(SiteName),
    /// Its file names a site that looks like a typo, or that its address contradicts.
    Doubted {
        named: SiteName,
        likely: SiteName,
    },
    Unknown,
}

impl Placement {
    pub(crate) const fn site(&self) -> Option<&SiteName> {
        match self {
            Self::At(site) => Some(site),
            Self::Doubted { .. } | Self::Unknown => None,
        }
    }
}

/// The sites that a survey has derived.
pub(super) struct Placements {
    /// The sites of the addresses to which the host names of the cluster file resolve.
    resolved: HostSites,
    carriers: BTreeMap<GatewayName, Placement>,
}

impl Survey<'_> {
    fn placements(&self) -> &Placements {
        self.placements.get_or_init(|| {
            let mut resolved = HostSites::default();
            for (name, ips) in self.resolved.iter().copied().flatten() {
                if let Some(clue) = self.wiring.host_sites.0.get(&name.to_ascii_lowercase()) {
                    ips.iter().for_each(|ip| resolved.note(&ip.to_string(), clue));
                }
            }
            let place = |it: &CarrierReport| (it.gateway.clone(), self.place(&resolved, it));
            Placements { carriers: self.reports.last_reports().map(place).collect_map(), resolved }
        })
    }

    fn clue(&self, resolved: &HostSites, hosts: &[String]) -> Option<Clue> {
        let tables = [&self.wiring.host_sites, resolved].into_iter();
        tables.filter_map(|table| table.of(hosts.iter().cloned())).reduce(|mut one, other| {
            one.merge(&other);
            one
        })
    }

    fn place(&self, resolved: &HostSites, report: &CarrierReport) -> Placement {
        let addresses = report.host_addresses.iter().chain(&report.addresses);
        let listeners = report.listeners.iter().map(|it| it.host.clone());
        let hosts: Vec<String> = addresses.map(ToString::to_string).chain(listeners).collect();
        let clue = self.clue(resolved, &hosts);
        let Some(named) = report.site.clone() else {
            let derived = clue.as_ref().and_then(Clue::site);
            return derived.map_or(Placement::Unknown, |site| Placement::At(site.clone()));
        };
        let planes = self.config.planes.iter().map(|plane| &plane.site);
        let known: BTreeSet<&SiteName> =
            planes.chain(self.config.sites().into_keys()).collect_set();
        let meant = nearest(named.as_str(), self.config.planes.iter().map(|it| it.site.as_str()));
        let meant = known.iter().find(|it| !known.contains(&named) && Some(it.as_str()) == meant);
        let beside = clue.as_ref().filter(|it| it.used_as == Use::Controller).and_then(Clue::site);
        match beside.or_else(|| meant.copied()).filter(|likely| **likely != named) {
            Some(likely) => Placement::Doubted { named, likely: likely.clone() },
            None => Placement::At(named),
        }
    }

    pub(crate) fn placement(&self, carrier: &GatewayName) -> &Placement {
        self.placements().carriers.get(carrier).unwrap_or(&Placement::Unknown)
    }

    /// Returns each gateway that has signed off and left its site without one. Elsewhere, gateways come
    /// and go with their pods.
    pub(crate) fn stopped_gateways(&self) -> impl Iterator<Item = (&GatewayName, &SiteName)> {
        let sites = self.reports.gone(&self.gateways, self.now);
        let sites = sites.filter_map(|it| Some((&it.gateway, self.placement(&it.gateway).site()?)));
        sites.filter(|(_, site)| {
            self.gateways.keys().all(|it| self.placement(it).site() != Some(*site))
        })
    }

    /// Returns the site of a host, if the cluster file shows it.
    pub(crate) fn site_of_host(&self, host: &str) -> Option<SiteName> {
        let ips = self.resolved.iter().filter_map(|names| names.get(host)).flatten();
        let hosts: Vec<String> = ips.map(ToString::to_string).chain([host.to_owned()]).collect();
        self.clue(&self.placements().resolved, &hosts)?.site().cloned()
    }

    /// Returns the addresses that the cluster file shows to be at a site.
    pub(super) fn addresses_at(&self, site: &SiteName) -> impl Iterator<Item = IpAddr> {
        let hosts = self.wiring.host_sites.0.keys().chain(self.placements().resolved.0.keys());
        let there = hosts.filter(move |host| self.site_of_host(host).as_ref() == Some(site));
        there.filter_map(|host| host.parse().ok())
    }

    pub(crate) fn site_of_receiver(&self, receiver: &Notify) -> Option<SiteName> {
        receiver.site.clone().or_else(|| self.site_of_host(&receiver_host(receiver)?))
    }

    /// Returns whether all controllers share one machine, as in a trial. No site can be lost there.
    pub(super) fn is_on_one_machine(&self) -> bool {
        self.config.members.values().all(|it| is_loopback(&it.member_address.endpoint().host))
    }

    /// Returns whether a site is lost for a group: the group is down there, and all observers there
    /// are silent.
    pub(crate) fn is_site_lost(&self, group: &GroupName, site: &SiteName) -> bool {
        let there = self.config.all_observers().filter(|(.., at)| *at == site);
        let mut observers = there.map(|(id, ..)| self.ledger.observers().get(&id)).peekable();
        let has_observer = observers.peek().is_some();
        let is_down = |plane: usize| {
            let sum = self.ledger.sum(group, plane, Evidence::Reports);
            if has_observer { sum.down > 0 } else { sum.dead() }
        };
        observers.all(|state| state.is_none_or(|it| it.lost))
            && (0..2).any(|plane| self.config.planes[plane].site == *site && is_down(plane))
    }

    /// Returns whether a gateway or driver has missed several reports, or has signed off.
    pub(super) fn has_paused(&self, carrier: &GatewayName) -> bool {
        let last = self.gateways.get(carrier);
        last.is_none_or(|(_, at)| self.now.since(*at) >= limits::GATEWAY_SILENCE)
    }

    /// Returns whether a silent carrier sends no user of the group anywhere: users cannot reach it,
    /// and another one does its job. It then counts neither against readiness nor against a
    /// verification.
    pub(super) fn is_out_of_service(&self, target: Target<'_>, carrier: &GatewayName) -> bool {
        let Some(report) = self.reports.last_of(carrier).filter(|_| self.has_paused(carrier))
        else {
            return false;
        };
        let is_with_lost_site =
            || self.placement(carrier).site().is_some_and(|it| self.is_site_lost(target.group, it));
        let is_replaced = |route: &ServiceName| {
            let mut others = self.all_carriers(target).filter(|it| !self.has_paused(it.name));
            others.any(|other| self.job_of(&other, route) == Some(Job::of(report)))
        };
        self.users_reach(target, report).map_or_else(is_with_lost_site, |reach| !reach)
            && target
                .wiring
                .routes
                .iter()
                .filter(|it| report.routes.contains_key(*it))
                .all(is_replaced)
    }

    /// Like [`Self::is_out_of_service`], for a group that may have no route.
    pub(crate) fn is_out_of_service_for(&self, group: &GroupName, carrier: &GatewayName) -> bool {
        let target = self.target(group, &self.config.planes[0].name);
        target.is_some_and(|target| self.is_out_of_service(target, carrier))
    }

    /// Returns what a carrier does for a route, or `None` if it is not known to carry it.
    pub(super) fn job_of(&self, carrier: &Carrier<'_>, route: &ServiceName) -> Option<Job<'_>> {
        self.reports.last_of(carrier.name).filter(|it| it.routes.contains_key(route)).map(Job::of)
    }
}

/// A carrier's job for a route. Carriers with the same job can take each other's place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Job<'a> {
    /// It accepts users, or steers a proxy at its own site that does.
    Proxy,
    /// It writes to the target of this name.
    Target(&'a str),
}

impl<'a> Job<'a> {
    fn of(report: &'a CarrierReport) -> Self {
        report.lasting_target.as_deref().map_or(Self::Proxy, Self::Target)
    }
}
