//! Policy (F2): verdict → decision. Pure; the reason of a decision is data.

mod decision;
mod dwell;
mod guard;
mod rules;
mod settings;
mod sum;

pub use decision::{Decision, decide};
pub use guard::{Facts, Hold, drill_holds, holds, holds_in_outage, still_holds};
pub use rules::{Demand, Going, Presence, Rule, Trap, traps};
pub use settings::{ASK_EXPIRES, Budget, FlapLimit, Mode, OutWhen, Policy, WhenBothDown};
pub use sum::PlaneSum;
