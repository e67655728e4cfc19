//! Adapts a user's own cluster file for simulation. Timers, policies and checks stay as they are,
//! and addresses are replaced. Features that the simulator lacks are removed and listed.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use biplane_kernel::ledger::{Cluster, Observer, Role};
use biplane_kernel::zone::{Fixed, NameServer, ZoneName};
use biplane_model::{Endpoint, MemberId};

use super::cluster::FIRST_OBSERVER;

/// A cluster adapted for simulation.
#[derive(Clone, Debug)]
pub struct Adopted {
    /// The configuration. Its controllers have the ids 1, 2, …, and each service has its own
    /// endpoints on each plane.
    pub cluster: Arc<Cluster>,
    /// One line for each part of the file that is not simulated.
    pub left_out: Vec<String>,
}

/// Adapts a cluster for simulation.
pub fn adopt(own: &Cluster) -> Adopted {
    let left_out = left_out(own);
    let mut cluster = own.clone();
    cluster.members = own
        .members
        .values()
        .zip(1..)
        .map(|(controller, id)| {
            (
                MemberId(id),
                biplane_kernel::ledger::Member { id: MemberId(id), ..controller.clone() },
            )
        })
        .collect();
    cluster.observers = own
        .observers
        .values()
        .zip(FIRST_OBSERVER..)
        .map(|(observer, id)| (MemberId(id), Observer { id: MemberId(id), ..observer.clone() }))
        .collect();
    cluster.references.clear();
    cluster.notify.clear();
    cluster.freezes.clear();
    cluster.groups.values_mut().for_each(|group| group.database = None);
    cluster.groups.values_mut().for_each(|group| group.split.clear());
    give_endpoints(&mut cluster);
    give_names(&mut cluster);
    Adopted { cluster: Arc::new(cluster), left_out }
}

/// Gives each service its own endpoints. Services that share one in the file would otherwise fail
/// together.
fn give_endpoints(cluster: &mut Cluster) {
    for (service, settings) in &mut cluster.services {
        for (port, check) in (1_u16..).zip(settings.checks.values_mut()) {
            for (plane, target) in &mut check.targets {
                let host = format!("{service}.{plane}.planes.test");
                Arc::make_mut(target).endpoint = Endpoint { host, port };
            }
        }
    }
}

/// Replaces each zone's names with one name per group that has any there. The simulated resolvers
/// query these names.
fn give_names(cluster: &mut Cluster) {
    let planes = cluster.planes.clone().map(|plane| plane.name);
    for zone in cluster.zones.values_mut() {
        let mut groups: Vec<_> = zone.names.iter().map(|name| name.group.clone()).collect();
        groups.sort();
        groups.dedup();
        let name = |group| ZoneName {
            name: format!("{group}.{}", zone.origin),
            group,
            addresses: planes
                .iter()
                .cloned()
                .zip([1, 2].map(|last| vec![IpAddr::from([192, 0, 2, last])]))
                .collect(),
            aliases: BTreeMap::new(),
            all_gateways: false,
        };
        zone.fixed = Fixed::default();
        zone.names = groups.into_iter().map(name).collect();
        let server = "ns.members.test".to_owned();
        zone.name_servers = vec![NameServer { name: server, addresses: Vec::new() }];
    }
}

fn left_out(own: &Cluster) -> Vec<String> {
    let mut lines = vec![
        "[controllers] addresses: all links between controllers have the same delay".to_owned(),
        "[services] endpoints: each service answers by itself, also where endpoints are shared".to_owned(),
        "[services.*.checks] requests and expected answers: a check passes if its service is healthy, and is as slow as its service"
            .to_owned(),
    ];
    let mut add = |there: bool, line: &str| {
        if there {
            lines.push(line.to_owned());
        }
    };
    add(
        own.members.values().any(|controller| controller.role == Role::Witness),
        "[controllers] role = \"witness\": simulated witnesses also answer DNS",
    );
    add(
        !own.references.is_empty(),
        "[references]: an observer is isolated if it cannot reach the controllers",
    );
    add(
        !own.zones.is_empty(),
        "[zones] names, targets, records and name servers: each group has one name in each of its zones, with the zone's ttl",
    );
    add(
        !own.routes.is_empty(),
        "[routes] upstream and public_endpoint: one gateway, or each of two, carries every group, and the public endpoint answers while the first gateway runs",
    );
    add(
        own.groups.values().any(|group| group.policy.license.is_some()),
        "[groups] license: trials assume that a drill has succeeded",
    );
    add(
        own.groups.values().any(|group| group.database.is_some()),
        "[databases]: each runs like any other exclusive group, without replication or renewals by the standby's agent",
    );
    add(
        own.groups.values().any(|group| !group.split.is_empty()),
        "[groups] split: all users of each group start on its preferred plane",
    );
    add(!own.notify.is_empty(), "[notify]: no notifications are sent");
    add(!own.freezes.is_empty(), "[freezes]: only manual freezes are simulated");
    lines
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;

    use super::*;

    const EXAMPLE: &str = include_str!("../../config/cluster.toml");

    #[test]
    fn adopt_keeps_timers_policies_and_checks_and_lists_omissions() {
        let text = EXAMPLE
            .replace("id = 3", "id = 77")
            .replace("[references]", "[observers.far]\nid = 9\nsite = \"far\"\n[references]");
        let own = parse_cluster("cluster.toml", &text).expect("the example is sound").cluster;
        let Adopted { cluster, left_out } = adopt(&own);
        assert_eq!(cluster.timing, own.timing);
        assert_eq!(cluster.groups, own.groups);
        let ids: Vec<u64> = cluster.members.keys().map(|id| id.0).collect();
        assert_eq!(ids, [1, 2, 3]);
        for (service, settings) in &own.services {
            for (name, check) in &settings.checks {
                let here = &cluster.services[service].checks[name];
                assert_eq!(
                    (here.interval, here.fall, here.rise, here.slow),
                    (check.interval, check.fall, check.rise, check.slow)
                );
                let times = |check: &biplane_kernel::health::Check| -> Vec<_> {
                    check
                        .targets
                        .values()
                        .map(|target| (target.timeout, target.kind.clone()))
                        .collect()
                };
                assert_eq!(times(here), times(check));
            }
        }
        let beside: Vec<u64> = cluster.observers.keys().map(|id| id.0).collect();
        assert_eq!(beside, [FIRST_OBSERVER]);
        for part in ["[references]", "[zones]", "[routes]"] {
            assert!(left_out.iter().any(|line| line.starts_with(part)), "{part}: {left_out:?}");
        }
        assert!(!left_out.iter().any(|line| line.contains("witness")), "{left_out:?}");
    }
}
