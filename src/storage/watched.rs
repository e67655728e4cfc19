//! Notices what other programs do to the store of a running controller.
//!
//! A store that was deleted, moved or replaced stays open and intact, so the controller can go on
//! voting until an operator has acted. A store that was overwritten in place may have lost Raft
//! votes, so it accepts no more writes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::StoreTrouble;
use rustix::fs::{Access, AtFlags, CWD, accessat};

use super::{RedbStore, STORE_FILE, Store as _, StoreError};

/// The start of the store's file. It holds redb's commit slots, so every transaction changes it.
type Header = [u8; 512];

/// What the store's file is expected to contain.
#[derive(Debug)]
enum Content {
    /// The header after this process's last write.
    Written(Box<Header>),
    Overwritten,
    /// The store is closed, or its header cannot be read.
    Unknown,
}

/// Checks the file of an open store, from any thread.
#[derive(Debug)]
pub struct StoreCheck {
    path: PathBuf,
    /// A handle to the file that the store has open. It stays valid if the file is moved.
    file: File,
    /// Locked during a write, which changes the header.
    content: Mutex<Content>,
}

impl StoreCheck {
    /// Returns what has happened to the store, if anything. Blocks.
    pub fn trouble(&self) -> Option<StoreTrouble> {
        if self.is_overwritten(&mut self.content()) {
            return Some(StoreTrouble::Overwritten);
        }
        let open = self.file.metadata().ok()?;
        let unusable = |error: io::Error| StoreTrouble::Unusable(error.to_string());
        match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Some(StoreTrouble::Missing),
            Err(error) => Some(unusable(error)),
            Ok(found) if (found.dev(), found.ino()) != (open.dev(), open.ino()) => {
                Some(StoreTrouble::Replaced)
            }
            Ok(_) => {
                let wanted = Access::READ_OK | Access::WRITE_OK;
                let refused = accessat(CWD, &self.path, wanted, AtFlags::EACCESS).err();
                refused.map(|error| unusable(error.into()))
            }
        }
    }

    fn is_overwritten(&self, content: &mut Content) -> bool {
        if let (Content::Written(expected), Content::Written(found)) = (&*content, self.read())
            && *expected != found
        {
            *content = Content::Overwritten;
        }
        matches!(content, Content::Overwritten)
    }

    fn read(&self) -> Content {
        let mut header = Box::new([0; size_of::<Header>()]);
        // A file that was cut short leaves zeros, which differ from any header.
        self.file.read_at(&mut *header, 0).map_or(Content::Unknown, |_| Content::Written(header))
    }

    fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A store that refuses to write once another program has written to its file.
#[derive(Debug)]
pub struct WatchedStore {
    store: RedbStore,
    check: Arc<StoreCheck>,
}

impl WatchedStore {
    /// Starts watching `store`, which was opened in the data directory `dir`.
    ///
    /// # Errors
    /// Fails if the store's file cannot be opened.
    pub fn new(store: RedbStore, dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(STORE_FILE);
        let file = File::open(&path).map_err(|error| StoreError::of_path(&path, &error))?;
        let check = StoreCheck { path, file, content: Mutex::new(Content::Unknown) };
        *check.content() = check.read();
        Ok(Self { store, check: Arc::new(check) })
    }

    /// Returns a handle for checking the store's file.
    pub fn check(&self) -> Arc<StoreCheck> {
        Arc::clone(&self.check)
    }

    /// Writes one batch atomically and durably.
    ///
    /// # Errors
    /// Fails if the write fails, or if the file was overwritten. The store is unusable afterwards.
    pub fn persist(&mut self, batch: &PersistBatch) -> Result<(), StoreError> {
        let mut content = self.check.content();
        if self.check.is_overwritten(&mut content) {
            return Err(StoreError::Corrupt("another program has overwritten it".to_owned()));
        }
        let written = self.store.persist(batch);
        *content = self.check.read();
        written
    }
}

impl Drop for WatchedStore {
    fn drop(&mut self) {
        // Closing the store changes its header once more.
        let mut content = self.check.content();
        if !matches!(*content, Content::Overwritten) {
            *content = Content::Unknown;
        }
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::consensus::HardState;
    use biplane_model::MemberId;

    use super::super::{BIRTH_TOKEN_FILE, Identity, birth_token, open_dir};
    use super::*;

    fn open(dir: &Path) -> WatchedStore {
        let member = MemberId(1);
        fs::create_dir(dir).unwrap();
        fs::write(dir.join(BIRTH_TOKEN_FILE), birth_token(&[7; 16], [member])).unwrap();
        let identity = Identity { cluster: "demo".to_owned(), member, members: vec![member] };
        WatchedStore::new(open_dir(dir, &identity).unwrap(), dir).unwrap()
    }

    fn vote(term: u64) -> PersistBatch {
        let hard_state = Some(HardState { term, ..HardState::default() });
        PersistBatch { hard_state, ..PersistBatch::default() }
    }

    #[test]
    fn moved_or_replaced_store_is_reported_and_stays_writable() {
        let temp = tempfile::tempdir().unwrap();
        let (dir, away) = (temp.path().join("data"), temp.path().join("away"));
        let mut store = open(&dir);
        let check = store.check();
        fs::rename(&dir, &away).unwrap();
        assert_eq!(check.trouble(), Some(StoreTrouble::Missing));
        fs::create_dir(&dir).unwrap();
        fs::copy(away.join(STORE_FILE), dir.join(STORE_FILE)).unwrap();
        assert_eq!(check.trouble(), Some(StoreTrouble::Replaced));
        store.persist(&vote(1)).unwrap();
        fs::remove_dir_all(&dir).unwrap();
        fs::rename(&away, &dir).unwrap();
        assert_eq!(check.trouble(), None);
        drop(store);
        assert_eq!(check.trouble(), None, "closing the store is no overwrite");
    }

    #[test]
    fn overwritten_store_accepts_no_more_writes() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("data");
        let mut store = open(&dir);
        let check = store.check();
        let copy = fs::read(dir.join(STORE_FILE)).unwrap();
        store.persist(&vote(1)).unwrap();
        fs::write(dir.join(STORE_FILE), copy).unwrap();
        let refused = store.persist(&vote(2)).unwrap_err().to_string();
        assert!(refused.contains("another program has overwritten it"), "{refused}");
        drop(store);
        assert_eq!(check.trouble(), Some(StoreTrouble::Overwritten));
    }
}
