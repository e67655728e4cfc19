//! Warns about addresses that users are sent to but that no health check covers. A failover to such
//! an address may reach no service.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_kernel::ledger::{Cluster, GatewayRoute};
use biplane_kernel::zone::ZoneName;
use biplane_model::{Endpoint, GroupName, PlaneName, ServiceName};

use super::addresses::Endpoints;

/// Maximum number of checked endpoints that a warning about an uncovered address lists.
const LISTED: usize = 3;

/// Returns the warnings. `endpoints` holds the value of the key `endpoints` for each service.
pub(super) fn warnings(
    cluster: &Cluster,
    endpoints: &BTreeMap<ServiceName, Endpoints>,
) -> Vec<String> {
    let coverage = Coverage { cluster, endpoints };
    let routes = cluster.routes.iter().flat_map(|(name, route)| coverage.of_route(name, route));
    let names = cluster
        .zones
        .values()
        .flat_map(|zone| zone.names.iter().flat_map(|name| coverage.of_name(&zone.origin, name)));
    routes.chain(names).collect()
}

struct Coverage<'a> {
    cluster: &'a Cluster,
    endpoints: &'a BTreeMap<ServiceName, Endpoints>,
}

impl Coverage<'_> {
    /// Returns the endpoints that a group's checks cover on a plane. A check on another port of a
    /// service's host, such as a management port, covers the service's endpoint too.
    fn checked(&self, group: &GroupName, plane: &PlaneName) -> BTreeSet<&Endpoint> {
        let mut checked = BTreeSet::new();
        let group = self.cluster.groups.get(group).into_iter();
        for name in group.flat_map(|group| group.services.iter().chain(&group.shared)) {
            let own = self.endpoints.get(name).and_then(|endpoints| endpoints.get(plane));
            let checks = self.cluster.services.get(name).into_iter().flat_map(|it| &it.checks);
            for target in checks.filter_map(|(_, check)| check.targets.get(plane)) {
                checked.insert(&target.endpoint);
                checked.extend(own.filter(|own| same_host(&own.host, &target.endpoint.host)));
            }
        }
        checked
    }

    fn of_route(&self, name: &ServiceName, route: &GatewayRoute) -> Vec<String> {
        let database = self.cluster.groups.get(&route.group).and_then(|it| it.database.as_ref());
        let warn = |(plane, upstream): (&PlaneName, &Endpoint)| {
            // The agent beside a store checks the application, which does not run on the standby.
            let agent = database.and_then(|it| it.agents.get(plane));
            if agent.is_some_and(|it| same_host(&it.endpoint().host, &upstream.host))
                && database.is_some_and(|it| it.name != *name)
            {
                return None;
            }
            // A port that expects a PROXY header refuses health checks, so a check on any port of
            // that host counts.
            let covers = |checked: &Endpoint| {
                same_host(&checked.host, &upstream.host)
                    && (checked.port == upstream.port || route.proxy_protocol.is_some())
            };
            let why = self.gap(&route.group, plane, covers)?;
            Some(format!("routes.{name} sends users on {plane} to {upstream}, {why}"))
        };
        let of_plane = |plane| route.servers(plane).map(move |server| (plane, server));
        route.upstream.keys().flat_map(of_plane).filter_map(warn).collect()
    }

    fn of_name(&self, origin: &str, name: &ZoneName) -> Vec<String> {
        let addresses = name.addresses.iter().flat_map(|(plane, addresses)| {
            addresses.iter().map(move |address| (plane, address.to_string()))
        });
        let aliases = name.aliases.iter().map(|(plane, alias)| (plane, alias.clone()));
        let routes = self.cluster.routes.values().filter(|route| route.group == name.group);
        let public: Vec<_> = routes.filter_map(|route| route.front_door.as_ref()).collect();
        let warn = |(plane, host): (&PlaneName, String)| {
            if name.all_gateways || public.iter().any(|endpoint| same_host(&endpoint.host, &host)) {
                return None;
            }
            // A checked host name might resolve to this address, so assume that it does.
            let covers = |checked: &Endpoint| {
                same_host(&checked.host, &host) || (is_address(&host) && !is_address(&checked.host))
            };
            let why = self.gap(&name.group, plane, covers)?;
            Some(format!(
                "zones.\"{origin}\".names.\"{}\" sends users on {plane} to {host}, {why}",
                name.name
            ))
        };
        let gateways = self.cluster.groups.get(&name.group).map(|it| &it.gateways);
        if !name.all_gateways && gateways.is_some_and(|it| !it.is_empty() && *it == name.addresses)
        {
            return vec![format!(
                "zones.\"{origin}\".names.\"{}\" has addresses of its own, so it leads only to the gateway of the active plane: remove them to use all `gateways` of {}",
                name.name, name.group
            )];
        }
        addresses.chain(aliases).filter_map(warn).collect()
    }

    /// Returns the part of a warning that lists the endpoints that the group's checks cover on this
    /// plane. Returns `None` if `covers` accepts one of them, so that no warning is needed.
    fn gap(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        covers: impl Fn(&Endpoint) -> bool,
    ) -> Option<String> {
        let checked = self.checked(group, plane);
        if checked.iter().any(|endpoint| covers(endpoint)) {
            return None;
        }
        let mut listed: Vec<_> = checked.iter().take(LISTED).map(ToString::to_string).collect();
        if checked.len() > LISTED {
            listed.push("…".to_owned());
        }
        Some(format!(
            "which no check of group {group} covers: on {plane} they cover {}; correct the address, or add a check for it",
            listed.join(", ")
        ))
    }
}

fn is_address(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok()
}

fn same_host(one: &str, other: &str) -> bool {
    match (one.parse::<IpAddr>(), other.parse::<IpAddr>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one.trim_end_matches('.').eq_ignore_ascii_case(other.trim_end_matches('.')),
    }
}
