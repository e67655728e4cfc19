//! A simulated cluster whose health checks and operators follow a script. No oracle checks it,
//! because the script is not the planes' true state.

use std::sync::Arc;

use biplane_kernel::controller::{Action as Request, ClientRequest, Input, RequestId};
use biplane_kernel::ledger::{Cluster, Ledger};
use biplane_model::{ProbeFault, ProbeTarget, WallTime};

use super::event::{Event, HolderEvent};
use super::{Params, Violation, World};
use crate::action::{Action, AgentTrouble, ProcessSelector};
use crate::clock::wall_at;
use crate::holders::{AGENTS, plane_of};
use crate::plane::{Target, timeout_of};
use crate::queue::{MS, Micros};

/// The scripted result of a probe of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeReply {
    /// The duration of the probe. A probe with a shorter timeout times out.
    pub after: Micros,
    pub outcome: Result<(), ProbeFault>,
}

/// A world without network or disk faults, in which the caller answers the probes.
#[derive(Debug)]
pub struct Scripted {
    world: World,
    /// The newest state that a controller has published.
    ledger: Arc<Ledger>,
}

impl Scripted {
    /// Starts a cluster that [`crate::adopt`] made. Its wall clocks start at `wall`, but not before
    /// November 2023.
    pub fn new(cluster: Arc<Cluster>, wall: WallTime) -> Self {
        let mut world = World::new(Params {
            cluster: Some(cluster),
            probe_spread: 100,
            drift_ppm: 0,
            replay: false,
            ahead: wall.0.saturating_sub(wall_at(0).0).saturating_mul(MS),
            ..Params::fair(1)
        });
        world.env.checker.dismiss();
        Self { world, ledger: Arc::default() }
    }

    /// Returns the time since the start.
    pub const fn now(&self) -> Micros {
        self.world.now()
    }

    /// Returns the newest state that a controller has published.
    pub const fn ledger(&self) -> &Arc<Ledger> {
        &self.ledger
    }

    /// Runs until the ledger changes, or at most until `until`. Returns whether it changed.
    /// `script` receives the index of the observer (controllers first), the target, and the probe's
    /// start time.
    ///
    /// # Errors
    /// Fails if a controller panicked or is in a busy loop. The run cannot continue.
    pub fn step(
        &mut self,
        until: Micros,
        script: &dyn Fn(usize, &ProbeTarget, Micros) -> ProbeReply,
    ) -> Result<bool, Violation> {
        while let Some((at, event)) = self.world.env.queue.take(until) {
            self.world.env.now = at;
            self.happen(event, script);
            if let Some(violation) = self.world.violation() {
                return Err(violation.clone());
            }
            let mut views = self.world.processes.nodes.iter().filter_map(|node| node.view.as_ref());
            if let Some(view) = views.find(|view| view.applied > self.ledger.index()) {
                self.ledger = Arc::clone(&view.ledger);
                return Ok(true);
            }
        }
        self.world.env.now = until.max(self.now());
        Ok(false)
    }

    fn happen(&mut self, event: Event, script: &dyn Fn(usize, &ProbeTarget, Micros) -> ProbeReply) {
        match event {
            Event::Probed { node, life, mut probe }
                if probe.outcome.is_none()
                    && matches!(probe.target, Some(Target::Service { .. })) =>
            {
                let began = probe.began.1;
                let timeout = timeout_of(&probe.order);
                let ProbeReply { after, outcome } = script(node, &probe.order.target, began);
                probe.outcome =
                    Some(if after < timeout { outcome } else { Err(ProbeFault::TimedOut) });
                // Clear the target, since only the response remains and no oracle needs a record of
                // the probe.
                probe.target = None;
                let at = (began + after.min(timeout)).max(self.now());
                self.world.env.queue.put(at, Event::Probed { node, life, probe });
            }
            // Users and their writes matter only to the oracles.
            Event::UsersTick | Event::Holder(HolderEvent::AppWrites { .. }) => {}
            event => self.world.happen(event),
        }
    }

    /// Returns whether there is a leader, so that a request can be committed.
    pub fn has_leader(&self) -> bool {
        self.world.leader().is_some()
    }

    /// Sends an operator's request to the leader. Its effect shows in the ledger. Without a leader,
    /// it is dropped.
    pub fn request(&mut self, request: Request) {
        let Some(leader) = self.world.leader() else { return };
        let id = RequestId(self.world.env.next_number());
        let request = ClientRequest::new(id, "operator".to_owned(), request);
        self.world.feed(leader, Input::Request(request));
    }

    /// Cuts off the agents of a plane (0 or 1) from `from` to `to`.
    pub fn cut_off_agents(&mut self, plane: usize, from: Micros, to: Micros) {
        let trouble = AgentTrouble::CutOff;
        let span = to.saturating_sub(from);
        for which in (0..AGENTS).filter(|which| plane_of(*which) == plane) {
            self.world.act_at(from, Action::Agent { which, trouble, span });
        }
    }

    /// Kills the controller or observer with this index at `from`, and restarts it at `to`.
    pub fn silence(&mut self, place: usize, from: Micros, to: Micros) {
        let standalone = place.checked_sub(self.world.cluster().members.len());
        let who = standalone.map_or(ProcessSelector::Node(place), ProcessSelector::Observer);
        self.world.act_at(from, Action::Crash { who, down: Some(to.saturating_sub(from)) });
    }
}
