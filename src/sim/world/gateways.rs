//! Simulates gateways, which follow the routes that nodes publish and report what they follow.

use std::sync::Arc;

use biplane_kernel::controller::{Input, View};
use biplane_model::{Moment, PlaneName};

use super::env::Env;
use super::event::Event;
use super::processes::Processes;
use super::truth::note_truth;
use crate::action::Outsider;
use crate::counts::Class;
use crate::gateway::{Gateway, Served};
use crate::paths::Via;
use crate::plane::Planes;
use crate::queue::{MS, Micros, SECOND};

/// Interval between a gateway's reports.
const REPORTS: Micros = SECOND;

/// The gateways of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Gateways {
    pub(super) all: Vec<Gateway>,
}

impl Gateways {
    pub(super) fn new(count: usize, controllers: usize) -> Self {
        Self { all: (0..count).map(|place| Gateway::new(place, controllers)).collect() }
    }

    /// Starts or stops a gateway.
    pub(super) fn set_up(&mut self, which: usize, up: bool) {
        if let Some(gateway) = self.all.get_mut(which) {
            if up && !gateway.up {
                gateway.restart();
            }
            gateway.up = up;
        }
    }

    /// Sends a node's new route table to the gateways that follow it.
    pub(super) fn show_tables(&mut self, env: &mut Env, processes: &Processes, place: usize) {
        for which in 0..self.all.len() {
            if self.all[which].follows == place {
                let lag = MS + env.streams.planes.small(30 * MS);
                self.show_table(env, processes, which, place, lag);
            }
        }
    }

    /// Sends a node's route table to one gateway, to arrive after `lag`.
    fn show_table(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        which: usize,
        from: usize,
        lag: Micros,
    ) {
        if processes.nodes[from].pause.is_some() {
            return;
        }
        let Some(view) = processes.nodes[from].view.clone() else { return };
        let Some(passage) = env.passes(from, Outsider::Gateway) else { return };
        if let Some(late) = passage.again {
            // The duplicate may arrive after newer tables, and must then have no effect.
            env.see(Class::DoubledFromOutside);
            let view = Arc::clone(&view);
            env.queue.put(env.now + lag + late, Event::GatewayTake { which, from, view });
        }
        // Tables from one node arrive in order.
        let shown = &mut self.all[which].shown;
        *shown = (*shown).max(env.now + lag + passage.late);
        env.queue.put(*shown, Event::GatewayTake { which, from, view });
    }

    /// Applies a route table that arrives at a gateway. Returns whether it changed a route.
    pub(super) fn take(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &mut Planes,
        which: usize,
        from: usize,
        view: &Arc<View>,
    ) -> bool {
        let shut = env.ways.is_shut(from, Outsider::Gateway);
        if !self.all[which].up || self.all[which].follows != from || shut {
            return false;
        }
        self.count_old_table(env, which, view);
        let changed = self.all[which].take(view);
        if let Some(route) = self.all[which].http.as_mut().filter(|_| view.in_quorum) {
            route.confirm(Moment::from_micros(env.now));
        }
        if !changed {
            return false;
        }
        env.trace.digest.word(which as u64);
        for epoch in self.all[which].epochs().values() {
            env.trace.digest.word(epoch.counter);
        }
        self.carry_traffic(env, planes);
        let gateway = self.all[which].clone();
        let now = env.now;
        env.ask_oracles(|oracle, _| oracle.gateway(now, &gateway));
        for group in gateway.epochs().keys() {
            if let Some(plane) = gateway.plane(group) {
                env.watch.gateway(env.now, which, group, plane);
                env.draw(|picture, at| picture.followed(at, which, group, plane));
            }
        }
        self.deliver_to_gateway(env, processes, which, from);
        true
    }

    /// Updates each plane's load from the gateways' routes, which may overload it.
    pub(super) fn carry_traffic(&self, env: &mut Env, planes: &mut Planes) {
        let mut load = [0; 2];
        let mut apart = false;
        for group in env.in_force.1.groups.keys() {
            let sent = |plane: &PlaneName| env.cluster.plane_index(plane);
            let to = self.all.iter().filter_map(|gateway| gateway.plane(group));
            let mut there = [false; 2];
            to.filter_map(sent).for_each(|plane| there[plane] = true);
            apart |= there == [true; 2];
            (0..2).for_each(|plane| load[plane] += usize::from(there[plane]));
        }
        if apart {
            env.see(Class::GatewaysApart);
        }
        if planes.carry(load) {
            if planes.overloaded(0) || planes.overloaded(1) {
                env.see(Class::OverloadedPlane);
            }
            note_truth(env, planes);
        }
    }

    fn deliver_to_gateway(&self, env: &mut Env, processes: &Processes, which: usize, node: usize) {
        if env.ways.is_shut(node, Outsider::Gateway) {
            return;
        }
        let Some(passage) = env.passes(node, Outsider::Gateway) else { return };
        let report = self.all[which].report();
        if let Some(late) = passage.again {
            env.see(Class::DoubledFromOutside);
            processes.local(env, node, MS + late, Input::from(report.clone()));
        }
        processes.local(env, node, MS + passage.late, Input::from(report));
    }

    /// Runs once a second: the gateway moves to the next node if its own is unavailable, fetches
    /// the route table, and sends a report.
    pub(super) fn tick(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        which: usize,
    ) {
        env.queue.put(env.now + REPORTS, Event::GatewayTick { which });
        if !self.all[which].up {
            return;
        }
        let followed = &processes.nodes[self.all[which].follows];
        let cut_off = followed.view.as_ref().is_none_or(|view| !view.in_quorum)
            || env.ways.is_shut(self.all[which].follows, Outsider::Gateway);
        if !followed.lives() || followed.pause.is_some() || cut_off {
            let next = (self.all[which].follows + 1) % processes.seats;
            self.all[which].follow(next);
            env.see(Class::GatewayMoved);
        }
        let planes = &planes;
        let names = &env.cluster.planes;
        self.all[which].carry([&names[0].name, &names[1].name], |group, plane| {
            let arrives = planes.paths.user_arrives(Via::Gateway(which), plane);
            arrives.map_or(Served::Failed, |plane| planes.served(group, plane))
        });
        if let Some(route) = &mut self.all[which].http {
            route.observe(Moment::from_micros(env.now));
        }
        let follows = self.all[which].follows;
        self.show_table(env, processes, which, follows, 0);
        self.deliver_to_gateway(env, processes, which, follows);
    }

    /// Counts a route table with an older epoch than the gateway has. Must be called before the
    /// gateway applies the table.
    pub(super) fn count_old_table(&self, env: &mut Env, which: usize, view: &View) {
        let known = self.all[which].epochs();
        let older = |group, epoch| known.get(group).is_some_and(|known| epoch < *known);
        if view.routes.iter().any(|(group, route)| older(group, route.epoch)) {
            env.see(Class::OldLeaderFenced);
        }
    }
}
