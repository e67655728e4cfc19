//! The records of a standby plane that is scaled down, and of the attempts to wake it.

use std::collections::BTreeMap;

use biplane_model::{DrillId, Epoch, LedgerTime, PlaneName, Reason, Stamp, SwitchoverId, named};
use serde::{Deserialize, Serialize};

use super::record::Kind;

named! {
    /// Why a plane fails its health checks although it is not known to be broken.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Sleep {
        /// The plane is the standby of a group with a hook `wake`, so it may be scaled down.
        Asleep = "asleep",
        /// Biplane has started the hook `wake`, and waits until the plane is healthy.
        Waking = "waking",
    }
}

/// What the ledger knows about the planes of a group with a hook `wake`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wakings {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running: Option<Waking>,
    /// The epoch of the route when the latest waking began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The last result for each plane.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub last: BTreeMap<PlaneName, LastWaking>,
    /// The plane that the group left because it had failed. It is not taken to be asleep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken: Option<BrokenPlane>,
}

impl Wakings {
    /// Returns the earliest time at which the record changes by itself.
    pub fn next_timer(&self) -> Option<LedgerTime> {
        let repaired = self.broken.as_ref().and_then(|it| it.repaired_at);
        self.running.as_ref().map(|it| it.until).into_iter().chain(repaired).min()
    }
}

/// A waking in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waking {
    /// The index of the log entry that began it.
    pub index: u64,
    pub plane: PlaneName,
    /// The epoch of the route when it began.
    pub epoch: Epoch,
    pub cause: WakingCause,
    pub began: Stamp,
    /// It fails unless the plane is healthy by this time.
    pub until: LedgerTime,
    /// Whether the plane was healthy already, so that the time measures nothing.
    pub was_healthy: bool,
    /// The result of the hook, once it has passed or failed for the last time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hook: Option<WakeHookResult>,
}

/// The move for which a plane is woken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WakingCause {
    pub kind: Kind,
    pub reason: Reason,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
}

/// How the hook `wake` ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WakeHookResult {
    Passed,
    Failed(Reason),
}

/// The result of a waking that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastWaking {
    /// Whether a real outage caused it. Only then does its failure delay the next attempt.
    pub for_outage: bool,
    pub ended: Stamp,
    pub took_ms: u64,
    /// Why it failed, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Reason>,
}

/// A plane that had failed when its group left it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenPlane {
    pub plane: PlaneName,
    /// While the plane is healthy, the time from which it counts as repaired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repaired_at: Option<LedgerTime>,
}
