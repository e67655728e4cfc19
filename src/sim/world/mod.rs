//! The simulated world: controllers with their clocks and disks, the network, the planes, gateways
//! and clients. It runs on one thread, with one event queue and virtual time.
//!
//! Each part owns its state, and is called with the environment (`env`) and the other parts that it
//! needs. `World` dispatches events, actions and the controllers' outputs to the parts.

mod acting;
mod agent_requests;
mod agent_troubles;
mod agents;
mod carrying;
mod census;
mod certificates;
mod checker;
mod chores;
mod claims;
mod clients;
mod connectivity;
mod cutting;
mod database;
mod devices;
mod drawing;
mod env;
mod event;
mod fences;
mod following;
mod gateways;
mod goals;
mod idle;
mod lifecycle;
mod node;
mod old_controllers;
mod params;
mod paths;
mod phases;
mod probes;
mod processes;
mod replacing;
mod requests;
mod running;
mod scripted;
mod sites;
mod standalone_observers;
mod troubles;
mod truth;
mod turn;
mod using;
pub mod watching;
mod writing;

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use agents::Holders;
use biplane_kernel::controller::{Output, View};
use biplane_kernel::ledger::{Cluster, Ledger};
use biplane_model::GroupName;
use certificates::Certificates;
use claims::TestedClaim;
use clients::Clients;
use connectivity::note_connectivity;
use cutting::Cutter;
use drawing::draw_beginning;
use env::Env;
use event::Event;
use following::DnsServers;
use gateways::Gateways;
use goals::Goals;
use idle::IdleActions;
use lifecycle::Lifecycle;
use node::Node;
use old_controllers::OldControllers;
use paths::PathChecks;
use processes::Processes;
use replacing::Replacements;
use requests::Requests;
use standalone_observers::StandaloneObserver;
use truth::note_truth;
use using::Resolvers;

use crate::action::Action;
use crate::counts::{Class, Counts};
use crate::database::Database;
use crate::gateway::Gateway;
use crate::oracle::End;
use crate::picture::{Picture, Recorder};
use crate::plane::Planes;
use crate::programs::Programs;
use crate::queue::{MS, Micros};
use crate::receivers::Receivers;
use crate::trace::Trace;

pub use checker::Violation;
pub use params::Params;
pub use phases::Phase;
pub use scripted::{ProbeReply, Scripted};
pub use watching::{Mark, Watch};

/// The whole state of one simulated run.
#[derive(Debug)]
pub struct World {
    env: Env,
    processes: Processes,
    planes: Planes,
    gateways: Gateways,
    path_checks: PathChecks,
    holders: Holders,
    dns: DnsServers,
    resolvers: Resolvers,
    /// The HTTP users, if the run has any.
    requests: Option<Box<Requests>>,
    clients: Clients,
    /// The configured results of switchover hooks.
    programs: Programs,
    receivers: Receivers,
    cutter: Cutter,
    goals: Goals,
    idle: IdleActions,
    replacements: Replacements,
    lifecycle: Lifecycle,
    old: OldControllers,
    certificates: Certificates,
    claim: Option<TestedClaim>,
    turns: u64,
    /// A reusable buffer for the outputs that one input of a controller causes.
    outputs: VecDeque<Output>,
}

impl World {
    /// Builds a world and starts its nodes.
    pub fn new(params: Params) -> Self {
        let mut env = Env::new(params);
        let controllers = env.cluster.members.len();
        let machines = env.params.machines(&env.cluster);
        let gateways = Gateways::new(env.params.gateways, controllers);
        if env.params.picture {
            let names: Vec<&str> = gateways.all.iter().map(|g| g.name().as_str()).collect();
            env.picture = Some(Box::new(Recorder::new(&machines, &names)));
            draw_beginning(&mut env);
        }
        let mut world = Self {
            planes: Planes::new(&machines),
            env,
            processes: Processes::default(),
            gateways,
            path_checks: PathChecks::default(),
            holders: Holders::default(),
            dns: DnsServers::new(machines.members.len()),
            resolvers: Resolvers::new(controllers),
            requests: None,
            clients: Clients::default(),
            programs: Programs::default(),
            receivers: Receivers::default(),
            cutter: Cutter::default(),
            goals: Goals::new(machines.members.len()),
            idle: IdleActions::default(),
            replacements: Replacements::default(),
            lifecycle: Lifecycle::default(),
            old: OldControllers::default(),
            certificates: Certificates::default(),
            claim: None,
            turns: 0,
            outputs: VecDeque::new(),
        };
        world.start_all();
        world
    }

    /// Takes the timeline recorded so far, if one was requested. Later calls return `None`.
    pub fn take_picture(&mut self) -> Option<Picture> {
        let now = self.env.now;
        self.env.picture.take().map(|recorder| recorder.finish(now))
    }

    /// Returns the actions that had no effect, each with the reason.
    pub fn in_vain(&self) -> &[(Action, &'static str)] {
        &self.idle.in_vain
    }

    fn start_all(&mut self) {
        note_truth(&mut self.env, &self.planes);
        for place in 0..self.env.cluster.members.len() {
            self.processes.nodes.push(Node::new(place, &mut self.env));
            self.processes.start(&mut self.env, &mut self.dns, place);
        }
        self.processes.seats = self.processes.nodes.len();
        if self.env.params.spare {
            let node = Node::new(self.processes.seats, &mut self.env);
            self.processes.nodes.push(Node { blank: true, seat: 0, ..node });
            self.env.queue.put(0, Event::MembersLook);
        }
        for (nth, id) in Arc::clone(&self.env.cluster).observers.keys().enumerate() {
            let rng = &mut self.env.streams.clock;
            let mut observer = StandaloneObserver::new(*id, rng, self.env.params.drift_ppm);
            observer.clock.step_wall(i64::try_from(self.env.params.ahead / MS).unwrap_or(0));
            self.processes.standalone.push(observer);
            self.processes.start_observer(&mut self.env, nth);
        }
        for which in 0..self.gateways.all.len() {
            self.env.queue.put(0, Event::GatewayTick { which });
        }
        self.env.queue.put(0, Event::UsersTick);
        self.env.queue.put(0, Event::PathsTick);
        self.env.queue.put(0, Event::DnsServersPoll);
        // The oracles of waits know the timers of the built-in cluster only.
        if self.env.params.cluster.is_none() {
            self.env.queue.put(0, Event::Review);
        }
        self.requests = Requests::start(&mut self.env, &mut self.gateways);
        self.holders.make_hosts(&mut self.env, &mut self.gateways);
        note_connectivity(&mut self.env, &self.processes, &self.gateways);
    }

    /// Returns the newest state that any controller has published.
    pub(crate) fn ledger(&self) -> Arc<Ledger> {
        self.replacements.newest()
    }

    /// Returns the true time.
    pub const fn now(&self) -> Micros {
        self.env.now
    }

    pub const fn params(&self) -> &Params {
        &self.env.params
    }

    /// Returns the cluster under test.
    pub const fn cluster(&self) -> &Arc<Cluster> {
        &self.env.cluster
    }

    pub const fn planes(&self) -> &Planes {
        &self.planes
    }

    /// Returns whether an exclusive group's service is writing on a plane.
    pub fn acts(&self, group: &GroupName, plane: usize) -> bool {
        self.holders.written.writers.acts(group, plane)
    }

    /// Returns the database, if the cluster has one.
    pub fn database(&self) -> Option<&Database> {
        self.holders.database.as_ref().map(|it| &it.database)
    }

    pub fn gateways(&self) -> &[Gateway] {
        &self.gateways.all
    }

    /// Returns the counters of the situations that occurred.
    pub const fn counts(&self) -> &Counts {
        &self.env.counts
    }

    /// Returns the notable occurrences (marks) of the run.
    pub const fn watch(&self) -> &Watch {
        &self.env.watch
    }

    /// Returns the run's digest and its last events.
    pub const fn trace(&self) -> &Trace {
        &self.env.trace
    }

    /// Returns the first violation, if there is one.
    pub fn violation(&self) -> Option<&Violation> {
        self.env.checker.findings().first()
    }

    /// Returns the first violation of each oracle.
    pub fn findings(&self) -> &[Violation] {
        self.env.checker.findings()
    }

    /// Returns whether a violation has ended the run.
    pub const fn is_over(&self) -> bool {
        self.env.checker.is_over()
    }

    /// Schedules an action at a true time, or immediately if that time has passed.
    pub fn act_at(&mut self, at: Micros, action: Action) {
        self.env.queue.put(at.max(self.env.now), Event::Act(action));
    }

    /// Applies the action of an `on` line after `delay`. Without a delay, it precedes all queued
    /// events.
    pub(crate) fn react(&mut self, delay: Micros, action: Action) {
        self.env.see(Class::ActionAtStep);
        if delay == 0 {
            self.act(action);
        } else {
            self.act_at(self.env.now + delay, action);
        }
    }

    /// Runs until the true time `until`, or until a violation ends the run. Calls `after` after
    /// each event.
    pub fn run_until(&mut self, until: Micros, mut after: impl FnMut(&mut Self)) {
        while !self.env.checker.is_over() {
            let Some((at, event)) = self.env.queue.take(until) else {
                self.env.now = until.max(self.env.now);
                return;
            };
            self.env.now = at;
            self.happen(event);
            after(self);
        }
    }

    /// Ends the run with the replay check and the oracles' final checks. `rested` lists the
    /// controllers that have converged and finished all work in progress, and the others may lag
    /// behind.
    pub fn end(&mut self, rested: Option<&[usize]>) {
        self.idle.finish(&mut self.processes);
        self.requests.iter_mut().for_each(|it| it.end(&mut self.env));
        for node in 0..self.processes.nodes.len() {
            self.processes.replay(&mut self.env, node);
            let disk = self.processes.nodes[node].disk.counts();
            self.env.counts.add(Class::TornPage, disk.torn_pages);
            self.env.counts.add(Class::LostTail, disk.lost_tails);
            self.env.counts.add(Class::FailedSync, disk.failed_syncs);
            self.env.counts.add(Class::LyingSync, disk.lying_syncs);
        }
        if self.env.checker.is_over() {
            return;
        }
        let healthy = self.processes.healthy(&self.env, rested);
        let rested = rested.is_some();
        let history = &self.clients.history[self.lifecycle.requests_before..];
        let end = End { history, healthy, rested, at: self.env.now };
        self.env.ask_oracles(|oracle, book| oracle.ended(book, &end));
    }

    /// Returns the state (view) that a node published last, if it is running.
    pub fn view(&self, node: usize) -> Option<&Arc<View>> {
        self.processes.nodes[node].view.as_ref()
    }

    /// Returns whether a node's process is running.
    pub fn lives(&self, node: usize) -> bool {
        self.processes.nodes[node].lives()
    }

    /// Returns the leader with the highest term.
    pub fn leader(&self) -> Option<usize> {
        self.processes.leader()
    }

    /// Returns the plane in the last answer, even an expired one, of each resolver that queries one
    /// of `servers`.
    pub fn sent(&self, group: &GroupName, servers: &[usize]) -> Vec<usize> {
        self.resolvers.sent(&self.env, group, servers)
    }

    /// Returns the plane in the unexpired answer of each resolver that queries one of `servers` and
    /// holds one.
    pub fn users(&self, group: &GroupName, servers: &[usize]) -> Vec<usize> {
        self.resolvers.users(&self.env, group, servers)
    }

    /// Returns whether every agent follows one of these nodes.
    pub(crate) fn agents_follow(&self, nodes: &[usize]) -> bool {
        self.holders.agents_follow(nodes)
    }
}
