//! Writes the journal's segments in sequence, and deletes the oldest when the ring is full.
//!
//! The *ring* is the set of segment files, whose total size is limited.

use std::collections::VecDeque;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use super::block::{self, Kind};
use super::read::list;
use super::{End, Header, Turns, limits};

/// The reason why data could not be written to the ring.
#[derive(Debug, thiserror::Error)]
pub enum RingError {
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The kernel's state takes too large a part of the ring.
    #[error(
        "the state of this cluster takes {kernel} bytes, and the journal may take {limit}: give it more \
             (`journal_mib` in controller.toml)"
    )]
    TooSmall {
        /// The compressed size of the state, in bytes.
        kernel: u64,
        /// The size limit of the ring, in bytes.
        limit: u64,
    },
    /// The segment has reached its maximum size, and no new one was started.
    #[error("the controller was never idle, so no new segment could begin")]
    Full,
}

/// The writer of one node's journal.
#[derive(Debug)]
pub struct Ring {
    dir: PathBuf,
    limit: u64,
    /// Finished segments with their sizes, oldest first.
    ended: VecDeque<(PathBuf, u64)>,
    current: Option<OpenSegment>,
}

#[derive(Debug)]
struct OpenSegment {
    path: PathBuf,
    file: File,
    bytes: u64,
    /// The size of the header and the kernel's state, which precede the first turn.
    kernel: u64,
}

impl Ring {
    /// Opens a ring of at most `limit` bytes. Creates the directory, and deletes old segments if
    /// they exceed the limit.
    pub fn open(dir: &Path, limit: u64) -> io::Result<Self> {
        DirBuilder::new().mode(0o700).recursive(true).create(dir)?;
        // Also restrict a directory that an operator created. This fails if another user owns it,
        // and the node runs regardless.
        let _ = fs::set_permissions(dir, Permissions::from_mode(0o700));
        let mut ended = VecDeque::new();
        for path in list(dir)? {
            let bytes = fs::metadata(&path)?.len();
            ended.push_back((path, bytes));
        }
        let mut ring = Self { dir: dir.to_owned(), limit, ended, current: None };
        ring.make_room(0)?;
        Ok(ring)
    }

    /// Returns the total size on disk, in bytes.
    pub fn bytes(&self) -> u64 {
        let ended: u64 = self.ended.iter().map(|(_, bytes)| bytes).sum();
        ended + self.current.as_ref().map_or(0, |current| current.bytes)
    }

    /// Returns whether the current segment is long enough for a new one to begin.
    pub fn wants_another(&self) -> bool {
        self.current.as_ref().is_some_and(|current| {
            current.bytes >= (self.limit / limits::SEGMENTS).max(2 * current.kernel)
        })
    }

    /// Begins a segment. A segment that was being written is closed without an end block.
    pub fn begin(&mut self, header: &Header, kernel: &[u8]) -> Result<(), RingError> {
        self.leave();
        let mut front = block::pack(Kind::Header, &to_json(header)?);
        front.extend(block::pack(Kind::Beginning, kernel));
        let bytes = front.len() as u64;
        if bytes > self.limit / limits::KERNEL_PART {
            return Err(RingError::TooSmall { kernel: bytes, limit: self.limit });
        }
        self.make_room(bytes)?;
        let name = format!("{:010}-{:06}.journal", header.incarnation.0, header.segment);
        let path = self.dir.join(name);
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
        self.current = Some(OpenSegment { path, file, bytes: 0, kernel: bytes });
        self.write(&front)
    }

    /// Appends turns to the current segment.
    pub fn append(&mut self, turns: &Turns) -> Result<(), RingError> {
        let content = postcard::to_vec(turns).map_err(io::Error::other)?;
        let bytes = block::pack(Kind::Turns, &content);
        let most = self.limit / limits::SEGMENT_PART;
        if self.current.as_ref().is_some_and(|c| c.bytes + bytes.len() as u64 > most) {
            return Err(RingError::Full);
        }
        self.make_room(bytes.len() as u64)?;
        self.write(&bytes)
    }

    /// Writes the end block, and closes the current segment.
    pub fn end(&mut self, end: &End) -> Result<(), RingError> {
        if self.current.is_none() {
            return Ok(());
        }
        let bytes = block::pack(Kind::End, &to_json(end)?);
        self.make_room(bytes.len() as u64)?;
        self.write(&bytes)?;
        self.leave();
        Ok(())
    }

    /// Closes the current segment without an end block. After a write error, this tries to truncate
    /// the partial block.
    pub fn leave(&mut self) {
        if let Some(OpenSegment { path, file, bytes, .. }) = self.current.take() {
            // If this fails, the reader treats the partial block as torn.
            let _ = file.set_len(bytes);
            self.ended.push_back((path, bytes));
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), RingError> {
        let Some(current) = &mut self.current else { return Ok(()) };
        match current.file.write_all(bytes) {
            Ok(()) => {
                current.bytes += bytes.len() as u64;
                Ok(())
            }
            Err(error) => {
                self.leave();
                Err(error.into())
            }
        }
    }

    /// Deletes the oldest segments until `bytes` more bytes and one more file fit. The number of
    /// files matters because a node that keeps restarting writes many small segments.
    fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        while self.bytes() + bytes > self.limit || self.ended.len() >= limits::FILES {
            let Some((oldest, _)) = self.ended.front() else { break };
            match fs::remove_file(oldest) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => self.ended.pop_front(),
            };
        }
        Ok(())
    }
}

fn to_json(value: &impl serde::Serialize) -> io::Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(io::Error::other)
}
