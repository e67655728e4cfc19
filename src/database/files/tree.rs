//! Reads trees that the application's user can change meanwhile, so no path below a root follows a link.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{
    AtFlags, Dir, DirEntry, FileType, IFlags, Mode, OFlags, Statx, StatxAttributes, StatxFlags,
    ioctl_getflags, ioctl_setflags, openat, statx, unlinkat,
};
use rustix::io::Errno;

/// The longest path that Linux takes.
const PATH_MAX: usize = 4_096;
/// The number of the top directory of every subvolume.
const SUBVOLUME_INODE: u64 = 256;

/// Adds a path to an error.
pub(super) trait About<T> {
    fn about(self, path: impl AsRef<Path>) -> io::Result<T>;
}

impl<T, E: Into<io::Error>> About<T> for Result<T, E> {
    fn about(self, path: impl AsRef<Path>) -> io::Result<T> {
        self.map_err(|error| {
            let error = error.into();
            io::Error::new(error.kind(), format!("{}: {error}", path.as_ref().display()))
        })
    }
}

/// Returns `None` for something that has gone, or has become something else.
pub(super) fn if_there<T>(result: Result<T, impl Into<io::Error>>) -> io::Result<Option<T>> {
    match result.map_err(Into::into) {
        Ok(found) => Ok(Some(found)),
        Err(error)
            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
                || error.raw_os_error() == Some(libc::ELOOP) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// The status of one file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Found(pub(super) Statx);

impl Found {
    /// With an empty name, it is that of `directory` itself.
    pub(super) fn at(directory: &File, name: impl AsRef<OsStr>) -> io::Result<Self> {
        let flags = AtFlags::SYMLINK_NOFOLLOW | AtFlags::EMPTY_PATH;
        Ok(Self(statx(directory, name.as_ref(), flags, StatxFlags::BASIC_STATS)?))
    }

    pub(super) fn kind(&self) -> FileType {
        FileType::from_raw_mode(self.0.stx_mode.into())
    }

    pub(super) fn is_directory(&self) -> bool {
        self.kind() == FileType::Directory
    }

    /// Only for a file on Btrfs.
    pub(super) fn is_subvolume(&self) -> bool {
        self.is_directory() && self.0.stx_ino == SUBVOLUME_INODE
    }

    /// Returns whether `other` has the same kind, size and time.
    pub(super) fn looks_like(&self, other: &Self) -> bool {
        let look =
            |it: &Self| (it.kind(), it.0.stx_size, it.0.stx_mtime.tv_sec, it.0.stx_mtime.tv_nsec);
        look(self) == look(other)
    }

    pub(super) const fn changed_at(&self) -> (i64, u32) {
        (self.0.stx_ctime.tv_sec, self.0.stx_ctime.tv_nsec)
    }

    /// Returns its flags of `chattr` that restrict what programs do.
    pub(super) fn flags(&self) -> IFlags {
        let kinds = [
            (StatxAttributes::IMMUTABLE, IFlags::IMMUTABLE),
            (StatxAttributes::APPEND, IFlags::APPEND),
            (StatxAttributes::NODUMP, IFlags::NODUMP),
        ];
        let set = kinds.into_iter().filter(|(it, _)| self.0.stx_attributes.contains(*it));
        set.map(|(_, flag)| flag).collect()
    }
}

pub(super) fn open_directory(parent: &File, name: impl AsRef<OsStr>) -> io::Result<File> {
    let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(openat(parent, name.as_ref(), flags, Mode::empty())?.into())
}

/// Opens a directory at any depth below `root`.
pub(super) fn open_below(root: &File, path: &Path) -> io::Result<File> {
    if path.iter().any(|it| it == ".." || it == "/") {
        return Err(ErrorKind::InvalidInput.into());
    }
    path.iter().try_fold(open_directory(root, ".")?, |parent, name| open_directory(&parent, name))
}

/// Opens the directory of `path`, and returns it with the last name.
pub(super) fn open_parent<'a>(root: &File, path: &'a Path) -> io::Result<(File, &'a OsStr)> {
    let (parent, name) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidInput)?;
    Ok((open_below(root, parent)?, name))
}

/// Returns the status of `path`, if it exists.
pub(super) fn find(root: &File, path: &Path) -> io::Result<Option<Found>> {
    if_there(open_parent(root, path).and_then(|(parent, name)| Found::at(&parent, name)))
}

/// They are in the order of their inodes, in which a disk reads them fastest.
pub(super) fn names(directory: &File) -> io::Result<Vec<OsString>> {
    let mut entries = Dir::read_from(directory)?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_unstable_by_key(DirEntry::ino);
    let names = entries.iter().map(|it| OsStr::from_bytes(it.file_name().to_bytes()));
    Ok(names.filter(|it| *it != "." && *it != "..").map(OsStr::to_owned).collect())
}

/// Turns flags of `chattr` on or off.
pub(super) fn set_flags(root: &File, path: &Path, flags: IFlags, on: bool) -> io::Result<()> {
    let (parent, name) = open_parent(root, path)?;
    let how = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    set_own_flags(&openat(parent, name, how, Mode::empty())?.into(), flags, on)
}

pub(super) fn set_own_flags(file: &File, flags: IFlags, on: bool) -> io::Result<()> {
    let mut all = ioctl_getflags(file)?;
    all.set(flags, on);
    Ok(ioctl_setflags(file, all)?)
}

/// Whether a walk enters a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    Enter,
    Skip,
}

/// Calls `visit` with everything below `root`, a directory before its content. It enters no path that Linux would refuse.
pub(super) fn walk(
    root: &File,
    mut visit: impl FnMut(&Path, &Found) -> io::Result<Next>,
) -> io::Result<()> {
    let mut pending = vec![PathBuf::new()];
    while let Some(below) = pending.pop() {
        let Some(directory) = if_there(open_below(root, &below))? else { continue };
        for name in if_there(names(&directory))?.unwrap_or_default() {
            let Some(found) = if_there(Found::at(&directory, &name))? else { continue };
            let path = below.join(name);
            let enters = visit(&path, &found)? == Next::Enter;
            if enters && found.is_directory() && path.as_os_str().len() < PATH_MAX {
                pending.push(path);
            }
        }
    }
    Ok(())
}

/// Deletes a directory for good, also if it has immutable files.
pub(super) fn remove(directory: &Path) -> io::Result<()> {
    empty(directory)?;
    std::fs::remove_dir(directory).about(directory)
}

/// Deletes all that is in a directory.
pub(super) fn empty(directory: &Path) -> io::Result<()> {
    let root = File::open(directory).about(directory)?;
    walk(&root, |path, found| {
        if !found.flags().is_empty() {
            set_flags(&root, path, found.flags(), false)?;
        }
        Ok(Next::Enter)
    })?;
    for name in names(&root)? {
        let path = directory.join(&name);
        match unlinkat(&root, &name, AtFlags::empty()) {
            Err(Errno::ISDIR) => std::fs::remove_dir_all(&path).about(&path)?,
            removed => removed.about(&path)?,
        }
    }
    Ok(())
}
