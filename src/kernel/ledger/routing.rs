//! The routes and zone serials that DNS servers and gateways follow. Switchovers, shifts and
//! configuration changes update them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, Epoch, GroupName, Route};

use super::store::store;
use super::{Cluster, Restored, limits};
use crate::zone::next_serial;

store! {
    /// The route of each group and the serial of each zone.
    RouteStore {
        generation: u32,
        revision: u64,
        routes: Arc<BTreeMap<GroupName, Route>>,
        serials: BTreeMap<String, u32>,
        /// The restores that began the latest generations, oldest first.
        restores: Vec<Arc<Restored>>,
    }
}

impl RouteStore {
    /// Routes each group of the first configuration to its preferred plane, or as its split says.
    pub(crate) fn start(&mut self, cluster: &Cluster) {
        self.generation = 1;
        self.configure_groups(cluster, 1);
        for (name, group) in &cluster.groups {
            let away = group.split.iter().find(|(plane, _)| **plane != group.home);
            if let Some(((_, share), route)) = away.zip(self.route_mut(name)) {
                (route.share, route.home) = (*share, Some(group.home.clone()));
            }
        }
        self.serials = cluster.zones.keys().map(|origin| (origin.clone(), 1)).collect_map();
    }

    /// Begins a generation with the entry at `index`, and advances every zone serial by more than
    /// `serials`. The caller must give each route a new epoch.
    pub(super) fn begin_generation(&mut self, generation: u32, index: u64, serials: u32) {
        (self.generation, self.revision) = (generation, index);
        for serial in self.serials.values_mut() {
            *serial = next_serial(serial.wrapping_add(serials));
        }
    }

    pub(super) fn note_restore(&mut self, restored: Restored) {
        self.restores.push(Arc::new(restored));
        if self.restores.len() > limits::RESTORES_KEPT {
            self.restores.remove(0);
        }
    }

    /// Records that the entry at `index` changed something that gateways or agents follow.
    pub(crate) const fn revise(&mut self, index: u64) {
        self.revision = index;
    }

    pub(crate) fn set(&mut self, group: GroupName, route: Route) {
        Arc::make_mut(&mut self.routes).insert(group, route);
    }

    /// A caller that changes the route must raise its epoch.
    pub(crate) fn route_mut(&mut self, group: &GroupName) -> Option<&mut Route> {
        Arc::make_mut(&mut self.routes).get_mut(group)
    }

    pub(super) const fn first_epoch(&self) -> Epoch {
        Epoch { generation: self.generation, counter: 1 }
    }

    /// Increments the serial of each zone that has a name of a group in `routed`, because its
    /// content has changed.
    pub(super) fn raise_serials(
        &mut self,
        routed: &BTreeSet<GroupName>,
        config: Option<&Cluster>,
        index: u64,
    ) {
        if routed.is_empty() {
            return;
        }
        self.revision = index;
        let Some(config) = config else { return };
        for (origin, zone) in &config.zones {
            if zone.names.iter().any(|name| routed.contains(&name.group)) {
                let serial = self.serials.entry(origin.clone()).or_insert(0);
                *serial = next_serial(*serial);
            }
        }
    }

    /// Drops the routes of removed groups, and routes each group without one to its preferred
    /// plane. Its epoch counter starts at the log index, which is above every counter that a group
    /// of that name ever had, so no epoch is reused.
    pub(super) fn configure_groups(&mut self, new: &Cluster, index: u64) {
        let generation = self.generation;
        let routes = Arc::make_mut(&mut self.routes);
        routes.retain(|name, _| new.groups.contains_key(name));
        for (name, group) in &new.groups {
            let first = mutants::active(Mutant::M53CreatedAtFirstEpoch);
            let epoch = Epoch { generation, counter: if first { 1 } else { index } };
            let home = || Route::whole(group.home.clone(), epoch);
            routes.entry(name.clone()).or_insert_with(home);
        }
    }

    /// Increments the serial of each zone whose settings changed. A new zone starts at the log
    /// index, which is above every serial that a zone of that name ever had.
    pub(super) fn configure_zones(&mut self, old: &Cluster, new: &Cluster, index: u64) {
        self.serials.retain(|origin, _| new.zones.contains_key(origin));
        for (origin, zone) in &new.zones {
            match self.serials.get_mut(origin) {
                Some(_) if old.zones.get(origin) == Some(zone) => {}
                Some(serial) => *serial = next_serial(*serial),
                None => {
                    let low = u32::try_from(index & u64::from(u32::MAX)).unwrap_or(u32::MAX);
                    self.serials.insert(origin.clone(), low.max(1));
                }
            }
        }
    }
}
