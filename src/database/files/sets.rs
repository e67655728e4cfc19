//! The sets of files that a host keeps: it lists them, brings them back, and deletes them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_model::{FileSet, FilesAnswer, SetKind};
use indicatif::HumanBytes;

use super::mirror::add;
use super::outgoing::{Failure, Outgoing};
use super::place::{ORIGINAL, OWN, Place};
use super::pool::{self, CopyId, Diverged, FILES, in_snapshot};
use super::requests::{Tell, done};
use super::send::newest_common;
use super::state::Attachment;
use super::sys::{self, Access};
use super::tree::{self, Found, Next, if_there};
use super::volume::{Layout, Volume};
use super::wire::{self, Merged, Purpose, Transfer};
use super::writers::{Holding, check_unused};
use super::{Files, locked, now};

/// The id of a volume that no directory is in.
const VOLUME: &str = "volume";
/// The number of names that a list shows of each diverged set, unless one set is named.
const NAMES_SHOWN: usize = 10;
/// Maximum number of names in an answer.
const NAMES_MAX: usize = 10_000;
/// A file with such an ending acts on the one beside it. An old journal would damage a live database.
const COMPANIONS: [&str; 5] = ["-journal", "-wal", "-shm", ".lock", ".pid"];

/// Where a set's files are.
#[derive(Clone, Debug)]
enum Content {
    Snapshot(CopyId),
    /// Ordinary directories, each with the name of the path that it belongs to.
    Directories(Vec<(String, PathBuf)>),
    Volume,
}

#[derive(Clone, Debug)]
struct Set {
    shown: FileSet,
    content: Content,
}

impl Set {
    fn new(id: String, kind: SetKind, directory: &Path, content: Content) -> Self {
        let directory = directory.display().to_string();
        Self {
            shown: FileSet {
                id,
                kind,
                directory,
                count: None,
                files: Vec::new(),
                kept_until: None,
            },
            content,
        }
    }
}

fn shown_name(path: &Path) -> String {
    Path::new("/").join(path.strip_prefix(FILES).unwrap_or(path)).display().to_string()
}

/// Calls `visit` with what a snapshot has and `base` lacks, or has in another version. The `staged` directories do not count.
pub(super) fn differences(
    snapshot: &Path,
    base: Option<&Path>,
    staged: &BTreeSet<String>,
    mut visit: impl FnMut(&Path, &Found) -> io::Result<()>,
) -> io::Result<()> {
    let (root, base) = (File::open(snapshot)?, base.map(File::open).transpose()?);
    tree::walk(&root, |path, found| {
        // A snapshot has an empty directory with the inode 2 in place of an excluded one.
        if !path.starts_with(FILES) || found.is_subvolume() || found.0.stx_ino == 2 {
            return Ok(Next::Skip);
        }
        if path.to_str().is_some_and(|it| staged.contains(it)) {
            return Ok(Next::Skip);
        }
        let other = base.as_ref().map(|it| tree::find(it, path)).transpose()?.flatten();
        // Flags are set and cleared apart from the copies, which stamps a file.
        let is_flagged = !found.flags().is_empty();
        let is_same = |it: Found| {
            (it.is_directory() && found.is_directory())
                || (it.looks_like(found) && (is_flagged || it.changed_at() == found.changed_at()))
        };
        if !other.is_some_and(is_same) {
            visit(path, found)?;
        }
        Ok(Next::Enter)
    })
}

fn directories_in(directory: &Path) -> Vec<PathBuf> {
    let is_directory = |it: &Path| fs::symlink_metadata(it).is_ok_and(|it| it.is_dir());
    let entries =
        is_directory(directory).then(|| fs::read_dir(directory)).into_iter().flatten().flatten();
    entries.flatten().map(|it| it.path()).filter(|it| is_directory(it)).collect()
}

fn is_companion(live: &File, path: &Path) -> io::Result<bool> {
    let Some(text) = path.to_str() else { return Ok(false) };
    let Some(main) = COMPANIONS.iter().find_map(|it| text.strip_suffix(it)) else {
        return Ok(false);
    };
    Ok(tree::find(live, Path::new(main))?.is_some_and(|it| !it.is_directory()))
}

/// Adds the files of a set that `live` lacks.
fn merge(set: &Path, live: &Path, only: &[OsString]) -> io::Result<Merged> {
    let (from, to, mut merged) = (File::open(set)?, File::open(live)?, Merged::default());
    for path in only.iter().map(Path::new) {
        let lacks =
            || io::Error::other(format!("the set has nothing to restore at {}", shown_name(path)));
        tree::find(&from, path)?.ok_or_else(lacks)?;
    }
    tree::walk(&from, |path, found| {
        let is_named = only.is_empty() || only.iter().any(|it| path.starts_with(it));
        if !path.starts_with(FILES) || found.0.stx_ino == 2 {
            return Ok(Next::Skip);
        }
        if !is_named {
            return Ok(if only.iter().any(|it| Path::new(it).starts_with(path)) {
                Next::Enter
            } else {
                Next::Skip
            });
        }
        let is_back = match tree::find(&to, path)? {
            Some(present) => found.is_directory() || present.looks_like(found),
            None if !only.iter().any(|it| path == it) && is_companion(&to, path)? => false,
            None => {
                let is_added = add(&from, &to, path)?;
                merged.added += u64::from(is_added && !found.is_directory());
                is_added || found.is_directory()
            }
        };
        if !is_back {
            merged.left += 1;
            merged.names.extend((merged.names.len() < NAMES_MAX).then(|| shown_name(path)));
        }
        Ok(Next::Enter)
    })?;
    rustix::fs::syncfs(to)?;
    Ok(merged)
}

impl Files {
    /// Returns all sets, those that wait for a decision first, and then the newest.
    fn sets(&self) -> Vec<Set> {
        let (volume, mut sets) = (self.volume(), Vec::<Set>::new());
        let mut places = volume.as_ref().map(|it| it.places()).unwrap_or_default();
        for path in &self.settings.paths {
            places.extend(
                Place::of(path)
                    .ok()
                    .filter(|_| !places.contains_key(&path.name))
                    .map(|it| (path.name.clone(), it)),
            );
        }
        for (name, place) in places {
            let own = if place.is_inside { place.own() } else { place.path.join(OWN) };
            let originals = directories_in(&own).into_iter().map(|it| (SetKind::Original, it));
            let diverged = directories_in(&own.join("set-aside"))
                .into_iter()
                .map(|it| (SetKind::Diverged, it));
            for (kind, directory) in originals.chain(diverged) {
                let id = directory.file_name().unwrap_or_default().display().to_string();
                let part = (name.clone(), directory.clone());
                match sets.iter_mut().find(|it| it.shown.id == id) {
                    Some(Set { content: Content::Directories(parts), .. }) => parts.push(part),
                    _ if kind == SetKind::Original && !id.starts_with(ORIGINAL) => {}
                    _ => {
                        sets.push(Set::new(id, kind, &directory, Content::Directories(vec![part])))
                    }
                }
            }
        }
        if let Some(volume) = volume {
            sets.extend(self.snapshots(&volume));
        }
        sets.sort_by(|one, other| other.shown.id.cmp(&one.shown.id));
        sets.sort_by_key(|it| SetKind::ALL.iter().position(|kind| *kind == it.shown.kind));
        sets
    }

    fn snapshots(&self, volume: &Volume) -> Vec<Set> {
        let (pool, record, mut sets) = (&volume.pool, volume.pool.record(), Vec::new());
        for copy in pool.copies() {
            let diverged = record.diverged.iter().find(|it| it.copy == copy);
            let burst = record.bursts.iter().find(|it| it.copy == copy);
            let kind = match diverged {
                Some(_) => SetKind::Diverged,
                None if record.is_source
                    && Some(copy.history) == record.history
                    && burst.is_none() =>
                {
                    continue;
                }
                None if Some(copy) == pool.newest() && !record.is_source => SetKind::Newest,
                None => SetKind::Past,
            };
            let mut set = Set::new(
                copy.set_id(),
                kind,
                &pool.copy(&copy).join(FILES),
                Content::Snapshot(copy),
            );
            set.shown.count = diverged.map_or_else(|| burst.map(|it| it.files), |it| it.files);
            set.shown.kept_until =
                diverged.and_then(|it| it.kept_until).map(biplane_model::WallTime);
            sets.push(set);
        }
        if volume.inside().is_empty() && !self.status().is_heard() {
            sets.push(Set::new(VOLUME.to_owned(), SetKind::Volume, &pool.root, Content::Volume));
        }
        sets
    }

    fn set_named(&self, id: &str) -> io::Result<Set> {
        let why = || {
            io::Error::other(format!(
                "this host has no set `{id}`: `biplane files list` shows them"
            ))
        };
        self.sets().into_iter().find(|it| it.shown.id == id).ok_or_else(why)
    }

    /// Returns the snapshot with which a set is compared: the last that both hosts had, or the present.
    fn base_of(volume: &Volume, copy: CopyId) -> Option<PathBuf> {
        let pool = &volume.pool;
        match pool.read(|it| it.diverged.iter().find(|it| it.copy == copy).copied()) {
            Some(Diverged { base, .. }) => base.map(|it| pool.copy(&it)).filter(|it| it.exists()),
            None if pool.read(|it| it.is_source) => Some(pool.live()),
            None => pool.newest().map(|it| pool.copy(&it)),
        }
    }

    /// Counts the files in which a set differs, and names the first.
    fn name_files(&self, set: &mut Set, limit: usize) -> io::Result<()> {
        let (mut count, mut files) = (0, Vec::new());
        let mut note = |path: &Path, found: &Found| {
            if !found.is_directory() {
                count += 1;
                files.extend((files.len() < limit).then(|| shown_name(path)));
            }
            self.check_running()
        };
        match (&set.content, self.volume()) {
            (Content::Snapshot(copy), Some(volume)) => {
                differences(
                    &volume.pool.copy(copy),
                    Self::base_of(&volume, *copy).as_deref(),
                    &self.staged(&volume),
                    note,
                )?;
            }
            (Content::Directories(parts), _) => {
                parts.iter().try_for_each(|(name, directory)| {
                    tree::walk(&File::open(directory)?, |path, it| {
                        note(&in_snapshot(name).join(path), it).map(|()| Next::Enter)
                    })
                })?
            }
            (Content::Snapshot(_) | Content::Volume, _) => return Ok(()),
        }
        files.sort();
        (set.shown.count, set.shown.files) = (Some(count), files);
        Ok(())
    }

    pub(super) fn list(&self, id: Option<&str>) -> io::Result<FilesAnswer> {
        let mut sets = self.sets();
        sets.retain(|it| id.is_none_or(|id| it.shown.id == id));
        for set in sets.iter_mut().filter(|it| id.is_some() || it.shown.kind == SetKind::Diverged) {
            self.name_files(set, if id.is_some() { NAMES_MAX } else { NAMES_SHOWN })?;
        }
        Ok(FilesAnswer { sets: sets.into_iter().map(|it| it.shown).collect(), ..done("") })
    }

    /// Returns whether the host has sets that version 0.4.0 has made.
    pub(super) fn has_old_sets(&self) -> bool {
        let is_old = |it: &Set| {
            it.shown.kind == SetKind::Diverged && matches!(it.content, Content::Directories(_))
        };
        self.sets().iter().any(is_old)
    }

    /// Returns whether a former source has written files since `base`.
    pub(super) fn has_own_files(&self, volume: &Volume, base: Option<CopyId>) -> io::Result<bool> {
        if self.has_nothing_beyond(volume, base)? {
            return Ok(false);
        }
        let (base, mut has_own) = (base.map(|it| volume.pool.copy(&it)), false);
        differences(&volume.pool.live(), base.as_deref(), &self.staged(volume), |_, found| {
            has_own |= !found.is_directory();
            self.check_running()
        })?;
        Ok(has_own)
    }

    /// Counts the files of new diverged sets. One without any becomes a part of the past.
    pub(super) fn count_diverged(&self, volume: &Volume) -> io::Result<()> {
        for Diverged { copy, .. } in
            volume.pool.read(|it| it.diverged.clone()).into_iter().filter(|it| it.files.is_none())
        {
            let mut set =
                Set::new(copy.set_id(), SetKind::Diverged, Path::new(""), Content::Snapshot(copy));
            if_there(self.name_files(&mut set, 0))?;
            let files = set.shown.count.unwrap_or(0);
            if files > 0 {
                tracing::warn!(
                    "{files} file(s) that only this host had are set aside: `{}` shows them",
                    self.settings.command("list")
                );
            }
            volume.pool.change(|record| {
                record
                    .diverged
                    .iter_mut()
                    .filter(|it| it.copy == copy)
                    .for_each(|it| it.files = Some(files));
                record.diverged.retain(|it| it.files != Some(0));
                record
                    .left
                    .iter_mut()
                    .filter(|it| it.history == copy.history)
                    .for_each(|it| it.files = Some(files));
            })?;
        }
        Ok(())
    }

    pub(super) async fn discard(&self, id: String) -> io::Result<FilesAnswer> {
        if self
            .blocking({
                let id = id.clone();
                move |files| files.set_named(&id)
            })
            .await
            .is_ok_and(|it| matches!(it.shown.kind, SetKind::Newest | SetKind::Volume))
        {
            self.incoming.abandon().await;
        }
        self.blocking(move |files| {
            if id == VOLUME && matches!(files.status().attachment, Attachment::Failed(_)) {
                Layout::read(&files.settings, &files.directory)?.iter().try_for_each(|it| it.forget(&files.directory))?;
                files.note_used()?;
                files.attach()?;
                return Ok(done("this host has forgotten its volume, and its directories are empty. A standby now gets a new one"));
            }
            files.delete(&files.set_named(&id)?.content)?;
            Ok(done(format!("{id} is deleted")))
        })
        .await
    }

    fn delete(&self, content: &Content) -> io::Result<()> {
        match (content, self.volume()) {
            (Content::Directories(parts), _) => {
                parts.iter().try_for_each(|(_, it)| {
                    tree::remove(it)?;
                    // These stay while they hold anything else.
                    let own = it.ancestors().skip(1).take_while(|it| it.iter().any(|it| it == OWN));
                    own.for_each(|it| _ = fs::remove_dir(it));
                    Ok(())
                })
            }
            (Content::Snapshot(copy), Some(volume)) => {
                let _changing = locked(&self.changing);
                // An older copy of the same history must not pass for the newest.
                let is_newest =
                    volume.pool.newest() == Some(*copy) && !volume.pool.read(|it| it.is_source);
                if is_newest {
                    volume.inside().values().try_for_each(|it| volume.hide(it))?;
                    self.status().shown = None;
                }
                volume.pool.delete(copy)?;
                volume.pool.change(|it| {
                    it.diverged.retain(|it| it.copy != *copy);
                    it.history = it.history.filter(|_| !is_newest);
                })?;
                sys::wake_cleaner(&volume.pool.root)
            }
            (Content::Volume, Some(volume)) => {
                let (_moving, _changing) = (locked(&self.moving), locked(&self.changing));
                if volume.pool.read(|it| !it.diverged.is_empty()) {
                    return Err(io::Error::other(
                        "the volume has a diverged set: restore or discard that first",
                    ));
                }
                self.note_used()?;
                volume.remove()?;
                self.set_attachment(Attachment::None);
                Ok(())
            }
            (Content::Snapshot(_) | Content::Volume, None) => Ok(()),
        }
    }

    /// Returns a path of the operator's as a snapshot has it.
    fn in_set(&self, path: &str) -> io::Result<OsString> {
        let inside = self.settings.paths.iter().find_map(|it| {
            let rest = [Path::new(&it.name), &Path::new("/").join(&it.name)]
                .into_iter()
                .find_map(|top| Path::new(path).strip_prefix(top).ok())?;
            Some(
                in_snapshot(&it.name).join(rest).components().collect::<PathBuf>().into_os_string(),
            )
        });
        inside.ok_or_else(|| {
            io::Error::other(format!(
                "{path} is not in {}: write its whole path",
                self.settings.names().join(" or ")
            ))
        })
    }

    /// Adds the files of one set, or of all that have diverged, to the active plane.
    pub(super) async fn restore(
        &self,
        id: Option<String>,
        only: &[String],
        tell: &Tell,
    ) -> io::Result<FilesAnswer> {
        let only = only.iter().map(|it| self.in_set(it)).collect::<io::Result<Vec<_>>>()?;
        let sets = self.blocking(move |files| match id {
            Some(id) => Ok(vec![files.set_named(&id)?]),
            None => Ok(Vec::from_iter(
                files.sets().into_iter().filter(|it| it.shown.kind == SetKind::Diverged),
            )),
        });
        let (sets, mut added, mut left) = (sets.await?, 0, Vec::new());
        if sets.is_empty() {
            return Ok(done(
                "this host has no diverged set. To bring back the files of an earlier moment, name its set",
            ));
        }
        for set in sets {
            let merged = self.deliver(&set, Purpose::Restore { only: only.clone() }, tell).await?;
            added += merged.added;
            if merged.left > 0 {
                left.push(FileSet { count: Some(merged.left), files: merged.names, ..set.shown });
            } else if only.is_empty() && set.shown.kind == SetKind::Diverged {
                self.blocking(move |files| match (&set.content, files.volume()) {
                    (Content::Snapshot(copy), Some(volume)) => {
                        volume.pool.change(|it| it.diverged.retain(|it| it.copy != *copy))
                    }
                    (content, _) => files.delete(content),
                })
                .await?;
            }
        }
        Ok(FilesAnswer {
            sets: left,
            ..done(format!("{added} file(s) are back on the active plane"))
        })
    }

    pub(super) async fn roll_back(&self, id: String, tell: &Tell) -> io::Result<FilesAnswer> {
        let set = self.blocking(move |files| files.set_named(&id)).await?;
        if !matches!(set.content, Content::Snapshot(_)) {
            return Err(io::Error::other(format!(
                "{} is no snapshot: `biplane files restore` brings its files back",
                set.shown.id
            )));
        }
        let replaced =
            self.deliver(&set, Purpose::RollBack, tell).await?.replaced.map(|it| it.set_id());
        Ok(done(format!(
            "on the active plane, the files are as they were at {}, and the application starts again. To undo this within a day, roll back to {}",
            set.shown.id,
            replaced.unwrap_or_default()
        )))
    }

    /// Returns a read-only snapshot with only the files that a restore may add. The active plane has had all other
    /// files of a diverged set, and may have deleted them on purpose.
    fn select(
        &self,
        volume: &Volume,
        set: &Set,
        mapping: &super::owners::Mapping,
    ) -> io::Result<CopyId> {
        let (pool, id) = (&volume.pool, CopyId { time: now().0, history: 0, number: 0 });
        let draft = pool.work("selection");
        pool::destroy(&draft)?;
        sys::create_subvolume(&draft)?;
        match &set.content {
            Content::Snapshot(copy) => {
                let (from, to) = (File::open(pool.copy(copy))?, File::open(&draft)?);
                differences(
                    &pool.copy(copy),
                    Self::base_of(volume, *copy).as_deref(),
                    &self.staged(volume),
                    |path, _| add(&from, &to, path).map(drop),
                )?;
            }
            Content::Directories(parts) => {
                for (name, directory) in parts {
                    let top = draft.join(in_snapshot(name));
                    fs::create_dir_all(&top)?;
                    let (from, to) = (
                        File::open(directory)?,
                        sys::view(&top, mapping, Access::Writable)?.into(),
                    );
                    tree::walk(&from, |path, _| add(&from, &to, path).map(|_| Next::Enter))?;
                }
            }
            Content::Volume => return Err(io::Error::other("that is no set of files")),
        }
        sys::snapshot(&draft, &pool.work(&id.name()), Access::ReadOnly)?;
        pool::destroy(&draft).map(|()| id)
    }

    /// Brings a set to the active plane, which may be this one.
    async fn deliver(&self, set: &Set, purpose: Purpose, tell: &Tell) -> io::Result<Merged> {
        let lacks_volume = || {
            io::Error::other(
                "this host has no volume yet: move the files in on the active plane first",
            )
        };
        let volume = self.volume().ok_or_else(lacks_volume)?;
        let is_whole = purpose == Purpose::RollBack || set.shown.kind != SetKind::Diverged;
        if let Content::Snapshot(copy) = set.content
            && is_whole
        {
            return self
                .deliver_snapshot(&volume, copy, volume.pool.copy(&copy), purpose, tell)
                .await;
        }
        tell.now("collecting the files");
        let (own, set) = (Arc::clone(&volume), set.clone());
        let selected = self.blocking(move |files| {
            let of_live = own.pool.read(|it| it.is_source.then(|| it.mapping.clone()));
            files.select(&own, &set, &of_live.unwrap_or_else(|| files.mapping(&own)))
        });
        let copy = selected.await?;
        let snapshot = volume.pool.work(&copy.name());
        let merged = self.deliver_snapshot(&volume, copy, snapshot.clone(), purpose, tell).await;
        self.blocking(move |_| pool::destroy(&snapshot)).await?;
        merged
    }

    async fn deliver_snapshot(
        &self,
        volume: &Volume,
        copy: CopyId,
        snapshot: PathBuf,
        purpose: Purpose,
        tell: &Tell,
    ) -> io::Result<Merged> {
        let (is_serving, entry) = {
            let status = self.status();
            (status.is_serving(), status.entry.clone())
        };
        if is_serving {
            return self.apply_set(snapshot, purpose).await;
        }
        let entry = entry.ok_or_else(|| {
            io::Error::other("no controller has told this agent of the other host")
        })?;
        let (mut stream, welcome) =
            wire::greet(&self.settings, &entry.other).await.map_err(io::Error::other)?;
        // A selection shares no history with any copy.
        let parent = newest_common(volume, &welcome)
            .filter(|it| volume.pool.copies().contains(&copy) && *it != copy);
        let mut outgoing = Outgoing::start(
            volume,
            &snapshot,
            Transfer { copy, base: parent, parent, bytes: 0, purpose },
        )?;
        let progress =
            |sent| tell.now_and_then(|| format!("{} sent to the active plane", HumanBytes(sent)));
        let sent = outgoing.send_set(&mut stream, progress).await;
        sent.map_err(|why| {
            let check = match why {
                Failure::Connection(_) => {
                    ". The other host may have applied it: look at its files before you repeat this"
                }
                _ => "",
            };
            io::Error::other(format!("{why}; the set stays as it is{check}"))
        })
    }

    /// Changes the source's files by a set that is in its volume.
    pub(super) async fn apply_set(&self, set: PathBuf, purpose: Purpose) -> io::Result<Merged> {
        self.blocking(move |files| {
            files.check_serving()?;
            let volume = files.source_volume()?;
            let Purpose::Restore { only } = purpose else {
                return files.replace_live(&volume, &set);
            };
            let merged = merge(&set, &volume.pool.live(), &only)?;
            // The last copy of a move may have begun before the last file was added.
            files.check_serving().map(|()| merged)
        })
        .await
    }

    fn replace_live(&self, volume: &Volume, set: &Path) -> io::Result<Merged> {
        let (pool, inside) = (&volume.pool, volume.inside());
        if let Some(name) = inside.keys().find(|it| !set.join(in_snapshot(it)).is_dir()) {
            return Err(io::Error::other(format!(
                "that set is from before {name} was in the volume: use `biplane files restore`"
            )));
        }
        let (_paused, _changing) = (self.pause()?, locked(&self.changing));
        self.check_serving()?;
        check_unused(&Vec::from_iter(inside.into_values().map(|it| it.path)), Holding::Writes)?;
        let copy = self.status().next_copy(volume);
        self.snapshot_live(volume, copy)?;
        pool.change(|it| it.bursts.push(pool::BeforeBurst { files: 0, copy }))?;
        let replaced = pool.make_live(set);
        self.change(|it| {
            (it.sending.is_wanted, it.sending.last, it.reach) = (true, None, Default::default())
        });
        self.show(volume)?;
        replaced.map(|()| Merged { replaced: Some(copy), ..Merged::default() })
    }
}
