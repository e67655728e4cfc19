//! Simulates users who resolve DNS names and connect to the plane in the answer.

use std::sync::Arc;

use biplane_model::GroupName;

use super::env::Env;
use super::event::Event;
use super::following::DnsServers;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::Outsider;
use crate::counts::Class;
use crate::plane::Planes;
use crate::queue::{MS, Micros};
use crate::users::{DnsAnswer, RESOLVERS, Resolver, answer};

/// Timeout of a resolver's query to one server.
const RESOLVER_TIMEOUT: Micros = 800 * MS;
/// Interval between users, for each resolver and group.
const USERS_EVERY: Micros = 500 * MS;

/// The DNS resolvers that users query.
#[derive(Clone, Debug)]
pub(super) struct Resolvers {
    all: Vec<Resolver>,
}

impl Resolvers {
    pub(super) fn new(controllers: usize) -> Self {
        Self { all: (0..RESOLVERS).map(|place| Resolver::new(place % controllers)).collect() }
    }

    /// Sends a user of each group through each resolver.
    pub(super) fn tick(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        planes: &Planes,
        gateways: &Gateways,
        dns: &mut DnsServers,
    ) {
        env.queue.put(env.now + USERS_EVERY, Event::UsersTick);
        let cluster = Arc::clone(&env.in_force.1);
        for place in 0..RESOLVERS {
            for group in cluster.groups.keys() {
                if let Some(to) = self.resolve(env, processes, dns, place, group) {
                    arrive(env, planes, gateways, group, to);
                }
            }
        }
    }

    /// Returns the plane to which a resolver sends users of a group.
    fn resolve(
        &mut self,
        env: &mut Env,
        processes: &Processes,
        dns: &mut DnsServers,
        place: usize,
        group: &GroupName,
    ) -> Option<usize> {
        if let Some(to) = self.all[place].fresh(group, env.now) {
            return Some(to);
        }
        let last = self.all[place].server;
        for next in 1..=processes.seats {
            let server = (last + next) % processes.seats;
            match query_server(env, processes, dns, server, group) {
                Some(DnsAnswer::Plane(to, keeps)) => {
                    env.ask_oracles(|oracle, _| oracle.answered(server, group, Some(to)));
                    if let Some(since) = dns.late_since(server, group) {
                        let late = env.now - since;
                        env.ask_oracles(|oracle, _| oracle.sent_back(server, group, late));
                    }
                    self.all[place].server = server;
                    if self.all[place].keep(group, to, env.now + keeps) {
                        env.trace.digest.word(((place as u64) << 8) | to as u64);
                        let plane = &env.cluster.planes[to].name;
                        env.watch.users(env.now, group, plane);
                    }
                    return Some(to);
                }
                Some(DnsAnswer::Empty) => {
                    env.ask_oracles(|oracle, _| oracle.answered(server, group, None));
                    return None;
                }
                Some(DnsAnswer::Refused) => env.see(Class::DeferredAnswer),
                Some(DnsAnswer::Unknown) | None => {}
            }
        }
        report_unanswered(env, processes, dns, group);
        let stale = self.all[place].stale(group);
        if stale.is_some() {
            env.see(Class::StaleAnswer);
        }
        stale
    }

    /// Returns the plane in the last answer, even an expired one, of each resolver that queries one
    /// of `servers`.
    pub(super) fn sent(&self, env: &Env, group: &GroupName, servers: &[usize]) -> Vec<usize> {
        let asks = self.all.iter().filter(|resolver| servers.contains(&resolver.server));
        asks.filter_map(|r| r.fresh(group, env.now).or_else(|| r.stale(group))).collect()
    }

    /// Returns the plane in the unexpired answer of each resolver that queries one of `servers` and
    /// holds one.
    pub(super) fn users(&self, env: &Env, group: &GroupName, servers: &[usize]) -> Vec<usize> {
        let asks = self.all.iter().filter(|resolver| servers.contains(&resolver.server));
        asks.filter_map(|resolver| resolver.fresh(group, env.now)).collect()
    }
}

/// Reports to the oracles that no server answered. That is excused if resolvers cannot reach some
/// server, since the others may answer SERVFAIL because it has newer data.
fn report_unanswered(
    env: &mut Env,
    processes: &Processes,
    dns: &mut DnsServers,
    group: &GroupName,
) {
    // Refresh the list, so that a server that died since the last poll does not count.
    dns.note_asked(env, processes);
    let (asked, since) = &dns.asked;
    let lives = asked.iter().flatten();
    // A controller that missed the creation of the group has no DNS name for it.
    let knows = processes.nodes.iter().zip(asked).all(|(node, asked)| {
        let cluster = node.view.as_ref().and_then(|view| view.cluster.as_ref());
        asked.is_none() || cluster.is_none_or(|cluster| cluster.groups.contains_key(group))
    });
    // No server answers for a group without a DNS name.
    let mut names = env.in_force.1.zones.values().flat_map(|zone| &zone.names);
    let knows = knows && names.any(|name| name.group == *group);
    let lives = if knows && lives.clone().all(|server| server.smooth) { lives.count() } else { 0 };
    let steady = env.now - since;
    env.ask_oracles(|oracle, _| oracle.unanswered(group, lives, steady));
}

fn query_server(
    env: &mut Env,
    processes: &Processes,
    dns: &DnsServers,
    server: usize,
    group: &GroupName,
) -> Option<DnsAnswer> {
    if processes.nodes[server].pause.is_some() || env.ways.is_shut(server, Outsider::Resolvers) {
        return None;
    }
    // An answer after the resolver's timeout counts as lost.
    env.passes(server, Outsider::Resolvers).filter(|passage| passage.late < RESOLVER_TIMEOUT)?;
    dns.served(server).map(|served| answer(served, group))
}

/// Counts a user who arrives at an unhealthy plane, or at one that a gateway has left.
fn arrive(env: &mut Env, planes: &Planes, gateways: &Gateways, group: &GroupName, to: usize) {
    if !planes.serves(group, to) {
        env.see(Class::UserLost);
    }
    let mut moved = gateways.all.iter().filter_map(|gateway| gateway.plane(group));
    if moved.any(|plane| env.cluster.plane_index(plane) != Some(to)) {
        env.see(Class::ResidualTraffic);
    }
}
