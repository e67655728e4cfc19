//! Themes about leases whose end the leader cannot observe: removed holders, fences that span a
//! restart of all controllers, and two agents with one name.
//!
//! A theme is a situation that a generated run focuses on and repeats. A holder is an agent, which
//! registers under a name.

use std::time::Duration;

use super::{Script, Theme};
use crate::action::{Action, AgentTrouble, Frames, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{PLANES, group};
use crate::frame::Kind;
use crate::holders::AGENTS;
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::swarm::{AT_BOUND, HEALED_AT};
use crate::world::Params;

/// Time without a message from an active holder, after which another process may take its name.
const SILENT: Micros = 16 * SECOND;

impl Theme {
    pub(super) fn settle_leases(self, params: &mut Params, rng: &mut Rng) {
        let ms = Duration::from_millis;
        let shape = &mut params.shape;
        let lease = match self {
            Self::SlowFence => *rng.pick(&[2_000, 4_000]),
            Self::Restarted => *rng.pick(&[4_000, 6_000]),
            _ => *rng.pick(&[1_000, 1_000, 2_000]),
        };
        shape.exclusive = Some(ms(lease));
        shape.keep = match self {
            Self::Removed => rng.chance(700),
            Self::Twins => rng.chance(900),
            _ => false,
        };
        shape.twins = self == Self::Twins;
        if self == Self::Restarted {
            params.log_entries = 8;
        }
    }
}

impl Script<'_> {
    fn lease(&self) -> Micros {
        let lease = self.params.shape.exclusive.unwrap_or_default();
        Micros::try_from(lease.as_micros()).unwrap_or(SECOND)
    }

    fn inject_agent_fault(
        &mut self,
        at: Micros,
        which: usize,
        trouble: AgentTrouble,
        span: Micros,
    ) {
        self.put(at, Action::Agent { which, trouble, span });
    }

    /// Removes an agent just as it is cut off, so that it keeps running unaware. Its plane is
    /// fenced after all leases from that time have ended.
    pub(super) fn strike_removed(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let waited = self.lease() * 11 / 10 + SECOND;
        let fenced = at + waited + rng.between(200 * MS, 2 * SECOND);
        let span = fenced - at + rng.between(SECOND, 3 * SECOND);
        let plane = rng.place(PLANES.len());
        for which in (plane..AGENTS).step_by(PLANES.len()) {
            if which == plane || rng.chance(500) {
                self.inject_agent_fault(at - rng.small(30 * MS), which, AgentTrouble::CutOff, span);
                self.ask_leader(at + rng.small(30 * MS), ClientOperation::Remove(which));
            }
        }
        self.fence(fenced, &group("shop"));
        span + rng.between(SECOND, 2 * SECOND)
    }

    /// Fences a plane whose agents are cut off, compacts the log past the fence, and restarts all
    /// controllers. None of them then remembers when the fence began.
    pub(super) fn strike_restarted(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let lease = self.lease();
        for which in (rng.place(PLANES.len())..AGENTS).step_by(PLANES.len()) {
            self.inject_agent_fault(at, which, AgentTrouble::CutOff, 2 * lease);
        }
        self.fence(at + rng.between(MS, 50 * MS), &group("shop"));
        for nth in 0..self.params.log_entries as u64 + 8 {
            let plane = self.plane_name(0);
            self.ask_leader(
                at + (150 + 12 * nth) * MS,
                ClientOperation::Drain { plane, on: false },
            );
        }
        let dies = at + rng.between(400 * MS, 900 * MS);
        for node in 0..self.cluster.members.len() {
            let down = Some(rng.between(MS, 20 * MS));
            self.put(
                dies + rng.below(3 * MS),
                Action::Crash { who: ProcessSelector::Node(node), down },
            );
        }
        2 * lease + rng.between(2 * SECOND, 4 * SECOND)
    }

    /// Starts a switchover while one holder on each plane is cut off, so that the leader must wait
    /// for a lease to end. The other holders renew until the fence is committed.
    pub(super) fn strike_slow_fence(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let span = self.lease() + 3 * SECOND;
        if self.params.drift_ppm == AT_BOUND {
            self.put(at, Action::ClockRate { who: ProcessSelector::All, ppm: AT_BOUND });
        }
        for which in 0..PLANES.len() {
            self.inject_agent_fault(at, which, AgentTrouble::CutOff, span);
        }
        self.switch(at + MS);
        if rng.chance(600) {
            let frames = Frames::all(Kind::Appends);
            self.put(at, Action::Hold { frames, by: rng.between(50 * MS, 250 * MS) });
            self.put(at + 3 * SECOND, Action::Hold { frames, by: 0 });
        } else {
            let plane = rng.place(PLANES.len());
            let set = |state| Action::Plane { plane, service: None, state };
            self.put(at + rng.between(100 * MS, SECOND), set(ServiceState::Dead));
            self.put((at + span).min(HEALED_AT - MS), set(ServiceState::Up));
        }
        span + rng.between(2 * SECOND, 4 * SECOND)
    }

    /// Cuts off one of two agents with the same name, which keeps running. The other takes over the
    /// name, and stops when its plane is fenced.
    pub(super) fn strike_twins(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let which = *rng.pick(&[0, 2]);
        let fenced = SILENT + self.lease() + rng.between(SECOND, 3 * SECOND);
        let span = fenced + rng.between(2 * SECOND, 4 * SECOND);
        self.inject_agent_fault(at, which, AgentTrouble::CutOff, span);
        self.fence(at + fenced, &group("shop"));
        span + rng.between(SECOND, 3 * SECOND)
    }
}
