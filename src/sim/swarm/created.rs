//! Generates configuration changes that add an exclusive group, remove it or make it shared while
//! its agents receive nothing, and then add it again. The last change is requested while the
//! group's plane is being fenced, and must be accepted only once no agent runs the service. Other
//! changes rename a shared group, remove it and restore it.

use super::{FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, AgentTrouble, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{EXTRA, PLANES, WITH_EXTRA, WITH_EXTRA_SHARED, WITH_SPARE, group};
use crate::holders::AGENTS;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

impl Plan {
    pub(super) fn draw_created(&mut self, rng: &mut Rng, lease: Micros) {
        let mut at = FAULTS_FROM + rng.below(4 * SECOND);
        while at + 2 * lease + 6 * SECOND < HEALED_AT {
            at = self.strike_created(rng, at, lease) + rng.between(SECOND, 5 * SECOND);
            self.struck += 1;
        }
    }

    /// Adds a shared group and moves it off its preferred plane. Then renames, removes and restores
    /// it in a random order.
    pub(super) fn strike_renamed(&mut self, rng: &mut Rng, mut at: Micros) {
        let to = Some(self.cluster.planes[0].name.clone());
        let mut operations = vec![
            ClientOperation::Configure(WITH_EXTRA_SHARED),
            ClientOperation::Switch {
                group: group(EXTRA),
                to,
                forced: true,
                loss: None,
                is_host_off: false,
            },
            ClientOperation::Freeze { groups: vec![group(EXTRA)], on: rng.chance(500) },
        ];
        let later = [0, WITH_EXTRA_SHARED, WITH_SPARE];
        operations.extend((0..5).map(|_| ClientOperation::Configure(*rng.pick(&later))));
        for operation in operations {
            if at < HEALED_AT {
                self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation });
            }
            at += rng.between(200 * MS, 2 * SECOND);
        }
    }

    /// Adds the group `extra`, removes it or makes it shared while its agents receive nothing, and
    /// adds it again. Returns the time at which this sequence ends.
    fn strike_created(&mut self, rng: &mut Rng, at: Micros, lease: Micros) -> Micros {
        let first = self.cluster.planes[0].name.clone();
        let mut ask = |at: Micros, operation| {
            self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation })
        };
        ask(at, ClientOperation::Configure(WITH_EXTRA));
        // The group prefers the second plane. Move it to the first, so that a group that forgot
        // its plane would start on the second while an agent on the first may still be active.
        let to = Some(first);
        let forced = true;
        let moved = ClientOperation::Switch {
            group: group(EXTRA),
            to,
            forced,
            loss: None,
            is_host_off: false,
        };
        ask(at + rng.between(SECOND, 2 * SECOND), moved);
        let gone = at + rng.between(3 * SECOND, 5 * SECOND);
        let without = if rng.chance(400) { WITH_EXTRA_SHARED } else { 0 };
        for nth in 0..3 {
            ask(gone + nth * 200 * MS, ClientOperation::Configure(without));
        }
        let end = gone + lease + lease / 5 + 2 * SECOND;
        let mut again = gone + rng.between(50 * MS, SECOND);
        while again < end {
            ask(again, ClientOperation::Configure(WITH_EXTRA));
            again += rng.between(100 * MS, SECOND);
        }
        for which in (0..AGENTS).step_by(PLANES.len()) {
            let link_troubles = [AgentTrouble::CutOff, AgentTrouble::Late, AgentTrouble::Sleep];
            let mut trouble_agent =
                |at, trouble| self.put(at, Action::Agent { which, trouble, span: end - gone });
            trouble_agent(gone - SECOND, AgentTrouble::SlowClock);
            trouble_agent(gone, AgentTrouble::Last);
            trouble_agent(gone - rng.small(100 * MS), *rng.pick(&link_troubles));
        }
        end
    }
}
