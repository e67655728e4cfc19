//! Oracle for DNS weights: each name resolves to the active plane of its group. During a gradual
//! shift or a split, the route's share of the queries resolves to the other plane. Whenever a split
//! has the same percentages, DNS and gateways give each user the same plane.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::zone::{RecordSet, Zone, ZoneName};
use biplane_model::{GroupName, PlaneName, Route, lot};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// Number of sample users whose planes are compared.
const USERS: u8 = 64;

#[derive(Clone, Debug, Default)]
pub(super) struct Weights {
    /// The zones that each node published last.
    zones: BTreeMap<usize, Arc<BTreeMap<String, Arc<Zone>>>>,
    /// Whether each sample user was away from home, when a split first had a percentage there.
    planes: BTreeMap<Split, Vec<bool>>,
}

/// One way to the users of a group, at one state of its split.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Split {
    group: GroupName,
    way: &'static str,
    percent_at_home: u8,
}

impl Weights {
    /// Checks that each sample user has the plane that it had before at these percentages.
    fn same_planes(&mut self, view: &View, zone: &Zone, name: &ZoneName, route: &Route) -> Finding {
        let Some(home) = &route.home else { return Ok(()) };
        let group = &name.group;
        let share =
            zone.shares.get(&name.name).and_then(|it| Some((it.percent, it.split.as_ref()?)));
        let (percent, lots) = share.ok_or_else(|| format!("{} lacks its split", name.name))?;
        let address = |user| IpAddr::from([198, 51, 100, user]);
        let by_dns = |user| {
            let shifted =
                lots.end.includes(percent, lot(address(user), lots.group.as_str().as_bytes()));
            shifted == (route.plane == *home)
        };
        let mut ways = vec![("DNS", (0..USERS).map(by_dns).collect::<Vec<_>>())];
        if let Some(entry) = view.route_table().routes.values().find(|it| it.group == *group) {
            let by_key = |user| entry.plane_of_user(address(0), Some(&[user])) != home;
            ways.push(("gateways", (0..USERS).map(by_key).collect()));
        }
        for (way, planes) in ways {
            let split =
                Split { group: group.clone(), way, percent_at_home: route.percent_on(home) };
            if *self.planes.entry(split).or_insert_with(|| planes.clone()) != planes {
                return Err(format!(
                    "the split of {group} has returned, but {way} moved users to other planes"
                ));
            }
        }
        Ok(())
    }
}

fn leads_to(set: &RecordSet, name: &ZoneName, plane: &PlaneName) -> bool {
    let v4 = set.a.iter().copied().map(IpAddr::from);
    let shown: BTreeSet<IpAddr> = v4.chain(set.aaaa.iter().copied().map(IpAddr::from)).collect();
    name.addresses
        .get(plane)
        .is_some_and(|all| all.iter().copied().collect::<BTreeSet<_>>() == shown)
}

fn judge(zone: &Zone, name: &ZoneName, route: &Route) -> Finding {
    let Some(set) = zone.names.get(&name.name) else { return Ok(()) };
    let of = &name.name;
    if !leads_to(set, name, &route.plane) {
        return Err(format!("{of} does not lead to {}, and its route does", route.plane));
    }
    let share = zone.shares.get(of);
    let shown = share.map_or(0, |share| share.percent);
    if shown != route.share {
        return Err(format!(
            "{shown} % of those who ask for {of} are sent elsewhere, and its route says {} %",
            route.share
        ));
    }
    let other = name.addresses.keys().find(|plane| **plane != route.plane);
    match share.zip(other) {
        Some((share, other)) if !leads_to(&share.records, name, other) => {
            Err(format!("the share of {of} does not lead to {other}"))
        }
        _ => Ok(()),
    }
}

impl Oracle for Weights {
    fn name(&self) -> &'static str {
        "weights"
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        if self.zones.get(&node).is_some_and(|zones| Arc::ptr_eq(zones, &view.zones)) {
            return Ok(());
        }
        self.zones.insert(node, Arc::clone(&view.zones));
        let Some(cluster) = &view.cluster else { return Ok(()) };
        for (origin, zone) in view.zones.iter() {
            let names = cluster.zones.get(origin).into_iter().flat_map(|zone| &zone.names);
            // Other oracles cover aliases, and names without addresses on one plane.
            let both = |name: &&ZoneName| {
                !name.all_gateways
                    && name.aliases.is_empty()
                    && name.addresses.values().filter(|all| !all.is_empty()).count() == 2
            };
            for name in names.filter(both) {
                if let Some(route) = view.routes.get(&name.group) {
                    judge(zone, name, route)
                        .and_then(|()| self.same_planes(view, zone, name, route))
                        .map_err(|what| format!("node {}: {what}", node + 1))?;
                }
            }
        }
        Ok(())
    }
}
