//! Generates faults of the fencing device of the agents' hosts: it fails, hangs, responds late or
//! stops halfway, sometimes just when a plane is fenced. The device never falsely reports success,
//! because fencing relies on that.

use biplane_model::GroupName;

use super::{FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, AgentTrouble, DeviceTrouble, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::group;
use crate::holders::AGENTS;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

impl Plan {
    /// Draws whether there is a fencing device, and whether only the device can fence a silent
    /// agent, because agents keep running when they lose contact (`on_loss keep`).
    pub(super) fn with_devices(shape: &mut crate::cluster::Shape, rng: &mut Rng) {
        if shape.exclusive.is_some() && rng.chance(400) {
            shape.devices = true;
            shape.keep = rng.chance(300);
        }
    }

    pub(super) fn draw_devices(&mut self, rng: &mut Rng) {
        if !self.params.shape.devices {
            return;
        }
        let shop = group("shop");
        let lease = self.params.shape.exclusive.unwrap_or_default() / 5;
        // The time that holders have to stop, plus the margin from the device's settings.
        let grace = Micros::try_from(lease.as_micros()).unwrap_or(SECOND) + 200 * MS;
        let mut at = FAULTS_FROM + SECOND + rng.below(4 * SECOND);
        while at < HEALED_AT - 4 * SECOND {
            match rng.place(4) {
                0 => {
                    let which = rng.place(AGENTS);
                    let trouble = *rng.pick(&DeviceTrouble::HONEST);
                    let span = rng.between(SECOND, 8 * SECOND);
                    self.put(at, Action::Device { which, trouble, span });
                }
                1 => self.inject_device_failure(rng, at, &shop),
                _ => self.inject_late_device_report(rng, at, &shop, grace),
            }
            self.struck += 1;
            at += rng.between(3 * SECOND, 12 * SECOND);
        }
    }

    /// Partitions all agents and fences their plane, while the device of one host fails or hangs.
    pub(super) fn inject_device_failure(&mut self, rng: &mut Rng, at: Micros, group: &GroupName) {
        let span = rng.between(2 * SECOND, 6 * SECOND);
        let unsure = rng.place(AGENTS);
        for which in 0..AGENTS {
            let trouble = AgentTrouble::CutOff;
            self.put(at + rng.below(300 * MS), Action::Agent { which, trouble, span });
        }
        let trouble = *rng.pick(&[DeviceTrouble::Fails, DeviceTrouble::Hangs]);
        self.put(at, Action::Device { which: unsure, trouble, span: span + SECOND });
        self.fence(at + 400 * MS, group);
    }

    /// Delays the device's report of a cut-off until the group has moved away and back, and its
    /// plane is being fenced again.
    fn inject_late_device_report(
        &mut self,
        rng: &mut Rng,
        at: Micros,
        group: &GroupName,
        grace: Micros,
    ) {
        let late = 3 * grace + rng.between(7 * SECOND, 11 * SECOND);
        let again = at + late - grace - rng.between(300 * MS, 900 * MS);
        for which in 0..AGENTS {
            let trouble = AgentTrouble::CutOff;
            self.put(at, Action::Agent { which, trouble, span: grace + SECOND });
            self.put(again - 100 * MS, Action::Agent { which, trouble, span: grace + 3 * SECOND });
            let trouble = DeviceTrouble::Late;
            self.put(at, Action::Device { which, trouble, span: late });
            // Later requests to the device get no response.
            let trouble = DeviceTrouble::Hangs;
            let span = grace + 4 * SECOND;
            self.put(again - 200 * MS, Action::Device { which, trouble, span });
        }
        self.fence(at + 100 * MS, group);
        self.fence(at + late / 2, group);
        self.fence(again, group);
    }

    /// Schedules a forced switchover, which fences the group's active plane.
    pub(super) fn fence(&mut self, at: Micros, group: &GroupName) {
        self.put(at, forced_switch(group));
    }
}

/// Returns a request to the leader for a forced switchover to the other plane.
pub(super) fn forced_switch(group: &GroupName) -> Action {
    let operation = ClientOperation::Switch {
        group: group.clone(),
        to: None,
        forced: true,
        loss: None,
        is_host_off: false,
    };
    Action::Ask { who: ProcessSelector::Leader, wish: operation }
}
