//! The reasons for refusing a command about a lease.

use std::fmt;

use biplane_model::{Epoch, Field, HolderName, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::limits::REGISTERED;

pub(crate) type LeaseResult = Result<(), TenureError>;

/// The reason a lease command was refused. A refused command changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TenureError {
    /// The plane is being fenced.
    Fencing { plane: PlaneName },
    /// There is no fence.
    NotFenced {},
    /// The command names a fence other than the current one.
    OtherFence {
        /// The index that the command named.
        named: u64,
        /// The index of the current fence.
        stands: u64,
    },
    /// Waiting proves nothing, because holders keep running until they are fenced.
    Keeps {},
    /// The fence is already complete.
    Done {},
    /// The fence is not complete.
    NotDone {},
    /// Some holders may still be running.
    Unaccounted {
        /// The number of such holders. Zero if the plane had no holder that could confirm a stop.
        left: usize,
    },
    /// The epoch is not higher than all earlier ones.
    OldEpoch {
        /// The requested epoch.
        epoch: Epoch,
        /// The highest epoch so far.
        last: Epoch,
    },
    /// A device's response does not belong to the latest request of this leader.
    NotAsked {},
    /// The fence is not waiting for any holder, so there is no host for operators to certify as
    /// stopped.
    NobodyWaitedFor {},
    /// No registration matches the command.
    Unknown {},
    /// The process was removed, or superseded by another one with its name.
    Again {},
    /// The holder's plane is not active at the reported epoch.
    NotActive {
        /// The reported epoch.
        epoch: Epoch,
    },
    /// The group has too many registrations.
    Full {},
    /// The plane already has an agent, and a database allows only one. Since ruleset 12.
    SecondAgent {
        /// The agent that is registered.
        other: HolderName,
    },
    /// A later report of the same agent was applied first. Since ruleset 12.
    OldReport {},
}

impl std::error::Error for TenureError {}

impl fmt::Display for TenureError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reason().fmt(f)
    }
}

impl Field for TenureError {
    fn reason(&self) -> Reason {
        match self {
            Self::Fencing { plane } => reasons::lease_fencing(&plane),
            Self::NotFenced {} => reasons::lease_not_fenced(),
            Self::OtherFence { named, stands } => reasons::lease_other_fence(&named, &stands),
            Self::Keeps {} => reasons::lease_keeps(),
            Self::Done {} => reasons::lease_done(),
            Self::NotDone {} => reasons::lease_not_done(),
            Self::Unaccounted { left } => reasons::lease_unaccounted(&left),
            Self::OldEpoch { epoch, last } => reasons::lease_old_epoch(&epoch, &last),
            Self::NotAsked {} => reasons::lease_not_asked(),
            Self::NobodyWaitedFor {} => reasons::lease_nobody_waited_for(),
            Self::Unknown {} => reasons::lease_unknown(),
            Self::Again {} => reasons::lease_again(),
            Self::NotActive { epoch } => reasons::lease_not_active(&epoch),
            Self::Full {} => reasons::lease_full(&REGISTERED),
            Self::SecondAgent { other } => reasons::database_second_agent(&other),
            Self::OldReport {} => reasons::database_old_report(),
        }
    }
}
