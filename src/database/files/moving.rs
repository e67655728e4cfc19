//! Moves a store's directories into its volume, and out again.
//!
//! The files are copied while the application runs. It stops for a last pass, during which the directory is read-only.
//! One write of the layout then decides where the files are, so a crash at any moment leaves them whole in one place.

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use globset::GlobSet;
use indicatif::HumanBytes;

use super::mirror::{Mirror, Progress};
use super::place::{OWN, Place};
use super::pool::{self, LocalDirectory, Notes, in_snapshot};
use super::requests::Tell;
use super::roles::{RSYNC_RECORD, new_history};
use super::staging::is_staging;
use super::state::Attachment;
use super::sys::{self, Access};
use super::tree::{self, About as _, Found, Next, open_below};
use super::volume::Volume;
use super::writers::{Holding, check_unused};
use super::{Files, locked, now};

/// The room that Btrfs takes for a file beside its content.
const FILE_BYTES: u64 = 1_024;
/// A new store with at most this much moves in before its first start, which that delays by seconds.
const UNASKED: Size = Size { files: 50_000, bytes: 512 << 20 };
/// Passes are repeated until one is this short, so that the last is short too.
const SHORT_PASS: Duration = Duration::from_secs(1);
const PASSES_MAX: usize = 3;
/// The record of a store that has made no copy. Version 0.4.0 must be able to read it, if an operator goes back.
const EMPTY_RECORD: &[u8] = br#"{"history":"","source":null,"paths":{},"fork":null}"#;

#[derive(Clone, Copy, Debug, Default)]
struct Size {
    files: u64,
    bytes: u64,
}

/// Whether an application may be using the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Use {
    Running,
    Stopped,
}

/// Lets the application run again when it is dropped.
pub(super) struct Paused<'a>(&'a Files);

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        self.0.application.get().into_iter().for_each(|it| it.resume());
    }
}

/// Adds up a tree, without its `.biplane` and without other file systems. `visit` can end that by an error.
fn measure(
    directory: &Path,
    size: &mut Size,
    visit: &dyn Fn(Size) -> io::Result<()>,
) -> io::Result<()> {
    let root = File::open(directory).about(directory)?;
    tree::walk(&root, |path, Found(it)| {
        if path == Path::new(OWN)
            || it.stx_attributes.contains(rustix::fs::StatxAttributes::MOUNT_ROOT)
        {
            return Ok(Next::Skip);
        }
        // Btrfs keeps a small file's content in its metadata.
        size.bytes +=
            FILE_BYTES + (it.stx_blocks * 512).min(it.stx_size) / u64::from(it.stx_nlink.max(1));
        size.files += 1;
        visit(*size).map(|()| Next::Enter)
    })
}

/// Makes the passes while the application runs.
fn approach(mirrors: &mut [Mirror<'_>]) -> io::Result<()> {
    for _ in 0..PASSES_MAX {
        let began = Instant::now();
        mirrors.iter_mut().try_for_each(Mirror::pass)?;
        if began.elapsed() < SHORT_PASS {
            break;
        }
    }
    Ok(())
}

fn listed(places: &[(String, Place)]) -> String {
    Vec::from_iter(places.iter().map(|(name, _)| name.as_str())).join(", ")
}

fn paths_of(places: &[(String, Place)]) -> Vec<PathBuf> {
    places.iter().map(|(_, it)| it.path.clone()).collect()
}

impl Files {
    /// Stops the application, on a thread that may block.
    pub(super) fn pause(&self) -> io::Result<Paused<'_>> {
        let paused = Paused(self);
        if let Some(application) = self.application.get() {
            tokio::runtime::Handle::current()
                .block_on(application.pause())
                .map_err(io::Error::other)?;
        }
        Ok(paused)
    }

    pub(super) fn check_serving(&self) -> io::Result<()> {
        if self.status().is_serving() {
            return Ok(());
        }
        Err(io::Error::other(
            "this host does not run the application now: `biplane status` shows which one does",
        ))
    }

    pub(super) fn create_volume(
        &self,
        bytes: u64,
        progress: Progress<'_>,
    ) -> io::Result<Arc<Volume>> {
        let volume = Arc::new(Volume::create(&self.settings, &self.directory, bytes, progress)?);
        self.set_attachment(Attachment::Mounted(Arc::clone(&volume)));
        Ok(volume)
    }

    /// Returns about the size of a stream with all of `live`.
    pub(super) fn size_of_live(&self, volume: &Volume) -> io::Result<u64> {
        let pool = &volume.pool;
        self.size_of(&pool.newest().map_or_else(|| pool.live(), |it| pool.copy(&it)))
    }

    /// Returns about the bytes that a tree takes in a volume.
    pub(super) fn size_of(&self, directory: &Path) -> io::Result<u64> {
        let mut size = Size::default();
        measure(directory, &mut size, &|_| self.check_running())?;
        Ok(size.bytes)
    }

    /// Returns a function that counts a mirror's work, and tells of it.
    fn progress<'a>(&'a self, total: Size, tell: &'a Tell) -> impl Fn(u64) -> io::Result<()> + 'a {
        let done = Cell::new(Size::default());
        move |bytes| {
            let Size { files, bytes: before } = done.get();
            done.set(Size { files: files + u64::from(bytes == 0), bytes: before + bytes });
            tell.now_and_then(|| match done.get() {
                Size { files, .. } if files > total.files => {
                    "copying what has changed meanwhile".to_owned()
                }
                Size { files, bytes } => {
                    format!("copied {files} of {} files, {}", total.files, HumanBytes(bytes))
                }
            });
            self.check_running()
        }
    }

    /// Moves a new store's files in before the application's first start. Otherwise it starts on them as they are.
    pub(super) fn move_in_unasked(&self) -> io::Result<()> {
        if self.volume().is_some_and(|it| !it.inside().is_empty())
            || self.status().not_moved.is_some()
            || self.directory.join(RSYNC_RECORD).exists()
        {
            return Ok(());
        }
        let is_small = |it: Size| {
            let fits = it.files <= UNASKED.files && it.bytes <= UNASKED.bytes;
            fits.then_some(())
                .ok_or_else(|| io::Error::other("it is too large to move without asking"))
        };
        let mut size = Size::default();
        let moved =
            self.settings.paths.iter().try_for_each(|it| measure(&it.path, &mut size, &is_small));
        let moved = moved.and_then(|()| self.check_application_has_left());
        match moved.and_then(|()| self.move_in_with(Use::Stopped, &Tell::nobody())) {
            Ok(text) => tracing::info!("{text}"),
            Err(error) => {
                tracing::warn!("the files stay outside a volume: {error}");
                // After a lease that has ended meanwhile, the next start tries again.
                self.change(|it| it.not_moved = it.is_serving().then(|| error.to_string()));
            }
        }
        self.attach()
    }

    /// Keeps files that have left their volume from moving in again by themselves.
    pub(super) fn note_used(&self) -> io::Result<()> {
        let file = self.directory.join(RSYNC_RECORD);
        biplane_files::write_through(&file, &file.with_extension("next"), EMPTY_RECORD).about(file)
    }

    pub(super) fn move_in(&self, tell: &Tell) -> io::Result<String> {
        self.status().not_moved = None;
        self.move_in_with(Use::Running, tell)
    }

    fn move_in_with(&self, used: Use, tell: &Tell) -> io::Result<String> {
        let _moving = locked(&self.moving);
        self.attach()?;
        if !self.status().is_serving() {
            return Err(io::Error::other(
                "this host does not run the application: run the command on the one that does, and the standby follows",
            ));
        }
        let is_outside = |it: &&super::CopiedPath| {
            self.volume().is_none_or(|volume| !volume.has_inside(&it.name))
        };
        let outside = Vec::from_iter(self.settings.paths.iter().filter(is_outside));
        if outside.is_empty() {
            return self.make_local(tell);
        }
        let directories =
            outside.iter().map(|it| Ok(Place::of(it)?.path)).collect::<io::Result<Vec<_>>>()?;
        self.check_only_application_uses(&directories)?;
        let mut size = Size::default();
        for directory in &directories {
            measure(directory, &mut size, &|it| {
                tell.now_and_then(|| format!("counted {} files", it.files));
                self.check_running()
            })?;
        }
        let read = Cell::new(0);
        let volume = match self.volume() {
            Some(volume) => volume,
            None => self.create_volume(size.bytes, &|bytes| {
                read.set(read.get() + bytes);
                tell.now_and_then(|| {
                    format!("the first {} of the device are empty", HumanBytes(read.get()))
                });
                self.check_running()
            })?,
        };
        let pool = &volume.pool;
        let is_first = self.status().source().is_none();
        if is_first {
            let _changing = locked(&self.changing);
            // The sets of a volume that was in use have its numbers for owners, so those stay.
            let mapping = self.mapping(&volume);
            pool.change(|it| {
                it.notes =
                    Notes { owners: std::mem::take(&mut it.notes.owners), ..Notes::default() };
                (it.is_source, it.history, it.mapping) = (false, None, mapping);
            })?;
            pool::destroy(&pool.live())?;
            sys::create_subvolume(&pool.live())?;
        }
        volume.backing.room()?.check(size.bytes)?;
        volume.fit(size.bytes)?;

        let places = outside.iter().map(|it| Ok((it.name.clone(), volume.place_for(it)?)));
        let places = places.collect::<io::Result<Vec<_>>>()?;
        let (live, mapping) = (pool.live(), pool.read(|it| it.mapping.clone()));
        let (local, progress) = (self.settings.excluded(), self.progress(size, tell));
        let mut mirrors = Vec::new();
        for (name, place) in &places {
            // A file system without the flag is refused before anything is copied.
            place.set_immutable(false)?;
            let tree = live.join(in_snapshot(name));
            fs::create_dir_all(&tree)?;
            let to =
                tree::open_directory(&sys::view(&tree, &mapping, Access::Writable)?.into(), ".")?;
            mirrors.push(Mirror::new(File::open(place.beneath())?, to, &local, &progress));
        }
        if used == Use::Running {
            approach(&mut mirrors)?;
            tell.now("stopping the application for the last changes");
        }
        let began = Instant::now();
        let paused = (used == Use::Running).then(|| self.pause()).transpose()?;
        let changing = locked(&self.changing);
        let mut finish = || {
            self.check_serving()?;
            check_unused(&paths_of(&places), Holding::Anything)?;
            places.iter().try_for_each(|(name, it)| {
                volume.show((name, it), &live, &mapping, Access::ReadOnly)
            })?;
            mirrors.iter_mut().try_for_each(Mirror::finish)?;
            self.note_local(&volume, &mirrors, &places)?;
            if is_first {
                pool.change(|it| {
                    (it.is_source, it.history, it.last_dropped) = (true, Some(new_history()), 0)
                })?;
                self.begin_sending();
            }
            pool.place_local()?;
            volume.change_places(|all| {
                for (name, _) in &places {
                    all.get_mut(name).into_iter().for_each(|it| it.is_inside = true);
                }
            })
        };
        if let Err(error) = finish() {
            places.iter().try_for_each(|(_, it)| volume.hide(it))?;
            return Err(io::Error::other(format!("{error}; nothing has moved")));
        }
        self.change(|it| {
            (it.is_unsealed, it.sending.is_wanted, it.reach) = (true, true, Default::default())
        });
        self.show(&volume)?;
        drop((changing, paused));
        let stopped = began.elapsed();
        tell.now("putting the original away");
        self.seal(&volume)?;
        let (files, bytes, how) =
            (size.files, HumanBytes(size.bytes), volume.backing.description());
        let mut text =
            format!("{files} file(s) of {}, {bytes}, are now in a volume {how}", listed(&places));
        if used == Use::Running {
            text += &format!(". The application was stopped for {stopped:.1?}");
        }
        if files > 0 {
            text += ". The original stays until you discard it: `biplane files list` names it";
        }
        Ok(text)
    }

    /// Records the excluded directories, and those that the application has yet to create.
    fn note_local(
        &self,
        volume: &Volume,
        mirrors: &[Mirror<'_>],
        places: &[(String, Place)],
    ) -> io::Result<()> {
        let live = File::open(volume.pool.live())?;
        let mut notes = volume.pool.read(|it| it.notes.clone());
        for (mirror, (name, _)) in mirrors.iter().zip(places) {
            let top = in_snapshot(name);
            // With several paths, a pattern does not say in which of them the directory will be.
            let named = self.settings.excluded_by_name().filter(|_| self.settings.paths.len() == 1);
            for below in mirror.excluded().iter().map(PathBuf::as_path).chain(named.map(Path::new))
            {
                let path = top.join(below);
                if is_staging(below) {
                    notes.staging.insert(path.display().to_string());
                    continue;
                }
                let like = match tree::find(&live, &path)? {
                    Some(found) => Some(found).filter(Found::is_subvolume),
                    None => tree::find(&live, path.parent().unwrap_or(&top))?,
                };
                notes
                    .local
                    .extend(like.map(|it| (path.display().to_string(), LocalDirectory::like(&it))));
            }
            notes.flags.extend(
                mirror
                    .flagged()
                    .iter()
                    .filter_map(|(path, flags)| {
                        Some((top.join(path).to_str()?.to_owned(), flags.bits()))
                    })
                    .take(super::reach::NOTED),
            );
        }
        volume.pool.change(|it| it.notes = notes)
    }

    /// Takes directories out of the snapshots that were created, or added to `exclude`, after the move into the volume.
    fn make_local(&self, tell: &Tell) -> io::Result<String> {
        let volume = self.source_volume()?;
        let (pool, copied) = (&volume.pool, self.survey(&volume)?.copied);
        if copied.is_empty() {
            return Ok("all directories are in the volume already".to_owned());
        }
        tell.now("stopping the application");
        let (_paused, _changing) = (self.pause()?, locked(&self.changing));
        self.check_serving()?;
        check_unused(
            &Vec::from_iter(volume.inside().into_values().map(|it| it.path)),
            Holding::Writes,
        )?;
        let (live, none) = (File::open(pool.live())?, GlobSet::empty());
        for path in &copied {
            let (from, parked, old) = (
                open_below(&live, Path::new(path))?,
                pool.parked(path),
                pool.live().join("excluded"),
            );
            let like = LocalDirectory::like(&Found::at(&from, "")?);
            pool::destroy(&parked)?;
            sys::create_subvolume(&parked)?;
            Mirror::new(from, File::open(&parked)?, &none, &|_| self.check_running()).finish()?;
            pool.change(|it| _ = it.notes.local.insert(path.clone(), like))?;
            tree::if_there(tree::remove(&old))?;
            let (parent, name) = tree::open_parent(&live, Path::new(path))?;
            rustix::fs::renameat(parent, name, rustix::fs::CWD, &old)?;
            pool.place_local()?;
            tree::remove(&old)?;
        }
        self.change(|it| it.reach = Default::default());
        Ok(format!("{} excluded directories now stay on this host", copied.len()))
    }

    /// Puts away what lies beneath the mounts. The caller holds `moving`.
    pub(super) fn seal(&self, volume: &Volume) -> io::Result<()> {
        self.status().is_unsealed = false;
        let sealed = volume.inside().values().try_for_each(|it| it.seal(now()));
        self.status().is_unsealed |= sealed.is_err();
        sealed
    }

    pub(super) fn move_out(&self, tell: &Tell) -> io::Result<String> {
        let _moving = locked(&self.moving);
        self.attach()?;
        let Some(volume) = self.volume().filter(|it| !it.inside().is_empty()) else {
            return Ok("no directory is in a volume".to_owned());
        };
        if self.status().is_heard() {
            return Err(io::Error::other(
                "this host gets copies: move the files out on the active plane first",
            ));
        }
        self.seal(&volume)?;
        self.note_used()?;
        self.status().is_unsealed = true;
        let (pool, places) = (&volume.pool, Vec::from_iter(volume.inside()));
        let is_source = pool.read(|it| it.is_source);
        let (subvolume, mapping) = match pool.newest() {
            _ if is_source => (pool.live(), pool.read(|it| it.mapping.clone())),
            Some(copy) => {
                pool.make_live(&pool.copy(&copy))?;
                (pool.live(), self.mapping(&volume))
            }
            None => return Err(io::Error::other("this host has no whole copy of the files")),
        };
        let (mut size, mut needed) = (Size::default(), std::collections::BTreeMap::new());
        for (name, place) in &places {
            let before = size.bytes;
            measure(&subvolume.join(in_snapshot(name)), &mut size, &|_| self.check_running())?;
            let disk = rustix::fs::statvfs(place.beneath())?;
            let needed: &mut u64 = needed.entry(disk.f_fsid).or_default();
            *needed += size.bytes - before;
            let free = disk.f_bavail * disk.f_frsize;
            if *needed > free {
                let (needed, free) = (HumanBytes(*needed), HumanBytes(free));
                return Err(io::Error::other(format!(
                    "the files need {needed}, and the disk of {name} has {free} left: make room there"
                )));
            }
        }
        let (none, progress) = (GlobSet::empty(), self.progress(size, tell));
        let mut mirrors = Vec::new();
        for (name, place) in &places {
            let view = sys::view(&subvolume.join(in_snapshot(name)), &mapping, Access::ReadOnly)?;
            place.set_immutable(false)?;
            mirrors.push(Mirror::new(
                tree::open_directory(&view.into(), ".")?,
                File::open(place.beneath())?,
                &none,
                &progress,
            ));
        }
        approach(&mut mirrors)?;
        if is_source {
            tell.now("stopping the application for the last changes");
        }
        let (paused, changing) = (self.pause()?, locked(&self.changing));
        let mut finish = || {
            if pool.read(|it| it.is_source) != is_source || self.status().is_heard() {
                return Err(io::Error::other("the group has moved meanwhile"));
            }
            check_unused(&paths_of(&places), Holding::Writes)?;
            places.iter().try_for_each(|(name, it)| {
                volume.show((name, it), &subvolume, &mapping, Access::ReadOnly)
            })?;
            mirrors.iter_mut().try_for_each(Mirror::finish)?;
            volume.change_places(|all| all.values_mut().for_each(|it| it.is_inside = false))
        };
        if let Err(error) = finish() {
            self.show(&volume)?;
            return Err(io::Error::other(format!("{error}; nothing has moved")));
        }
        places.iter().try_for_each(|(_, it)| volume.hide(it))?;
        drop(paused);
        // Its `live` stays in the volume, until an operator discards that.
        pool.change(|it| it.history = it.history.filter(|_| it.is_source))?;
        self.change(|it| (it.shown, it.reach) = (None, Default::default()));
        drop(changing);
        Ok(format!(
            "{} moved back to this host's own disk. Nothing is copied to the other plane now. The volume stays until you discard the set `volume`",
            listed(&places),
        ))
    }
}
