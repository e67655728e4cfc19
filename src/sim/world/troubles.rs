//! Reads the faults in force from the parts of the world, and lets the oracles review it.

use std::collections::BTreeSet;

use biplane_kernel::ledger::ReplacementStep;

use super::World;
use super::event::Event;
use crate::action::{AgentTrouble, Outsider};
use crate::cluster::DRIFT_PPM;
use crate::holders::gateway_of;
use crate::host::Host;
use crate::oracle::Review;
use crate::paths::Via;
use crate::plane::ServiceState;
use crate::promise::Protection;
use crate::queue::{MS, Micros, SECOND};
use crate::troubles::{Trouble, Troubles};

/// The interval at which the oracles of waits review the world.
const REVIEW_INTERVAL: Micros = 250 * MS;
/// A message that takes longer than this, apart from the distance, counts as a fault.
const SLOW_MESSAGE: Micros = 50 * MS;

/// Returns the kinds that are marked with `true`.
pub(super) fn marked<T, const N: usize>(kinds: [(T, bool); N]) -> impl Iterator<Item = T> {
    kinds.into_iter().filter_map(|(kind, is)| is.then_some(kind))
}

impl World {
    pub(crate) const fn troubles(&self) -> &Troubles {
        &self.env.book.troubles
    }

    pub(crate) const fn protection(&self) -> &Protection {
        &self.env.book.protection
    }

    /// Returns the kinds of request that controllers have received, and of command that they have logged.
    #[cfg(test)]
    pub(crate) const fn kinds_sent(&self) -> &crate::sent::Sent {
        &self.env.book.sent
    }

    pub(super) fn review(&mut self) {
        self.env.queue.put(self.env.now + REVIEW_INTERVAL, Event::Review);
        self.note_troubles();
        let review = Review {
            at: self.env.now,
            ledger: &self.replacements.newest(),
            planes: &self.planes,
            gateways: &self.gateways.all,
            writers: &self.holders.written.writers,
            database: self.holders.database.as_ref().map(|it| &it.database),
            round_trip: self.env.params.distance.round_trip,
        };
        if let Some(it) = &self.holders.database {
            let lease = review.ledger.tenure(&it.group).and_then(|lease| {
                lease.active().or_else(|| lease.fence_standing().map(|it| (&it.plane, it.epoch)))
            });
            let lease = lease
                .and_then(|(plane, epoch)| Some((self.env.cluster.plane_index(plane)?, epoch)));
            let book = &mut self.env.book;
            book.protection.review(review.at, &it.database, lease, &book.troubles);
        }
        self.env.ask_oracles(|oracle, book| oracle.reviewed(book, &review));
        self.judge_claim();
    }

    pub(super) fn note_troubles(&mut self) {
        let mut all = BTreeSet::new();
        self.troubles_of_controllers(&mut all);
        (0..2).for_each(|plane| self.troubles_of_plane(plane, &mut all));
        let now = self.env.now;
        all.extend(self.programs.faulty().map(Trouble::Hook));
        all.extend(marked([
            (Trouble::GatewayDown, self.gateways.all.iter().any(|it| !it.up)),
            (Trouble::Receiver, self.receivers.any_fails()),
            (Trouble::Device, self.holders.device_troubles.values().any(|(_, end)| *end > now)),
        ]));
        self.env.book.troubles.update(now, &all);
    }

    fn troubles_of_controllers(&self, all: &mut BTreeSet<Trouble>) {
        let (env, nodes) = (&self.env, &self.processes.nodes[..self.processes.seats]);
        let down = || (0..nodes.len()).filter(|node| !nodes[*node].lives());
        let running = || nodes.iter().filter(|it| it.lives());
        let weather = env.network.weather;
        let is_lossy = weather.loss > 0
            || weather.held > 0
            || weather.delay_min + weather.delay_spread > SLOW_MESSAGE
            || env.network.is_struck();
        // The controller that is being replaced runs on the spare machine, as does an old disk.
        let is_spare_used = self.processes.nodes[nodes.len()..].iter().any(|it| it.lives());
        let step = self.ledger().members().change.as_ref().map(|it| it.step);
        let is_learning =
            step == Some(ReplacementStep::Learner) && is_spare_used && down().next().is_none();
        all.extend(down().map(Trouble::ControllerDown));
        all.extend(marked([
            (Trouble::NoQuorum, 2 * down().count() >= nodes.len()),
            (Trouble::ControllerPaused, running().any(|it| it.pause.is_some())),
            (Trouble::ControllerDoomed, running().any(|it| it.doom.is_some())),
            (Trouble::Disk, running().any(|it| it.disk_failed || it.disk.is_faulty(env.now))),
            (Trouble::Partition, env.network.any_cut()),
            (Trouble::LossyNetwork, is_lossy),
            (Trouble::ClockRate, env.book.worst_ppm > DRIFT_PPM.into()),
            (Trouble::WallClock, env.book.wall_began.is_none()),
            (Trouble::Learner, is_learning),
            (Trouble::Replacement, !is_learning && (step.is_some() || is_spare_used)),
            (Trouble::OldControllers, self.old.any_runs()),
            (Trouble::ObserverDown, self.processes.standalone.iter().any(|it| !it.lives())),
        ]));
        let is_faulty = |to: &Outsider| {
            (0..nodes.len()).any(|node| env.ways.is_shut(node, *to) || env.ways.is_rough(node, *to))
        };
        all.extend(Outsider::ALL.into_iter().filter(is_faulty).map(Trouble::Outside));
    }

    fn troubles_of_plane(&self, plane: usize, all: &mut BTreeSet<Trouble>) {
        let (planes, now) = (&self.planes, self.env.now);
        all.extend(planes.states(plane).iter().filter_map(|state| match state {
            ServiceState::Up => None,
            ServiceState::Dead | ServiceState::Hang => Some(Trouble::Dead(plane)),
            _ => Some(Trouble::Sick(plane)),
        }));
        for (via, _) in planes.paths.faulty().into_iter().filter(|(_, to)| *to == plane) {
            all.insert(match via {
                Via::Dns => Trouble::DnsPath(plane),
                Via::Gateway(_) => Trouble::GatewayPath(plane, planes.paths.state(via, plane)),
            });
        }
        let observers = || 0..self.processes.nodes.len() + self.processes.standalone.len();
        let is_rough = observers().any(|it| planes.roughness(it, plane) != (0, 0));
        let hosts = || self.holders.hosts.iter().enumerate().filter(|(_, it)| it.plane == plane);
        let agents = || hosts().filter(|(which, _)| gateway_of(*which).is_none()).map(|(_, it)| it);
        let has_no_agent = agents().all(|it| !it.is_awake() || it.misses_controllers(now));
        all.extend(marked([
            (Trouble::Blind(plane), observers().any(|it| planes.is_cut(it, plane))),
            (Trouble::LossyChecks, is_rough || self.env.params.probe_loss > 0),
            (Trouble::Room, planes.is_limited(plane)),
            (Trouble::Users(plane), planes.partial.any_on(plane)),
            (Trouble::NoAgent(plane), has_no_agent && agents().next().is_some()),
        ]));
        let of_hosts = hosts().flat_map(|(_, host)| troubles_of_host(host, now));
        all.extend(of_hosts.map(|it| Trouble::Agent(plane, it)));
        let of_database = self.holders.database.iter().flat_map(|it| it.troubles(plane, now));
        all.extend(of_database.map(|it| Trouble::Database(plane, it)));
    }
}

fn troubles_of_host(host: &Host, now: Micros) -> impl Iterator<Item = AgentTrouble> {
    marked([
        (AgentTrouble::Crash, !host.lives() || host.doom.is_some()),
        (AgentTrouble::Pause, host.pause.is_some()),
        (AgentTrouble::Sleep, host.sleeps(now)),
        (AgentTrouble::Hang, host.hang_until > now),
        (AgentTrouble::Last, host.last_until > now),
        (AgentTrouble::CutOff, host.misses_controllers(now)),
        (AgentTrouble::Late, host.late_until > now || host.shown > now + SECOND),
        (AgentTrouble::Echo, host.echo.0 > now),
        (AgentTrouble::SlowClock, host.slow_until > now),
    ])
}
