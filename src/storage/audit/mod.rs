//! The audit log on disk: every applied log entry as a line of JSON, linked to the previous one by
//! a hash chain.
//!
//! ```text
//! DIR/audit/00000000000000000012.jsonl      one segment, named after its first entry
//!
//! line = {"index":12,"term":3,"before":HEAD,"head":HEAD,"entry":TEXT}
//! HEAD = hex of SHA-256(HEAD before ‖ index ‖ term ‖ bytes of TEXT), numbers as 8 bytes big-endian
//! ```
//!
//! The Raft log is compacted, but this archive is retained up to a size limit, and loses its oldest
//! segments first. A line torn by a crash is truncated when the archive is opened, and written
//! again if the Raft log still has it.
//!
//! Entries can be missing after a snapshot was installed, the disk was full or a line was damaged.
//! A new segment then begins, and its first line's `before` differs from the previous line's
//! `head`. Readers thus see the gap, and other controllers have the missing entries.

mod mend;
mod read;
#[cfg(test)]
mod tests;

pub use read::page;

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::AuditRecord;

/// The directory of the archive in a node's data directory.
pub const AUDIT_DIR: &str = "audit";

/// Limits of the archive.
pub mod limits {
    /// Size at which a new segment begins, in bytes. If the archive's limit divided by [`SEGMENTS`]
    /// is less, that size applies.
    pub const SEGMENT_BYTES: u64 = 4 << 20;
    /// Divisor of the archive's limit; see [`SEGMENT_BYTES`].
    pub const SEGMENTS: u64 = 4;
    /// Maximum number of lines in one page of the audit log.
    pub const PAGE_LINES: usize = 500;
    /// Maximum size of one page of the audit log, in bytes. A single line may be larger.
    pub const PAGE_BYTES: usize = 2 << 20;
    /// Maximum number of damaged segments that are kept as evidence. With a further one, nothing is
    /// written until an operator has examined them.
    pub const DAMAGED_KEPT: usize = 8;
}

/// The writer of one node's archive.
#[derive(Debug)]
pub struct Archive {
    dir: PathBuf,
    /// The size limit of all segments together, in bytes.
    limit: u64,
    segment: Option<Segment>,
    /// The index and chain hash (`head`) of the last line.
    last: Option<(u64, String)>,
    /// Whether there are writes since the last sync.
    dirty: bool,
}

#[derive(Debug)]
struct Segment {
    file: File,
    bytes: u64,
}

impl Archive {
    /// Opens the archive in a data directory, and truncates a torn last line.
    ///
    /// If the last segment has a damaged line, it is set aside unchanged and its intact lines are
    /// rewritten. Otherwise a corrupt, very high index would count as the last entry for ever.
    ///
    /// # Errors
    /// Fails if the directory or its last segment cannot be read or written, or too many damaged
    /// segments are kept.
    pub fn open(data_dir: &Path, limit: u64) -> io::Result<Self> {
        let dir = data_dir.join(AUDIT_DIR);
        DirBuilder::new().mode(0o700).recursive(true).create(&dir)?;
        close_to_others(&dir);
        let mut archive = Self { dir, limit, segment: None, last: None, dirty: false };
        let Some((path, _)) = segments(&archive.dir)?.pop() else { return Ok(archive) };
        let mut found = mend::read(&path, |_| Ok(()))?;
        if let Some((number, what)) = found.damage {
            let aside = mend::set_aside(&path)?;
            tracing::error!(
                "line {number} of {} is damaged: {what}. The damaged file is kept as {}, and its intact lines are written to a new one; other controllers have the lost entries. Check the disk",
                path.display(),
                aside.display()
            );
            if found.last.is_none() {
                return Self::open(data_dir, limit);
            }
            found = mend::read(&path, |_| Ok(()))?;
        }
        let file = OpenOptions::new().append(true).open(&path)?;
        file.set_len(found.whole)?;
        archive.segment = Some(Segment { file, bytes: found.whole });
        archive.last = found.last;
        Ok(archive)
    }

    /// Appends one entry. An entry that is already in the archive is skipped.
    ///
    /// # Errors
    /// Fails if the write fails. The archive must then be reopened.
    pub fn append(&mut self, record: &AuditRecord) -> io::Result<()> {
        let fits = match &self.last {
            Some((index, _)) if record.index <= *index => return Ok(()),
            Some((_, head)) => **head == *record.before,
            None => false,
        };
        let line = record.line();
        let mut text = serde_json::to_string(&line).map_err(io::Error::other)?;
        text.push('\n');
        let full = self.segment.as_ref().is_none_or(|open| open.bytes >= self.segment_bytes());
        if !fits || full {
            self.begin(record.index)?;
        }
        let segment = self.segment.as_mut().ok_or_else(|| io::Error::other("no segment"))?;
        segment.file.write_all(text.as_bytes())?;
        segment.bytes += text.len() as u64;
        self.last = Some((line.index, line.head));
        self.dirty = true;
        Ok(())
    }

    /// Makes the appended entries durable.
    ///
    /// # Errors
    /// Fails if the disk cannot be synced.
    pub fn sync(&mut self) -> io::Result<()> {
        if let Some(segment) = self.segment.as_ref().filter(|_| self.dirty) {
            segment.file.sync_data()?;
            self.dirty = false;
        }
        Ok(())
    }

    fn segment_bytes(&self) -> u64 {
        limits::SEGMENT_BYTES.min(self.limit / limits::SEGMENTS)
    }

    fn begin(&mut self, index: u64) -> io::Result<()> {
        self.sync()?;
        let path = self.dir.join(format!("{index:020}.jsonl"));
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
        // Truncating loses nothing. If a file of this name had a complete line, entry `index` would
        // already be in the archive, and `append` would have skipped it.
        file.set_len(0)?;
        self.segment = Some(Segment { file, bytes: 0 });
        let mut all = segments(&self.dir)?;
        let mut total: u64 = all.iter().map(|(_, bytes)| bytes).sum();
        all.pop();
        for (path, bytes) in all {
            if total + self.segment_bytes() <= self.limit {
                break;
            }
            fs::remove_file(path)?;
            total -= bytes;
        }
        Ok(())
    }
}

/// Restricts the archive to its owner, in case an earlier version left it readable. It holds names,
/// addresses and token hashes.
fn close_to_others(dir: &Path) {
    let mut all = vec![(dir.to_owned(), 0o700)];
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        all.push((entry.path(), 0o600));
    }
    for (path, mode) in all {
        // This fails unless the process owns the file. A node run by another user keeps working
        // with the existing modes.
        let _ = fs::set_permissions(path, Permissions::from_mode(mode));
    }
}

/// Returns the segments with their sizes, oldest first.
fn segments(dir: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let path = entry.path();
        if first_of(&path).is_some() {
            all.push((path, entry.metadata()?.len()));
        }
    }
    all.sort();
    Ok(all)
}

/// Returns the index of a segment's first entry, from its file name.
fn first_of(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?.strip_suffix(".jsonl")?;
    (name.len() == 20).then(|| name.parse().ok()).flatten()
}
