//! The model's properties: the safety invariants, and the situations that a run must reach.
//!
//! The model is a bounded state machine of one exclusive group's leases, whose states are all
//! explored. A fence is the revocation of a plane's lease in the replicated log. A holder acts
//! while its service may run.

use stateright::{Model, Property};

use super::moves::{CoverageGoal, Leases, Move};
use super::state::State;

/// The name of the invariant that at most one plane is active.
pub(crate) const ONE_ACTS: &str = "no two planes act at once";
/// The name of the invariant that no holder acts after its fence has completed.
pub(crate) const FENCED_IS_OVER: &str = "nobody acts at an epoch that was fenced";

impl Model for Leases {
    type State = State;
    type Action = Move;

    fn init_states(&self) -> Vec<State> {
        self.bounds.clocks.iter().map(|clocks| self.first(*clocks)).collect()
    }

    fn actions(&self, state: &State, moves: &mut Vec<Move>) {
        self.moves(state, moves);
    }

    fn next_state(&self, before: &State, it: Move) -> Option<State> {
        self.after(before, it)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always(ONE_ACTS, Self::one_acts),
            Property::always(FENCED_IS_OVER, Self::fenced_is_over),
            Property::sometimes("the other plane was opened after a wait", |model, _| {
                model.seen(CoverageGoal::OpenedAfterWait) > 0
            }),
            Property::sometimes("the other plane was opened when all had returned", |model, _| {
                model.seen(CoverageGoal::OpenedAfterReturns) > 0
            }),
            Property::sometimes("the plane that was fenced was opened again", |model, _| {
                model.seen(CoverageGoal::WayBack) > 0
            }),
            Property::sometimes("a renewal was refused", |model, _| {
                model.seen(CoverageGoal::Refused) > 0
            }),
        ];
        if self.bounds.changes > 0 {
            properties.push(Property::sometimes(
                "the leader changed while a fence stood",
                |model: &Self, _| model.seen(CoverageGoal::ChangedWhileFencing) > 0,
            ));
        }
        if self.bounds.restart && self.bounds.renewals[1] > 0 {
            properties.push(Property::sometimes(
                "a process that was started again acts",
                |model: &Self, _| model.seen(CoverageGoal::CameBack) > 0,
            ));
        }
        properties
    }
}

impl Leases {
    /// Checks that at most one holder may act at this instant, each judged by its own clock.
    fn one_acts(&self, state: &State) -> bool {
        state.holds.iter().any(|hold| self.desk.stand(*hold).may_act.is_none())
    }

    /// Checks that no holder acts at an epoch whose fence has completed. Its epoch must be the
    /// newest, or its fence must still be pending.
    fn fenced_is_over(&self, state: &State) -> bool {
        let standing = self.book.page(state.last()).fence().map(|(entry, ..)| entry);
        let over = |epoch: u8| {
            let done = state.fences.iter().flatten().filter(|fence| Some(fence.entry) != standing);
            done.into_iter().any(|fence| epoch <= fence.epoch)
        };
        let mut acting = state.holds.iter().filter_map(|hold| self.desk.stand(*hold).may_act);
        !acting.any(over)
    }
}
