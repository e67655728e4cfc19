//! The routes and addresses of each group, and how they are checked. All of it follows from the
//! configuration.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{
    Collect as _, Endpoint, GroupName, HttpProbe, PlaneName, ProbeKind, ProbeTarget, ServiceName,
};

use super::location::{Location, Locator, checks_of};
use super::report::{AddressCheck, HttpCheck, PathCheck};
use super::sites::{HostSites, receiver_host};
use crate::controller::limits;
use crate::health::Check;
use crate::ledger::{Cluster, GatewayRoute};
use crate::zone::ZoneName;

/// The routes and DNS addresses by which users reach one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupWiring {
    pub(crate) routes: Vec<ServiceName>,
    /// The origins of the zones that have a name for the group.
    pub(crate) zones: BTreeSet<String>,
    /// The addresses and CNAME targets of the group's DNS names, by plane.
    pub(crate) addresses: BTreeMap<PlaneName, BTreeSet<String>>,
    /// The same for each name. Names with equal addresses share an entry.
    pub(crate) names: BTreeSet<BTreeMap<PlaneName, BTreeSet<String>>>,
    /// Whether controllers check the group's addresses that no health check covers. False once the
    /// limit on such checks is reached.
    pub(crate) addresses_checked: bool,
}

/// The routes and DNS addresses of all groups. Built once for each configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wiring {
    /// The version of that configuration.
    pub(crate) version: u64,
    groups: BTreeMap<GroupName, GroupWiring>,
    address_checks: Vec<AddressCheck>,
    host_names: BTreeSet<String>,
    /// The groups that have `gateways`.
    pub(super) with_gateways: Vec<GroupName>,
    pub(super) host_sites: HostSites,
}

impl Wiring {
    pub(crate) fn new(config: &Cluster, version: u64) -> Self {
        let mut wiring = Self { version, host_sites: HostSites::new(config), ..Self::default() };
        let controllers = config.members.values().map(|it| it.member_address.endpoint().host);
        let hosts = controllers.chain(config.notify.values().filter_map(receiver_host));
        wiring.host_names.extend(hosts.filter(|host| host.parse::<std::net::IpAddr>().is_err()));
        for (name, route) in &config.routes {
            wiring.groups.entry(route.group.clone()).or_default().routes.push(name.clone());
        }
        let with_gateways = config.groups.iter().filter(|(_, it)| !it.gateways.is_empty());
        wiring.with_gateways = with_gateways.map(|(name, _)| name.clone()).collect();
        for (origin, zone) in &config.zones {
            for name in &zone.names {
                let group = wiring.groups.entry(name.group.clone()).or_default();
                group.zones.insert(origin.clone());
                if name.all_gateways {
                    continue;
                }
                let hosts = hosts_of(name);
                for (plane, hosts) in &hosts {
                    group.addresses.entry(plane.clone()).or_default().extend(hosts.iter().cloned());
                }
                group.names.insert(hosts);
            }
        }
        for (name, group) in wiring.groups.iter_mut() {
            let checks = address_checks(config, name, group);
            group.addresses_checked =
                wiring.address_checks.len() + checks.len() <= limits::ADDRESSES_CHECKED;
            if group.addresses_checked {
                wiring.address_checks.extend(checks);
            }
            let room = limits::HOSTS_RESOLVED.saturating_sub(wiring.host_names.len());
            wiring.host_names.extend(host_names(config, name, group).take(room).cloned());
        }
        wiring
    }

    pub(crate) fn group(&self, name: &GroupName) -> Option<&GroupWiring> {
        self.groups.get(name)
    }

    /// Returns the addresses in DNS answers that controllers check.
    pub fn address_checks(&self) -> &[AddressCheck] {
        &self.address_checks
    }

    /// Returns the host names that controllers resolve, to tell which plane an address belongs to.
    pub const fn host_names(&self) -> &BTreeSet<String> {
        &self.host_names
    }
}

/// Returns the addresses or the CNAME target of a name on each plane.
pub(super) fn hosts_of(name: &ZoneName) -> BTreeMap<PlaneName, BTreeSet<String>> {
    let addresses = name.addresses.iter();
    let mut hosts: BTreeMap<_, BTreeSet<_>> = addresses
        .map(|(plane, ips)| (plane.clone(), ips.iter().map(ToString::to_string).collect_set()))
        .collect_map();
    for (plane, alias) in &name.aliases {
        hosts.entry(plane.clone()).or_default().insert(alias.clone());
    }
    hosts
}

fn host_names<'a>(
    config: &'a Cluster,
    name: &GroupName,
    group: &'a GroupWiring,
) -> impl Iterator<Item = &'a String> {
    let targets = checks_of(config, name).flat_map(|check| check.targets.values());
    let routes = group.routes.iter().filter_map(|route| config.routes.get(route));
    let endpoints =
        targets.map(|it| &it.endpoint).chain(routes.flat_map(|it| it.upstream.values()));
    let hosts = endpoints.map(|it| &it.host).chain(group.addresses.values().flatten());
    hosts.filter(|host| host.parse::<std::net::IpAddr>().is_err())
}

/// Returns the HTTP check if it can be run along a path. One that sends credentials cannot be run
/// by a gateway, and must not be sent to an address that may be wrong.
fn portable(target: &ProbeTarget) -> Option<&HttpProbe> {
    match &target.kind {
        ProbeKind::Http(http) if http.fields.is_none() => Some(http),
        _ => None,
    }
}

/// Returns whether a check expects a different response from each plane, as with `${plane}` in
/// `body_contains` or `header`.
pub(super) fn names_plane(check: &Check) -> bool {
    let mut planes = check.targets.values().filter(|target| portable(target).is_some());
    planes
        .next()
        .zip(planes.next())
        .is_some_and(|(one, other)| one.kind.expects_other_answer(&other.kind))
}

fn path_check(check: Option<&Check>, plane: &PlaneName) -> PathCheck {
    let Some(check) = check else { return PathCheck::default() };
    let http = |target: &ProbeTarget| {
        let http = portable(target)?;
        let host = &http.host;
        Some(HttpCheck {
            path: http.path.clone(),
            host: if host.is_empty() { target.endpoint.authority(http.tls) } else { host.clone() },
            tls: http.tls,
            http2: http.http2,
            statuses: [http.status].into_iter().chain(http.also.iter().copied()).collect(),
            body_contains: http.body_contains.clone(),
            header: http.header.clone(),
        })
    };
    let other = check.targets.iter().find(|(other, _)| *other != plane && names_plane(check));
    PathCheck {
        http: check.targets.get(plane).and_then(|target| http(target)),
        other_plane: other.and_then(|(_, target)| http(target)),
    }
}

/// Returns the check that gateways run for each plane of a route.
///
/// A health check at the upstream of either plane reveals the protocol of both, even if the other
/// upstream has a typo. Failing that, a check whose expected response names the plane is the only
/// way to learn where the upstream leads.
pub(crate) fn route_checks(
    config: &Cluster,
    route: &GatewayRoute,
) -> BTreeMap<PlaneName, PathCheck> {
    let at_upstream = |check: &Check| {
        let mut targets = check.targets.iter();
        targets.any(|(plane, target)| route.upstream.get(plane) == Some(&target.endpoint))
    };
    let usable = checks_of(config, &route.group)
        .filter(|check| check.targets.values().all(|target| portable(target).is_some()));
    let covered = checks_of(config, &route.group).any(at_upstream);
    let best = (usable.clone().find(|check| at_upstream(check) && names_plane(check)))
        .or_else(|| usable.clone().find(|check| at_upstream(check)))
        .or_else(|| usable.clone().find(|check| !covered && names_plane(check)));
    route.upstream.keys().map(|plane| (plane.clone(), path_check(best, plane))).collect_map()
}

fn address_checks(config: &Cluster, name: &GroupName, group: &GroupWiring) -> Vec<AddressCheck> {
    let locator = Locator { config, group: name, resolved: &[] };
    let naming = checks_of(config, name).find(|check| names_plane(check));
    let mut all = Vec::new();
    for (plane, hosts) in &group.addresses {
        let uncovered = hosts.iter().filter(|host| locator.host(plane, host) != Location::Own);
        all.extend(uncovered.map(|host| AddressCheck {
            group: name.clone(),
            plane: plane.clone(),
            host: host.clone(),
            ports: user_ports(config, name, group, plane),
            check: path_check(naming, plane),
        }));
    }
    all
}

/// Returns the ports at which users may connect to an address in a DNS answer.
pub(super) fn user_ports(
    config: &Cluster,
    name: &GroupName,
    group: &GroupWiring,
    plane: &PlaneName,
) -> Vec<u16> {
    let routes = group.routes.iter().filter_map(|route| config.routes.get(route));
    let routed = routes.flat_map(|route| route.front_door.iter().chain(route.upstream.get(plane)));
    let checked = checks_of(config, name).filter_map(|check| check.targets.get(plane));
    let known = routed.chain(checked.map(|target| &target.endpoint));
    let ports: BTreeSet<u16> = known.map(|endpoint: &Endpoint| endpoint.port).collect_set();
    let ports: BTreeSet<u16> =
        ports.into_iter().take(limits::PORTS_CHECKED).chain([80, 443]).collect_set();
    ports.into_iter().collect()
}
