//! The files in the engine's own directory, for the guard and for the agent's next process.

use std::path::PathBuf;

use biplane_model::Fork;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Result, files};
use crate::engine::EngineError;

/// A fact that is true while a file of its name exists.
#[derive(Clone, Copy, Debug)]
pub(super) enum Flag {
    /// The activation of the standby has begun, so a fence must not spare it.
    Promoting,
    /// Every process of the server has applied our `synchronous_standby_names`.
    Synchronous,
    /// The server is a primary, or was one when it stopped. A systemd unit can test for this file.
    Closed,
    /// The standby was restored from a backup, and has not streamed since. The archive may have a
    /// gap, so the next copy comes from the primary.
    Restored,
}

/// A value that is stored as JSON.
pub(super) trait Record: Serialize + DeserializeOwned {
    const FILE: &str;
}

/// The result of the last comparison with a primary.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Comparison {
    pub(super) fork: Fork,
    /// A digest of both servers' states. While it stays the same, nothing is counted again.
    pub(super) basis: String,
    pub(super) remedy: Remedy,
    /// Whether the server still has transactions that it may not discard yet.
    pub(super) waits: bool,
}

impl Record for Comparison {
    const FILE: &str = "fork.json";
}

/// The work that a stopped server needs before it can follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Remedy {
    Nothing,
    Rewind,
    Copy,
    /// A copy, after the data directory was renamed to this path.
    SetAside(PathBuf),
}

/// A rewind or copy that has begun. While this record exists, the data is incomplete.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Rejoin {
    pub(super) stage: Stage,
    /// Where the old data directory is kept.
    pub(super) aside: Option<PathBuf>,
    /// Whether it is kept only until the new one is consistent.
    #[serde(default)]
    pub(super) discards_aside: bool,
    /// The command with which a restored backup gets its WAL, if the program `restore` has set one.
    #[serde(default)]
    pub(super) restore_command: Option<String>,
    /// The target of `pg_wal`, if that is a symbolic link.
    pub(super) wal_dir: Option<PathBuf>,
    /// The directories of the tablespaces.
    pub(super) tablespaces: Vec<PathBuf>,
}

impl Record for Rejoin {
    const FILE: &str = "rejoin.json";
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Stage {
    Rewinding,
    /// The files are in place, but the server has not reached a consistent state.
    Rewound,
    Copying,
    /// Like `Rewound`, after a copy.
    Copied,
}

/// The engine's own directory.
#[derive(Debug)]
pub(super) struct Records {
    directory: PathBuf,
}

impl Records {
    pub(super) const fn new(directory: PathBuf) -> Self {
        Self { directory }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    fn flag_path(&self, flag: Flag) -> PathBuf {
        self.path(match flag {
            Flag::Promoting => "promoting",
            Flag::Synchronous => "synchronous",
            Flag::Closed => "closed",
            Flag::Restored => "restored",
        })
    }

    pub(super) fn is_set(&self, flag: Flag) -> Result<bool> {
        files::exists(&self.flag_path(flag))
    }

    pub(super) fn set(&self, flag: Flag) -> Result<()> {
        files::write_own(&self.flag_path(flag), b"")
    }

    pub(super) fn clear(&self, flag: Flag) -> Result<()> {
        files::remove(&self.flag_path(flag))
    }

    pub(super) fn load<T: Record>(&self) -> Result<Option<T>> {
        let path = self.path(T::FILE);
        let parsed = files::read(&path)?.map(|bytes| serde_json::from_slice(&bytes)).transpose();
        parsed.map_err(|error| {
            EngineError(format!(
                "{} is damaged ({error}): delete it. If a rewind or copy was in progress, also \
                 empty PostgreSQL's data directory",
                path.display()
            ))
        })
    }

    pub(super) fn store<T: Record>(&self, record: &T) -> Result<()> {
        let path = self.path(T::FILE);
        let bytes = serde_json::to_vec(record).map_err(std::io::Error::from);
        let bytes = bytes.map_err(files::cannot("write", &path))?;
        if files::read(&path)?.as_ref() == Some(&bytes) {
            return Ok(());
        }
        files::write_own(&path, &bytes)
    }

    pub(super) fn forget<T: Record>(&self) -> Result<()> {
        files::remove(&self.path(T::FILE))
    }
}
