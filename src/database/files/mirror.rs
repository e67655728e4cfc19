//! Copies files within one host: into the volume, out of it, and back from a set.

use std::collections::{HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Seek as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use globset::GlobSet;
use rustix::fs::{
    self as fs, AtFlags, FileType, IFlags, Mode, OFlags, SeekFrom, StatxTimestamp, Timespec,
    Timestamps, XattrFlags,
};
use rustix::io::Errno;
use sha2::{Digest as _, Sha256};

use super::place::OWN;
use super::staging::is_staging;
use super::sys;
use super::tree::{self, About as _, Found, if_there, names, open_directory, open_parent};

/// A file that changed this shortly before a pass may change again without a new stamp.
const STAMP_STEP: Duration = Duration::from_secs(2);
/// The file systems that stamp the first write to a mapped page after a sync: ext4, XFS, Btrfs and F2FS.
const STAMPING: [u32; 4] = [0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010];
/// Maximum depth of directories. Each level takes two descriptors and some stack.
const DEPTH_MAX: usize = 400;
/// Progress is reported after this many bytes of one file.
const STEP_BYTES: u64 = 64 << 20;
/// Linux's limit for one attribute, and for the list of their names.
const XATTR_BYTES: usize = 64 << 10;

/// A callback that gets 0 for each file, and then the bytes that were written. An error ends the copy.
pub(super) type Progress<'a> = &'a dyn Fn(u64) -> io::Result<()>;

/// The names of one file that can stay links to each other. No link crosses the edge of a subvolume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Linked {
    inode: (u32, u32, u64),
    /// The device of the copy's directory, which each subvolume has of its own.
    target: u64,
}

/// Makes one tree equal to another, in several passes. A pass during which nothing writes is exact.
pub(super) struct Mirror<'a> {
    from: File,
    to: File,
    /// The excluded directories. All but those for staging become subvolumes of their own, and so stay out of snapshots.
    local: &'a GlobSet,
    progress: Progress<'a>,
    /// The versions of files that an earlier pass has copied, and that cannot change without a new stamp.
    settled: HashSet<[u8; 16]>,
    /// The time in seconds before which a stamp is settled, if the file system's stamps can be trusted.
    settled_before: Option<i64>,
    /// The first name in this pass of each file that has several.
    first_names: HashMap<Linked, PathBuf>,
    flagged: Vec<(PathBuf, IFlags)>,
    excluded: Vec<PathBuf>,
}

/// A path that leads to exactly this open file, even if it is a link.
pub(super) fn path_of(file: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

fn open(directory: &File, name: &OsStr, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(fs::openat(directory, name, flags, Mode::RUSR | Mode::WUSR)?.into())
}

fn remove(directory: &File, name: &OsStr) -> io::Result<()> {
    match fs::unlinkat(directory, name, AtFlags::empty()) {
        Err(Errno::ISDIR) => tree::remove(&path_of(directory).join(name)),
        result => if_there(result).map(drop),
    }
}

fn xattr_names(file: &Path) -> io::Result<Vec<OsString>> {
    let mut list = Vec::with_capacity(XATTR_BYTES);
    match fs::listxattr(file, rustix::buffer::spare_capacity(&mut list)) {
        Err(Errno::OPNOTSUPP) => {}
        result => drop(result?),
    }
    let names = list.split(|it| *it == 0).filter(|it| !it.is_empty() && !it.starts_with(b"btrfs."));
    Ok(names.map(|it| OsStr::from_bytes(it).to_owned()).collect())
}

/// Copies the owner, mode, ACLs, attributes and times. A new owner clears some of the others, so it comes first.
pub(super) fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let found = Found::at(from, "")?;
    let (from, to) = (path_of(from), path_of(to));
    std::os::unix::fs::chown(&to, Some(found.0.stx_uid), Some(found.0.stx_gid))?;
    let wanted = xattr_names(&from)?;
    // It may have inherited an ACL. The labels of a security module are not ours to remove.
    for name in xattr_names(&to)?.iter().filter(|it| !wanted.contains(it)) {
        if !name.as_bytes().starts_with(b"security.") {
            fs::removexattr(&to, name)?;
        }
    }
    for name in &wanted {
        let mut value = Vec::with_capacity(XATTR_BYTES);
        match fs::getxattr(&from, name, rustix::buffer::spare_capacity(&mut value)) {
            Err(Errno::NODATA) => continue,
            result => drop(result?),
        }
        fs::setxattr(&to, name, &value, XattrFlags::empty())?;
    }
    if found.kind() != FileType::Symlink {
        fs::chmod(&to, Mode::from_raw_mode(found.0.stx_mode.into()))?;
    }
    Ok(fs::utimensat(fs::CWD, &to, &times_of(&found), AtFlags::empty())?)
}

pub(super) fn times_of(found: &Found) -> Timestamps {
    let time = |it: StatxTimestamp| Timespec { tv_sec: it.tv_sec, tv_nsec: it.tv_nsec.into() };
    Timestamps { last_access: time(found.0.stx_atime), last_modification: time(found.0.stx_mtime) }
}

/// Copies the content, and keeps holes. Within one Btrfs, the two files then share their blocks.
fn copy_content(mut from: &File, mut to: &File, progress: Progress<'_>) -> io::Result<()> {
    let (size, mut at) = (from.metadata()?.len(), 0);
    while at < size {
        let start = match fs::seek(from, SeekFrom::Data(at)) {
            Err(Errno::NXIO) => break,
            start => start?,
        };
        let end = match fs::seek(from, SeekFrom::Hole(start)) {
            Err(Errno::NXIO) => break,
            end => end?,
        };
        at = end.min(start + STEP_BYTES).max(start + 1);
        from.seek(io::SeekFrom::Start(start))?;
        to.seek(io::SeekFrom::Start(start))?;
        progress(io::copy(&mut from.take(at - start), &mut to)?)?;
    }
    // Only a hole at the end needs this step, which is costly.
    if at < size { to.set_len(size) } else { Ok(()) }
}

fn has_same_content(one: &File, other: &File) -> io::Result<bool> {
    let (mut ones, mut others) = (Vec::new(), Vec::new());
    loop {
        ones.clear();
        others.clear();
        one.take(1 << 20).read_to_end(&mut ones)?;
        other.take(1 << 20).read_to_end(&mut others)?;
        if ones != others || ones.is_empty() {
            return Ok(ones == others);
        }
    }
}

/// Whether the application can see the directory into which a file is copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    /// The file appears only when it is whole, which is slower.
    InUse,
    Hidden,
}

/// Creates a copy of anything but a directory. Nothing is replaced.
fn create(
    original: &File,
    directory: &File,
    name: &OsStr,
    target: Target,
    progress: Progress<'_>,
) -> io::Result<()> {
    let found = Found::at(original, "")?;
    match found.kind() {
        FileType::RegularFile => {
            let copy = match target {
                Target::InUse => {
                    open(directory, OsStr::new("."), OFlags::TMPFILE | OFlags::WRONLY)?
                }
                Target::Hidden => {
                    open(directory, name, OFlags::CREATE | OFlags::EXCL | OFlags::WRONLY)?
                }
            };
            copy_content(&File::open(path_of(original))?, &copy, progress)?;
            copy_attributes(original, &copy)?;
            if target == Target::InUse {
                fs::linkat(&copy, "", directory, name, AtFlags::EMPTY_PATH)?;
            }
            return Ok(());
        }
        FileType::Symlink => {
            fs::symlinkat(fs::readlinkat(original, "", Vec::new())?, directory, name)?
        }
        kind => {
            let device = fs::makedev(found.0.stx_rdev_major, found.0.stx_rdev_minor);
            fs::mknodat(directory, name, kind, Mode::RUSR, device)?;
        }
    }
    let copy = open(directory, name, OFlags::PATH)?;
    // The application may have put a hard link to another's file in its place.
    let made = Found::at(&copy, "")?;
    if made.kind() != found.kind() || made.0.stx_nlink > 1 {
        return Err(ErrorKind::AlreadyExists.into());
    }
    copy_attributes(original, &copy)
}

/// Copies `path` from one tree to another, with the directories that it needs. It changes nothing that exists, and
/// returns false if something is in the way.
pub(super) fn add(from: &File, to: &File, path: &Path) -> io::Result<bool> {
    let (mut from, mut to) = (open_directory(from, ".")?, open_directory(to, ".")?);
    for name in path {
        let original = open(&from, name, OFlags::PATH).about(path)?;
        if !Found::at(&original, "")?.is_directory() {
            return match create(&original, &to, name, Target::InUse, &|_| Ok(())) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
                created => created.map(|()| true).about(path),
            };
        }
        let is_new = match fs::mkdirat(&to, name, Mode::RWXU) {
            Err(Errno::EXIST) => false,
            made => made.map(|()| true).about(path)?,
        };
        let Some(directory) = if_there(open_directory(&to, name))? else { return Ok(false) };
        if is_new {
            copy_attributes(&original, &directory).about(path)?;
        }
        (from, to) = (original, directory);
    }
    Ok(true)
}

impl<'a> Mirror<'a> {
    pub(super) fn new(from: File, to: File, local: &'a GlobSet, progress: Progress<'a>) -> Self {
        Self {
            from,
            to,
            local,
            progress,
            settled: HashSet::new(),
            settled_before: None,
            first_names: HashMap::new(),
            flagged: Vec::new(),
            excluded: Vec::new(),
        }
    }

    /// Returns the files that have flags of `chattr`.
    pub(super) fn flagged(&self) -> &[(PathBuf, IFlags)] {
        &self.flagged
    }

    /// Returns the excluded directories.
    pub(super) fn excluded(&self) -> &[PathBuf] {
        &self.excluded
    }

    pub(super) fn pass(&mut self) -> io::Result<()> {
        let began = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        // From now on, a write to a page that was mapped and dirty stamps its file again.
        fs::syncfs(&self.from)?;
        let kind = fs::fstatfs(&self.from)?.f_type as u32;
        self.settled_before = (STAMPING.contains(&kind))
            .then(|| began.saturating_sub(STAMP_STEP).as_secs().cast_signed());
        self.first_names.clear();
        self.flagged.clear();
        self.excluded.clear();
        self.directory(&self.from.try_clone()?, &self.to.try_clone()?, Path::new(""))?;
        Ok(fs::syncfs(&self.to)?)
    }

    /// Makes the last pass, and then sets the flags that would have blocked a further pass.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        self.pass()?;
        for (path, flags) in &self.flagged {
            tree::set_flags(&self.to, path, *flags, true).about(path)?;
        }
        Ok(fs::syncfs(&self.to)?)
    }

    fn directory(&mut self, from: &File, to: &File, path: &Path) -> io::Result<()> {
        if path.iter().count() > DEPTH_MAX {
            let top = PathBuf::from_iter(path.iter().take(3));
            return Err(io::Error::other(format!("it is deeper than {DEPTH_MAX} directories")))
                .about(top);
        }
        let is_copied = |name: &OsString| name != OWN || path != Path::new("");
        let mut extra: HashSet<OsString> = names(to)?.into_iter().filter(is_copied).collect();
        for name in if_there(names(from))?.unwrap_or_default().into_iter().filter(is_copied) {
            let Some(found) = if_there(Found::at(from, &name))? else { continue };
            let path = path.join(&name);
            let existing = extra.remove(&name).then(|| Found::at(to, &name)).transpose()?;
            (self.progress)(0)?;
            if !found.flags().is_empty() {
                self.flagged.push((path.clone(), found.flags()));
            }
            if !found.is_directory() {
                self.file(from, &found, to, existing, &path).about(&path)?;
                continue;
            }
            let is_local = self.local.is_match(&path)
                && path.to_str().is_some()
                && self.excluded.last().is_none_or(|it| !path.starts_with(it));
            self.excluded.extend(is_local.then(|| path.clone()));
            if existing.is_none_or(|it| !it.is_directory()) {
                remove(to, &name)?;
                if is_local && !is_staging(&path) {
                    sys::create_subvolume_in(to, &name).about(&path)?;
                } else {
                    fs::mkdirat(to, &name, Mode::RWXU).about(&path)?;
                }
            }
            if let Some(below) = if_there(open_directory(from, &name))? {
                self.directory(&below, &open_directory(to, &name)?, &path)?;
            }
        }
        extra.iter().try_for_each(|name| remove(to, name))?;
        copy_attributes(from, to).about(path)
    }

    fn file(
        &mut self,
        from: &File,
        found: &Found,
        directory: &File,
        existing: Option<Found>,
        path: &Path,
    ) -> io::Result<()> {
        let name = path.file_name().unwrap_or_default();
        let inode = (found.0.stx_dev_major, found.0.stx_dev_minor, found.0.stx_ino);
        let linked = match found.0.stx_nlink {
            0 | 1 => None,
            _ => Some(Linked { inode, target: directory.metadata()?.dev() }),
        };
        if let Some(first) = linked.and_then(|it| self.first_names.get(&it)) {
            let (parent, first) = open_parent(&self.to, first)?;
            remove(directory, name)?;
            return Ok(fs::linkat(parent, first, directory, name, AtFlags::empty())?);
        }
        let version = Sha256::digest(format!("{path:?} {inode:?} {:?}", found.changed_at()));
        let version: [u8; 16] = version.first_chunk().copied().unwrap_or_default();
        let alike = existing.filter(|it| it.looks_like(found));
        let is_settled = alike.is_some() && self.settled.contains(&version);
        if !is_settled {
            let Some(original) = if_there(open(from, name, OFlags::PATH))? else { return Ok(()) };
            // The next pass copies whatever has taken its place.
            if Found::at(&original, "")?.kind() != found.kind() {
                return Ok(());
            }
            self.copy(&original, directory, name, existing, alike)?;
        }
        self.first_names.extend(linked.map(|it| (it, path.to_owned())));
        if self.settled_before.is_some_and(|it| found.changed_at().0 < it) {
            self.settled.insert(version);
        }
        Ok(())
    }

    /// `alike` is the `existing` copy, if it has the original's size and time.
    fn copy(
        &self,
        original: &File,
        directory: &File,
        name: &OsStr,
        existing: Option<Found>,
        alike: Option<Found>,
    ) -> io::Result<()> {
        // A copy with another name may belong to a file that is now a separate one.
        let is_kept = alike
            .is_some_and(|it| it.kind() == FileType::RegularFile && it.0.stx_nlink == 1)
            && has_same_content(
                &File::open(path_of(original))?,
                &open(directory, name, OFlags::RDONLY)?,
            )?;
        if is_kept {
            return copy_attributes(original, &open(directory, name, OFlags::PATH)?);
        }
        if existing.is_some() {
            remove(directory, name)?;
        }
        create(original, directory, name, Target::Hidden, self.progress)
    }
}
