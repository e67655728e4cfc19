//! Commands that begin drills.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, RuleName, WallTime};
use crate::drill::DrillKind;
use crate::ledger::RequestKey;

/// What is wanted of a drill, whoever wants it.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    pub(crate) by: String,
    pub(crate) kind: DrillKind,
    pub(crate) group: GroupName,
    pub(crate) goal_ms: Option<u64>,
    pub(crate) stay_ms: u64,
    pub(crate) overrides: BTreeSet<RuleName>,
    pub(crate) reason: String,
    pub(crate) scheduled: Option<WallTime>,
}

/// A drill that somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// What is practised.
    pub kind: DrillKind,
    /// With which group.
    pub group: GroupName,
    /// Users are to be served by the other plane after so many milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal_ms: Option<u64>,
    /// For so many milliseconds the group stays there.
    pub stay_ms: u64,
    /// Safety rules that are not to stand in its way. Since ruleset 7.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}
