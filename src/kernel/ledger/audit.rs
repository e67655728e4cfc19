//! The audit log: a hash chain over the exact bytes of the log entries.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::limits::AUDIT_LINKS;

/// One link of the chain: an entry's index, and the head hash after that entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLink {
    /// Raft index.
    pub index: u64,
    /// The hex form of SHA-256(previous head ‖ index ‖ term ‖ bytes). The numbers are 8 bytes each,
    /// big-endian.
    pub head: Arc<str>,
}

/// The head hash of the chain, its length and its latest links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audit {
    /// Number of entries in the chain.
    pub count: u64,
    /// The head hash, which is 64 zeros before the first entry. It is an `Arc` because every
    /// published state contains these hashes.
    pub head: Arc<str>,
    /// The latest links, oldest first.
    pub recent: Vec<AuditLink>,
}

impl Default for Audit {
    fn default() -> Self {
        Self { count: 0, head: "0".repeat(64).into(), recent: Vec::new() }
    }
}

impl Audit {
    /// Appends one entry to the chain.
    pub fn chain(&mut self, index: u64, term: u64, bytes: &[u8]) {
        self.head = link(&self.head, index, term, bytes).into();
        self.count += 1;
        self.recent.push(AuditLink { index, head: Arc::clone(&self.head) });
        if self.recent.len() > AUDIT_LINKS {
            self.recent.remove(0);
        }
    }
}

/// Returns the head hash after an entry, given the one before it.
fn link(before: &str, index: u64, term: u64, bytes: &[u8]) -> String {
    let mut hash = Sha256::new();
    hash.update(before.as_bytes());
    hash.update(index.to_be_bytes());
    hash.update(term.to_be_bytes());
    hash.update(bytes);
    hex::encode(hash.finalize())
}

/// An applied entry and its position in the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRecord {
    /// Raft index.
    pub index: u64,
    /// Raft term.
    pub term: u64,
    /// The head hash before this entry.
    pub before: Arc<str>,
    /// The head hash after this entry.
    pub head: Arc<str>,
    /// The bytes of the entry, exactly as logged.
    pub data: Bytes,
}

impl AuditRecord {
    /// Converts the record to the form that is archived and exported.
    pub fn line(&self) -> AuditLine {
        let text = std::str::from_utf8(&self.data).map(str::to_owned);
        let (entry, bytes) = match text {
            Ok(text) => (Some(text), None),
            Err(_) => (None, Some(hex::encode(&self.data))),
        };
        let before = self.before.to_string();
        let head = self.head.to_string();
        AuditLine { index: self.index, term: self.term, before, head, entry, bytes }
    }
}

/// One line of the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AuditLine {
    /// Raft index of the entry.
    pub index: u64,
    /// Raft term of the entry.
    pub term: u64,
    /// The head hash of the chain before this entry, as 64 hexadecimal digits.
    pub before: String,
    /// The head hash of the chain after this entry.
    pub head: String,
    /// The entry's JSON, embedded as a string so that its bytes are preserved exactly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<String>,
    /// The entry in hexadecimal, if it is not valid UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<String>,
}

impl AuditLine {
    /// Returns whether `head` is the correct hash for the other fields.
    pub fn is_sound(&self) -> bool {
        let bytes = match (&self.entry, &self.bytes) {
            (Some(text), None) => Some(text.as_bytes().to_vec()),
            (None, Some(digits)) => hex::decode(digits).ok(),
            _ => None,
        };
        bytes.is_some_and(|bytes| link(&self.before, self.index, self.term, &bytes) == self.head)
    }
}

/// A page of one node's audit archive: `GET /v1/audit`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AuditPage {
    /// The index of the oldest entry that this node still has, if any.
    pub oldest: Option<u64>,
    /// The lines, in log order. If a line's `before` differs from the previous line's `head`, this
    /// node's archive has a gap there.
    pub lines: Vec<AuditLine>,
    /// Whether more lines follow.
    pub more: bool,
}

/// The current head of the audit chain: `GET /v1/audit/head`. Record it to detect later changes to
/// any entry up to this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct AuditHead {
    /// The number of entries in the chain.
    pub count: u64,
    /// The index of the last entry, or 0 if there is none.
    pub index: u64,
    /// The head hash.
    pub head: String,
}

impl Audit {
    /// Returns the current head of the chain.
    pub fn stands(&self) -> AuditHead {
        let index = self.recent.last().map_or(0, |link| link.index);
        AuditHead { count: self.count, index, head: self.head.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_changed_byte_changes_every_later_head() {
        let mut a = Audit::default();
        let mut b = Audit::default();
        a.chain(1, 1, b"{}");
        b.chain(1, 1, b"{ }");
        a.chain(2, 1, b"x");
        b.chain(2, 1, b"x");
        assert_ne!(a.head, b.head);
        assert_eq!(a.count, 2);
    }

    #[test]
    fn changing_any_hashed_field_invalidates_an_audit_line() {
        for data in [&b"{\"format\":1}"[..], b"\xff\xfe\x00"] {
            let mut audit = Audit::default();
            let before = audit.head.clone();
            audit.chain(7, 2, data);
            let data = Bytes::copy_from_slice(data);
            let record = AuditRecord { index: 7, term: 2, before, head: audit.head, data };
            let line = record.line();
            assert!(line.is_sound());
            assert!(!AuditLine { index: 8, ..line.clone() }.is_sound());
            assert!(!AuditLine { term: 3, ..line.clone() }.is_sound());
            assert!(!AuditLine { before: "0".repeat(63) + "1", ..line.clone() }.is_sound());
            let changed =
                |text: &Option<String>| text.as_ref().map(|text| text.replacen('f', "e", 1));
            let entry = changed(&line.entry);
            let bytes = changed(&line.bytes);
            assert!(!AuditLine { entry, bytes, ..line }.is_sound());
        }
    }

    #[test]
    fn state_retains_only_the_latest_links() {
        let mut audit = Audit::default();
        for index in 1..=40 {
            audit.chain(index, 1, b"x");
        }
        assert_eq!(audit.recent.len(), AUDIT_LINKS);
        assert_eq!(audit.recent.last().map(|link| link.index), Some(40));
    }
}
