//! Lists and reads the segments (files) of a replay journal. The controller may be writing at the
//! same time.
//!
//! A segment holds a header, the kernel's state (its *beginning*), and then *turns*.

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use super::block::{self, BlockError, Kind};
use super::{Beginning, End, Header, JOURNAL_DIR, Turns, limits, read_kernel};

/// A journal directory and its segments.
#[derive(Debug, PartialEq, Eq)]
pub struct JournalDir {
    pub dir: PathBuf,
    /// The segment files, oldest first.
    pub segments: Vec<PathBuf>,
}

/// Finds the journal in `dir`, which is a data directory or the journal directory itself.
pub fn find(dir: &Path) -> io::Result<JournalDir> {
    let inner = dir.join(JOURNAL_DIR);
    let dir = if inner.is_dir() { inner } else { dir.to_owned() };
    let segments = list(&dir)?;
    if segments.len() > limits::FILES {
        return Err(io::Error::other(format!("more than {} segments", limits::FILES)));
    }
    Ok(JournalDir { segments, dir })
}

/// Lists the segments of a directory. Their names sort oldest first.
pub(super) fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut segments = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "journal") {
            segments.push(path);
        }
    }
    segments.sort();
    Ok(segments)
}

/// The reason why a segment cannot be read any further.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SegmentError {
    /// The file ends within a block: it is being written, or its writer was killed.
    #[error("the last block is torn: it is being written, or its writer was killed")]
    Torn,
    /// The file is missing. The writer deletes the oldest segments when the journal is full.
    #[error("it was deleted to make room for newer segments")]
    Gone,
    /// A block's length, checksum, kind or compression is wrong.
    #[error("damaged at byte {at}: {what}")]
    Damaged {
        /// The offset at which the damaged block begins.
        at: u64,
        what: String,
    },
    /// A block is intact, but this build cannot use its content.
    #[error("damaged at byte {at}: {what}")]
    Content {
        /// The offset at which the block begins.
        at: u64,
        what: String,
    },
    /// Written by a newer version.
    #[error("it has format {0}, and this version reads up to {max}: use a newer biplane", max = limits::FORMAT)]
    Newer(u32),
    #[error("it cannot be read: {0}")]
    Io(String),
}

/// A reader for the turns and the end of a segment.
#[derive(Debug)]
pub struct SegmentReader {
    file: Counted<BufReader<File>>,
}

/// An open segment, read up to its first turn.
#[derive(Debug)]
pub struct Segment {
    pub header: Header,
    /// The kernel state at the start of the segment.
    pub beginning: Beginning,
    /// The reader for the remaining blocks.
    pub rest: SegmentReader,
}

/// A reader that tracks its offset.
#[derive(Debug)]
struct Counted<R> {
    inner: R,
    at: u64,
}

impl<R: io::Read> io::Read for Counted<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(to)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// Opens a segment and reads up to its first turn. An error includes the header, if that could be
/// read.
pub fn open(path: &Path) -> Result<Segment, (Option<Box<Header>>, SegmentError)> {
    let file = File::open(path).map_err(|error| {
        let gone = error.kind() == io::ErrorKind::NotFound;
        (None, if gone { SegmentError::Gone } else { SegmentError::Io(error.to_string()) })
    })?;
    let mut rest = SegmentReader { file: Counted { inner: BufReader::new(file), at: 0 } };
    let header = rest.header().map_err(|trouble| (None, trouble))?;
    match rest.beginning() {
        Ok(beginning) => Ok(Segment { header, beginning, rest }),
        Err(trouble) => Err((Some(Box::new(header)), trouble)),
    }
}

/// A block that follows a segment's beginning.
#[derive(Debug, PartialEq, Eq)]
pub enum Part {
    Turns(Turns),
    End(End),
}

impl SegmentReader {
    /// Reads the next block, and returns it with its offset. Returns `None` at the end of the file.
    fn block(&mut self) -> Result<Option<(u64, Kind, Vec<u8>)>, SegmentError> {
        let at = self.file.at;
        match block::read(&mut self.file) {
            Ok(block) => Ok(block.map(|(kind, content)| (at, kind, content))),
            Err(BlockError::Torn) => Err(SegmentError::Torn),
            Err(BlockError::Damaged(what)) => {
                Err(SegmentError::Damaged { at, what: what.to_owned() })
            }
            Err(BlockError::Io(error)) => Err(SegmentError::Io(error.to_string())),
        }
    }

    fn expect(&mut self, expected: Kind) -> Result<(u64, Vec<u8>), SegmentError> {
        match self.block()? {
            Some((at, kind, content)) if kind == expected => Ok((at, content)),
            Some((at, kind, _)) => Err(SegmentError::Damaged {
                at,
                what: format!("a block of kind {kind:?} is not expected here"),
            }),
            None => Err(SegmentError::Torn),
        }
    }

    fn header(&mut self) -> Result<Header, SegmentError> {
        #[derive(serde::Deserialize)]
        struct Format {
            format: u32,
        }
        let (at, content) = self.expect(Kind::Header)?;
        let damaged =
            |error: serde_json::Error| SegmentError::Content { at, what: error.to_string() };
        let Format { format } = serde_json::from_slice(&content).map_err(damaged)?;
        if format > limits::FORMAT {
            return Err(SegmentError::Newer(format));
        }
        serde_json::from_slice(&content).map_err(damaged)
    }

    fn beginning(&mut self) -> Result<Beginning, SegmentError> {
        let (at, content) = self.expect(Kind::Beginning)?;
        read_kernel(&content).map_err(|error| SegmentError::Content { at, what: error.to_string() })
    }

    /// Reads the next part. Returns `None` at the end of the file.
    pub fn next_part(&mut self) -> Result<Option<Part>, SegmentError> {
        let Some((at, kind, content)) = self.block()? else { return Ok(None) };
        let damaged = |what: String| SegmentError::Content { at, what };
        match kind {
            Kind::Turns => {
                let turns = postcard::from_bytes(&content);
                turns.map(|turns| Some(Part::Turns(turns))).map_err(|e| damaged(e.to_string()))
            }
            Kind::End => {
                let end = serde_json::from_slice(&content);
                end.map(|end| Some(Part::End(end))).map_err(|error| damaged(error.to_string()))
            }
            Kind::Header | Kind::Beginning => {
                Err(damaged("a second segment begins here".to_owned()))
            }
        }
    }
}
