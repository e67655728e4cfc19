//! Injects faults into the database, and applies those of its hosts to it.

use biplane_kernel::lease::AgentInput;

use super::{DatabaseWorld, Links};
use crate::action::AgentTrouble;
use crate::counts::Class;
use crate::database::DatabaseTrouble;
use crate::queue::{MS, Micros, SECOND};
use crate::world::agents::Holders;
use crate::world::env::Env;
use crate::world::gateways::Gateways;
use crate::world::troubles::marked;

/// Time after a fault within which the primary may still have to stop because of it.
pub(super) const AFTERMATH: Micros = 6 * SECOND;
/// The longest absence of an agent between two processes that must cost no write.
const QUICK_HAND_OVER: Micros = 500 * MS;

impl DatabaseWorld {
    /// Returns the faults in force of a server and its links.
    pub(in crate::world) fn troubles(
        &self,
        plane: usize,
        now: Micros,
    ) -> impl Iterator<Item = DatabaseTrouble> {
        let (server, links) = (&self.database.servers[plane], &self.links);
        let units = self.application.as_ref().map(|it| it.units[plane].clone()).unwrap_or_default();
        marked([
            (DatabaseTrouble::ApplicationFails, units.broken_until > now),
            (DatabaseTrouble::WorkerFails, units.worker_failed_until > now),
            (DatabaseTrouble::ApplicationStays, units.unkillable_until > now),
            (DatabaseTrouble::Crash, server.broken_until > now),
            (DatabaseTrouble::Hang, server.hung_until > now),
            (DatabaseTrouble::SlowStart, server.slow_until > now),
            (DatabaseTrouble::ReplicationCut, links.replication_cut > now),
            (DatabaseTrouble::Lag, links.lag.0 > now),
            (DatabaseTrouble::PeerCut, links.peer_cut > now),
            (DatabaseTrouble::PeerRough, links.peer_rough > now),
        ])
    }
}

impl Holders {
    pub(in crate::world) fn trouble_database(
        &mut self,
        env: &mut Env,
        gateways: &mut Gateways,
        plane: usize,
        trouble: DatabaseTrouble,
        span: Micros,
    ) {
        let Some(it) = &mut self.database else { return };
        let until = env.now + span;
        let server = &mut it.database.servers[plane];
        let units = it.application.as_mut().map(|it| &mut it.units[plane]).into_iter();
        match trouble {
            DatabaseTrouble::ApplicationFails => units.for_each(|it| it.broken_until = until),
            DatabaseTrouble::WorkerFails => units.for_each(|it| it.worker_failed_until = until),
            DatabaseTrouble::ApplicationStays => units.for_each(|it| it.unkillable_until = until),
            DatabaseTrouble::Crash => {
                server.halt();
                server.broken_until = until;
            }
            DatabaseTrouble::Hang if server.is_running() => server.hung_until = until,
            DatabaseTrouble::Hang => {}
            DatabaseTrouble::SlowStart => server.slow_until = until,
            DatabaseTrouble::ReplicationCut => it.links.replication_cut = until,
            DatabaseTrouble::Lag => it.links.lag = (until, span / 4),
            DatabaseTrouble::PeerCut => it.links.peer_cut = until,
            DatabaseTrouble::PeerRough => it.links.peer_rough = until,
            DatabaseTrouble::ControllersCut => {
                self.hosts[plane].shut_out_until = until;
                return;
            }
            DatabaseTrouble::HandOver => return self.hand_over(env, gateways, plane, span),
        }
        self.disturb_database(plane, until);
    }

    /// Records that a holder or its host has a fault until this time.
    pub(in crate::world) fn disturb_database(&mut self, which: usize, until: Micros) {
        if let Some(it) = self.database_at(which) {
            it.disturbed_until = it.disturbed_until.max(until);
        }
    }

    /// Asks an agent to exit without stopping its primary. Its next process starts `down` later.
    fn hand_over(&mut self, env: &mut Env, gateways: &mut Gateways, plane: usize, down: Micros) {
        let (host, Some(it)) = (&self.hosts[plane], &mut self.database) else { return };
        if !host.lives() {
            return;
        }
        let life = host.life;
        it.sites[plane].handing_over = Some(down);
        let again = it.handed_over_at.replace(env.now).is_some_and(|at| env.now < at + AFTERMATH);
        if again || down > QUICK_HAND_OVER {
            self.disturb_database(plane, env.now + down);
        }
        env.see(Class::DatabaseHandOver);
        self.deliver_to_agent(env, gateways, plane, life, AgentInput::HandOver);
    }

    /// If an agent that hands over may exit now, returns the time until its next process starts.
    pub(in crate::world) fn has_handed_over(&self, which: usize) -> Option<Micros> {
        let down = self.database.as_ref()?.sites.get(which)?.handing_over?;
        self.hosts[which].machine.as_ref()?.is_over().then_some(down)
    }

    /// Ends the engine's step with its agent's process. A promotion continues in the server.
    pub(in crate::world) fn drop_step(&mut self, which: usize) {
        if let Some(it) = self.database.as_mut().filter(|it| which < it.sites.len()) {
            it.sites[which].handing_over = None;
            self.hosts[which].hooks.remove(&it.group);
        }
    }

    /// Applies a fault of an agent or its host. The server's data outlives a new host.
    pub(in crate::world) fn start_database_trouble(
        &mut self,
        which: usize,
        trouble: AgentTrouble,
        until: Micros,
    ) {
        self.disturb_database(which, until);
        let Some(it) = self.database_at(which) else { return };
        if matches!(trouble, AgentTrouble::Down | AgentTrouble::Wiped) {
            it.database.servers[which].halt();
            it.application.iter_mut().for_each(|it| it.lose_power(which));
            it.sites[which].record = None;
        }
        if trouble == AgentTrouble::Wiped {
            it.sites[which].entry = None;
        }
    }

    /// Ends all faults of the servers and their links.
    pub(in crate::world) fn mend_database(&mut self) {
        let Some(it) = &mut self.database else { return };
        it.links = Links::default();
        for units in it.application.iter_mut().flat_map(|it| &mut it.units) {
            (units.broken_until, units.worker_failed_until, units.unkillable_until) = (0, 0, 0);
        }
        for server in &mut it.database.servers {
            (server.hung_until, server.broken_until, server.slow_until) = (0, 0, 0);
        }
    }
}
