//! Reads backup files, and writes files atomically.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::Backup;

/// Maximum size of a backup that is read, in bytes. A packed state is far smaller.
const BACKUP_BYTES: u64 = 1 << 30;

/// Reads and verifies a backup.
///
/// # Errors
/// Fails if the file cannot be read, or with [`io::ErrorKind::InvalidData`] if it is not a usable
/// backup.
pub fn read_backup(path: &Path) -> io::Result<Backup> {
    let mut file = File::open(path)?.take(64);
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    if Backup::begins(&bytes) {
        file.set_limit(BACKUP_BYTES);
        file.read_to_end(&mut bytes)?;
    }
    Backup::from_bytes(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Atomically writes a file that only its owner can read. After a crash, `path` has either its old
/// or its complete new content.
///
/// # Errors
/// Fails if the file cannot be written, synced or renamed.
pub fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut next = path.as_os_str().to_owned();
    next.push(format!(".new-{}", std::process::id()));
    write_through(path, &PathBuf::from(next), bytes)
}

/// Like [`write_whole`], through the temporary file `next`. With a fixed name, crashes leave at most
/// one such file behind, but only one process may write.
///
/// # Errors
/// Fails if the file cannot be written, synced or renamed.
pub fn write_through(path: &Path, next: &Path, bytes: &[u8]) -> io::Result<()> {
    // Remove a leftover from a killed process.
    let _ = fs::remove_file(next);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(next)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if let Err(error) = written.and_then(|()| fs::rename(next, path)) {
        let _ = fs::remove_file(next);
        return Err(error);
    }
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    File::open(dir.unwrap_or_else(|| Path::new(".")))?.sync_all()
}
