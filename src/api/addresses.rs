//! `GET /v1/groups/{name}/addresses`: where a group's users connect, where they are sent, and what
//! is checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::response::Response;
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, GatewayRoute, Group};
use biplane_kernel::zone::ZoneName;
use biplane_model::{
    CheckName, Endpoint, GatewayName, GroupName, PlaneName, ProbeKind, ProbeTarget, ServiceName,
};
use serde::Serialize;

use super::extract::Named;
use super::limits::ADDRESSES_LISTED;
use super::problem::Problem;
use super::read::{ReadState, no_such_group};

/// The addresses of one group. They include no headers, credentials, URL queries or arguments of
/// programs.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(super) struct GroupAddresses {
    /// The DNS names that follow the group.
    names: Vec<NameAddresses>,
    /// The routes that gateways and drivers follow.
    routes: Vec<RouteAddresses>,
    /// The gateways and drivers that have reported that they follow the group.
    gateways: Vec<GatewayName>,
    /// The health checks of the group's services, and of those that both planes share.
    checks: Vec<CheckAddresses>,
    /// The number of entries that these lists leave out, because they are too long.
    more: usize,
}

/// A DNS name and its answers.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct NameAddresses {
    /// The full name.
    name: String,
    /// The addresses or the alias on each plane.
    planes: BTreeMap<PlaneName, Vec<String>>,
}

/// A route and its servers.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct RouteAddresses {
    /// The name of the route.
    name: ServiceName,
    /// The public endpoint, if one is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    front_door: Option<Endpoint>,
    /// The servers on each plane.
    planes: BTreeMap<PlaneName, Vec<Endpoint>>,
}

/// A health check and its targets.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
struct CheckAddresses {
    /// The checked service.
    service: ServiceName,
    /// The name of the check.
    check: CheckName,
    /// The target on each plane, as a URL.
    planes: BTreeMap<PlaneName, String>,
}

pub(super) async fn one(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let config = view.cluster.as_deref();
        let found = GroupName::new(&name).ok().zip(config).and_then(|(name, config)| {
            Some(addresses(&view, config, &name, config.groups.get(&name)?))
        });
        found.ok_or_else(|| no_such_group(&name, config))
    })
    .await
}

fn addresses(view: &View, config: &Cluster, name: &GroupName, group: &Group) -> GroupAddresses {
    let names = config.zones.values().flat_map(|zone| &zone.names).filter(|it| it.group == *name);
    let routes = config.routes.iter().filter(|(_, route)| route.group == *name);
    let gateways = view.gateways.iter().filter(|(_, (groups, _))| groups.contains_key(name));
    let services = group.services.iter().chain(&group.shared);
    let services = services.filter_map(|service| config.services.get_key_value(service));
    let checks = services.flat_map(|(service, settings)| {
        settings.checks.iter().map(move |(check, settings)| CheckAddresses {
            service: service.clone(),
            check: check.clone(),
            planes: settings.targets.iter().map(|(plane, it)| (plane.clone(), url(it))).collect(),
        })
    });
    let mut more = 0;
    GroupAddresses {
        names: first(names.map(of_name), &mut more),
        routes: first(routes.map(|(name, route)| of_route(name, route)), &mut more),
        gateways: first(gateways.map(|(gateway, _)| gateway.clone()), &mut more),
        checks: first(checks, &mut more),
        more,
    }
}

/// Returns the first [`ADDRESSES_LISTED`] items, and adds the number of the others to `more`.
fn first<T>(mut items: impl Iterator<Item = T>, more: &mut usize) -> Vec<T> {
    let listed = items.by_ref().take(ADDRESSES_LISTED).collect();
    *more += items.count();
    listed
}

fn of_name(name: &ZoneName) -> NameAddresses {
    let mut planes: BTreeMap<PlaneName, Vec<String>> = BTreeMap::new();
    for (plane, addresses) in &name.addresses {
        planes.insert(plane.clone(), addresses.iter().map(ToString::to_string).collect());
    }
    planes.extend(name.aliases.iter().map(|(plane, alias)| (plane.clone(), vec![alias.clone()])));
    NameAddresses { name: name.name.clone(), planes }
}

fn of_route(name: &ServiceName, route: &GatewayRoute) -> RouteAddresses {
    let servers = |plane: &PlaneName| (plane.clone(), route.servers(plane).cloned().collect());
    RouteAddresses {
        name: name.clone(),
        front_door: route.front_door.clone(),
        planes: route.upstream.keys().map(servers).collect(),
    }
}

/// Formats the target of a check as a URL. A query is left out, because it may hold a token.
fn url(ProbeTarget { endpoint, kind, .. }: &ProbeTarget) -> String {
    match kind {
        ProbeKind::Http(http) => {
            let scheme = if http.tls { "https" } else { "http" };
            let path = match http.path.split_once('?') {
                Some((path, _)) => format!("{path}?…"),
                None => http.path.clone(),
            };
            format!("{scheme}://{}{path}", endpoint.authority(http.tls))
        }
        ProbeKind::Dns(dns) => format!("dns://{endpoint}/{}", dns.name),
        ProbeKind::Exec(exec) => format!("exec:{}", exec.program),
        other => format!("{}://{endpoint}", other.word()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use biplane_model::{ExecProbe, HttpProbe};

    use super::*;

    #[test]
    fn url_of_a_check_has_no_query_and_no_arguments() {
        let url = |kind| {
            let endpoint = Endpoint { host: "shop.test".to_owned(), port: 443 };
            url(&ProbeTarget { endpoint, kind, timeout: Duration::ZERO })
        };
        let path = "/health?token=secret".to_owned();
        let http = HttpProbe { path, tls: true, ..HttpProbe::default() };
        assert_eq!(url(ProbeKind::Http(http)), "https://shop.test/health?…");
        let exec = ExecProbe { program: "ping".to_owned(), args: vec!["secret".to_owned()] };
        assert_eq!(url(ProbeKind::Exec(exec)), "exec:ping");
        assert_eq!(url(ProbeKind::Tcp), "tcp://shop.test:443");
    }

    #[test]
    fn long_list_is_cut_and_the_rest_is_counted() {
        let mut more = 1;
        assert_eq!(first(0..ADDRESSES_LISTED + 7, &mut more).len(), ADDRESSES_LISTED);
        assert_eq!(more, 8);
    }
}
