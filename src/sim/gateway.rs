//! A gateway as the controllers see it: follows the route table of one node with some lag, goes to another when
//! that one falls silent, never takes an older epoch, and says what it follows.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::controller::{GatewayReport, NameTable, View};
use biplane_kernel::domain::{Epoch, GatewayName, GroupName, Incarnation, PlaneName};
use biplane_kernel::mutants::{self, Mutant};
use biplane_kernel::shift::Traffic;

use super::queue::Micros;

/// Their names.
pub const NAMES: [&str; 2] = ["front", "back"];

/// The name of the gateway at this place.
pub fn name(place: usize) -> &'static str {
    NAMES.get(place).copied().unwrap_or("further")
}

/// What becomes of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Served {
    /// It is answered after this long.
    After(Duration),
    /// It is not.
    Failed,
}

/// One gateway.
#[derive(Clone, Debug)]
pub struct Gateway {
    name: GatewayName,
    /// The node that it follows.
    pub follows: usize,
    incarnation: Incarnation,
    routes: BTreeMap<GroupName, (Epoch, PlaneName)>,
    /// What it counted of groups that are shifted, and the share of each.
    traffic: BTreeMap<GroupName, (u8, Traffic)>,
    epochs: BTreeMap<GroupName, Epoch>,
    /// What the names of the zones follow, as a controller told it that was in touch.
    names: Option<NameTable>,
    /// Whether its process runs.
    pub up: bool,
    /// When the last table arrives that was sent to it.
    pub shown: Micros,
}

impl Gateway {
    /// The gateway at this place, of a cluster of so many nodes; it has followed nothing yet.
    pub fn new(place: usize, nodes: usize) -> Self {
        Self {
            name: GatewayName::new(name(place)).expect("the simulator's own names are names"),
            follows: place % nodes,
            incarnation: Incarnation(1),
            routes: BTreeMap::new(),
            traffic: BTreeMap::new(),
            epochs: BTreeMap::new(),
            names: None,
            up: true,
            shown: 0,
        }
    }

    /// Its name.
    pub const fn name(&self) -> &GatewayName {
        &self.name
    }

    /// Its process.
    pub const fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Which epochs it follows.
    pub const fn epochs(&self) -> &BTreeMap<GroupName, Epoch> {
        &self.epochs
    }

    /// What it tells controllers that are out of touch.
    pub fn names(&self) -> Option<NameTable> {
        self.names.clone()
    }

    /// Where it sends a group's traffic.
    pub fn plane(&self, group: &GroupName) -> Option<&PlaneName> {
        self.routes.get(group).map(|(_, plane)| plane)
    }

    /// Takes a node's table, as far as it is newer. True when something changed.
    pub fn take(&mut self, view: &View) -> bool {
        if view.in_quorum {
            self.names.get_or_insert_default().take(&view.names());
        }
        let mut changed = false;
        for (group, route) in view.routes.iter() {
            let any = mutants::active(Mutant::M30OldRouteFollowed);
            let newer = |known: &Epoch| *known < route.epoch || (any && *known != route.epoch);
            if self.epochs.get(group).is_none_or(newer) {
                self.epochs.insert(group.clone(), route.epoch);
                self.routes.insert(group.clone(), (route.epoch, route.plane.clone()));
                self.traffic.remove(group);
                if route.share > 0 {
                    let traffic = Traffic { epoch: route.epoch, planes: BTreeMap::new() };
                    self.traffic.insert(group.clone(), (route.share, traffic));
                }
                changed = true;
            }
        }
        changed
    }

    /// Carries a hundred connections of each group that is shifted: `well` says how a plane serves one.
    pub fn carry(&mut self, planes: [&PlaneName; 2], well: impl Fn(&GroupName, usize) -> Served) {
        for (group, (share, traffic)) in &mut self.traffic {
            let Some((_, home)) = self.routes.get(group) else { continue };
            for (place, plane) in planes.into_iter().enumerate() {
                let share = u64::from(*share);
                let count = if plane == home { 100 - share } else { share };
                let tally = traffic.planes.entry(plane.clone()).or_default();
                match well(group, place) {
                    Served::Failed => tally.failed += count,
                    Served::After(wait) => {
                        tally.answered += count;
                        (0..count).for_each(|_| tally.waits.add(wait));
                    }
                }
            }
        }
    }

    /// Its process starts anew. The table that it kept on disk stays.
    pub fn restart(&mut self) {
        self.traffic.clear();
        self.incarnation = Incarnation(self.incarnation.0 + 1);
        self.up = true;
    }

    /// What it tells its node.
    pub fn report(&self) -> GatewayReport {
        GatewayReport {
            gateway: self.name.clone(),
            incarnation: self.incarnation,
            groups: self.epochs.clone(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: self
                .traffic
                .iter()
                .map(|(group, (_, it))| (group.clone(), it.clone()))
                .collect(),
        }
    }
}
