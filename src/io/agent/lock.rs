//! A lock on a file, which Linux releases when its process ends.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// An exclusive lock, held until this value is dropped.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Locks `path`, and creates it if necessary. Returns `None` if another holder has the lock.
    ///
    /// # Errors
    /// Fails if the file cannot be opened or locked.
    pub fn try_take(path: &Path) -> io::Result<Option<Self>> {
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Self(file))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// Returns whether some holder has the lock on `path`.
    pub fn is_taken(path: &Path) -> bool {
        matches!(Self::try_take(path), Ok(None))
    }
}

impl Drop for FileLock {
    /// Unlocks explicitly, because a child shares the lock between its `fork` and its `exec`.
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}
