//! Drills that begin by themselves.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::record::DrillKind;
use crate::domain::RuleName;
use crate::schedule::Written;

/// What a group's table `drill` says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegularDrill {
    /// When.
    pub when: Written,
    /// What is practised.
    pub kind: DrillKind,
    /// How long the group stays on the other plane.
    pub stay: Duration,
    /// Users are to be served there after this long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal: Option<Duration>,
    /// One that could not be begun within this is not made up for.
    pub late: Duration,
    /// Safety rules that are not to stand in its way.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
}
