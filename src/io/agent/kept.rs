//! The agent's durable state: the fenced epoch of each group, and the agent processes that have
//! used this directory.
//!
//! An epoch is written before the agent reports that the service has stopped. The directory is
//! locked, so the running process knows that its predecessors have exited.
//!
//! A group's fenced epoch is the highest epoch at which this agent may never hold its lease again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use biplane_files::write_through;
use biplane_kernel::lease::Run;
use biplane_model::{Epoch, GroupName};
use rustix::fs::{FlockOperation, flock};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::limits::{RUNS_KEPT, STATE_FILE_BYTES};

/// The file name in the agent's data directory.
const NAME: &str = "fenced.json";

/// An error while reading or writing the agent's state files.
#[derive(Debug, thiserror::Error)]
pub enum AgentStoreError {
    /// An I/O error on a file or its directory.
    #[error("{}: {why}", file.display())]
    File { file: PathBuf, why: std::io::Error },
    /// Another agent or gateway has locked the directory.
    #[error("{}: another process runs on this directory: give each its own `data_dir`", dir.display())]
    Taken { dir: PathBuf },
    /// The file's content is invalid.
    #[error("{}: {why}, then remove the file", file.display())]
    Unreadable {
        file: PathBuf,
        /// The parse error, and what the operator must check.
        why: String,
    },
}

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FenceFile {
    /// The epoch up to which each group was fenced.
    #[serde(default)]
    fenced: BTreeMap<GroupName, Epoch>,
    /// The processes that have used this directory and whose exit no controller has acknowledged.
    /// The last one is the running process.
    #[serde(default)]
    runs: Vec<Run>,
}

/// The file of fenced epochs and its content, with the lock on its directory.
#[derive(Debug)]
pub struct FenceStore {
    dir: PathBuf,
    lock: File,
    content: FenceFile,
}

impl Drop for FenceStore {
    /// Unlocks explicitly. Closing the file is not enough, because a child shares the lock between
    /// its `fork` and its `exec`.
    fn drop(&mut self) {
        let _ = flock(&self.lock, FlockOperation::Unlock);
    }
}

impl FenceStore {
    /// Locks `dir` and reads the file, which is treated as empty if it does not exist.
    ///
    /// # Errors
    /// Fails if the directory cannot be created or locked, or the file cannot be read.
    pub fn open(dir: &Path) -> Result<Self, AgentStoreError> {
        let fault = |file: &Path| {
            let file = file.to_owned();
            move |why| AgentStoreError::File { file, why }
        };
        std::fs::create_dir_all(dir).map_err(fault(dir))?;
        let lock = File::open(dir).map_err(fault(dir))?;
        flock(&lock, FlockOperation::NonBlockingLockExclusive)
            .map_err(|_| AgentStoreError::Taken { dir: dir.to_owned() })?;
        Ok(Self { dir: dir.to_owned(), lock, content: Self::content_in(dir)? })
    }

    /// Reads the file without locking or creating `dir`, so its process may be running.
    ///
    /// # Errors
    /// Fails if `open` could not read the file.
    pub fn check(dir: &Path) -> Result<(), AgentStoreError> {
        Self::content_in(dir).map(drop)
    }

    fn content_in(dir: &Path) -> Result<FenceFile, AgentStoreError> {
        let next = "it is unknown which epochs were fenced: make sure that no service of its groups runs here";
        Ok(read(&dir.join(NAME), next)?.unwrap_or_default())
    }

    /// Returns the epoch up to which a group was fenced.
    pub fn fenced(&self, group: &GroupName) -> Option<Epoch> {
        self.content.fenced.get(group).copied()
    }

    /// Records that this process uses the directory. Returns the earlier processes, which have
    /// exited but whose exit no controller has acknowledged.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn begin(&mut self, run: Run) -> Result<BTreeSet<Run>, AgentStoreError> {
        let before: BTreeSet<Run> = self.content.runs.iter().copied().collect();
        self.change(|held| {
            // At the limit, retain the oldest: one of them may have held a lease, while the later
            // ones only tried to start.
            held.runs.truncate(RUNS_KEPT - 1);
            held.runs.push(run);
        })?;
        Ok(before)
    }

    /// Forgets `runs`, whose exit the controllers have acknowledged.
    ///
    /// # Errors
    /// Fails if the file cannot be written. The next process then reports them again, which is
    /// harmless.
    pub fn answered(&mut self, runs: &BTreeSet<Run>) -> Result<(), AgentStoreError> {
        self.change(|held| held.runs.retain(|run| !runs.contains(run)))
    }

    /// Durably records that no lease up to this epoch may be held again.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn keep(&mut self, group: &GroupName, epoch: Epoch) -> Result<(), AgentStoreError> {
        if self.fenced(group).is_some_and(|known| known >= epoch) {
            return Ok(());
        }
        self.change(|held| {
            held.fenced.insert(group.clone(), epoch);
        })
    }

    fn change(&mut self, how: impl FnOnce(&mut FenceFile)) -> Result<(), AgentStoreError> {
        let before = self.content.clone();
        how(&mut self.content);
        let written = self.write();
        if written.is_err() {
            // The content on disk is unknown. The next change writes the whole file again.
            self.content = before;
        }
        written
    }

    fn write(&self) -> Result<(), AgentStoreError> {
        put(&self.dir, NAME, &self.content)
    }
}

/// Reads a JSON file. Returns `None` if it does not exist.
///
/// # Errors
/// Fails if the file cannot be read or parsed. `next` is appended to a parse error, and says what
/// is then unknown and what the operator must check.
pub(super) fn read<T: DeserializeOwned>(
    file: &Path,
    next: &str,
) -> Result<Option<T>, AgentStoreError> {
    let fault = |why| AgentStoreError::File { file: file.to_owned(), why };
    match File::open(file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(fault(error)),
        Ok(opened) => {
            let mut text = String::new();
            opened.take(STATE_FILE_BYTES).read_to_string(&mut text).map_err(fault)?;
            serde_json::from_str(&text).map(Some).map_err(|why| AgentStoreError::Unreadable {
                file: file.to_owned(),
                why: format!("{why}; {next}"),
            })
        }
    }
}

/// Replaces a JSON file atomically and durably.
///
/// # Errors
/// Fails on an I/O error. The file then has either its old content or the new one.
pub(super) fn put<T: Serialize>(dir: &Path, name: &str, held: &T) -> Result<(), AgentStoreError> {
    let file = dir.join(name);
    let new = dir.join(format!("{name}.new"));
    let written = || write_through(&file, &new, &serde_json::to_vec(held)?);
    written().map_err(|why| AgentStoreError::File { file: file.clone(), why })
}
