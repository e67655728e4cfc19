//! The acknowledged writes that a switchover of a database loses.

use biplane_model::{MaxLoss, whole_ms};
use serde::{Deserialize, Serialize};

use super::hooks::AcceptedLoss;

/// What is known about the writes that a switchover loses: first a bound, and the
/// exact number once the old primary has returned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DataLoss {
    /// The most that is lost. Absent if there is no bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<MaxLoss>,
    /// The standby's last known lag, in milliseconds. More is lost if the old primary kept writing
    /// after its last report, so it is absent from ruleset 13 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate_ms: Option<u64>,
    /// The number of transactions that only the old primary had committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<u64>,
    /// The path on the old primary's host at which those transactions were saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved: Option<String>,
}

impl DataLoss {
    /// Returns whether the loss is certain to be at most `limit`.
    pub fn is_within(&self, limit: MaxLoss) -> bool {
        self.bound.is_some_and(|bound| bound <= limit)
    }

    /// Returns whether an operator has accepted every loss that is possible.
    pub fn is_accepted(&self, accepted: Option<AcceptedLoss>) -> bool {
        accepted.is_some_and(|it| it.covers(self.bound.map(|bound| whole_ms(bound.span()))))
    }
}
