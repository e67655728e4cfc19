//! Reads backup files, and writes files atomically.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use biplane_files::write_through;
use biplane_kernel::ledger::Backup;

/// Maximum size of a backup that is read, in bytes. A packed state is far smaller.
const BACKUP_BYTES: u64 = 1 << 30;

/// Reads and verifies a backup.
///
/// # Errors
/// Fails if the file cannot be read, or with [`io::ErrorKind::InvalidData`] if it is not a usable
/// backup.
pub fn read_backup(path: &Path) -> io::Result<Backup> {
    read_backup_from(File::open(path)?)
}

/// Like [`read_backup`], from a stream.
///
/// # Errors
/// As for [`read_backup`].
pub fn read_backup_from(source: impl Read) -> io::Result<Backup> {
    let mut file = source.take(64);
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
