//! What is said of switches in the log.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::domain::{Epoch, GroupName, PlaneName, Reason, RuleName, SwitchoverId};
use crate::ledger::author::RequestKey;
use crate::switchover::{AcceptedLoss, Hook, Intervention, Kind};

/// What a person wants, and what it rests on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The switch.
    pub switch: SwitchCommand,
    /// The configuration that was in force.
    pub config: u64,
}

/// What a leader says of a program that it ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookReceipt {
    /// Which.
    pub hook: Hook,
    /// Whether it ended well.
    pub passed: bool,
    /// How it ended, in words.
    pub text: Reason,
    /// Of `replication`: how far the target is behind; absent when that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// Of `replication`: the entry that fenced. The leader ran it after it had applied that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<u64>,
}

/// What an operator does to a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InterveneCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// To which.
    pub switchover: SwitchoverId,
    /// What.
    pub what: Intervention,
    /// To skip the wait for a target that is behind: how much may be lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

/// One group to move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The group.
    pub group: GroupName,
    /// To where.
    pub to: PlaneName,
    /// The epoch of the route that the decision saw.
    pub base: Epoch,
}

/// An operator's switch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Planned or forced.
    pub kind: Kind,
    /// What.
    #[serde(rename = "move")]
    pub moved: Move,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// The client's idempotency key, if it gave one, and the SHA-256 of what it asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency: Option<(String, String)>,
    /// By force: how much of what the source wrote may be lost. Since ruleset 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    /// Safety rules that are not to stand in the way. Since ruleset 6.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// Whether `by` has the role `proposer`. Since ruleset 11.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposer: bool,
}
