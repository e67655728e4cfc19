//! What the state records of a restore.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, Lineage, MemberId, MemberName, PlaneName, WallTime};

/// The subject of the alarm that asks a person to check the tokens after a restore.
pub const TOKENS_RESTORED: &str = "tokens";

/// One restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The lineage that it began.
    pub lineage: Lineage,
    /// The first log index of the restored cluster.
    pub index: u64,
    /// The last log index of the backup. Whatever the old cluster logged after it is lost.
    pub from_index: u64,
    /// The head of the audit chain in the backup.
    pub from_head: String,
    /// When, by the clock of the machine that restored.
    pub at: WallTime,
    /// Who.
    pub by: String,
    /// Why.
    pub reason: String,
    /// The groups that were given another plane than they had in the backup.
    pub routes: BTreeMap<GroupName, PlaneName>,
    /// The members of the backup. Older records name them by these ids.
    pub members: BTreeMap<MemberId, MemberName>,
}
