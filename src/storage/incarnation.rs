//! The data directory of a standalone observer. It holds only the incarnation number, which is
//! durably incremented at each start.

use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use biplane_files::write_through;
use biplane_model::Incarnation;

use super::error::StoreError;

/// The name of the file that holds the number.
const FILE: &str = "incarnation";
/// The temporary file for the next number.
const NEXT: &str = "incarnation.new";
/// Maximum size of an observer's incarnation file, in bytes.
const BYTES: u64 = 256;

/// An observer's locked data directory.
#[derive(Debug)]
pub struct Incarnations {
    /// Closing this handle releases the lock.
    _dir: File,
    /// The incarnation of this process.
    pub incarnation: Incarnation,
}

/// Locks `dir` and increments the observer's incarnation. The owner `whose` is recorded in the
/// file, so that another observer cannot reuse the directory.
///
/// # Errors
/// Fails if the directory belongs to another observer, is in use, or cannot be read or written.
pub fn raise_incarnation(dir: &Path, whose: &str) -> Result<Incarnations, StoreError> {
    let failed = |error: io::Error| StoreError::of_path(dir, &error);
    fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(failed)?;
    let handle = File::open(dir).map_err(failed)?;
    handle.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => StoreError::InUse,
        TryLockError::Error(error) => failed(error),
    })?;
    let Incarnation(last) = last_incarnation(dir, whose)?;
    let number = last.checked_add(1).ok_or_else(|| corrupt("its number is too large"))?;
    let text = format!("{number} {whose}\n");
    if text.len() as u64 > BYTES {
        return Err(corrupt("it would be too long to be read again"));
    }
    write_through(&dir.join(FILE), &dir.join(NEXT), text.as_bytes()).map_err(failed)?;
    Ok(Incarnations { _dir: handle, incarnation: Incarnation(number) })
}

/// Returns the incarnation of the last start, or zero. Takes no lock, so the observer may be
/// running.
///
/// # Errors
/// Fails if the file is damaged, unreadable, or belongs to another observer than `whose`.
pub fn last_incarnation(dir: &Path, whose: &str) -> Result<Incarnation, StoreError> {
    match read(&dir.join(FILE)) {
        Ok(text) => parse(&text, whose).map(Incarnation),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Incarnation(0)),
        Err(error) => Err(StoreError::of_path(dir, &error)),
    }
}

fn read(path: &Path) -> io::Result<String> {
    let mut text = String::new();
    File::open(path)?.take(BYTES + 1).read_to_string(&mut text)?;
    Ok(text)
}

fn parse(text: &str, whose: &str) -> Result<u64, StoreError> {
    if text.len() as u64 > BYTES {
        return Err(corrupt("it is too long"));
    }
    let line = text.strip_suffix('\n').ok_or_else(|| corrupt("it is cut off"))?;
    let (number, owner) = line.split_once(' ').ok_or_else(|| corrupt("it has no number"))?;
    let number = number.parse().map_err(|_| corrupt("it has no number"))?;
    if owner != whose {
        let found = owner.to_owned();
        let wanted = whose.to_owned();
        return Err(StoreError::Foreign { found, wanted });
    }
    Ok(number)
}

fn corrupt(what: &str) -> StoreError {
    StoreError::Observer(what.to_owned())
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    /// Retries while the directory is locked. A child process that another test forks inherits the
    /// lock until it calls `exec`, so the lock may briefly outlive its holder.
    fn raised(dir: &Path, whose: &str) -> Result<Incarnations, StoreError> {
        let end = Instant::now() + Duration::from_secs(20);
        loop {
            match raise_incarnation(dir, whose) {
                Err(StoreError::InUse) if Instant::now() < end => std::thread::yield_now(),
                other => return other,
            }
        }
    }

    #[test]
    fn incarnation_grows_and_locked_foreign_or_damaged_directory_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().join("data");
        for number in 1..=3 {
            let raised = raised(&dir, "observer x of cluster shop").unwrap();
            assert_eq!(raised.incarnation, Incarnation(number));
            let second = raise_incarnation(&dir, "observer x of cluster shop");
            assert!(matches!(second, Err(StoreError::InUse)), "{second:?}");
        }
        let other = raised(&dir, "observer y of cluster shop");
        assert!(matches!(other, Err(StoreError::Foreign { .. })), "{other:?}");
        for torn in ["", "7", "7 observer x of cluster shop", "x observer x of cluster shop\n"] {
            fs::write(dir.join(FILE), torn).unwrap();
            let refused = raised(&dir, "observer x of cluster shop");
            assert!(matches!(refused, Err(StoreError::Observer(_))), "{torn:?}: {refused:?}");
        }
    }

    #[test]
    fn oversized_incarnation_file_is_neither_written_nor_read() {
        let bytes = usize::try_from(BYTES).unwrap();
        let longest = "x".repeat(bytes - "1 \n".len());
        let temp = tempfile::tempdir().unwrap();
        for number in 1..=9 {
            let raised = raised(temp.path(), &longest).unwrap();
            assert_eq!(raised.incarnation, Incarnation(number));
        }
        let file = temp.path().join(FILE);
        assert_eq!(fs::read(&file).unwrap().len(), bytes);
        let tenth = raised(temp.path(), &longest);
        assert!(matches!(tenth, Err(StoreError::Observer(_))), "{tenth:?}");
        assert_eq!(fs::read(&file).unwrap().len(), bytes, "what was there is there");
        fs::write(&file, format!("1 {longest}\n\n")).unwrap();
        let refused = raised(temp.path(), &longest);
        assert!(refused.expect_err("a byte too long").to_string().contains("it is too long"));
    }
}
