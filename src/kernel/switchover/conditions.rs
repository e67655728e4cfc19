//! A snapshot of a group's failover conditions (guards), stored in a switchover's record when it is
//! decided.
//!
//! A plane beyond the flap limit has gone down too often recently to be a target.

use biplane_model::{Form, Reason};
use serde::{Deserialize, Serialize};

/// The values of a group's failover conditions at one moment. Durations are milliseconds of ledger
/// time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guards {
    /// The ruleset in force.
    pub ruleset: u32,
    /// The version of the active configuration.
    pub config: u64,
    /// The group's mode: `ask`, `auto` or `observe`.
    pub mode: String,
    /// Whether an operator had approved the failover.
    pub approved: bool,
    /// A summary of the critical services on the active plane.
    pub source: Reason,
    /// Whether the active plane counted as failed.
    pub source_out: bool,
    /// A summary of the critical services on the target.
    pub target: Reason,
    /// Whether all critical services were up on the target.
    pub target_good: bool,
    /// Why the target was excluded (drained), if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained: Option<Reason>,
    /// Whether the target had exceeded the flap limit.
    pub unstable: bool,
    /// Why the group was frozen, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen: Option<Reason>,
    /// The configured cooldown.
    pub dwell_ms: u64,
    /// The remaining cooldown.
    pub dwell_left_ms: u64,
    /// Whether a running cooldown was waived, because every critical service was down on the active
    /// plane.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dwell_waived: bool,
    /// Whether a flapping target was accepted, because the active plane served nobody. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub flap_waived: bool,
    /// Number of automatic switchovers that the budget allows per window, or `None` without a
    /// budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<u32>,
    /// Length of the budget's window.
    pub budget_window_ms: u64,
    /// Number of automatic switchovers in that window.
    pub budget_used: u32,
    /// Time until the budget allowed another switchover, or zero if it already did.
    pub budget_left_ms: u64,
    /// Other reasons against the move: safety rules and failed shared dependencies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forbidden: Vec<Reason>,
    /// Whether another switchover of the group was under way.
    pub in_flight: bool,
    /// Number of sites that had an observer.
    pub sites: u64,
    /// Whether the votes against the active plane came from two sites, one of which was not the
    /// target's.
    pub two_sites_voted: bool,
}

impl Guards {
    /// Converts all reasons to `form`, the way in which a ruleset stores them.
    pub(crate) fn in_form(mut self, form: Form) -> Self {
        let Self { source, target, drained, frozen, forbidden, .. } = &mut self;
        let optional = forbidden.iter_mut().chain(drained).chain(frozen);
        optional.chain([source, target]).for_each(|it| form.convert(it));
        self
    }
}
