//! Settings of scheduled drills.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::RuleName;
use serde::{Deserialize, Serialize};

use super::record::DrillKind;
use crate::schedule::ScheduleSpec;

/// A group's `drill` table, which schedules recurring drills.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegularDrill {
    /// The schedule.
    pub when: ScheduleSpec,
    pub kind: DrillKind,
    /// Time that the group stays on the other plane.
    pub stay: Duration,
    /// The recovery time goal: the other plane should serve users within this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal: Option<Duration>,
    /// Maximum delay of the start. A drill that cannot start within this time is skipped.
    pub late: Duration,
    /// Safety rules that the drill ignores.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
}
