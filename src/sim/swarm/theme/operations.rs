//! The theme `Operations`: one long operation after the other in a quiet cluster, so that
//! `swarm::reactions` finds each of their steps. An act with two halves, such as a proposal and its
//! approval, leaves time between them for the world to change.

use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{Mode, ShiftControl};
use biplane_kernel::switchover::{Hook, Intervention};

use super::Script;
use crate::action::Action;
use crate::client::ClientOperation;
use crate::cluster::{Shape, WITH_EXTRA, group};
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

/// Draws the features that give a switchover more steps.
pub(super) fn settle(shape: &mut Shape, rng: &mut Rng) {
    shape.exclusive = rng.chance(350).then(|| Duration::from_secs(rng.between(1, 3)));
    shape.hooks = rng.chance(500);
    shape.two_groups = rng.chance(400);
    shape.arranged.two_persons = rng.chance(200);
    shape.mode = if rng.chance(250) { Mode::Ask } else { Mode::Auto };
    shape.failback = rng.chance(200).then(|| Duration::from_secs(rng.between(1, 4)));
}

impl Script<'_> {
    /// Starts one operation.
    pub(super) fn strike_operation(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let shape = &self.params.shape;
        let shop = group("shop");
        let second_half = at + rng.between(SECOND, 3 * SECOND);
        match rng.below(12) {
            0..3 if shape.hooks && !shape.arranged.two_persons => {
                self.pause_and_resume(rng, at, second_half);
            }
            0..3 if !shape.arranged.two_persons => self.switch(at),
            0..5 => self.propose_and_answer(rng, at, second_half),
            5 => self.fence(at, &shop),
            6 => {
                let kind = *rng.pick(&[DrillKind::Switch, DrillKind::Outage]);
                let stay_ms = rng.between(0, 2_000);
                self.ask_leader(at, ClientOperation::Drill { group: shop, kind, stay_ms });
            }
            7 if shape.exclusive.is_none() => {
                self.ask_leader(at, ClientOperation::Shift { group: shop, bake_ms: 1_400 });
                if rng.chance(500) {
                    self.ask_leader(at + 500 * MS, ClientOperation::Steer(ShiftControl::Pause));
                    self.ask_leader(second_half, ClientOperation::Steer(ShiftControl::Resume));
                }
            }
            7 | 8 => {
                let plane = self.plane_name(rng.place(2));
                self.ask_leader(at, ClientOperation::Evacuate(plane.clone()));
                self.ask_leader(second_half + SECOND, ClientOperation::Drain { plane, on: false });
            }
            9 | 10 if shape.exclusive.is_some() => self.remove_and_add_group(rng, at),
            _ => self.outage(rng, at),
        }
        rng.between(4 * SECOND, 7 * SECOND)
    }

    fn pause_and_resume(&mut self, rng: &mut Rng, at: Micros, resumed: Micros) {
        let intervene = |what| ClientOperation::Intervene { what, loss: None };
        let hook = Hook::Before;
        self.put(at - 10 * MS, Action::Program { hook, does: HookBehaviour::Hangs });
        self.switch(at);
        let paused = at + rng.between(300 * MS, 700 * MS);
        self.ask_leader(paused, intervene(Intervention::Pause));
        self.put(paused, Action::Program { hook, does: HookBehaviour::Passes });
        self.ask_leader(resumed, intervene(Intervention::Resume));
    }

    /// An operator or a proposer asks for a switchover, perhaps twice, and an operator answers.
    fn propose_and_answer(&mut self, rng: &mut Rng, at: Micros, answered: Micros) {
        for nth in 0..rng.between(1, 2) {
            let group = group("shop");
            let to = rng.chance(300).then(|| self.plane_name(rng.place(2)));
            let operation = if rng.chance(500) {
                ClientOperation::ProposerAsks { group, to }
            } else {
                ClientOperation::Propose { group, to }
            };
            self.ask_leader(at + nth * 400 * MS, operation);
        }
        let answer = ClientOperation::Answer { approve: rng.chance(850), own: rng.chance(200) };
        self.ask_leader(answered, answer);
    }

    /// Adds an exclusive group and removes it. Then tries to add it again, from during its fence
    /// until after it.
    fn remove_and_add_group(&mut self, rng: &mut Rng, at: Micros) {
        self.ask_leader(at, ClientOperation::Configure(WITH_EXTRA));
        let removed = at + rng.between(SECOND, 2 * SECOND);
        self.ask_leader(removed, ClientOperation::Configure(0));
        for wait in [10 * MS, SECOND, 4 * SECOND] {
            self.ask_leader(removed + wait, ClientOperation::Configure(WITH_EXTRA));
        }
    }

    /// Fails a plane. In mode `ask`, an operator approves the failover a little later.
    fn outage(&mut self, rng: &mut Rng, at: Micros) {
        let plane = rng.place(2);
        let over = at + rng.between(3 * SECOND, 4 * SECOND);
        self.put(at, Action::Plane { plane, service: None, state: ServiceState::Dead });
        self.put(over, Action::Plane { plane, service: None, state: ServiceState::Up });
        if self.params.shape.mode == Mode::Ask {
            let answer = ClientOperation::Answer { approve: true, own: false };
            self.ask_leader(over - rng.below(1_500 * MS), answer);
        }
    }
}
