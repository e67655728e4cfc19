//! Themes about switchovers and what interferes with them: operators' changes, duplicate requests,
//! unreachable public endpoints, safety rules and shared dependencies.
//!
//! A safety rule limits which groups may be on a plane, or the order in which they move.

use std::time::Duration;

use biplane_kernel::policy::{Demand, Rule};
use biplane_kernel::switchover::Hook;

use super::{Script, Theme};
use crate::action::{Action, Frames, Outsider, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::group;
use crate::disk::DiskLatency;
use crate::frame::Kind;
use crate::plane::ServiceState;
use crate::programs::HookBehaviour;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;
use crate::world::Params;

/// Indices of services: the shared dependency, a service of `shop`, and the service of `mail`.
const LOG: usize = 0;
const WEB: usize = 2;
const MAIL: usize = 3;
/// Index of the standalone observer at the second plane's site.
const NEAR: usize = 4;

impl Theme {
    pub(super) fn settle_moves(self, params: &mut Params, rng: &mut Rng) {
        let shape = &mut params.shape;
        match self {
            Self::ChangesDuringDecision => {
                // Slow writes leave time for other requests between a decision and its log entry.
                params.pace = DiskLatency { min: 5 * MS, spread: 60 * MS, ..DiskLatency::FAIR };
                shape.dwell = Duration::ZERO;
            }
            Self::FailedVerification => params.gateways = if rng.chance(500) { 2 } else { 1 },
            Self::Evacuated => (shape.two_groups, shape.hooks) = (true, rng.chance(500)),
            Self::Ruled => {
                shape.two_groups = true;
                let yields = *rng.pick(&["mail", "shop"]);
                let yields = [group(yields)].into();
                let of = [group("mail"), group("shop")].into();
                let demand = Demand::AtMost { count: 1, yields };
                shape.rule = Some(Rule { demand, of, on: None });
            }
            Self::SharedDependency => shape.arranged.shared = true,
            Self::Isolated => (shape.observers, shape.references) = (2, true),
            Self::PendingHooksAndAlarms => {
                (shape.hooks, shape.two_groups) = (true, rng.chance(700));
                params.log_entries = usize::try_from(rng.between(4, 40)).unwrap_or(40);
            }
            _ => {}
        }
    }
}

impl Script<'_> {
    /// Kills one service of a plane, or all of them, for `span`.
    fn dies(&mut self, at: Micros, (plane, service): (usize, Option<usize>), span: Micros) {
        self.put(at, Action::Plane { plane, service, state: ServiceState::Dead });
        self.put(at + span, Action::Plane { plane, service, state: ServiceState::Up });
    }

    /// Fails a plane while operators keep toggling a setting that would block the failover.
    pub(super) fn strike_around(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let plane = rng.place(2);
        self.dies(at, (plane, None), 4 * SECOND);
        let shop = || vec![group("shop")];
        let what = rng.below(4);
        let other = self.plane_name(1 - plane);
        let change = |plan: &mut Self, at, on: bool| {
            let operation = match what {
                0 => ClientOperation::Freeze { groups: shop(), on },
                1 => ClientOperation::Drain { plane: other.clone(), on },
                // Configuration 4 selects mode `ask`, and 5 a longer cooldown.
                2 => ClientOperation::Configure(if on { 4 } else { 0 }),
                _ => ClientOperation::Configure(if on { 5 } else { 0 }),
            };
            plan.ask_leader(at, operation);
        };
        let every = rng.between(40 * MS, 150 * MS);
        let mut when = at + rng.between(100 * MS, 400 * MS);
        let mut on = true;
        while when < at + 3 * SECOND {
            change(self, when, on);
            when += every / 2 + rng.below(every);
            on = !on;
        }
        for later in 1..4 {
            change(self, when + later * 100 * MS, false);
        }
        rng.between(6 * SECOND, 8 * SECOND)
    }

    /// Requests a switchover that is refused because its target is drained, and delivers a
    /// duplicate of the request after the drain has ended.
    pub(super) fn strike_repeated(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let frames = Frames::all(Kind::Commands);
        let within = rng.between(SECOND, 3 * SECOND);
        self.put(at - 100 * MS, Action::Double { frames, twice: 1000, within });
        let plane = rng.place(2);
        let drain = |plan: &Self, on| ClientOperation::Drain { plane: plan.plane_name(plane), on };
        self.ask_leader(at, drain(self, true));
        let group = group("shop");
        let to = Some(self.plane_name(plane));
        let operation =
            ClientOperation::Switch { group, to, forced: false, loss: None, is_host_off: false };
        self.ask(at + rng.between(100 * MS, 300 * MS), ProcessSelector::Follower, operation);
        self.ask_leader(at + rng.between(400 * MS, 700 * MS), drain(self, false));
        self.put(at + 4 * SECOND, Action::Double { frames, twice: 0, within: 0 });
        rng.between(4_200 * MS, 6 * SECOND)
    }

    /// Starts a switchover that may be impossible to verify, because the public endpoint or the
    /// gateways are unreachable. The source plane may also fail meanwhile.
    pub(super) fn strike_doors(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let lasts = rng.between(500 * MS, 6 * SECOND);
        let shut =
            |from| Action::CutApi { who: ProcessSelector::All, from, on: true, span: Some(lasts) };
        let before = at - rng.between(10 * MS, 300 * MS);
        match rng.below(4) {
            0 => self.put(before, shut(Outsider::Door)),
            1 => self.put(before, shut(Outsider::Gateway)),
            2 => {
                self.put(before, Action::Gateway { which: 0, up: false });
                self.put(before + lasts, Action::Gateway { which: 0, up: true });
            }
            _ => {}
        }
        let plane = rng.place(2);
        if rng.chance(500) {
            self.dies(at + rng.between(100 * MS, 1_500 * MS), (plane, None), 5 * SECOND);
        }
        self.switch(at);
        rng.between(6 * SECOND, 9 * SECOND)
    }

    /// Evacuates a plane while some groups may be unable to leave it, or are rolled back.
    pub(super) fn strike_evacuated(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let plane = rng.place(2);
        if rng.chance(500) {
            let who = ProcessSelector::All;
            let from = Outsider::Door;
            let span = Some(4 * SECOND);
            self.put(at - 10 * MS, Action::CutApi { who, from, on: true, span });
        } else if self.params.shape.hooks {
            let hook = Hook::Before;
            self.put(at - 10 * MS, Action::Program { hook, does: HookBehaviour::Fails });
            self.put(at + 2 * SECOND, Action::Program { hook, does: HookBehaviour::Passes });
        }
        self.ask_leader(at, ClientOperation::Evacuate(self.plane_name(plane)));
        let over = at + rng.between(4 * SECOND, 7 * SECOND);
        let plane = self.plane_name(plane);
        self.ask_leader(over, ClientOperation::Drain { plane, on: false });
        over - at + rng.between(300 * MS, 2 * SECOND)
    }

    /// Fails one group, which moves, and then the other, for which the target may have no room.
    pub(super) fn strike_ruled(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let plane = rng.place(2);
        let first = *rng.pick(&[WEB, MAIL]);
        let second = WEB + MAIL - first;
        self.dies(at, (plane, Some(first)), 7 * SECOND);
        let later = at + rng.between(2 * SECOND, 4 * SECOND);
        self.dies(later, (plane, Some(second)), 4 * SECOND);
        rng.between(9 * SECOND, 11 * SECOND)
    }

    /// Fails the shared dependency on both planes, and then a service on one plane.
    pub(super) fn strike_shared(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        for plane in 0..2 {
            self.dies(at + rng.small(200 * MS), (plane, Some(LOG)), 8 * SECOND);
        }
        let plane = rng.place(2);
        let later = at + rng.between(2 * SECOND, 5 * SECOND);
        self.dies(later, (plane, Some(WEB)), 3 * SECOND);
        rng.between(9 * SECOND, 11 * SECOND)
    }

    /// Cuts the observer at the second plane's site off from all but that site's controller, and
    /// then fails a plane.
    pub(super) fn strike_isolated(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        self.put(at, Action::Retire { who: ProcessSelector::Leader, down: 200 * MS });
        let cut = at + 2 * SECOND;
        let span = Some(5 * SECOND);
        for to in [0, 2, NEAR - 1] {
            self.put(cut, Action::Cut { from: NEAR, to, one_way: false, span });
        }
        let dies = cut + rng.between(SECOND, 2 * SECOND);
        self.dies(dies, (rng.place(2), None), 3 * SECOND);
        rng.between(8 * SECOND, 10 * SECOND)
    }

    /// Crashes the leader while a finished switchover's `after` hook runs, or while notifications
    /// are pending.
    pub(super) fn strike_after_end(&mut self, rng: &mut Rng, at: Micros) -> Micros {
        let hook = Hook::After;
        self.put(at - 10 * MS, Action::Program { hook, does: HookBehaviour::Hangs });
        self.put(at + 2 * SECOND, Action::Program { hook, does: HookBehaviour::Passes });
        if rng.chance(400) {
            // Notifications pile up while their receivers are unreachable.
            let who = ProcessSelector::All;
            let from = Outsider::Clients;
            let span = Some(3 * SECOND);
            self.put(at, Action::CutApi { who, from, on: true, span });
            self.dies(at + 20 * MS, (rng.place(2), None), 3 * SECOND);
        } else {
            self.switch(at);
            // These extra entries push the switchover into the snapshots.
            for (after, on) in [(250 * MS, true), (350 * MS, false)] {
                self.ask_leader(at + after, ClientOperation::Freeze { groups: Vec::new(), on });
            }
        }
        let dies = at + rng.between(150 * MS, 2 * SECOND);
        // A surviving node remembers the pending hook. If all nodes restart, their snapshots must
        // record it.
        let who = *rng.pick(&[ProcessSelector::Leader, ProcessSelector::All]);
        self.kill(rng, dies, who);
        rng.between(5 * SECOND, 7 * SECOND)
    }
}
