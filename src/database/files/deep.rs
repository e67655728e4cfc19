//! `btrfs send` fails for good at one path of more than 4,096 bytes, which any unpacked archive can bring. So a copy
//! has such directories at its top, and a promotion moves them back.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{futimens, renameat};

use super::mirror::times_of;
use super::tree::{Found, Next, if_there, open_below, open_parent, walk};

/// A directory with a longer path is moved. The rest is room for the names in it, and for those of the stream.
const PATH_BYTES: usize = 3_000;
const MOVED: &str = "deep";
/// The file with the former place of each.
const PLACES: &str = "deep.json";

/// Moves a directory, and leaves the times of its old and new parent as they were.
fn shift(root: &File, from: &Path, to: &Path) -> io::Result<()> {
    let ((old, old_name), (new, new_name)) = (open_parent(root, from)?, open_parent(root, to)?);
    let (old_was, new_was) = (Found::at(&old, "")?, Found::at(&new, "")?);
    renameat(&old, old_name, &new, new_name)?;
    futimens(&old, &times_of(&old_was))?;
    Ok(futimens(&new, &times_of(&new_was))?)
}

fn moved(number: usize) -> PathBuf {
    Path::new(MOVED).join(number.to_string())
}

/// Returns the directories that are too deep, below the one that is at `top`.
fn search(root: &File, top: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    walk(&open_below(root, top)?, |path, it| {
        if !it.is_directory() || path.as_os_str().len() <= PATH_BYTES {
            return Ok(Next::Enter);
        }
        found.push(top.join(path));
        Ok(Next::Skip)
    })?;
    Ok(found)
}

/// Gives `live` the two entries that `fold` fills. If a snapshot created them, `live` could give their numbers to other files
/// in the same transaction, and `btrfs send` would take those for the same.
pub(super) fn prepare(live: &Path) -> io::Result<()> {
    fs::create_dir_all(live.join(MOVED))?;
    File::options().append(true).create(true).open(live.join(PLACES)).map(drop)
}

/// Moves the deep directories of a writable snapshot, and returns them. Unless they are `known`, it reads the whole tree.
pub(super) fn fold(snapshot: &Path, known: Option<Vec<PathBuf>>) -> io::Result<Vec<PathBuf>> {
    let (root, searches) = (File::open(snapshot)?, known.is_none());
    let mut pending = known.map_or_else(|| search(&root, Path::new("")), Ok)?;
    let mut places = Vec::new();
    while !pending.is_empty() {
        for place in std::mem::take(&mut pending) {
            let to = moved(places.len());
            if if_there(shift(&root, &place, &to))?.is_none() {
                continue;
            }
            places.push(place);
            if searches {
                pending.extend(search(&root, &to)?);
            }
        }
    }
    let names = Vec::from_iter(places.iter().map(|it| it.as_os_str()));
    fs::write(snapshot.join(PLACES), serde_json::to_vec(&names)?)?;
    Ok(places)
}

/// Undoes `fold` in a writable snapshot, if it was done.
pub(super) fn unfold(snapshot: &Path) -> io::Result<()> {
    let Some(bytes) = if_there(fs::read(snapshot.join(PLACES)))?.filter(|it| !it.is_empty()) else {
        return Ok(());
    };
    let (root, places) = (File::open(snapshot)?, serde_json::from_slice::<Vec<OsString>>(&bytes)?);
    for (number, place) in places.iter().enumerate().rev() {
        shift(&root, &moved(number), Path::new(place))?;
    }
    fs::write(snapshot.join(PLACES), "")
}
