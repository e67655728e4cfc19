//! Reads a directory whose `*.toml` files together are the configuration of a cluster.

mod claims;
mod join;
mod part;
pub(crate) mod reach;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

pub use self::claims::Contents;
pub(crate) use self::claims::is_shared;
pub use self::part::PartFindings;
use crate::limits::FILE;
use crate::origins::{self, NAME_BYTES};
use crate::text::{ReadError, read_text};
use crate::{ClusterText, Fault, Faults};

/// Maximum number of `*.toml` files in a configuration directory.
const MAX_FILES: usize = 1_000;

/// One file of a directory.
#[derive(Debug)]
struct Part {
    name: String,
    /// The text, without a byte order mark.
    text: String,
    contents: Contents,
}

/// The files of a configuration directory.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    /// The file that names the cluster, then the others in the order of their names.
    parts: Vec<Part>,
    /// The files that could not be read.
    unread: Vec<(PathBuf, ReadError)>,
}

impl Directory {
    /// Returns the paths of the files that count, sorted: `*.toml`, but not hidden ones.
    pub fn files(dir: &Path) -> Result<Vec<PathBuf>, ReadError> {
        let failed = |error| ReadError::io(or_current(dir), &error);
        let mut files = Vec::new();
        for entry in fs::read_dir(or_current(dir)).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name();
            let bytes = name.as_encoded_bytes();
            if bytes.ends_with(b".toml") && !bytes.starts_with(b".") {
                files.push(dir.join(name));
            }
            if files.len() > MAX_FILES {
                let what = format!("has more than {MAX_FILES} *.toml files");
                return Err(ReadError::of(
                    or_current(dir),
                    &what,
                    "put several groups into a file",
                ));
            }
        }
        files.sort();
        Ok(files)
    }

    pub(crate) fn read(dir: &Path) -> Result<Self, ReadError> {
        let mut this = Self { path: dir.to_owned(), parts: Vec::new(), unread: Vec::new() };
        let mut bytes = 0;
        for file in Self::files(dir)? {
            match read_part(&file) {
                Ok(part) => {
                    bytes += part.text.len() as u64;
                    this.parts.push(part);
                }
                Err(error) => {
                    bytes += fs::metadata(&file).map_or(0, |found| found.len());
                    this.unread.push((file, error));
                }
            }
            if bytes > FILE.max {
                let what = format!("its files together are longer than {} MiB", FILE.max >> 20);
                let next = "check that it holds only configuration files";
                return Err(ReadError::of(this.path(), &what, next));
            }
        }
        this.parts.sort_by_key(|part| part.contents != Contents::Head);
        Ok(this)
    }

    /// Returns the directory of `file`, if the file may be a part of a configuration there. A directory
    /// with the file of a process is none, and neither is one with several whole cluster files.
    pub fn around(file: &Path) -> Option<Self> {
        let this = Self::read(file.parent()?).ok()?;
        let own = &this.parts[this.part_named(file)?];
        let heads = this.count(Contents::Head);
        let is_part = match own.contents {
            // Such a file is never valid alone, so a mistake in another must not cost it its context.
            Contents::Tables => heads + this.unread.len() > 0,
            // An empty file beside one cluster file is more likely a failed copy than a team.
            _ if own.text.trim().is_empty() => heads == 1 && this.has_teams(),
            _ => heads == 1 && this.parts.len() > 1,
        };
        (is_part && this.count(Contents::OfProcess) == 0).then_some(this)
    }

    /// Explains why `around` finds no directory for a file that is not a whole cluster file.
    pub fn why_apart(file: &Path, text: &str) -> Option<ReadError> {
        let is_empty = text.trim().is_empty();
        if Contents::of(text) != Contents::Tables && !is_empty {
            return None;
        }
        let parent = file.parent()?;
        let this = match Self::read(parent) {
            Ok(this) => this,
            Err(error) => return (!is_empty).then_some(error),
        };
        if this.count(Contents::Head) == 0 {
            let above = Self::read(&or_current(parent).join("..")).ok()?;
            let what = "is in a subdirectory of the cluster's files, which Biplane skips";
            return (above.count(Contents::Head) == 1)
                .then(|| ReadError::of(file, what, "move it up beside them"));
        }
        if is_empty {
            let error = ReadError::of(file, "is empty", "write its tables into it, or delete it");
            return (this.count(Contents::Head) == 1).then_some(error);
        }
        if this.part_named(file).is_none() {
            let what = "is skipped, because its name begins with a dot or does not end in `.toml`";
            return Some(ReadError::of(file, what, "rename it"));
        }
        let other = this.parts.iter().find(|it| it.contents == Contents::OfProcess)?;
        let what = format!(
            "cannot be joined with the cluster's files, because {} beside it is the file of a process or client",
            other.name
        );
        Some(ReadError::of(file, &what, "move that file out of the directory"))
    }

    /// Says which files of a directory count, and which were skipped although they look like parts.
    pub fn inventory(dir: &Path) -> Vec<String> {
        let Ok(this) = Self::read(dir) else { return Vec::new() };
        let named = this.parts.iter().map(|it| match it.text.trim() {
            "" => format!("{} (empty)", it.name),
            _ => it.name.clone(),
        });
        let mut notes = vec![format!("read {}", Vec::from_iter(named).join(", "))];
        let entries = fs::read_dir(or_current(dir)).into_iter().flatten().flatten();
        let mut skipped = Vec::from_iter(entries.filter_map(|entry| {
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            let why = if name.starts_with('.') || this.part_named(&path).is_some() {
                return None;
            } else if path.is_dir() {
                Self::files(&path).ok()?.first().map(|_| "it is a subdirectory")?
            } else {
                name.to_lowercase()
                    .contains(".toml")
                    .then_some("its name does not end in `.toml`")?
            };
            Some(format!("skipped {name}, because {why}"))
        }));
        skipped.sort();
        notes.extend(skipped);
        notes
    }

    /// Returns whether any file has only tables such as `[groups.NAME]`.
    pub fn has_teams(&self) -> bool {
        self.count(Contents::Tables) > 0
    }

    /// Returns the names of the groups and other things that the files define.
    pub fn names(&self) -> BTreeSet<String> {
        self.parts.iter().flat_map(claims::names).collect()
    }

    fn count(&self, contents: Contents) -> usize {
        self.parts.iter().filter(|part| part.contents == contents).count()
    }

    pub fn path(&self) -> &Path {
        or_current(&self.path)
    }

    /// Joins the files. Fails if one cannot be read or is not TOML, or if two define the same table.
    pub fn joined(mut self) -> Result<ClusterText, ReadError> {
        // A file that is left out would remove its groups.
        if !self.unread.is_empty() {
            return Err(self.unread.swap_remove(0).1);
        }
        if self.parts.is_empty() {
            let next = "name the directory that holds the cluster's files, or one cluster file";
            return Err(ReadError::of(self.path(), "has no *.toml file", next));
        }
        let parts: Vec<&Part> = self.parts.iter().collect();
        match self.listed(&parts, claims::review(&self.path, &parts)) {
            Some(faults) => Err(ReadError::Invalid(faults)),
            None => Ok(self.text_of(join::joined(&parts))),
        }
    }

    fn part_named(&self, file: &Path) -> Option<usize> {
        let name = file.file_name()?;
        self.parts.iter().position(|part| name == part.name.as_str())
    }

    fn text_of(&self, joined: String) -> ClusterText {
        ClusterText::joined(&self.path().display().to_string(), &self.path, joined)
    }

    /// Lists the errors that `claims::review` has found in each of `parts`, if there are any.
    fn listed(&self, parts: &[&Part], reviews: Vec<claims::Review>) -> Option<Faults> {
        let (mut text, mut all) = (origins::BANNER.to_owned(), Vec::new());
        for (part, review) in parts.iter().zip(reviews).filter(|(_, it)| !it.faults.is_empty()) {
            origins::append(&mut text, &part.name, 1, &part.text);
            let start = text.len() - part.text.len() - usize::from(!part.text.ends_with('\n'));
            all.extend(review.faults.into_iter().map(|fault| Fault {
                place: start + fault.place.start..start + fault.place.end,
                ..fault
            }));
        }
        (!all.is_empty()).then(|| self.text_of(text).faults(all))
    }
}

/// The parent of a bare file name is the empty path.
fn or_current(dir: &Path) -> &Path {
    if dir.as_os_str().is_empty() { Path::new(".") } else { dir }
}

fn read_part(file: &Path) -> Result<Part, ReadError> {
    // The name goes into a comment of the joined text.
    let fits = |name: &&str| name.len() <= NAME_BYTES && !name.contains(char::is_control);
    let Some(name) = file.file_name().and_then(|name| name.to_str()).filter(fits) else {
        return Err(ReadError::of(file, "its name is not printable UTF-8", "rename the file"));
    };
    // Opening a named pipe would wait for ever.
    if !fs::metadata(file).map_err(|error| ReadError::io(file, &error))?.is_file() {
        let next = "rename it: each *.toml in this directory must be a file";
        return Err(ReadError::of(file, "is not a file", next));
    }
    let text = read_text(file)?;
    Ok(Part { name: name.to_owned(), contents: Contents::of(&text), text })
}
