//! Generates faults of gateways that hold the leases of an exclusive group ("carriers").

use super::{FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, AgentTrouble};
use crate::cluster::Shape;
use crate::holders::gateway_at;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

impl Plan {
    /// Draws whether gateways hold leases.
    pub(super) fn with_carriers(shape: &mut Shape, rng: &mut Rng) {
        shape.carriers = shape.exclusive.is_some() && rng.chance(400);
    }

    /// Gives gateways the same faults as agents. Sometimes also fences a plane while a gateway
    /// receives no messages, so that the gateway forwards users until its lease ends.
    pub(super) fn draw_carriers(&mut self, rng: &mut Rng) {
        let exclusive =
            self.cluster.groups.iter().find_map(|(name, group)| {
                Some((name.clone(), group.exclusive.as_ref()?.terms.lease))
            });
        let Some((group, lease)) = exclusive.filter(|_| self.params.shape.carriers) else { return };
        let lease = Micros::try_from(lease.as_micros()).unwrap_or(SECOND);
        let mut at = FAULTS_FROM + 2 * SECOND + rng.below(4 * SECOND);
        while at < HEALED_AT - 2 * SECOND {
            let which = gateway_at(rng.place(self.params.gateways));
            if rng.chance(500) {
                self.strike_carrier(rng, at, (which, lease));
                self.fence(at + rng.small(lease / 2), &group);
            } else {
                let trouble = *rng.pick(&AgentTrouble::ALL);
                self.put(at, Action::Agent { which, trouble, span: MS + rng.small(6 * SECOND) });
            }
            self.struck += 1;
            at += rng.between(2 * SECOND, 10 * SECOND);
        }
    }

    fn strike_carrier(&mut self, rng: &mut Rng, at: Micros, (which, lease): (usize, Micros)) {
        let span = lease + rng.between(SECOND, 3 * SECOND);
        let link_troubles = [AgentTrouble::CutOff, AgentTrouble::Late, AgentTrouble::Sleep];
        let link_troubles = *rng.pick(&link_troubles);
        let troubles =
            [(2 * SECOND, AgentTrouble::SlowClock), (0, AgentTrouble::Last), (0, link_troubles)];
        for (early, trouble) in troubles {
            self.put(at - early, Action::Agent { which, trouble, span: span + early });
        }
    }
}
