//! Generates miswired and blocked paths, around the switchovers that depend on them.

use biplane_kernel::drill::DrillKind;

use super::{FAULTS_FROM, HEALED_AT, Plan, Profile};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::paths::{PathState, Via};
use crate::queue::{MS, SECOND};
use crate::rng::Rng;

impl Plan {
    /// In one run of five, paths fail for a while. An operator moves a group shortly before or
    /// after each fault begins.
    pub(super) fn draw_paths(&mut self, profile: Profile, rng: &mut Rng) {
        if !matches!(profile, Profile::Swarm | Profile::Planes)
            || self.params.cluster.is_some()
            || !rng.chance(200)
        {
            return;
        }
        let mut at = FAULTS_FROM + rng.between(3 * SECOND, 6 * SECOND);
        while at < HEALED_AT - 2 * SECOND {
            let via = if rng.chance(250) {
                Via::Dns
            } else {
                Via::Gateway(rng.place(self.params.gateways))
            };
            // Leave out `Saturated` (checks pass, but users are refused) for DNS: a controller
            // cannot detect that an address refuses only users.
            let faults = [PathState::Blocked, PathState::Crossed, PathState::Saturated];
            let state = *rng.pick(if via == Via::Dns { &faults[..2] } else { &faults });
            let plane = rng.place(2);
            let end = (at + rng.between(SECOND, 12 * SECOND)).min(HEALED_AT - MS);
            self.put(at, Action::Path { via, plane, state });
            self.put(end, Action::Path { via, plane, state: PathState::Open });
            let group = crate::cluster::group("shop");
            let operation = if rng.chance(500) {
                ClientOperation::Drill {
                    group,
                    kind: DrillKind::Switch,
                    stay_ms: rng.between(0, 8_000),
                }
            } else {
                ClientOperation::Switch {
                    group,
                    to: None,
                    forced: rng.chance(500),
                    loss: None,
                    is_host_off: false,
                }
            };
            self.put(
                at - SECOND + rng.below(3 * SECOND),
                Action::Ask { who: ProcessSelector::Leader, wish: operation },
            );
            self.struck += 1;
            at = end + rng.between(2 * SECOND, 6 * SECOND);
        }
    }
}
