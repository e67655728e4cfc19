//! Examines the addresses that a new configuration changes, before gateways and DNS send users
//! there.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use biplane_config::Places;
use biplane_kernel::ledger::Cluster;
use biplane_kernel::zone::ZoneName;
use biplane_model::{Endpoint, GroupName, PlaneName, ProbeKind};
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use tokio::net::TcpStream;

/// Number of changed addresses that `config diff` and `config apply` try at the same time.
const ADDRESSES_AT_ONCE: usize = 64;
/// Time limit for trying all changed addresses. Those that are left get a warning.
const ALL_ADDRESSES_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of ports at which `config diff` and `config apply` try a changed address of a DNS
/// name.
const PORTS_TRIED: usize = 4;
/// Timeout of a connection to a changed address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(2);

/// The warnings about changed addresses, one sentence each.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Doubts {
    /// Addresses that look wrong: they were the other plane's, or accept no connection.
    pub(super) faults: Vec<String>,
    /// New addresses of DNS names. They are always shown, because the ports of their users are
    /// unknown, and resolvers cache a mistake.
    pub(super) dns_changes: Vec<String>,
    /// The addresses for which no time was left.
    pub(super) untried: Option<String>,
}

/// An address that the new configuration replaces, at each port that it may serve.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Replaced {
    was: Vec<Endpoint>,
    is: Vec<Endpoint>,
}

/// The changed addresses, each with the first route, service or DNS name that uses it.
#[derive(Default)]
struct Changed {
    replaced: BTreeMap<Replaced, String>,
    /// The addresses that the other plane had.
    swapped: BTreeMap<String, String>,
    published: BTreeMap<String, String>,
}

/// Compares the endpoints, upstreams and DNS names of two configurations, and connects to the
/// changed addresses. `places` are those of the new one.
pub(super) async fn doubts(old: &Cluster, new: &Cluster, places: &Places<'_>) -> Doubts {
    let Changed { replaced, swapped, published } = Changed::between(old, new, places);
    let mut doubts = try_until(&replaced, tokio::time::sleep(ALL_ADDRESSES_TIMEOUT)).await;
    for (is, user) in swapped {
        doubts.faults.push(format!("{user}: {is} was an address of the other plane"));
    }
    for (is, user) in published {
        doubts.dns_changes.push(format!("{user}: DNS uses the new address {is} at once"));
    }
    doubts
}

/// Connects to the replaced addresses until all are tried or `deadline` completes.
async fn try_until(replaced: &BTreeMap<Replaced, String>, deadline: impl Future) -> Doubts {
    let tries = stream::iter(replaced).map(|(it, user)| async move { (it, it.fault(user).await) });
    let tried: BTreeMap<&Replaced, Option<String>> =
        tries.buffer_unordered(ADDRESSES_AT_ONCE).take_until(deadline).collect().await;
    let untried = replaced.iter().find(|(it, _)| !tried.contains_key(it)).map(|(_, user)| {
        format!(
            "no time was left to try {} of {} changed addresses, such as that of {user}: check them yourself, or \
             change fewer at once",
            replaced.len() - tried.len(),
            replaced.len()
        )
    });
    Doubts { faults: tried.into_values().flatten().collect(), untried, ..Doubts::default() }
}

impl Replaced {
    /// Returns a warning if the new address accepts no TCP connection from this host although the
    /// old one does. If neither does, this host may have no path to the plane.
    async fn fault(&self, user: &str) -> Option<String> {
        let results = join_all(self.is.iter().map(connect)).await;
        let errors: Vec<io::Error> = results.into_iter().map(Result::err).collect::<Option<_>>()?;
        let port = join_all(self.was.iter().map(connect)).await.iter().position(Result::is_ok)?;
        let (was, is, error) = (&self.was[port], &self.is[port], &errors[port]);
        Some(format!("{user}: this host reaches {was}, but not the new address {is} ({error})"))
    }
}

impl Changed {
    fn between(old: &Cluster, new: &Cluster, places: &Places<'_>) -> Self {
        let at = |keys: &[&str]| places.of(keys).map(|it| format!("{it}: ")).unwrap_or_default();
        let mut this = Self::default();
        for (name, route) in &new.routes {
            let Some(before) = old.routes.get(name) else { continue };
            for plane in route.upstream.keys() {
                for is in route.servers(plane) {
                    let was = |plane: &PlaneName| {
                        let same = before.servers(plane).find(|was| *was == is);
                        same.or_else(|| before.upstream.get(plane))
                    };
                    let other = old.other_plane(plane).and_then(was);
                    let place = || at(&["routes", name.as_str(), "upstream"]);
                    this.endpoint(was(plane), other, is, || {
                        format!("{}route {name} on {plane}", place())
                    });
                }
            }
        }
        for (name, service) in &new.services {
            for (check, settings) in &service.checks {
                let before = old.services.get(name).and_then(|it| it.checks.get(check));
                let was = |plane: &PlaneName| Some(&before?.targets.get(plane)?.endpoint);
                for (plane, target) in &settings.targets {
                    let other = old.other_plane(plane).and_then(was);
                    let place = || at(&["services", name.as_str(), "endpoints"]);
                    let user = || format!("{}service {name} on {plane}", place());
                    this.endpoint(was(plane), other, &target.endpoint, user);
                }
            }
        }
        let names = old.zones.values().flat_map(|zone| &zone.names);
        let names: BTreeMap<_, _> = names.map(|it| (&it.name, it)).collect();
        for (origin, zone) in &new.zones {
            for is in &zone.names {
                if let Some(was) = names.get(&is.name) {
                    this.dns_name(was, is, new, &at(&["zones", origin, "names", &is.name]));
                }
            }
        }
        this
    }

    /// Notes an endpoint or upstream that differs. `other` is the old one of the other plane.
    fn endpoint(
        &mut self,
        was: Option<&Endpoint>,
        other: Option<&Endpoint>,
        is: &Endpoint,
        user: impl FnOnce() -> String,
    ) {
        let Some(was) = was.filter(|was| *was != is) else { return };
        if other == Some(is) {
            self.swapped.entry(is.to_string()).or_insert_with(user);
        } else {
            let replaced = Replaced { was: vec![was.clone()], is: vec![is.clone()] };
            self.replaced.entry(replaced).or_insert_with(user);
        }
    }

    /// Notes the addresses and aliases that a DNS name gains on each plane.
    fn dns_name(&mut self, was: &ZoneName, is: &ZoneName, cluster: &Cluster, place: &str) {
        let [one, two] = cluster.planes.each_ref().map(|plane| &plane.name);
        for (plane, other) in [(one, two), (two, one)] {
            let before = hosts(was, plane);
            let user = || format!("{place}DNS name {} on {plane}", is.name);
            for host in hosts(is, plane).into_iter().filter(|host| !before.contains(host)) {
                if hosts(was, other).contains(&host) {
                    self.swapped.entry(host).or_insert_with(user);
                    continue;
                }
                // This host may have a path for only one of IPv4 and IPv6.
                if let Some(old) = before.iter().find(|it| it.contains(':') == host.contains(':')) {
                    let ports = ports(cluster, &is.group, plane);
                    let [was, is] = [old, &host].map(|host| {
                        ports
                            .iter()
                            .map(|port| Endpoint { host: host.clone(), port: *port })
                            .collect()
                    });
                    self.replaced.entry(Replaced { was, is }).or_insert_with(user);
                }
                self.published.entry(host).or_insert_with(user);
            }
        }
    }
}

/// Returns the addresses or the alias of a DNS name on a plane.
fn hosts(name: &ZoneName, plane: &PlaneName) -> Vec<String> {
    let addresses = name.addresses.get(plane).into_iter().flatten().map(ToString::to_string);
    addresses.chain(name.aliases.get(plane).map(ToString::to_string)).collect()
}

/// Returns the lowest ports of a group's public endpoints, upstreams and checks on a plane.
fn ports(cluster: &Cluster, group: &GroupName, plane: &PlaneName) -> Vec<u16> {
    let routes = cluster.routes.values().filter(|route| route.group == *group);
    let routed = routes.flat_map(|route| route.front_door.iter().chain(route.upstream.get(plane)));
    let services = cluster.groups.get(group).into_iter().flat_map(|group| &group.services);
    let checked = services
        .filter_map(|name| cluster.services.get(name))
        .flat_map(|service| service.checks.values().filter_map(|check| check.targets.get(plane)))
        .filter(|target| !matches!(target.kind, ProbeKind::Prometheus(_)))
        .map(|target| &target.endpoint);
    let ports: BTreeSet<u16> = routed.chain(checked).map(|endpoint| endpoint.port).collect();
    ports.into_iter().take(PORTS_TRIED).collect()
}

async fn connect(endpoint: &Endpoint) -> io::Result<()> {
    let connecting = TcpStream::connect((endpoint.host.as_str(), endpoint.port));
    tokio::time::timeout(ADDRESS_TIMEOUT, connecting).await?.map(drop)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Returns a cluster whose service and DNS name have these hosts of 127.0.0.0/24 on the planes.
    fn cluster(port: u16, [east, west]: [u8; 2], [dns_east, dns_west]: [u8; 2]) -> Cluster {
        let text = format!(
            r#"
            cluster = "test"
            planes = {{ east.site = "east", west.site = "west" }}
            members.a = {{ id = 1, site = "east", member = "127.0.0.1:1", api = "127.0.0.1:2", dns = "127.0.0.1:3" }}
            groups.shop.services = ["web"]
            [services.web]
            endpoints = {{ east = "127.0.0.{east}:{port}", west = "127.0.0.{west}:{port}" }}
            checks.port.kind = "tcp"
            [zones."shop.test"]
            name_servers."ns.example" = []
            names."www.shop.test" = {{ group = "shop", east = ["127.0.0.{dns_east}"], west = ["127.0.0.{dns_west}"] }}
            "#
        );
        biplane_config::parse_cluster("cluster.toml", &text).unwrap().cluster
    }

    fn doubts_of(old: &Cluster, new: &Cluster) -> Doubts {
        let one_file = biplane_config::ClusterText::received("cluster.toml", String::new());
        crate::block_on(doubts(old, new, &one_file.places())).unwrap()
    }

    #[test]
    fn addresses_swapped_between_the_planes_are_faults() {
        let old = cluster(1, [1, 2], [1, 2]);
        assert_eq!(doubts_of(&old, &old), Doubts::default());
        for new in [cluster(1, [2, 1], [1, 2]), cluster(1, [1, 2], [2, 1])] {
            let faults = doubts_of(&old, &new).faults;
            assert_eq!(faults.iter().filter(|it| it.ends_with("other plane")).count(), 2);
        }
    }

    #[test]
    fn new_dns_address_is_shown_and_is_a_fault_if_only_the_old_one_answers() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let with_dns = |hosts| cluster(port, [1, 2], hosts);
        for (was, is, faults) in [([1, 2], [3, 2], 1), ([3, 2], [1, 2], 0), ([1, 2], [1, 3], 0)] {
            let found = doubts_of(&with_dns(was), &with_dns(is));
            assert_eq!((found.faults.len(), found.dns_changes.len()), (faults, 1), "{found:?}");
        }
    }

    #[test]
    fn every_changed_address_is_tried_or_counted_in_a_warning() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let at = |host| vec![Endpoint { host: format!("127.0.0.{host}"), port }];
        let typo = |host| (Replaced { was: at(1), is: at(host) }, format!("route r{host}"));
        let replaced: BTreeMap<_, _> = (2..72).map(typo).collect();
        let all = crate::block_on(try_until(&replaced, std::future::pending::<()>())).unwrap();
        assert_eq!((all.faults.len(), all.untried), (70, None));
        let none = crate::block_on(try_until(&replaced, std::future::ready(()))).unwrap();
        assert!(none.untried.unwrap().contains("70 of 70"));
    }
}
