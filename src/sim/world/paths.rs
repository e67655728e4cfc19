//! Simulates users on the paths to the planes, and the gateways and controllers that check those
//! paths.
//!
//! Oracles see what the users received. Controllers see only the reports of the checks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::{
    AddressChecked, CarrierChecks, CarrierKind, CarrierReport, ControllerReport, GroupUsers, Input,
    PathCheck, PathResult, PlaneChecked, RoutePaths, View, WayIn, WayInState,
};
use biplane_kernel::ledger::Cluster;
use biplane_kernel::ledger::limits::WAY_IN_DEAD;
use biplane_model::{GroupName, Route, ServiceName};

use super::env::Env;
use super::event::Event;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::Outsider;
use crate::counts::Class;
use crate::gateway::{Gateway, Served};
use crate::paths::{Via, Visit};
use crate::plane::Planes;
use crate::queue::{MS, Micros, SECOND};
use crate::workload::GROUP;

/// Interval between checks of a path, and between batches of users at a gateway.
const CHECK_EVERY: Micros = SECOND;
/// Interval at which an unchanged report is repeated.
const REPORT_EVERY: Micros = 5 * SECOND;
/// Time from the report of a repaired path to the report of its first users.
const NEXT_USERS_AFTER: Micros = 100 * MS;
/// The number of users in one batch.
const USERS: u64 = 5;

/// The path checks of all gateways and controllers.
#[derive(Clone, Debug, Default)]
pub(super) struct PathChecks {
    gateways: BTreeMap<usize, GatewayChecks>,
    controllers: BTreeMap<usize, ControllerChecks>,
}

/// The state of the path checks in one gateway's process.
#[derive(Clone, Debug)]
struct GatewayChecks {
    report: CarrierReport,
    /// The last report that the gateway sent, and when.
    sent: Option<(Arc<CarrierReport>, Micros)>,
    /// The configuration that it received from a controller, and the checks derived from it.
    received: Option<(Arc<Cluster>, CarrierChecks)>,
}

/// The state of the path checks in one controller's process.
#[derive(Clone, Debug, Default)]
struct ControllerChecks {
    life: u32,
    routes: Arc<BTreeMap<GroupName, Route>>,
    sent: Option<(Arc<ControllerReport>, Micros)>,
    /// The addresses that have passed a check at least once.
    reached: BTreeSet<(GroupName, String)>,
    /// When each way in last answered.
    answered: BTreeMap<WayIn, Micros>,
}

impl PathChecks {
    pub(super) fn tick(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        gateways: &Gateways,
    ) {
        env.queue.put(env.now + CHECK_EVERY, Event::PathsTick);
        for which in 0..gateways.all.len() {
            self.at_gateway(env, processes, planes, gateways, which);
        }
        for node in 0..processes.nodes.len() {
            self.at_controller(env, processes, planes, node);
        }
    }

    /// Runs a controller's checks at once if a route has changed.
    pub(super) fn published(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        node: usize,
    ) {
        let Some(view) = &processes.nodes[node].view else { return };
        if self.controllers.get(&node).is_none_or(|known| known.routes != view.routes) {
            self.at_controller(env, processes, planes, node);
        }
    }

    /// Sends a batch of users through a gateway, and runs its checks of both planes.
    pub(super) fn at_gateway(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        gateways: &Gateways,
        which: usize,
    ) {
        let gateway = &gateways.all[which];
        if !gateway.up {
            self.gateways.remove(&which);
            return;
        }
        self.gateways
            .retain(|place, it| *place != which || it.report.incarnation == gateway.incarnation());
        let state = self.gateways.entry(which).or_insert_with(|| GatewayChecks::new(gateway));
        let reached: Vec<usize> = (0..processes.nodes.len())
            .filter(|node| {
                processes.nodes[*node].lives() && !env.ways.is_shut(*node, Outsider::Gateway)
            })
            .collect();
        let views = || reached.iter().filter_map(|node| processes.nodes[*node].view.as_deref());
        if let Some(newest) = views().max_by_key(|view| view.applied) {
            state.learn(newest);
        }
        let names = views().filter_map(|view| view.cluster.as_ref()?.name_of(view.member));
        state.report.controllers = names.cloned().collect();
        if let Some((cluster, _)) = state.received.as_ref().filter(|_| gateway.proxies_http) {
            let of_users = cluster.routes.iter().filter(|(_, route)| route.group.as_str() == GROUP);
            state.report.http_routes = of_users.map(|(name, _)| name.clone()).collect();
        }
        if env.params.workload.is_some_and(|it| it.mirror > 0) {
            state.report.mirrored = gateway.http.iter().map(|it| it.mirror_report()).collect();
        }
        state.serve_users(env, planes, gateway, which);
        let is_repaired = state.check(planes, gateway, which);
        state.send(env, processes, &reached, MS);
        if is_repaired {
            state.serve_users(env, planes, gateway, which);
            state.send(env, processes, &reached, NEXT_USERS_AFTER);
        }
    }

    fn at_controller(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        node: usize,
    ) {
        let process = &processes.nodes[node];
        let Some(view) =
            process.view.as_ref().filter(|_| process.lives() && process.pause.is_none())
        else {
            return;
        };
        let state = self.controllers.entry(node).or_default();
        if state.life != processes.life_at(node) {
            *state =
                ControllerChecks { life: processes.life_at(node), ..ControllerChecks::default() };
        }
        state.routes = Arc::clone(&view.routes);
        let report = state.check(env, planes, node, view);
        if state
            .sent
            .as_ref()
            .is_none_or(|(sent, at)| **sent != report || env.now >= at + REPORT_EVERY)
        {
            let report = Arc::new(report);
            state.sent = Some((Arc::clone(&report), env.now));
            processes.local(env, node, MS, Input::OwnPaths(report));
        }
    }
}

impl GatewayChecks {
    fn new(gateway: &Gateway) -> Self {
        let report =
            CarrierReport::new(gateway.name().clone(), gateway.incarnation(), CarrierKind::Gateway);
        Self { report, sent: None, received: None }
    }

    /// Adopts a new configuration. A simulated gateway listens on every route.
    fn learn(&mut self, view: &View) {
        let Some(cluster) = &view.cluster else { return };
        if self.received.as_ref().is_some_and(|(known, _)| Arc::ptr_eq(known, cluster)) {
            return;
        }
        let known = std::mem::take(&mut self.report.routes);
        let route =
            |name: &ServiceName| (name.clone(), known.get(name).cloned().unwrap_or_default());
        self.report.routes = cluster.routes.keys().map(route).collect();
        self.received =
            view.carrier_checks(&self.report).map(|checks| (Arc::clone(cluster), checks));
    }

    fn serve_users(&mut self, env: &mut Env, planes: &Planes, gateway: &Gateway, which: usize) {
        let Some((cluster, _)) = &self.received else { return };
        let via = Via::Gateway(which);
        let mut counted = std::mem::take(&mut self.report.users);
        for (group, &epoch) in gateway.epochs() {
            let Some(settings) = cluster.groups.get(group) else { continue };
            let Some(sent_to) = gateway.plane(group).and_then(|it| cluster.plane_index(it)) else {
                continue;
            };
            if !cluster.routes.values().any(|route| route.group == *group) {
                continue;
            }
            // The users of a shared group fall back when their plane accepts no connection.
            let falls_back = settings.exclusive.is_none()
                && planes.paths.user_arrives(via, sent_to).is_none()
                && planes.paths.user_arrives(via, 1 - sent_to).is_some();
            if falls_back {
                env.see(Class::FallbackAtGateway);
            }
            let tried = if falls_back { 1 - sent_to } else { sent_to };
            let ok = visit(env, planes, group, via, sent_to, tried);
            let users = counted.remove(group).filter(|users| users.epoch == epoch);
            let mut users =
                users.unwrap_or(GroupUsers { epoch, busy: true, planes: BTreeMap::new() });
            let counts = users.planes.entry(cluster.planes[tried].name.clone()).or_default();
            *(if ok { &mut counts.answered } else { &mut counts.failed }) += USERS;
            if falls_back && !ok {
                // Count a failure for the active plane too: a gateway that skipped an unresponsive
                // plane tries it after all when the other one fails.
                users.planes.entry(cluster.planes[sent_to].name.clone()).or_default().failed +=
                    USERS;
            }
            self.report.users.insert(group.clone(), users);
        }
    }

    /// Checks both planes. Returns whether a path of users has been repaired.
    fn check(&mut self, planes: &Planes, gateway: &Gateway, which: usize) -> bool {
        let Some((cluster, checks)) = &self.received else { return false };
        let mut is_repaired = false;
        for (name, RoutePaths { planes: results, has_passed }) in self.report.routes.iter_mut() {
            let Some((route, checks)) = cluster.routes.get(name).zip(checks.routes.get(name))
            else {
                continue;
            };
            let Some(&epoch) = gateway.epochs().get(&route.group) else { continue };
            for (plane, check) in checks {
                let Some((place, upstream)) =
                    cluster.plane_index(plane).zip(route.upstream.get(plane))
                else {
                    continue;
                };
                let result = run_check(planes, &route.group, Via::Gateway(which), place, check);
                *has_passed |= result.passed();
                // As in a real gateway, the counts restart when the path of users is repaired.
                let failed = results.get(plane).is_some_and(|before| !before.result.passed());
                if failed && result.passed() && gateway.plane(&route.group) == Some(plane) {
                    self.report.users.entry(route.group.clone()).and_modify(|it| it.planes.clear());
                    is_repaired = true;
                }
                results.insert(
                    plane.clone(),
                    PlaneChecked { epoch, upstream: upstream.clone(), peer: None, result },
                );
            }
        }
        is_repaired
    }

    /// Sends the report, if one is due, so that it reaches `nodes` after `delay`.
    fn send(&mut self, env: &mut Env, processes: &Processes, nodes: &[usize], delay: Micros) {
        let Some(report) = self.due_report(env.now) else { return };
        for &node in nodes {
            if let Some(passage) = env.passes(node, Outsider::Gateway) {
                let input = Input::CarrierPaths(Arc::clone(&report));
                processes.local(env, node, delay + passage.late, input);
            }
        }
    }

    /// Returns the report to send if it has changed or the last one is old. Counts that merely grow
    /// are not a change, except those of mirrored requests.
    fn due_report(&mut self, now: Micros) -> Option<Arc<CarrierReport>> {
        let gist = |report: &CarrierReport| -> Vec<_> {
            let counts = |users: &GroupUsers| -> Vec<_> {
                users
                    .planes
                    .iter()
                    .map(|(plane, it)| (plane.clone(), it.answered > 0, it.failed > it.answered))
                    .collect()
            };
            report.users.values().map(|users| (users.epoch, counts(users))).collect()
        };
        let next = &self.report;
        let repeats = |sent: &CarrierReport| {
            sent.routes == next.routes
                && sent.controllers == next.controllers
                && sent.mirrored == next.mirrored
                && gist(sent) == gist(next)
        };
        if self.sent.as_ref().is_some_and(|(sent, at)| now < at + REPORT_EVERY && repeats(sent)) {
            return None;
        }
        self.report.sequence += 1;
        let report = Arc::new(self.report.clone());
        self.sent = Some((Arc::clone(&report), now));
        Some(report)
    }
}

impl ControllerChecks {
    fn check(
        &mut self,
        env: &mut Env,
        planes: &Planes,
        node: usize,
        view: &View,
    ) -> ControllerReport {
        let mut report = ControllerReport::default();
        for wanted in view.wiring.address_checks() {
            let group = &wanted.group;
            let host = wanted.host.clone();
            let Some((plane, route)) =
                env.cluster.plane_index(&wanted.plane).zip(view.routes.get(group))
            else {
                continue;
            };
            // Resolvers cache old answers, so send a user straight to the address to learn what it
            // serves at this instant.
            visit(env, planes, group, Via::Dns, plane, plane);
            let result = if planes.is_cut(node, plane) {
                PathResult::Unreachable("timed out".to_owned())
            } else {
                run_check(planes, group, Via::Dns, plane, &wanted.check)
            };
            let address = (group.clone(), host.clone());
            if result.passed() {
                self.reached.insert(address.clone());
            }
            let plane = wanted.plane.clone();
            let has_passed = self.reached.contains(&address);
            let checked = AddressChecked { plane, host, epoch: route.epoch, result, has_passed };
            report.addresses.entry(group.clone()).or_default().push(checked);
        }
        if env.params.shape.ways_in {
            report.ways_in = self.check_ways_in(env, planes, node, view);
        }
        report
    }

    fn check_ways_in(
        &mut self,
        env: &Env,
        planes: &Planes,
        node: usize,
        view: &View,
    ) -> BTreeMap<WayIn, WayInState> {
        let check = |way_in: WayIn| {
            let names = view.cluster.as_ref()?.zones.values().flat_map(|zone| &zone.names);
            let ip = way_in.host.parse().ok()?;
            let (plane, _) =
                names.flat_map(|name| &name.addresses).find(|(_, ips)| ips.contains(&ip))?;
            let plane = env.cluster.plane_index(plane)?;
            let why = "timed out".to_owned();
            let state = match self.answered.get(&way_in) {
                _ if !planes.is_cut(node, plane)
                    && planes.paths.check_arrives(Via::Dns, plane).is_some() =>
                {
                    self.answered.insert(way_in.clone(), env.now);
                    WayInState::Open
                }
                None => WayInState::Unreached(why),
                Some(at) if Duration::from_micros(env.now - at) > WAY_IN_DEAD => {
                    WayInState::Dead(why)
                }
                Some(_) => WayInState::Failing(why),
            };
            Some((way_in, state))
        };
        view.way_in_checks().into_keys().filter_map(check).collect()
    }
}

/// Simulates a user who was sent to plane `sent_to` and connects to plane `tried`. Informs the
/// oracles, and returns whether the user was served.
fn visit(
    env: &mut Env,
    planes: &Planes,
    group: &GroupName,
    via: Via,
    sent_to: usize,
    tried: usize,
) -> bool {
    let answered_by = planes.paths.user_arrives(via, tried);
    let ok = answered_by.is_some_and(|plane| planes.served(group, plane) != Served::Failed);
    let now = env.now;
    let visit = Visit { group: group.clone(), via, sent_to, answered_by, ok };
    env.ask_oracles(|oracle, book| oracle.visited(book, now, &visit));
    ok
}

/// Returns the result of checking the path to a plane. It detects the same faults of the plane as
/// the health checks.
fn run_check(
    planes: &Planes,
    group: &GroupName,
    via: Via,
    plane: usize,
    check: &PathCheck,
) -> PathResult {
    let Some(arrives) = planes.paths.check_arrives(via, plane) else {
        return PathResult::Unreachable("timed out".to_owned());
    };
    match check.other_plane {
        _ if planes.bad(group, arrives).any(|(_, bad)| bad) => PathResult::Refused,
        None => PathResult::Passed,
        Some(_) if arrives == plane => PathResult::Identified,
        Some(_) => PathResult::OtherPlane,
    }
}
