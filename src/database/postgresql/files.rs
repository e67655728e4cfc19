//! Reads and writes files so that a crash leaves either the old or the new content.
//!
//! The agent may be root, and the data directory belongs to another user, so these functions do not
//! follow a symbolic link in the place of the file.

use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use biplane_files::{Draft, PRIVATE, sync_parent, write_through};
use rustix::fs::OFlags;

use super::Result;
use crate::engine::EngineError;

/// The user and group of the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) uid: u32,
    pub(super) gid: u32,
}

/// Returns a function that describes the failure to `verb` a file.
pub(super) fn cannot(verb: &str, path: &Path) -> impl FnOnce(io::Error) -> EngineError {
    move |error| EngineError(format!("cannot {verb} {}: {error}", path.display()))
}

pub(super) fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(OFlags::NOFOLLOW.bits().cast_signed()).open(path)
}

/// Reads a file, if it exists.
pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    match open(path).and_then(|mut file| file.read_to_end(&mut bytes)) {
        Ok(_) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(cannot("read", path)(error)),
    }
}

pub(super) fn read_text(path: &Path) -> Result<Option<String>> {
    Ok(read(path)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

pub(super) fn exists(path: &Path) -> Result<bool> {
    path.try_exists().map_err(cannot("read", path))
}

/// Lists the names in a directory. A missing directory has none.
pub(super) fn names(directory: &Path) -> Result<Vec<String>> {
    let entries = match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(cannot("list", directory))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<io::Result<_>>().map_err(cannot("list", directory))
}

/// Returns a new name beside `path`. PostgreSQL's backup tools skip files with its prefix. The guard
/// and other steps of the agent may write at the same time.
fn draft_path(path: &Path) -> PathBuf {
    static DRAFTS: AtomicU64 = AtomicU64::new(0);
    let number = DRAFTS.fetch_add(1, Ordering::Relaxed);
    parent(path).join(format!("pgsql_tmp.biplane-{}-{number}", std::process::id()))
}

/// Replaces a file in the agent's own directory, also on a full disk.
pub(super) fn write_own(path: &Path, bytes: &[u8]) -> Result<()> {
    write_through(path, &draft_path(path), bytes).map_err(cannot("write", path))
}

/// Replaces a file with one that only `owner`, or else the agent, can read.
pub(super) fn write(path: &Path, bytes: &[u8], owner: Option<Owner>) -> Result<()> {
    write_with_mode(path, bytes, owner, 0o600)
}

pub(super) fn write_with_mode(
    path: &Path,
    bytes: &[u8],
    owner: Option<Owner>,
    mode: u32,
) -> Result<()> {
    let replace = || {
        let draft = Draft::create(&draft_path(path), PRIVATE)?;
        draft.file().set_permissions(Permissions::from_mode(mode))?;
        if let Some(owner) = owner.filter(|_| rustix::process::geteuid().is_root()) {
            fchown(draft.file(), Some(owner.uid), Some(owner.gid))?;
        }
        draft.replace(path, bytes)
    };
    replace().map_err(cannot("write", path))
}

/// Removes a file, if it exists.
pub(super) fn remove(path: &Path) -> Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.and_then(|()| sync_parent(path)).map_err(cannot("remove", path)),
    }
}

/// Returns the bytes that the server could still write on the disk of `path`.
pub(crate) fn free_bytes(path: &Path) -> Result<u64> {
    let disk = rustix::fs::statvfs(path).map_err(io::Error::from).map_err(cannot("read", path))?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Returns the disk space of all that is readable in a directory, without following links.
pub(super) fn used_bytes(directory: &Path) -> u64 {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let bytes = |entry: std::fs::DirEntry| {
        entry
            .metadata()
            .map_or(0, |it| if it.is_dir() { used_bytes(&entry.path()) } else { it.blocks() * 512 })
    };
    entries.map(bytes).sum()
}

pub(super) fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}
