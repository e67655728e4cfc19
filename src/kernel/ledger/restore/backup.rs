//! The backup file: one line of JSON, the packed state, and the SHA-256 of both.

use biplane_model::{JsonError, Lineage, MemberName, WallTime, read_json};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::ledger::{Ledger, RULESET};

/// The backup format that this version writes, which is also the newest that it reads.
const FORMAT: u32 = 1;
/// The prefix of every backup format.
const MAGIC: &[u8] = b"{\"biplane_backup\":";

/// The first line of a backup, which operators can read with `head -1`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The format of the file.
    pub biplane_backup: u32,
    /// The cluster's name.
    pub cluster: MemberName,
    /// The cluster's lineage, which identifies its history of restores.
    pub lineage: Lineage,
    /// The generation of the cluster's epochs.
    pub generation: u32,
    /// The index of the last log entry in the state.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The ruleset in force.
    pub ruleset: u32,
    /// The time at which the backup was made.
    pub made_at: WallTime,
    /// The head of the audit chain.
    pub audit_head: String,
    /// The Biplane version that made the backup.
    pub version: String,
}

#[derive(Deserialize)]
struct Versions {
    biplane_backup: u32,
    #[serde(default)]
    ruleset: u32,
}

/// The reason a backup file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    /// The file is not a backup.
    #[error("it is not a Biplane backup")]
    NoBackup,
    /// The file is truncated or corrupt.
    #[error("it is incomplete or damaged: {0}")]
    Damaged(String),
    /// This version does not support the backup's format or ruleset.
    #[error("it has {0} {1}, which needs a newer version of Biplane")]
    Newer(&'static str, u32),
}

/// The contents of a backup file: the state of a configured cluster. It includes the hashes of
/// tokens, but no keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    pub header: BackupHeader,
    pub ledger: Ledger,
}

impl Backup {
    /// Creates a backup of `ledger`, or returns `None` if the cluster has no configuration yet.
    pub fn of(ledger: Ledger, made_at: WallTime) -> Option<Self> {
        let header = BackupHeader {
            biplane_backup: FORMAT,
            cluster: ledger.config()?.name.clone(),
            lineage: ledger.lineage(),
            generation: ledger.generation(),
            index: ledger.index(),
            term: ledger.term(),
            ruleset: ledger.ruleset(),
            made_at,
            audit_head: ledger.audit().head.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        };
        Some(Self { header, ledger })
    }

    /// Returns whether `bytes` start like a backup.
    pub fn begins(bytes: &[u8]) -> bool {
        bytes.starts_with(MAGIC)
    }

    /// Returns the contents of the backup file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = serde_json::to_vec(&self.header).expect("text and numbers: all JSON");
        bytes.push(b'\n');
        bytes.extend(self.ledger.pack());
        bytes.extend(Sha256::digest(&bytes));
        bytes
    }

    /// Reads and verifies the output of [`Self::to_bytes`].
    ///
    /// # Errors
    /// If the bytes are not a backup, are damaged, or need a newer version.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, BackupError> {
        if !Self::begins(bytes) {
            return Err(BackupError::NoBackup);
        }
        let damaged = |why: &str| BackupError::Damaged(why.to_owned());
        let summed = bytes.split_last_chunk::<32>();
        let summed = summed.filter(|(body, sum)| Sha256::digest(body)[..] == sum[..]);
        let (body, _) = summed.ok_or_else(|| damaged("its checksum does not match"))?;
        let end = body.iter().position(|byte| *byte == b'\n').ok_or(BackupError::NoBackup)?;
        let line = &body[..end];
        let packed = &body[end + 1..];
        let unreadable = |error: JsonError| BackupError::Damaged(error.to_string());
        let Versions { biplane_backup, ruleset } = read_json(line).map_err(unreadable)?;
        if biplane_backup > FORMAT {
            return Err(BackupError::Newer("format", biplane_backup));
        }
        if ruleset > RULESET {
            return Err(BackupError::Newer("ruleset", ruleset));
        }
        let header: BackupHeader = read_json(line).map_err(unreadable)?;
        let ledger = Ledger::from_bytes(packed).map_err(|error| damaged(&error.to_string()))?;
        let biplane_backup = header.biplane_backup;
        let version = header.version.clone();
        let read = Self::of(ledger, header.made_at).map(|read| Self {
            header: BackupHeader { biplane_backup, version, ..read.header },
            ..read
        });
        read.filter(|read| read.header == header)
            .ok_or_else(|| damaged("its first line describes another state"))
    }
}
