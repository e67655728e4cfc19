//! Backups on a disk.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::Backup;

/// Largest backup that is read, in bytes. A packed state is far smaller.
const BACKUP_BYTES: u64 = 1 << 30;

/// Reads and verifies a backup.
///
/// # Errors
/// The file cannot be read, or is no usable backup: [`io::ErrorKind::InvalidData`].
pub fn read_backup(path: &Path) -> io::Result<Backup> {
    let (mut file, mut bytes) = (File::open(path)?.take(64), Vec::new());
    file.read_to_end(&mut bytes)?;
    if Backup::begins(&bytes) {
        file.set_limit(BACKUP_BYTES);
        file.read_to_end(&mut bytes)?;
    }
    Backup::from_bytes(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Writes a file that only its owner can read. After a crash, `path` has its old content or all of the new one.
///
/// # Errors
/// The disk does not take it.
pub fn write_whole(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut next = path.as_os_str().to_owned();
    next.push(format!(".new-{}", std::process::id()));
    let next = PathBuf::from(next);
    // A process with this id was killed while it wrote.
    let _ = fs::remove_file(&next);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&next)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if let Err(error) = written.and_then(|()| fs::rename(&next, path)) {
        let _ = fs::remove_file(&next);
        return Err(error);
    }
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    File::open(dir.unwrap_or_else(|| Path::new(".")))?.sync_all()
}
