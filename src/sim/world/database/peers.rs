//! Carries the messages between the two agents of the database.

use biplane_kernel::lease::PeerRequest;

use super::{DatabaseEvent, schedule};
use crate::counts::Class;
use crate::queue::{Micros, SECOND};
use crate::world::agents::Holders;
use crate::world::env::Env;

/// Messages per thousand that a rough link loses, and that it duplicates.
const ROUGH: u32 = 300;
/// Maximum delay on a rough link.
const ROUGH_DELAY: Micros = 6 * SECOND;

impl Holders {
    /// Returns whether a message between the two agents would arrive now.
    pub(super) fn peers_linked(&self, now: Micros) -> bool {
        let open = self.database.as_ref().is_some_and(|it| it.links.peer_cut <= now);
        open && self.hosts[..2].iter().all(|host| host.cut_until <= now)
    }

    /// Draws the delay of each copy of a message that arrives.
    fn peer_delays(&mut self, env: &Env) -> Vec<Micros> {
        let linked = self.peers_linked(env.now);
        let Some(it) = self.database.as_mut().filter(|_| linked) else { return Vec::new() };
        let conditions = env.network.weather;
        if conditions.loss > 0 || conditions.held > 0 {
            it.disturbed_until = it.disturbed_until.max(env.now);
        }
        let fate = env.network.fate(&mut it.rng);
        let mut delays: Vec<Micros> = fate.first.into_iter().chain(fate.again).collect();
        if it.links.peer_rough > env.now {
            delays.extend(fate.first.filter(|_| it.rng.chance(ROUGH)));
            delays.retain(|_| !it.rng.chance(ROUGH));
            delays.iter_mut().for_each(|delay| *delay += it.rng.small(ROUGH_DELAY));
        }
        let [one, other] = &env.cluster.planes;
        let travel = env.params.distance.between(&one.site, &other.site) / 2;
        delays.into_iter().map(|delay| delay + travel).collect()
    }

    /// Sends a request from the agent on `plane` to the other one.
    pub(in crate::world) fn ask_peer(
        &mut self,
        env: &mut Env,
        plane: usize,
        request: &PeerRequest,
    ) {
        let life = self.hosts[plane].life;
        for delay in self.peer_delays(env) {
            let request = Box::new(request.clone());
            schedule(env, delay, DatabaseEvent::PeerAsks { plane: 1 - plane, life, request });
        }
    }

    /// Lets the agent on `plane` answer the process `life` of the other one.
    pub(super) fn peer_asks(
        &mut self,
        env: &mut Env,
        plane: usize,
        life: u32,
        request: PeerRequest,
    ) {
        let is_reachable = self.peers_linked(env.now) && self.hosts[plane].is_awake();
        let host = &mut self.hosts[plane];
        let agent = host.machine.as_mut().filter(|_| is_reachable);
        let now = host.clock.read(env.now);
        let Some(reply) = agent.and_then(|agent| agent.answer_peer(request, now)) else { return };
        if reply.promised {
            env.see(Class::DatabasePromise);
        }
        for delay in self.peer_delays(env) {
            let reply = Box::new(reply.clone());
            schedule(env, delay, DatabaseEvent::PeerReplies { plane: 1 - plane, life, reply });
        }
    }
}
