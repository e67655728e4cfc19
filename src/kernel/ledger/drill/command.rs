//! The command that starts a drill.

use std::collections::BTreeSet;

use biplane_model::{GroupName, RuleName, WallTime};
use serde::{Deserialize, Serialize};

use crate::drill::{DrillKind, FaultRequest};
use crate::ledger::RequestKey;

/// The parameters of a drill, from an operator or from a schedule.
#[derive(Clone, Debug)]
pub(crate) struct DrillParams {
    pub(crate) by: String,
    pub(crate) kind: DrillKind,
    pub(crate) group: GroupName,
    pub(crate) goal_ms: Option<u64>,
    pub(crate) stay_ms: u64,
    pub(crate) overrides: BTreeSet<RuleName>,
    pub(crate) fault: FaultRequest,
    pub(crate) reason: String,
    pub(crate) scheduled: Option<WallTime>,
}

/// An operator's request to start a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillCommand {
    pub request: RequestKey,
    pub by: String,
    pub kind: DrillKind,
    pub group: GroupName,
    /// The recovery time goal: the other plane should serve users within this many milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal_ms: Option<u64>,
    /// The time that the group stays on the other plane, in milliseconds.
    pub stay_ms: u64,
    /// Safety rules that the drill ignores. Since ruleset 7.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// The fault of an `errors` or `delay` drill. Since ruleset 12.
    #[serde(default, skip_serializing_if = "FaultRequest::is_default")]
    pub fault: FaultRequest,
    #[serde(default)]
    pub reason: String,
}
