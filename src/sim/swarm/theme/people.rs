//! Themes about operators: drills, gradual shifts, the two-person rule, schedules, and
//! interventions in a switchover.
//!
//! Under the two-person rule, a second operator must approve a manual switchover.

use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::ShiftControl;
use biplane_kernel::switchover::{Hook, Intervention};

use super::{Script, Theme};
use crate::action::{Action, Outsider, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::group;
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::world::Params;

/// Time from the default start of a run to the next full minute on the wall clock.
const MINUTE_AT: Micros = 40 * SECOND;

impl Theme {
    pub(super) fn settle_people(self, params: &mut Params, rng: &mut Rng) {
        let ms = Duration::from_millis;
        let shape = &mut params.shape;
        shape.two_groups = rng.chance(400);
        match self {
            Self::SlowDrills => {
                shape.arranged.abort = Some(ms(rng.between(600, 2_000)));
                shape.hooks = true;
            }
            Self::TwoPersonRule => shape.arranged.two_persons = true,
            Self::Licensed => shape.arranged.license = Some(ms(rng.between(4_000, 8_000))),
            Self::Calendar => {
                shape.arranged.drills = rng.chance(500);
                let lasts = ms(rng.between(2_000, 12_000));
                shape.arranged.freezes =
                    (!shape.arranged.drills || rng.chance(700)).then_some(lasts);
                params.ahead = MINUTE_AT - rng.between(9 * SECOND, 24 * SECOND);
            }
            Self::Interventions => shape.hooks = true,
            _ => {}
        }
    }
}

impl Script<'_> {
    /// Starts a drill, which is sometimes disturbed by a crash, an abort or an unhealthy plane.
    pub(super) fn strike_drill(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let kind = *rng.pick(&[DrillKind::Switch, DrillKind::Switch, DrillKind::Outage]);
        let stay_ms = rng.between(0, 3_000);
        self.ask_leader(at, ClientOperation::Drill { group: group("shop"), kind, stay_ms });
        let within = at + rng.below((stay_ms + 2_000) * MS);
        match rng.below(10) {
            0..2 => self.kill(rng, within, ProcessSelector::Leader),
            2 => self.ask_leader(within, ClientOperation::AbortDrill),
            3 => self.sicken(rng, within),
            _ => {}
        }
        (stay_ms + 3_000) * MS + rng.below(3 * SECOND)
    }

    /// Makes a plane unhealthy for a few seconds.
    fn sicken(&mut self, rng: &mut Rng, at: Micros) {
        let plane = rng.place(2);
        let state = *rng.pick(&[ServiceState::Dead, ServiceState::Slow(80 * MS)]);
        self.put(at, Action::Plane { plane, service: None, state });
        let well = at + rng.between(SECOND, 4 * SECOND);
        self.put(well, Action::Plane { plane, service: None, state: ServiceState::Up });
    }

    /// Starts a drill whose switchover takes longer than the group's settings allow.
    pub(super) fn strike_too_late(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let kind = DrillKind::Switch;
        let lasts = rng.between(2 * SECOND, 3 * SECOND);
        if rng.chance(500) {
            let hook = Hook::Before;
            self.put(at - 10 * MS, Action::Program { hook, does: HookBehaviour::Hangs });
            self.put(at + lasts, Action::Program { hook, does: HookBehaviour::Passes });
        } else {
            let who = ProcessSelector::All;
            let from = Outsider::Door;
            let span = Some(lasts);
            self.put(at - 10 * MS, Action::CutApi { who, from, on: true, span });
        }
        self.ask_leader(at, ClientOperation::Drill { group: group("shop"), kind, stay_ms: 500 });
        rng.between(6 * SECOND, 9 * SECOND)
    }

    /// Starts a gradual shift whose steps are long enough for the gateways to count the required
    /// connections. Sometimes the gateways are down, or a plane is slow.
    pub(super) fn strike_shift(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let bake_ms = rng.between(1_400, 2_200);
        if rng.chance(700) {
            self.ask_leader(at - 300 * MS, ClientOperation::Steer(ShiftControl::Abort));
        }
        self.ask_leader(at, ClientOperation::Shift { group: group("shop"), bake_ms });
        let within = at + rng.below(5 * SECOND);
        match rng.below(10) {
            0..4 => {
                // The first shift of a run goes to the second plane.
                let plane = usize::from(rng.chance(700));
                let state = ServiceState::Slow(rng.between(60, 150) * MS);
                self.put(within, Action::Plane { plane, service: None, state });
                let at = within + 6 * SECOND;
                let state = ServiceState::Up;
                self.put(at, Action::Plane { plane, service: None, state });
            }
            4..7 => {
                for which in 0..self.params.gateways {
                    self.put(at, Action::Gateway { which, up: false });
                    self.put(at + 10 * SECOND, Action::Gateway { which, up: true });
                }
            }
            7 => self.ask_leader(within, ClientOperation::Steer(*rng.pick(&ShiftControl::ALL))),
            8 => self.kill(rng, within, ProcessSelector::Leader),
            _ => {}
        }
        rng.between(9 * SECOND, 13 * SECOND)
    }

    /// Proposes a switchover and answers the proposal, or lets one operator try to move the group
    /// alone.
    pub(super) fn strike_persons(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let shop = group("shop");
        match rng.below(10) {
            0..6 => {
                self.ask_leader(at, ClientOperation::Propose { group: shop, to: None });
                let own = rng.chance(400);
                let answered = at + rng.between(100 * MS, SECOND);
                self.ask_leader(
                    answered,
                    ClientOperation::Answer { approve: rng.chance(900), own },
                );
            }
            6 => self.switch(at),
            7 => {
                let operation = ClientOperation::Switch {
                    group: shop,
                    to: None,
                    forced: true,
                    loss: None,
                    is_host_off: false,
                };
                self.ask_leader(at, operation);
            }
            8 => {
                let plane = rng.place(2);
                self.ask_leader(at, ClientOperation::Evacuate(self.plane_name(plane)));
                let plane = self.plane_name(plane);
                self.ask_leader(at + SECOND, ClientOperation::Drain { plane, on: false });
            }
            _ => self.sicken(rng, at),
        }
        rng.between(1_500 * MS, 4 * SECOND)
    }

    /// Runs a successful drill, and fails a plane shortly before or after the drill requirement
    /// expires.
    pub(super) fn strike_drilled(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let requirement = self.params.shape.arranged.license.unwrap_or_default();
        let requirement = Micros::try_from(requirement.as_micros()).unwrap_or(SECOND);
        let kind = DrillKind::Switch;
        self.ask_leader(at, ClientOperation::Drill { group: group("shop"), kind, stay_ms: 0 });
        let over = at + 3 * SECOND;
        let dies = over + rng.between(requirement / 2, requirement + 2 * SECOND);
        let lasts = rng.between(2 * SECOND, 4 * SECOND);
        self.put(dies, Action::Plane { plane: 0, service: None, state: ServiceState::Dead });
        self.put(dies + lasts, Action::Plane { plane: 0, service: None, state: ServiceState::Up });
        // Return the group to its preferred plane, in case it failed over.
        let home = Some(self.plane_name(0));
        let group = group("shop");
        let back = ClientOperation::Switch {
            group,
            to: home,
            forced: false,
            loss: None,
            is_host_off: false,
        };
        self.ask_leader(dies + lasts + 3 * SECOND, back);
        self.struck += 1;
        dies + lasts + 4 * SECOND - at
    }

    /// Adds manual freezes, leader crashes and plane faults around the scheduled minute.
    pub(super) fn strike_calendar(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let groups = if rng.chance(500) { Vec::new() } else { vec![group("shop")] };
        match rng.below(6) {
            0..4 => {
                self.ask_leader(at, ClientOperation::Freeze { groups: groups.clone(), on: true });
                let later = at + rng.between(6 * SECOND, 30 * SECOND);
                self.ask_leader(later, ClientOperation::Freeze { groups, on: false });
            }
            4 => self.kill(rng, at, ProcessSelector::Leader),
            _ => self.sicken(rng, at),
        }
        rng.between(2 * SECOND, 6 * SECOND)
    }

    /// Pauses a switchover during its `before` hook, and then applies a random intervention.
    pub(super) fn strike_steps(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let intervene = |what| ClientOperation::Intervene { what, loss: None };
        let hook = Hook::Before;
        self.put(at - 10 * MS, Action::Program { hook, does: HookBehaviour::Hangs });
        self.switch(at);
        self.ask_leader(at + rng.between(200 * MS, 1_500 * MS), intervene(Intervention::Pause));
        let mended = at + 1_800 * MS;
        self.put(mended, Action::Program { hook, does: HookBehaviour::Passes });
        if rng.chance(300) {
            self.kill(rng, mended, ProcessSelector::Leader);
        }
        let what = *rng.pick(&Intervention::ALL);
        self.ask_leader(mended + rng.between(100 * MS, 3 * SECOND), intervene(what));
        rng.between(5 * SECOND, 8 * SECOND)
    }
}
