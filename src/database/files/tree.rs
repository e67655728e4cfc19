//! One copied directory, with the engine's own `.biplane` at its top.
//!
//! | in `.biplane` | content |
//! |---|---|
//! | `id` | the marker. A directory that has lost it is not mounted, or is another one |
//! | `incoming`, `received` | rsync's unfinished files, and its log |
//! | `displaced` | what the running copy has replaced or deleted |
//! | `set-aside/TIME` | what a copy has displaced, although the other host never had it |
//!
//! All of them are on the directory's own file system, so nothing is copied to be set aside.

use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, Metadata};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, BufRead as _, BufReader, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, lchown};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use biplane_model::{WallTime, whole_ms};
use serde::{Deserialize, Serialize};

pub(super) const OWN: &str = ".biplane";
/// The file with a drill's test rows, in a store's first directory.
pub(super) const DRILL_FILE: &str = ".biplane-drill";
/// The format of rsync's log, in which the name follows the last `>` of a fixed start.
pub(super) const LOG_FORMAT: &str = "%i >%n";

/// A copy that deletes at least this many files, and more than half of all, sets them aside instead.
const MASS_DELETION: usize = 10;
/// File systems stamp changes with a clock that lags by up to this much.
const STAMP_LAG: Duration = Duration::from_millis(20);

/// A time on the clock of this host's file systems, in nanoseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Nanos(pub(super) i64);

impl Nanos {
    pub(super) fn now() -> Self {
        Self::of(since_1970())
    }

    /// Returns a time that is before the stamp of any later change.
    pub(super) fn before_next_change() -> Self {
        Self::of(since_1970().saturating_sub(STAMP_LAG))
    }

    fn of(time: Duration) -> Self {
        Self(i64::try_from(time.as_nanos()).unwrap_or(i64::MAX))
    }

    const fn stamp(seconds: i64, nanos: i64) -> Self {
        Self(seconds.saturating_mul(1_000_000_000).saturating_add(nanos))
    }
}

fn since_1970() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// The versions of files that the other host has had too. Only those may be deleted or replaced.
#[derive(Debug, Default)]
pub(super) struct Shared {
    /// A hash of the path, size and time of each, which takes a tenth of the memory of a path.
    versions: HashSet<u64>,
    /// The empty directories that only this host is known to have.
    own_directories: BTreeSet<PathBuf>,
    /// Whether this host has anything else.
    pub(super) has_own: bool,
}

fn version(path: &Path, file: &Metadata) -> u64 {
    let mut hasher = DefaultHasher::new();
    (path, file.len(), file.mtime(), file.mtime_nsec()).hash(&mut hasher);
    hasher.finish()
}

/// The files that one copy has set aside.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SetAside {
    /// The time at which they were set aside.
    pub id: String,
    /// The directory of the store to which they belong, as `agent.toml` has it.
    pub path: String,
    /// The directory in which they are now.
    pub directory: PathBuf,
}

impl SetAside {
    /// Returns the files' paths below `directory`, in order.
    pub fn files(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        walk(&self.directory, |path, file| {
            files.extend((!file.is_dir()).then(|| path.to_owned()));
            Ok(())
        })?;
        files.sort();
        Ok(files)
    }

    /// Deletes the files for good.
    pub fn discard(&self) -> io::Result<()> {
        fs::remove_dir_all(&self.directory)
    }
}

/// Calls `visit` with the relative path of everything below `root`, a directory before its content. It follows no link.
fn walk(root: &Path, mut visit: impl FnMut(&Path, &Metadata) -> io::Result<()>) -> io::Result<()> {
    let mut pending = vec![PathBuf::new()];
    while let Some(directory) = pending.pop() {
        let entries = match fs::read_dir(root.join(&directory)) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let path = directory.join(entry.file_name());
            let file = match entry.metadata() {
                _ if path == Path::new(OWN) => continue,
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                file => file?,
            };
            visit(&path, &file)?;
            pending.extend(file.is_dir().then_some(path));
        }
    }
    Ok(())
}

fn create_like(directory: &Path, model: &Metadata) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    lchown(directory, Some(model.uid()), Some(model.gid()))?;
    fs::set_permissions(directory, model.permissions())
}

/// Undoes the escapes `\#ooo` in a name from rsync's log.
fn unescaped(mut name: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    while let Some((first, rest)) = name.split_first() {
        let digits =
            name.strip_prefix(b"\\#").and_then(|it| std::str::from_utf8(it.get(..3)?).ok());
        match digits.and_then(|it| u8::from_str_radix(it, 8).ok()) {
            Some(byte) => (bytes.push(byte), name = &name[5..]),
            None => (bytes.push(*first), name = rest),
        };
    }
    bytes
}

#[derive(Clone, Debug)]
pub(super) struct Tree {
    pub(super) name: String,
    pub(super) root: PathBuf,
}

impl Tree {
    pub(super) fn own(&self, name: &str) -> PathBuf {
        self.root.join(OWN).join(name)
    }

    /// Returns the marker, which is empty if `.biplane` has none yet, and `None` without `.biplane`.
    pub(super) fn marker(&self) -> Option<String> {
        fs::symlink_metadata(self.root.join(OWN)).ok().filter(Metadata::is_dir)?;
        Some(fs::read_to_string(self.own("id")).unwrap_or_default())
    }

    pub(super) fn write_marker(&self, marker: &str) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o755).create(self.root.join(OWN))?;
        self.reclaim()?;
        biplane_files::write_through(&self.own("id"), &self.own("id.next"), marker.as_bytes())
    }

    /// Takes `.biplane` back after a `chown -R`, so that the application's user cannot lead the agent elsewhere by a link.
    fn reclaim(&self) -> io::Result<()> {
        let user = rustix::process::geteuid().as_raw();
        for path in [self.root.join(OWN)].into_iter().chain(
            ["id.next", "received", "incoming", "displaced", "set-aside"].map(|it| self.own(it)),
        ) {
            match fs::symlink_metadata(&path) {
                Ok(found) if found.is_symlink() => fs::remove_file(&path)?,
                Ok(found) if found.uid() != user && !path.ends_with("displaced") => {
                    lchown(&path, Some(user), None)?
                }
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> io::Result<bool> {
        let is_content =
            |name: &OsStr| ![OWN, DRILL_FILE, "lost+found"].iter().any(|it| name == *it);
        Ok(!fs::read_dir(&self.root)?
            .any(|entry| entry.is_ok_and(|it| is_content(&it.file_name()))))
    }

    /// Finds the files that have not changed since `shared_until`.
    pub(super) fn survey(&self, shared_until: Nanos) -> io::Result<Shared> {
        let (mut shared, mut moved_in) = (Shared::default(), HashSet::new());
        walk(&self.root, |path, file| {
            let changed = Nanos::stamp(file.ctime(), file.ctime_nsec());
            let is_in_moved = path.parent().is_some_and(|it| moved_in.contains(it));
            let is_own = is_in_moved || changed > shared_until;
            path.parent().into_iter().for_each(|it| _ = shared.own_directories.remove(it));
            match (file.is_dir(), is_own) {
                (false, false) => drop(shared.versions.insert(version(path, file))),
                (false, true) => shared.has_own = true,
                (true, false) => {}
                (true, true) => {
                    shared.own_directories.insert(path.to_owned());
                    // Moving a directory stamps it, but neither its list of entries nor those.
                    if is_in_moved || Nanos::stamp(file.mtime(), file.mtime_nsec()) < changed {
                        moved_in.insert(path.to_owned());
                    }
                }
            }
            Ok(())
        })?;
        Ok(shared)
    }

    /// Prepares the places that rsync writes to.
    pub(super) fn prepare(&self, shared: &Shared) -> io::Result<()> {
        self.reclaim()?;
        self.clear()?;
        DirBuilder::new().mode(0o700).create(self.own("incoming"))?;
        // The same owners and modes protect what is displaced, and come back with it.
        create_like(&self.own("displaced"), &fs::metadata(&self.root)?)?;
        // rsync keeps no backup of an empty directory.
        for directory in &shared.own_directories {
            let parents = Vec::from_iter(directory.ancestors());
            for part in parents.into_iter().rev().skip(1) {
                let Ok(model) = fs::symlink_metadata(self.root.join(part)) else { break };
                create_like(&self.own("displaced").join(part), &model)?;
            }
        }
        Ok(())
    }

    fn clear(&self) -> io::Result<()> {
        let is_gone = |result: io::Result<()>| {
            result.or_else(|it| if it.kind() == ErrorKind::NotFound { Ok(()) } else { Err(it) })
        };
        is_gone(fs::remove_dir_all(self.own("incoming")))?;
        is_gone(fs::remove_file(self.own("received")))
    }

    /// Ends a copy, complete or not: deletes what it has displaced if the other host had that too, and sets the
    /// rest aside. Returns the number of files that were set aside, and whether the copy has changed anything.
    pub(super) fn settle(&self, shared: &mut Shared) -> io::Result<Settled> {
        // If the directory was replaced during the copy, rsync may have created `.biplane` in the new
        // one. Without a marker, that would pass for an operator's acceptance.
        if self.marker().is_some_and(|marker| marker.is_empty()) {
            self.write_marker("replaced")?;
        }
        let displaced = self.own("displaced");
        // The source can be emptied just after it has looked whether it is.
        if self.is_empty()? && displaced.is_dir() {
            for entry in fs::read_dir(&displaced)? {
                let name = entry?.file_name();
                if name != DRILL_FILE {
                    fs::rename(displaced.join(&name), self.root.join(&name))?;
                }
            }
        }
        let (mut known, mut directories, mut set_aside) = (Vec::new(), Vec::new(), 0);
        let before = shared.versions.len();
        walk(&displaced, |path, file| {
            if file.is_dir() {
                directories.push(path.to_owned());
            } else if shared.versions.remove(&version(path, file)) || path == Path::new(DRILL_FILE)
            {
                known.push(path.to_owned());
            } else {
                set_aside += 1;
            }
            Ok(())
        })?;
        let is_gone = |path: &PathBuf| fs::symlink_metadata(self.root.join(path)).is_err();
        let deleted = known.iter().filter(|it| is_gone(it)).count();
        // A source that has lost most of its files at once has more likely had an accident.
        let keeps_deleted = deleted >= MASS_DELETION && deleted * 2 > before;
        for path in &known {
            if keeps_deleted && is_gone(path) {
                set_aside += 1;
            } else {
                fs::remove_file(displaced.join(path))?;
            }
        }
        for path in directories
            .iter()
            .rev()
            .filter(|it| !(shared.own_directories.contains(*it) && is_gone(it)))
        {
            // This fails for each that still has content.
            let _ = fs::remove_dir(displaced.join(path));
        }
        let has_changed = self.note_received(shared)? || !known.is_empty();
        if set_aside > 0 {
            DirBuilder::new().recursive(true).mode(0o700).create(self.own("set-aside"))?;
            fs::rename(
                &displaced,
                self.own("set-aside").join(WallTime(whole_ms(since_1970())).to_string()),
            )?;
        } else if displaced.exists() {
            fs::remove_dir_all(&displaced)?;
        }
        self.clear()?;
        Ok(Settled { set_aside, has_changed: has_changed || set_aside > 0 })
    }

    /// Adds the files in rsync's log to `shared`. Returns whether the log names anything.
    fn note_received(&self, shared: &mut Shared) -> io::Result<bool> {
        let Ok(log) = File::open(self.own("received")) else { return Ok(false) };
        let mut has_changed = false;
        for line in BufReader::new(log).split(b'\n') {
            let line = line?;
            // The first change of an item may be `>` itself, but no other is.
            let Some(start) = line.windows(3).position(|it| it[0] != b']' && it[1..] == *b" >")
            else {
                continue;
            };
            let name = unescaped(&line[start + 3..]);
            let path = Path::new(OsStr::from_bytes(&name));
            has_changed |= name != b"./";
            let file = fs::symlink_metadata(self.root.join(path)).ok().filter(|it| !it.is_dir());
            shared.versions.extend(file.map(|it| version(path, &it)));
        }
        Ok(has_changed)
    }

    /// Makes all that a copy has written durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(File::open(&self.root)?)?)
    }

    pub(super) fn set_aside(&self) -> io::Result<Vec<SetAside>> {
        let entries = match fs::read_dir(self.own("set-aside")) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let set = |entry: fs::DirEntry| SetAside {
            id: entry.file_name().to_string_lossy().into_owned(),
            path: self.name.clone(),
            directory: entry.path(),
        };
        let mut sets = entries.map(|it| it.map(set)).collect::<io::Result<Vec<_>>>()?;
        sets.sort_by(|one, other| one.id.cmp(&other.id));
        Ok(sets)
    }
}

/// The result of [`Tree::settle`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Settled {
    pub(super) set_aside: u64,
    pub(super) has_changed: bool,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn escaped_name_is_read_back_and_no_text_panics(name in proptest::collection::vec(any::<u8>(), 0..20), text in r"[\\#0-9a]{0,12}") {
            let escaped = |byte: &u8| if *byte < b' ' || *byte == b'\\' { format!("\\#{byte:03o}").into_bytes() } else { vec![*byte] };
            prop_assert_eq!(unescaped(&name.iter().flat_map(escaped).collect::<Vec<_>>()), name);
            prop_assert!(unescaped(text.as_bytes()).len() <= text.len());
        }
    }
}
