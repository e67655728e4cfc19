//! Excluded directories in which an application prepares files. Linux renames nothing out of a subvolume, so these stay
//! ordinary directories of `live`, and each snapshot is emptied of their content before it is sent.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::futimens;

use super::Files;
use super::mirror::{path_of, times_of};
use super::pool::in_snapshot;
use super::tree::{self, Found, open_below};
use super::volume::Volume;

/// The words in the names of such directories. Their content ends with a move, so each word must say that it is disposable.
const WORDS: [&str; 3] = ["temp", "temporary", "tmp"];

/// `path` is an excluded directory, below one of the store's.
pub(super) fn is_staging(path: &Path) -> bool {
    let path = path.to_string_lossy().to_lowercase();
    path.split(|it: char| !it.is_alphabetic()).any(|it| WORDS.contains(&it))
}

impl Files {
    /// Returns such directories by their paths in a snapshot.
    pub(super) fn staged(&self, volume: &Volume) -> BTreeSet<String> {
        let (excluded, inside) = (self.settings.excluded(), volume.inside());
        let mut staged = volume.pool.read(|it| it.notes.staging.clone());
        // The notes can be older than an edit of `exclude`, and a copy must lack nothing else.
        staged.retain(|path| {
            let below = |name: &String| Path::new(path).strip_prefix(in_snapshot(name)).ok();
            inside.keys().filter_map(below).any(|it| excluded.is_match(it))
        });
        staged
    }
}

/// Empties these directories of a writable snapshot. One that cannot be emptied is copied, which loses nothing.
pub(super) fn empty(snapshot: &Path, directories: &BTreeSet<String>) {
    let empty = |path: &str| -> io::Result<()> {
        let directory = open_below(&File::open(snapshot)?, Path::new(path))?;
        let was = Found::at(&directory, "")?;
        tree::empty(&path_of(&directory))?;
        Ok(futimens(&directory, &times_of(&was))?)
    };
    for path in directories {
        if let Err(error) = empty(path) {
            tracing::debug!(%error, path, "an excluded directory is not emptied in a copy");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_name_a_staging_directory() {
        let is_staging = |path: &str| is_staging(Path::new(path));
        assert!(["tmp", "data/Temp/x", ".tmp", "upload_tmp2"].into_iter().all(is_staging));
        assert!(
            !["log", "cache", "uploads", "spool", "templates_c", "attempts"]
                .into_iter()
                .any(is_staging)
        );
    }
}
