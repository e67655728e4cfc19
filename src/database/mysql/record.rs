//! The facts that the engine keeps across restarts of the server and of the agent.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self};
use std::path::{Path, PathBuf};

use biplane_files::write_through;
use biplane_model::Fork;
use serde::{Deserialize, Serialize};

use super::binlog::Binlog;
use super::gtid::GtidSet;
use crate::engine::EngineError;

/// The content of `mysql.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// The server's data directory, once a process on this host was seen to use it.
    pub(super) data_dir: Option<PathBuf>,
    /// Whether the server was last seen as a standby.
    pub(super) is_standby: bool,
    /// Whether `activate` has begun since the last `follow`.
    pub(super) is_promoting: bool,
    /// The id of the last process that was seen to accept writes.
    pub(super) writer: Option<i32>,
    pub(super) source: Option<Source>,
    /// The binary log, if it is known to have every write of a server that was last no replica.
    pub(super) binlog: Option<Binlog>,
    /// The result of the last comparison with the primary.
    pub(super) fork: Option<Fork>,
    pub(super) phase: Phase,
    /// The options for TLS that the server's last channel had, which a promotion removes.
    pub(super) tls: BTreeMap<String, String>,
}

impl Record {
    /// Returns whether the server is known to accept no writes, without asking it.
    pub(super) const fn is_read_only(&self) -> bool {
        !self.is_promoting && (self.is_standby || matches!(self.phase, Phase::Cloning { .. }))
    }
}

/// The server that a standby follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Source {
    pub(super) uuid: String,
    /// The transactions of other servers that it was seen to have.
    pub(super) inherited: GtidSet,
}

/// The progress of a rejoin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    /// No rejoin is in progress.
    #[default]
    Settled,
    /// The server waits for permission to discard its fork.
    Forked { note: String },
    /// The server's data may be incomplete. `previous` identifies the last copy before this one.
    Cloning { previous: String },
}

/// The file with the record. The agent and its guard share it, so it is read for each use.
#[derive(Debug)]
pub(super) struct RecordFile(PathBuf);

impl RecordFile {
    pub(super) fn new(directory: &Path) -> Self {
        Self(directory.join("mysql.json"))
    }

    pub(super) fn read(&self) -> Result<Record, EngineError> {
        match fs::read(&self.0) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| {
                let advice = "delete it, unless the server was being cloned";
                EngineError(format!("{} is damaged ({error}): {advice}", self.0.display()))
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Record::default()),
            Err(error) => Err(EngineError(format!("cannot read {}: {error}", self.0.display()))),
        }
    }

    /// Changes the record durably, and returns it. A change without effect writes nothing.
    pub(super) fn update(&self, change: impl Fn(&mut Record)) -> Result<Record, EngineError> {
        let mut record = self.read()?;
        let before = record.clone();
        change(&mut record);
        if record == before {
            return Ok(record);
        }
        let failed = |error| EngineError(format!("cannot write {}: {error}", self.0.display()));
        let lock = File::create(self.0.with_extension("lock")).map_err(failed)?;
        lock.lock().map_err(failed)?;
        let mut record = self.read()?;
        change(&mut record);
        self.replace(&record).map_err(failed)?;
        Ok(record)
    }

    fn replace(&self, record: &Record) -> io::Result<()> {
        write_through(&self.0, &self.0.with_extension("new"), &serde_json::to_vec(record)?)
    }
}
