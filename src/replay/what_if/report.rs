//! The result of a what-if replay.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::fmt;

use biplane_kernel::ledger::Change;
use biplane_model::{GroupName, PlaneName, WallTime};
use serde::Serialize;

/// What happened in the recorded cluster, compared with what would have happened under another
/// policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Comparison {
    /// The controller that wrote the journal.
    pub controller: String,
    /// When the replayed part of the journal begins.
    pub from: WallTime,
    /// When the replayed part ends.
    pub to: WallTime,
    /// The differences between the policy and the recorded configuration.
    pub changes: Vec<Change>,
    /// The total number of differences, which exceeds the length of `changes` if there are very
    /// many.
    pub all_changes: usize,
    /// The groups that had a failure on either plane, failed over or were held.
    pub groups: Vec<GroupComparison>,
    /// The circumstances that make this result less certain than usual.
    pub warnings: Vec<String>,
    /// The assumptions of the simulation.
    pub assumptions: Vec<String>,
}

/// One group under both policies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupComparison {
    pub group: GroupName,
    /// What happened to the group in the real cluster.
    pub recorded: Course,
    /// What happens in the simulation under the recorded policy. Differences from `recorded` show
    /// how inaccurate the simulation is.
    pub baseline: Course,
    /// What happens in the simulation under the new policy.
    pub what_if: Course,
}

impl GroupComparison {
    pub(super) fn new(group: GroupName) -> Self {
        let (recorded, baseline, what_if) = Default::default();
        Self { group, recorded, baseline, what_if }
    }
}

/// What happens to a group under one policy: its outages, its moves, and the periods in which its
/// failover is blocked. Each list is in order of time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Course {
    /// The total duration of the outages, in milliseconds.
    pub without_service_ms: u64,
    /// The periods in which the group was routed to a plane where a critical service failed.
    pub outages: Vec<Outage>,
    /// The changes of the group's route.
    pub moves: Vec<Moved>,
    /// The periods in which a failover was held back.
    pub holds: Vec<HoldPeriod>,
}

impl Course {
    /// Returns whether the journal ends during an outage, so that the total is a lower bound.
    pub fn is_cut_short(&self) -> bool {
        self.outages.iter().any(|outage| outage.ongoing)
    }
}

/// A period without service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Outage {
    /// The start time.
    pub at: WallTime,
    /// The duration in milliseconds.
    pub ms: u64,
    /// The plane that the group was routed to.
    pub plane: PlaneName,
    /// Whether the outage was still in progress when the journal ended or had a long gap.
    pub ongoing: bool,
}

/// A change of a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moved {
    pub at: WallTime,
    pub from: PlaneName,
    pub to: PlaneName,
    /// The kind of move: `automatic`, `approved`, `planned`, `forced`, `failback`, `drill` or
    /// `rollback`.
    pub kind: &'static str,
}

/// A period in which a failover was held back, although an observer reported the plane as
/// unhealthy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HoldPeriod {
    /// The start time.
    pub at: WallTime,
    /// The duration in milliseconds.
    pub ms: u64,
    /// The machine-readable kind of the reason.
    pub kind: String,
    /// The text of the reason when the hold began.
    pub why: String,
}

/// The reason why no comparison is possible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// No readable part of the journal shows the controller in a quorum. Lists the parts that are
    /// missing or cannot be replayed.
    Unusable(Vec<String>),
    /// The journal has more probe results than [`super::limits::SAMPLES`].
    TooLong,
    /// No critical service failed in the journal.
    NoIncident {
        /// When the journal begins.
        from: WallTime,
        /// When the journal ends.
        to: WallTime,
        /// The parts of the journal that are missing or cannot be replayed.
        missing: Vec<String>,
    },
    /// The policy has other planes or groups than the recorded cluster, or checks that were not
    /// recorded. Lists each difference.
    OtherCluster(Vec<String>),
    /// The simulated cluster failed, with this message.
    Simulation(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let details: &[String] = match self {
            Self::Unusable(why) => {
                f.write_str("no readable part of the journal shows the controller in a quorum")?;
                why
            }
            Self::TooLong => {
                return write!(
                    f,
                    "the journal has more than {} probe results",
                    super::limits::SAMPLES
                );
            }
            Self::NoIncident { from, to, missing } => {
                write!(
                    f,
                    "the journal has no incident\n  no critical service failed from {from}\n  to {to}"
                )?;
                missing
            }
            Self::OtherCluster(differences) => {
                f.write_str("the policy does not fit the recorded cluster")?;
                differences
            }
            Self::Simulation(what) => return write!(f, "the simulated cluster failed: {what}"),
        };
        details.iter().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl std::error::Error for Error {}
