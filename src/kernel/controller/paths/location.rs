//! Tells which plane an address belongs to, by comparing it with the endpoints of the group's
//! health checks.

use std::collections::BTreeMap;
use std::net::IpAddr;

use biplane_model::{Endpoint, GroupName, PlaneName, ProbeKind};

use crate::health::Check;
use crate::ledger::Cluster;

/// The plane that an address leads to, relative to the plane that it is meant for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    /// Only this plane's health checks use the address.
    Own,
    /// Only the other plane's health checks use the address.
    Other,
    /// The health checks of both planes use the address, or those of neither.
    Unknown,
}

/// The addresses of host names, as one controller has resolved them.
pub(super) type Resolved = BTreeMap<String, Vec<IpAddr>>;

pub(super) struct Locator<'a> {
    pub(super) config: &'a Cluster,
    pub(super) group: &'a GroupName,
    pub(super) resolved: &'a [&'a Resolved],
}

impl Locator<'_> {
    /// Returns the location of a host, on any port.
    pub(super) fn host(&self, plane: &PlaneName, host: &str) -> Location {
        let by_name = self.by(plane, |it| it.host.eq_ignore_ascii_case(host));
        by_name
            .or_else(|| self.by(plane, |it| self.same_host(&it.host, host)))
            .unwrap_or(Location::Unknown)
    }

    /// Returns the location of exactly this host and port, or `None` if no check uses it.
    pub(super) fn endpoint(&self, plane: &PlaneName, endpoint: &Endpoint) -> Option<Location> {
        self.by(plane, |it| it.port == endpoint.port && self.same_host(&it.host, &endpoint.host))
    }

    fn by(&self, plane: &PlaneName, matches: impl Fn(&Endpoint) -> bool) -> Option<Location> {
        let mut own = false;
        let mut other = false;
        for (checked, target) in checks_of(self.config, self.group).flat_map(|it| &it.targets) {
            if matches(&target.endpoint) {
                own |= checked == plane;
                other |= checked != plane;
            }
        }
        match (own, other) {
            (true, false) => Some(Location::Own),
            (false, true) => Some(Location::Other),
            (true, true) => Some(Location::Unknown),
            (false, false) => None,
        }
    }

    /// Returns whether two names or addresses are equal, or resolve to a common address.
    pub(super) fn same_host(&self, one: &str, other: &str) -> bool {
        one.eq_ignore_ascii_case(other)
            || self.ips(one).any(|ip| self.ips(other).any(|known| known == ip))
    }

    fn ips(&self, host: &str) -> impl Iterator<Item = IpAddr> {
        let resolved = self.resolved.iter().filter_map(move |names| names.get(host));
        host.parse().ok().into_iter().chain(resolved.flatten().copied())
    }
}

/// Returns the health checks of a group that connect to its planes. Prometheus checks are excluded,
/// since that server belongs to neither plane.
pub(super) fn checks_of<'a>(
    config: &'a Cluster,
    group: &GroupName,
) -> impl Iterator<Item = &'a Check> + Clone + use<'a> {
    let services = config.groups.get(group).into_iter().flat_map(|group| &group.services);
    let services = services.filter_map(|name| config.services.get(name));
    services.flat_map(|service| service.checks.values()).filter(|check| {
        check.targets.values().all(|target| !matches!(target.kind, ProbeKind::Prometheus(_)))
    })
}
