//! Commands that begin drills.

use biplane_wire::{Decode, Encode};

use crate::kernel::domain::{GroupName, RuleName, SortedSet, WallTime};
use crate::kernel::drill::DrillKind;
use crate::kernel::ledger::RequestKey;

/// What is wanted of a drill, whoever wants it.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    pub(crate) by: String,
    pub(crate) kind: DrillKind,
    pub(crate) group: GroupName,
    pub(crate) goal_ms: Option<u64>,
    pub(crate) stay_ms: u64,
    pub(crate) overrides: SortedSet<RuleName>,
    pub(crate) reason: String,
    pub(crate) scheduled: Option<WallTime>,
}

/// A drill that somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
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
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    pub overrides: SortedSet<RuleName>,
    /// Why.
    #[serde(default)]
    pub reason: String,
}
