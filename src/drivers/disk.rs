//! File access for drivers, and an epoch stored on disk for targets that cannot reject a late
//! write.
//!
//! File operations block their task instead of moving to another thread: a write on another thread
//! would outlive a cancelled call, and could overwrite a newer route.
//!
//! Besides the epoch, a stamp holds a digest of the route's settings, such as its upstream
//! addresses, and the revision of the route table that they came from.

use std::fs::{self, File, Metadata, Permissions, TryLockError};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use biplane_files::{Draft, PRIVATE};
use biplane_kernel::driver::{Failure, Observed, Stamp, Wanted};
use tokio::task::block_in_place;

use super::interface::{Reply, Target};
use super::limits;
use crate::interface::io_failure;

/// The reason why a driver cannot lock its data directory.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    #[error("cannot use `data_dir` {}: {error}", dir.display())]
    Unusable { dir: PathBuf, error: io::Error },
    #[error("another driver uses {}: stop it, or give each driver its own `data_dir`", dir.display())]
    InUse { dir: PathBuf },
}

/// Creates `dir` and locks it until the result is dropped, so that only one process writes to the
/// targets whose epoch is stored there.
///
/// # Errors
/// Fails if the directory cannot be written, or another process holds the lock.
pub fn lock_data_dir(dir: &Path) -> Result<File, LockError> {
    let cannot = |error| LockError::Unusable { dir: dir.to_owned(), error };
    fs::create_dir_all(dir).map_err(cannot)?;
    let lock = File::create(dir.join("lock")).map_err(cannot)?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::Error(error)) => Err(cannot(error)),
        Err(TryLockError::WouldBlock) => Err(LockError::InUse { dir: dir.to_owned() }),
    }
}

/// Reads at most `limit` + 1 bytes of a file. Returns `None` if it does not exist.
pub(super) fn read(path: &Path, limit: usize) -> Result<Option<Vec<u8>>, Failure> {
    let mut bytes = Vec::new();
    match block_in_place(|| File::open(path)?.take(limit as u64 + 1).read_to_end(&mut bytes)) {
        Ok(_) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_failure(format_args!("read {}", path.display()), &error)),
    }
}

/// Reads the text file named by the setting `key`, and converts line endings to LF.
pub(super) fn read_setting(path: &Path, key: &str) -> Result<String, Failure> {
    let invalid = |why: &str| Failure::Invalid(format!("{} (`{key}`){why}", path.display()));
    let text = block_in_place(|| biplane_files::read_text(path, limits::FILE_BYTES as u64));
    text.map(|text| text.replace("\r\n", "\n")).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => invalid(" does not exist"),
        io::ErrorKind::FileTooLarge | io::ErrorKind::InvalidData => invalid(&format!(": {error}")),
        _ => io_failure(format_args!("read {}", path.display()), &error),
    })
}

/// Returns the path that `file` leads to through symbolic links. That path need not exist.
///
/// A driver may run as root, so it follows only links whose owner could write there anyway.
pub(super) fn destination(file: &Path) -> Result<PathBuf, Failure> {
    let mut path = file.to_owned();
    let mut link_owners = Vec::new();
    while let Ok((link, next)) =
        fs::symlink_metadata(&path).and_then(|link| Ok((link, fs::read_link(&path)?)))
    {
        if link_owners.len() == limits::LINKS {
            let file = file.display();
            return Err(Failure::Invalid(format!("{file} leads through too many symbolic links")));
        }
        link_owners.push(link.uid());
        path.pop();
        path.push(next);
    }
    let owner = fs::metadata(&path).ok().map(|it| it.uid());
    let trusted = [Some(0), Some(rustix::process::geteuid().as_raw()), owner];
    if link_owners.into_iter().any(|uid| !trusted.contains(&Some(uid))) {
        return Err(Failure::Denied(format!(
            "{} is a link of a user who does not own {}: set `file` to that path",
            file.display(),
            path.display()
        )));
    }
    Ok(path)
}

/// Gives `new` the owner and group of `old`. A driver that is not root may be unable to, which is
/// an error only if it would lock out a reader of the old file.
fn copy_owner(old: &Metadata, new: &File) -> io::Result<()> {
    let own = new.metadata()?;
    let keeps_user = own.uid() == old.uid() || fchown(new, Some(old.uid()), None).is_ok();
    let keeps_group = own.gid() == old.gid() || fchown(new, None, Some(old.gid())).is_ok();
    if !locks_out(old.mode(), keeps_user || old.uid() == 0, keeps_group || old.gid() == 0) {
        return Ok(());
    }
    let text = format!(
        "the driver may not give it the owner {}:{} again, and its readers need that: make the \
         driver's user its owner, and a member of its group",
        old.uid(),
        old.gid()
    );
    Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
}

const fn locks_out(mode: u32, user_can_read: bool, group_can_read: bool) -> bool {
    mode & 0o004 == 0 && (!user_can_read || (mode & 0o040 != 0 && !group_can_read))
}

/// A hidden file that holds the next content of another file. It is removed when it is dropped.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) draft: Draft,
    file: PathBuf,
}

impl Candidate {
    /// Writes `.NAME.ending` beside `file`, durably. It has the mode, owner and group of `file`, or
    /// mode 0644. If `file` is a symbolic link, all this applies to the file that it leads to.
    pub(super) fn write(file: &Path, ending: &str, bytes: &[u8]) -> Result<Self, Failure> {
        let file = &block_in_place(|| destination(file))?;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let path = file.with_file_name(format!(".{name}.{ending}"));
        let write = || {
            let old = fs::metadata(file).ok();
            let mode = old.as_ref().map_or(0o644, |old| old.mode() & 0o777);
            let mut draft = Draft::create(&path, PRIVATE)?;
            draft.file().set_permissions(Permissions::from_mode(mode))?;
            old.map_or(Ok(()), |old| copy_owner(&old, draft.file()))?;
            draft.write(bytes)?;
            Ok(Self { draft, file: file.clone() })
        };
        block_in_place(write).map_err(|error| unreplaced(file, &error))
    }

    /// Like `write`, for a permission check. The file name contains the PID, because
    /// `biplane driver --check` can run beside a driver.
    pub(super) fn trial(file: &Path, bytes: &[u8]) -> Result<Self, Failure> {
        Self::write(file, &format!("check-{}", std::process::id()), bytes)
    }

    /// Replaces the destination file atomically.
    pub(super) fn install(self) -> Result<(), Failure> {
        let Self { draft, file } = self;
        block_in_place(|| draft.rename_to(&file)).map_err(|error| unreplaced(&file, &error))
    }
}

fn unreplaced(file: &Path, error: &io::Error) -> Failure {
    match io_failure(format_args!("replace {}", file.display()), error) {
        Failure::Unknown(text) => Failure::Invalid(text),
        other => other,
    }
}

/// Adds a write precondition to a target that has none. The `Stamp` of the last write is stored in
/// a file. Its epoch reaches the disk before the target is changed.
#[derive(Debug)]
pub(super) struct EpochOnDisk {
    file: PathBuf,
    inner: Box<dyn Target>,
}

impl EpochOnDisk {
    pub(super) const fn new(file: PathBuf, inner: Box<dyn Target>) -> Self {
        Self { file, inner }
    }

    fn stamp(&self) -> Result<Option<Stamp>, Failure> {
        let place = self.file.display().to_string();
        let parse = |bytes: Vec<u8>| Stamp::parse(&String::from_utf8_lossy(&bytes), &place);
        read(&self.file, limits::FILE_BYTES)?.map(parse).transpose()
    }

    fn store(&self, stamp: &Stamp) -> Result<(), Failure> {
        Candidate::write(&self.file, "new", format!("{stamp}\n").as_bytes())?.install()?;
        let dir = self.dir();
        block_in_place(|| File::open(dir)?.sync_all())
            .map_err(|error| io_failure(format_args!("sync {}", dir.display()), &error))
    }

    fn dir(&self) -> &Path {
        let parent = self.file.parent().filter(|dir| !dir.as_os_str().is_empty());
        parent.unwrap_or_else(|| Path::new("."))
    }
}

impl Target for EpochOnDisk {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(async {
            Ok(Observed { stamp: self.stamp()?, ..self.inner.observe(wanted).await? })
        })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        Box::pin(async {
            let old = self.stamp()?;
            let new = wanted.stamp();
            let is_newer = |old: &Stamp| old.group == new.group && old.epoch > new.epoch;
            if old != expected.stamp || old.as_ref().is_some_and(is_newer) {
                return Err(Failure::Newer);
            }
            // A program does not report its upstreams, so only the stamp shows that a change of
            // them has failed. Until the write succeeds, the stamp claims neither the old nor the
            // new values: the target may have either.
            let config = wanted.config().while_replacing(old.as_ref().and_then(|old| old.config));
            let begun = Stamp { config: Some(config), ..new.clone() };
            if old.as_ref() != Some(&begun) {
                self.store(&begun)?;
            }
            self.inner.apply(wanted, expected).await?;
            if begun == new { Ok(()) } else { self.store(&new) }
        })
    }

    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            // `biplane driver --check` runs before the directory exists, and must not create it for
            // the wrong user.
            if self.dir().exists() {
                Candidate::trial(&self.file, b"\n")?;
            }
            self.inner.check(wanted).await
        })
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{chown, lchown, symlink};

    use biplane_kernel::driver::{Inspection, compare};

    use super::super::interface::tests::wanted;
    use super::*;

    /// A program that always reports the wanted plane, and whose writes have this result.
    #[derive(Debug)]
    struct Program(Result<(), Failure>);

    impl Target for Program {
        fn observe<'a>(&'a self, _: &'a Wanted) -> Reply<'a, Observed> {
            Box::pin(async { Ok(Observed { matches: true, ..Observed::default() }) })
        }

        fn apply<'a>(&'a self, _: &'a Wanted, _: &'a Observed) -> Reply<'a, ()> {
            Box::pin(async { self.0.clone() })
        }

        fn check<'a>(&'a self, _: &'a Wanted) -> Reply<'a, ()> {
            Box::pin(async { Ok(()) })
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn failed_change_of_upstream_stores_the_epoch_but_is_not_in_sync() {
        let dir = tempfile::tempdir().unwrap();
        let [working, failing] = [Ok(()), Err(Failure::Unknown("broke".to_owned()))]
            .map(|result| EpochOnDisk::new(dir.path().join("epoch"), Box::new(Program(result))));
        let standing = async |route: &Wanted| compare(route, &working.observe(route).await?);
        let write = async |target: &EpochOnDisk, route: &Wanted| {
            target.apply(route, &target.observe(route).await?).await
        };
        // The first write, a change of upstream, and one with a new epoch but a lower revision, as
        // after a restore.
        for (counter, revision, host) in [(5, 10, "a"), (5, 20, "b"), (6, 15, "c")] {
            let mut route = Wanted { revision, ..wanted(counter, "east", 0) };
            route.upstream.get_mut("east").unwrap().host = host.to_owned();
            write(&failing, &route).await.unwrap_err();
            assert_eq!(standing(&route).await, Ok(Inspection::Differs), "{host}");
            assert_eq!(standing(&wanted(counter - 1, "east", 0)).await, Ok(Inspection::Ahead));
            write(&working, &route).await.unwrap();
            assert_eq!(standing(&route).await, Ok(Inspection::InSync), "{host}");
        }
    }

    fn replace(file: &Path) -> Result<(), Failure> {
        Candidate::write(file, "new", b"new")?.install()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn link_stays_and_its_destination_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let [link, real, endless] = ["link", "real", "endless"].map(|name| dir.path().join(name));
        symlink("real", &link).unwrap();
        for _ in ["missing", "present"] {
            replace(&link).unwrap();
            assert!(link.is_symlink() && fs::read(&real).unwrap() == b"new");
        }
        symlink("endless", &endless).unwrap();
        assert!(matches!(replace(&endless), Err(Failure::Invalid(_))));
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "needs root"]
    async fn owner_and_group_stay_and_link_of_another_user_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let [link, file] = ["link", "file"].map(|name| dir.path().join(name));
        fs::write(&file, "old").unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        chown(&file, Some(101), Some(102)).unwrap();
        replace(&file).unwrap();
        let new = fs::metadata(&file).unwrap();
        assert_eq!((new.uid(), new.gid(), new.mode() & 0o777), (101, 102, 0o640));
        symlink("file", &link).unwrap();
        lchown(&link, Some(103), None).unwrap();
        assert!(matches!(replace(&link), Err(Failure::Denied(_))));
    }

    #[test]
    fn lost_owner_matters_only_if_a_reader_needs_it() {
        assert!(!locks_out(0o644, false, false) && !locks_out(0o600, true, false));
        assert!(locks_out(0o640, true, false) && locks_out(0o600, false, true));
    }
}
