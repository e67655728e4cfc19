//! The processes of controllers and observers, addressed by index (`place`).

use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_model::{Incarnation, MemberId, Moment};

use super::env::Env;
use super::following::DnsServers;
use super::node::Node;
use super::standalone_observers::StandaloneObserver;
use crate::action::ProcessSelector;
use crate::queue::Micros;

/// The controllers and observers of the cluster.
#[derive(Debug, Default)]
pub(super) struct Processes {
    /// The controllers' machines, followed by the spare machine if there is one. That takes the old
    /// disk of a replaced controller.
    pub(super) nodes: Vec<Node>,
    /// The number of controllers.
    pub(super) seats: usize,
    /// The standalone observers. Their indices follow those of the nodes.
    pub(super) standalone: Vec<StandaloneObserver>,
}

impl Processes {
    /// Resolves `who` to the indices of the processes that it currently refers to.
    pub(super) fn who(&self, who: ProcessSelector) -> Vec<usize> {
        let leader = self.leader();
        match who {
            ProcessSelector::Node(node) => vec![node.min(self.seats - 1)],
            ProcessSelector::Observer(nth) => (self.nodes.len()
                ..self.nodes.len() + self.standalone.len())
                .skip(nth)
                .take(1)
                .collect(),
            ProcessSelector::Leader => vec![leader.unwrap_or(0)],
            ProcessSelector::Follower => {
                (0..self.nodes.len()).filter(|node| Some(*node) != leader).take(1).collect()
            }
            ProcessSelector::All => (0..self.nodes.len())
                .filter(|node| *node < self.seats || self.nodes[*node].lives())
                .collect(),
        }
    }

    /// Kills a process, and schedules a restart after `down` if that is given.
    pub(super) fn kill(
        &mut self,
        env: &mut Env,
        dns: &mut DnsServers,
        place: usize,
        down: Option<Micros>,
    ) {
        match (self.observer_number(place), down) {
            (Some(nth), Some(down)) => self.crash_observer_for(env, nth, down),
            (Some(nth), None) => self.crash_observer(env, nth),
            (None, Some(down)) => self.crash_for(env, dns, place, down),
            (None, None) => self.crash(env, dns, place),
        }
    }

    /// Like `who`, but skips standalone observers, which have no API and no log.
    pub(super) fn members(&self, who: ProcessSelector) -> Vec<usize> {
        if matches!(who, ProcessSelector::Observer(_)) { Vec::new() } else { self.who(who) }
    }

    /// Returns the number of the standalone observer at this index, or `None` for a node.
    pub(super) fn observer_number(&self, place: usize) -> Option<usize> {
        place.checked_sub(self.nodes.len()).filter(|nth| *nth < self.standalone.len())
    }

    /// Returns the index of a controller or an observer.
    pub(super) fn place_of(&self, id: MemberId) -> Option<usize> {
        let controller = self.nodes.iter().position(|node| node.id == id && !node.blank);
        let standalone = || self.standalone.iter().position(|observer| observer.id == id);
        controller.or_else(|| standalone().map(|nth| self.nodes.len() + nth))
    }

    /// Returns the id of the controller or observer at this index.
    pub(super) fn id_of(&self, place: usize) -> MemberId {
        self.observer_number(place)
            .map_or_else(|| self.nodes[place].id, |nth| self.standalone[nth].id)
    }

    /// Returns whether the process at this index is running.
    pub(super) fn lives_at(&self, place: usize) -> bool {
        match self.observer_number(place) {
            Some(nth) => self.standalone[nth].lives(),
            None => self.nodes[place].lives(),
        }
    }

    /// Returns the counter that identifies the current process at this index.
    pub(super) fn life_at(&self, place: usize) -> u32 {
        self.observer_number(place)
            .map_or_else(|| self.nodes[place].life, |nth| self.standalone[nth].life)
    }

    /// Reads the monotonic clock at this index.
    pub(super) fn clock_at(&self, env: &Env, place: usize) -> Moment {
        let clock = match self.observer_number(place) {
            Some(nth) => &self.standalone[nth].clock,
            None => &self.nodes[place].clock,
        };
        clock.read(env.now)
    }

    /// Returns the incarnation that the process at this index reports.
    pub(super) fn incarnation_at(&self, place: usize) -> Incarnation {
        match self.observer_number(place) {
            Some(nth) => self.standalone[nth].incarnation,
            None => self.nodes[place].incarnation,
        }
    }

    pub(super) fn is_running_unpaused(&self, place: usize) -> bool {
        self.nodes[place].lives() && self.nodes[place].pause.is_none()
    }

    /// Returns whether a node is running, and has two-way links to enough running controllers for a
    /// quorum.
    pub(super) fn reaches_quorum(&self, env: &Env, node: usize) -> bool {
        let runs = |node: usize| {
            let node = &self.nodes[node];
            node.lives() && node.pause.is_none() && !node.disk_failed
        };
        let linked =
            |other: usize| !env.network.is_cut(node, other) && !env.network.is_cut(other, node);
        let count = self.seats;
        let others = (0..count).filter(|other| *other != node && runs(*other) && linked(*other));
        runs(node) && others.count() + 1 > count / 2
    }

    pub(super) fn runs(&self, place: usize, life: u32) -> bool {
        self.life_at(place) == life && self.lives_at(place)
    }

    /// Starts the process at this index.
    pub(super) fn start_at(&mut self, env: &mut Env, dns: &mut DnsServers, place: usize) {
        match self.observer_number(place) {
            Some(nth) => self.start_observer(env, nth),
            None => self.start(env, dns, place),
        }
    }

    /// Returns the leader with the highest term.
    pub(super) fn leader(&self) -> Option<usize> {
        let leads = |place: &usize| {
            let controller = self.nodes[*place].controller.as_ref()?;
            controller.is_leader().then(|| (controller.term(), *place))
        };
        (0..self.nodes.len()).filter_map(|place| leads(&place)).max().map(|(_, place)| place)
    }

    /// Returns the published states (views) of the running controllers that have a two-way link to
    /// another running node. `of` restricts them to the controllers that have converged at the end
    /// of the run.
    pub(super) fn healthy(&self, env: &Env, of: Option<&[usize]>) -> Vec<Arc<View>> {
        let well = |node: usize| {
            let node = &self.nodes[node];
            node.lives() && node.pause.is_none() && !node.disk_failed
        };
        let linked = |a: usize, b: usize| {
            a != b && well(b) && !env.network.is_cut(a, b) && !env.network.is_cut(b, a)
        };
        (0..self.seats)
            .filter(|a| of.is_none_or(|of| of.contains(a)))
            .filter(|a| well(*a) && (0..self.nodes.len()).any(|b| linked(*a, b)))
            .filter_map(|a| self.nodes[a].view.clone())
            .collect()
    }
}
