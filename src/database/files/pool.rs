//! The content of a mounted volume.
//!
//! | name | content |
//! |---|---|
//! | `live` | the subvolume that the application writes to. Only a source has it |
//! | `copies/ID` | a read-only snapshot of `live`, taken here or received |
//! | `unsynced/ID` | says that this copy does not count yet. `btrfs receive` makes it read-only before its data is on the disk |
//! | `local/HASH` | an excluded directory while there is no `live`, in which it is a subvolume of its own |
//! | `work/*` | subvolumes of a step that has not ended |
//! | `record.json` | the [`Record`] |
//!
//! Each snapshot has the directory `/var/lib/app` as `files/var/lib/app`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use biplane_model::WallTime;
use rustix::fs::{IFlags, Mode, renameat, syncfs};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::backing::run;
use super::owners::{Mapping, Owners};
use super::place::create_private;
use super::sys::{self, Access};
use super::tree::{self, About as _, Found, Next, if_there, open_directory, open_parent};
use super::{deep, locked};

pub(super) const FILES: &str = "files";
const UNSYNCED: &str = "unsynced";
const RECORD: &str = "record.json";

/// Names a snapshot on both hosts. They are ordered by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct CopyId {
    /// On its source's clock, in milliseconds since 1970.
    pub(super) time: u64,
    /// Each promotion begins a new one.
    pub(super) history: u64,
    pub(super) number: u64,
}

impl CopyId {
    pub(super) fn name(&self) -> String {
        format!("{}-{:016x}-{}", self.time, self.history, self.number)
    }

    fn of_name(name: &str) -> Option<Self> {
        let [time, history, number] = Vec::from_iter(name.split('-'))[..] else { return None };
        let history = u64::from_str_radix(history, 16).ok()?;
        Some(Self { time: time.parse().ok()?, history, number: number.parse().ok()? })
    }

    /// Returns the name by which operators know it.
    pub(super) fn set_id(&self) -> String {
        WallTime(self.time).to_string()
    }
}

/// The owner and mode of an excluded directory, for a host that creates its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LocalDirectory {
    user: u32,
    group: u32,
    mode: u16,
}

impl LocalDirectory {
    pub(super) const fn like(Found(found): &Found) -> Self {
        Self { user: found.stx_uid, group: found.stx_gid, mode: found.stx_mode }
    }
}

/// The facts that a promotion needs and `btrfs send` leaves out. Paths begin at a snapshot's top.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Notes {
    pub(super) owners: Owners,
    pub(super) local: BTreeMap<String, LocalDirectory>,
    /// The excluded directories that are no subvolumes: see `staging`.
    pub(super) staging: BTreeSet<String>,
    /// The flags of `chattr`.
    pub(super) flags: BTreeMap<String, u32>,
}

/// A snapshot with writes that the active plane never got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Diverged {
    pub(super) copy: CopyId,
    /// The last copy that both hosts had.
    pub(super) base: Option<CopyId>,
    /// The number of files that differ from it, once they are counted.
    pub(super) files: Option<u64>,
    /// If no gateway has confirmed any of those writes, the time in milliseconds since 1970 after which it goes.
    #[serde(default)]
    pub(super) kept_until: Option<u64>,
}

impl Diverged {
    pub(super) const fn needs_operator(&self) -> bool {
        self.kept_until.is_none()
    }
}

/// The last copy before one that deleted or changed many files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct BeforeBurst {
    pub(super) files: u64,
    pub(super) copy: CopyId,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// Absent until this host has moved its files in, or has a whole copy.
    pub(super) history: Option<u64>,
    /// Whether `live` has the application's files.
    pub(super) is_source: bool,
    /// The highest number of `history` whose snapshot was deleted for lack of room.
    pub(super) last_dropped: u64,
    pub(super) notes: Notes,
    /// The mapping with which `live` is mounted. On a standby, it is that of the excluded directories.
    pub(super) mapping: Mapping,
    pub(super) diverged: Vec<Diverged>,
    pub(super) bursts: Vec<BeforeBurst>,
    /// The history that this host was the source of, until it is one again.
    pub(super) left: Option<Left>,
    /// Whether a gateway has ever asked this host to confirm a write. If not, users may come by another way.
    #[serde(default)]
    pub(super) has_gateway: bool,
}

/// The end of a host's time as the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Left {
    pub(super) history: u64,
    /// The number of files that only this host had, once they are counted.
    pub(super) files: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Pool {
    pub(super) root: PathBuf,
    record: Mutex<Record>,
    /// Held while the record is written, so that a reader never waits for the disk.
    writing: Mutex<()>,
    /// The copies that are whole and on the disk.
    copies: Mutex<BTreeSet<CopyId>>,
}

/// Returns the place of one of the store's directories in a snapshot.
pub(super) fn in_snapshot(name: &str) -> PathBuf {
    Path::new(FILES).join(name.trim_start_matches('/'))
}

fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = if_there(fs::read_dir(directory))?.into_iter().flatten();
    entries.map(|it| Ok(it?.path())).collect()
}

/// Deletes a subvolume with those that it contains.
pub(super) fn destroy(subvolume: &Path) -> io::Result<()> {
    remove_with(subvolume, &destroy)
}

/// Deletes a subvolume, once `take_out` has removed each that it contains.
fn remove_with(subvolume: &Path, take_out: &dyn Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    match sys::destroy_subvolume(subvolume) {
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => {}
        result => return result.about(subvolume),
    }
    tree::walk(&File::open(subvolume)?, |path, found| {
        if !found.is_subvolume() {
            return Ok(Next::Enter);
        }
        take_out(&subvolume.join(path)).map(|()| Next::Skip)
    })?;
    sys::destroy_subvolume(subvolume).about(subvolume)
}

impl Pool {
    /// Reads a volume, and changes nothing.
    pub(super) fn open(root: PathBuf) -> io::Result<Self> {
        // An earlier process may have ended before a copy's second sync.
        syncfs(File::open(&root)?)?;
        let file = root.join(RECORD);
        let record = if_there(fs::read(&file))?.map(|it| serde_json::from_slice(&it));
        let mut copies = BTreeSet::new();
        for path in entries(&root.join("copies"))? {
            let id = path.file_name().and_then(|it| CopyId::of_name(it.to_str()?));
            let id = id.filter(|it| !root.join(UNSYNCED).join(it.name()).exists());
            copies.extend(id.filter(|_| sys::subvolume(&path).is_ok_and(|it| it.is_read_only)));
        }
        Ok(Self {
            record: Mutex::new(record.transpose().about(file)?.unwrap_or_default()),
            writing: Mutex::default(),
            copies: Mutex::new(copies),
            root,
        })
    }

    /// Removes what an earlier process has left unfinished.
    pub(super) fn tidy(&self) -> io::Result<()> {
        for name in ["copies", "local", "work", UNSYNCED] {
            create_private(&self.root.join(name))?;
        }
        // A roll-back has ended between its two renames.
        if self.record().is_source && !self.live().exists() {
            fs::rename(self.work("old"), self.live()).about(self.live())?;
        }
        self.retire(&self.work("old"))?;
        entries(&self.root.join("work"))?.iter().try_for_each(|it| destroy(it))?;
        if !self.record().is_source {
            self.drop_live()?;
        }
        self.drop_partial_copies()
    }

    pub(super) fn drop_partial_copies(&self) -> io::Result<()> {
        let whole = BTreeSet::from_iter(self.copies().iter().map(|it| self.copy(it)));
        let all = entries(&self.root.join("copies"))?;
        all.iter().filter(|it| !whole.contains(*it)).try_for_each(|it| destroy(it))?;
        entries(&self.root.join(UNSYNCED))?.iter().try_for_each(fs::remove_file)
    }

    /// Precedes the arrival of a copy. Btrfs commits in order, so the disk never has that copy without this.
    pub(super) fn expect(&self, id: &CopyId) -> io::Result<()> {
        fs::write(self.root.join(UNSYNCED).join(id.name()), "")
    }

    /// Brings a copy that has arrived to the disk, and then the fact that it is whole.
    pub(super) fn settle(&self, id: &CopyId) -> io::Result<()> {
        self.sync()?;
        fs::remove_file(self.root.join(UNSYNCED).join(id.name()))?;
        self.sync()
    }

    /// Deletes everything in the volume.
    pub(super) fn clear(&self) -> io::Result<()> {
        if_there(fs::remove_file(self.root.join(RECORD)))?;
        destroy(&self.live())?;
        if_there(fs::remove_dir_all(self.root.join(UNSYNCED)))?;
        for name in ["copies", "local", "work"] {
            entries(&self.root.join(name))?.iter().try_for_each(|it| destroy(it))?;
        }
        Ok(())
    }

    pub(super) fn live(&self) -> PathBuf {
        self.root.join("live")
    }

    pub(super) fn copy(&self, id: &CopyId) -> PathBuf {
        self.root.join("copies").join(id.name())
    }

    pub(super) fn work(&self, name: &str) -> PathBuf {
        self.root.join("work").join(name)
    }

    /// The place of an excluded directory while it is not in `live`.
    pub(super) fn parked(&self, path: &str) -> PathBuf {
        self.root.join("local").join(hex::encode(&Sha256::digest(path)[..8]))
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        Ok(syncfs(File::open(&self.root)?)?)
    }

    pub(super) fn record(&self) -> Record {
        locked(&self.record).clone()
    }

    /// Reads a part of the record without copying the rest.
    pub(super) fn read<T>(&self, part: impl FnOnce(&Record) -> T) -> T {
        part(&locked(&self.record))
    }

    /// Changes the record on the disk, and then in memory.
    pub(super) fn change(&self, change: impl FnOnce(&mut Record)) -> io::Result<()> {
        let _writing = locked(&self.writing);
        let mut record = self.record();
        change(&mut record);
        if self.read(|it| *it != record) {
            let (file, bytes) = (self.root.join(RECORD), serde_json::to_vec(&record)?);
            biplane_files::write_through(&file, &file.with_extension("next"), &bytes)
                .about(file)?;
            *locked(&self.record) = record;
        }
        Ok(())
    }

    pub(super) fn copies(&self) -> BTreeSet<CopyId> {
        locked(&self.copies).clone()
    }

    /// Returns the last copy of the present history. That is the one which a standby would promote.
    pub(super) fn newest(&self) -> Option<CopyId> {
        let history = self.read(|it| it.history)?;
        locked(&self.copies)
            .iter()
            .filter(|it| it.history == history)
            .max_by_key(|it| it.number)
            .copied()
    }

    pub(super) fn next_number(&self) -> u64 {
        self.newest().map_or(0, |it| it.number).max(self.read(|it| it.last_dropped)) + 1
    }

    /// Counts a copy that is whole and on the disk.
    pub(super) fn add(&self, id: CopyId) {
        locked(&self.copies).insert(id);
    }

    pub(super) fn take(&self, id: CopyId, of: &Path) -> io::Result<()> {
        sys::snapshot(of, &self.copy(&id), Access::ReadOnly).about("cannot take a snapshot")?;
        self.add(id);
        Ok(())
    }

    pub(super) fn delete(&self, id: &CopyId) -> io::Result<()> {
        destroy(&self.copy(id))?;
        locked(&self.copies).remove(id);
        Ok(())
    }

    /// Returns whether a copy has one of the flags that are noted.
    pub(super) fn has_flags(&self, id: &CopyId) -> bool {
        let Ok(root) = File::open(self.copy(id)) else { return false };
        let is_flagged = |path: &String| matches!(tree::find(&root, Path::new(path)), Ok(Some(it)) if !it.flags().is_empty());
        self.read(|it| it.notes.flags.clone()).keys().any(is_flagged)
    }

    /// Takes the flags of `chattr` off a copy's files. `btrfs receive` cannot change an immutable file of its parent.
    /// This fails for a copy that was received, and the source then sends one without a parent.
    pub(super) fn clear_flags(&self, id: &CopyId) -> io::Result<()> {
        let (copy, mut flagged) = (self.copy(id), Vec::new());
        let root = File::open(&copy)?;
        tree::walk(&root, |path, found| {
            flagged.extend((!found.flags().is_empty()).then(|| (path.to_owned(), found.flags())));
            Ok(Next::Enter)
        })?;
        if flagged.is_empty() {
            return Ok(());
        }
        let set_read_only =
            |value: &str| run("btrfs", &[&"property", &"set", &copy, &"ro", &value]);
        set_read_only("false")?;
        let cleared = flagged
            .iter()
            .try_for_each(|(path, flags)| tree::set_flags(&root, path, *flags, false));
        set_read_only("true").and(cleared)
    }

    /// Replaces `live` by a writable snapshot of a copy. A copy that was itself made writable would be no parent for the next.
    pub(super) fn make_live(&self, copy: &Path) -> io::Result<()> {
        let (next, old) = (self.work("next"), self.work("old"));
        destroy(&next)?;
        self.retire(&old)?;
        sys::snapshot(copy, &next, Access::Writable).about("cannot take a snapshot")?;
        deep::unfold(&next)?;
        self.park_local()?;
        if_there(fs::rename(self.live(), &old))?;
        fs::rename(next, self.live())?;
        self.place_local()?;
        let live = File::open(self.live())?;
        for (path, flags) in self.read(|it| it.notes.flags.clone()) {
            // The notes are not of the same moment as the copy.
            if let Err(error) =
                tree::set_flags(&live, Path::new(&path), IFlags::from_bits_retain(flags), true)
            {
                tracing::debug!(%error, path, "a file does not get its flags");
            }
        }
        self.retire(&old)?;
        self.sync()
    }

    pub(super) fn drop_live(&self) -> io::Result<()> {
        self.park_local()?;
        self.retire(&self.live())
    }

    /// Deletes a former `live`. No snapshot has the subvolumes that the application has made in it, so those are kept.
    fn retire(&self, subvolume: &Path) -> io::Result<()> {
        remove_with(subvolume, &|nested| {
            let kept = self.parked(&format!("{nested:?} {}", super::now()));
            tracing::warn!("the subvolume {} is now at {}", nested.display(), kept.display());
            fs::rename(nested, kept)
        })
    }

    pub(super) fn park_local(&self) -> io::Result<()> {
        let Some(live) = if_there(File::open(self.live()))? else { return Ok(()) };
        for path in self.read(|it| it.notes.local.clone()).keys() {
            if tree::find(&live, Path::new(path))?.is_some_and(|it| it.is_subvolume()) {
                let (parent, name) = open_parent(&live, Path::new(path))?;
                destroy(&self.parked(path))?;
                renameat(parent, name, rustix::fs::CWD, self.parked(path)).about(path)?;
            }
        }
        Ok(())
    }

    /// Puts this host's excluded directories into `live`, and creates those that it lacks.
    pub(super) fn place_local(&self) -> io::Result<()> {
        let live = File::open(self.live())?;
        for (path, like) in self.read(|it| it.notes.local.clone()) {
            let Some((parent, name)) = if_there(open_parent(&live, Path::new(&path)))? else {
                continue;
            };
            let (was, parked) = (Found::at(&parent, "")?, self.parked(&path));
            match if_there(Found::at(&parent, name))? {
                // A snapshot that was taken on this host has an empty directory with this number in a subvolume's place.
                Some(found) if found.0.stx_ino == 2 => {
                    rustix::fs::unlinkat(&parent, name, rustix::fs::AtFlags::REMOVEDIR)?
                }
                Some(_) => continue,
                None => {}
            }
            if !parked.exists() {
                sys::create_subvolume(&parked)?;
                let directory = open_directory(&File::open(&parked)?, ".")?;
                std::os::unix::fs::fchown(&directory, Some(like.user), Some(like.group))?;
                rustix::fs::fchmod(&directory, Mode::from_raw_mode(like.mode.into()))?;
            }
            renameat(rustix::fs::CWD, parked, &parent, name).about(&path)?;
            rustix::fs::futimens(&parent, &super::mirror::times_of(&was))?;
        }
        Ok(())
    }
}
