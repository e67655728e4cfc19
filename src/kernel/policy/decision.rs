//! The decision for a group: stay, hold, request approval or switch.

use std::fmt;

use biplane_model::labelled;

use super::conditions::{Facts, holds, source_holds};
use super::hold::{Hold, MoveKind};
use super::settings::Mode;

/// The action that the policy chooses for a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The active plane is healthy.
    Stay,
    /// The active plane is not known to be healthy, but a failover is blocked. The most important
    /// reason comes first.
    Hold(Vec<Hold>),
    /// The active plane has failed and the target is healthy, but an operator must approve the
    /// failover.
    Ask,
    /// The active plane has failed, the target is healthy, and all conditions are met.
    Switch,
}

labelled! {
    /// A [`Decision`] without its holds, as the API names it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum DecisionKind {
        Stay = "stay",
        Hold = "hold",
        Ask = "ask",
        Switch = "switch",
    }
}

impl Decision {
    pub const fn kind(&self) -> DecisionKind {
        match self {
            Self::Stay => DecisionKind::Stay,
            Self::Hold(_) => DecisionKind::Hold,
            Self::Ask => DecisionKind::Ask,
            Self::Switch => DecisionKind::Switch,
        }
    }

    /// Returns the machine-readable name of the decision.
    pub const fn word(&self) -> &'static str {
        self.kind().as_str()
    }
}

impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stay => f.write_str("the active plane is healthy"),
            Self::Hold(reasons) => {
                for (place, reason) in reasons.iter().enumerate() {
                    if place > 0 {
                        f.write_str("; ")?;
                    }
                    write!(f, "{reason}")?;
                }
                Ok(())
            }
            Self::Ask => f.write_str(
                "the active plane has failed and the other is healthy: a failover needs approval",
            ),
            Self::Switch => f.write_str(
                "the active plane has failed, the other is healthy, and all conditions are met",
            ),
        }
    }
}

/// Returns the decision for these facts. The function is pure, so every controller gets the same
/// result.
pub fn decide(facts: &Facts<'_>) -> Decision {
    if facts.source.good() {
        return Decision::Stay;
    }
    if let Some(hold) = source_holds(facts) {
        return Decision::Hold(vec![hold]);
    }
    match facts.mode() {
        Mode::Auto => {
            let reasons = holds(facts);
            if reasons.is_empty() { Decision::Switch } else { Decision::Hold(reasons) }
        }
        Mode::Ask => {
            let reasons = facts.holds_against(MoveKind::Approved);
            match reasons.is_empty() {
                true if facts.approved => Decision::Switch,
                true => Decision::Ask,
                false => Decision::Hold(reasons),
            }
        }
        Mode::Observe => Decision::Hold(vec![Hold::Observed]),
    }
}

#[cfg(test)]
mod tests;
