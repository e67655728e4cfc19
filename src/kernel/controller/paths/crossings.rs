//! The connections from one plane to the other: which addresses a cut covers, what it lets pass, and
//! what the agents have seen.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use biplane_model::{
    Collect as _, Endpoint, GroupName, Network, PlaneName, ProbeKind, Reason, ServiceName, Url,
    reasons,
};

use super::survey::Survey;
use crate::drill::{
    Crossing, CrossingReport, CutOrder, Exception, NamedCrossing, SiteDrillKind, SiteDrillWish,
};
use crate::ledger::{NotifyKind, Plane};

/// The usual use of a port, for a server that the cluster file does not name.
const USUAL_PORTS: [(u16, &str); 26] = [
    (22, "SSH"),
    (25, "SMTP"),
    (53, "DNS"),
    (80, "HTTP"),
    (88, "Kerberos"),
    (123, "NTP"),
    (389, "LDAP"),
    (443, "HTTPS"),
    (445, "SMB"),
    (514, "syslog"),
    (587, "SMTP"),
    (636, "LDAP"),
    (1433, "SQL Server"),
    (1521, "Oracle"),
    (2049, "NFS"),
    (2379, "etcd"),
    (3306, "MySQL"),
    (5432, "PostgreSQL"),
    (5672, "AMQP"),
    (6379, "Redis"),
    (8200, "Vault"),
    (8500, "Consul"),
    (9092, "Kafka"),
    (9200, "Elasticsearch"),
    (11211, "Memcached"),
    (27017, "MongoDB"),
];

/// An agent's report, and the time since it arrived.
#[derive(Clone, Copy)]
pub(crate) struct Agent<'a> {
    pub(crate) report: &'a CrossingReport,
    pub(crate) silence: Duration,
}

/// The services of the cluster file, by the address and port of their servers on one plane.
pub(crate) struct Servers<'a>(BTreeMap<SocketAddr, &'a ServiceName>);

impl<'a> Servers<'a> {
    pub(crate) fn service_at(&self, server: SocketAddr) -> Option<&'a ServiceName> {
        self.0.get(&server).copied()
    }

    /// Returns the services with a server on a host.
    pub(crate) fn services_on(&self, host: IpAddr) -> impl Iterator<Item = &'a ServiceName> {
        self.0.range(SocketAddr::new(host, 0)..=SocketAddr::new(host, u16::MAX)).map(|(_, it)| *it)
    }

    pub(crate) fn name(&self, crossing: Crossing) -> NamedCrossing {
        let usual = USUAL_PORTS.iter().find(|(port, _)| *port == crossing.server.port());
        let service = match self.service_at(crossing.server) {
            Some(service) => service.to_string(),
            None => usual.map(|(_, name)| format!("the port of {name}")).unwrap_or_default(),
        };
        NamedCrossing { crossing, service }
    }
}

impl<'a> Survey<'a> {
    /// Returns the agents of a plane that have reported of late.
    pub(crate) fn agents_on(&self, plane: &PlaneName) -> impl Iterator<Item = Agent<'a>> {
        let (now, plane) = (self.now, plane.clone());
        self.reports.agents.values().filter_map(move |it| {
            let report = it.current(now).filter(|report| report.plane == plane)?;
            Some(Agent { report, silence: now.since(it.at) })
        })
    }

    fn plane(&self, name: &PlaneName) -> Option<&'a Plane> {
        self.config.planes.iter().find(|it| it.name == *name)
    }

    fn networks_of(&self, plane: &Plane) -> BTreeSet<Network> {
        let [one, other] = &self.config.planes;
        if !plane.networks.is_empty() || one.site == other.site {
            return plane.networks.iter().copied().collect_set();
        }
        self.addresses_at(&plane.site).map(Network::from).collect_set()
    }

    fn ips_of(&self, host: &str) -> Vec<IpAddr> {
        let resolved = self.resolved.iter().filter_map(|names| names.get(host)).flatten().copied();
        resolved.chain(host.parse().ok()).collect()
    }

    fn sockets_of(&self, endpoint: &Endpoint) -> impl Iterator<Item = SocketAddr> + use<> {
        let port = endpoint.port;
        self.ips_of(&endpoint.host).into_iter().map(move |ip| SocketAddr::new(ip, port))
    }

    pub(crate) fn servers(&self, plane: &PlaneName) -> Servers<'a> {
        let checked = self.config.services.iter().flat_map(|(name, service)| {
            let targets = service.checks.values().filter_map(|check| check.targets.get(plane));
            let own = targets.filter(|it| !matches!(it.kind, ProbeKind::Prometheus(_)));
            own.map(move |it| (it.endpoint.clone(), name))
        });
        let routes = self.config.routes.iter();
        let upstreams =
            routes.flat_map(|(name, it)| it.servers(plane).map(move |at| (at.clone(), name)));
        let databases = self.config.groups.values().filter_map(|it| it.database.as_ref());
        let databases = databases
            .flat_map(|it| it.stores())
            .filter_map(|(name, it)| Some((it.endpoints.get(plane)?.endpoint(), name)));
        // A later entry replaces an earlier one.
        let all = upstreams.chain(checked).chain(databases);
        Servers(
            all.flat_map(|(at, name)| self.sockets_of(&at).map(move |at| (at, name))).collect_map(),
        )
    }

    /// Returns the servers that no program could do without, and that need no failover of their own.
    fn own_servers(&self, plane: &PlaneName) -> Vec<Endpoint> {
        let controllers = self.config.members.values().flat_map(|it| {
            [Some(&it.member_address), it.api_address.as_ref(), it.dns_address.as_ref()]
        });
        let databases = self.config.groups.values().filter_map(|it| it.database.as_ref());
        let agents = databases.clone().filter_map(|it| it.agents.get(plane));
        let mut all: Vec<_> = controllers.flatten().chain(agents).map(|it| it.endpoint()).collect();
        // Only agents connect to the port for files.
        let files = databases
            .flat_map(|it| it.stores())
            .filter(|(_, it)| it.engine == biplane_model::EngineKind::Files);
        all.extend(files.filter_map(|(_, it)| Some(it.endpoints.get(plane)?.endpoint())));
        // A program that uses a group's DNS name follows the failover.
        for (group, settings) in &self.config.groups {
            let hosts = self.wiring.group(group).and_then(|it| it.addresses.get(plane));
            let gateways =
                settings.gateways.get(plane).into_iter().flatten().map(IpAddr::to_string);
            for host in hosts.into_iter().flatten().cloned().chain(gateways) {
                let ports = self.public_ports(group, plane).into_iter();
                all.extend(ports.map(|port| Endpoint { host: host.clone(), port }));
            }
        }
        all
    }

    /// Returns the ports of a group's gateways, or without any, those of its services.
    fn public_ports(&self, group: &GroupName, plane: &PlaneName) -> BTreeSet<u16> {
        let routes = self.wiring.group(group).into_iter().flat_map(|it| &it.routes);
        let gateways = routes.flat_map(|route| {
            self.reports.last_reports().filter_map(move |it| it.ports.get(route)).flatten()
        });
        let ports: BTreeSet<u16> = gateways.copied().collect_set();
        let checks = super::location::checks_of(self.config, group);
        let checked = checks.filter_map(|it| Some(it.targets.get(plane)?.endpoint.port));
        if ports.is_empty() { checked.collect_set() } else { ports }
    }

    /// Returns the further servers that controllers and gateways connect to.
    fn checked_servers(&self, plane: &PlaneName) -> Vec<Endpoint> {
        let config = self.config;
        let checks = config.services.values().flat_map(|it| it.checks.values());
        let aborts = config.groups.values().filter_map(|it| it.abort.as_ref()?.check.as_ref());
        let targets = checks.flat_map(|it| it.targets.values()).map(|it| &**it).chain(aborts);
        let routes = config.routes.values().flat_map(|it| it.servers(plane).chain(&it.front_door));
        let known = targets
            .map(|it| &it.endpoint)
            .chain(routes)
            .chain(config.references.values().flatten());
        let databases = config.groups.values().filter_map(|it| it.database.as_ref());
        let databases = databases
            .flat_map(|it| it.stores())
            .filter_map(|(_, it)| Some(it.endpoints.get(plane)?.endpoint()));
        let receivers = config.notify.values().filter_map(|it| match &it.kind {
            NotifyKind::Webhook { url } => Url::parse(url).ok(),
            NotifyKind::Program {} => None,
        });
        let receivers = receivers.map(|url| Endpoint { host: url.host, port: url.port });
        known.cloned().chain(databases).chain(receivers).collect()
    }

    /// Returns the rules for the agents of a plane, or `None` for an unknown plane.
    pub(crate) fn cut_order(&self, plane: &PlaneName) -> Option<CutOrder> {
        let other = self.plane(self.config.other_plane(plane)?)?;
        let networks = self.networks_of(other);
        let within = |servers: Vec<Endpoint>| {
            let sockets = servers.iter().flat_map(|it| self.sockets_of(it));
            let there = sockets.filter(|at| networks.iter().any(|it| it.contains(at.ip())));
            there.map(|at| Exception::of(at.ip(), at.port())).collect_set()
        };
        let mut passes = within(self.own_servers(&other.name));
        passes.extend(other.may_cross.iter().map(|(exception, _)| exception));
        let services = &within(self.checked_servers(&other.name)) - &passes;
        let drill = self.ledger.site_drill().filter(|it| it.cuts && it.plane == *plane);
        let cut = drill.and_then(|it| it.cut);
        Some(CutOrder { networks, passes, services, cut, is_drilled: drill.is_some() })
    }

    /// Returns why the agents could not make the cut of a drill.
    pub(crate) fn against_cut(&self, wish: &SiteDrillWish) -> Option<Reason> {
        if !wish.cuts && wish.kind == SiteDrillKind::Site {
            return None;
        }
        let [plane, home] = self.ledger.planes_of(wish).ok()?;
        if self.agents_on(plane).next().is_none() {
            return Some(reasons::cut_without_agent(plane));
        }
        if self.networks_of(self.plane(home)?).is_empty() {
            return Some(reasons::cut_without_networks(home));
        }
        self.agents_on(plane).find_map(|Agent { report, .. }| {
            Some(reasons::cut_agent_fails(&report.agent, report.fault.as_ref()?))
        })
    }

    /// Returns the hosts of a plane's services on which no agent can make a cut.
    pub(crate) fn hosts_without_agent(&self, plane: &PlaneName) -> BTreeSet<String> {
        let covered: BTreeSet<IpAddr> =
            self.agents_on(plane).flat_map(|it| &it.report.addresses).copied().collect_set();
        let hosts = self.servers(plane).0.into_keys().map(|server| server.ip());
        let others = hosts.filter(|host| !covered.contains(host) && !host.is_loopback());
        others.take(crate::drill::limits::CROSSINGS_SEARCHED).map(|it| it.to_string()).collect_set()
    }

    /// Returns the servers of the other plane to which a plane's hosts have connected `within` a time.
    pub(crate) fn crossings(&self, plane: &PlaneName, within: Duration) -> BTreeSet<Crossing> {
        let seen = self.agents_on(plane).flat_map(|Agent { report, silence }| {
            let crossings = report.crossings.iter();
            crossings.filter(move |it| {
                silence.saturating_add(Duration::from_millis(it.age_ms)) <= within
            })
        });
        seen.map(|it| it.crossing).collect_set()
    }
}
