//! Generates the client requests of a run. They are drawn in advance, so that each is a line of the
//! scenario and can be removed from it.

use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{Cluster, Mode, ShiftControl};
use biplane_kernel::switchover::{AcceptedLoss, Intervention};
use biplane_model::GroupName;

use super::{HEALED_AT, Plan};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{EXTRA, OTHERS, group};
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

/// Time of the first request.
const FROM: u64 = SECOND;

impl Plan {
    /// Draws requests until the run's last phase, in which a quorum is healed of its faults.
    /// Without `operator` they are all reads, and with it they include switchovers, freezes, drains
    /// and configuration changes.
    pub(super) fn draw_requests(&mut self, rng: &mut Rng, operator: bool) {
        let every = rng.between(100 * MS, 800 * MS);
        let mut at = FROM;
        while at < HEALED_AT {
            self.draw_request(rng, at, operator, group(EXTRA));
            at += every / 2 + rng.below(every);
        }
    }

    /// Draws one request to any controller. A few are about the group `rare`, which may not exist.
    pub(super) fn draw_request(
        &mut self,
        rng: &mut Rng,
        at: Micros,
        operator: bool,
        rare: GroupName,
    ) {
        let groups: Vec<&GroupName> = self.cluster.groups.keys().collect();
        let asks = self.cluster.groups.values().any(|group| group.policy.mode == Mode::Ask);
        let who = ProcessSelector::Node(rng.place(self.nodes()));
        let wish = draw_operation(rng, &self.cluster, &groups, rare, operator, asks);
        self.put(at, Action::Ask { who, wish });
    }

    /// Returns a group that exists in every configuration.
    fn one_group(&self) -> GroupName {
        let last = self.cluster.groups.keys().next_back();
        last.expect("a cluster file without a group is refused").clone()
    }

    /// Sends switchover requests just before the clients are cut off, so that the responses are
    /// lost. The clients retry at another node, and the switchovers must not run twice.
    pub(super) fn ask_before_silence(
        &mut self,
        rng: &mut Rng,
        until: Micros,
        who: ProcessSelector,
    ) {
        for _ in 0..2 {
            let operation = ClientOperation::Switch {
                group: self.one_group(),
                to: None,
                forced: rng.chance(700),
                loss: None,
                is_host_off: false,
            };
            self.put(until - rng.between(3 * MS, 60 * MS), Action::Ask { who, wish: operation });
        }
    }

    /// Sends a request to a leader that was just cut off, which must neither respond nor move a
    /// group. Then writes to and reads from all nodes while there may be a new leader that the old
    /// one does not know of. The old leader must not serve a stale read.
    pub(super) fn query_partitioned_leader(&mut self, rng: &mut Rng, from: Micros, end: Micros) {
        let group = self.one_group();
        let operation = *rng.pick(&[None, Some(false), Some(true)]);
        let operation = operation.map_or(ClientOperation::Read, |forced| ClientOperation::Switch {
            group,
            to: None,
            forced,
            loss: None,
            is_host_off: false,
        });
        self.put(
            from + rng.between(MS, 50 * MS),
            Action::Ask { who: ProcessSelector::Leader, wish: operation },
        );
        let election =
            u64::try_from(self.cluster.timing.election_max.as_micros()).unwrap_or(SECOND);
        for _ in 0..3 {
            let at = from + rng.between(election * 3 / 4, election * 2);
            if at > end {
                continue;
            }
            let plane = self.cluster.planes[rng.place(2)].name.clone();
            let lift = ClientOperation::Drain { plane, on: false };
            self.put(at, Action::Ask { who: ProcessSelector::All, wish: lift });
            let at = at + rng.between(50 * MS, 200 * MS);
            self.put(at, Action::Ask { who: ProcessSelector::All, wish: ClientOperation::Read });
        }
    }
}

fn draw_operation(
    rng: &mut Rng,
    cluster: &Cluster,
    groups: &[&GroupName],
    rare: GroupName,
    operator: bool,
    asks: bool,
) -> ClientOperation {
    let draw = if operator { rng.below(100) } else { 0 };
    // In mode `ask`, operators also respond to approval requests.
    if asks && (50..70).contains(&draw) {
        return ClientOperation::Answer { approve: rng.chance(700), own: rng.chance(300) };
    }
    let is_rare = operator && rng.chance(60);
    let group = if is_rare { rare } else { groups[rng.place(groups.len())].clone() };
    let plane = cluster.planes[rng.place(2)].name.clone();
    let on = rng.chance(400);
    match draw {
        0..62 => ClientOperation::Read,
        62..64 => drill(rng, group),
        64..66 => shift(rng, group),
        66..70 => intervene(rng),
        70..86 => {
            let to = rng.chance(500).then_some(plane);
            ClientOperation::Switch {
                group,
                to,
                forced: rng.chance(250),
                loss: None,
                is_host_off: false,
            }
        }
        86..94 => ClientOperation::Freeze { groups: vec![group], on },
        94 => ClientOperation::Drain { plane, on },
        95 => ClientOperation::Evacuate(plane),
        96..98 => ClientOperation::Answer { approve: !on, own: rng.chance(500) },
        _ => ClientOperation::Configure(rng.below(OTHERS)),
    }
}

fn drill(rng: &mut Rng, group: GroupName) -> ClientOperation {
    if rng.chance(150) {
        return ClientOperation::AbortDrill;
    }
    let kind = *rng.pick(&[
        DrillKind::Switch,
        DrillKind::Outage,
        DrillKind::Controllers,
        DrillKind::DryRun,
    ]);
    ClientOperation::Drill { group, kind, stay_ms: rng.between(0, 8_000) }
}

fn shift(rng: &mut Rng, group: GroupName) -> ClientOperation {
    if rng.chance(300) {
        return ClientOperation::Steer(*rng.pick(&ShiftControl::ALL));
    }
    ClientOperation::Shift { group, bake_ms: rng.between(300, 1_500) }
}

pub(super) fn intervene(rng: &mut Rng) -> ClientOperation {
    let what = *rng.pick(&Intervention::ALL);
    let some = Duration::from_millis(rng.between(0, 3_000));
    let loss = *rng.pick(&[None, Some(AcceptedLoss::AtMost(some)), Some(AcceptedLoss::Any)]);
    ClientOperation::Intervene { what, loss: loss.filter(|_| what == Intervention::Skip) }
}
