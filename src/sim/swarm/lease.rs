//! Generates faults of an exclusive group's agents, their hosts and their leases.

use biplane_model::GroupName;

use super::{AT_BOUND, FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, AgentTrouble, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::SHORTER_LEASES;
use crate::holders::AGENTS;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

impl Plan {
    /// Draws independent faults of agents, and sometimes fences a plane at the worst moment for its
    /// leases.
    pub(super) fn draw_agents(&mut self, rng: &mut Rng) {
        let exclusive =
            self.cluster.groups.iter().find_map(|(name, group)| {
                Some((name.clone(), group.exclusive.as_ref()?.terms.lease))
            });
        let (Some((group, lease)), true) = (exclusive, self.params.shape.exclusive.is_some())
        else {
            return;
        };
        if self.params.drift_ppm == AT_BOUND {
            self.put(
                FAULTS_FROM - SECOND,
                Action::ClockRate { who: ProcessSelector::All, ppm: AT_BOUND },
            );
        }
        let lease = Micros::try_from(lease.as_micros()).unwrap_or(SECOND);
        if rng.chance(800) {
            self.draw_troubles(rng);
        }
        if rng.chance(700) {
            let mut at = FAULTS_FROM + 2 * SECOND + rng.below(5 * SECOND);
            while at < HEALED_AT - 2 * SECOND {
                if self.params.drift_ppm == AT_BOUND && rng.chance(600) {
                    self.strike_at_bound(rng, at, &group, lease);
                } else {
                    self.strike_lease(rng, at, &group, lease);
                }
                at += 2 * lease + rng.between(2 * SECOND, 10 * SECOND);
            }
        }
        if rng.chance(250) {
            self.draw_created(rng, lease);
        }
    }

    fn draw_troubles(&mut self, rng: &mut Rng) {
        let pause = rng.between(SECOND, 8 * SECOND);
        let mut at = FAULTS_FROM + rng.below(3 * SECOND);
        while at < HEALED_AT - SECOND {
            let which = rng.place(AGENTS);
            let trouble = *rng.pick(&AgentTrouble::ALL);
            let span = MS + rng.small(8 * SECOND);
            self.put(at, Action::Agent { which, trouble, span });
            self.struck += 1;
            at += pause / 4 + rng.below(2 * pause);
        }
    }

    /// Fences a plane while one agent learns of the fence late or never. That agent has a slow
    /// clock. Its stop hooks may also use all their time, its registration may be removed, and its
    /// messages about an earlier fence may be replayed.
    pub(super) fn strike_lease(
        &mut self,
        rng: &mut Rng,
        at: Micros,
        group: &GroupName,
        lease: Micros,
    ) {
        let which = rng.place(AGENTS);
        let span = lease + rng.between(SECOND, 4 * SECOND);
        let mut trouble_agent = |at: Micros, trouble, span| {
            self.put(at, Action::Agent { which, trouble, span });
        };
        trouble_agent(at - 2 * SECOND, AgentTrouble::SlowClock, span + 4 * SECOND);
        if rng.chance(600) {
            trouble_agent(at, AgentTrouble::Last, span + SECOND);
        }
        let echoed = rng.chance(300);
        let early = if echoed { rng.between(3 * SECOND, 5 * SECOND) } else { 0 };
        if echoed {
            trouble_agent(at, AgentTrouble::Echo, early + rng.between(50 * MS, SECOND));
        }
        let link_troubles = [AgentTrouble::CutOff, AgentTrouble::Late, AgentTrouble::Sleep];
        trouble_agent(at + early, *rng.pick(&link_troubles), span);
        if rng.chance(200) {
            trouble_agent(at + early + rng.small(SECOND), AgentTrouble::WallBack, lease);
        }
        self.struck += 1;
        let mut ask = |at: Micros, operation| {
            self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation })
        };
        let switch = || ClientOperation::Switch {
            group: group.clone(),
            to: None,
            forced: true,
            loss: None,
            is_host_off: false,
        };
        if echoed {
            // Switch away and back, so that the agent whose messages are replayed is active again.
            ask(at + rng.between(MS, 300 * MS), switch());
            ask(at + early / 2, switch());
        }
        let fenced = at + early + rng.small(lease / 2);
        if rng.chance(200) {
            ask(fenced - rng.small(300 * MS), ClientOperation::Configure(SHORTER_LEASES));
        }
        if rng.chance(250) {
            ask(fenced - rng.below(fenced - at - early + 1), ClientOperation::Remove(which));
        }
        if rng.chance(250) {
            // The leader must wait separately for an agent that was removed earlier.
            ask(fenced - rng.below(lease.min(fenced)), ClientOperation::Remove(rng.place(AGENTS)));
        }
        ask(fenced, switch());
    }

    /// Fences a plane with clocks at their drift limit. The agents have the slowest clock, and are
    /// cut off between their last renewal and the fence. The leader, which waits for the lease to
    /// end, has the fastest. The agents stop at the last instant.
    pub(super) fn strike_at_bound(
        &mut self,
        rng: &mut Rng,
        at: Micros,
        group: &GroupName,
        lease: Micros,
    ) {
        let plane = rng.place(2);
        let span = 2 * lease + 2 * SECOND;
        for which in (plane..AGENTS).step_by(2) {
            let mut trouble_agent = |at: Micros, trouble| {
                self.put(at, Action::Agent { which, trouble, span });
            };
            trouble_agent(at - 2 * SECOND, AgentTrouble::SlowClock);
            trouble_agent(at, AgentTrouble::Last);
            trouble_agent(at, AgentTrouble::CutOff);
        }
        self.struck += 1;
        let operation = ClientOperation::Switch {
            group: group.clone(),
            to: None,
            forced: true,
            loss: None,
            is_host_off: false,
        };
        self.put(
            at - rng.small(30 * MS),
            Action::Ask { who: ProcessSelector::Leader, wish: operation },
        );
    }
}
