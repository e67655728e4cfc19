//! Gives some generated runs a database, and generates its faults.

use std::time::Duration;

use biplane_kernel::drill::DrillKind;
use biplane_kernel::lease::Rejoin;
use biplane_kernel::switchover::AcceptedLoss;
use biplane_model::MaxLoss;

use super::{END, FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, AgentTrouble, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{DatabaseShape, Shape, group};
use crate::database::DatabaseTrouble;
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

/// Runs per thousand that have a database.
pub(super) const SHARE: u32 = 80;

/// Adds a database to the cluster, and removes the settings that do not go with one.
pub(super) fn settle(shape: &mut Shape, rng: &mut Rng) {
    let limit = |seconds| MaxLoss::AtMost(Duration::from_secs(seconds));
    shape.database = Some(DatabaseShape {
        max_loss: *rng.pick(&[MaxLoss::None, limit(3), limit(3), limit(10)]),
        rejoin: if rng.chance(700) { Rejoin::Auto } else { Rejoin::Ask },
        peer: rng.chance(750),
        application: None,
    });
    shape.exclusive = Some(Duration::from_secs(rng.between(3, 5)));
    shape.keep = false;
}

impl Plan {
    /// Draws the faults of a database. Each round assumes that the one before has moved it.
    pub(super) fn draw_database(&mut self, rng: &mut Rng) {
        let Some(lease) = self.params.shape.exclusive else { return };
        let lease = Micros::try_from(lease.as_micros()).unwrap_or(SECOND);
        let mut at = FAULTS_FROM + 3 * SECOND + rng.below(2 * SECOND);
        let mut primary = 0;
        while at < HEALED_AT - 4 * SECOND {
            match rng.below(7) {
                0 | 1 => self.strike_promise(rng, at, primary, lease),
                2 => self.strike_primary_site(rng, at, primary),
                3 => self.strike_move(rng, at, primary),
                4 => self.strike_primary(rng, at, primary),
                5 => self.strike_controllers(rng, at),
                _ => self.strike_anything(rng, at),
            }
            self.struck += 1;
            primary = if rng.chance(700) { 1 - primary } else { primary };
            at += rng.between(6 * SECOND, 18 * SECOND);
            self.ask_leader_for(at - 2 * SECOND, ClientOperation::Rejoin);
        }
        self.ask_leader_for(END - 5 * SECOND, ClientOperation::Rejoin);
        // An agent that has lost its disk is a second agent, until an operator removes the first.
        for (_, action) in &mut self.actions {
            if let Action::Agent { trouble: trouble @ AgentTrouble::Wiped, .. } = action {
                *trouble = AgentTrouble::Down;
            }
        }
    }

    fn trouble(&mut self, at: Micros, plane: usize, trouble: DatabaseTrouble, span: Micros) {
        if at < HEALED_AT {
            self.put(at, Action::Database { plane, trouble, span });
        }
    }

    fn trouble_host(&mut self, at: Micros, which: usize, trouble: AgentTrouble, span: Micros) {
        if at < HEALED_AT {
            self.put(at, Action::Agent { which, trouble, span });
        }
    }

    fn ask_leader_for(&mut self, at: Micros, operation: ClientOperation) {
        self.put(at, Action::Ask { who: ProcessSelector::Leader, wish: operation });
    }

    pub(super) fn force(&mut self, rng: &mut Rng, at: Micros) {
        let some = AcceptedLoss::AtMost(Duration::from_secs(rng.between(1, 20)));
        let loss = *rng.pick(&[None, None, Some(some), Some(AcceptedLoss::Any)]);
        let operation = ClientOperation::Switch {
            group: group("shop"),
            to: None,
            forced: true,
            loss,
            is_host_off: false,
        };
        self.ask_leader_for(at, operation);
    }

    /// Revokes the lease while neither agent hears of it, so that the standby's agent renews it
    /// until just before it gets its own. That agent may restart in between.
    pub(super) fn strike_promise(
        &mut self,
        rng: &mut Rng,
        at: Micros,
        primary: usize,
        lease: Micros,
    ) {
        let cut_off_for = lease + rng.between(SECOND, 2 * SECOND);
        self.trouble(at, primary, DatabaseTrouble::ControllersCut, cut_off_for + 2 * lease);
        self.trouble(at, 1 - primary, DatabaseTrouble::ControllersCut, cut_off_for);
        self.trouble_host(at, primary, AgentTrouble::SlowClock, cut_off_for + 2 * lease);
        self.trouble_host(at, primary, AgentTrouble::Last, cut_off_for + 2 * lease);
        self.force(rng, at + 100 * MS);
        if rng.chance(600) {
            let trouble = *rng.pick(&[AgentTrouble::Crash, AgentTrouble::Down]);
            self.trouble_host(at + cut_off_for - 200 * MS, 1 - primary, trouble, 200 * MS);
        }
    }

    /// Cuts the primary's site off. Replication may fail first, and the agents may still reach each
    /// other.
    pub(super) fn strike_primary_site(&mut self, rng: &mut Rng, at: Micros, primary: usize) {
        let span = rng.between(8 * SECOND, 16 * SECOND);
        self.trouble(at - rng.small(2 * SECOND), primary, DatabaseTrouble::ReplicationCut, span);
        self.trouble(at, primary, DatabaseTrouble::ControllersCut, span);
        if rng.chance(400) {
            self.trouble(at, primary, DatabaseTrouble::PeerCut, span);
        }
        let blind = at + rng.small(5 * SECOND);
        if blind < HEALED_AT {
            let (who, span) = (ProcessSelector::All, Some(span));
            self.put(blind, Action::Blind { who, plane: primary, on: true, span });
        }
    }

    /// Starts a planned switchover or a drill, just after a fault that may delay it.
    pub(super) fn strike_move(&mut self, rng: &mut Rng, at: Micros, primary: usize) {
        use DatabaseTrouble::{Lag, ReplicationCut, SlowStart};
        let trouble = *rng.pick(&[Lag, ReplicationCut, ReplicationCut, SlowStart]);
        let span = MS + rng.below(8 * SECOND);
        self.trouble(at - rng.between(50 * MS, 600 * MS), 1 - primary, trouble, span);
        let group = group("shop");
        let operation = if rng.chance(300) {
            ClientOperation::Drill { group, kind: DrillKind::Switch, stay_ms: rng.below(3_000) }
        } else {
            ClientOperation::Switch {
                group,
                to: None,
                forced: false,
                loss: None,
                is_host_off: false,
            }
        };
        self.ask_leader_for(at, operation);
    }

    /// Ends the primary, its host or its plane's services, perhaps after replication has failed.
    pub(super) fn strike_primary(&mut self, rng: &mut Rng, at: Micros, primary: usize) {
        let span = rng.between(SECOND, 15 * SECOND);
        if rng.chance(500) {
            self.trouble(
                at - rng.below(4 * SECOND),
                primary,
                DatabaseTrouble::ReplicationCut,
                span,
            );
        }
        match rng.below(4) {
            0 => self.trouble(at, primary, DatabaseTrouble::Crash, span),
            1 => self.trouble(at, primary, DatabaseTrouble::Hang, span),
            2 => self.trouble_host(at, primary, AgentTrouble::Down, span),
            _ => {
                let plane = |state| Action::Plane { plane: primary, service: None, state };
                self.put(at, plane(ServiceState::Dead));
                self.put((at + span).min(HEALED_AT - MS), plane(ServiceState::Up));
            }
        }
        if rng.chance(300) {
            self.force(rng, at + 3 * SECOND);
        }
    }

    /// Takes the controllers away, and upgrades an agent meanwhile.
    fn strike_controllers(&mut self, rng: &mut Rng, at: Micros) {
        let span = rng.between(2 * SECOND, 12 * SECOND);
        for plane in 0..2 {
            self.trouble(at, plane, DatabaseTrouble::ControllersCut, span);
        }
        let (later, down) = (at + rng.below(span), rng.between(MS, 500 * MS));
        self.trouble(later, rng.place(2), DatabaseTrouble::HandOver, down);
    }

    fn strike_anything(&mut self, rng: &mut Rng, at: Micros) {
        for _ in 0..5 {
            let (at, span) = (at + rng.below(8 * SECOND), MS + rng.small(12 * SECOND));
            if rng.chance(650) {
                let trouble = *rng.pick(&DatabaseTrouble::of_servers());
                self.trouble(at, rng.place(2), trouble, span);
            } else {
                let trouble = *rng.pick(&AgentTrouble::ALL);
                self.trouble_host(at, rng.place(2), trouble, span);
            }
        }
    }
}
