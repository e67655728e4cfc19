//! What was fenced, by group: on the disk before anybody hears that it has stopped. And the processes that ran on this disk: the
//! directory is locked, so that whoever runs knows that those before it have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::domain::{Epoch, GroupName};
use biplane_kernel::lease::Run;
use rustix::fs::{FlockOperation, flock};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::limits::{KEPT_BYTES, RUNS_KEPT};

/// Its name in the agent's directory.
const NAME: &str = "fenced.json";

/// Why it cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum KeptError {
    /// The file or its directory.
    #[error("{}: {why}", file.display())]
    File {
        /// Which.
        file: PathBuf,
        /// Why.
        why: std::io::Error,
    },
    /// Another agent has it, or another gateway.
    #[error("{}: another process runs on this directory: give each its own `data_dir`", dir.display())]
    Taken {
        /// Which directory.
        dir: PathBuf,
    },
    /// It holds something else.
    #[error("{}: {why}, then remove the file", file.display())]
    Unreadable {
        /// Which.
        file: PathBuf,
        /// Why, and what to see to.
        why: String,
    },
}

/// What the file holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Held {
    /// Up to which epoch each group was fenced.
    #[serde(default)]
    fenced: BTreeMap<GroupName, Epoch>,
    /// The processes that ran here and for which nobody has answered yet; the newest is the one that runs.
    #[serde(default)]
    runs: Vec<Run>,
}

/// The file, locked, and what it holds.
#[derive(Debug)]
pub struct Kept {
    dir: PathBuf,
    lock: File,
    held: Held,
}

impl Drop for Kept {
    /// Closing the file is not enough: a child shares the lock between its `fork` and its `exec`.
    fn drop(&mut self) {
        let _ = flock(&self.lock, FlockOperation::Unlock);
    }
}

impl Kept {
    /// Reads it; nothing where there is none yet.
    ///
    /// # Errors
    /// When the directory cannot be made, or the file not be read.
    pub fn open(dir: &Path) -> Result<Self, KeptError> {
        let fault = |file: &Path| {
            let file = file.to_owned();
            move |why| KeptError::File { file, why }
        };
        std::fs::create_dir_all(dir).map_err(fault(dir))?;
        let lock = File::open(dir).map_err(fault(dir))?;
        flock(&lock, FlockOperation::NonBlockingLockExclusive)
            .map_err(|_| KeptError::Taken { dir: dir.to_owned() })?;
        let file = dir.join(NAME);
        let next = "it is unknown which epochs were fenced: make sure that no service of its groups runs here";
        let held = read(&file, next)?.unwrap_or_default();
        Ok(Self { dir: dir.to_owned(), lock, held })
    }

    /// What was fenced of a group.
    pub fn fenced(&self, group: &GroupName) -> Option<Epoch> {
        self.held.fenced.get(group).copied()
    }

    /// This process runs here from now on. Those before it have ended; nobody has answered for them yet.
    ///
    /// # Errors
    /// When the disk does not have it.
    pub fn begin(&mut self, run: Run) -> Result<BTreeSet<Run>, KeptError> {
        let before: BTreeSet<Run> = self.held.runs.iter().copied().collect();
        self.change(|held| {
            // Of too many the oldest stay: one of them may have held something, and the others only tried to start.
            held.runs.truncate(RUNS_KEPT - 1);
            held.runs.push(run);
        })?;
        Ok(before)
    }

    /// The controllers know that these have ended.
    ///
    /// # Errors
    /// When the disk does not have it: they are told once more by the next process, which does no harm.
    pub fn answered(&mut self, runs: &BTreeSet<Run>) -> Result<(), KeptError> {
        self.change(|held| held.runs.retain(|run| !runs.contains(run)))
    }

    /// Writes that nothing up to this epoch is held again. When it returns, the disk has it.
    ///
    /// # Errors
    /// When it does not.
    pub fn keep(&mut self, group: &GroupName, epoch: Epoch) -> Result<(), KeptError> {
        if self.fenced(group).is_some_and(|known| known >= epoch) {
            return Ok(());
        }
        self.change(|held| {
            held.fenced.insert(group.clone(), epoch);
        })
    }

    fn change(&mut self, how: impl FnOnce(&mut Held)) -> Result<(), KeptError> {
        let before = self.held.clone();
        how(&mut self.held);
        let written = self.write();
        if written.is_err() {
            // It is not known what the disk has: the next one writes all of it again.
            self.held = before;
        }
        written
    }

    fn write(&self) -> Result<(), KeptError> {
        put(&self.dir, NAME, &self.held)
    }
}

/// What a file holds; nothing where there is none.
///
/// # Errors
/// When it cannot be read; `next` says what is not known then, and what to see to.
pub(super) fn read<T: DeserializeOwned>(file: &Path, next: &str) -> Result<Option<T>, KeptError> {
    let fault = |why| KeptError::File { file: file.to_owned(), why };
    match File::open(file) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(fault(error)),
        Ok(opened) => {
            let mut text = String::new();
            opened.take(KEPT_BYTES).read_to_string(&mut text).map_err(fault)?;
            serde_json::from_str(&text).map(Some).map_err(|why| KeptError::Unreadable {
                file: file.to_owned(),
                why: format!("{why}; {next}"),
            })
        }
    }
}

/// Writes a file anew. When it returns, the disk has it.
///
/// # Errors
/// When it does not: then the file holds what it held, or this.
pub(super) fn put<T: Serialize>(dir: &Path, name: &str, held: &T) -> Result<(), KeptError> {
    let (file, new) = (dir.join(name), dir.join(format!("{name}.new")));
    let written = || {
        let bytes = serde_json::to_vec(held)?;
        let mut options = OpenOptions::new();
        let mut to = options.write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        to.write_all(&bytes)?;
        to.sync_all()?;
        std::fs::rename(&new, &file)?;
        File::open(dir)?.sync_all()
    };
    written().map_err(|why| KeptError::File { file: file.clone(), why })
}
