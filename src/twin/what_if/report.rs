//! The result of a what-if replay.

use std::fmt;

use biplane_kernel::domain::{GroupName, PlaneName, WallTime};
use biplane_kernel::ledger::Change;
use serde::Serialize;

/// What happened, beside what would have happened under another policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Comparison {
    /// The controller that wrote the journal.
    pub controller: String,
    /// When the replayed part of the journal begins.
    pub from: WallTime,
    /// When it ends.
    pub to: WallTime,
    /// How the policy differs from the recorded configuration.
    pub changes: Vec<Change>,
    /// How many differences there are; more than are listed, if there are very many.
    pub all_changes: usize,
    /// The groups that had a failure on either plane, failed over or were held.
    pub groups: Vec<GroupComparison>,
    /// What makes this result less certain than usual.
    pub warnings: Vec<String>,
    /// What the simulation takes for granted.
    pub assumptions: Vec<String>,
}

/// One group under both policies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupComparison {
    /// Its name.
    pub group: GroupName,
    /// What happened.
    pub recorded: Course,
    /// What the simulator makes of the recorded policy. Its distance from `recorded` is the error of the simulation.
    pub baseline: Course,
    /// What would have happened.
    pub what_if: Course,
}

impl GroupComparison {
    pub(super) fn new(group: GroupName) -> Self {
        let (recorded, baseline, what_if) = Default::default();
        Self { group, recorded, baseline, what_if }
    }
}

/// How a group fared under one policy. Each list is in order of time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Course {
    /// The sum of its outages, in milliseconds.
    pub without_service_ms: u64,
    /// When its route led to a plane on which a critical service failed.
    pub outages: Vec<Outage>,
    /// The changes of its route.
    pub moves: Vec<Moved>,
    /// What kept it from moving.
    pub holds: Vec<Held>,
}

impl Course {
    /// Whether the journal ends during an outage, so that the sum is a lower bound.
    pub fn is_cut_short(&self) -> bool {
        self.outages.iter().any(|outage| outage.ongoing)
    }
}

/// A time without service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Outage {
    /// When it began.
    pub at: WallTime,
    /// How long it lasted, in milliseconds.
    pub ms: u64,
    /// The plane that the route led to.
    pub plane: PlaneName,
    /// Whether it still lasted when the journal ended or had a long gap.
    pub ongoing: bool,
}

/// A change of a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moved {
    /// When.
    pub at: WallTime,
    /// From this plane.
    pub from: PlaneName,
    /// To this one.
    pub to: PlaneName,
    /// `automatic`, `approved`, `planned`, `forced`, `failback`, `drill` or `rollback`.
    pub kind: &'static str,
}

/// A time in which something kept a group on a plane that an observer saw unhealthy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Held {
    /// When it began.
    pub at: WallTime,
    /// How long it lasted, in milliseconds.
    pub ms: u64,
    /// The kind of reason, for programs.
    pub kind: String,
    /// The reason as it was at first, for people.
    pub why: String,
}

/// Why there is no comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// No readable part of the journal shows the controller in a quorum. The list says what is wrong with its segments.
    Unusable(Vec<String>),
    /// The journal has more probe results than [`super::limits::SAMPLES`].
    TooLong,
    /// No critical service failed in the journal.
    NoIncident {
        /// When the journal begins.
        from: WallTime,
        /// When it ends.
        to: WallTime,
        /// What is missing from it.
        missing: Vec<String>,
    },
    /// The policy has other planes or groups than the recorded cluster, or checks that were not recorded. Lists each difference.
    OtherCluster(Vec<String>),
    /// The simulated cluster failed; the text says how.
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
