//! The record of a restore in the replicated state.
//!
//! A lineage identifies one history of the log. Each restore begins a new one.

use std::collections::BTreeMap;

use biplane_model::{GroupName, Lineage, MemberId, MemberName, PlaneName, WallTime};
use serde::{Deserialize, Serialize};

/// The subject of the alarm that asks an operator to check the tokens after a restore.
pub const TOKENS_RESTORED: &str = "tokens";

/// The record of one restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The lineage that the restore began.
    pub lineage: Lineage,
    /// The first log index of the restored cluster.
    pub index: u64,
    /// The last log index of the backup. Later entries of the old cluster are lost.
    pub from_index: u64,
    /// The head of the audit chain in the backup.
    pub from_head: String,
    /// The time of the restore, on the clock of the machine that ran it.
    pub at: WallTime,
    pub by: String,
    pub reason: String,
    /// The groups whose active plane differs from the one in the backup.
    pub routes: BTreeMap<GroupName, PlaneName>,
    /// The controllers in the backup. Older records refer to them by these ids.
    pub members: BTreeMap<MemberId, MemberName>,
}
