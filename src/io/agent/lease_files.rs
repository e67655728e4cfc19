//! The stored lease of one group, in `databases/GROUP` of the agent's data directory, whether or not it has a database.
//!
//! | file | written by | content |
//! |---|---|---|
//! | `lease.json` | the agent | the lease of a service that may be running |
//! | `fenced-lease.json` | the guard | a copy of the last `lease.json` for which it has fenced |
//! | `fence.lock` | | locked while the guard fences |
//!
//! Each file with content has one writer, so the guard cannot remove a lease that the agent has just renewed.

use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use biplane_files::write_through;
use biplane_kernel::lease::LeaseRecord;
use biplane_model::GroupName;
use serde::{Deserialize, Serialize};

use super::database_files::{directory_of, remove_if_present};
use super::kept::AgentStoreError;
use super::lock::FileLock;
use super::process;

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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredLease {
    /// `None` if the file is damaged or from another boot. The lease then counts as ended.
    pub record: Option<LeaseRecord>,
    bytes: Vec<u8>,
}

#[derive(Clone, Debug)]
pub struct LeaseFiles {
    dir: PathBuf,
    boot: String,
}

impl LeaseFiles {
    /// Names the files, and creates nothing.
    pub fn new(data_dir: &Path, group: &GroupName) -> Self {
        Self { dir: directory_of(data_dir, group), boot: process::boot() }
    }

    pub fn directory(&self) -> &Path {
        &self.dir
    }

    /// Creates the directory.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn create(&self) -> Result<(), AgentStoreError> {
        std::fs::create_dir_all(&self.dir)
            .map_err(|why| AgentStoreError::File { file: self.dir.clone(), why })
    }

    /// Returns a shell's test, for this directory, that a lease is stored for which the guard has not fenced.
    pub fn shell_test() -> String {
        format!("[ -e {LEASE} ] && ! cmp -s {LEASE} {FENCED_LEASE}")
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
