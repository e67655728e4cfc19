//! Finds out from Linux which files processes write to.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::fanotify::{EventFFlags, Fanotify, InitFlags, MarkFlags, MaskFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::{Instant, sleep};

use super::Files;
use super::mounts::{Mount, Mounts};
use super::place::RUN;
use super::state::Status;
use super::volume::Volume;

/// Time between two looks at the files that stay open.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// The reading of events is followed by a pause this many times as long. A busy host's events are then a sample.
const IDLE_FACTOR: u32 = 50;
/// The number of events that are looked at in one reading.
const SAMPLED: usize = 200;
/// The file systems on local disks. To ask another kind could hang.
const ON_DISKS: [&str; 7] = ["btrfs", "ext2", "ext3", "ext4", "f2fs", "xfs", "zfs"];
/// Directories with these names, and files with these endings, hold nothing that a move must take along.
const PASSING_DIRECTORIES: [&str; 4] = ["log", "logs", "tmp", "temp"];
const PASSING_ENDINGS: [&str; 4] = ["log", "lock", "pid", "tmp"];
/// Podman runs in the units that call it, and keeps its own records there.
const PODMAN: &str = "/var/lib/containers";

/// What keeps a directory in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Holding {
    Writes,
    /// Also a working directory, from which a process would go on writing to the original.
    Anything,
}

fn processes() -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let is_other = |it: u32| it != std::process::id();
    entries
        .filter(move |it| it.file_name().to_string_lossy().parse().is_ok_and(is_other))
        .map(|it| it.path())
}

/// Returns the files that a process can write to without opening them again.
fn open_for_writing(process: &Path) -> Vec<PathBuf> {
    let descriptors = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    let writable =
        descriptors.filter(|it| it.metadata().is_ok_and(|it| it.permissions().mode() & 0o200 != 0));
    let maps = fs::read(process.join("maps")).unwrap_or_default();
    let maps = String::from_utf8_lossy(&maps);
    let shared = maps
        .lines()
        .filter(|it| it.split(' ').nth(1).is_some_and(|it| it.contains('w') && it.ends_with('s')));
    let mapped = shared.filter_map(|it| Some(PathBuf::from(&it[it.find('/')?..])));
    writable.filter_map(|it| fs::read_link(it.path()).ok()).chain(mapped).collect()
}

/// Checks that no process is left in these directories, whose writes a last pass would miss.
pub(super) fn check_unused(directories: &[PathBuf], holding: Holding) -> io::Result<()> {
    check_not_mounted_elsewhere(directories)?;
    check_processes(processes(), directories, holding)
}

fn check_processes(
    processes: impl Iterator<Item = PathBuf>,
    directories: &[PathBuf],
    holding: Holding,
) -> io::Result<()> {
    for process in processes {
        let directory =
            fs::read_link(process.join("cwd")).ok().filter(|_| holding == Holding::Anything);
        let mut held = open_for_writing(&process).into_iter().chain(directory);
        let Some(path) = held.find(|it| directories.iter().any(|top| it.starts_with(top))) else {
            continue;
        };
        let (user, path) = (name_of(&process), path.display());
        return Err(io::Error::other(format!(
            "{user} uses {path}: if you work there, run `cd /`; otherwise end that process, or add its unit to `units`"
        )));
    }
    Ok(())
}

fn name_of(process: &Path) -> String {
    let name = fs::read_to_string(process.join("comm")).unwrap_or_default();
    format!("{} (process {})", name.trim(), process.file_name().unwrap_or_default().display())
}

/// A container, or another mount of a directory, would keep the old files when that directory shows new ones.
fn check_not_mounted_elsewhere(directories: &[PathBuf]) -> io::Result<()> {
    let own = Mounts::read()?;
    let mut namespaces = BTreeSet::new();
    for process in processes()
        .filter(|it| fs::read_link(it.join("ns/mnt")).is_ok_and(|it| namespaces.insert(it)))
    {
        let Ok(Mounts(theirs)) = Mounts::seen_by(&process) else { continue };
        for (directory, home) in directories.iter().filter_map(|it| Some((it, own.of(it)?))) {
            let root = home.root.join(directory.strip_prefix(&home.point).unwrap_or(directory));
            let is_second = |it: &&Mount| {
                let is_same = it.point == home.point && it.root == home.root;
                it.device == home.device
                    && it.root.starts_with(&root)
                    && !is_same
                    && !it.point.starts_with(RUN)
            };
            if let Some(Mount { point, .. }) = theirs.iter().find(is_second) {
                let (directory, point, user) =
                    (directory.display(), point.display(), name_of(&process));
                return Err(io::Error::other(format!(
                    "files of {directory} are also mounted at {point}, for {user}: stop that container, or unmount them"
                )));
            }
        }
    }
    Ok(())
}

fn is_passing(file: &Path) -> bool {
    if let Ok(inside) = file.strip_prefix(PODMAN) {
        return !inside.starts_with("storage/volumes");
    }
    let is_passing =
        |name: &str| PASSING_DIRECTORIES.contains(&name) || name.to_lowercase().contains("cache");
    let directories = file.parent().into_iter().flatten();
    directories.filter_map(|it| it.to_str()).any(is_passing)
        || file.extension().is_some_and(|it| PASSING_ENDINGS.iter().any(|ending| it == *ending))
}

/// Watches all local disks for files that are closed after a write.
fn watch_disks(volume: &Volume) -> io::Result<Fanotify> {
    let flags = InitFlags::FAN_CLASS_NOTIF | InitFlags::FAN_CLOEXEC | InitFlags::FAN_NONBLOCK;
    let watcher = Fanotify::init(
        flags,
        EventFFlags::O_RDONLY
            | EventFFlags::O_CLOEXEC
            | EventFFlags::O_NONBLOCK
            | EventFFlags::O_LARGEFILE,
    )?;
    let mounts = Mounts::read()?;
    let is_local = |it: &&Mount| ON_DISKS.contains(&it.kind.as_str()) || it.point == Path::new("/");
    // All writes to a file system of the volume's own are copied.
    let own = volume.own_mount(&mounts)?;
    let is_volume = |it: &Mount| it.device == own.device && own.root == Path::new("/");
    for mount in mounts.0.iter().filter(is_local).filter(|it| !is_volume(it)) {
        let how = MarkFlags::FAN_MARK_ADD | MarkFlags::FAN_MARK_FILESYSTEM;
        if let Err(error) =
            watcher.mark(how, MaskFlags::FAN_CLOSE_WRITE, rustix::fs::CWD, Some(&mount.point))
        {
            tracing::debug!(%error, "cannot watch {}", mount.point.display());
        }
    }
    Ok(watcher)
}

impl Files {
    /// Like `check_unused`, while the application runs, so that it is not stopped in vain. Only units tell which processes are its.
    pub(super) fn check_only_application_uses(&self, directories: &[PathBuf]) -> io::Result<()> {
        let is_of_group = self.membership();
        let is_other = |it: &PathBuf| !self.settings.units.is_empty() && !is_of_group(it);
        check_processes(processes().filter(is_other), directories, Holding::Anything)
    }

    /// An application that ran before its agent may have its files open.
    pub(super) fn check_application_has_left(&self) -> io::Result<()> {
        let (is_of_group, paths) = (self.membership(), self.settings.paths.iter());
        let directories = Vec::from_iter(paths.map(|it| it.path.clone()));
        check_processes(processes().filter(|it| is_of_group(it)), &directories, Holding::Anything)
            .map_err(|_| {
                io::Error::other("the running application uses it, and would have to restart")
            })
    }

    /// Watches where the group's units write, while this host runs them. Runs until the future is dropped.
    pub(super) async fn keep_watching_writers(&self) {
        if self.settings.units.is_empty() {
            return;
        }
        loop {
            let serves =
                |it: &Status| it.source().cloned().filter(|_| it.is_attached && it.is_serving());
            let volume = self.until(serves).await;
            tokio::select! {
                () = self.until(|it| serves(it).is_none().then_some(())) => {}
                () = self.keep_reading_events(&volume) => {}
                () = self.keep_looking_at_processes(&volume) => {}
            }
        }
    }

    async fn keep_looking_at_processes(&self, volume: &Arc<Volume>) {
        loop {
            let volume = Arc::clone(volume);
            let looked = self.blocking(move |files| {
                let is_of_group = files.membership();
                let open =
                    processes().filter(|it| is_of_group(it)).flat_map(|it| open_for_writing(&it));
                BTreeSet::from_iter(open).into_iter().for_each(|it| files.note_write(&volume, it));
                Ok(())
            });
            // It fails only while the agent stops.
            let _ = looked.await;
            sleep(LOOK_EVERY).await;
        }
    }

    async fn keep_reading_events(&self, volume: &Arc<Volume>) {
        let read = async {
            let own = Arc::clone(volume);
            let watcher = Arc::new(self.blocking(move |_| watch_disks(&own)).await?);
            #[expect(
                deprecated,
                reason = "the replacement is unsafe because a descriptor may be closed; this one is owned"
            )]
            let events =
                AsyncFd::with_interest(watcher.as_fd().try_clone_to_owned()?, Interest::READABLE)?;
            loop {
                events.readable().await?.clear_ready();
                let (began, watcher, volume) =
                    (Instant::now(), Arc::clone(&watcher), Arc::clone(volume));
                self.blocking(move |files| files.read_events(&watcher, &volume)).await?;
                // An event that waits keeps its disk from being unmounted.
                sleep((began.elapsed() * IDLE_FACTOR).min(Duration::from_millis(200))).await;
            }
        };
        let Err(error): io::Result<std::convert::Infallible> = read.await;
        tracing::warn!(
            "the agent sees only the files that the application keeps open, because fanotify fails: {error}"
        );
        std::future::pending().await
    }

    fn read_events(&self, watcher: &Fanotify, volume: &Volume) -> io::Result<()> {
        let (mut sampled, is_of_group) = (0, self.membership());
        // Another error concerns the file of one event.
        while let Ok(events) = watcher.read_events() {
            for event in events
                .iter()
                .filter(|it| it.pid().cast_unsigned() != std::process::id())
                .take(SAMPLED - sampled)
            {
                sampled += 1;
                if let Some(file) = event
                    .fd()
                    .filter(|_| is_of_group(&Path::new("/proc").join(event.pid().to_string())))
                {
                    self.note_write(
                        volume,
                        fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))?,
                    );
                }
            }
            self.check_running()?;
        }
        Ok(())
    }

    /// Returns a test of whether a process is in one of the group's units. A timer, socket or path starts the service
    /// of its name.
    fn membership(&self) -> impl Fn(&Path) -> bool {
        let members = fs::read_to_string(&self.settings.members).unwrap_or_default();
        let units = self.settings.units.iter().map(String::as_str).chain(members.lines());
        let names =
            BTreeSet::from_iter(units.filter_map(|it| Some(it.rsplit_once('.')?.0.to_owned())));
        move |process| {
            let groups = fs::read_to_string(process.join("cgroup")).unwrap_or_default();
            groups
                .split(['/', '\n'])
                .filter_map(|it| it.strip_suffix(".service"))
                .any(|it| names.contains(it))
        }
    }

    fn note_write(&self, volume: &Volume, file: PathBuf) {
        if !file.is_absolute() || is_passing(&file) || self.is_covered(volume, &file) {
            return;
        }
        // What is kept in memory would not survive a power loss either.
        if rustix::fs::statfs(&file).is_ok_and(|it| it.f_type as u32 != libc::TMPFS_MAGIC as u32) {
            self.status().reach.note_written(file);
        }
    }
}
