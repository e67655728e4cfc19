//! What the state and the audit log say of a restore.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::kernel::domain::{
    GroupName, LedgerTime, Lineage, MemberId, MemberName, PlaneName, WallTime, read_json,
};
use crate::kernel::ledger::{FORMAT, Ledger};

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

/// A line of the audit log, in the shape of an entry with one command. No member proposes or applies it.
#[derive(Serialize, Deserialize)]
struct AuditEntry {
    format: u32,
    at: LedgerTime,
    wall: WallTime,
    by: MemberId,
    commands: [Line; 1],
}

#[derive(Serialize, Deserialize)]
struct Line {
    restored: Restored,
}

impl Restored {
    /// The bytes that the audit chain takes.
    pub(super) fn audit_entry(&self, at: LedgerTime) -> Vec<u8> {
        let commands = [Line { restored: self.clone() }];
        let entry = AuditEntry { format: FORMAT, at, wall: self.at, by: MemberId(0), commands };
        serde_json::to_vec(&entry).expect("the record has only text and number keys: all JSON")
    }

    /// The restore that an entry of the audit log records, if it does.
    pub fn in_audit_entry(entry: &str) -> Option<Self> {
        let entry: AuditEntry = read_json(entry.as_bytes()).ok()?;
        let [Line { restored }] = entry.commands;
        Some(restored)
    }
}

impl Ledger {
    /// The first half of every new epoch. Each restore raises it; 0 before the first configuration.
    pub const fn generation(&self) -> u32 {
        *self.routing.generation()
    }

    /// The latest restores, oldest first.
    pub fn restores(&self) -> &[Arc<Restored>] {
        self.routing.restores()
    }

    /// The history that this state belongs to; 0 if it records no restore.
    pub fn lineage(&self) -> Lineage {
        self.restores().last().map(|restored| restored.lineage).unwrap_or_default()
    }
}
