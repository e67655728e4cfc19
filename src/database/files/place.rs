//! One of the store's directories on this host. The volume is mounted over it. The directory beneath is empty and
//! immutable, so nothing can be written there while the volume is away.
//!
//! | in `.biplane`, beneath | content |
//! |---|---|
//! | `LABEL.img`, or the subvolume `LABEL` | the volume, in the first directory, unless `volume` names another place |
//! | `volume.json` | the layout, in case the agent's `data_dir` is lost |
//! | `original-TIME` | the files from before the move into the volume |
//! | `set-aside/TIME` | the sets of version 0.4.0 |

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, fchown};
use std::path::{Path, PathBuf};

use biplane_model::WallTime;
use rustix::fs::{CWD, IFlags, Mode, RenameFlags, fchmod, futimens, renameat_with, syncfs};
use rustix::mount::{
    MountPropagationFlags, MoveMountFlags, OpenTreeFlags, UnmountFlags, mount_change, move_mount,
    open_tree, unmount,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::mirror::{copy_attributes, times_of};
use super::mounts::{Mount, Mounts};
use super::settings::{CopiedPath, is_of_the_host};
use super::tree::{self, About as _, Found, if_there, open_directory, set_own_flags};

pub(super) const OWN: &str = ".biplane";
pub(super) const ORIGINAL: &str = "original-";
/// An original while its files are moved there.
const UNFINISHED: &str = "unfinished";
/// Holds the engine's mounts. They are not in `data_dir`, which operators may delete.
pub(super) const RUN: &str = "/run/biplane-volumes";

/// Returns the name in `/run` for something that belongs to `path`.
pub(super) fn run_path(kind: &str, path: &Path) -> PathBuf {
    let digest = Sha256::digest(path.as_os_str().as_bytes());
    Path::new(RUN).join(format!("{kind}-{}", hex::encode(&digest[..5])))
}

pub(super) fn create_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory).about(directory)
}

/// Mounts `directory` a second time, without the mounts below it. Later mounts on either do not reach the other.
pub(super) fn bind(directory: &File, point: &Path) -> io::Result<()> {
    create_private(point)?;
    let flags = OpenTreeFlags::OPEN_TREE_CLONE
        | OpenTreeFlags::OPEN_TREE_CLOEXEC
        | OpenTreeFlags::AT_EMPTY_PATH;
    attach(&open_tree(directory, "", flags).about(point)?, point)?;
    mount_change(point, MountPropagationFlags::PRIVATE).about(point)
}

fn attach(tree: &OwnedFd, point: &Path) -> io::Result<()> {
    move_mount(tree, "", CWD, point, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH).about(point)
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    /// The directory, without any link.
    pub(super) path: PathBuf,
    /// Whether its files are those in the volume. Storing this is the one step that moves them in or out.
    pub(super) is_inside: bool,
}

/// A mount below a place, which is carried over when the place shows another tree.
struct Carried {
    point: PathBuf,
    tree: OwnedFd,
}

impl Place {
    /// Finds the directory that a path leads to.
    pub(super) fn of(CopiedPath { name, path }: &CopiedPath) -> io::Result<Self> {
        let real = fs::canonicalize(path).about(name)?;
        let target = fs::metadata(&real)?;
        let refuse = |why: String| Err(io::Error::other(format!("{name} {why}: correct `paths`")));
        if !target.is_dir() {
            return refuse("is no directory".to_owned());
        }
        // A user's link must not get the agent to cover another user's directory.
        let mut links = path.ancestors().filter_map(|it| fs::symlink_metadata(it).ok());
        let is_foreign = links.any(|it| it.is_symlink() && ![0, target.uid()].contains(&it.uid()));
        if is_foreign || is_of_the_host(&real) {
            return refuse(format!("leads to {}, which is not its owner's", real.display()));
        }
        Ok(Self { path: real, is_inside: false })
    }

    /// The directory on the host's own disk, whatever is mounted over it or below it.
    pub(super) fn beneath(&self) -> PathBuf {
        run_path("beneath", &self.path)
    }

    /// Its `.biplane`, which the application's user cannot replace there.
    pub(super) fn own(&self) -> PathBuf {
        run_path("own", &self.path)
    }

    pub(super) fn is_pinned(&self, mounts: &Mounts) -> bool {
        mounts.at(&self.own()).is_some()
    }

    /// Makes `beneath` and `own` usable.
    pub(super) fn pin(&self) -> io::Result<()> {
        let mounts = Mounts::read()?;
        if self.is_pinned(&mounts) {
            return Ok(());
        }
        if mounts.at(&self.beneath()).is_none() {
            bind(&File::open(&self.path).about(&self.path)?, &self.beneath())?;
        }
        let beneath = File::open(self.beneath())?;
        if !self.beneath().join(OWN).exists() {
            let before = Found::at(&beneath, "")?;
            create_private(&self.beneath().join(OWN))?;
            futimens(&beneath, &times_of(&before))?;
        }
        let own = open_directory(&beneath, OWN).about(self.path.join(OWN))?;
        fchown(&own, Some(0), Some(0))?;
        fchmod(&own, Mode::RWXU)?;
        bind(&own, &self.own())
    }

    pub(super) fn unpin(&self) -> io::Result<()> {
        let mounts = Mounts::read()?;
        let pinned = [self.own(), self.beneath()].into_iter().filter(|it| mounts.at(it).is_some());
        pinned.into_iter().try_for_each(|it| unmount(&it, UnmountFlags::DETACH).about(it))
    }

    /// Returns the mount of `pool` that covers this place.
    pub(super) fn cover<'a>(&self, mounts: &'a Mounts, pool: &Mount) -> Option<&'a Mount> {
        mounts
            .at(&self.path)
            .filter(|it| it.device == pool.device && it.root.starts_with(&pool.root))
    }

    /// Shows `view` here, or without one, what lies beneath.
    pub(super) fn show(&self, pool: &Mount, view: Option<&OwnedFd>) -> io::Result<()> {
        let mut carried = Vec::new();
        loop {
            let mounts = Mounts::read()?;
            let is_covered = self.cover(&mounts, pool).is_some();
            for Mount { point, .. } in mounts.below(&self.path) {
                carried.retain(|it: &Carried| it.point != *point);
                if is_covered || view.is_some() {
                    let flags = OpenTreeFlags::OPEN_TREE_CLONE
                        | OpenTreeFlags::OPEN_TREE_CLOEXEC
                        | OpenTreeFlags::AT_RECURSIVE;
                    carried.push(Carried {
                        point: point.clone(),
                        tree: open_tree(CWD, point, flags)?,
                    });
                }
            }
            if !is_covered {
                break;
            }
            unmount(&self.path, UnmountFlags::DETACH).about(&self.path)?;
        }
        view.into_iter().try_for_each(|it| attach(it, &self.path))?;
        for Carried { point, tree } in carried {
            // A copy may lack the directory, or have a link in its place.
            if fs::canonicalize(&point).is_ok_and(|it| it == point) {
                attach(&tree, &point)?;
            }
        }
        Ok(())
    }

    pub(super) fn set_immutable(&self, on: bool) -> io::Result<()> {
        set_own_flags(&File::open(self.beneath())?, IFlags::IMMUTABLE, on)
            .about(format!("cannot change the flag `immutable` of {}", self.path.display()))
    }

    /// Moves all that lies beneath into an original, and closes the directory. It can be repeated after a crash.
    pub(super) fn seal(&self, now: WallTime) -> io::Result<()> {
        let (beneath, unfinished) = (self.beneath(), self.beneath().join(OWN).join(UNFINISHED));
        let points = Mounts::read()?.0.into_iter().map(|it| it.point);
        let points = Vec::from_iter(
            points.filter_map(|it| Some(beneath.join(it.strip_prefix(&self.path).ok()?))),
        );
        self.set_immutable(false)?;
        let left_over = if_there(fs::symlink_metadata(&unfinished))?;
        if left_over.as_ref().is_some_and(|it| !it.is_dir()) {
            fs::remove_file(&unfinished)?;
        }
        if move_entries(&beneath, &unfinished, &points)? > 0 || left_over.is_some() {
            fs::rename(&unfinished, unfinished.with_file_name(format!("{ORIGINAL}{now}")))?;
        } else {
            fs::remove_dir_all(&unfinished)?;
        }
        self.set_immutable(true)?;
        Ok(syncfs(File::open(beneath)?)?)
    }
}

/// Moves a directory's entries, and returns how many. The way to each of the mount `points` stays, for the next boot.
fn move_entries(from: &Path, to: &Path, points: &[PathBuf]) -> io::Result<u64> {
    let source = File::open(from).about(from)?;
    if !to.exists() {
        create_private(to)?;
        copy_attributes(&source, &File::open(to)?)?;
    }
    let (target, mut moved) = (File::open(to)?, 0);
    for name in tree::names(&source)? {
        let (path, found) = (from.join(&name), Found::at(&source, &name)?);
        if to.starts_with(&path) || points.contains(&path) {
            continue;
        }
        if points.iter().any(|it| it.starts_with(&path)) {
            moved += move_entries(&path, &to.join(&name), points)?;
            continue;
        }
        let flags = found.flags();
        if !flags.is_empty() {
            tree::set_flags(&source, Path::new(&name), flags, false)?;
        }
        match renameat_with(&source, &name, &target, &name, RenameFlags::NOREPLACE)
            .map_err(io::Error::from)
        {
            // An overlay does not rename the directories of its lower layer.
            Err(error)
                if found.is_directory()
                    && matches!(
                        error.kind(),
                        ErrorKind::CrossesDevices | ErrorKind::AlreadyExists
                    ) =>
            {
                move_entries(&path, &to.join(&name), points)?;
                fs::remove_dir(&path).about(&path)?;
            }
            renamed => renamed.about(&path)?,
        }
        if !flags.is_empty() {
            tree::set_flags(&target, Path::new(&name), flags, true)?;
        }
        moved += 1;
    }
    Ok(moved)
}
