//! Themes of generated runs. With purely random faults, rare combinations hardly ever occur. Most
//! runs therefore focus on one situation: they use a cluster in which it can go wrong, add few
//! other faults, and repeat the situation several times.
//!
//! A safety rule limits which groups may be on a plane, or the order in which they move.

mod leases;
mod moves;
mod operations;
mod people;

use std::time::Duration;

use biplane_kernel::ledger::Cluster;
use biplane_model::{GroupName, PlaneName};

use super::devices::forced_switch;
use super::{HEALED_AT, Plan};
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::cluster::{Shape, group};
use crate::disk::DiskLatency;
use crate::network::NetworkConditions;
use crate::queue::{MS, Micros, SECOND};
use crate::rng::{Rng, Stream};
use crate::world::Params;

/// Time by which the cluster has a leader and its configuration.
const FROM: Micros = 4 * SECOND;

/// The situation that a run focuses on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Theme {
    /// No focus: any fault may occur.
    Mixed,
    /// An exclusive group, with all faults of its holders.
    Leases,
    /// A holder is removed without learning of it, and its plane is fenced much later.
    Removed,
    /// All controllers restart during a fence that is already in their snapshots.
    Restarted,
    /// Two agents share one holder name.
    Twins,
    /// A fence commits slowly while leases are still granted, or the target plane fails during the
    /// fence.
    SlowFence,
    /// Operators freeze, drain and reconfigure during a decision.
    ChangesDuringDecision,
    /// A duplicate of a refused request arrives after the reason for the refusal is gone.
    Repeated,
    /// Drills that mostly run to completion.
    Drills,
    /// Drills that take too long.
    SlowDrills,
    /// Gradual shifts that advance through several steps.
    Shifts,
    /// Switchovers that need a second operator's approval.
    TwoPersonRule,
    /// Automatic failover under a drill requirement (`license`).
    Licensed,
    /// Scheduled drills and freeze windows.
    Calendar,
    /// Operators pause a switchover, and then intervene again.
    Interventions,
    /// Verification fails at the public endpoint or the gateways, which may cause a rollback.
    FailedVerification,
    /// Evacuations of a plane.
    Evacuated,
    /// A safety rule during an outage.
    Ruled,
    /// A dependency of both planes is down.
    SharedDependency,
    /// An observer that reaches nothing outside its site.
    Isolated,
    /// The leader crashes while `after` hooks or notifications are pending.
    PendingHooksAndAlarms,
    /// Long operations of every kind, which are disturbed at their steps.
    Operations,
}

impl Theme {
    /// The pool to draw from. A theme's weight is the number of its entries.
    const DRAWN: [Self; 35] = [
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Mixed,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Leases,
        Self::Removed,
        Self::Restarted,
        Self::Twins,
        Self::Twins,
        Self::SlowFence,
        Self::ChangesDuringDecision,
        Self::Repeated,
        Self::Drills,
        Self::SlowDrills,
        Self::Shifts,
        Self::TwoPersonRule,
        Self::Licensed,
        Self::Calendar,
        Self::Calendar,
        Self::Interventions,
        Self::FailedVerification,
        Self::Evacuated,
        Self::Ruled,
        Self::SharedDependency,
        Self::Isolated,
        Self::PendingHooksAndAlarms,
        Self::PendingHooksAndAlarms,
    ];

    /// Runs per thousand that have the theme `Operations` in place of one from the pool.
    const OPERATIONS: u32 = 120;

    pub(super) fn draw(seed: u64, rng: &mut Rng) -> Self {
        let drawn = *rng.pick(&Self::DRAWN);
        let is_replaced = Rng::stream(seed, Stream::Operations).chance(Self::OPERATIONS);
        if is_replaced { Self::Operations } else { drawn }
    }

    /// Returns whether the run uses the general mix of faults, with little or no focus.
    pub(super) const fn is_wide(self) -> bool {
        matches!(self, Self::Mixed | Self::Leases)
    }

    /// Adjusts the cluster and the world so that nothing else interferes with the theme.
    pub(super) fn settle(self, params: &mut Params, rng: &mut Rng) {
        if self.is_wide() {
            return;
        }
        let drawn = std::mem::take(&mut params.shape);
        params.shape = Shape {
            dwell: Duration::from_millis(rng.between(0, 1_000)),
            interval: drawn.interval,
            fall_rise: drawn.fall_rise,
            election_max: drawn.election_max,
            ..Shape::default()
        };
        if rng.chance(700) {
            (params.weather, params.pace) = (NetworkConditions::FAIR, DiskLatency::FAIR);
            params.probe_loss = 0;
        }
        match self {
            Self::Removed | Self::Restarted | Self::Twins | Self::SlowFence => {
                self.settle_leases(params, rng)
            }
            Self::Drills
            | Self::SlowDrills
            | Self::Shifts
            | Self::TwoPersonRule
            | Self::Licensed
            | Self::Calendar
            | Self::Interventions => self.settle_people(params, rng),
            Self::Operations => operations::settle(&mut params.shape, rng),
            Self::Mixed
            | Self::Leases
            | Self::ChangesDuringDecision
            | Self::Repeated
            | Self::FailedVerification
            | Self::Evacuated
            | Self::Ruled
            | Self::SharedDependency
            | Self::Isolated
            | Self::PendingHooksAndAlarms => self.settle_moves(params, rng),
        }
    }
}

impl Plan {
    /// Adds the actions of a theme.
    pub(super) fn draw_theme(&mut self, theme: Theme, rng: &mut Rng) {
        let mut script =
            Script { params: &self.params, cluster: &self.cluster, actions: Vec::new(), struck: 0 };
        script.draw(theme, rng);
        self.struck += script.struck;
        self.actions.extend(script.actions);
    }
}

/// The actions that a theme draws for one run.
struct Script<'a> {
    params: &'a Params,
    cluster: &'a Cluster,
    actions: Vec<(Micros, Action)>,
    /// How often the theme's situation was drawn.
    struck: u64,
}

impl Script<'_> {
    /// Repeats the theme's situation until the faults are healed. Each `strike_*` method returns
    /// the delay until the next repetition.
    fn draw(&mut self, theme: Theme, rng: &mut Rng) {
        let mut at = FROM + rng.below(2 * SECOND);
        while !theme.is_wide() && at + 4 * SECOND < HEALED_AT {
            at += match theme {
                Theme::Mixed | Theme::Leases => return,
                Theme::Removed => self.strike_removed(rng, at),
                Theme::Restarted => self.strike_restarted(rng, at),
                Theme::Twins => self.strike_twins(rng, at),
                Theme::SlowFence => self.strike_slow_fence(rng, at),
                Theme::ChangesDuringDecision => self.strike_around(rng, at),
                Theme::Repeated => self.strike_repeated(rng, at),
                Theme::Drills => self.strike_drill(rng, at),
                Theme::SlowDrills => self.strike_too_late(rng, at),
                Theme::Shifts => self.strike_shift(rng, at),
                Theme::TwoPersonRule => self.strike_persons(rng, at),
                Theme::Licensed => self.strike_drilled(rng, at),
                Theme::Calendar => self.strike_calendar(rng, at),
                Theme::Interventions => self.strike_steps(rng, at),
                Theme::FailedVerification => self.strike_doors(rng, at),
                Theme::Evacuated => self.strike_evacuated(rng, at),
                Theme::Ruled => self.strike_ruled(rng, at),
                Theme::SharedDependency => self.strike_shared(rng, at),
                Theme::Isolated => self.strike_isolated(rng, at),
                Theme::PendingHooksAndAlarms => self.strike_after_end(rng, at),
                Theme::Operations => self.strike_operation(rng, at),
            };
            self.struck += 1;
        }
    }

    fn put(&mut self, at: Micros, action: Action) {
        self.actions.push((at, action));
    }

    fn fence(&mut self, at: Micros, group: &GroupName) {
        self.put(at, forced_switch(group));
    }

    /// Schedules a request, unless the phase of faults and requests is over by then.
    fn ask(&mut self, at: Micros, who: ProcessSelector, operation: ClientOperation) {
        if at < HEALED_AT {
            self.put(at, Action::Ask { who, wish: operation });
        }
    }

    fn ask_leader(&mut self, at: Micros, operation: ClientOperation) {
        self.ask(at, ProcessSelector::Leader, operation);
    }

    /// Schedules a planned switchover of the group `shop` to the other plane.
    fn switch(&mut self, at: Micros) {
        let group = group("shop");
        let to = None;
        self.ask_leader(
            at,
            ClientOperation::Switch { group, to, forced: false, loss: None, is_host_off: false },
        );
    }

    fn plane_name(&self, plane: usize) -> PlaneName {
        self.cluster.planes[plane].name.clone()
    }

    /// Crashes a process, and restarts it soon after.
    fn kill(&mut self, rng: &mut Rng, at: Micros, who: ProcessSelector) {
        let down = rng.between(5 * MS, 600 * MS);
        self.put(at, Action::Crash { who, down: Some(down) });
    }
}
