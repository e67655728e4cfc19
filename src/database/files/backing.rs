//! The storage of a volume: the host's own Btrfs, a device, or an image that grows.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use indicatif::HumanBytes;
use rustix::fs::{FallocateFlags, StatVfsMountFlags, fallocate, statfs, statvfs, syncfs};
use rustix::mount::{MountPropagationFlags, UnmountFlags, mount_change, unmount};
use serde::{Deserialize, Serialize};

use super::mirror::Progress;
use super::mounts::Mounts;
use super::place::{bind, create_private, run_path};
use super::sys;
use super::tree::{About as _, if_there};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const BTRFS: u32 = 0x9123_683e;
/// Without `flushoncommit`, a snapshot can have a file's name and lack what was written to it before.
const OPTIONS: &str = "noatime,flushoncommit";
/// The room that an empty Btrfs needs.
const EMPTY_BYTES: u64 = 64 * MIB;
/// The room for what an application writes until a deleted snapshot's room is free.
const WRITTEN_MEANWHILE: u64 = 256 * MIB;
/// The smallest step by which an image grows.
const STEP_MIN: u64 = 16 * MIB;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Backing {
    Subvolume(PathBuf),
    Device { path: PathBuf, label: String },
    Image(PathBuf),
}

/// The room for a volume, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    /// The room that its files and snapshots take. On the host's own Btrfs, that includes all else.
    pub(super) used: u64,
    pub(super) free: u64,
    /// The room that an image can still take from the host's disk.
    pub(super) spare: u64,
    /// The size of the disk.
    capacity: u64,
    pub(super) is_read_only: bool,
}

impl Room {
    pub(super) const fn left(&self) -> u64 {
        self.free + self.spare
    }

    fn margin(&self) -> u64 {
        (self.capacity / 10).min(20 * GIB)
    }

    /// Returns whether the past must make way.
    pub(super) fn is_tight(&self) -> bool {
        self.left() < self.margin()
    }

    /// Returns whether even the snapshot that the next copy would build on must make way.
    pub(super) fn is_critical(&self) -> bool {
        self.left() < (self.margin() / 4).max(self.margin().min(WRITTEN_MEANWHILE))
    }

    pub(super) const fn is_full(&self) -> bool {
        self.free < MIB && self.spare < STEP_MIN
    }

    /// Returns the room that an image keeps ahead of its writers.
    fn headroom(&self) -> u64 {
        (self.capacity / 12).clamp(GIB, 4 * GIB).min(self.left() / 2)
    }

    /// Returns the room of an image that is yet to be made in `directory`.
    fn for_image(directory: &Path) -> io::Result<Self> {
        let disk = statvfs(directory).about(directory)?;
        let capacity = disk.f_blocks * disk.f_frsize;
        // The host's logs, and the agent itself, must still be able to write.
        let spare = (disk.f_bavail * disk.f_frsize).saturating_sub((capacity / 20).min(GIB));
        Ok(Self { used: 0, free: 0, spare, capacity, is_read_only: false })
    }

    pub(super) fn check(&self, needed: u64) -> io::Result<()> {
        if needed <= self.left() {
            return Ok(());
        }
        let (needed, left) = (HumanBytes(needed), HumanBytes(self.left()));
        let text = format!(
            "the files need {needed}, and the volume's disk has {left} left: make room, or name another disk as `volume`"
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, text))
    }
}

pub(super) fn run(program: &str, arguments: &[&dyn AsRef<OsStr>]) -> io::Result<String> {
    let mut command = crate::tool::command(program);
    command.args(arguments.iter().map(|it| it.as_ref()));
    crate::tool::output_blocking(&mut command).map_err(io::Error::other)
}

/// Checks that this host can have a volume at all.
pub(super) fn check_host() -> io::Result<()> {
    let is_loaded = fs::read_to_string("/proc/filesystems")?.contains("btrfs");
    if !is_loaded && run("modprobe", &[&"--dry-run", &"btrfs"]).is_err() {
        return Err(io::Error::other(
            "this kernel has no Btrfs: use one that has, such as Debian's",
        ));
    }
    let found = run("btrfs", &[&"--version"]).map(drop);
    found.map_err(|error| io::Error::other(format!("{error}; install btrfs-progs")))
}

fn label_of(device: &Path) -> String {
    let label = run("blkid", &[&"--probe", &"--match-tag=LABEL", &"--output=value", &device]);
    label.unwrap_or_default().trim().to_owned()
}

/// Reads a whole device, because data need not have a signature.
fn check_empty(device: &Path, progress: Progress<'_>) -> io::Result<()> {
    // This fails for a device that is in use.
    let mut file =
        OpenOptions::new().read(true).custom_flags(libc::O_EXCL).open(device).about(device)?;
    let (mut buffer, zeros) = (vec![0; 1 << 20], vec![0; 1 << 20]);
    loop {
        let length = file.read(&mut buffer).about(device)?;
        if length == 0 {
            return Ok(());
        }
        if buffer[..length] != zeros[..length] {
            return Err(io::Error::other(format!(
                "{} is not empty, so Biplane does not format it: name another device as `volume`, or give it a Btrfs yourself, \
                 mount that, and name its directory",
                device.display()
            )));
        }
        progress(length as u64)?;
    }
}

fn reserve(image: &File, size: u64) -> io::Result<()> {
    fallocate(image, FallocateFlags::empty(), 0, size)?;
    // ZFS accepts the request, and reserves nothing.
    if image.metadata()?.blocks() * 512 + MIB < size {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(())
}

impl Backing {
    /// Chooses the storage for a place, which is a device or a directory.
    pub(super) fn at(place: &Path, label: &str) -> io::Result<Self> {
        if fs::metadata(place).about(place)?.file_type().is_block_device() {
            return Ok(Self::Device { path: place.to_owned(), label: format!("biplane-{label}") });
        }
        let place = fs::canonicalize(place)?;
        Ok(if statfs(&place)?.f_type as u32 == BTRFS {
            Self::Subvolume(place.join(label))
        } else {
            Self::Image(place.join(format!("{label}.img")))
        })
    }

    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Subvolume(path) | Self::Device { path, .. } | Self::Image(path) => path,
        }
    }

    /// The directory at which the volume is mounted.
    pub(super) fn point(&self) -> PathBuf {
        run_path("volume", self.path())
    }

    /// The directory of an image, whose disk can fail apart from the volume.
    pub(super) fn directory_of_image(&self) -> Option<&Path> {
        match self {
            Self::Image(file) => file.parent(),
            Self::Subvolume(_) | Self::Device { .. } => None,
        }
    }

    pub(super) const fn description(&self) -> &'static str {
        match self {
            Self::Subvolume(_) => "on the host's Btrfs, which now has the option `flushoncommit`",
            Self::Device { .. } => "on its own device",
            Self::Image(_) => "in an image that grows with the data",
        }
    }

    /// One that the application's user has put there does not count.
    pub(super) fn exists(&self) -> bool {
        match self {
            Self::Device { path, label } => label_of(path) == *label,
            Self::Subvolume(path) | Self::Image(path) => {
                fs::symlink_metadata(path).is_ok_and(|it| it.uid() == 0 && !it.is_symlink())
            }
        }
    }

    /// Creates the volume with room for `bytes`, unless it exists.
    pub(super) fn create(&self, bytes: u64, progress: Progress<'_>) -> io::Result<()> {
        if self.exists() {
            return Ok(());
        }
        match self {
            Self::Subvolume(path) => sys::create_subvolume(path).about(path),
            Self::Device { path, label } => {
                check_empty(path, progress)?;
                run("mkfs.btrfs", &[&"--label", label, path]).map(drop)
            }
            Self::Image(file) => {
                let draft = file.with_extension("new");
                if_there(fs::remove_file(&draft))?;
                let mut room = Room::for_image(file.parent().unwrap_or(file))?;
                room.check(bytes + EMPTY_BYTES)?;
                (room.used, room.spare) = (bytes, room.spare - bytes - EMPTY_BYTES);
                let image =
                    OpenOptions::new().write(true).create_new(true).mode(0o600).open(&draft)?;
                // A hole in an image on a full disk would be an I/O error.
                let size = (bytes + EMPTY_BYTES + room.headroom()) / MIB * MIB;
                reserve(&image, size)
                    .about("cannot reserve room for the image; name a device as `volume`")?;
                // A second copy of the metadata would lie in the same file.
                run("mkfs.btrfs", &[&"--nodiscard", &"--metadata=single", &draft])?;
                image.sync_all()?;
                fs::rename(&draft, file)?;
                biplane_files::sync_parent(file)
            }
        }
    }

    pub(super) fn mount(&self) -> io::Result<()> {
        let point = self.point();
        if Mounts::read()?.at(&point).is_none() {
            if !self.exists() {
                return Err(io::Error::other(format!("{} is missing", self.path().display())));
            }
            create_private(&point)?;
            // A discard would punch holes into the image. Most virtual disks claim to rotate, and without `ssd`, Btrfs
            // then delays an `fsync` to gather others.
            let of_image = format!("{OPTIONS},loop,nodiscard,ssd");
            match self {
                Self::Subvolume(path) => bind(&File::open(path)?, &point)?,
                Self::Device { path, .. } => {
                    drop(run("mount", &[&"-tbtrfs", &"-o", &OPTIONS, path, &point])?)
                }
                Self::Image(file) => {
                    drop(run("mount", &[&"-tbtrfs", &"-o", &of_image, file, &point])?)
                }
            }
            mount_change(&point, MountPropagationFlags::PRIVATE)?;
        }
        let mounts = Mounts::read()?;
        let mount = mounts.at(&point).ok_or(io::ErrorKind::NotFound).about(&point)?;
        if !mount.options.contains("flushoncommit") {
            run("mount", &[&"-o", &"remount,flushoncommit", &point])?;
        }
        if matches!(self, Self::Image(_))
            && let Err(error) = run("losetup", &[&"--direct-io=on", &mount.source])
        {
            tracing::debug!(%error, "the image's disk has no direct I/O, so its pages are cached twice");
        }
        Ok(())
    }

    /// Unmounts an empty volume, and gives its room back. A device keeps its file system.
    pub(super) fn remove(&self) -> io::Result<()> {
        unmount(self.point(), UnmountFlags::DETACH)?;
        match self {
            Self::Subvolume(path) => sys::destroy_subvolume(path),
            Self::Device { .. } => Ok(()),
            Self::Image(file) => fs::remove_file(file),
        }
    }

    pub(super) fn room(&self) -> io::Result<Room> {
        let own = statvfs(self.point())?;
        let disk = self.directory_of_image().map(Room::for_image).transpose()?;
        Ok(Room {
            used: (own.f_blocks - own.f_bfree) * own.f_frsize,
            free: own.f_bavail * own.f_frsize,
            spare: disk.map_or(0, |it| it.spare),
            capacity: disk.map_or(own.f_blocks * own.f_frsize, |it| it.capacity),
            is_read_only: own.f_flag.contains(StatVfsMountFlags::RDONLY),
        })
    }

    /// Grows an image ahead of its writers and of `coming` bytes, or gives room back to a host that is short of it.
    pub(super) fn fit(&self, coming: u64, may_shrink: bool) -> io::Result<()> {
        let Self::Image(file) = self else { return Ok(()) };
        let (room, point) = (self.room()?, self.point());
        let device = sys::device(&point)?;
        // `fstrim` punches holes into an image whatever its options are.
        if fs::metadata(file).about(file)?.blocks() * 512 + MIB < device.size {
            let image = OpenOptions::new().write(true).open(file)?;
            return fallocate(image, FallocateFlags::empty(), 0, device.size).about(file);
        }
        // Metadata can run out while data has room, so only what is given to neither counts.
        let wanted =
            room.headroom() + coming.saturating_sub(room.free.saturating_sub(device.unallocated));
        let growth = wanted.saturating_sub(device.unallocated).min(room.spare) / MIB * MIB;
        let grows = growth >= (room.headroom() / 4).max(STEP_MIN);
        let surplus = device.unallocated.saturating_sub(wanted) / MIB * MIB;
        let shrinks =
            may_shrink && surplus > wanted / 2 + STEP_MIN && room.spare < 2 * room.margin();
        if !grows && !shrinks {
            return Ok(());
        }
        let image = OpenOptions::new().write(true).open(file).about(file)?;
        let mounts = Mounts::read()?;
        let on_loop = &mounts.at(&point).ok_or(io::ErrorKind::NotFound).about(&point)?.source;
        let resize =
            |size: u64| run("btrfs", &[&"filesystem", &"resize", &size.to_string(), &point]);
        if grows {
            fallocate(&image, FallocateFlags::empty(), device.size, growth).about(file)?;
            image.sync_all()?;
            run("losetup", &[&"--set-capacity", on_loop])?;
            return resize(device.size + growth).map(drop);
        }
        resize(device.size - surplus)?;
        syncfs(File::open(&point)?)?;
        image.set_len(sys::device(&point)?.size)?;
        run("losetup", &[&"--set-capacity", on_loop]).map(drop)
    }
}
