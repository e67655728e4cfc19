//! Replaces a file so that a crash leaves either its old or its complete new content.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Writes and syncs the temporary file `next`, and renames it to `path`. Only the owner can read
/// the file. Two processes must not use the same `next` at once.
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
