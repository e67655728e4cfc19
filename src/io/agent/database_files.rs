//! The files of one database, in `databases/GROUP` of the agent's data directory.
//!
//! | file | written by | content |
//! |---|---|---|
//! | `adopted` | the agent, durably | nothing. Until it exists, the server is never changed |
//! | `entry.json` | the agent, durably | the last entry of the lease table |
//! | `lease.json` | the agent | the lease of a server that may accept writes |
//! | `fenced-lease.json` | the guard | a copy of the last `lease.json` for which it has fenced |
//! | `fence.lock` | | locked while the guard fences |
//! | `interrupted` | either, durably | nothing. It exists if a fence has stopped the server during its maintenance |
//! | `engine/` | the engine | its own files |
//!
//! Each file with content has one writer, so the guard cannot remove a lease that the agent has just renewed.

use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use biplane_files::write_through;
use biplane_kernel::lease::{LeaseEntry, LeaseRecord};
use biplane_model::GroupName;
use serde::{Deserialize, Serialize};

use super::kept::{AgentStoreError, put, read};
use super::lock::FileLock;
use super::process;

const ADOPTED: &str = "adopted";
const INTERRUPTED: &str = "interrupted";
const ENTRY: &str = "entry.json";
const LEASE: &str = "lease.json";
const FENCED_LEASE: &str = "fenced-lease.json";
const FENCE_LOCK: &str = "fence.lock";

/// The size to which `lease.json` is padded, so that it can be overwritten on a full disk.
const LEASE_BYTES: usize = 2_048;

/// The content of `lease.json`.
#[derive(Serialize, Deserialize)]
struct LeaseFile {
    /// The host's boot ID. The record's times count from that boot.
    boot: String,
    record: LeaseRecord,
}

/// A stored lease for which the guard has not fenced.
#[derive(Clone, Debug)]
pub struct StoredLease {
    /// `None` if the file is damaged or from another boot. The lease then counts as ended.
    pub record: Option<LeaseRecord>,
    bytes: Vec<u8>,
}

/// The directory of one database.
#[derive(Clone, Debug)]
pub struct DatabaseFiles {
    dir: PathBuf,
    boot: String,
}

impl DatabaseFiles {
    /// Names the files, and creates nothing.
    pub fn new(data_dir: &Path, group: &GroupName) -> Self {
        Self { dir: data_dir.join("databases").join(group.as_str()), boot: process::boot() }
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

    /// Reads the stored lease. Returns `None` if there is none, or the guard has fenced for it.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn lease(&self) -> io::Result<Option<StoredLease>> {
        let bytes = match std::fs::read(self.dir.join(LEASE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        if std::fs::read(self.dir.join(FENCED_LEASE)).is_ok_and(|fenced| fenced == bytes) {
            return Ok(None);
        }
        let file = serde_json::from_slice::<LeaseFile>(&bytes).ok();
        let record = file.filter(|file| file.boot == self.boot).map(|file| file.record);
        Ok(Some(StoredLease { record, bytes }))
    }

    /// Atomically replaces the lease. It is not synced, because it means nothing after a reboot.
    ///
    /// # Errors
    /// Fails on an I/O error. The file then has its old content.
    pub fn store_lease(&self, record: &LeaseRecord) -> io::Result<()> {
        let content = LeaseFile { boot: self.boot.clone(), record: record.clone() };
        let new = self.dir.join(format!("{LEASE}.new"));
        let mut bytes = serde_json::to_vec(&content)?;
        bytes.resize(bytes.len().max(LEASE_BYTES), b' ');
        match std::fs::write(&new, &bytes) {
            // A full disk must not stop the primary. If the guard reads a mix of both contents, it
            // reads the file again before it fences.
            Err(error) if error.kind() == ErrorKind::StorageFull => {
                let file = std::fs::File::options().write(true).open(self.dir.join(LEASE));
                match file {
                    Ok(mut file) => file.write_all(&bytes),
                    Err(_) => write_through(&self.dir.join(LEASE), &new, &bytes),
                }
            }
            written => written.and_then(|()| std::fs::rename(new, self.dir.join(LEASE))),
        }
    }

    /// Removes the lease, because the agent has stopped all writes.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn remove_lease(&self) -> io::Result<()> {
        remove_if_present(&self.dir.join(LEASE))
    }

    /// Records that the guard has stopped all writes under this lease.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn note_fenced(&self, lease: &StoredLease) -> io::Result<()> {
        std::fs::write(self.dir.join(FENCED_LEASE), &lease.bytes)
    }

    /// Takes the lock under which the guard fences. Returns `None` if another process has it.
    ///
    /// # Errors
    /// Fails if the file cannot be opened or locked.
    pub fn lock_fence(&self) -> io::Result<Option<FileLock>> {
        FileLock::try_take(&self.dir.join(FENCE_LOCK))
    }
}

fn remove_if_present(file: &Path) -> io::Result<()> {
    match std::fs::remove_file(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
