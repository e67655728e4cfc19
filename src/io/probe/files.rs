//! A cache of the local files that checks refer to: secrets and CA certificates. A file that
//! changes is read again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use biplane_files::read_bytes;
use biplane_model::ProbeFault;
use tokio::time::Instant;

use super::fault::short;
use super::limits;

/// The purpose for which a file is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FilePurpose {
    /// A secret that is sent to a target. It must be in an allowed directory.
    Secret,
    /// CA certificates to trust.
    Authority,
}

/// File metadata that changes whenever the content changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    device: u64,
    inode: u64,
    size: u64,
    changed: (i64, i64),
}

impl Stamp {
    fn of(found: &fs::Metadata) -> Self {
        let changed = (found.ctime(), found.ctime_nsec());
        Self { device: found.dev(), inode: found.ino(), size: found.size(), changed }
    }
}

/// A cache entry: a file's content, or the error from reading it.
#[derive(Debug, Default)]
struct CachedFile {
    checked_at: Option<Instant>,
    stamp: Option<Stamp>,
    content: Option<Result<Arc<[u8]>, String>>,
}

type FileCache = BTreeMap<(FilePurpose, String), Arc<tokio::sync::Mutex<CachedFile>>>;

/// The file cache.
#[derive(Debug)]
pub(super) struct Files {
    /// The directories from which secrets may be read.
    dirs: Arc<[PathBuf]>,
    known: Mutex<FileCache>,
}

impl Files {
    /// Creates a cache that reads secrets only from `dirs` and their subdirectories.
    pub(super) fn new(dirs: Vec<PathBuf>) -> Self {
        Self { dirs: dirs.into(), known: Mutex::default() }
    }

    /// Returns a file's content. While the file is unchanged, every call returns the same
    /// allocation.
    pub(super) async fn read(
        &self,
        kind: FilePurpose,
        path: &str,
    ) -> Result<Arc<[u8]>, ProbeFault> {
        let known = self.entry(kind, path);
        let mut known = known.lock().await;
        if known.checked_at.is_none_or(|looked| looked.elapsed() >= limits::FILE_AGE) {
            let dirs = Arc::clone(&self.dirs);
            let path = path.to_owned();
            let stamp = known.stamp;
            let look = move || read_if_changed(kind, &dirs, Path::new(&path), stamp);
            let found = tokio::task::spawn_blocking(look).await;
            match found.map_err(|error| ProbeFault::NotProbed(short(error)))? {
                Ok(None) => {}
                Ok(Some((stamp, content))) => {
                    (known.stamp, known.content) = (Some(stamp), Some(Ok(content.into())));
                }
                Err(why) => (known.stamp, known.content) = (None, Some(Err(why))),
            }
            known.checked_at = Some(Instant::now());
        }
        match &known.content {
            Some(Ok(content)) => Ok(Arc::clone(content)),
            Some(Err(why)) => Err(ProbeFault::NotProbed(short(format_args!(
                "this host cannot read {path}: {why}"
            )))),
            None => Err(ProbeFault::NotProbed(short(format_args!("{path} was not read")))),
        }
    }

    fn entry(&self, kind: FilePurpose, path: &str) -> Arc<tokio::sync::Mutex<CachedFile>> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= limits::FILES && !known.contains_key(&(kind, path.to_owned())) {
            // Files that are still in use will be read again.
            known.clear();
        }
        Arc::clone(known.entry((kind, path.to_owned())).or_default())
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.known.lock().unwrap_or_else(PoisonError::into_inner).len()
    }
}

/// Reads a file, or returns `None` if its stamp still equals `stamp`.
fn read_if_changed(
    kind: FilePurpose,
    dirs: &[PathBuf],
    path: &Path,
    stamp: Option<Stamp>,
) -> Result<Option<(Stamp, Vec<u8>)>, String> {
    let (real, most) = match kind {
        FilePurpose::Secret => (may_be_sent(dirs, path)?, limits::SECRET_BYTES),
        FilePurpose::Authority => (path.to_owned(), limits::AUTHORITY_BYTES),
    };
    let found = fs::metadata(&real).map_err(describe_io_error)?;
    if !found.is_file() {
        return Err("it is not a regular file".to_owned());
    }
    if stamp == Some(Stamp::of(&found)) {
        return Ok(None);
    }
    let file = File::open(&real).map_err(describe_io_error)?;
    let content = read_bytes(file, most as u64).map_err(describe_io_error)?;
    Ok(Some((Stamp::of(&found), content)))
}

fn describe_io_error(error: io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "there is no such file".to_owned(),
        _ => error.to_string(),
    }
}

/// Returns the file's canonical path if it is in one of `dirs`. Symbolic links are resolved before
/// the check.
fn may_be_sent(dirs: &[PathBuf], path: &Path) -> Result<PathBuf, String> {
    let real = fs::canonicalize(path).map_err(describe_io_error)?;
    let holds = |dir: &PathBuf| fs::canonicalize(dir).is_ok_and(|dir| real.starts_with(dir));
    if dirs.iter().any(holds) {
        Ok(real)
    } else {
        Err("it is in no directory of `secrets` in this controller's file".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn why(outcome: Result<Arc<[u8]>, ProbeFault>) -> String {
        match outcome {
            Err(ProbeFault::NotProbed(why)) => why,
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test]
    async fn secret_is_reloaded_on_change_and_confined_to_its_directory() {
        let home = tempfile::tempdir().expect("a directory");
        let (secrets, token) = (home.path().join("secrets"), home.path().join("secrets/token"));
        fs::create_dir(&secrets).expect("made");
        let files = Files::new(vec![secrets.clone()]);
        let path = token.to_str().expect("plain").to_owned();
        let read = || files.read(FilePurpose::Secret, &path);
        assert!(why(read().await).ends_with("/secrets/token: there is no such file"));
        fs::write(&token, "one").expect("written");
        let later = || tokio::time::sleep(limits::FILE_AGE + Duration::from_millis(50));
        later().await;
        let one = read().await.expect("it is there");
        assert_eq!(&*one, b"one");
        later().await;
        assert!(Arc::ptr_eq(&one, &read().await.expect("it is there")), "nothing has changed");
        // Kubernetes updates a secret like this: by a link to another file in the directory.
        fs::write(secrets.join("next"), "two").expect("written");
        fs::remove_file(&token).expect("removed");
        std::os::unix::fs::symlink("next", &token).expect("linked");
        later().await;
        assert_eq!(&*read().await.expect("it is there"), b"two");
        fs::write(home.path().join("key"), "three").expect("written");
        fs::remove_file(&token).expect("removed");
        std::os::unix::fs::symlink("../key", &token).expect("linked");
        later().await;
        assert!(why(read().await).contains("no directory of `secrets`"));
        let authority =
            files.read(FilePurpose::Authority, &path).await.expect("it may lie anywhere");
        assert_eq!(&*authority, b"three");
    }

    #[tokio::test]
    async fn file_over_size_limit_is_refused() {
        let home = tempfile::tempdir().expect("a directory");
        let files = Files::new(vec![home.path().to_owned()]);
        for (kind, most) in [
            (FilePurpose::Secret, limits::SECRET_BYTES),
            (FilePurpose::Authority, limits::AUTHORITY_BYTES),
        ] {
            for (bytes, whole) in [(most, true), (most + 1, false)] {
                let path = home.path().join(format!("{kind:?}-{bytes}"));
                fs::write(&path, vec![b'x'; bytes]).expect("written");
                let read = files.read(kind, path.to_str().expect("plain")).await;
                assert_eq!(read.is_ok(), whole, "{kind:?} {bytes}");
            }
        }
    }

    #[tokio::test]
    async fn full_file_cache_is_cleared_for_new_entry() {
        let files = Files::new(Vec::new());
        for count in 1..=limits::FILES {
            let _ = files.entry(FilePurpose::Authority, &format!("/{count}"));
            assert_eq!(files.count(), count);
        }
        let _ = files.entry(FilePurpose::Authority, "/1");
        assert_eq!(files.count(), limits::FILES);
        let _ = files.entry(FilePurpose::Authority, "/other");
        assert_eq!(files.count(), 1);
    }
}
