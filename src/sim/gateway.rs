//! A simulated gateway. It follows one node's route table with some lag, switches to another node
//! when that one falls silent, rejects older epochs, and reports what it follows.

pub(crate) mod http;

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::controller::{GatewayReport, NameTable, View};
use biplane_kernel::shift::Traffic;
use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, GatewayName, GroupName, Incarnation, PlaneName};

use self::http::HttpRoute;
use super::name_stream::NameStream;
use super::queue::Micros;

/// The gateways' names.
pub const NAMES: [&str; 2] = ["front", "back"];

/// Returns the name of the gateway with this index.
pub fn name(place: usize) -> &'static str {
    NAMES.get(place).copied().unwrap_or("further")
}

/// The outcome of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Served {
    /// The plane responds after this time.
    After(Duration),
    /// The connection fails.
    Failed,
}

/// One gateway.
#[derive(Clone, Debug)]
pub struct Gateway {
    name: GatewayName,
    /// Index of the node that the gateway follows.
    pub follows: usize,
    incarnation: Incarnation,
    routes: BTreeMap<GroupName, (Epoch, PlaneName)>,
    /// The share and the traffic counts of each group in a gradual shift.
    traffic: BTreeMap<GroupName, (u8, Traffic)>,
    epochs: BTreeMap<GroupName, Epoch>,
    /// The epochs that it has from a restored copy, and that no controller has published.
    ahead: BTreeMap<GroupName, Epoch>,
    /// The hold of each group whose users wait. Its requests take no time, so none is running.
    holds: BTreeMap<GroupName, u64>,
    /// The DNS name table (the route that each name follows), as last received from a controller
    /// with a quorum.
    names: Option<NameTable>,
    /// The connection on which it receives name tables.
    stream: NameStream,
    /// Whether the process is running.
    pub up: bool,
    /// Arrival time of the last table that was sent to this gateway.
    pub shown: Micros,
    /// Whether the run has HTTP users.
    pub(crate) proxies_http: bool,
    /// Their route, once the gateway has one.
    pub(crate) http: Option<Box<HttpRoute>>,
}

impl Gateway {
    /// Creates the gateway with index `place` for a cluster of `nodes` nodes. It has no routes yet.
    pub fn new(place: usize, nodes: usize) -> Self {
        Self {
            name: GatewayName::new(name(place)).expect("the simulator's own names are names"),
            follows: place % nodes,
            incarnation: Incarnation(1),
            routes: BTreeMap::new(),
            traffic: BTreeMap::new(),
            epochs: BTreeMap::new(),
            ahead: BTreeMap::new(),
            holds: BTreeMap::new(),
            names: None,
            stream: NameStream::default(),
            up: true,
            shown: 0,
            proxies_http: false,
            http: None,
        }
    }

    pub const fn name(&self) -> &GatewayName {
        &self.name
    }

    pub const fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Returns the epoch that it follows for each group.
    pub const fn epochs(&self) -> &BTreeMap<GroupName, Epoch> {
        &self.epochs
    }

    /// Returns the name table that it relays to controllers without a quorum.
    pub fn names(&self) -> Option<NameTable> {
        self.names.clone()
    }

    /// Returns the plane to which it sends a group's traffic.
    pub fn plane(&self, group: &GroupName) -> Option<&PlaneName> {
        self.routes.get(group).map(|(_, plane)| plane)
    }

    /// Returns whether it sends some of a group's traffic to the other plane too.
    pub(crate) fn uses_both(&self, group: &GroupName) -> bool {
        self.traffic.contains_key(group)
    }

    /// Adopts the newer routes of the state that a node published, and returns whether any changed.
    pub fn take(&mut self, view: &View) -> bool {
        if view.in_quorum {
            self.names.get_or_insert_default().take(&self.stream.next(view.names()));
        }
        if self.proxies_http {
            HttpRoute::follow(&mut self.http, view);
        }
        let holds = view
            .ledger
            .holds_for_moves()
            .into_iter()
            .map(|(group, it)| (group.clone(), it.id))
            .collect();
        let mut changed = std::mem::replace(&mut self.holds, holds) != self.holds;
        for (group, route) in view.routes.iter() {
            let any = mutants::active(Mutant::M30OldRouteFollowed);
            let newer = |known: &Epoch| *known < route.epoch || (any && *known != route.epoch);
            if self.ahead.get(group).or_else(|| self.epochs.get(group)).is_none_or(newer) {
                self.ahead.remove(group);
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

    /// Counts 100 connections for each group in a gradual shift. `well` gives the outcome on each
    /// plane.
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

    /// Makes it follow an epoch of the group that the controllers have not reached.
    pub(crate) fn run_ahead(&mut self, group: &GroupName) {
        self.ahead.extend(self.epochs.get(group).map(|it| (group.clone(), it.next().next())));
    }

    /// Connects to another node, which begins with whole tables.
    pub(crate) fn follow(&mut self, node: usize) {
        self.follows = node;
        self.stream = NameStream::default();
    }

    /// Restarts the process. The routes stored on disk survive.
    pub fn restart(&mut self) {
        self.traffic.clear();
        self.stream = NameStream::default();
        self.http.iter_mut().for_each(|route| route.restart());
        self.incarnation = Incarnation(self.incarnation.0 + 1);
        self.up = true;
    }

    /// Returns the report for its node.
    pub fn report(&self) -> GatewayReport {
        let mut report = GatewayReport {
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
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: self.holds.clone(),
        };
        report.groups.extend(self.ahead.clone());
        self.http.iter().for_each(|route| route.add_to(&mut report));
        report
    }
}
