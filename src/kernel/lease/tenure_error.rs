//! Why a word about a lease is not taken.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::limits::REGISTERED;
use crate::domain::{Epoch, Field, PlaneName, Reason, reasons};

pub(crate) type Outcome = Result<(), TenureError>;

/// A command that does nothing, and why.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum TenureError {
    /// A fence stands.
    Fencing {
        /// Which plane.
        plane: PlaneName,
    },
    /// None does.
    NotFenced {},
    /// Another one does.
    OtherFence {
        /// The one that was named.
        named: u64,
        /// The one that stands.
        stands: u64,
    },
    /// No time makes sure of it: holders go on until they are fenced.
    Keeps {},
    /// It is done already.
    Done {},
    /// It is not done.
    NotDone {},
    /// There are those who may still act.
    Unaccounted {
        /// How many; none when nobody was there to be accounted for.
        left: usize,
    },
    /// An epoch that is not the next.
    OldEpoch {
        /// The one that was given.
        epoch: Epoch,
        /// The newest that there was.
        last: Epoch,
    },
    /// The answer of a device to another request than the last one of this leader.
    NotAsked {},
    /// No word ends such a wait.
    NobodyWaitedFor {},
    /// Nobody of that kind.
    Unknown {},
    /// A process that was removed, or that another one of its name has followed.
    Again {},
    /// It acts at an epoch that is not the one in force.
    NotActive {
        /// The one that it named.
        epoch: Epoch,
    },
    /// Too many.
    Full {},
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
        }
    }
}
