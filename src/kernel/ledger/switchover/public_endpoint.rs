//! Builds the health checks for a route's public endpoint (front door): the route's own check, or
//! else those of the service behind it.

use std::time::Duration;

use biplane_model::{Endpoint, PlaneName, ProbeKind, ProbeTarget};

use crate::health::{Require, Service};
use crate::ledger::settings::cluster::{Cluster, GatewayRoute, PublicEndpointCheck};

/// Minimum timeout when a service's own check is used at the public endpoint, because the path from
/// outside is longer.
const MIN_PUBLIC_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

impl Cluster {
    /// Returns the checks of a route's public endpoint while its users are sent to `to`. The
    /// endpoint works if any of them passes. The list is empty if the route has no public endpoint.
    pub fn door_checks(&self, route: &GatewayRoute, to: &PlaneName) -> Vec<ProbeTarget> {
        let Some(public_endpoint) = &route.front_door else { return Vec::new() };
        let at_door =
            |kind, timeout| ProbeTarget { endpoint: public_endpoint.clone(), kind, timeout };
        if let Some(PublicEndpointCheck { kind, timeout }) = route.door_check.as_deref() {
            return vec![at_door(kind.for_plane(to), *timeout)];
        }
        let behind = self.checks_behind(route, to);
        if behind.is_empty() {
            return vec![at_door(ProbeKind::Tcp, MIN_PUBLIC_CHECK_TIMEOUT)];
        }
        let of = |target: &ProbeTarget| {
            let time_limit = target.timeout.max(MIN_PUBLIC_CHECK_TIMEOUT);
            let kinds = self.with_public_host_names(route, public_endpoint, target);
            kinds.into_iter().map(move |kind| (kind, time_limit)).collect::<Vec<_>>()
        };
        behind
            .into_iter()
            .flat_map(of)
            .map(|(kind, time_limit)| at_door(kind, time_limit))
            .collect()
    }

    /// Returns the checks of a plane's upstream. The one that best represents user traffic is
    /// enough, unless the service can be up while some of its checks fail.
    fn checks_behind(&self, route: &GatewayRoute, to: &PlaneName) -> Vec<&ProbeTarget> {
        let upstream = route.upstream.get(to);
        let services = self.groups.get(&route.group).into_iter().flat_map(|group| &group.services);
        let at_upstream = |service: &&Service| {
            service.checks.values().any(|check| {
                check.targets.get(to).is_some_and(|target| Some(&target.endpoint) == upstream)
            })
        };
        let service = services.filter_map(|name| self.services.get(name)).find(at_upstream);
        let Some(service) = service else { return Vec::new() };
        let mut best: [Option<&ProbeTarget>; 4] = [None; 4];
        let targets = service.checks.values().filter_map(|check| check.targets.get(to));
        for target in targets.filter(|target| Some(&target.endpoint) == upstream) {
            let place = match target.kind {
                ProbeKind::Http(_) => 0,
                ProbeKind::Grpc(_) => 1,
                ProbeKind::Tls(_) => 2,
                ProbeKind::Tcp => 3,
                // These checks do not make the requests that users make.
                ProbeKind::Dns(_) | ProbeKind::Prometheus(_) | ProbeKind::Exec(_) => continue,
            };
            best[place].get_or_insert(target);
        }
        let enough = if service.require == Require::All { 1 } else { best.len() };
        best.into_iter().flatten().take(enough).collect()
    }

    /// Adapts a service's check to the public endpoint. A check that sets a host name keeps it.
    /// Otherwise two variants are returned: one with the service's public name, and one with the
    /// plane's own name, which a gateway passes on.
    fn with_public_host_names(
        &self,
        route: &GatewayRoute,
        public_endpoint: &Endpoint,
        target: &ProbeTarget,
    ) -> Vec<ProbeKind> {
        let tls = match &target.kind {
            ProbeKind::Http(http) if http.host.is_empty() => http.tls,
            ProbeKind::Grpc(grpc) if grpc.host.is_empty() => grpc.tls,
            ProbeKind::Tls(tls) if tls.host.is_empty() => true,
            _ => return vec![with_host_name(&target.kind, None)],
        };
        let mut names = self.zones.values().flat_map(|zone| &zone.names);
        let of_group = names.find(|name| name.group == route.group).map(|name| name.name.clone());
        let users = match (public_endpoint.ip(), of_group) {
            (Some(_), Some(name)) => name,
            _ => public_endpoint.authority(tls),
        };
        let planes = target.endpoint.authority(tls);
        [users, planes].iter().map(|name| with_host_name(&target.kind, Some(name))).collect()
    }
}

/// Returns the check with its host name replaced by `name`, if given. It drops the minimum
/// certificate validity, which is irrelevant to whether the endpoint works.
fn with_host_name(kind: &ProbeKind, name: Option<&String>) -> ProbeKind {
    let mut kind = kind.clone();
    let host = match &mut kind {
        ProbeKind::Http(http) => &mut http.host,
        ProbeKind::Grpc(grpc) => &mut grpc.host,
        ProbeKind::Tls(tls) => {
            tls.days = 0;
            &mut tls.host
        }
        ProbeKind::Tcp | ProbeKind::Dns(_) | ProbeKind::Prometheus(_) | ProbeKind::Exec(_) => {
            return kind;
        }
    };
    if let Some(name) = name {
        host.clone_from(name);
    }
    kind
}
