//! Oracle for DNS weights: each name resolves to the active plane of its group. During a gradual
//! shift, the route's share of the queries resolves to the other plane.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::domain::{PlaneName, Route};
use biplane_kernel::zone::{RecordSet, Zone, ZoneName};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The zones that each node published last.
#[derive(Debug, Default)]
pub(super) struct Weights(BTreeMap<usize, Arc<BTreeMap<String, Arc<Zone>>>>);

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
        if self.0.get(&node).is_some_and(|zones| Arc::ptr_eq(zones, &view.zones)) {
            return Ok(());
        }
        self.0.insert(node, Arc::clone(&view.zones));
        let Some(cluster) = &view.cluster else { return Ok(()) };
        for (origin, zone) in view.zones.iter() {
            let names = cluster.zones.get(origin).into_iter().flat_map(|zone| &zone.names);
            // Other oracles cover aliases, and names without addresses on one plane.
            let both = |name: &&ZoneName| {
                name.aliases.is_empty()
                    && name.addresses.values().filter(|all| !all.is_empty()).count() == 2
            };
            for name in names.filter(both) {
                if let Some(route) = view.routes.get(&name.group) {
                    judge(zone, name, route)
                        .map_err(|what| format!("node {}: {what}", node + 1))?;
                }
            }
        }
        Ok(())
    }
}
