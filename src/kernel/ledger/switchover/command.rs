//! The commands about switchovers.

use std::collections::BTreeSet;

use biplane_model::{Epoch, GroupName, PlaneName, Reason, RuleName, SwitchoverId};
use serde::{Deserialize, Serialize};

use crate::ledger::author::RequestKey;
use crate::switchover::{AcceptedLoss, Hook, Intervention, Kind};

/// A proposed switchover that awaits approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    pub switch: SwitchCommand,
    /// The configuration version at the time of the proposal.
    pub config: u64,
}

/// The result of a hook that the leader ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookReceipt {
    pub hook: Hook,
    /// Whether the hook succeeded.
    pub passed: bool,
    /// A description of the result.
    pub text: Reason,
    /// For `replication`, the target's lag, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// For `replication`, the index of the log entry that fenced the source plane. The leader ran
    /// the hook after it had applied that entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
}

/// An operator's action on a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InterveneCommand {
    pub request: RequestKey,
    pub by: String,
    pub switchover: SwitchoverId,
    pub what: Intervention,
    /// The accepted data loss, when skipping the wait for a lagging target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    #[serde(default)]
    pub reason: String,
}

/// The move of one group to another plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub group: GroupName,
    pub to: PlaneName,
    /// The route's epoch on which the decision is based.
    pub base: Epoch,
}

/// An operator's request for a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchCommand {
    pub request: RequestKey,
    pub by: String,
    /// Planned or forced.
    pub kind: Kind,
    #[serde(rename = "move")]
    pub moved: Move,
    #[serde(default)]
    pub reason: String,
    /// The client's idempotency key, if any, and the SHA-256 of the request body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency: Option<(String, String)>,
    /// For a forced switchover, how much of the source's writes may be lost. Since ruleset 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    /// For a forced switchover, whether the operator confirms that the source's host is off. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub host_is_off: bool,
    /// The safety rules (configured limits on where groups may run) that the switchover ignores.
    /// Since ruleset 6.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// Whether `by` has the API role `proposer`, which may request approval but not switch. Since
    /// ruleset 11.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposer: bool,
}
