//! The backup file: one line of JSON, the packed state, and the SHA-256 of both.

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::domain::{Lineage, MemberName, WallTime, read_json};
use crate::ledger::{Ledger, RULESET};

/// The format that this version writes, and the newest that it reads.
const FORMAT: u32 = 1;
/// What every format begins with.
const MAGIC: &[u8] = b"{\"biplane_backup\":";

/// The first line of a backup. People can read it with `head -1`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The format of the file.
    pub biplane_backup: u32,
    /// The cluster's name.
    pub cluster: MemberName,
    /// Its lineage.
    pub lineage: Lineage,
    /// The generation of its epochs.
    pub generation: u32,
    /// The last log entry in the state.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The ruleset in force.
    pub ruleset: u32,
    /// When the backup was made.
    pub made_at: WallTime,
    /// The head of the audit chain.
    pub audit_head: String,
    /// The version of the program that made it.
    pub version: String,
}

#[derive(Deserialize)]
struct Versions {
    biplane_backup: u32,
    #[serde(default)]
    ruleset: u32,
}

/// Why bytes are not a usable backup.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackupError {
    /// It is another kind of file.
    #[error("it is not a Biplane backup")]
    NoBackup,
    /// It was cut short or changed.
    #[error("it is incomplete or damaged: {0}")]
    Damaged(String),
    /// This version does not know its format or its ruleset.
    #[error("it has {0} {1}, which needs a newer version of Biplane")]
    Newer(&'static str, u32),
}

/// The state of a configured cluster, as a file holds it. It has the hashes of tokens, but no key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// What it is.
    pub header: BackupHeader,
    /// The state.
    pub ledger: Ledger,
}

impl Backup {
    /// A backup of this state; none of a cluster that has no configuration yet.
    pub fn of(ledger: Ledger, made_at: WallTime) -> Option<Self> {
        let header = BackupHeader {
            biplane_backup: FORMAT,
            cluster: ledger.config()?.name.clone(),
            lineage: super::reads::lineage_of(&ledger),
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

    /// Whether these are the first bytes of a backup.
    pub fn begins(bytes: &[u8]) -> bool {
        bytes.starts_with(MAGIC)
    }

    /// The bytes of the file.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = serde_json::to_vec(&self.header).expect("text and numbers: all JSON");
        bytes.push(b'\n');
        bytes.extend(self.ledger.pack());
        bytes.extend(Sha256::digest(&bytes));
        bytes
    }

    /// Reads and verifies what [`Self::to_bytes`] wrote.
    ///
    /// # Errors
    /// It is no backup, is damaged, or needs a newer version.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, BackupError> {
        if !Self::begins(bytes) {
            return Err(BackupError::NoBackup);
        }
        let damaged = |why: &str| BackupError::Damaged(why.to_owned());
        let summed = bytes.split_last_chunk::<32>();
        let summed = summed.filter(|(body, sum)| Sha256::digest(body)[..] == sum[..]);
        let (body, _) = summed.ok_or_else(|| damaged("its checksum does not match"))?;
        let end = body.iter().position(|byte| *byte == b'\n').ok_or(BackupError::NoBackup)?;
        let (line, packed) = (&body[..end], &body[end + 1..]);
        let Versions { biplane_backup, ruleset } = read_json(line).map_err(BackupError::Damaged)?;
        if biplane_backup > FORMAT {
            return Err(BackupError::Newer("format", biplane_backup));
        }
        if ruleset > RULESET {
            return Err(BackupError::Newer("ruleset", ruleset));
        }
        let header: BackupHeader = read_json(line).map_err(BackupError::Damaged)?;
        let ledger = Ledger::from_bytes(packed).map_err(|error| damaged(&error.to_string()))?;
        let (biplane_backup, version) = (header.biplane_backup, header.version.clone());
        let read = Self::of(ledger, header.made_at).map(|read| Self {
            header: BackupHeader { biplane_backup, version, ..read.header },
            ..read
        });
        read.filter(|read| read.header == header)
            .ok_or_else(|| damaged("its first line describes another state"))
    }
}
