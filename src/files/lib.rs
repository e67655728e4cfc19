//! Reads text files, and replaces a file so that a crash leaves either its old or its complete new
//! content.

mod reserve;
mod text;

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};

pub use reserve::refill_reserve;
pub use text::{TEXT_BYTES, decode, decode_ascii, decode_lossy, read_bytes, read_text};

/// The mode of a file that only its owner can read.
pub const PRIVATE: u32 = 0o600;
/// The mode of a file that has no secret. The umask limits it.
pub const SHARED: u32 = 0o666;

/// Writes and syncs the temporary file `next`, and renames it to `path`. Only the owner can read
/// the file. Two processes must not use the same `next` at once. On a full disk, a small file
/// takes its room from the [reserve](refill_reserve), if there is one.
///
/// # Errors
/// Fails if the file cannot be written, synced or renamed.
pub fn write_through(path: &Path, next: &Path, bytes: &[u8]) -> io::Result<()> {
    match Draft::create(next, PRIVATE).and_then(|draft| draft.replace(path, bytes)) {
        Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
            reserve::take(next).ok_or(error)?.replace_in_place(path, bytes)
        }
        result => result,
    }
}

/// A temporary file with the next content of another file in the same directory. It is removed if it
/// is dropped before it has replaced that file.
#[derive(Debug)]
pub struct Draft {
    file: File,
    path: PathBuf,
    is_renamed: bool,
}

impl Draft {
    /// Creates an empty draft at `path`. Two drafts must not use the same path at once.
    ///
    /// # Errors
    /// Fails if the directory is not writable.
    pub fn create(path: &Path, mode: u32) -> io::Result<Self> {
        // A killed process may have left a file here. It may also be a symbolic link, which
        // `create_new` does not follow.
        match fs::remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
        Ok(Self { file, path: path.to_owned(), is_renamed: false })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the open file, so that the caller can set its owner and mode.
    pub const fn file(&self) -> &File {
        &self.file
    }

    /// Gives the draft the owner, group and mode of `old`.
    ///
    /// # Errors
    /// Fails if this process may not give files to that owner.
    pub fn copy_access(&self, old: &Metadata) -> io::Result<()> {
        fchown(&self.file, Some(old.uid()), Some(old.gid()))?;
        self.file.set_permissions(old.permissions())
    }

    /// Writes the content durably.
    ///
    /// # Errors
    /// Fails if the disk is full or broken.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.file.sync_all()
    }

    /// Puts the draft in the place of `path`. Until [`sync_parent`], a power cut may undo that.
    ///
    /// # Errors
    /// Fails if `path` is a directory or a mount point.
    pub fn rename_to(mut self, path: &Path) -> io::Result<()> {
        fs::rename(&self.path, path)?;
        self.is_renamed = true;
        Ok(())
    }

    /// Writes the content, and durably puts the draft in the place of `path`.
    ///
    /// # Errors
    /// Fails if one of the steps does.
    pub fn replace(mut self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.write(bytes)?;
        self.rename_to(path)?;
        sync_parent(path)
    }

    /// Like `replace`, for a draft that already has content. Its blocks are used again.
    fn replace_in_place(self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.file.set_len(bytes.len() as u64)?;
        self.replace(path, bytes)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if !self.is_renamed {
            // If this fails, the next draft removes the file.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Makes the creation, renaming or removal of `path` durable.
///
/// # Errors
/// Fails if its directory cannot be read.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    File::open(dir.unwrap_or_else(|| Path::new(".")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn file_is_replaced_without_following_a_link_that_was_left_behind() {
        let dir = tempfile::tempdir().unwrap();
        let [file, next, other] = ["file", "next", "other"].map(|name| dir.path().join(name));
        fs::write(&other, "other").unwrap();
        symlink(&other, &next).unwrap();
        write_through(&file, &next, b"new").unwrap();
        assert_eq!([&file, &other].map(|it| fs::read_to_string(it).unwrap()), ["new", "other"]);
        assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, PRIVATE);
    }

    #[test]
    fn failed_replacement_leaves_no_draft() {
        let dir = tempfile::tempdir().unwrap();
        let [occupied, next] = ["occupied", "next"].map(|name| dir.path().join(name));
        fs::create_dir(&occupied).unwrap();
        assert!(write_through(&occupied, &next, b"new").is_err());
        assert!(occupied.is_dir() && !next.exists());
    }
}
