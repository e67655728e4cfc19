//! The system calls for which no library has a safe form: five requests to Btrfs, and mounts that translate owners.

#![expect(unsafe_code, reason = "each call passes a buffer of the size that its request names")]

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Stdio;

use rustix::ioctl::{Opcode, Updater, ioctl, opcode};
use rustix::mount::{OpenTreeFlags, open_tree};

use super::owners::Mapping;

/// Linux's limits for a mapping.
const MAP_BYTES: usize = 4_096;
const MAP_LINES: usize = 340;

const BTRFS: u8 = 0x94;
/// The flag of a read-only snapshot in `btrfs_ioctl_vol_args_v2`.
const CREATE_READ_ONLY: u64 = 2;
/// The same in a subvolume's own flags.
const IS_READ_ONLY: u64 = 1;

/// `btrfs_ioctl_vol_args`.
#[repr(C)]
struct Named {
    fd: i64,
    name: [u8; 4088],
}

/// `btrfs_ioctl_vol_args_v2`.
#[repr(C)]
struct Snapshot {
    fd: i64,
    transaction: u64,
    flags: u64,
    unused: [u64; 4],
    name: [u8; 4040],
}

/// `btrfs_ioctl_get_subvol_info_args`, and the places of three of its fields.
type SubvolumeInfo = [u64; 63];
const INFO_ID: usize = 0;
const INFO_FLAGS: usize = 36;
const INFO_CHANGED_IN: usize = 43;

/// `btrfs_ioctl_dev_info_args`, and the places of three of its fields.
type DeviceInfo = [u64; 512];
const DEVICE_ID: usize = 0;
const DEVICE_ALLOCATED: usize = 3;
const DEVICE_SIZE: usize = 4;

const CREATE: Opcode = opcode::write::<Named>(BTRFS, 14);
const DESTROY: Opcode = opcode::write::<Named>(BTRFS, 15);
const SNAPSHOT: Opcode = opcode::write::<Snapshot>(BTRFS, 23);
const DEVICE_INFO: Opcode = opcode::read_write::<DeviceInfo>(BTRFS, 30);
const SUBVOLUME_INFO: Opcode = opcode::read::<SubvolumeInfo>(BTRFS, 60);
const SYNC: Opcode = opcode::none(BTRFS, 8);

fn request<const CODE: Opcode, T>(file: impl AsFd, argument: &mut T) -> io::Result<()> {
    // SAFETY: each code above is built from the type that is passed with it, and those hold only integers.
    Ok(unsafe { ioctl(file, Updater::<CODE, T>::new(argument)) }?)
}

fn terminated<const N: usize>(name: &OsStr) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    let room = bytes[..N - 1].get_mut(..name.len()).ok_or(io::ErrorKind::InvalidFilename)?;
    room.copy_from_slice(name.as_bytes());
    Ok(bytes)
}

fn parent_and_name(path: &Path) -> io::Result<(File, &OsStr)> {
    let (parent, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
    Ok((File::open(parent)?, name))
}

pub(super) fn create_subvolume_in(directory: impl AsFd, name: &OsStr) -> io::Result<()> {
    request::<CREATE, _>(directory, &mut Named { fd: 0, name: terminated(name)? })
}

pub(super) fn create_subvolume(path: &Path) -> io::Result<()> {
    let (parent, name) = parent_and_name(path)?;
    create_subvolume_in(parent, name)
}

/// Deletes a subvolume, if it exists. Its room becomes free later.
pub(super) fn destroy_subvolume(path: &Path) -> io::Result<()> {
    let (parent, name) = parent_and_name(path)?;
    match request::<DESTROY, _>(parent, &mut Named { fd: 0, name: terminated(name)? }) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    ReadOnly,
    Writable,
}

/// Takes a snapshot. It is on the disk when this returns.
pub(super) fn snapshot(subvolume: &Path, path: &Path, access: Access) -> io::Result<()> {
    let (subvolume, (parent, name)) = (File::open(subvolume)?, parent_and_name(path)?);
    let mut argument = Snapshot {
        fd: subvolume.as_raw_fd().into(),
        transaction: 0,
        flags: if access == Access::ReadOnly { CREATE_READ_ONLY } else { 0 },
        unused: [0; 4],
        name: terminated(name)?,
    };
    request::<SNAPSHOT, _>(parent, &mut argument)
}

/// The state of a subvolume as of the last commit.
#[derive(Clone, Copy, Debug)]
pub(super) struct Subvolume {
    pub(super) id: u64,
    pub(super) is_read_only: bool,
    /// The last transaction that changed one of its files. A snapshot inherits it.
    pub(super) changed_in: u64,
}

pub(super) fn subvolume(path: &Path) -> io::Result<Subvolume> {
    let mut info: SubvolumeInfo = [0; 63];
    request::<SUBVOLUME_INFO, _>(File::open(path)?, &mut info)?;
    Ok(Subvolume {
        id: info[INFO_ID],
        is_read_only: info[INFO_FLAGS] & IS_READ_ONLY != 0,
        changed_in: info[INFO_CHANGED_IN],
    })
}

/// The first device of a file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Device {
    pub(super) size: u64,
    /// The part that is given to neither data nor metadata yet.
    pub(super) unallocated: u64,
}

pub(super) fn device(path: &Path) -> io::Result<Device> {
    let mut info: DeviceInfo = [0; 512];
    info[DEVICE_ID] = 1;
    request::<DEVICE_INFO, _>(File::open(path)?, &mut info)?;
    let size = info[DEVICE_SIZE];
    Ok(Device { size, unallocated: size.saturating_sub(info[DEVICE_ALLOCATED]) })
}

/// Makes Btrfs free the room of deleted subvolumes now, rather than in half a minute.
pub(super) fn wake_cleaner(path: &Path) -> io::Result<()> {
    request::<SYNC, _>(File::open(path)?, &mut ())
}

/// Returns a mount of `directory` that is attached nowhere yet, and shows its owners by `mapping`.
pub(super) fn view(directory: &Path, mapping: &Mapping, access: Access) -> io::Result<OwnedFd> {
    let flags = OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC;
    let tree = open_tree(rustix::fs::CWD, directory, flags)?;
    let namespace = (!mapping.is_identity()).then(|| user_namespace(mapping)).transpose()?;
    // With access times, each read would be a change to copy.
    let mut attributes = libc::mount_attr {
        attr_set: libc::MOUNT_ATTR_NOATIME,
        attr_clr: libc::MOUNT_ATTR__ATIME,
        propagation: 0,
        userns_fd: 0,
    };
    if access == Access::ReadOnly {
        attributes.attr_set |= libc::MOUNT_ATTR_RDONLY;
    }
    if let Some(namespace) = &namespace {
        attributes.attr_set |= libc::MOUNT_ATTR_IDMAP;
        attributes.userns_fd = namespace.as_raw_fd().cast_unsigned().into();
    }
    // SAFETY: the path and the attributes outlive the call, which only reads them.
    let result = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            tree.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_EMPTY_PATH,
            &raw const attributes,
            size_of::<libc::mount_attr>(),
        )
    };
    if result != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(tree)
}

/// A mount takes its mapping from a user namespace, which only a process without threads can create.
fn user_namespace(mapping: &Mapping) -> io::Result<File> {
    let maps = [mapping.users.ranges(), mapping.groups.ranges()];
    if maps.iter().any(|it| it.len() >= MAP_BYTES || it.lines().count() > MAP_LINES) {
        let why = "too many owners have other numbers on this host: give them the same, or write owners = \"number\"";
        return Err(io::Error::other(why));
    }
    let mut command = crate::tool::command("cat").into_std();
    // SAFETY: the closure makes one system call, and allocates nothing.
    unsafe {
        command.pre_exec(|| match libc::unshare(libc::CLONE_NEWUSER) {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        })
    };
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let process = Path::new("/proc").join(child.id().to_string());
    let namespace = std::fs::write(process.join("uid_map"), &maps[0])
        .and_then(|()| std::fs::write(process.join("gid_map"), &maps[1]))
        .and_then(|()| File::open(process.join("ns/user")));
    // This closes its input.
    child.wait()?;
    namespace
}
