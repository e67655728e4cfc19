//! The files of one database, in `databases/GROUP` of the agent's data directory.
//!
//! | file | written by | content |
//! |---|---|---|
//! | `adopted` | the agent, durably | nothing. Until it exists, the server is never changed |
//! | `entry.json` | the agent, durably | the last entry of the lease table |
//! | `interrupted` | the agent or its guard, durably | nothing. It exists if a fence has stopped the server during its maintenance |
//! | `engine/` | the engine | its own files |

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use biplane_kernel::lease::LeaseEntry;
use biplane_model::GroupName;

use super::kept::{AgentStoreError, put, read};

const ADOPTED: &str = "adopted";
const INTERRUPTED: &str = "interrupted";
const ENTRY: &str = "entry.json";

/// The directory of one database.
#[derive(Clone, Debug)]
pub struct DatabaseFiles {
    dir: PathBuf,
}

impl DatabaseFiles {
    /// Names the files, and creates nothing.
    pub fn new(data_dir: &Path, group: &GroupName) -> Self {
        Self { dir: directory_of(data_dir, group) }
    }

    /// Creates the directories.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn create(&self) -> Result<(), AgentStoreError> {
        let dir = self.engine_dir();
        std::fs::create_dir_all(&dir).map_err(|why| AgentStoreError::File { file: dir, why })
    }

    pub fn engine_dir(&self) -> PathBuf {
        self.dir.join("engine")
    }

    /// Returns whether the database has been adopted. If that cannot be found out, it has: a fence
    /// must not be skipped because of a faulty disk.
    pub fn is_adopted(&self) -> bool {
        self.dir.join(ADOPTED).try_exists().unwrap_or(true)
    }

    /// Durably records that the database has been adopted.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn adopt(&self) -> Result<(), AgentStoreError> {
        let file = self.dir.join(ADOPTED);
        let written = std::fs::File::create(&file).and_then(|marker| marker.sync_all());
        // The directories up to the data directory may be new as well.
        let sync = |dir| std::fs::File::open(dir)?.sync_all();
        let written = written.and_then(|()| self.dir.ancestors().take(3).try_for_each(sync));
        written.map_err(|why| AgentStoreError::File { file, why })
    }

    /// Removes the record of adoption, so that the server is left alone until it is adopted again.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn forget_adoption(&self) -> io::Result<()> {
        remove_if_present(&self.dir.join(ADOPTED))
    }

    /// Returns whether a fence has stopped the server during its maintenance, and not its administrator.
    pub fn is_interrupted(&self) -> bool {
        self.dir.join(INTERRUPTED).exists()
    }

    /// Records the answer of `is_interrupted`.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn set_interrupted(&self, is_interrupted: bool) -> io::Result<()> {
        let file = self.dir.join(INTERRUPTED);
        if is_interrupted {
            std::fs::File::create(file)?.sync_all()
        } else {
            remove_if_present(&file)
        }
    }

    /// Reads the last entry of the lease table.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn entry(&self) -> Result<Option<LeaseEntry>, AgentStoreError> {
        read(&self.dir.join(ENTRY), "if the controllers do not replace it")
    }

    /// Durably replaces the entry.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn store_entry(&self, entry: &LeaseEntry) -> Result<(), AgentStoreError> {
        put(&self.dir, ENTRY, entry)
    }
}

pub(super) fn directory_of(data_dir: &Path, group: &GroupName) -> PathBuf {
    data_dir.join("databases").join(group.as_str())
}

pub(super) fn remove_if_present(file: &Path) -> io::Result<()> {
    match std::fs::remove_file(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
