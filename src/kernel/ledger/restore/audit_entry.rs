//! The entry that records a restore in the audit log.

use biplane_model::{LedgerTime, MemberId, WallTime, read_json};
use serde::{Deserialize, Serialize};

use super::record::Restored;
use crate::ledger::FORMAT;

/// A line of the audit log, shaped like a log entry with one command. No controller proposes or
/// applies it.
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
    /// Returns the bytes to append to the audit chain.
    pub(super) fn audit_entry(&self, at: LedgerTime) -> Vec<u8> {
        let commands = [Line { restored: self.clone() }];
        let entry = AuditEntry { format: FORMAT, at, wall: self.at, by: MemberId(0), commands };
        serde_json::to_vec(&entry).expect("the record has only text and number keys: all JSON")
    }

    /// Returns the restore that an audit log entry records, if any.
    pub fn in_audit_entry(entry: &str) -> Option<Self> {
        let entry: AuditEntry = read_json(entry.as_bytes()).ok()?;
        let [Line { restored }] = entry.commands;
        Some(restored)
    }
}
