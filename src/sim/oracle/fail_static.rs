//! Oracle for guarantee P6 (fail static): only a route that a controller has published changes
//! where users are sent. A gateway follows a published route, and keeps it when it reaches no
//! controller. A DNS server answers with its node's route, or with a newer one that another node
//! published.
//!
//! The `durable` oracle checks that a node without a quorum publishes nothing new.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Cluster;
use biplane_model::{Epoch, GroupName, PlaneName, Route};

use super::{Book, Finding, Oracle};
use crate::gateway::Gateway;
use crate::queue::Micros;

/// The routes that a node published last.
#[derive(Clone, Debug)]
struct PublishedRoutes {
    routes: Arc<BTreeMap<GroupName, Route>>,
    cluster: Option<Arc<Cluster>>,
}

/// The routes published so far.
#[derive(Clone, Debug, Default)]
pub(super) struct FailStatic {
    /// The plane of each epoch of a group.
    leads: BTreeMap<(GroupName, Epoch), PlaneName>,
    nodes: BTreeMap<usize, PublishedRoutes>,
}

impl FailStatic {
    fn is_newer(&self, last: &PublishedRoutes, group: &GroupName, answered: &PlaneName) -> bool {
        let own = last.routes.get(group).map(|route| route.epoch);
        let mut newer =
            self.leads.iter().filter(|((of, epoch), _)| of == group && Some(*epoch) > own);
        newer.any(|(_, plane)| plane == answered)
    }
}

impl Oracle for FailStatic {
    fn name(&self) -> &'static str {
        "fail_static"
    }

    fn started(&mut self, _book: &Book, node: usize) -> Finding {
        self.nodes.remove(&node);
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        let before = self.nodes.get(&node);
        if before.is_none_or(|shown| !Arc::ptr_eq(&shown.routes, &view.routes)) {
            for (group, route) in view.routes.iter() {
                let key = (group.clone(), route.epoch);
                self.leads.entry(key).or_insert_with(|| route.plane.clone());
            }
        }
        let shown =
            PublishedRoutes { routes: Arc::clone(&view.routes), cluster: view.cluster.clone() };
        self.nodes.insert(node, shown);
        Ok(())
    }

    fn answered(&mut self, node: usize, group: &GroupName, plane: Option<usize>) -> Finding {
        let Some(last) = self.nodes.get(&node) else { return Ok(()) };
        let Some(shown) = last.routes.get(group).map(|route| &route.plane) else { return Ok(()) };
        let Some(cluster) = &last.cluster else { return Ok(()) };
        // An address of `gateways` serves either plane. `never_older` checks which are given out.
        if cluster.groups.get(group).is_some_and(|it| !it.gateways.is_empty()) {
            return Ok(());
        }
        match plane.and_then(|place| cluster.planes.get(place)).map(|it| &it.name) {
            // While its node is cut off, a DNS server may follow a newer route from another node.
            Some(answered) if answered != shown && !self.is_newer(last, group, answered) => {
                Err(format!(
                    "the DNS server of node {} sends {group} to {answered}, and its node shows {shown}",
                    node + 1
                ))
            }
            _ => Ok(()),
        }
    }

    fn gateway(&mut self, _at: Micros, gateway: &Gateway) -> Finding {
        for (group, epoch) in gateway.epochs() {
            let shown = self.leads.get(&(group.clone(), *epoch));
            if shown != gateway.plane(group) {
                return Err(format!(
                    "gateway {} sends {group} to {:?}, but for epoch {epoch} the controllers showed only {shown:?}",
                    gateway.name(),
                    gateway.plane(group)
                ));
            }
        }
        Ok(())
    }
}
