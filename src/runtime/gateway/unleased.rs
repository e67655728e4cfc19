//! The exclusive groups for which a gateway holds no lease: databases with `on_loss = "peer"`.
//! Their agents alone prevent two writers, so the gateway keeps forwarding without controllers.
//!
//! Connections go to the route's plane only. The other plane has a standby, which refuses writes.

use std::collections::{BTreeMap, BTreeSet};

use biplane_gateway::Gateway;
use biplane_kernel::controller::RouteTable;
use biplane_model::{GroupName, Moment, PlaneName};

/// Each served group that needs no lease, with the plane to which its connections pass.
#[derive(Debug, Default)]
pub(super) struct UnleasedGroups(BTreeMap<GroupName, PlaneName>);

impl UnleasedGroups {
    pub(super) fn contains(&self, group: &GroupName) -> bool {
        self.0.contains_key(group)
    }

    /// Admits connections to the plane of each route, and cuts those to a plane that it has left.
    /// Returns the groups that have just stopped needing a lease.
    pub(super) fn follow(&mut self, gateway: &Gateway, table: &RouteTable) -> BTreeSet<GroupName> {
        // A controller that has no state yet sends no leases, which changes nothing.
        let needs_none = |group: &GroupName| {
            table.leases.get(group).map_or_else(|| self.contains(group), |it| !it.binds_gateways())
        };
        let routes = gateway.followed().routes.into_values();
        let routes = routes.filter(|route| route.exclusive && needs_none(&route.group));
        let now = routes.map(|route| (route.group, route.plane)).collect();
        let before = std::mem::replace(&mut self.0, now);
        for (group, plane) in before.iter().filter(|(group, at)| self.0.get(*group) != Some(*at)) {
            // Nothing waits for these connections to end.
            drop(gateway.shut(group, plane));
        }
        for (group, plane) in self.0.iter().filter(|(group, at)| before.get(*group) != Some(*at)) {
            tracing::info!(%group, %plane, "connections pass: the group's database needs no lease here");
            gateway.open(group, plane, Moment::NEVER);
        }
        self.0.keys().filter(|group| !before.contains_key(*group)).cloned().collect()
    }
}
