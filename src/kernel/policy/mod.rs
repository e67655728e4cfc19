//! Failover policy: pure functions from verdicts to a decision. The reasons for a decision are
//! data.

mod conditions;
mod cooldown;
mod decision;
mod hold;
mod rules;
mod settings;
mod sum;

pub use conditions::{
    Facts, automatic_holds, drill_holds, holds, holds_in_outage, stationary_drill_holds,
};
pub use decision::{Decision, DecisionKind, decide};
pub use hold::Hold;
pub(crate) use hold::MoveKind;
pub use rules::{Demand, Presence, ProposedMove, Rule, Trap, traps};
pub use settings::{ASK_EXPIRES, Budget, FlapLimit, Mode, OutWhen, Policy, WhenBothDown, WhenSlow};
pub use sum::PlaneSum;
