//! Runs the simulated database of the group `shop` on the hosts of the first two agents. A host's
//! index is also that of its plane.
//!
//! This module has the part of the agent's runtime that only a database needs: the stored lease
//! record, the guard that enforces it, and the health check.

mod application;
mod peers;
mod steps;
mod troubles;

use std::collections::BTreeMap;

use biplane_kernel::lease::{
    Agent, AgentInput, DatabaseSetup, LeaseEntry, LeaseRecord, PeerReply, PeerRequest,
};
use biplane_model::{DatabaseRole, Epoch, GroupName};

use self::application::Application;
use super::agents::Holders;
use super::env::Env;
use super::event::{Event, HolderEvent};
use super::gateways::Gateways;
use super::truth::note_truth;
use super::watching::Mark;
use super::writing::WRITES;
use crate::counts::Class;
use crate::database::{Database, DatabaseFact, Observation, Write};
use crate::plane::Planes;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};

/// Time after a record's `stop_at` at which the guard stops the primary.
const GUARD_DELAY: Micros = 100 * MS;
/// Time for which an agent may be unready before its plane is unhealthy despite an open port.
const UNREADY_GRACE: Micros = 10 * SECOND;

/// A scheduled event of the database or its agents.
#[derive(Clone, Debug)]
pub(super) enum DatabaseEvent {
    StateRead {
        plane: usize,
        life: u32,
    },
    /// The step that turns synchronous commits off ends.
    Released {
        plane: usize,
        life: u32,
    },
    /// A request arrives from the process `life` on the other plane.
    PeerAsks {
        plane: usize,
        life: u32,
        request: Box<PeerRequest>,
    },
    PeerReplies {
        plane: usize,
        life: u32,
        reply: Box<PeerReply>,
    },
}

/// The state of one database host, beside its server and its agent.
#[derive(Clone, Debug, Default)]
struct Site {
    /// The last entry of the lease table that an agent stored.
    entry: Option<LeaseEntry>,
    /// The record that the guard enforces. It lasts until writes have stopped, or the host reboots.
    record: Option<LeaseRecord>,
    /// While the agent hands over, the time from its exit until its next process starts.
    handing_over: Option<Micros>,
    /// The last time at which the agent was ready.
    ready_at: Micros,
    /// The role that the run's marks show.
    marked: DatabaseRole,
}

/// The faults of the links between the two hosts, each with the time at which it ends.
#[derive(Clone, Debug, Default)]
struct Links {
    replication_cut: Micros,
    /// The end of the fault, and the delay of replication.
    lag: (Micros, Micros),
    peer_cut: Micros,
    peer_rough: Micros,
}

/// The database and everything around it.
#[derive(Clone, Debug)]
pub(super) struct DatabaseWorld {
    pub(super) group: GroupName,
    pub(super) database: Database,
    application: Option<Application>,
    sites: [Site; 2],
    links: Links,
    /// The test rows of drills, by drill and epoch.
    rows: BTreeMap<(String, Epoch), Write>,
    /// The end of the last fault that may force the primary to stop.
    disturbed_until: Micros,
    /// The time at which an agent last began to hand over.
    handed_over_at: Option<Micros>,
    rng: Rng,
}

impl DatabaseWorld {
    /// Creates the database, if the built-in cluster has one.
    pub(super) fn new(env: &mut Env) -> Option<Self> {
        let mut groups = env.cluster.groups.iter().filter(|_| env.params.cluster.is_none());
        let (group, _) = groups.find(|(_, group)| group.database.is_some())?;
        env.queue.put(WRITES, Event::DatabaseTick);
        Some(Self {
            group: group.clone(),
            database: Database::default(),
            application: env
                .params
                .shape
                .database
                .and_then(|it| it.application)
                .map(Application::new),
            sites: Default::default(),
            links: Links::default(),
            rows: BTreeMap::new(),
            disturbed_until: 0,
            handed_over_at: None,
            rng: Rng::stream(env.params.seed, Stream::DatabaseTiming),
        })
    }

    /// Finishes a server's promotion, if it is due.
    fn promote_if_due(&mut self, env: &mut Env, plane: usize) {
        let server = &self.database.servers[plane];
        let due = server.ready_at.is_some_and(|at| at.max(server.hung_until) <= env.now);
        let Some(epoch) = server.epoch.filter(|_| due) else { return };
        self.application.iter_mut().for_each(|it| it.promote_files(env, plane, epoch));
        let lost = self.database.promote(plane);
        if lost.is_some() {
            env.see(Class::DatabaseWriteLost);
            env.watch.mark(env.now, Mark::Database(DatabaseFact::WriteLost));
        }
        observe(env, &Observation::Promoted { plane, epoch, lost });
    }

    /// Stops a server's writes and its application, for its agent or its guard. Returns whether that has succeeded.
    fn fence(&mut self, env: &mut Env, plane: usize, is_linked: bool) -> bool {
        let server = &mut self.database.servers[plane];
        if let (DatabaseRole::Primary, Some(epoch)) = (server.role, server.epoch)
            && self.disturbed_until + troubles::AFTERMATH < env.now
        {
            observe(env, &Observation::StoppedUnprovoked { epoch });
        }
        server.fence();
        if let Some(application) = &mut self.application {
            if !application.kill(plane, env.now) {
                return false;
            }
            application.close_files(plane, is_linked, env.now);
        }
        self.sites[plane].record = None;
        true
    }
}

fn observe(env: &mut Env, observation: &Observation) {
    env.ask_oracles(|oracle, _| oracle.database(observation));
}

fn schedule(env: &mut Env, after: Micros, event: DatabaseEvent) {
    env.queue.put(env.now + after, Event::Holder(HolderEvent::Database(event)));
}

impl Holders {
    /// Returns whether this is the group of the database.
    pub(super) fn is_database(&self, group: &GroupName) -> bool {
        self.database.as_ref().is_some_and(|it| it.group == *group)
    }

    /// Returns the database, if this holder's host has one of its servers.
    fn database_at(&mut self, which: usize) -> Option<&mut DatabaseWorld> {
        self.database.as_mut().filter(|it| which < it.sites.len())
    }

    /// Returns what a new process of this holder finds on its disk.
    pub(super) fn database_setups(&mut self, which: usize) -> BTreeMap<GroupName, DatabaseSetup> {
        let setup = self.database_at(which).map(|it| {
            let Site { entry, record, .. } = &it.sites[which];
            let key = format!("key-{which}");
            (it.group.clone(), DatabaseSetup { key, entry: entry.clone(), record: record.clone() })
        });
        setup.into_iter().collect()
    }

    /// Gives a new process of an agent the application's units, if there are any.
    pub(super) fn add_application(&mut self, which: usize, agent: &mut Agent) {
        if let Some(it) = self.database_at(which).filter(|it| it.application.is_some()) {
            Application::add_to(agent, &it.group);
        }
    }

    pub(super) fn note_units(&mut self, which: usize, agent: &mut Agent, now: Micros) {
        let Some(it) = self.database_at(which) else { return };
        it.application
            .iter()
            .for_each(|application| agent.note_units(&it.group, &application.facts(which, now)));
    }

    /// Stores the database's entry, if `input` is a lease table.
    pub(super) fn store_entry(&mut self, which: usize, input: &AgentInput) {
        if let (Some(it), AgentInput::Followed(table)) = (self.database_at(which), input) {
            it.sites[which].entry = table.get(&it.group).cloned();
        }
    }

    /// Stores the agent's lease record. An older record stays until the server has been fenced,
    /// because a new process has none of its own while it stops a primary that it cannot adopt.
    pub(super) fn store_record(&mut self, which: usize) {
        let (Some(it), Some(agent)) = (&mut self.database, &self.hosts[which].machine) else {
            return;
        };
        if let Some(record) = agent.lease_record(&it.group) {
            it.sites[which].record = Some(record);
        }
    }

    pub(super) fn handle_database(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        event: DatabaseEvent,
    ) {
        match event {
            DatabaseEvent::StateRead { plane, life } => self.state_read(env, gateways, plane, life),
            DatabaseEvent::Released { plane, life } => self.end_release(env, gateways, plane, life),
            DatabaseEvent::PeerAsks { plane, life, request } => {
                self.peer_asks(env, plane, life, *request);
            }
            DatabaseEvent::PeerReplies { plane, life, reply } => {
                if self.peers_linked(env.now) {
                    self.deliver_to_agent(
                        env,
                        gateways,
                        plane,
                        life,
                        AgentInput::PeerReplied(reply),
                    );
                }
            }
        }
    }

    /// Returns whether a server can answer now.
    fn server_answers(&self, plane: usize, now: Micros) -> bool {
        let hung = |it: &DatabaseWorld| it.database.servers[plane].hung_until > now;
        !self.hosts[plane].sleeps(now) && !self.database.as_ref().is_some_and(hung)
    }

    /// Returns whether the two servers can reach each other.
    fn servers_linked(&self, now: Micros) -> bool {
        let open = self.database.as_ref().is_some_and(|it| it.links.replication_cut <= now);
        open && (0..2).all(|plane| self.server_answers(plane, now))
    }

    /// Lets the guards, the clients, replication and the health checks take a step.
    pub(super) fn database_tick(&mut self, env: &mut Env, planes: &mut Planes) {
        env.queue.put(env.now + WRITES, Event::DatabaseTick);
        for plane in 0..2 {
            if !self.hosts[plane].sleeps(env.now) {
                self.guard(env, plane);
                self.database.iter_mut().for_each(|it| it.promote_if_due(env, plane));
            }
        }
        let (is_linked, is_awake) =
            (self.servers_linked(env.now), [0, 1].map(|it| !self.hosts[it].sleeps(env.now)));
        if let Some(application) = self.database.as_mut().and_then(|it| it.application.as_mut()) {
            application.tick(env, is_linked, is_awake);
        }
        for plane in 0..2 {
            self.replicate(env, plane, env.now - MS);
            self.serve_clients(env, plane);
            let healthy = self.is_healthy(env, plane);
            if planes.set_database_health(plane, healthy) {
                note_truth(env, planes);
            }
        }
    }

    /// Stops a primary whose record no agent has renewed. While stop hooks use all their time, so
    /// does the guard.
    fn guard(&mut self, env: &mut Env, plane: usize) {
        let (host, Some(it)) = (&self.hosts[plane], &mut self.database) else { return };
        let Some(record) = &it.sites[plane].record else { return };
        let due = if host.last_until > env.now {
            host.clock.read(env.now + WRITES) >= record.stopped_by()
        } else {
            let now = host.clock.read(env.now).as_micros();
            now >= record.stop_at().as_micros().saturating_add(GUARD_DELAY)
        };
        if due {
            it.fence(env, plane, false);
        }
    }

    /// Sends the standby on `plane` the writes from before `until`, less the lag.
    fn replicate(&mut self, env: &Env, plane: usize, until: Micros) {
        let linked = self.servers_linked(env.now);
        let Some(it) = &mut self.database else { return };
        let (lags_until, lag) = it.links.lag;
        let lag = if lags_until > env.now { lag } else { 0 };
        if linked {
            it.database.replicate(plane, until.saturating_sub(lag));
        } else {
            it.database.servers[plane].streaming = false;
        }
    }

    /// Lets a client write to the server, if it accepts writes.
    fn serve_clients(&mut self, env: &mut Env, plane: usize) {
        let answers = self.server_answers(plane, env.now);
        let Some(it) = &mut self.database else { return };
        let role = it.database.servers[plane].role;
        if std::mem::replace(&mut it.sites[plane].marked, role) != role {
            env.watch.mark(env.now, Mark::Database(DatabaseFact::Role(plane, role)));
        }
        let serves = it.application.as_ref().is_none_or(|it| it.serves(plane, env.now));
        if !answers || role != DatabaseRole::Primary || !serves {
            return;
        }
        it.database.write(plane, env.now);
        observe(env, &Observation::Accepted { plane });
        if it.database.acknowledge(plane, env.now)
            && self.written.writers.wrote(env.now, &it.group, plane)
        {
            env.watch.acts(env.now, &it.group, &env.cluster.planes[plane].name, true);
        }
    }

    /// Returns the result of the database's health checks: the port is open or the agent is ready,
    /// and the agent has not been unready for long.
    fn is_healthy(&mut self, env: &Env, plane: usize) -> bool {
        let (host, Some(it)) = (&self.hosts[plane], &mut self.database) else { return true };
        let agent = host.machine.as_ref().filter(|_| host.is_awake());
        let readiness =
            agent.and_then(|agent| agent.readiness(&it.group, host.clock.read(env.now)));
        if readiness == Some(Ok(())) {
            it.sites[plane].ready_at = env.now;
            return true;
        }
        let open = it.database.servers[plane].is_running() && !host.sleeps(env.now);
        let is_broken = agent.is_some_and(|agent| agent.has_broken_application(&it.group));
        open && !is_broken && env.now < it.sites[plane].ready_at + UNREADY_GRACE
    }
}
